//! An installation depends on the snapshot's data, on the old data, on the region's range, and on
//! the limit for one commit.

use prost::Message as _;
use proto::metapb::Region;
use sim::contract::{Check, Checks};
use sim::disk::{DiskImage, DiskOp};
use sim::failure::Outcome;

use super::build::{Built, FAMILIES, fill, show_peer};
use crate::harness::cases::Place;
use crate::harness::unit::bench::{Bench, INIT, Tester};
use crate::harness::unit::protocol::{
    ApplyState, Dump, File, Input, Pair, Parts, State, show_pairs,
};

holes::graded_tests!(Parts);

/// The last entry in each installed snapshot, and its raft state.
const SNAPSHOT: Place = (20, 7);
const STATE: State = State { term: 8, vote: 3, commit: 20, last: 20 };

/// A state of the disk during or after one call of `Install::run`.
#[expect(clippy::large_enum_variant, reason = "only one exists at a time")]
enum Installed {
    /// The call has returned, and the power was cut.
    Returned { new: Dump, found: Dump },
    /// The call has ended. `was_applying` is true if a power cut has found it between two commits.
    Commits { is_small: bool, was_applying: bool },
    /// The pairs outside the label's region, before and after the call.
    Outside { old: Vec<Pair>, found: Vec<Pair> },
    /// The power was cut during the call. `resumed` is the state after `resume`.
    Crashed { old: Dump, new: Dump, found: Dump, resumed: Dump },
}

impl Installed {
    fn show(&self) -> String {
        match self {
            Installed::Returned { found, .. } => {
                format!("after a power cut, the peer is {}", show_peer(found))
            }
            Installed::Commits { was_applying: true, .. } => "it has taken several commits".into(),
            Installed::Commits { .. } => "the peer was never `Applying`".into(),
            Installed::Outside { found, .. } => {
                format!("the pairs outside the region are [{}]", show_pairs(found).trim())
            }
            Installed::Crashed { found, resumed, .. } => format!(
                "a power cut during the call leaves {}; `resume` then leaves {}",
                show_peer(found),
                show_peer(resumed)
            ),
        }
    }
}

const CHECKS: [Check<Installed>; 4] = [
    Check::new(
        "2CB.snap_install",
        "On return, the region on the `label` durably has exactly the snapshot's data, and the \
         state that makes it valid (`finish`).",
        |call| {
            let Installed::Returned { new, found } = call else { return None };
            Some(found == new)
        },
    ),
    Check::new("2CB.snap_install", "No key outside its `data_spans` changes.", |call| {
        let Installed::Outside { old, found } = call else { return None };
        Some(found == old)
    }),
    Check::new(
        "2CB.snap_install",
        "A small snapshot takes one commit: at most `at_once` bytes are staged, and the old data \
         `is_small`. Any other takes several",
        |call| {
            let Installed::Commits { is_small, was_applying } = call else { return None };
            Some(is_small != was_applying)
        },
    ),
    Check::new(
        "2CB.snap_install",
        "After a crash at any point, the peer has its old state or its new one, or it is \
         `PeerState::Applying` and `resume` can finish.",
        |call| {
            let Installed::Crashed { old, new, found, resumed } = call else { return None };
            // Staged parts that no installation uses do no harm.
            let is = |state: &Dump| Dump { staged: 0, ..found.clone() } == *state;
            Some(if found.peer == "Applying" { resumed == new } else { is(old) || is(new) })
        },
    ),
];

/// A snapshot to install, and the files of its receiver.
struct Transfer<'t> {
    built: &'t Built,
    /// True if the region has shrunk to the keys from `b` to `m`.
    has_shrunk: bool,
    is_small: bool,
    files: &'t [Vec<u8>; 2],
}

