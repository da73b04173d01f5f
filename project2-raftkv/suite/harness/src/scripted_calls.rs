//! Describes the inputs of the handoff tests for their [`CallLog`].

use super::call_log::CallLog;
use super::scripted::{Input, Job, PEER, REGION, STORE, TERM, ToPeer, ToStore};
use super::unit::describe::{entries, message};

/// Returns the state in which the subject of this input begins.
pub(super) fn first_state(input: &Input) -> String {
    match input {
        Input::Peer(_) => format!(
            "peer {PEER} on store {STORE} leads region {REGION}, [b, m), in term {TERM}; applied=5"
        ),
        Input::Store(_) => "a new store, which is follower 1 of three; applied=5".into(),
        Input::Job(..) => "a region that has applied three writes, entries 6 to 8".into(),
    }
}

/// Notes an input.
pub(super) fn note(log: &mut CallLog, input: &Input) {
    match input {
        Input::Peer(input) => to_peer(log, input),
        Input::Store(input) => to_store(log, input),
        Input::Job(job, failing) => {
            // Each job gets new files.
            log.saw(first_state(input));
            log.call(match failing {
                0 => function(*job).to_owned(),
                nth => format!("{}; read or sync number {nth} fails", function(*job)),
            });
        }
    }
}

fn to_peer(log: &mut CallLog, input: &ToPeer) {
    match input {
        ToPeer::Check(header) => log.call(format!("Peer::check({header})")),
        ToPeer::DeleteRange(start, end) => {
            log.call(format!("Peer::propose(delete [{start}, {end}))"));
        }
        ToPeer::Ready { snapshot, entries: new, committed } => {
            let snapshot =
                snapshot.map_or("no snapshot".into(), |at| format!("a snapshot at {at}"));
            let (new, committed) = (entries(new), entries(committed));
            log.call(format!(
                "handle_ready, with {snapshot}, entries {new}, committed {committed}"
            ));
        }
        ToPeer::EmptyReady => log.call("handle_ready, with nothing to write"),
        ToPeer::Confirm { request, index } => log.call(format!(
            "handle_ready, with the index {index} for call {} of read_index",
            request + 1
        )),
        ToPeer::Apply(new) => log.call(format!("Apply::apply({})", entries(new))),
        ToPeer::ApplyOfType(_, entry) => {
            log.call(format!("Apply::apply([{entry:?}, a change of members])"));
        }
        ToPeer::ProposeMany(count) => log.call(format!("Peer::propose, {count} in a row")),
        ToPeer::Read => log.call("Peer::read, and a round"),
        ToPeer::FailStorage => log.call("the node's storage begins to fail"),
        ToPeer::Installed(index) => log.follow_up(format!("on_installed({index})")),
        ToPeer::Persisted => log.follow_up("on_persisted"),
        ToPeer::Answer => log.follow_up("answer"),
        ToPeer::Applied => log.follow_up("on_applied"),
    }
}

fn to_store(log: &mut CallLog, input: &ToStore) {
    match input {
        ToStore::Message(bytes) => log.call(format!("Store::message({})", message(bytes))),
        ToStore::Part(..) => log.call("Store::snapshot_part, from leader 2"),
        ToStore::Read => log.call("Store::request, with a read"),
        ToStore::Join => log.call("Store::join, which writes a key and asks for a sync"),
        ToStore::Now(now) => log.call(format!("Store::set_now({now})")),
        ToStore::Build => log.call("SnapSource::build"),
        ToStore::Poll => log.follow_up("one round, whose writes do not end yet"),
        ToStore::Settle => log.follow_up("rounds and writes until no work is left"),
        ToStore::Get(_) => {}
    }
}

fn function(job: Job) -> &'static str {
    match job {
        Job::Open => "peer_storage::open, with a newer copy of the raft state",
        Job::OpenWithoutApplyState => "peer_storage::open, without the apply state",
        Job::OpenWithoutLog => "peer_storage::open, without the log's state",
        Job::Compact => "LogStore::commit(compact up to 7)",
        Job::Build => "SnapSource::build",
        Job::BuildWhileApplying => "SnapSource::build, while further writes are applied",
        Job::BuildAfterRemoval => "SnapSource::build, after the peer has become a tombstone",
        Job::Install { damaged: true, .. } => "Install::run, with a damaged part",
        Job::Install { at_once: true, .. } => "Install::run, for a small snapshot",
        Job::Install { at_once: false, .. } => "Install::run, for a large snapshot",
        Job::InstallOverManyKeys => "Install::run, for a small snapshot that replaces many keys",
    }
}
