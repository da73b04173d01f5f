//! The middle of a region on every small case.
//!
//! The middle depends on the weight of each key, on the kind of the keys and their column family,
//! on whether the region's bounds touch them, and on a lighter span.

use prost::Message as _;
use proto::metapb::Region;
use proto::pdpb::{AskBatchSplitResponse, RegionHeartbeatResponse, SplitId, SplitRegion};
use proto::raft_cmdpb::RaftCmdRequest;
use sim::cluster::protocol::Cluster;
use sim::failure::Outcome;
use sim::harness::Run;
use sim::history::boundary as show_boundary;
use sim::notation::list;

use crate::harness::store::cases::{
    Call, Case, Check, Checks, SharedStore, Slot, check_all, slots,
};
use crate::harness::store::messages::FromScheduler;
use crate::harness::store::script::{CHILD, ME, PARENT, header};
use crate::harness::store::test_cluster::put_command;

holes::graded_tests!(Cluster);

const KEYS: [&str; 4] = ["b", "c", "d", "e"];
const FAMILIES: [&str; 3] = ["default", "lock", "write"];

#[derive(Clone, Copy)]
struct Span {
    is_raw: bool,
    family: usize,
}

#[derive(Clone, Copy)]
struct Data {
    /// The lengths of the values of the first keys.
    values: &'static [usize],
    span: Span,
    /// True if the region ends at the boundary of its last raw key, or starts at that of its first
    /// transactional key. That boundary is then not inside.
    is_tight: bool,
    /// A lighter span, which has only the last key.
    lighter: Option<Span>,
}

struct Pair {
    span: Span,
    name: &'static str,
    /// The engine key, with its prefix.
    key: Vec<u8>,
    boundary: Vec<u8>,
    value: usize,
}

impl Pair {
    fn new(slot: Slot, span: Span, name: &'static str, value: usize) -> Pair {
        let boundary = slot.boundary(name);
        let key = if span.is_raw {
            [&b"r"[..], &slot.key(name)].concat()
        } else {
            [&b"x"[..], &boundary, b"00000001"].concat()
        };
        Pair { span, name, key, boundary, value }
    }

    fn weight(&self) -> usize {
        self.key.len() + self.value
    }

    fn is_before(&self, cut: &[u8]) -> bool {
        &self.key[1..] < cut
    }

    fn show(&self) -> String {
        let kind = if self.span.is_raw { "raw" } else { "transactional" };
        let family = FAMILIES[self.span.family];
        format!("{kind} \"{}\" in {family} ({} bytes)", self.name, self.weight())
    }
}

impl Data {
    fn last_key(self) -> &'static str {
        KEYS[self.values.len() - 1]
    }

    fn region(self, slot: Slot) -> Region {
        let keys = match (self.is_tight, self.span.is_raw) {
            (false, _) => ["a", "z"],
            (true, true) => ["a", self.last_key()],
            (true, false) => [KEYS[0], "z"],
        };
        slot.region(PARENT, keys, &[ME])
    }

    fn heaviest(self, slot: Slot) -> Vec<Pair> {
        let pair = |(name, &value)| Pair::new(slot, self.span, name, value);
        KEYS.into_iter().zip(self.values).map(pair).collect()
    }

    fn all(self, slot: Slot) -> Vec<Pair> {
        let value = self.values.iter().sum::<usize>() * 3 / 4;
        let mut pairs = self.heaviest(slot);
        pairs.extend(self.lighter.map(|span| Pair::new(slot, span, self.last_key(), value)));
        pairs
    }

    fn write(self, slot: Slot) -> RaftCmdRequest {
        let header = header(&self.region(slot));
        let mut command = RaftCmdRequest { header: Some(header), ..Default::default() };
        for pair in self.all(slot) {
            let mut request = put_command(header, b"", &vec![b'v'; pair.value]).requests.remove(0);
            let put = request.put.get_or_insert_default();
            (put.cf, put.key) = (FAMILIES[pair.span.family].into(), pair.key.into());
            command.requests.push(request);
        }
        command
    }

    /// Returns the boundaries of the keys that lie inside the region.
    fn boundaries(self, slot: Slot) -> Vec<Vec<u8>> {
        let Region { start_key, end_key, .. } = self.region(slot);
        let boundaries = self.heaviest(slot).into_iter().map(|pair| pair.boundary);
        boundaries.filter(|key| start_key[..] < key[..] && key[..] < end_key[..]).collect()
    }
}

/// Returns the weight before a cut, minus the weight after it.
fn imbalance(pairs: &[Pair], cut: &[u8]) -> isize {
    let signed = |pair: &Pair| {
        let weight = pair.weight().cast_signed();
        if pair.is_before(cut) { weight } else { -weight }
    };
    pairs.iter().map(signed).sum()
}

/// Returns true if no boundary lies strictly between the cut and the middle of these pairs. So both
/// sides of the key in the middle are right.
fn is_near_middle(pairs: &[Pair], cut: &[u8], boundaries: &[Vec<u8>]) -> bool {
    let own = imbalance(pairs, cut);
    let mut others = boundaries.iter().map(|boundary| imbalance(pairs, boundary));
    !others.any(|other| other.signum() == own.signum() && other.abs() < own.abs())
}

/// Formats the bytes on each side of a cut.
fn show_parts(pairs: &[Pair], cut: &[u8]) -> String {
    let [left, right] = [true, false].map(|is_left| {
        let part = pairs.iter().filter(|pair| pair.is_before(cut) == is_left);
        match part.map(Pair::weight).sum::<usize>() {
            0 => "no bytes".into(),
            bytes => format!("{bytes} bytes"),
        }
    });
    format!("the left part {left}, and the right part {right}")
}

