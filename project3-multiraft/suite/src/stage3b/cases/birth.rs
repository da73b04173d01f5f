//! New peers and their room on every small case.
//!
//! These depend on the other regions of the store, on whether the receiver exists, on the range
//! that it remembers, on the message's kind and range, and on the number of uninitialized peers.
//! A peer without data has no keys, so all cases of a group use the keys of the first slot.

use proto::eraftpb::{Message, MessageType};
use proto::metapb::{Peer, Region};
use proto::raft_serverpb::RaftMessage;
use sim::cluster::protocol::Cluster;
use sim::failure::Outcome;
use sim::harness::Run;

use super::{MEMBERS, in_term, without_range};
use crate::harness::store::cases::{
    Call, Case, Check, Checks, Keys, SharedStore, Slot, check_all, overlap, slots,
};
use crate::harness::store::script::{
    CHILD, LEADER, ME, OTHER, TERM, heartbeat, raft, vote_request, voter,
};

holes::graded_tests!(Cluster);

const ALL_KEYS: Keys = ["", ""];
const RANGES: [Keys; 7] =
    [["g", "p"], ["h", "k"], ["", "g"], ["p", ""], ["", "p"], ["g", ""], ALL_KEYS];
/// The id of the first region with data.
const NEIGHBOUR: u64 = 3;
/// A quarter of the store's `max_blanks`.
const CROWD: u64 = 1_024;

/// The store's peer of the region before the message.
#[derive(Clone, Copy, PartialEq)]
enum Start {
    Absent,
    /// A vote request with this range has created it.
    Uninitialized(Keys),
    /// It has voted, and then the store has restarted without it.
    Restarted,
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Heartbeat,
    Vote,
    /// A pre-vote for a term that is over. Any other one would need the extra credit of project 2.
    LatePreVote,
    Append,
    /// A heartbeat with a commit index.
    LaterHeartbeat,
}

#[derive(Clone, Copy)]
struct Arrival {
    /// The ranges of the regions with data.
    taken: &'static [Keys],
    /// True if the store of [`LEADER`] has created as many peers as it may.
    has_crowd: bool,
    start: Start,
    kind: Kind,
    range: Keys,
    from: Peer,
    to: Peer,
}

#[derive(Clone, Copy, PartialEq)]
enum Moment {
    /// The case's message has arrived, or the append after it.
    Arrived { kind: Kind, had_peer: bool },
    /// A region with data has got a late heartbeat, which names all keys.
    NeighbourAddressed,
}

impl Start {
    /// Returns true if the region can have this range next. A region never grows.
    fn can_shrink_to(self, [start, end]: Keys) -> bool {
        let Start::Uninitialized([old_start, old_end]) = self else { return true };
        let ends_inside = old_end.is_empty() || (!end.is_empty() && end <= old_end);
        old_start <= start && ends_inside
    }
}

impl Kind {
    fn asks_for_vote(self) -> bool {
        matches!(self, Kind::Vote | Kind::LatePreVote)
    }

    fn is_first(self) -> bool {
        self.asks_for_vote() || self == Kind::Heartbeat
    }
}

impl Arrival {
    fn message(self, slot: Slot, kind: Kind) -> RaftMessage {
        let region = region(slot.id(CHILD), self.range);
        let (from, to) = (self.from, self.to);
        let log = Message { index: 5, log_term: 5, ..Default::default() };
        match kind {
            Kind::Heartbeat => heartbeat(&region, from, to),
            Kind::Vote => vote_request(&region, from, to),
            Kind::LatePreVote => {
                in_term(raft(&region, from, to, MessageType::MsgRequestPreVote, log), TERM - 1)
            }
            Kind::Append => without_range(raft(&region, from, to, MessageType::MsgAppend, log)),
            Kind::LaterHeartbeat => {
                let rest = Message { commit: 5, ..Default::default() };
                without_range(raft(&region, from, to, MessageType::MsgHeartbeat, rest))
            }
        }
    }

    /// Returns the regions that overlap the range of the latest first message.
    fn in_the_way(self) -> Vec<u64> {
        let latest = match self.start {
            Start::Uninitialized(earlier) if !self.kind.is_first() => earlier,
            _ => self.range,
        };
        let regions = (NEIGHBOUR..).zip(self.taken);
        regions.filter(|(_, keys)| overlap(**keys, latest)).map(|(id, _)| id).collect()
    }

