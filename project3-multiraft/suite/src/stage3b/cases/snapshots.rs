//! Snapshots on every small case.
//!
//! A snapshot's acceptance depends on its range, and on the range and the state of another region.
//! Its installation depends on the peer's earlier data, and on whether the peer is removed meanwhile.

use proto::metapb::Region;
use sim::cluster::protocol::{Cluster, Lane};
use sim::failure::Outcome;
use sim::harness::Run;

use super::{MEMBERS, ask_with_old_epoch, neighbours, next_change};
use crate::harness::store::cases::{
    Call, Case, Check, Checks, Keys, SNAPSHOT_INDEX, SharedStore, Slot, check_all,
    digest_of_snapshot, overlap, slots,
};
use crate::harness::store::script::{
    CHILD, LEADER, ME, OTHER, PARENT, TERM, at_conf_ver, heartbeat, tombstone,
};
use crate::harness::store::test_cluster::{CommandOutcome, epoch};

holes::graded_tests!(Cluster);

/// Each range of a case begins and ends with one of these pieces, or has no bound.
const PIECES: [Keys; 3] = [["a", "g"], ["g", "p"], ["p", "z"]];
const RANGES: [Keys; 6] = [PIECES[0], PIECES[1], PIECES[2], ["a", "p"], ["g", "z"], ["a", "z"]];
/// The id of the region that asks for room in the first piece.
const PROBE: u64 = 20;

/// The state of the other region's peer.
#[derive(Clone, Copy, PartialEq)]
enum Other {
    WithData,
    Installing,
    Uninitialized,
    /// It is destroyed, but its data is still there.
    Removing,
}

#[derive(Clone, Copy)]
struct Arrival {
    range: Keys,
    other: Option<(Other, Keys)>,
    /// The range that the peer has before the snapshot, if it has data.
    before: Option<Keys>,
    /// True if the peer is told of its removal during the installation.
    is_removed: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Moment {
    /// `has_swept` is true if there was a job for each lost range of the whole group.
    Installed { has_swept: bool },
    /// Other regions have asked for room in each piece. The neighbours have answered
    /// `EpochNotMatch`, with regions from the map.
    Probed,
    /// The next entry is applied.
    Later,
}

impl Arrival {
    fn label(self, slot: Slot) -> Region {
        let version = if self.before == Some(self.range) { 9 } else { 11 };
        let region = slot.region(PARENT, self.range, MEMBERS);
        Region { region_epoch: Some(epoch(4, version)), ..region }
    }

    fn is_taken(self, keys: Keys) -> bool {
        let Some((Other::WithData | Other::Installing, taken)) = self.other else { return false };
        overlap(taken, keys)
    }

    fn stays(self) -> bool {
        !self.is_taken(self.range) && !self.is_removed
    }

    fn lost_ranges(self) -> usize {
        let before = self.before.unwrap_or(self.range);
        before.iter().zip(self.range).filter(|(old, new)| *old != new).count()
    }

    /// Returns the jobs of the region worker: the installation, the sweeps and the removal.
    fn jobs(self) -> usize {
        1 + self.lost_ranges() + usize::from(self.is_removed)
    }

    /// Returns the region that the leader's heartbeat names. If the snapshot has no room, the
    /// region has shrunk since, so that only `gate` can refuse it.
    fn announced(self, slot: Slot) -> Region {
        let is_free = |piece: &Keys| overlap(*piece, self.range) && !self.is_taken(*piece);
        let free = PIECES.into_iter().find(is_free).filter(|_| self.is_taken(self.range));
        slot.region(PARENT, free.unwrap_or(self.range), MEMBERS)
    }

    fn prepare_other(self, slot: Slot, store: &mut SharedStore) {
        let Some((state, keys)) = self.other else { return };
        let region = slot.region(CHILD, keys, MEMBERS);
        match state {
            Other::WithData => {}
            Other::Uninitialized => store.send(&heartbeat(&region, LEADER, ME)),
            Other::Installing => {
                store.send(&heartbeat(&region, LEADER, ME));
                store.send_snapshot(&region);
            }
            Other::Removing => store.send(&tombstone(&at_conf_ver(region, 4), ME)),
        }
    }
}

fn install(group: &[Arrival], store: &mut SharedStore) -> Outcome {
    if group[0].other.is_none() {
        store.elect()?;
    }
    store.stall(Some(Lane::Region));
    for (slot, case) in slots(group) {
        case.prepare_other(slot, store);
    }
    store.settle()?;
    for (slot, case) in slots(group) {
        store.send(&heartbeat(&case.announced(slot), LEADER, ME));
        store.send_snapshot(&case.label(slot));
    }
    store.settle()?;
    for (slot, case) in slots(group).filter(|(_, case)| case.is_removed) {
        store.send(&tombstone(&at_conf_ver(case.label(slot), 5), ME));
    }
    store.settle()?;
    store.forget_effects();
    store.stall(None);
    store.settle()?;
    store.read_data()
}

impl Case for Arrival {
    type Moment = Moment;

