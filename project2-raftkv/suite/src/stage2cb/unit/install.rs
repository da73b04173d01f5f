//! Tests of installing a snapshot. A partly installed snapshot is never visible.
//!
//! Between two commits of an installation, the adapter makes a synced commit of its own.

use prost::Message as _;
use proto::metapb::Region;
use serde_bytes::ByteBuf;
use sim::disk::DiskImage;
use sim::failure::Outcome;

use super::build::label;
use crate::harness::unit::bench::{Bench, Tester, must};
use crate::harness::unit::messages::{mark, put, put_engine_keys, put_in};
use crate::harness::unit::protocol::{ApplyState, Dump, Input, Pair, Parts, State, show_pairs};

holes::graded_tests!(Parts);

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
    install_with_limit(sent, if at_once { u64::MAX } else { 0 })
}

fn install_with_limit(sent: &Sent, at_once: u64) -> Input {
    Input::Install { label: sent.label.clone(), state: STATE, at_once, bytes: staged_bytes(sent) }
}

fn staged_bytes(sent: &Sent) -> u64 {
    sent.parts.iter().map(|part| part.len() as u64).sum()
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
        expect("the state after installing a snapshot is wrong", how, &wanted, &bench.dump()?)?;
        // The installation must be durable when it returns.
        bench.power_cut()?;
        expect("an installed snapshot did not survive a power cut", how, &wanted, &bench.dump()?)?;
    }
    Ok(())
}

/// Describes the first difference between two states of a peer.
fn difference(wanted: &Dump, found: &Dump) -> String {
    let only = |here: &Dump, there: &Dump| {
        let pairs = here.pairs.iter().filter(|pair| !there.pairs.contains(pair));
        show_pairs(&pairs.cloned().collect::<Vec<_>>())
    };
    let (extra, missing) = (only(found, wanted), only(wanted, found));
    if found.peer != wanted.peer {
        format!("the peer is {}, not {}", found.peer, wanted.peer)
    } else if !extra.is_empty() {
        format!("these pairs do not belong there:{extra}")
    } else if !missing.is_empty() {
        format!("these pairs are missing:{missing}")
    } else if found.apply != wanted.apply {
        format!("the apply state is {:?}, not {:?}", found.apply, wanted.apply)
    } else if found.copy != wanted.copy {
        format!("the copy of the raft state is {:?}, not {:?}", found.copy, wanted.copy)
    } else {
        format!("{} parts are staged, not {}", found.staged, wanted.staged)
    }
}

fn expect(broke: &str, how: &str, wanted: &Dump, found: &Dump) -> Outcome {
    let fact =
        format!("a snapshot with these pairs was installed {how}:{}", show_pairs(&wanted.pairs));
    must(wanted == found, broke, fact, difference(wanted, found))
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
            if done {
                "the installation had returned before the power cut".into()
            } else {
                format!("the disk does not have the old state: {}", difference(old, &found))
            },
            format!("the disk does not have the new state: {}", difference(new, &found)),
        )
    })
}

// graded: 2CB after 2CB.snap_install, seeds 3, chapter-2c.md#installing, since 0.1.12
/// A small snapshot is installed in one transaction.
///
/// After a power cut at any moment, the disk has either the old data or the new data, with the
/// matching state.
///
/// Hint: one batch, one `Engine::write`.
fn a_small_snapshot_is_one_commit(run: &mut Tester<'_>) -> Outcome {
    let sent = built(run)?;
    expect_one_commit(run, &sent, u64::MAX)
}

// graded: 2CB after 2CB.snap_install, chapter-2c.md#installing, since 0.1.17
/// A snapshot of exactly `at_once` bytes is still installed in one transaction.
///
/// Hint: "at most" includes the limit.
fn a_snapshot_at_the_limit_is_one_commit(run: &mut Tester<'_>) -> Outcome {
    let sent = built(run)?;
    expect_one_commit(run, &sent, staged_bytes(&sent))
}

fn expect_one_commit(run: &mut Tester<'_>, sent: &Sent, at_once: u64) -> Outcome {
    let new = installed(sent)?;
    let mut bench = receiver(run, sent)?;
    let (old, before) = (bench.dump()?, bench.disks.clone());
    bench.done(install_with_limit(sent, at_once))?;
    sweep(&mut bench, &before, &old, &new, |_, found| {
        must(
            found.peer != "Applying",
            "a small snapshot took several commits",
            "the staged bytes are within `at_once`, and the old data has four keys",
            "after a power cut the peer is Applying, which only a large snapshot needs",
        )?;
        Ok(found.clone())
    })
}