    fn is_crowded(self) -> bool {
        self.has_crowd && self.from == LEADER
    }
}

fn region(id: u64, keys: Keys) -> Region {
    Region { id, ..Slot::FIRST.region(CHILD, keys, MEMBERS) }
}

fn prepare(group: &[Arrival], store: &mut SharedStore) -> Outcome {
    for (slot, case) in slots(group) {
        let range = match case.start {
            Start::Absent => continue,
            Start::Uninitialized(range) => range,
            Start::Restarted => ALL_KEYS,
        };
        store.send(&Arrival { range, ..case }.message(slot, Kind::Vote));
    }
    store.settle()?;
    if group[0].start == Start::Restarted {
        store.power_cut()?;
    }
    // `suspect` acts only after an election timeout without a leader, and at every fourth tick.
    store.tick(8)?;
    if group[0].has_crowd {
        let first = |id| heartbeat(&region(1_000_000 + id, ["a", "b"]), LEADER, ME);
        let summary = format!("heartbeats from s1 for {CROWD} other regions without a peer here");
        store.send_all(&summary, &(0..CROWD).map(first).collect::<Vec<_>>());
    }
    store.settle()
}

impl Case for Arrival {
    type Moment = Moment;

    fn regions(group: &[Self]) -> Vec<Region> {
        (NEIGHBOUR..).zip(group[0].taken).map(|(id, keys)| region(id, *keys)).collect()
    }

    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome {
        prepare(group, store)?;
        // The append shows which range a peer remembers.
        for instead in [None, Some(Kind::Append)] {
            store.forget_effects();
            let mut moments = Vec::new();
            for (slot, case) in slots(group) {
                let kind = instead.unwrap_or(case.kind);
                let had_peer = store.peer(slot.id(CHILD)).peer != 0;
                moments.push(Moment::Arrived { kind, had_peer });
                store.send(&case.message(slot, kind));
            }
            store.settle()?;
            for (case, moment) in slots(group).zip(moments) {
                store.judge(checks, case, moment)?;
            }
        }
        if group[0].taken.is_empty() {
            return Ok(());
        }
        store.forget_effects();
        store.send(&heartbeat(&region(NEIGHBOUR, ALL_KEYS), LEADER, ME));
        store.settle()?;
        store.judge(checks, (Slot::FIRST, group[0]), Moment::NeighbourAddressed)
    }
}

fn has_answered(call: &Call<Arrival>, id: u64) -> bool {
    call.seen.sent.iter().any(|sent| sent.region_id == call.slot.id(id) && sent.message.is_some())
}

/// Returns the kind of the message if its receiver exists, or if it may create its receiver.
fn kind_with_receiver(call: &Call<Arrival>) -> Option<Kind> {
    let Moment::Arrived { kind, had_peer } = call.moment else { return None };
    let may_create = kind.is_first() && call.case.to.id != 0 && !call.case.is_crowded();
    (had_peer || may_create).then_some(kind)
}

/// Returns the kind of the message if its receiver does not exist.
fn kind_without_peer(call: &Call<Arrival>) -> Option<Kind> {
    let Moment::Arrived { kind, had_peer: false } = call.moment else { return None };
    Some(kind)
}

