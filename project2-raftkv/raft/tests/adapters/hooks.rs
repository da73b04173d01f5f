//! The subject of the `hooks` tests: handles the inputs of `raft_harness::hooks` with a
//! `Raft`.

use raft_harness::hooks::{Effect, Input, Seams, Setting};
use raft_harness::messages::voters;
use raft_harness::protocol::{self, Durable};
use raft_harness::world::self_check;
use raftcore::{Config, Error, Majority, MemStorage, Progress, RawNode, Ready, Result};
use sim::seam::Subject;

use super::by_hand::ByHand;
use super::whole::{self, opened};

/// The node under test. [`Input::Start`] creates one of the two kinds.
#[derive(Default)]
pub struct Node {
    by_hand: Option<ByHand>,
    raw: Option<RawNode<MemStorage>>,
    taken: Option<Ready>,
    /// True if the storage has lost its entries, so that the invariants cannot hold.
    damaged: bool,
}

impl Subject<Seams> for Node {
    fn handle(&mut self, input: Input) -> Vec<Effect> {
        self.damaged |= matches!(input, Input::LoseEntries);
        let effect = match (input, &mut self.by_hand, &mut self.raw) {
            (Input::Start(config, durable, settings), node, raw) => match settings[..] {
                [Setting::RawNode, ..] => done(
                    configured(config, durable, &settings[1..])
                        .and_then(|(config, store)| RawNode::new(config, store))
                        .map(|started| *raw = Some(started)),
                ),
                _ => done(start(config, durable, &settings).map(|started| *node = Some(started))),
            },
            (input, Some(node), _) => handle(node, input),
            (input, _, Some(raw)) => handle_raw(raw, &mut self.taken, input),
            _ => panic!("the judge sent an input before it started the node"),
        };
        if let Some(node) = self.by_hand.as_ref().filter(|_| !self.damaged) {
            self_check(|| node.check_invariants());
        }
        vec![effect]
    }
}

fn handle_raw(node: &mut RawNode<MemStorage>, taken: &mut Option<Ready>, input: Input) -> Effect {
    match input {
        Input::Node(input) => Effect::Node(whole::handle(node, taken, input)),
        Input::LoseEntries => {
            *node.mut_store() = MemStorage::default();
            done(Ok(()))
        }
        Input::TryReady => done(node.ready().map(|ready| *taken = Some(ready))),
        Input::ReadyHasSoftState => {
            whole::handle(node, taken, protocol::Input::Ready);
            Effect::Flag(taken.as_ref().is_some_and(|ready| ready.soft_state.is_some()))
        }
        Input::IsDurable(index) => Effect::Flag(node.raft().log.persisted() >= index),
        other => panic!("a `RawNode` does not take this input: {other:?}"),
    }
}

fn start(config: protocol::Config, durable: Durable, settings: &[Setting]) -> Result<ByHand> {
    let level = config.level;
    let (config, store) = configured(config, durable, settings)?;
    ByHand::new(config, store, level)
}

fn configured(
    config: protocol::Config,
    durable: Durable,
    settings: &[Setting],
) -> Result<(Config, MemStorage)> {
    let (mut config, store) = opened(config, durable)?;
    for &setting in settings {
        match setting {
            Setting::ClosedGate => config.campaign_gate = Some(|_| false),
            Setting::MaxInflightBytes(bytes) => config.max_inflight_bytes = bytes,
            Setting::MaxCommittedSize(bytes) => config.max_committed_size_per_ready = bytes,
            Setting::SkipBcastCommit => config.skip_bcast_commit = true,
            Setting::AcceptJoint => config.quorum = |conf| Majority::of(&voters(&conf.voters)),
            Setting::RawNode => {
                unreachable!("it selects the adapter, and is not an option of a node")
            }
        }
    }
    Ok((config, store))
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
        Input::LoseEntries => {
            *node.raft.log.mut_store() = MemStorage::default();
            done(Ok(()))
        }
        Input::SendAppends => done(node.raft.send_appends()),
        Input::Reads(count) => {
            done((0..count).try_for_each(|n| node.raft.read_index(n.to_string().into())))
        }
        Input::SetVoters(ids) => done(node.raft.set_conf(&voters(&ids))),
        Input::IsActive(id) => {
            Effect::Flag(node.raft.progress().get(&id).is_some_and(|p| p.recent_active))
        }
        Input::IsPaused(id) => {
            Effect::Flag(node.raft.progress().get(&id).is_some_and(Progress::is_paused))
        }
        Input::KnowsTerm(index) => Effect::Flag(node.raft.log.term(index) != Ok(None)),
        Input::CompactTo(index) => {
            let store = node.raft.log.mut_store();
            let created = store.create_snapshot(index, "state".into());
            done(created.and_then(|()| store.compact(index)).map_err(Error::from))
        }
        other => panic!("the tests of project 2 do not use this input: {other:?}"),
    }
}

fn done(result: Result<()>) -> Effect {
    Effect::Node(protocol::Effect::Done(result.map_err(|error| error.to_string())))
}
