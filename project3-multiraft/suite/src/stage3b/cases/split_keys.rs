//! The check of a split on every small case.
//!
//! The result depends on the region's bounds, and on the key and the ids of each request. The cases
//! take turns on a leader whose followers are silent, so a valid split is never applied.

use proto::metapb::Region;
use proto::raft_cmdpb::{RaftCmdRequest, RaftRequestHeader};
use sim::cluster::protocol::{Cluster, Lane};
use sim::failure::Outcome;
use sim::harness::Run;

use super::MEMBERS;
use crate::harness::store::cases::{Call, Case, Check, Checks, Keys, SharedStore, Slot, check_all};
use crate::harness::store::script::{CHILD, PARENT, header};
use crate::harness::store::test_cluster::{CommandOutcome, split_command};

holes::graded_tests!(Cluster);

/// Keys before, at and between the bounds `c` and `p`, and after them.
const KEYS: [&str; 7] = ["g", "k", "", "a", "c", "p", "x"];

#[derive(Clone, Copy, PartialEq)]
enum Flaw {
    /// The key is not a boundary.
    PlainKey,
    RegionZero,
    /// There are ids for the voters, but none for the learner.
    TooFewPeers,
    TooManyPeers,
    NoPeers,
}

#[derive(Clone, Copy)]
struct Split {
    range: Keys,
    keys: [Option<&'static str>; 3],
    /// The position of a request with a flaw, and that flaw.
    flaw: Option<(usize, Flaw)>,
    right_derive: bool,
    has_epoch: bool,
}

impl Split {
    fn region(self) -> Region {
        Slot::FIRST.region(PARENT, self.range, MEMBERS)
    }

    fn keys(self) -> impl Iterator<Item = &'static str> {
        self.keys.into_iter().flatten()
    }

    fn is_inside(self, key: &str) -> bool {
        let [start, end] = self.range;
        start < key && (end.is_empty() || key < end)
    }

    fn is_ascending(self) -> bool {
        self.keys().is_sorted_by(|earlier, later| earlier < later)
    }

    fn has_good_keys(self) -> bool {
        let are_inside = self.keys().all(|key| self.is_inside(key));
        self.keys().count() > 0 && self.is_ascending() && are_inside
    }

    fn request(self) -> RaftCmdRequest {
        let mut cuts = Vec::new();
        for (key, offset) in self.keys().zip(0..) {
            let peers = (21..25).map(|id| id + 10 * offset).collect::<Vec<u64>>();
            cuts.push((Slot::FIRST.boundary(key), CHILD + offset, peers));
        }
        if let Some((at, flaw)) = self.flaw {
            let (key, id, peers) = &mut cuts[at];
            match flaw {
                // The longer key lies on the same side of each bound.
                Flaw::PlainKey => key.push(b'!'),
                Flaw::RegionZero => *id = 0,
                Flaw::TooFewPeers => peers.truncate(3),
                Flaw::TooManyPeers => peers.push(99),
                Flaw::NoPeers => peers.clear(),
            }
        }
        let header = header(&self.region());
        let region_epoch = header.region_epoch.filter(|_| self.has_epoch);
        let mut command = split_command(RaftRequestHeader { region_epoch, ..header }, &cuts);
        let admin = command.admin_request.get_or_insert_default();
        admin.splits.get_or_insert_default().right_derive = self.right_derive;
        command
    }
}

impl Case for Split {
    /// The last index of the log before the request.
    type Moment = u64;

    fn regions(group: &[Self]) -> Vec<Region> {
        vec![group[0].region()]
    }

    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome {
        store.elect()?;
        store.silence_followers();
        store.stall(Some(Lane::LogWrite));
        for &case in group {
            let last = store.peer(PARENT).last;
            store.forget_effects();
            store.request(&case.request());
            store.settle()?;
            store.judge(checks, (Slot::FIRST, case), last)?;
        }
        Ok(())
    }
}

fn is_proposed(call: &Call<Split>) -> bool {
    call.peer(PARENT).is_some_and(|peer| peer.last > call.moment)
}

