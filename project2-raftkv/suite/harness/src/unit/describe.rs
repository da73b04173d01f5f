//! Describes the inputs and answers of the part tests, for their [`CallLog`] and their story.

use prost::Message as _;
use proto::raft_serverpb::RaftMessage;
use sim::failure::show;
use sim::notation::{count, list};

use super::protocol::{ApplyState, Effect, Entry, Input, Op, Opened, Round, State};
use crate::call_log::{self, CallLog};

/// Notes an input. Reads that only check a result are left out, so that they do not hide the call
/// that has produced it.
pub(super) fn note_input(log: &mut CallLog, input: &Input, has_peer: bool) {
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
        Input::Ready
        | Input::ReadyAndMore
        | Input::CommitRound
        | Input::Persisted(_)
        | Input::Applied(_) => log.follow_up(call(input)),
        Input::Apply(_) if has_peer => log.follow_up(call(input)),
        Input::Append { commit: true, .. } => {
            log.call(call(input));
            log.follow_up(call(&Input::CommitRound));
        }
        _ => log.call(call(input)),
    }
}

/// Formats an input as the call that it causes.
pub(crate) fn call(input: &Input) -> String {
    let limit =
        |&bytes: &u64| if bytes == u64::MAX { "no limit".into() } else { format!("{bytes} bytes") };
    match input {
        Input::Open { kv, log } if kv.is_empty() && log.is_empty() => "opens two new files".into(),
        Input::Open { .. } => "opens its two files again".into(),
        Input::ReadLog(region, low, high, max) => {
            format!("LogStore::entries(r{region}, {low}..{high}, {})", limit(max))
        }
        Input::ReadState => "LogStore::state(r1)".into(),
        Input::Entries(low, high, max) => {
            format!("Storage::entries({low}..{high}, {})", limit(max))
        }
        Input::Term(index) => format!("Storage::term({index})"),
        Input::Get(key) => format!("the test reads {}", show(key)),
        Input::BuiltParts => "the test reads the parts of the snapshot".into(),
        Input::Dump => "the test reads kv.redb".into(),
        Input::Ready => "handle_ready".into(),
        Input::ReadyAndMore => "handle_ready, and the round goes on".into(),
        Input::CommitRound => "the log is written".into(),
        Input::Persisted(number) => format!("on_persisted({number})"),
        Input::Applied(places) => {
            format!(
                "on_applied([{}])",
                list(places, " ", |(index, term)| format!("{index}@{term}"))
            )
        }
        Input::Commit { ops: all, .. } => format!("LogStore::commit({})", ops(all)),
        Input::Create(members) => {
            format!("peer_storage::create, members {}", list(members, " ", |id| format!("n{id}")))
        }
        Input::PutApplyState(state) => format!("the test stores {}", apply_state(state)),
        Input::PutCopy(copy) => format!("the test stores the copy {}", raft_state(copy)),
        Input::PutApplying => "the test marks the peer as Applying".into(),
        Input::OpenStorage => "peer_storage::open".into(),
        Input::Append { entries: new, hard, .. } => {
            let hard = hard.map_or("no hard state".into(), |(term, vote, commit)| {
                format!("term={term} vote={vote} commit={commit}")
            });
            format!("PeerStorage::append({}, {hard})", entries(new))
        }
        Input::StartPeer { me, .. } => format!("peer {me} starts"),
        Input::Campaign => "the node campaigns".into(),
        Input::Tick(0, _) => "the test looks at the peer".into(),
        Input::Tick(ticks, now) => format!("Peer::tick(now={now}), {ticks} in a row"),
        Input::Step(bytes) => format!("Peer::step({})", message(bytes)),
        Input::Propose { number, header, puts, .. } if puts.is_empty() => {
            format!("Peer::propose(write {number}: delete a range of the tail; {header})")
        }
        Input::Propose { number, header, puts, .. } => {
            let puts = list(puts, " + ", |(key, value)| format!("{}={}", show(key), show(value)));
            format!("Peer::propose(write {number}: put {puts}; {header})")
        }
        Input::Read { number, header, .. } => format!("Peer::read(read {number}; {header})"),
        Input::Apply(new) => format!("Apply::apply({})", entries(new)),
        Input::Compacted(index, term) => format!("Peer::on_compacted({index}@{term})"),
        Input::LogGc { entries, bytes, durable } => {
            format!("Peer::log_gc(entries={entries} bytes={bytes}, durable={durable})")
        }
        Input::Build(bytes) => format!("SnapSource::build(part_bytes={bytes})"),
        Input::Stage(parts) => format!("the test stages {}", count(parts.len(), "part")),
        Input::Install { at_once, bytes, .. } => {
            format!("Install::run, with bytes={bytes} at_once={at_once}")
        }
        Input::Resume => "snapshot::resume".into(),
    }
}

/// Notes the state that an answer shows, if it shows one.
pub(super) fn note_answer(log: &mut CallLog, answer: &Effect) {
    match answer {
        Effect::Opened(Ok(state)) => log.saw(opened(state)),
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

pub(super) fn opened(Opened { state, apply, .. }: &Opened) -> String {
    format!("the log has {}; the data has {}", raft_state(state), apply_state(apply))
}

/// Formats the label of a snapshot: `a snapshot at 8@6`.
pub(crate) fn snapshot(label: &[u8]) -> String {
    let at =
        proto::eraftpb::Snapshot::decode(label).unwrap_or_default().metadata.unwrap_or_default();
    format!("a snapshot at {}@{}", at.index, at.term)
}

pub(super) fn ops(ops: &[Op]) -> String {
    list(ops, "; ", op)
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