impl Case for Data {
    type Moment = ();

    fn regions(group: &[Self]) -> Vec<Region> {
        slots(group).map(|(slot, case)| case.region(slot)).collect()
    }

    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome {
        store.elect()?;
        for (slot, case) in slots(group) {
            let summary = || format!("a write of {}", list(&case.all(slot), ", ", Pair::show));
            store.request_as(&summary, &case.write(slot));
        }
        store.settle()?;
        for (slot, case) in slots(group) {
            let Region { id, region_epoch, .. } = case.region(slot);
            let split_region = Some(SplitRegion::default());
            let order = RegionHeartbeatResponse {
                region_id: id,
                region_epoch,
                split_region,
                ..Default::default()
            };
            let order = FromScheduler::Operator(order.encode_to_vec());
            store.send_from_scheduler("the scheduler orders a split at the middle", &order);
        }
        store.settle()?;
        for (slot, case) in slots(group) {
            let ids = SplitId { new_region_id: slot.id(CHILD), new_peer_ids: vec![slot.id(22)] };
            let ids = AskBatchSplitResponse { ids: vec![ids], ..Default::default() };
            let (asked, ids) = (case.region(slot).encode_to_vec(), ids.encode_to_vec());
            let answer = FromScheduler::SplitIds { asked, ids };
            store.send_from_scheduler("the scheduler sends the ids for the split", &answer);
        }
        store.settle()?;
        store.forget_effects();
        store.judge_all(checks, group, ())
    }

    fn remarks(call: &Call<Self>) -> Vec<String> {
        let (case, slot) = (call.case, call.slot);
        let pairs = case.all(slot);
        let mut remarks = vec![match cut(call) {
            Some(cut) => {
                format!("the split at {} gave {}", show_boundary(cut), show_parts(&pairs, cut))
            }
            None => "the region was not split. That happens if `middle` returns `None`, the \
                     region's start or end, or a key that is not a boundary"
                .into(),
        }];
        if let Some(cut) = cut(call).filter(|_| case.lighter.is_some()) {
            let parts = show_parts(&case.heaviest(slot), cut);
            remarks.push(format!("of the heaviest span alone, it gave {parts}"));
        }
        let boundaries = case.boundaries(slot);
        if let Some(best) = boundaries.iter().min_by_key(|cut| imbalance(&pairs, cut).abs()) {
            let parts = show_parts(&pairs, best);
            remarks.push(format!("a split at {} would give {parts}", show_boundary(best)));
        }
        let side = if case.span.is_raw {
            "the boundary of a raw key lies just after that key"
        } else {
            "the boundary of a transactional key lies just before that key"
        };
        remarks.push(side.into());
        remarks
    }
}

fn cut(call: &Call<Data>) -> Option<&[u8]> {
    call.peer(CHILD)?.range.as_ref().map(|(_, end)| &end[..])
}

const MEASURING: [Check<Data>; 2] = [
    Check::new(
        "3B.split_size",
        "Returns the key at which to split a region, or `None` if it has no boundary inside. The \
         key is a boundary (`boundary_of`) that leaves neither part with an empty range.",
        |call| Some(cut(call).is_some()),
    ),
    Check::new(
        "3B.split_size",
        "It divides the data in halves, as nearly as the boundaries allow. ... It is good enough \
         to divide the heaviest span (`weigh`).",
        |call| {
            let (case, slot) = (call.case, call.slot);
            let cut = cut(call)?;
            let halves = |pairs: Vec<Pair>| is_near_middle(&pairs, cut, &case.boundaries(slot));
            Some(halves(case.heaviest(slot)) || halves(case.all(slot)))
        },
    ),
];

// graded: 3B after 3B.split_size, chapter-3b.md#the-middle, since 0.1.18
/// A leader keeps the contract of `middle` in every small case.
///
/// A region has up to four raw or transactional keys in one column family, and each may be the
/// heavy one. The region's bounds may touch them, and there may be a lighter span.
///
/// Hint: walk through the failure's keys by hand. Which boundaries lie inside the region?
fn every_small_region_is_split_in_the_middle(run: &mut Run<'_, Cluster>) -> Outcome {
    const VALUES: [&[usize]; 8] = [
        &[900, 100],
        &[100, 900],
        &[900, 100, 100],
        &[100, 900, 100],
        &[100, 100, 900],
        &[100, 100, 100, 100],
        &[900, 100, 100, 100],
        &[100, 100, 100, 900],
    ];
    let mut group = Vec::new();
    for (turn, values) in VALUES.into_iter().enumerate() {
        for (is_raw, is_tight) in [(true, false), (false, false), (true, true), (false, true)] {
            // The families take turns, so that each one meets each kind of key and bound.
            let family = (turn + usize::from(is_tight)) % FAMILIES.len();
            let span = Span { is_raw, family };
            let case = Data { values, span, is_tight, lighter: None };
            let other = (family + 1 + usize::from(is_raw == is_tight)) % FAMILIES.len();
            group.extend([case, Data { lighter: Some(Span { family: other, ..span }), ..case }]);
            if !is_tight {
                group.push(Data { lighter: Some(Span { is_raw: !is_raw, family }), ..case });
            }
        }
    }
    check_all(run, &MEASURING, &[group])
}