const CHECKING: [Check<Split>; 6] = [
    Check::new(
        "3B.split_check",
        "Refuses a split unless it leads to two or more usable regions.",
        |call| {
            let has_keys = call.case.keys().count() > 0;
            let is_valid = call.case.has_good_keys() && call.case.flaw.is_none();
            (is_valid || !has_keys).then(|| is_proposed(call) == is_valid)
        },
    ),
    Check::new(
        "3B.split_check",
        "The keys are ascending, and each part has a range that is not empty and lies in the old \
         one.",
        |call| (!call.case.has_good_keys()).then(|| !is_proposed(call)),
    ),
    Check::new(
        "3B.split_check",
        "Raw and transactional clients can both find each part (`is_boundary`).",
        |call| (call.case.flaw?.1 == Flaw::PlainKey).then(|| !is_proposed(call)),
    ),
    Check::new(
        "3B.split_check",
        "Each new region has an id other than 0, and one peer id for each peer of the old region.",
        |call| (call.case.flaw?.1 != Flaw::PlainKey).then(|| !is_proposed(call)),
    ),
    Check::new(
        "3B.split_check",
        "`KeyNotInRegion` ... for a key that is not strictly between the region's start and end",
        |call| {
            // With a second fault, either error is right. The empty key is not a boundary.
            let case = call.case;
            let has_outside = case.keys().any(|key| !case.is_inside(key));
            let has_other_fault =
                !case.is_ascending() || case.flaw.is_some() || case.keys().any(str::is_empty);
            let CommandOutcome::Region(error) = &call.seen.answers[0] else {
                return (has_outside && !has_other_fault).then_some(false);
            };
            has_outside.then(|| error.key_not_in_region.is_some())
        },
    ),
    Check::new("3B.split_check", "Otherwise `Refusal::Invalid`.", |call| {
        let is_empty = call.case.keys().count() == 0;
        (is_empty || (call.case.has_good_keys() && call.case.flaw.is_some()))
            .then(|| matches!(call.seen.answers[0], CommandOutcome::Refused(_)))
    }),
];

fn splits(plain: Split) -> Vec<Split> {
    use Flaw::{NoPeers, PlainKey, RegionZero, TooFewPeers, TooManyPeers};
    let mut cases = vec![plain];
    cases.extend(KEYS.map(|key| Split { keys: [Some(key), None, None], ..plain }));
    for first in KEYS {
        cases.extend(KEYS.map(|key| Split { keys: [Some(first), Some(key), None], ..plain }));
    }
    for last in ["m", "k", "h", "g", "p", "x"] {
        cases.push(Split { keys: ["g", "k", last].map(Some), ..plain });
    }
    for flaw in [PlainKey, RegionZero, TooFewPeers, TooManyPeers, NoPeers] {
        for key in ["g", "x"] {
            cases.push(Split { keys: [Some(key), None, None], flaw: Some((0, flaw)), ..plain });
        }
        let keys = ["g", "k", "m"].map(Some);
        cases.extend([0, 1, 2].map(|at| Split { keys, flaw: Some((at, flaw)), ..plain }));
    }
    cases
}

// graded: 3B after 3B.split_check, chapter-3b.md#a-split-is-refused, since 0.1.18
/// A leader keeps the contract of `check_split` in every small case.
///
/// Regions with and without bounds get splits at up to three keys: inside, outside and at a bound,
/// in each order. One request may have a key that is not a boundary, or wrong ids. The followers
/// are silent, so the answer to a split that the leader has accepted is missing.
///
/// Hint: does each request take all checks? What does an empty start or end mean?
fn every_small_split_request_keeps_the_contract(run: &mut Run<'_, Cluster>) -> Outcome {
    let group = |range| {
        let forms = [(true, true), (false, true), (true, false)];
        let plain = |(right_derive, has_epoch)| Split {
            range,
            keys: [None; 3],
            flaw: None,
            right_derive,
            has_epoch,
        };
        forms.into_iter().map(plain).flat_map(splits).collect()
    };
    check_all(run, &CHECKING, &[["c", "p"], ["", "p"], ["c", ""], ["", ""]].map(group))
}
