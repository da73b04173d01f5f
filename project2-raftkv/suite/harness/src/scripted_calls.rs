//! Describes the inputs and reports of the handoff tests, for their [`CallLog`] and their story.

use sim::failure::show;
use sim::notation::{count, list};
use sim::trace::{Party, Story};

use super::call_log::{self, CallLog};
use super::scripted::{Input, Job, PEER, REGION, Report, STORE, TERM, ToPeer, ToStore};
use super::unit::describe::{entries, message, snapshot};
use super::unit::narrator::{self, refusal};
use super::unit::protocol::Stop;

pub(super) const TEST: Party = Party::Caller("test");

const REPORTS: &str = "Reported so far";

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
        Input::Store(ToStore::Get(_)) => {}
        Input::Store(ToStore::Poll | ToStore::Settle)
        | Input::Peer(
            ToPeer::Installed(_) | ToPeer::Persisted | ToPeer::Answer | ToPeer::Applied,
        ) => log.follow_up(call(input)),
        Input::Job(..) => {
            // Each job gets new files.
            log.saw(first_state(input));
            log.call(call(input));
        }
        _ => log.call(call(input)),
    }
}

/// Formats an input as the call that it causes.
pub(super) fn call(input: &Input) -> String {
    match input {
        Input::Peer(input) => to_peer(input),
        Input::Store(input) => to_store(input),
        Input::Job(job, 0) => function(*job).to_owned(),
        Input::Job(job, nth) => format!("{}; read or sync number {nth} fails", function(*job)),
    }
}

/// Returns the lane of the subject that gets an input.
pub(super) fn subject(input: &Input) -> Party {
    match input {
        Input::Peer(_) => Party::Named("peer"),
        Input::Store(_) => narrator::PARTS,
        Input::Job(..) => Party::Named("job"),
    }
}

/// Tells an input.
pub(super) fn tell_input(story: &mut Story, input: &Input) {
    let subject = subject(input);
    story.set_subject(subject);
    match input {
        Input::Store(ToStore::Message(bytes)) => narrator::arrive(story, bytes),
        Input::Store(ToStore::Read)
        | Input::Peer(ToPeer::Read | ToPeer::DeleteRange(..) | ToPeer::ProposeMany(_)) => {
            story.send(narrator::CLIENT, subject, &call(input));
        }
        _ => story.send(TEST, subject, &call(input)),
    }
}

/// Tells the results of an input.
pub(super) fn tell_report(story: &mut Story, subject: Party, report: &Result<Report, Stop>) {
    let report = match report {
        Ok(report) => report,
        Err(error) => return story.answer(subject, TEST, Err(format!("error: {error}"))),
    };
    for &is_synced in &report.commits {
        story.write(subject, "kv.redb", "a commit of the data");
        if is_synced {
            story.sync(subject, "kv.redb");
        }
    }
    for answer in &report.answers {
        let answer = answer.as_ref().map_or(Ok("ok".into()), |refused| Err(refusal(refused)));
        story.answer(subject, narrator::CLIENT, answer);
    }
    let results = results(report);
    let all: Vec<String> = results.iter().map(|(name, text)| format!("{name}: {text}")).collect();
    match &report.job_error {
        Some(error) => story.answer(subject, TEST, Err(format!("error: {error}"))),
        None => story.send(subject, TEST, &[&["ok".into()], &all[..]].concat().join("; ")),
    }
    for (name, text) in &results {
        story.set(REPORTS, name, &[("last value", text)]);
    }
}

/// Returns the name and the text of each field that is not empty.
fn results(report: &Report) -> Vec<(&'static str, String)> {
    let number = |value: u64| if value == 0 { String::new() } else { value.to_string() };
    let index = |value: Option<u64>| value.map(|value| value.to_string()).unwrap_or_default();
    let unless = |is_empty: bool, text: String| if is_empty { String::new() } else { text };
    let result = |result: &Result<_, _>| result.as_ref().map_or_else(refusal, |_| "ok".into());
    let (label, parts) = &report.snapshot;
    let built = format!("{}, in {}", snapshot(label), count(parts.len(), "part"));
    let mut all = vec![
        ("data", unless(report.data.is_empty(), data(&report.data))),
        ("messages to send", number(report.sent as u64)),
        ("operations for the log", number(report.log_ops as u64)),
        ("Ready to persist", index(report.ready)),
        (
            "after the snapshot",
            unless(report.after_snapshot.is_empty(), entries(&report.after_snapshot)),
        ),
        ("apply tasks", list(&report.tasks, " ", |region| format!("r{region}"))),
        ("advance_append_async", unless(!report.advanced, "called".into())),
        ("advance_apply_to", index(report.node_applied)),
        ("admin outcomes", list(&report.outcomes, " ", u64::to_string)),
        ("bytes written", number(report.written)),
        ("built", unless(label.is_empty(), built)),
        ("reads and syncs", number(report.disk_calls)),
        ("commits", number(report.job_commits)),
        ("results", list(&report.results, ", ", result)),
        ("reads granted", number(report.granted as u64)),
        ("effects", report.effects.join(", ")),
    ];
    all.retain(|(_, text)| !text.is_empty());
    all
}

/// Formats the command of a proposal, or the value of a key.
fn data(bytes: &[u8]) -> String {
    let command = prost::Message::decode(bytes).map(|request| call_log::command(&request));
    command.ok().filter(|text| !text.is_empty()).unwrap_or_else(|| show(bytes))
}

fn to_peer(input: &ToPeer) -> String {
    match input {
        ToPeer::Check(header) => format!("Peer::check({header})"),
        ToPeer::DeleteRange(start, end) => format!("Peer::propose(delete [{start}, {end}))"),
        ToPeer::Ready { snapshot, entries: new, committed } => {
            let snapshot =
                snapshot.map_or("no snapshot".into(), |at| format!("a snapshot at {at}"));
            let (new, committed) = (entries(new), entries(committed));
            format!("handle_ready, with {snapshot}, entries {new}, committed {committed}")
        }
        ToPeer::EmptyReady => "handle_ready, with nothing to write".into(),
        ToPeer::Confirm { request, index } => {
            format!("handle_ready, with the index {index} for call {} of read_index", request + 1)
        }
        ToPeer::Apply(new) => format!("Apply::apply({})", entries(new)),
        ToPeer::ApplyOfType(_, entry) => format!("Apply::apply([{entry:?}, a change of members])"),
        ToPeer::ProposeMany(count) => format!("Peer::propose, {count} in a row"),
        ToPeer::Read => "Peer::read, and a round".into(),
        ToPeer::FailStorage => "the node's storage begins to fail".into(),
        ToPeer::Installed(index) => format!("on_installed({index})"),
        ToPeer::Persisted => "on_persisted".into(),
        ToPeer::Answer => "answer".into(),
        ToPeer::Applied => "on_applied".into(),
    }
}

fn to_store(input: &ToStore) -> String {
    match input {
        ToStore::Message(bytes) => format!("Store::message({})", message(bytes)),
        ToStore::Part(..) => "Store::snapshot_part, from leader 2".into(),
        ToStore::Read => "Store::request, with a read".into(),
        ToStore::Join => "Store::join, which writes a key and asks for a sync".into(),
        ToStore::Now(now) => format!("Store::set_now({now})"),
        ToStore::Build => "SnapSource::build".into(),
        ToStore::Poll => "one round, whose writes do not end yet".into(),
        ToStore::Settle => "rounds and writes until no work is left".into(),
        ToStore::Get(key) => format!("the test reads {key:?}"),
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
