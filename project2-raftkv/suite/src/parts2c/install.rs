//! Tests of installing a snapshot. A partly installed snapshot is never visible.

use serde_bytes::ByteBuf;
use sim::disk::DiskImage;
use sim::failure::Outcome;
use sim::harness::Test;

use super::build::label;
use crate::parts::bench::{Bench, Tester, must, same};
use crate::parts::messages::{mark, put, put_in};
use crate::parts::protocol::{ApplyState, Dump, Input, Pair, Parts, State};

pub(super) fn tests() -> Vec<Test<Parts>> {
    sim::tests!("install.rs":
        the_new_data_takes_the_place_of_the_old,
        a_small_snapshot_is_one_commit,
        a_large_snapshot_is_never_half_visible,
        a_restart_finishes_an_interrupted_installation,
    )
}

struct Sent {
    label: ByteBuf,
    parts: Vec<ByteBuf>,
    pairs: Vec<Pair>,
}

/// Builds a snapshot of a peer that has applied entries up to 9.
fn built(run: &mut Tester<'_>) -> Outcome<Sent> {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.apply(vec![
        mark(6, 6),
        put(7, 6, &[("a", "new"), ("b", "new"), ("c", "new")]),
        put_in(8, 6, &[("write", "a", "new"), ("lock", "c", "new")]),
        put(9, 7, &[("d", "new")]),
    ])?;
    let label = bench.build(10)?;
    Ok(Sent { label, parts: bench.parts()?, pairs: bench.dump()?.pairs })
}

const STATE: State = State { term: 8, vote: 3, commit: 9, last: 9 };

/// Returns a peer with old data, for which all parts are staged.
fn receiver<'w, 'a>(run: &'w mut Tester<'a>, sent: &Sent) -> Outcome<Bench<'w, 'a>> {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.apply(vec![
        put(6, 6, &[("a", "old"), ("e", "old"), ("zz", "old")]),
        put_in(7, 6, &[("lock", "a", "old")]),
    ])?;
    bench.done(Input::Stage(sent.parts.clone()))?;
    Ok(bench)
}

fn install(sent: &Sent, at_once: bool) -> Input {
    let bytes = sent.parts.iter().map(|part| part.len() as u64).sum();
    let at_once = if at_once { u64::MAX } else { 0 };
    Input::Install { label: sent.label.clone(), state: STATE, at_once, bytes }
}

fn installed(sent: &Sent) -> Outcome<Dump> {
    let (snapshot, _) = label(&sent.label)?;
    let metadata = snapshot.metadata.unwrap_or_default();
    let at = (metadata.index, metadata.term);
    Ok(Dump {
        pairs: sent.pairs.clone(),
        peer: "Normal".into(),
        apply: Some(ApplyState { applied: at.0, truncated: at, commit: at }),
        copy: Some(STATE),
        staged: 0,
    })
}

// graded: 2CB after 2CB.snap_install, chapter-2c.md#installing
/// An installed snapshot replaces all old data, and sets the apply state and the raft state.
///
/// The old data is removed from every column family. The apply state has the label's index and
/// term. The copy of the raft state is next to the data, and no staged parts are left. The result
/// is the same for small and large snapshots, and durable.
///
/// Hint: `finish` writes the state that makes the data valid.
fn the_new_data_takes_the_place_of_the_old(run: &mut Tester<'_>) -> Outcome {
    let sent = built(run)?;
    let wanted = installed(&sent)?;
    for at_once in [true, false] {
        let mut bench = receiver(run, &sent)?;
        bench.done(install(&sent, at_once))?;
        let how = if at_once { "at once" } else { "in pieces" };
        same(
            "the state after installing a snapshot is wrong",
            format!("installed {how}, it must be"),
            &wanted,
            &bench.dump()?,
        )?;
        // The installation must be durable when it returns.
        bench.power_cut()?;
        same(
            "an installed snapshot did not survive a power cut",
            format!("installed {how}, it must be"),
            &wanted,
            &bench.dump()?,
        )?;
    }
    Ok(())
}

fn sweep(
    bench: &mut Bench<'_, '_>,
    before: &[DiskImage; 2],
    old: &Dump,
    new: &Dump,
    mut resume: impl FnMut(&mut Bench<'_, '_>, &Dump) -> Outcome<Dump>,
) -> Outcome {
    bench.sweep(before, 10, |bench, done| {
        let found = bench.dump()?;
        let found = resume(bench, &found)?;
        // Ignore staged parts that no installation will use.
        let is_old = Dump { staged: 0, ..found.clone() } == Dump { staged: 0, ..old.clone() };
        must(
            found == *new || (is_old && !done),
            "after a power cut, a part of a snapshot is visible",
            format!("before the installation: {old:?}; after it: {new:?}"),
            format!("the installation was complete: {done}; after a restart: {found:?}"),
        )
    })
}

// graded: 2CB after 2CB.snap_install, seeds 3, chapter-2c.md#installing
/// A small snapshot is installed in one transaction.
///
/// After a power cut at any moment, the disk has either the old data or the new data, with the
/// matching state.
///
/// Hint: one batch, one `Engine::write`.
fn a_small_snapshot_is_one_commit(run: &mut Tester<'_>) -> Outcome {
    let sent = built(run)?;
    let new = installed(&sent)?;
    let mut bench = receiver(run, &sent)?;
    let (old, before) = (bench.dump()?, bench.disks.clone());
    bench.done(install(&sent, true))?;
    sweep(&mut bench, &before, &old, &new, |_, found| Ok(found.clone()))
}

// graded: 2CB after 2CB.snap_install, seeds 3, chapter-2c.md#installing
/// While a large snapshot is being installed, the peer's state is `Applying`.
///
/// The installation takes many transactions. An `Applying` peer serves no requests. Whenever the
/// state is `Normal`, the data is complete.
///
/// Hint: make the state `Applying` durable before you remove any data.
fn a_large_snapshot_is_never_half_visible(run: &mut Tester<'_>) -> Outcome {
    let sent = built(run)?;
    let new = installed(&sent)?;
    let mut bench = receiver(run, &sent)?;
    let (old, before) = (bench.dump()?, bench.disks.clone());
    bench.done(install(&sent, false))?;
    sweep(&mut bench, &before, &old, &new, |_, found| {
        // No request is served in this state, so the data may be incomplete.
        Ok(if found.peer == "Applying" { new_if_applying(found, &sent)? } else { found.clone() })
    })
}

// Checks that an `Applying` peer has the copy of the raft state, which the next start needs to
// finish the installation.
fn new_if_applying(found: &Dump, sent: &Sent) -> Outcome<Dump> {
    must(
        found.copy == Some(STATE),
        "an `Applying` peer lacks the copy of the raft state",
        format!("the first commit must write {STATE:?}"),
        format!("{:?}", found.copy),
    )?;
    installed(sent)
}

// graded: 2CB after 2CB.snap_install, seeds 3, chapter-2c.md#installing
/// After a power cut, the next start finishes an interrupted installation.
///
/// The disk must have all state for this, whenever the power failed.
///
/// Hint: write the label and the raft state with the first commit.
fn a_restart_finishes_an_interrupted_installation(run: &mut Tester<'_>) -> Outcome {
    let sent = built(run)?;
    let new = installed(&sent)?;
    let mut bench = receiver(run, &sent)?;
    let (old, before) = (bench.dump()?, bench.disks.clone());
    bench.done(install(&sent, false))?;
    sweep(&mut bench, &before, &old, &new, |bench, _| {
        bench.done(Input::Resume)?;
        bench.dump()
    })
}
