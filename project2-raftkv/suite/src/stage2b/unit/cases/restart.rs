//! A restart depends on the log's commit index and last index, on the applied and the truncated
//! index, and on the copy of the raft state.

use sim::contract::{Check, Checks};
use sim::failure::Outcome;

use crate::harness::cases::Place;
use crate::harness::unit::bench::{Bench, INIT, REGION, Tester};
use crate::harness::unit::describe::{self, apply_state, raft_state};
use crate::harness::unit::messages::entry;
use crate::harness::unit::protocol::{
    ApplyState, Effect, Entry, File, Input, Op, Opened, Parts, State, Stop,
};

holes::graded_tests!(Parts);

/// The copy that a snapshot up to 8@7 leaves.
const COPY: State = State { term: 7, vote: 3, commit: 8, last: 8 };

/// Returns an entry of the group's committed log.
fn place(index: u64) -> Place {
    match index {
        ..=5 => INIT,
        6..=7 => (index, 6),
        _ => (index, 7),
    }
}

/// The content of the two files.
#[derive(Clone)]
struct Files {
    state: Option<State>,
    entries: Vec<Entry>,
    apply: ApplyState,
    /// False if `kv.redb` is new, and so lacks `apply`.
    has_data: bool,
    copy: Option<State>,
}

impl Files {
    fn has_newer_copy(&self) -> bool {
        self.copy.zip(self.state).is_some_and(|(copy, state)| copy.commit > state.commit)
    }

    /// Returns the raft state that counts, or `None` if no crash can leave these files.
    fn valid_state(&self) -> Option<State> {
        let state = if self.has_newer_copy() { self.copy } else { self.state };
        state.filter(|state| self.has_data && self.apply.applied <= state.last)
    }

    fn show(&self) -> String {
        let state = self.state.as_ref().map_or("no state".into(), raft_state);
        let copy = self.copy.as_ref().map_or("none".into(), raft_state);
        let entries = describe::entries(&self.entries);
        let apply = if self.has_data { apply_state(&self.apply) } else { "no apply state".into() };
        format!("the log has {state} {entries}; the data has {apply}; the copy: {copy}")
    }
}

/// One call of `open`.
struct Call {
    files: Files,
    opened: Result<Opened, Stop>,
    has_synced: bool,
    /// The storage's entries, and the term of its last index.
    entries: Vec<Entry>,
    last_term: Option<u64>,
    /// The state in the log's file afterwards, and whether that file has an entry.
    stored: Option<State>,
    has_stored_entries: bool,
}

impl Call {
    fn show(&self) -> String {
        let Ok(opened) = &self.opened else {
            return format!("it fails: {}", self.opened.clone().err().unwrap_or_default());
        };
        let last_term = self.last_term.map_or("unknown".into(), |term| term.to_string());
        format!(
            "the storage has {} {}, and its last term is {last_term}; {}; the log's file has {} \
             and {}, and was {}",
            raft_state(&opened.state),
            describe::entries(&self.entries),
            apply_state(&opened.apply),
            self.stored.as_ref().map_or("no state".into(), raft_state),
            if self.has_stored_entries { "entries" } else { "no entries" },
            if self.has_synced { "synced" } else { "not synced" },
        )
    }
}

const CHECKS: [Check<Call>; 5] = [
    Check::new(
        "2B.restart",
        "A peer that has lost a file does not start. ... `Error::Corrupt` for a state that no \
         crash can cause.",
        |call| {
            let is_corrupt = call.opened.as_ref().is_err_and(|error| error.contains("corrupt"));
            call.files.valid_state().is_none().then_some(is_corrupt)
        },
    ),
    Check::new(
        "2B.restart",
        "An installed snapshot is never lost. ... The log's file then durably has that state, and \
         no entries.",
        |call| {
            let copy = call.files.valid_state().filter(|_| call.files.has_newer_copy())?;
            let is_stored = call.stored == Some(copy) && !call.has_stored_entries;
            let is_opened = call.opened.as_ref().is_ok_and(|opened| opened.state == copy);
            Some(is_opened && is_stored && call.has_synced)
        },
    ),
    Check::new("2B.restart", "The peer has its durable entries, term and vote.", |call| {
        let (files, state) = (&call.files, call.files.valid_state()?);
        let Ok(opened) = &call.opened else { return Some(false) };
        let first = files.apply.truncated.0 + 1;
        let kept = files.entries.iter().filter(|entry| (first..=state.last).contains(&entry.index));
        let has_log = (opened.first, opened.last) == (first, state.last)
            && call.entries.iter().eq(kept)
            && call.last_term == Some(place(state.last).1);
        let has_vote = (opened.state.term, opened.state.vote) == (state.term, state.vote);
        Some(has_log && has_vote)
    }),
    Check::new(
        "2B.restart",
        "Either file may have the newer commit index, and that one counts (R2).",
        |call| {
            let newer = call.files.valid_state()?.commit.max(call.files.apply.commit.0);
            Some(call.opened.as_ref().ok()?.state.commit == newer)
        },
    ),
    Check::new("2B.restart", "Opens the storage of an existing peer.", |call| {
        Some(call.opened.as_ref().ok()?.apply == call.files.apply)
    }),
];

