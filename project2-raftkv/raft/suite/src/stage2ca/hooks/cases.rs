//! The entries that count as durable after a snapshot. Only `raftcore` shows that number.
//!
//! It depends on the ends of the durable log and of the whole log, on the commit index, and on the
//! snapshot's index.

use proto::eraftpb::Message;
use sim::contract::{Check, Checks, begin_small_case};
use sim::failure::Outcome;

use crate::harness::hooks::{Driver, Input, Seams, Setting, Tester};
use crate::harness::messages::{append, entries, install, snapshot};
use crate::harness::notation;
use crate::harness::protocol::{Config, Level};
use crate::harness::world::Setup;

holes::graded_tests!(Seams);

/// A snapshot of term 3 has replaced a log of term 1.
#[derive(Clone, Copy)]
struct Restored {
    durable: usize,
    last: usize,
    commit: usize,
    index: u64,
    /// True if `persisted` is now beyond the entries that are both committed and durable.
    counts_more: bool,
}

const CHECKS: [Check<Restored>; 1] = [Check::new(
    "2CA.log_restore",
    "The disk still holds the old log. Only entries that certainly agree with the leader's may \
     still count as `persisted`.",
    |restored| Some(!restored.counts_more),
)];

fn cases() -> Vec<Restored> {
    let mut cases = Vec::new();
    for last in 0..=3 {
        for durable in 0..=last {
            for commit in 0..=last {
                let case = |index| Restored { durable, last, commit, index, counts_more: false };
                cases.extend((commit as u64 + 1..=5).map(case));
            }
        }
    }
    cases
}

fn restore(node: &mut Driver, case: Restored) -> Outcome<Restored> {
    let disk = Setup::new(1, 3).log(&vec![1; case.durable]).image.to_durable();
    node.call(Input::Start(Config::new(1), disk, vec![Setting::RawNode]))?;
    let whole = append(3, 1, 2, (0, 0), entries(1, &vec![1; case.last]));
    node.deliver(Message { commit: case.commit as u64, ..whole })?;
    node.deliver(install(2, 1, 3, snapshot(case.index, 3, &[1, 2, 3], b"")))?;
    let counts_more = node.flag(Input::IsDurable(case.durable.min(case.commit) as u64 + 1))?;
    Ok(Restored { counts_more, ..case })
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#what-the-disk-still-has, since 0.1.18
/// After a snapshot, only committed entries on the disk count as durable, in every small case.
///
/// Hint: the snapshot's index does not matter for `persisted`.
fn every_small_snapshot_lowers_the_durable_index(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Node, Setup::new(1, 3), &[Setting::RawNode])?;
    let (mut checks, cases) = (Checks::new(&CHECKS), cases());
    for &case in &cases {
        begin_small_case();
        let Restored { durable, last, commit, index, .. } = case;
        checks.judge(&restore(&mut node, case)?, || {
            format!(
                "`persisted` is above {}; n1 had the log {}, durable up to {durable} and committed \
                 up to {commit}, and got a snapshot up to {index}@3",
                durable.min(commit),
                notation::log(&vec![1; last]),
            )
        })?;
    }
    checks.finish(cases.len())
}
