//! Describes the inputs and answers of the part tests for their [`CallLog`].

use prost::Message as _;
use proto::raft_serverpb::RaftMessage;
use sim::failure::show;

use super::protocol::{ApplyState, Effect, Entry, Input, Op, Opened, Round, State};
use crate::call_log::{self, CallLog, list};

/// Notes an input. Reads that only check a result are left out, so that they do not hide the call
/// that has produced it.
pub(super) fn input(log: &mut CallLog, input: &Input, has_peer: bool) {
    match input {
        Input::Open { .. }
        | Input::ReadLog(..)
        | Input::ReadState
        | Input::Entries(..)
        | Input::Term(_)
        | Input::Tick(0, _)
        | Input::Get(_)
        | Input::BuiltParts
        | Input::Dump => {}

        Input::Ready | Input::ReadyAndMore => log.follow_up("handle_ready"),
        Input::CommitRound => log.follow_up("the log is written"),
        Input::Persisted(number) => log.follow_up(format!("on_persisted({number})")),
        Input::Apply(new) if has_peer => log.follow_up(format!("apply({})", entries(new))),
        Input::Applied(places) => {
            let places = list(places, " ", |(index, term)| format!("{index}@{term}"));
            log.follow_up(format!("on_applied([{places}])"));
        }

        Input::Commit { ops, .. } => log.call(format!("LogStore::commit({})", list(ops, "; ", op))),
        Input::Create(members) => log.call(format!("peer_storage::create, members {members:?}")),
        Input::PutApplyState(state) => log.call(format!("the test stores {}", apply_state(state))),
        Input::PutCopy(copy) => log.call(format!("the test stores the copy {}", raft_state(copy))),
        Input::PutApplying => log.call("the test marks the peer as Applying"),
        Input::OpenStorage => log.call("peer_storage::open"),
        Input::Append { entries: new, hard, commit } => {
            let hard = hard.map_or("no hard state".into(), |(term, vote, commit)| {
                format!("term={term} vote={vote} commit={commit}")
            });
            log.call(format!("PeerStorage::append({}, {hard})", entries(new)));
            if *commit {
                log.follow_up("the log is written");
            }
        }
        Input::StartPeer { me, .. } => log.call(format!("peer {me} starts")),
        Input::Campaign => log.call("the node campaigns"),
        Input::Tick(ticks, now) => log.call(format!("Peer::tick(now={now}), {ticks} in a row")),
        Input::Step(bytes) => log.call(format!("Peer::step({})", message(bytes))),
        Input::Propose { number, header, puts, .. } if puts.is_empty() => {
            log.call(format!(
                "Peer::propose(write {number}: delete a range of the tail; {header})"
            ));
        }
        Input::Propose { number, header, puts, .. } => {
            let puts = list(puts, " + ", |(key, value)| format!("{}={}", show(key), show(value)));
            log.call(format!("Peer::propose(write {number}: put {puts}; {header})"));
        }
        Input::Read { number, header, .. } => {
            log.call(format!("Peer::read(read {number}; {header})"));
        }
        Input::Apply(new) => log.call(format!("Apply::apply({})", entries(new))),
        Input::Compacted(index, term) => log.call(format!("Peer::on_compacted({index}@{term})")),
        Input::LogGc { entries, bytes, durable } => {
            log.call(format!("Peer::log_gc(entries={entries} bytes={bytes}, durable={durable})"));
        }
        Input::Build(bytes) => log.call(format!("SnapSource::build(part_bytes={bytes})")),
        Input::Stage(parts) => log.call(format!("the test stages {} parts", parts.len())),
        Input::Install { at_once, bytes, .. } => {
            log.call(format!("Install::run, with bytes={bytes} at_once={at_once}"));
        }
        Input::Resume => log.call("snapshot::resume"),
    }
}

/// Notes the state that an answer shows, if it shows one.
pub(super) fn answer(log: &mut CallLog, answer: &Effect) {
    match answer {
        Effect::Opened(Ok(Opened { state, apply, .. })) => {
            log.saw(format!(
                "the log has {}; the data has {}",
                raft_state(state),
                apply_state(apply)
            ));
        }
        Effect::Round(round) => {
            let Round { leads, term, last, commit, persisted, applied, .. } = &**round;
            let role = if *leads { "leads" } else { "does not lead" };
            log.saw(format!(
                "the peer {role}; term={term} last={last} commit={commit} persisted={persisted} \
                 applied={applied}"
            ));
        }
        _ => {}
    }
}

/// Formats entries with their commands: `[6@6, 7@6 put "ra"="1"]`.
pub fn entries(entries: &[Entry]) -> String {
    let one = |entry: &Entry| call_log::entry(entry.index, entry.term, &entry.data);
    format!("[{}]", list(entries, ", ", one))
}

/// Formats an encoded `RaftMessage`.
pub fn message(bytes: &[u8]) -> String {
    call_log::message(&RaftMessage::decode(bytes).unwrap_or_default().message.unwrap_or_default())
}

fn op(op: &Op) -> String {
    match op {
        Op::Append(region, new) => format!("r{region} append {}", entries(new)),
        Op::State(region, state) => format!("r{region} state {}", raft_state(state)),
        Op::Compact(region, index) => format!("r{region} compact up to {index}"),
        Op::Clear(region) => format!("r{region} clear"),
    }
}

/// Formats a raft state: `term=6 vote=0 commit=5 last=7`.
pub fn raft_state(State { term, vote, commit, last }: &State) -> String {
    format!("term={term} vote={vote} commit={commit} last={last}")
}

/// Formats an apply state: `applied=7 truncated=5@5 commit=7@6`.
pub fn apply_state(ApplyState { applied, truncated, commit }: &ApplyState) -> String {
    let place = |(index, term): &(u64, u64)| format!("{index}@{term}");
    format!("applied={applied} truncated={} commit={}", place(truncated), place(commit))
}
