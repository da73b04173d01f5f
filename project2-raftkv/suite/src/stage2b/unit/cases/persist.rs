//! An append to the storage depends on how its entries change the log, on the news in its hard
//! state, and on the append before it, which may be in the same batch.

use sim::contract::{Check, Checks, begin_small_case};
use sim::failure::Outcome;

use crate::harness::cases::Place;
use crate::harness::unit::bench::{Bench, INIT, REGION, Tester};
use crate::harness::unit::describe::{self, raft_state};
use crate::harness::unit::messages::{entries, entry};
use crate::harness::unit::protocol::{ApplyState, Entry, Input, Op, Parts, State};

holes::graded_tests!(Parts);

/// The news in a hard state.
#[derive(Clone, Copy, PartialEq, Eq)]
enum News {
    /// The Ready has no hard state.
    Nothing,
    Commit,
    Vote,
    Term,
    TermAndVote,
}

/// The content of a Ready: `added` entries take the place of the last `replaced` ones.
#[derive(Clone, Copy)]
struct Change {
    replaced: u64,
    added: u64,
    news: News,
}

/// The state of a peer's log.
#[derive(Clone)]
struct Log {
    state: State,
    truncated: Place,
    entries: Vec<Entry>,
    /// The commit index at the last change of anything else.
    due_commit: u64,
}

impl Log {
    fn last_term(&self) -> u64 {
        self.entries.last().map_or(self.truncated.1, |entry| entry.term)
    }

    /// Makes a change, and returns its input. Returns `None` if no Ready can have that change.
    fn change(&mut self, change: Change, commit: bool) -> Option<Input> {
        let state = &mut self.state;
        let first = state.last + 1 - change.replaced;
        if first <= state.commit || (change.news == News::Vote && state.vote != 0) {
            return None;
        }
        match change.news {
            News::Nothing => {}
            News::Commit => state.commit += 1,
            News::Vote => state.vote = 3,
            News::Term => (state.term, state.vote) = (state.term + 1, 0),
            News::TermAndVote => (state.term, state.vote) = (state.term + 1, 3),
        }
        state.last = first + change.added - 1;
        let state = self.state;
        // Entries that extend the log are older than the current term, if they can be.
        let term = if change.replaced > 0 { state.term } else { self.last_term() };
        if state.commit > state.last || (change.replaced > 0 && term == self.last_term()) {
            return None;
        }
        let new: Vec<Entry> = (first..=state.last).map(|index| entry(index, term)).collect();
        self.entries.retain(|entry| entry.index < first);
        self.entries.extend_from_slice(&new);
        if change.added > 0 || change.news != News::Commit {
            self.due_commit = state.commit;
        }
        let hard = (change.news != News::Nothing).then_some((state.term, state.vote, state.commit));
        Some(Input::Append { entries: new, hard, commit })
    }
}

/// One call of `append`.
struct Call {
    log: Log,
    /// The entries that consensus reads, and the terms at the last index and after it.
    readable: Vec<Entry>,
    terms: [Option<u64>; 2],
    /// The state and the entries in the log's file, if the batch was written.
    stored: Option<(State, Vec<Entry>)>,
}

impl Call {
    /// Describes the first difference from the log that the appends have made.
    fn fault(&self) -> String {
        let Log { state, entries, due_commit, .. } = &self.log;
        let (last, last_term) = (state.last, self.log.last_term());
        if self.readable != *entries {
            return format!("consensus must read {}", describe::entries(entries));
        }
        if self.terms[0] != Some(last_term) {
            return format!("term({last}) must be {last_term}");
        }
        match &self.stored {
            _ if self.terms[1].is_some() => format!("the log must end at {last}"),
            Some((_, stored)) if stored != entries => {
                format!("the file must have {}", describe::entries(entries))
            }
            Some((stored, _)) if *stored == (State { commit: stored.commit, ..*state }) => {
                format!("the file must have commit={due_commit}")
            }
            _ => format!("the file must have {}", raft_state(state)),
        }
    }

    fn show(&self) -> String {
        let last = self.log.state.last;
        let [here, after] = self.terms.map(|term| term.map_or("none".into(), |t| t.to_string()));
        let stored = self.stored.as_ref().map_or(String::new(), |(state, entries)| {
            format!("; the log's file has {} {}", raft_state(state), describe::entries(entries))
        });
        let readable = describe::entries(&self.readable);
        format!(
            "consensus reads {readable}, term({last})={here}, term({})={after}{stored}; but {}",
            last + 1,
            self.fault()
        )
    }
}