    fn regions(group: &[Self]) -> Vec<Region> {
        let mut regions = Vec::new();
        for (slot, case) in slots(group) {
            regions.extend(case.before.map(|keys| slot.region(PARENT, keys, &[LEADER, ME, OTHER])));
            if case.other.is_none() {
                regions.extend(neighbours(slot, "a"));
            }
            if let Some((Other::WithData | Other::Removing, keys)) = case.other {
                regions.push(slot.region(CHILD, keys, MEMBERS));
            }
        }
        regions
    }

    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome {
        install(group, store)?;
        let has_swept = store.region_jobs() >= group.iter().map(|case| case.jobs()).sum();
        store.judge_all(checks, group, Moment::Installed { has_swept })?;
        if group[0].other.is_some() {
            return Ok(());
        }

        store.forget_effects();
        for (slot, _) in slots(group) {
            ask_with_old_epoch(store, slot, neighbours(slot, "a"));
            for (id, piece) in (PROBE..).zip(PIECES) {
                store.send(&heartbeat(&slot.region(id, piece, MEMBERS), LEADER, ME));
            }
        }
        store.settle()?;
        store.judge_all(checks, group, Moment::Probed)?;

        store.forget_effects();
        for (slot, case) in slots(group).filter(|(_, case)| case.stays()) {
            store.append(&case.label(slot), &next_change(&case.label(slot)).0);
        }
        store.settle()?;
        store.judge_all(checks, group, Moment::Later)?;
        store.forget_effects();
        store.power_cut()?;
        store.judge_all(checks, group, Moment::Later)
    }
}

fn is_installed(call: &Call<Arrival>) -> bool {
    matches!(call.moment, Moment::Installed { .. })
}

const INSTALLING: [Check<Arrival>; 7] = [
    Check::new(
        "3B.gate",
        "No key ever belongs to two regions of this store, not even while snapshots are being \
         installed.",
        |call| {
            let has_data = call.peer(PARENT).is_some_and(|peer| peer.range.is_some());
            call.case.is_taken(call.case.range).then_some(!has_data)
        },
    ),
    Check::new(
        "3B.gate",
        "A snapshot that would break this must come `Admission::Later`. No other snapshot waits.",
        |call| {
            let label = call.case.label(call.slot);
            let digest = call.peer_with(&label).and_then(|peer| peer.digest);
            (is_installed(call) && call.case.stays())
                .then(|| digest == Some(digest_of_snapshot(&label)))
        },
    ),
    Check::new("3B.gate", "The last entry counts as applied, committed and truncated.", |call| {
        let peer = call.peer(PARENT).filter(|_| call.case.stays())?;
        let is_applied = peer.applied.min(peer.commit) >= SNAPSHOT_INDEX;
        Some(is_applied && peer.truncated == (SNAPSHOT_INDEX, TERM))
    }),
    Check::new("3B.gate", "A peer that was removed during the installation is gone.", |call| {
        call.case.is_removed.then(|| call.peer(PARENT).is_none())
    }),
    Check::new(
        "3B.gate",
        "No data stays in the parts of the old range that the region has lost (`sweep_around`).",
        |call| {
            let Moment::Installed { has_swept } = call.moment else { return None };
            (call.case.lost_ranges() > 0 && call.case.other.is_none()).then_some(has_swept)
        },
    ),
    Check::new("3B.gate", "The store's map has the region with its new range", |call| {
        let is_right = |(id, piece)| {
            let is_taken = call.case.stays() && overlap(piece, call.case.range);
            call.peer(id).is_none() == is_taken
        };
        let is_current = |answer: &CommandOutcome| {
            answer.regions().get(1).is_none_or(|next| *next == call.case.label(call.slot))
        };
        (call.moment == Moment::Probed).then(|| {
            call.seen.answers.iter().all(is_current) && (PROBE..).zip(PIECES).all(is_right)
        })
    }),
    Check::new("3B.gate", "Later entries are applied to that region.", |call| {
        (call.moment == Moment::Later && call.case.stays())
            .then(|| call.peer_with(&next_change(&call.case.label(call.slot)).1).is_some())
    }),
];

// graded: 3B after 3B.restart, chapter-3b.md#snapshots, since 0.1.18
/// A store keeps the contracts of `gate` and `installed` in every small case.
///
/// A snapshot lies beside, inside or around another region, whose peer is in each state. Its own
/// peer had no data, the same range or a larger one, and may be removed during the installation.
///
/// Hint: the failure names the sentence. Does your code keep it with and without earlier data?
fn every_small_snapshot_keeps_the_contract(run: &mut Run<'_, Cluster>) -> Outcome {
    let plain = |range| Arrival { range, other: None, before: None, is_removed: false };
    let beside = |range, state, keys| Arrival { other: Some((state, keys)), ..plain(range) };
    let mut alone = Vec::new();
    for is_removed in [false, true] {
        alone.push(Arrival { is_removed, ..plain(["g", "p"]) });
        for range in [["a", "z"], ["g", "z"], ["a", "p"], ["g", "p"]] {
            alone.push(Arrival { before: Some(["a", "z"]), is_removed, ..plain(range) });
        }
    }
    let mut groups = vec![alone];
    let mut pairs = Vec::new();
    for state in [Other::WithData, Other::Installing, Other::Uninitialized, Other::Removing] {
        let is_obstacle = matches!(state, Other::WithData | Other::Installing);
        for range in RANGES {
            let others = if is_obstacle { &RANGES[..4] } else { &RANGES[1..2] };
            pairs.extend(others.iter().map(|keys| beside(range, state, *keys)));
        }
        let next_to_it = beside(["g", "p"], state, ["a", "g"]);
        pairs.push(Arrival { before: Some(["g", "z"]), ..next_to_it });
    }
    groups.push(pairs);
    // A store has only one range without a start, and one without an end.
    for state in [Other::WithData, Other::Installing] {
        for (left, right) in [("p", "g"), ("g", "p")] {
            let cases = [["", left], [right, ""]].map(|range| beside(range, state, ["g", "p"]));
            groups.push(cases.into());
        }
        groups.push([["", "g"], ["p", ""]].map(|keys| beside(["a", "z"], state, keys)).into());
    }
    check_all(run, &INSTALLING, &groups)
}
