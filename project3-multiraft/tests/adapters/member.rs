//! The subject of stages 3A and 3X: answers the suite's inputs with a [`MemberNode`] or a
//! [`JointNode`]. The table in `raft_harness::protocol` describes each answer.

use bytes::Bytes;
use multiraft::membership::joint::{JointNode, conf};
use multiraft::membership::{MemberNode, Result};
use proto::eraftpb::{ConfChange, ConfState};
use raft_harness::protocol::{Effect, Input, RaftNode};
use raft_harness::world::self_check;
use raftcore::{MemStorage, Ready};
use sim::seam::Subject;

use super::whole::{self, decode, done, encode, opened, step};

enum Node {
    Simple(MemberNode<MemStorage>),
    Joint(JointNode<MemStorage>),
}

/// The node under test. [`Input::Start`] creates it.
#[derive(Default)]
pub struct Member {
    is_joint: bool,
    node: Option<Node>,
    /// The last Ready that was taken, until it is stored.
    taken: Option<Ready>,
    /// True if the storage has lost its entries, so that the invariants cannot hold.
    pub(super) is_damaged: bool,
}

impl Subject<RaftNode> for Member {
    fn handle(&mut self, input: Input) -> Vec<Effect> {
        let effect = self.answer(input);
        if self.node.is_some() && !self.is_damaged {
            let node = &*self.inner();
            self_check(|| node.check_invariants());
        }
        vec![effect]
    }
}

impl Member {
    /// Returns the subject of stage 3X. The default is that of stage 3A.
    pub fn joint() -> Self {
        Member { is_joint: true, ..Member::default() }
    }

    pub(super) fn inner(&mut self) -> &mut MemberNode<MemStorage> {
        match self.node.as_mut().expect("the judge must start the node first") {
            Node::Simple(node) => node,
            Node::Joint(node) => node.mut_member(),
        }
    }

    fn answer(&mut self, input: Input) -> Effect {
        let as_v2 = |change| conf::as_v2(&decode::<ConfChange>(change));
        match (input, &mut self.node) {
            (Input::Start(config, durable), node) => {
                let started = opened(config, durable).and_then(|(config, store)| {
                    if self.is_joint {
                        JointNode::new(config, store).map(Node::Joint)
                    } else {
                        MemberNode::new(config, store).map(Node::Simple)
                    }
                });
                done(started.map(|started| *node = Some(started)))
            }
            (_, None) => panic!("the judge must start the node first"),
            (input, Some(Node::Simple(node))) => handle(node, &mut self.taken, input),
            (input, Some(Node::Joint(node))) => match input {
                Input::Tick => done(node.tick()),
                Input::Step(bytes) => step(bytes, |message| node.step(message)),
                Input::Applied(index) => done(node.advance_apply_to(index)),
                Input::ProposeConfChange(change) => done(node.propose_conf_change(&as_v2(change))),
                Input::ProposeConfChangeV2(v2) => done(node.propose_conf_change(&decode(v2))),
                Input::ApplyConfChange(change) => {
                    keep(node.apply_conf_change(&as_v2(change)), node.mut_member())
                }
                Input::ApplyConfChangeV2(change) => {
                    keep(node.apply_conf_change(&decode(change)), node.mut_member())
                }
                input => handle(node.mut_member(), &mut self.taken, input),
            },
        }
    }
}

/// Handles every input except [`Input::Start`].
fn handle(node: &mut MemberNode<MemStorage>, taken: &mut Option<Ready>, input: Input) -> Effect {
    match input {
        Input::Tick => done(node.tick()),
        Input::Step(bytes) => step(bytes, |message| node.step(message)),
        Input::Propose(data) => done(node.propose(Bytes::new(), data.into_vec().into())),
        Input::ProposeConfChange(change) => done(node.propose_conf_change(&decode(change))),
        Input::ApplyConfChange(change) => keep(node.apply_conf_change(&decode(change)), node),
        Input::ProposeConfChangeV2(_) | Input::ApplyConfChangeV2(_) => {
            Effect::Done(Err("changes of several members are part of stage 3X".into()))
        }
        Input::TransferLeader(to) => done(node.transfer_leader(to)),
        Input::Campaign => done(node.campaign()),
        input => whole::handle(node.mut_raw(), taken, input),
    }
}

/// If the change was applied, makes the storage return the new members from now on.
fn keep(applied: Result<ConfState>, node: &mut MemberNode<MemStorage>) -> Effect {
    if let Ok(conf) = &applied {
        node.mut_raw().mut_store().set_conf_state(conf.clone());
    }
    Effect::Conf(applied.as_ref().map(encode).map_err(ToString::to_string))
}