impl Transfer<'_> {
    fn input(&self) -> Input {
        let (mut snapshot, mut data) = (self.built.snapshot.clone(), self.built.data.clone());
        if self.has_shrunk {
            let shrink = |region| Region { start_key: "b".into(), end_key: "m".into(), ..region };
            data.region = data.region.map(shrink);
        }
        snapshot.data = data.encode_to_vec().into();
        let bytes = self.built.size();
        let at_once = if self.is_small { bytes } else { bytes - 1 };
        Input::Install { label: snapshot.encode_to_vec().into(), state: STATE, at_once, bytes }
    }

    fn run(&self, bench: &mut Bench<'_, '_>, checks: &mut Checks<'_, Installed>) -> Outcome {
        bench.reopen(self.files.clone())?;
        let old = bench.dump()?;
        let pairs = self.built.peer.pairs.clone();
        bench.begin_case(format!(
            "the peer is {}; a snapshot at 20@7 has [{}]{}",
            show_peer(&old),
            show_pairs(&pairs).trim(),
            if self.has_shrunk { ", and its region is [b, m)" } else { "" },
        ));
        bench.done(Input::Stage(self.built.parts.clone()))?;
        let before = bench.disks[0].clone();
        bench.done(self.input())?;
        let (story, ops) = (bench.case(), std::mem::take(&mut bench.last_ops));
        let mut judge = |bench: &mut Bench<'_, '_>, call: Installed| {
            bench.describe_case(story.clone());
            checks.judge(&call, || call.show())
        };

        let log = &self.files[1];
        let apply = Some(ApplyState { applied: SNAPSHOT.0, truncated: SNAPSHOT, commit: SNAPSHOT });
        let new = Dump { pairs, peer: "Normal".into(), apply, copy: Some(STATE), staged: 0 };
        bench.reopen([bench.disks[0].synced().to_vec(), log.clone()])?;
        let found = bench.dump()?;
        judge(bench, Installed::Returned { new: new.clone(), found })?;

        // A dump shows only the stored region, so this makes it the whole first region again.
        if self.has_shrunk {
            bench.done(Input::Create(vec![1, 2, 3]))?;
            let found = outside(&bench.dump()?);
            judge(bench, Installed::Outside { old: outside(&old), found })?;
        }

        let mut was_applying = false;
        for kv in crash_points(before, ops) {
            bench.reopen([kv, log.clone()])?;
            let found = bench.dump()?;
            was_applying |= found.peer == "Applying";
            bench.done(Input::Resume)?;
            let (old, new) = (old.clone(), new.clone());
            let resumed = bench.dump()?;
            judge(bench, Installed::Crashed { old, new, found, resumed })?;
        }
        judge(bench, Installed::Commits { is_small: self.is_small, was_applying })
    }
}

/// Returns the pairs that are not in the region from `b` to `m`.
fn outside(peer: &Dump) -> Vec<Pair> {
    let is_inside = |key: &[u8]| matches!(key, [b'r' | b'x', b'b'..b'm', ..]);
    peer.pairs.iter().filter(|(_, key, _)| !is_inside(key)).cloned().collect()
}

/// Returns the content of `kv.redb` after some of these syncs: the first, every third after it, and
/// the last but one. The adapter syncs between any two commits.
fn crash_points(mut disk: DiskImage, ops: Vec<(File, DiskOp)>) -> Vec<Vec<u8>> {
    let mut points = Vec::new();
    for (_, op) in ops.into_iter().filter(|(file, _)| *file == File::Kv) {
        let is_sync = matches!(op, DiskOp::Sync);
        disk.apply(op);
        if is_sync {
            points.push(disk.synced().to_vec());
        }
    }
    points.pop();
    let last = points.pop();
    points.into_iter().step_by(3).chain(last).collect()
}

// graded: 2CB after 2CB.snap_install, chapter-2c.md#installing, since 0.1.18
/// An installation keeps its contract, in every small case.
///
/// The test installs empty and other snapshots, at once and in pieces, over no data and over old
/// data. The region keeps its range or has shrunk, and the power is cut during and after the call.
///
/// Hint: an empty snapshot, or a region without data, needs the same steps as any other.
fn every_small_installation_keeps_the_contract(run: &mut Tester<'_>) -> Outcome {
    let mut checks = Checks::new(&CHECKS);
    let mut bench = Bench::region(run, 3)?;
    let files = |bench: &Bench<'_, '_>| bench.disks.each_ref().map(|disk| disk.synced().to_vec());
    let empty = files(&bench);
    bench.open()?;
    let mut snapshots = Vec::new();
    for (index, families) in [(6, &[][..]), (7, &["lock"]), (8, &FAMILIES)] {
        bench.apply(vec![fill((index, 6), families, &["rc", "xd"], "new")])?;
        let state = ApplyState { applied: SNAPSHOT.0, truncated: INIT, commit: SNAPSHOT };
        bench.done(Input::PutApplyState(state))?;
        snapshots.push(Built::new(&mut bench, 3, &[], 1 << 20)?);
    }
    // This receiver has installed a snapshot before, so it has an old copy of the raft state.
    bench.reopen(empty.clone())?;
    bench.open()?;
    bench.apply(vec![fill((6, 6), &FAMILIES, &["pa", "ra", "rc", "xe", "xz"], "old")])?;
    bench.done(Input::PutCopy(State { term: 6, vote: 0, commit: 6, last: 6 }))?;
    let used = files(&bench);
    bench.reopen(empty.clone())?;
    bench.open()?;
    bench.apply(vec![fill((6, 6), &["write"], &["xe"], "old")])?;
    let sparse = files(&bench);

    let mut count = 0;
    for built in &snapshots {
        for (files, has_shrunk) in
            [(&empty, false), (&sparse, false), (&used, false), (&used, true)]
        {
            for is_small in [true, false] {
                count += 1;
                Transfer { built, has_shrunk, is_small, files }.run(&mut bench, &mut checks)?;
            }
        }
    }
    checks.finish(count)
}