// graded: 2CB after 2CB.snap_install, seeds 3, chapter-2c.md#installing, since 0.1.12
/// While a large snapshot is being installed, the peer's state is `Applying`.
///
/// The installation takes many transactions. An `Applying` peer serves no requests. Whenever the
/// state is `Normal`, the data is complete. Other threads sync the engine meanwhile, so a power cut
/// can keep even your unsynced transactions.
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

// graded: 2CB after 2CB.snap_install, seeds 3, chapter-2c.md#installing, since 0.1.12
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
        let found = bench.dump()?;
        must(
            found.peer != "Applying",
            "a restart does not finish an installation",
            "`resume` looks for the snapshot under `keys::snapshot_install_key`",
            "after a power cut and `resume`, the peer is still Applying",
        )?;
        Ok(found)
    })
}

/// The two ways to install a snapshot: the argument of `install`, and its description.
const WAYS: [(bool, &str); 2] = [(true, "at once"), (false, "in pieces")];

/// Builds a snapshot of the keys from `start` to `m`, as after splits that the receiver has missed.
fn built_after_a_split(run: &mut Tester<'_>, start: &'static str) -> Outcome<Sent> {
    let sent = built(run)?;
    let (mut snapshot, mut data) = label(&sent.label)?;
    data.region =
        data.region.map(|region| Region { start_key: start.into(), end_key: "m".into(), ..region });
    snapshot.data = data.encode_to_vec().into();
    Ok(Sent { label: snapshot.encode_to_vec().into(), ..sent })
}

// graded: 2CB after 2CB.snap_install, since 0.1.4, chapter-2c.md#installing
/// An installation removes the old data under every key prefix, in every column family.
///
/// Besides raw keys (`r`), a region has transactional keys (`x`), and the first one has PD's (`p`).
///
/// Hint: `data_spans` returns several ranges.
fn old_data_is_removed_under_every_prefix(run: &mut Tester<'_>) -> Outcome {
    let sent = built(run)?;
    let old = ["default", "lock", "write"].map(|cf| ["pq", "rq", "xq"].map(|key| (cf, key, "old")));
    for (at_once, how) in WAYS {
        let mut bench = receiver(run, &sent)?;
        bench.apply(vec![put_engine_keys(8, 6, old.as_flattened())])?;
        bench.done(install(&sent, at_once))?;
        let broke = "the state after installing a snapshot is wrong";
        expect(broke, how, &installed(&sent)?, &bench.dump()?)?;
    }
    Ok(())
}

// graded: 2CB after 2CB.snap_install, since 0.1.4, chapter-2c.md#installing
/// An installation stores the region from the snapshot's label.
///
/// In project 3, the receiver may have missed a split or a membership change.
///
/// Hint: the region on the disk is as old as the data.
fn the_region_comes_from_the_label(run: &mut Tester<'_>) -> Outcome {
    let sent = built_after_a_split(run, "")?;
    for (at_once, how) in WAYS {
        let mut bench = receiver(run, &sent)?;
        bench.done(install(&sent, at_once))?;
        let (_, data) = label(&bench.build(1 << 20)?)?;
        let end = data.region.unwrap_or_default().end_key;
        must(
            end == "m",
            "the installed region is not the one on the snapshot's label",
            format!("a snapshot of a region that now ends at m was installed {how}"),
            format!("the region on the disk ends at \"{}\"", end.escape_ascii()),
        )?;
    }
    Ok(())
}

// graded: 2CB after 2CB.snap_install, since 0.1.4, chapter-2c.md#installing
/// An installation changes no key outside the snapshot's region.
///
/// In project 3, such a key may belong to another region on the same store.
///
/// Hint: remove only the `data_spans` of the label's region.
fn keys_outside_the_region_stay(run: &mut Tester<'_>) -> Outcome {
    expect_kept(run, "", "zz")
}

// graded: 2CB after 2CB.snap_install, since 0.1.17, chapter-2c.md#installing
/// An installation changes no key before the start of the snapshot's region.
///
/// In project 3, such a key may belong to the neighbour on the left.
///
/// Hint: each of the `data_spans` has a start as well as an end.
fn keys_before_the_region_stay(run: &mut Tester<'_>) -> Outcome {
    expect_kept(run, "a", "0")
}

/// Checks that a key survives the installation of a region from `start` to m.
fn expect_kept(run: &mut Tester<'_>, start: &'static str, key: &str) -> Outcome {
    let sent = built_after_a_split(run, start)?;
    for (at_once, how) in WAYS {
        let mut bench = receiver(run, &sent)?;
        bench.apply(vec![put(8, 6, &[(key, "old")])])?;
        bench.done(install(&sent, at_once))?;
        must(
            bench.get(key)?.is_some(),
            "an installation removed a key outside the range on the snapshot's label",
            format!("a snapshot of the region [\"{start}\", \"m\") was installed {how}"),
            format!("the key {key} is gone"),
        )?;
    }
    Ok(())
}
