//! Answers the suite's inputs with a `RawNode`. The adapters of stages 3A and 3X use this file,
//! too.

use std::fmt::Display;

use bytes::Bytes;
use prost::Message as _;
use proto::eraftpb::{Entry, Message};
use raft_harness::protocol::{self, Durable, Effect, Input, ReadyOut};
use raftcore::{Error, MemStorage, Raft, RaftState, RawNode, Ready, Role};
use serde_bytes::ByteBuf;

/// Creates the configuration and the storage of a node from the judge's data.
pub fn opened(
    config: protocol::Config,
    durable: Durable,
) -> Result<(raftcore::Config, MemStorage), Error> {
    let config = raftcore::Config {
        id: config.id,
        election_tick: config.election_tick,
        heartbeat_tick: config.heartbeat_tick,
        seed: config.seed,
        applied: config.applied,
        max_size_per_msg: config.max_size_per_msg,
        max_inflight_msgs: config.max_inflight_msgs,
        max_uncommitted_size: config.max_uncommitted_size,
        pre_vote: config.pre_vote,
        check_quorum: config.check_quorum,
        lease_read: config.lease_read,
        ..raftcore::Config::new(config.id)
    };
    let state = RaftState {
        hard_state: decode(durable.hard_state),
        conf_state: decode(durable.conf_state),
    };
    let entries = durable.entries.into_iter().map(decode).collect();
    let mut store = MemStorage::restored(state, durable.truncated, entries);
    if durable.truncated.0 > 0 {
        let data = Bytes::from(durable.snapshot_data.into_vec());
        store.create_snapshot(durable.truncated.0, data)?;
    }
    Ok((config, store))
}

/// Reports the result of a call.
pub fn done<E: Display>(result: Result<(), E>) -> Effect {
    Effect::Done(result.map_err(|error| error.to_string()))
}

/// Decodes a message, and reports the result of its delivery.
pub fn step<E: Display>(bytes: ByteBuf, deliver: impl FnOnce(Message) -> Result<(), E>) -> Effect {
    match Message::decode(Bytes::from(bytes.into_vec())) {
        Ok(message) => done(deliver(message)),
        Err(error) => Effect::Done(Err(error.to_string())),
    }
}

/// Handles every input except `Start`. `taken` is the last Ready, until it is stored.
pub fn handle(node: &mut RawNode<MemStorage>, taken: &mut Option<Ready>, input: Input) -> Effect {
    match input {
        Input::Start(..) => unreachable!("the caller starts the node"),
        Input::Tick => done(node.tick()),
        Input::Step(bytes) => step(bytes, |message| node.step(message)),
        Input::Propose(data) => done(node.propose(Bytes::new(), data.into_vec().into())),
        Input::Campaign => done(node.campaign()),
        Input::ReadIndex(context) => done(node.read_index(context.into_vec().into())),
        Input::TransferLeader(_)
        | Input::ProposeConfChange(_)
        | Input::ApplyConfChange(_)
        | Input::ProposeConfChangeV2(_)
        | Input::ApplyConfChangeV2(_) => Effect::Done(Err(
            "leadership transfer and membership changes belong to project 3".into(),
        )),
        Input::Ready => {
            *taken = node.has_ready().then(|| {
                node.ready().expect("`ready` asked the storage for entries that it lacks")
            });
            taken.as_ref().map_or(Effect::Idle, show)
        }
        Input::Advance => {
            if let Some(ready) = taken.take() {
                store(node, ready);
            }
            Effect::Done(Ok(()))
        }
        Input::Persisted(number) => done(node.on_persist_ready(number)),
        Input::Applied(index) => {
            node.advance_apply_to(index);
            Effect::Done(Ok(()))
        }
        Input::Compact(index) => done(node.mut_store().compact(index).map_err(Error::from)),
        Input::MakeSnapshot(index, data) => {
            let data = Bytes::from(data.into_vec());
            done(node.mut_store().create_snapshot(index, data).map_err(Error::from))
        }
        Input::ReportSnapshot(id, arrived) => {
            node.report_snapshot(id, arrived);
            Effect::Done(Ok(()))
        }
        Input::ReportUnreachable(id) => {
            node.report_unreachable(id);
            Effect::Done(Ok(()))
        }
        Input::Status => status(node.raft()),
        Input::Log(low, high) => log(node.raft(), low, high),
    }
}

fn show(ready: &Ready) -> Effect {
    Effect::Ready(Box::new(ReadyOut {
        number: ready.number,
        must_sync: ready.must_sync,
        hard_state: ready.hard_state.as_ref().map(encode),
        entries: ready.entries.iter().map(encode).collect(),
        snapshot: ready.snapshot.as_ref().map(encode),
        messages: ready.messages.iter().map(encode).collect(),
        persisted_messages: ready.persisted_messages.iter().map(encode).collect(),
        committed: ready.committed_entries.iter().map(encode).collect(),
        read_states: ready
            .read_states
            .iter()
            .map(|state| (state.index, state.request_ctx.to_vec().into()))
            .collect(),
    }))
}

/// Writes a Ready to the storage, which may be ahead of the simulated disk. The suite decides which
/// data survives a crash.
fn store(node: &mut RawNode<MemStorage>, mut ready: Ready) {
    let store = node.mut_store();
    if let Some(snapshot) = ready.snapshot.take() {
        store.apply_snapshot(snapshot);
    }
    let entries = std::mem::take(&mut ready.entries);
    store.append(entries).expect("the entries of a Ready follow the log");
    if let Some(hard_state) = ready.hard_state {
        store.set_hard_state(hard_state);
    }
    node.advance_append_async(ready);
}

/// Returns a summary of the node's state.
pub fn status(raft: &Raft<MemStorage>) -> Effect {
    let status = raft.status();
    let progress = status.progress.into_iter().flatten();
    Effect::Status(Box::new(protocol::Status {
        role: match status.soft_state.role {
            Role::Follower => protocol::Role::Follower,
            Role::PreCandidate => protocol::Role::PreCandidate,
            Role::Candidate => protocol::Role::Candidate,
            Role::Leader => protocol::Role::Leader,
        },
        term: status.hard_state.term,
        vote: status.hard_state.vote,
        leader: status.soft_state.leader_id,
        committed: status.hard_state.commit,
        applied: status.applied,
        last_index: status.last_index,
        last_term: status.last_term,
        progress: progress.map(|(&id, p)| (id, p.match_index, p.next_index)).collect(),
    }))
}

/// Returns the entries `low..high` of the node's log.
pub fn log(raft: &Raft<MemStorage>, low: u64, high: u64) -> Effect {
    if low >= high {
        return Effect::Log(Ok(Vec::new()));
    }
    Effect::Log(match raft.log.entries(low, u64::MAX) {
        Ok(Some(entries)) => {
            Ok(entries.iter().take_while(|entry: &&Entry| entry.index < high).map(encode).collect())
        }
        Ok(None) => Err(format!("entry {low} is compacted")),
        Err(error) => Err(error.to_string()),
    })
}

/// Encodes a message.
pub fn encode<M: prost::Message>(message: &M) -> ByteBuf {
    message.encode_to_vec().into()
}

pub fn decode<M: prost::Message + Default>(bytes: ByteBuf) -> M {
    M::decode(Bytes::from(bytes.into_vec())).expect("the judge sends well-formed state")
}