const CHECKS: [Check<Call>; 3] = [
    Check::new(
        "2B.persist",
        "Consensus can read the entries and their terms at once, before the batch is written. The \
         log ends with the last new entry, even if it was longer.",
        |call| {
            let has_terms = call.terms == [Some(call.log.last_term()), None];
            Some(call.readable == call.log.entries && has_terms)
        },
    ),
    Check::new(
        "2B.persist",
        "When the batch is durable, a restart finds the same log, term and vote.",
        |call| {
            let (state, entries) = call.stored.as_ref()?;
            let has_state = *state == State { commit: state.commit, ..call.log.state };
            Some(has_state && *entries == call.log.entries)
        },
    ),
    Check::new(
        "2B.persist",
        "A new commit index ... reaches the disk with the next entries, term or vote, even if the \
         last index stays.",
        |call| {
            let (state, _) = call.stored.as_ref()?;
            Some((call.log.due_commit..=call.log.state.commit).contains(&state.commit))
        },
    ),
];

/// Returns the cases: each change alone, and after each change that has either entries or a hard
/// state. The flag is true if the batch is written after that change.
fn cases() -> Vec<Vec<(Change, bool)>> {
    let mut changes = Vec::new();
    for (replaced, added) in [(0, 0), (0, 1), (1, 1), (2, 1), (1, 2)] {
        for news in [News::Nothing, News::Commit, News::Vote, News::Term, News::TermAndVote] {
            changes.push(Change { replaced, added, news });
        }
    }
    changes.retain(|change| change.added > 0 || change.news != News::Nothing);
    let mut cases: Vec<_> = changes.iter().map(|&change| vec![(change, true)]).collect();
    let is_simple = |change: &&Change| change.added == 0 || change.news == News::Nothing;
    for &first in changes.iter().filter(is_simple) {
        for &second in &changes {
            cases.extend([true, false].map(|is_written| vec![(first, is_written), (second, true)]));
        }
    }
    cases
}

fn observe(bench: &mut Bench<'_, '_>, log: Log, is_written: bool) -> Outcome<Call> {
    let (first, last) = (log.truncated.0 + 1, log.state.last);
    let readable = bench.entries(first, last + 1)?.unwrap_or_default();
    let terms = [bench.term(last)?.ok(), bench.term(last + 1)?.ok()];
    let mut stored = None;
    if is_written {
        let entries = bench.read_log(first, last + 5, u64::MAX)?.unwrap_or_default();
        let lost = State { term: 0, vote: 0, commit: 0, last: 0 };
        stored = Some((bench.read_state()?.unwrap_or(lost), entries));
    }
    Ok(Call { log, readable, terms, stored })
}

// graded: 2B after 2B.persist, chapter-2b.md#persist, since 0.1.18
/// An append to the storage keeps its contract, in every small case.
///
/// The test combines entries that extend or replace the log with a new commit index, vote or term.
/// It also makes two such changes in a row, in one batch or in two.
///
/// Hint: which of your branches does the last call take? Does it update and write everything?
fn every_small_change_is_persisted(run: &mut Tester<'_>) -> Outcome {
    let mut checks = Checks::new(&CHECKS);
    let mut bench = Bench::region(run, 3)?;
    let mut count = 0;
    for (truncated, last) in [(INIT, 5), (INIT, 8), ((8, 6), 8)] {
        let applied = truncated.0;
        bench.done(Input::PutApplyState(ApplyState { applied, truncated, commit: truncated }))?;
        let state = State { term: 7, vote: 0, commit: applied, last };
        let entries = entries(applied + 1..=last, 6);
        let start = Log { state, truncated, entries, due_commit: applied };
        // Few pairs can happen in an empty log, so it gets none.
        for case in cases().iter().filter(|case| case.len() == 1 || last > applied) {
            let mut log = start.clone();
            let step = |&(change, is_written)| {
                Some((log.change(change, is_written)?, log.clone(), is_written))
            };
            let Some(steps) = case.iter().map(step).collect::<Option<Vec<_>>>() else { continue };
            count += 1;
            begin_small_case();
            let append = Op::Append(REGION, start.entries.clone());
            bench.write_log(vec![Op::Clear(REGION), append, Op::State(REGION, state)])?;
            bench.open()?;
            for (input, log, is_written) in steps {
                bench.done(input)?;
                let call = observe(&mut bench, log, is_written)?;
                checks.judge(&call, || call.show())?;
            }
        }
    }
    checks.finish(count)
}
