//! Checks the scheduler's contracts on every small case; see [`sim::contract`].
//!
//! - A [`Case`] is a state of the scheduler, and one call. It runs on a newly opened scheduler, so
//!   no case depends on an earlier one.
//! - A [`Family`] builds a case from a few *dimensions*, such as the state of a store or the health
//!   of a peer. It lists the values of each one in a call of [`Choices::pick`].
//! - A [`Check`] is one sentence of a contract. It sees the case and its result.
//!
//! [`check_all`] goes through the product of the dimensions. If that is too large, each combination
//! of three dimensions still gets each combination of their values. Such a case has more unusual
//! values than a mistake needs, so a failing case is simplified before it is shown.
//!
//! All cases of a test share one subject, because in a class each launch starts a sandbox.

mod decision;
mod scene;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use sim::contract::{Checks, begin_small_case};
use sim::failure::{Failure, Outcome};
use sim::trace::Story;

pub(crate) use decision::Decision;
pub(crate) use scene::{FIRST_ID, Health, Host, Report, Scene, Silence};

use super::narrator::SCHEDULER;
use super::protocol::{Input, Now, Settings};
use super::world::{DAWN, Pd, World};

/// The id of the cluster in all cases.
const CLUSTER: u64 = 7;

/// A state of the scheduler, and one call.
pub(crate) trait Case {
    /// The answer to the call, and what the scheduler shows afterwards.
    type Result: Display;

    /// Brings the scheduler into the state, and makes the call. Judges nothing.
    fn run(&self, pd: &mut Pd) -> Outcome<Self::Result>;

    /// Returns the lines with which a failure shows the state and the call.
    fn describe(&self) -> Vec<String>;
}

/// One sentence of a contract. It judges a case and its result.
pub(crate) type Check<C> = sim::contract::Check<(C, <C as Case>::Result)>;

/// Builds a case. It always picks from lists of the same lengths, in the same order.
pub(crate) type Family<C> = fn(&mut Choices) -> C;

/// For each dimension, the position of the chosen value.
type Row = Vec<usize>;

/// The source of a case's values.
#[derive(Default)]
pub(crate) struct Choices {
    row: Row,
    /// The number of values of each dimension so far.
    sizes: Vec<usize>,
    is_skipped: bool,
}

impl Choices {
    /// Returns this case's value of the next dimension. List the plainest value first. Repeat it if
    /// the other values hide the effects of other dimensions.
    pub(crate) fn pick<T: Copy>(&mut self, values: &[T]) -> T {
        let position = self.row.get(self.sizes.len()).copied().unwrap_or(0);
        self.sizes.push(values.len());
        values[position]
    }

    /// Leaves this case out unless `is_sound`. Use it for a state that no real run can reach, or
    /// that the contract says nothing about.
    pub(crate) fn require(&mut self, is_sound: bool) {
        self.is_skipped |= !is_sound;
    }
}

/// Returns the whole product of dimensions with these sizes, or fewer rows that cover all triples.
/// The rows with the fewest unusual values come first.
fn rows(sizes: &[usize]) -> Vec<Row> {
    let needed = sizes.iter().copied().max().unwrap_or(0).max(sizes.len());
    let prime = [7, 11, 13].into_iter().find(|&prime| prime >= needed);
    let prime: usize = prime.expect("a family has at most 13 dimensions of 13 values");
    let product: usize = sizes.iter().product();
    let is_whole = product <= prime.pow(3);
    let row = |number: usize| -> Row {
        if is_whole {
            let digit = |at: usize| number / sizes[..at].iter().product::<usize>() % sizes[at];
            return (0..sizes.len()).map(digit).collect();
        }
        // Modulo a prime, some parabola goes through any three points. So the values of all
        // parabolas at 0, 1, 2, ... have every triple in every three places.
        let a = number / prime / prime;
        let b = number / prime % prime;
        let c = number % prime;
        (0..sizes.len()).map(|x| (a * x * x + b * x + c) % prime % sizes[x]).collect()
    };
    let distinct: BTreeSet<Row> = (0..product.min(prime.pow(3))).map(row).collect();
    let mut rows = Vec::from_iter(distinct);
    rows.sort_by_cached_key(|row| row.iter().filter(|&&position| position > 0).count());
    rows
}