const CREATING: [Check<Arrival>; 9] = [
    Check::new(
        "3B.birth",
        "The receiver of a first message (`is_first_word`) is created ... if its id is not 0. No \
         other message creates a peer.",
        |call| {
            let kind = kind_without_peer(call)?;
            (!kind.is_first() || call.case.to.id == 0).then(|| call.peer(CHILD).is_none())
        },
    ),
    Check::new("3B.birth", "A store that `is_crowded` has no room for a further peer.", |call| {
        kind_without_peer(call)?;
        call.case.is_crowded().then(|| call.peer(CHILD).is_none())
    }),
    Check::new("3B.birth", "No election waits for a range (`asks_for_vote`).", |call| {
        kind_with_receiver(call)?.asks_for_vote().then(|| has_answered(call, CHILD))
    }),
    Check::new(
        "3B.birth",
        "The receiver of a first message (`is_first_word`) is created if it has room (`has_room`)",
        |call| {
            let is_heartbeat = kind_without_peer(call)? == Kind::Heartbeat;
            kind_with_receiver(call)?;
            is_heartbeat.then(|| call.peer(CHILD).is_some() == call.case.in_the_way().is_empty())
        },
    ),
    Check::new(
        "3B.birth",
        "No leader is led to send a snapshot that overlaps such a region. It sends one as soon as \
         a peer without data answers it.",
        |call| {
            let is_from_leader = !kind_with_receiver(call)?.asks_for_vote();
            let has_room = call.case.in_the_way().is_empty();
            (is_from_leader && !has_room).then(|| !has_answered(call, CHILD))
        },
    ),
    Check::new(
        "3B.birth",
        "Returns true if a message may pass to its receiver ... Only first messages name a range. \
         It may shrink from one to the next, and the latest counts.",
        |call| {
            kind_with_receiver(call)?;
            call.case.in_the_way().is_empty().then(|| has_answered(call, CHILD))
        },
    ),
    Check::new(
        "3B.birth",
        "A region that is in the way may be obsolete, and gets a chance to find out (`suspect`).",
        |call| {
            let has_asked = |id: &u64| {
                call.seen.sent.iter().any(|sent| sent.region_id == *id && sent.extra_msg.is_some())
            };
            // Only the first slot sees the regions with data. Heartbeats keep coming, so no other
            // message needs to raise the suspicion.
            let kind = kind_with_receiver(call).filter(|_| call.slot == Slot::FIRST)?;
            (kind == Kind::Heartbeat).then(|| call.case.in_the_way().iter().all(has_asked))
        },
    ),
    Check::new(
        "3B.birth",
        "The new peer remembers the message's range, but claims to have nothing.",
        |call| call.peer(CHILD).map(|peer| peer.range.is_none() && peer.voters.is_empty()),
    ),
    Check::new("3B.birth", "A peer with data always has room.", |call| {
        (call.moment == Moment::NeighbourAddressed).then(|| has_answered(call, NEIGHBOUR))
    }),
];

/// Returns each kind of message with each range, for the store of `base` and these starts.
fn arrivals(base: Arrival, starts: &[Start], ranges: &[Keys]) -> Vec<Arrival> {
    let mut cases = Vec::new();
    for &start in starts {
        let case = Arrival { start, ..base };
        for &range in ranges.iter().filter(|&&range| start.can_shrink_to(range)) {
            cases.extend([Kind::Heartbeat, Kind::Vote].map(|kind| Arrival { kind, range, ..case }));
            if start != Start::Absent {
                cases.push(Arrival { kind: Kind::LatePreVote, range, ..case });
            }
        }
        cases.push(Arrival { kind: Kind::Append, ..case });
        if start == Start::Absent {
            cases.push(Arrival { kind: Kind::LaterHeartbeat, ..case });
            let to = voter(0, ME.store_id);
            cases.extend([Kind::Heartbeat, Kind::Vote].map(|kind| Arrival { kind, to, ..case }));
        }
    }
    cases
}

// graded: 3B after 3B.birth, chapter-3b.md#room, since 0.1.19
/// A store keeps the contracts of `maybe_born` and `has_room` in every small case.
///
/// Each kind of message names ranges beside, inside and around the store's other regions. Its
/// receiver may exist already, and the store may be crowded. An append follows each message.
///
/// Hint: the failure names the sentence. Which early return does its message take?
fn every_small_first_message_keeps_the_contract(run: &mut Run<'_, Cluster>) -> Outcome {
    const TWO: &[Keys] = &[["c", "g"], ["p", "t"]];
    let base = Arrival {
        taken: TWO,
        has_crowd: false,
        start: Start::Absent,
        kind: Kind::Heartbeat,
        range: ["g", "p"],
        from: LEADER,
        to: ME,
    };
    let blocked = Start::Uninitialized(ALL_KEYS);
    let starts =
        [Start::Absent, blocked, Start::Uninitialized(["g", "p"]), Start::Uninitialized(["", "p"])];
    let mut groups = Vec::new();
    for taken in [&[][..], &[["", "g"]], &[["p", ""]], TWO] {
        groups.push(arrivals(Arrival { taken, ..base }, &starts, &RANGES));
    }
    groups.push(arrivals(base, &[Start::Restarted], &RANGES));
    // Alone on its store, a case shows which regions its own message has suspected.
    groups.push(vec![Arrival { start: blocked, range: ALL_KEYS, ..base }]);
    let crowded = |from| Arrival { has_crowd: true, from, ..base };
    let of = |from| arrivals(crowded(from), &starts, &[["g", "p"], ALL_KEYS]);
    groups.push([of(LEADER), of(OTHER)].concat());
    check_all(run, &CREATING, &groups)
}
