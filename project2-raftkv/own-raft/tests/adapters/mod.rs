//! The program under test: handles the suites' inputs with a driver and a storage in memory, as the
//! table in `raft_harness::protocol` specifies.

mod storage;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use bytes::Bytes;
use ownraft::{Driver, Node};
use prost::Message;
use raft_harness::protocol::{self, Durable, Effect, Input, RaftNode, ReadyOut};
use raft_harness::world::self_check;
use raftcore::{Error, RaftState, Ready, Role};
use serde_bytes::ByteBuf;

use storage::Memory;

/// A node that was started, or that [`Input::Start`] will start.
#[derive(Default)]
pub struct Subject(Option<Driver<Node, Memory>>);

impl sim::seam::Subject<RaftNode> for Subject {
    fn handle(&mut self, input: Input) -> Vec<Effect> {
        vec![match (input, &mut self.0) {
            (Input::Start(config, durable), node) => {
                done(start(config, durable).map(|started| *node = Some(started)))
            }
            (input, Some(node)) => checked(|| handle(node, input)),
            (_, None) => panic!("the judge sent an input before it started the node"),
        }]
    }
}

/// Has the suite report a broken contract with the input that caused it, and not with a line of the
/// driver.
fn checked(call: impl FnOnce() -> Effect) -> Effect {
    catch_unwind(AssertUnwindSafe(call)).unwrap_or_else(|panic| {
        let owned = panic.downcast_ref::<String>().map(String::as_str);
        let text = owned.or(panic.downcast_ref::<&str>().copied()).unwrap_or_default();
        if let Some(broken) = text.strip_prefix("contract: ") {
            self_check(|| panic!("{broken}"));
        }
        resume_unwind(panic)
    })
}

fn start(config: protocol::Config, durable: Durable) -> Result<Driver<Node, Memory>, Error> {
    let config = raftcore::Config {
        election_tick: config.election_tick,
        heartbeat_tick: config.heartbeat_tick,
        seed: config.seed,
        applied: config.applied,
        max_size_per_msg: config.max_size_per_msg,
        max_uncommitted_size: config.max_uncommitted_size,
        ..raftcore::Config::new(config.id)
    };
    let state = RaftState {
        hard_state: decode(durable.hard_state),
        conf_state: decode(durable.conf_state),
    };
    let entries = durable.entries.into_iter().map(decode).collect();
    let mut store = Memory::new(state, durable.truncated, entries);
    if durable.truncated.0 > 0 {
        store.log.create_snapshot(durable.truncated.0, bytes(durable.snapshot_data))?;
    }
    Driver::new(config, store)
}

fn handle(node: &mut Driver<Node, Memory>, input: Input) -> Effect {
    done(match input {
        Input::Tick => node.tick(),
        Input::Step(message) => node.step(decode(message)),
        Input::Propose(data) => node.propose(Bytes::new(), bytes(data)),
        Input::Campaign => node.campaign(),
        Input::ReadIndex(context) => node.read_index(bytes(context)),
        Input::Ready if !node.has_ready() => return Effect::Idle,
        Input::Ready => return take_ready(node),
        Input::Persisted(number) => node.on_persist_ready(number),
        Input::Applied(index) => {
            node.advance_apply_to(index);
            Ok(())
        }
        Input::Compact(index) => {
            node.mut_store().compact(index);
            Ok(())
        }
        Input::MakeSnapshot(index, data) => {
            node.mut_store().log.create_snapshot(index, bytes(data)).map_err(Error::from)
        }
        Input::ReportSnapshot(id, arrived) => {
            node.report_snapshot(id, arrived);
            Ok(())
        }
        // A Ready is stored when it is taken, and a node hears nothing of lost messages.
        Input::Advance | Input::ReportUnreachable(_) => Ok(()),
        Input::Status => return status(node),
        Input::Log(low, high) => return log(node, low, high),
        _ => Err(Error::Refused("the members of this Raft never change")),
    })
}

/// Takes a Ready and writes it to the storage. The suite decides which data survives a crash.
fn take_ready(node: &mut Driver<Node, Memory>) -> Effect {
    let ready: Ready = node.ready().expect("a storage in memory does not fail");
    let reads = ready.read_states.iter();
    let out = ReadyOut {
        number: ready.number,
        must_sync: ready.must_sync,
        hard_state: ready.hard_state.as_ref().map(encode),
        entries: ready.entries.iter().map(encode).collect(),
        snapshot: ready.snapshot.as_ref().map(encode),
        messages: ready.messages.iter().map(encode).collect(),
        persisted_messages: ready.persisted_messages.iter().map(encode).collect(),
        committed: ready.committed_entries.iter().map(encode).collect(),
        read_states: reads.map(|read| (read.index, read.request_ctx.to_vec().into())).collect(),
    };
    let log = &mut node.mut_store().log;
    if let Some(snapshot) = ready.snapshot {
        log.apply_snapshot(snapshot);
    }
    log.append(ready.entries).expect("the driver has checked that the entries follow the log");
    Effect::Ready(Box::new(out))
}

fn status(node: &Driver<Node, Memory>) -> Effect {
    let status = node.status();
    let progress = status.progress.into_iter().flatten();
    Effect::Status(Box::new(protocol::Status {
        role: match status.soft_state.role {
            Role::Follower => protocol::Role::Follower,
            Role::PreCandidate | Role::Candidate => protocol::Role::Candidate,
            Role::Leader => protocol::Role::Leader,
        },
        term: status.hard_state.term,
        vote: status.hard_state.vote,
        leader: status.soft_state.leader_id,
        committed: status.hard_state.commit,
        applied: status.applied,
        last_index: status.last_index,
        last_term: status.last_term,
        progress: progress.map(|(id, p)| (id, p.match_index, p.next_index)).collect(),
    }))
}

fn log(node: &Driver<Node, Memory>, low: u64, high: u64) -> Effect {
    Effect::Log(match node.entries(low, u64::MAX).expect("a storage in memory does not fail") {
        Some(entries) => Ok(entries.iter().take_while(|e| e.index < high).map(encode).collect()),
        None if low >= high => Ok(Vec::new()),
        None => Err(format!("entry {low} is compacted")),
    })
}

fn done(result: Result<(), Error>) -> Effect {
    Effect::Done(result.map_err(|error| error.to_string()))
}

fn bytes(buffer: ByteBuf) -> Bytes {
    buffer.into_vec().into()
}

fn encode<M: Message>(message: &M) -> ByteBuf {
    message.encode_to_vec().into()
}

fn decode<M: Message + Default>(buffer: ByteBuf) -> M {
    M::decode(bytes(buffer)).expect("the judge sends well-formed data")
}
