//! Tests of snapshots that arrive together with other events.

use sim::failure::Outcome;

use crate::harness::scripted::{Handoff, Subjects, Tester, ToStore};
use crate::harness::unit::bench::must;
use crate::harness::unit::messages::put;

holes::graded_tests!(Handoff);

// graded: 2CB after 2CB.snap_install, since 0.1.4, chapter-2c.md#on-the-way
/// An installed snapshot has only its own data, even if another snapshot arrives in the same round.
///
/// Hint: all snapshots of a region are staged under the same keys.
fn two_snapshots_in_one_round_are_not_mixed(run: &mut Tester<'_>) -> Outcome {
    let mut sender = Subjects::new(run)?;
    let mut build = |index, value| {
        sender.replicate(put(index, 6, &[("a", value), ("b", value)]))?;
        sender.store(ToStore::Settle)?;
        sender.store(ToStore::Build).map(|report| report.snapshot)
    };
    let (older, mut newer) = (build(6, "old")?, build(7, "new")?);
    newer.1.truncate(1);
    let mut receiver = Subjects::new(run)?;
    for (label, parts) in [older, newer] {
        for part in parts {
            receiver.store(ToStore::Part(label.clone(), part))?;
        }
    }
    receiver.store(ToStore::Settle)?;
    for key in ["a", "b"] {
        let value = receiver.store(ToStore::Get(key.into()))?.data;
        must(
            value == b"old",
            "the installed data is not the data of the accepted snapshot",
            "all parts of snapshot 6@6 (a=old b=old) arrived, then one of 7@6 (a=new b=new)",
            format!("the store has {key}={}", value.escape_ascii()),
        )?;
    }
    Ok(())
}
