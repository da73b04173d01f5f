//! Commits batches to the log of one region, between two other regions, and reads all three back.

use sim::contract::{Check, Checks};
use sim::failure::Outcome;

use crate::unit::bench::{Bench, INIT, Tester};
use crate::unit::describe;
use crate::unit::messages::entries;
use crate::unit::protocol::{Effect, Entry, Input, Op};

/// The region whose log the cases change.
pub const REGION: u64 = 2;

const NEIGHBOURS: [u64; 2] = [REGION - 1, REGION + 1];

/// An index after all entries of all cases.
const END: u64 = 30;

/// The batches of a case, in the order of their commits.
pub type Case = Vec<Vec<Op>>;

/// The log's file after the last commit of a case.
#[derive(Default)]
pub struct Call {
    /// The entries that are neither replaced nor compacted.
    pub needed: Vec<Entry>,
    /// The entries that can be read after the compacted ones.
    pub found: Vec<Entry>,
    /// The first entry of each round that a compaction must have removed.
    pub useless: Vec<Entry>,
    /// Those of `useless` that can still be read.
    pub left: Vec<Entry>,
    /// The other regions whose logs have changed.
    pub changed: Vec<u64>,
}

impl Call {
    fn show(&self) -> String {
        let (found, needed) = (describe::entries(&self.found), describe::entries(&self.needed));
        let mut parts = vec![format!("r{REGION} needs {needed}, and a read returns {found}")];
        parts
            .extend(self.left.iter().map(|entry| format!("the round of {entry:?} is still there")));
        parts.extend(self.changed.iter().map(|region| format!("the log of r{region} has changed")));
        parts.join("; ")
    }
}

/// Returns the entries of a log within `low..high`, or none if the read fails.
fn read(bench: &mut Bench<'_, '_>, region: u64, low: u64, high: u64) -> Outcome<Vec<Entry>> {
    Ok(match bench.ask(Input::ReadLog(region, low, high, u64::MAX))? {
        Effect::Entries(Ok(found)) => found,
        _ => Vec::new(),
    })
}

fn observe(bench: &mut Bench<'_, '_>, case: &Case) -> Outcome<Call> {
    let mut call = Call::default();
    let mut rounds: Vec<&[Entry]> = Vec::new();
    let mut compacted = INIT.0;
    for op in case.iter().flatten() {
        match op {
            Op::Append(_, new) => {
                call.needed.retain(|entry| entry.index < new[0].index);
                call.needed.extend_from_slice(new);
                rounds.retain(|round| round[0].index < new[0].index);
                rounds.push(new);
            }
            Op::Compact(_, index) => {
                compacted = compacted.max(*index);
                call.needed.retain(|entry| entry.index > *index);
                // The last round may stay, and so may one whose later entries were replaced.
                let earlier = &rounds[..rounds.len().saturating_sub(1)];
                let useless = earlier.iter().filter(|round| round[round.len() - 1].index <= *index);
                call.useless.extend(useless.map(|round| round[0].clone()));
            }
            Op::State(..) | Op::Clear(_) => {}
        }
    }
    call.found = read(bench, REGION, compacted + 1, END)?;
    for entry in &call.useless {
        if read(bench, REGION, entry.index, entry.index + 1)?.contains(entry) {
            call.left.push(entry.clone());
        }
    }
    for region in NEIGHBOURS {
        if read(bench, region, 6, END)? != entries(6..=9, 6) {
            call.changed.push(region);
        }
    }
    Ok(call)
}

/// Runs all cases, the shortest first, and applies the checks after the last commit of each.
pub fn check_all(run: &mut Tester<'_>, checks: &[Check<Call>], mut cases: Vec<Case>) -> Outcome {
    cases.sort_by_key(|case| case.iter().map(Vec::len).sum::<usize>());
    let mut checks = Checks::new(checks);
    let mut bench = Bench::new(run)?;
    for region in NEIGHBOURS {
        let rounds = [6..=7, 8..=9].map(|round| Op::Append(region, entries(round, 6)));
        bench.write_log(rounds.into())?;
    }
    for case in &cases {
        bench.write_log(vec![Op::Clear(REGION)])?;
        bench.begin_case("the log of r2 is empty; r1 and r3 have the entries 6 to 9");
        for batch in case {
            bench.write_log(batch.clone())?;
        }
        let call = observe(&mut bench, case)?;
        checks.judge(&call, || call.show())?;
    }
    checks.finish(cases.len())
}
