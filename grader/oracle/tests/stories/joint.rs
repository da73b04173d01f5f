//! A leader that must hand over before its group can leave a joint configuration.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use multiraft::membership::joint::JointNode;
use prost::Message as _;
use proto::eraftpb::{ConfChangeV2, ConfState, EntryType, MessageType};
use raftcore::{Config, MemStorage};

use crate::group::drain;

/// The old leader, which is only in the old half.
const LEAVING: u64 = 9;

struct Group {
    nodes: BTreeMap<u64, JointNode<MemStorage>>,
    dead: BTreeSet<u64>,
    /// The number of successors that will still die when they are told to campaign.
    deaths: usize,
}

impl Group {
    fn new(voters: &[u64], deaths: usize) -> Group {
        let voters_outgoing = [voters, &[LEAVING]].concat();
        let node = |&id: &u64| {
            let mut store = MemStorage::default();
            store.set_conf_state(ConfState {
                voters: voters.to_vec(),
                voters_outgoing: voters_outgoing.clone(),
                auto_leave: true,
                ..ConfState::default()
            });
            let config = Config { seed: id, pre_vote: true, check_quorum: true, ..Config::new(id) };
            (id, JointNode::new(config, store).unwrap())
        };
        Group { nodes: voters_outgoing.iter().map(node).collect(), dead: BTreeSet::new(), deaths }
    }

    fn living(&mut self) -> impl Iterator<Item = &mut JointNode<MemStorage>> {
        self.nodes.iter_mut().filter(|(id, _)| !self.dead.contains(id)).map(|(_, node)| node)
    }

    fn settle(&mut self) {
        let mut queue = VecDeque::new();
        loop {
            for node in self.living() {
                let output = drain(node.mut_member().mut_raw());
                queue.extend(output.messages);
                for entry in output.committed {
                    if entry.entry_type() == EntryType::EntryConfChangeV2 {
                        node.apply_conf_change(&ConfChangeV2::decode(entry.data).unwrap()).unwrap();
                    }
                    node.advance_apply_to(entry.index).unwrap();
                }
            }
            let Some(message) = queue.pop_front() else { return };
            if message.msg_type() == MessageType::MsgTimeoutNow && self.dead.len() < self.deaths {
                self.dead.insert(message.to);
            }
            if !self.dead.contains(&message.to) {
                // A node refuses the answers of one that has left.
                let _ = self.nodes.get_mut(&message.to).unwrap().step(message);
            }
        }
    }
}

#[test]
fn a_dead_successor_costs_one_election_timeout() {
    for voters in [[1, 2, 3, 4, 5], [5, 3, 1, 4, 2]] {
        for deaths in 0..=2 {
            let mut group = Group::new(&voters, deaths);
            group.nodes.get_mut(&LEAVING).unwrap().mut_member().campaign().unwrap();
            for _ in 0..=deaths as u64 * Config::new(1).election_tick + 2 {
                group.settle();
                group.living().for_each(|node| node.tick().unwrap());
            }
            group.settle();
            assert_eq!(group.dead.len(), deaths);
            let mut nodes = group.living().map(JointNode::mut_member);
            let leader = nodes.find(|node| node.raft().leader_id() == node.raft().id()).unwrap();
            assert_eq!(leader.raft().conf_state().voters_outgoing, [0; 0], "{deaths} have died");
            leader.propose(Bytes::new(), "a write".into()).unwrap();
        }
    }
}
