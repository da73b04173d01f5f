//! The subject of the `hooks` tests: handles the inputs of `raft_suite::harness::hooks` with a
//! `Raft`.

use raft_suite::harness::hooks::{Effect, Input, Seams, Setting};
use raft_suite::harness::messages::voters;
use raft_suite::harness::protocol::{self, Durable};
use raft_suite::harness::world::self_check;
use raftcore::{Majority, Result};
use sim::seam::Subject;

use super::by_hand::ByHand;
use super::whole::opened;

/// The node under test. [`Input::Start`] creates it.
#[derive(Default)]
pub struct Node(Option<ByHand>);

impl Subject<Seams> for Node {
    fn handle(&mut self, input: Input) -> Vec<Effect> {
        let effect = match (input, &mut self.0) {
            (Input::Start(config, durable, settings), node) => {
                done(start(config, durable, &settings).map(|started| *node = Some(started)))
            }
            (input, Some(node)) => handle(node, input),
            (_, None) => panic!("the judge sent an input before it started the node"),
        };
        if let Some(node) = &self.0 {
            self_check(|| node.check_invariants());
        }
        vec![effect]
    }
}

fn start(config: protocol::Config, durable: Durable, settings: &[Setting]) -> Result<ByHand> {
    let level = config.level;
    let (mut config, store) = opened(config, durable)?;
    for &setting in settings {
        match setting {
            Setting::ClosedGate => config.campaign_gate = Some(|_| false),
            Setting::MaxInflightBytes(bytes) => config.max_inflight_bytes = bytes,
            Setting::SkipBcastCommit => config.skip_bcast_commit = true,
            Setting::AcceptJoint => config.quorum = |conf| Majority::of(&voters(&conf.voters)),
            other => panic!("this adapter is older than the suite: {other:?}"),
        }
    }
    ByHand::new(config, store, level)
}

fn handle(node: &mut ByHand, input: Input) -> Effect {
    match input {
        Input::Node(input) => Effect::Node(node.handle(input)),
        Input::AnnounceLast => {
            node.raft.announce_last();
            done(Ok(()))
        }
        Input::SetNow(now) => {
            node.raft.set_now(now);
            done(Ok(()))
        }
        Input::SetVoters(ids) => done(node.raft.set_conf(&voters(&ids))),
        Input::IsActive(id) => {
            Effect::Flag(node.raft.progress().get(&id).is_some_and(|p| p.recent_active))
        }
        other => panic!("the tests of project 2 do not use this input: {other:?}"),
    }
}

fn done(result: Result<()>) -> Effect {
    Effect::Node(protocol::Effect::Done(result.map_err(|error| error.to_string())))
}