/// Replaces the values of a failing row by plainer ones, as long as it still fails. Returns the
/// failure of the plainest row, which is also the last one that has run.
fn simplify(
    mut row: Row,
    mut failure: Failure,
    attempt: &mut dyn FnMut(&Row) -> Outcome,
) -> Failure {
    // After any other failure, the subject is gone.
    while matches!(failure, Failure::Broke { .. }) {
        let mut changes = (0..row.len()).flat_map(|at| (0..row[at]).map(move |to| (at, to)));
        let found = changes.find_map(|(at, to)| {
            let mut plainer = row.clone();
            plainer[at] = to;
            attempt(&plainer).err().map(|failure| (plainer, failure))
        });
        let Some(found) = found else {
            // A replay shows the output of the last case, and the debugger stops there.
            return attempt(&row).err().unwrap_or(failure);
        };
        (row, failure) = found;
    }
    failure
}

/// Runs the cases of all families, and applies all checks to each.
///
/// # Errors
/// A simplest case that breaks a sentence. A check that never applies fails, too.
pub(crate) fn check_all<C: Case>(
    run: &mut World,
    checks: &[Check<C>],
    families: &[Family<C>],
) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let mut checks = Checks::new(checks);
    let mut cases = 0;
    let mut failing = Vec::new();
    for family in families {
        let mut attempt = |row: &Row| {
            let mut choices = Choices { row: row.clone(), ..Choices::default() };
            let case = family(&mut choices);
            if choices.is_skipped {
                return Ok(());
            }
            begin_small_case();
            cases += 1;
            let result = case.run(&mut pd).inspect_err(|_| failing = case.describe())?;
            let call = (case, result);
            checks.judge(&call, || call.1.to_string()).inspect_err(|_| failing = call.0.describe())
        };
        let mut plain = Choices::default();
        family(&mut plain);
        for row in rows(&plain.sizes) {
            if let Err(failure) = attempt(&row) {
                let failure = simplify(row, failure, &mut attempt);
                pd.run.describe_state(failing);
                return Err(failure);
            }
        }
    }
    checks.finish(cases)
}

impl Pd<'_, '_> {
    /// Opens a new scheduler in the same subject, with these saved pairs and a cluster id.
    pub(crate) fn reopen(
        &mut self,
        settings: Settings,
        disk: BTreeMap<Vec<u8>, Vec<u8>>,
    ) -> Outcome {
        self.run.tell(Story::start_over);
        self.settings = settings;
        self.disk = disk;
        self.unsynced.clear();
        self.disk.insert(b"cluster_id".to_vec(), CLUSTER.to_be_bytes().to_vec());
        self.cluster = CLUSTER;
        self.now = Now { uptime: 0, wall: DAWN };
        self.restart()
    }

    /// Restarts the scheduler in the same subject. All unsynced writes are lost.
    pub(crate) fn restart(&mut self) -> Outcome {
        if !self.unsynced.is_empty() {
            self.run.tell(|story| story.power_cut(SCHEDULER, "loses all unsynced pairs"));
        }
        self.unsynced.clear();
        self.orders.clear();
        self.now.uptime = 0;
        let saved = self.disk.iter().map(|(key, value)| (key.clone().into(), value.clone().into()));
        let settings = self.settings.clone();
        self.say(Input::Open { settings, saved: saved.collect(), now: self.now }).map(drop)
    }

    /// Returns the number that is durable under this key, or 0.
    pub(crate) fn durable_number(&self, key: &[u8]) -> u64 {
        let bytes = self.disk.get(key).and_then(|value| value[..].try_into().ok());
        bytes.map_or(0, u64::from_be_bytes)
    }
}