/// Returns the files that have this data, with each log.
fn with_each_log(apply: ApplyState, copy: Option<State>) -> Vec<Files> {
    let first_state = Some(State { term: INIT.1, vote: 0, commit: INIT.0, last: INIT.0 });
    let mut all = vec![Files { state: None, entries: Vec::new(), apply, has_data: true, copy }];
    all.push(Files { state: first_state, ..all[0].clone() });
    for last in [5, 7, 8, 10] {
        for commit in [5, 7, 8, 10].into_iter().filter(|commit| *commit <= last) {
            let is_before_snapshot = copy.is_some_and(|copy| commit < copy.commit);
            let is_after_snapshot = copy.is_some() && !is_before_snapshot;
            let first = if is_after_snapshot { COPY.last + 1 } else { INIT.0 + 1 };
            // A snapshot replaces only a log that lacks its last entry.
            let term_of = |index| if is_before_snapshot { 6 } else { place(index).1 };
            let entries: Vec<Entry> = (first..=last).map(|at| entry(at, term_of(at))).collect();
            let other = if is_before_snapshot { (6, 2) } else { (8, 0) };
            for (term, vote) in [(COPY.term, COPY.vote), other] {
                let state = Some(State { term, vote, commit, last });
                all.push(Files { state, entries: entries.clone(), apply, has_data: true, copy });
            }
        }
    }
    all
}

fn write_log(bench: &mut Bench<'_, '_>, region: u64, files: &Files) -> Outcome {
    let mut ops = vec![Op::Clear(region), Op::Append(region, files.entries.clone())];
    ops.extend(files.state.map(|state| Op::State(region, state)));
    bench.write_log(ops)
}

fn open(bench: &mut Bench<'_, '_>, files: &Files) -> Outcome<Call> {
    let opened = match bench.ask(Input::OpenStorage)? {
        Effect::Opened(opened) => opened,
        _ => Err("no answer".into()),
    };
    let has_synced = bench.syncs(File::Log) > 0;
    let (mut entries, mut last_term) = (Vec::new(), None);
    if let Ok(Opened { first, last, .. }) = opened {
        if first <= last {
            entries = bench.entries(first, last + 1)?.unwrap_or_default();
        }
        last_term = bench.term(last)?.ok();
    }
    let stored = bench.read_state()?;
    let mut has_stored_entries = false;
    for entry in files.entries.first().into_iter().chain(files.entries.last()) {
        has_stored_entries |= bench.read_log(entry.index, entry.index + 1, 0)?.is_ok();
    }
    let files = files.clone();
    Ok(Call { files, opened, has_synced, entries, last_term, stored, has_stored_entries })
}

// graded: 2B after 2B.restart, chapter-2b.md#restart, since 0.1.18
/// A restart keeps its contract, in every small case.
///
/// The test combines logs of several lengths and commit indexes with data that is behind or ahead,
/// truncated or not, and with or without a copy of the raft state. Each peer starts twice.
///
/// Hint: first decide whether the copy or the log's state counts. Compare the data with that one.
fn every_small_restart_keeps_the_contract(run: &mut Tester<'_>) -> Outcome {
    let mut checks = Checks::new(&CHECKS);
    let mut bench = Bench::new(run)?;
    let mut count = 0;
    for files in with_each_log(ApplyState { applied: INIT.0, truncated: INIT, commit: INIT }, None)
    {
        count += 1;
        let files = Files { has_data: false, ..files };
        // Without a stored region, the adapter opens one with the id 0.
        write_log(&mut bench, 0, &files)?;
        bench.begin_case(files.show());
        let call = open(&mut bench, &files)?;
        checks.judge(&call, || call.show())?;
    }
    bench.done(Input::Create(vec![1, 2, 3]))?;
    // A copy stays in the file, so the cases without one come first.
    let without_copy = [(5, 5), (7, 5), (7, 7), (8, 7)].map(|indexes| (indexes, None));
    let with_copy = [(8, 8), (9, 8), (10, 9)].map(|indexes| (indexes, Some(COPY)));
    for ((applied, truncated), copy) in without_copy.into_iter().chain(with_copy) {
        let apply = ApplyState { applied, truncated: place(truncated), commit: place(applied) };
        bench.done(Input::PutApplyState(apply))?;
        if let Some(copy) = copy {
            bench.done(Input::PutCopy(copy))?;
        }
        for mut files in with_each_log(apply, copy) {
            count += 1;
            write_log(&mut bench, REGION, &files)?;
            for note in ["", "after an earlier start, "] {
                bench.begin_case(format!("{note}{}", files.show()));
                let call = open(&mut bench, &files)?;
                checks.judge(&call, || call.show())?;
                if files.has_newer_copy() && call.opened.is_ok() {
                    (files.state, files.entries) = (copy, Vec::new());
                }
            }
        }
    }
    checks.finish(count)
}
