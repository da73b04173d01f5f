//! The subject of the `hooks` tests: the node of stage 3A or 3X, with more inputs.

use raft_harness::hooks::{Effect, Input, Seams, Setting};
use raft_harness::protocol;
use raftcore::MemStorage;
use sim::seam::Subject;

use super::member::Member;

/// The node under test. With [`Setting::AcceptJoint`], it is that of stage 3X.
#[derive(Default)]
pub struct Node(Member);

impl Subject<Seams> for Node {
    fn handle(&mut self, input: Input) -> Vec<Effect> {
        let effects = match input {
            Input::Start(config, durable, settings) => {
                if let [Setting::AcceptJoint] = settings[..] {
                    self.0 = Member::joint();
                }
                self.0.handle(protocol::Input::Start(config, durable))
            }
            Input::Node(input) => self.0.handle(input),
            Input::IsLeaseSuspended => {
                return vec![Effect::Flag(self.0.inner().raft().lease_is_suspended())];
            }
            Input::LoseEntries => {
                self.0.is_damaged = true;
                *self.0.inner().mut_raw().mut_store() = MemStorage::default();
                vec![protocol::Effect::Done(Ok(()))]
            }
            other => panic!("the tests of project 3 do not use this input: {other:?}"),
        };
        effects.into_iter().map(Effect::Node).collect()
    }
}
