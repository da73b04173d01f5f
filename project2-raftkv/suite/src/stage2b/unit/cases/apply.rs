//! The effect of an entry depends on its command and its header, and on the entry before it, which
//! may be in the same task.

use std::collections::BTreeMap;

use sim::contract::{Check, Checks, begin_small_case};
use sim::failure::Outcome;

use crate::harness::cases::commands::{Command, Kind, Target, show_oddities};
use crate::harness::cases::{Place, sequences};
use crate::harness::unit::bench::{Bench, INIT, REGION, Tester};
use crate::harness::unit::describe::apply_state;
use crate::harness::unit::messages::results;
use crate::harness::unit::protocol::{Dump, Effect, Entry, Input, Pair, Parts, show_pairs};

holes::graded_tests!(Parts);

/// The state of a replica that has applied all entries so far.
#[derive(Clone)]
struct Replica {
    last: Place,
    target: Target,
    /// The index that each key has as its value.
    data: BTreeMap<&'static str, u64>,
}

impl Replica {
    fn new() -> Replica {
        let target = Target { region: REGION, conf_ver: 1, version: 1 };
        Replica { last: INIT, target, data: BTreeMap::new() }
    }

    /// Applies a new entry of this kind, and returns that entry.
    fn apply(&mut self, kind: Kind) -> Entry {
        // Every third entry begins a term, so the entries of a task may differ in their terms.
        let index = self.last.0 + 1;
        self.last = (index, self.last.1 + u64::from(index.is_multiple_of(3)));
        let entry = kind.entry(self.last, self.target);
        match kind.executed() {
            Some(Command::Put) => self.data.extend([("rc", index)]),
            Some(Command::PutAndDelete) => self.data = [("rd", index)].into(),
            Some(Command::DeleteRange) => self.data.clear(),
            Some(Command::Split) => self.target.version += 1,
            _ => {}
        }
        entry
    }

    fn pairs(&self) -> Vec<Pair> {
        let bytes = |text: &str| text.as_bytes().to_vec().into();
        self.data.iter().map(|(key, index)| (0, bytes(key), bytes(&index.to_string()))).collect()
    }
}

/// One call of `apply`.
enum Call {
    Task {
        kinds: Vec<Kind>,
        replica: Replica,
        results: Vec<&'static str>,
        applied: u64,
        dump: Box<Dump>,
    },
    /// The task has an entry that does not follow the last applied one.
    Gap { error: Option<String> },
}

impl Call {
    fn show(&self) -> String {
        match self {
            Call::Task { results, applied, dump, .. } => format!(
                "the results are [{}], applied_index={applied}; the disk has {}, and the data [{}]",
                results.join(", "),
                dump.apply.as_ref().map_or("no apply state".into(), apply_state),
                show_pairs(&dump.pairs).trim_start(),
            ),
            Call::Gap { error } => error.clone().unwrap_or("it returns Ok".into()),
        }
    }
}

const CHECKS: [Check<Call>; 5] = [
    Check::new(
        "2B.apply",
        "Every entry counts as applied, even an empty or a refused one.",
        |call| {
            let Call::Task { kinds, replica, results, applied, .. } = call else { return None };
            Some(results.len() == kinds.len() && *applied == replica.last.0)
        },
    ),
    Check::new(
        "2B.apply",
        "`Refusal::Invalid` if the data is not a request, and `EpochNotMatch` if it was made for \
         another region. Otherwise the refusal of `cmd::batch` or of the admin command.",
        |call| {
            let Call::Task { kinds, results, .. } = call else { return None };
            Some(kinds.iter().zip(results).all(|(kind, result)| kind.allows(result)))
        },
    ),
    Check::new(
        "2B.apply",
        "Applies one entry as a whole, or refuses it as a whole. A refused entry writes nothing.",
        |call| {
            let Call::Task { replica, dump, .. } = call else { return None };
            Some(dump.pairs == replica.pairs())
        },
    ),
    Check::new(
        "2B.apply",
        "the stored apply state matches the data. It names the last entry as applied, and as \
         committed with that entry's term.",
        |call| {
            let Call::Task { replica, dump, .. } = call else { return None };
            let stored = dump.apply.map(|state| (state.applied, state.commit, state.truncated));
            Some(stored == Some((replica.last.0, replica.last, INIT)))
        },
    ),
    Check::new(
        "2B.apply",
        "`Error::Corrupt` if an entry does not follow the last applied one.",
        |call| {
            let Call::Gap { error } = call else { return None };
            Some(error.as_ref().is_some_and(|error| error.contains("corrupt")))
        },
    ),
];

/// Applies a task whose last entry has the index before or after the right one.
fn apply_with_gap(bench: &mut Bench<'_, '_>, kinds: &[Kind], is_early: bool) -> Outcome<Call> {
    begin_small_case();
    bench.open()?;
    let mut replica = Replica::new();
    let mut entries: Vec<Entry> = kinds.iter().map(|kind| replica.apply(*kind)).collect();
    let wrong = if is_early { replica.last.0 + 1 } else { replica.last.0 - 1 };
    entries[kinds.len() - 1].index = wrong;
    Ok(match bench.ask(Input::Apply(entries))? {
        Effect::Outcome(Err(error)) => Call::Gap { error: Some(error) },
        _ => Call::Gap { error: None },
    })
}

// graded: 2B after 2B.apply, chapter-2b.md#apply, since 0.1.18
/// Applied entries keep the contract, in every small case.
///
/// The test goes through tasks of one or two entries: empty ones, writes, splits and invalid ones,
/// made for this range or for another one. It also gives each kind of entry a wrong index.
///
/// Hint: does one of your paths return or continue early, and skip an update or a check?
fn every_small_task_keeps_the_contract(run: &mut Tester<'_>) -> Outcome {
    let mut checks = Checks::new(&CHECKS);
    let mut bench = Bench::region(run, 3)?;
    let mut tasks = sequences(&Kind::plain(), 2);
    // A failed task writes nothing, so these cases all begin in a new region.
    for kinds in &tasks {
        for is_early in [true, false] {
            let call = apply_with_gap(&mut bench, kinds, is_early)?;
            checks.judge(&call, || call.show())?;
        }
    }
    let gaps = 2 * tasks.len();

    let [put, split] = [Command::Put, Command::Split].map(Kind::of);
    let commands = [Command::Put, Command::DeleteRange, Command::HalfInvalid, Command::Split];
    for odd in Kind::with_other_headers(&commands) {
        // The put leaves data that a wrong deletion would remove.
        tasks.extend([vec![put], vec![odd], vec![put, odd], vec![split, odd], vec![odd, put]]);
    }
    bench.open()?;
    let mut replica = Replica::new();
    for kinds in &tasks {
        let (applied, data) = (replica.last.0, show_pairs(&replica.pairs()));
        let oddities = show_oddities(kinds, applied + 1);
        bench.begin_case(format!("applied={applied}, and the data is [{}]{oddities}", data.trim()));
        let outcome = bench.apply(kinds.iter().map(|kind| replica.apply(*kind)).collect())?;
        let call = Call::Task {
            kinds: kinds.clone(),
            replica: replica.clone(),
            results: results(&outcome),
            applied: outcome.applied,
            dump: Box::new(bench.dump()?),
        };
        checks.judge(&call, || call.show())?;
    }
    checks.finish(gaps + tasks.len())
}
