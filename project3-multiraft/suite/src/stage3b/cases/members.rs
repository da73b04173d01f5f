//! Valid changes of members on every small case: their answers, their reports and the store's map.
//!
//! These depend on the peer's role, on the change, and on the requests around it.

use proto::eraftpb::ConfChangeType::{self, AddLearnerNode, AddNode, RemoveNode};
use proto::metapb::{Peer, Region};
use sim::cluster::protocol::Cluster;
use sim::failure::Outcome;
use sim::harness::Run;

use super::{LEARNER, MEMBERS, STRANGER, ask_with_old_epoch, changed, neighbours, next_change};
use crate::harness::notation;
use crate::harness::store::cases::{
    Call, Case, Check, Checks, SharedStore, Slot, check_all, slots,
};
use crate::harness::store::script::{ME, OTHER, PARENT, header};
use crate::harness::store::test_cluster::{CommandOutcome, change_command, put_command};

holes::graded_tests!(Cluster);

/// The other request that a leader gets while the change is under way.
#[derive(Clone, Copy, PartialEq)]
enum Company {
    Nothing,
    EarlierWrite,
    LaterWrite,
    LaterChange,
}

#[derive(Clone, Copy)]
struct Change {
    members: &'static [Peer],
    leads: bool,
    kind: ConfChangeType,
    peer: Peer,
    company: Company,
}

#[derive(Clone, Copy, PartialEq)]
enum Moment {
    Answered,
    NextTick,
    /// The neighbours have answered `EpochNotMatch`, with regions from the map.
    MapShown,
}

impl Change {
    fn before(self, slot: Slot) -> Region {
        slot.region(PARENT, ["k", "z"], self.members)
    }

    /// Returns true if the node refuses the change: the leader of two voters must hand over first.
    fn is_refused(self) -> bool {
        self.peer == ME
    }

    fn send(self, slot: Slot, store: &mut SharedStore) {
        let region = self.before(slot);
        let change = change_command(header(&region), self.kind, self.peer);
        if !self.leads {
            return store.append(&region, &change);
        }
        let write = put_command(header(&region), &slot.key("p"), b"1");
        let requests = match self.company {
            Company::Nothing => vec![change],
            Company::EarlierWrite => vec![write, change],
            Company::LaterWrite => vec![change, write],
            Company::LaterChange => vec![change, next_change(&region).0],
        };
        for request in &requests {
            store.request(request);
        }
    }
}

impl Case for Change {
    type Moment = Moment;

    fn regions(group: &[Self]) -> Vec<Region> {
        let mut regions = Vec::new();
        for (slot, case) in slots(group) {
            regions.push(case.before(slot));
            regions.extend(neighbours(slot, "k"));
        }
        regions
    }

    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome {
        store.elect()?;
        store.forget_effects();
        for (slot, case) in slots(group) {
            case.send(slot, store);
        }
        store.settle()?;
        store.judge_all(checks, group, Moment::Answered)?;
        store.tick(1)?;
        store.judge_all(checks, group, Moment::NextTick)?;

        store.forget_effects();
        for (slot, _) in slots(group) {
            ask_with_old_epoch(store, slot, neighbours(slot, "k"));
        }
        store.settle()?;
        store.judge_all(checks, group, Moment::MapShown)
    }
}

/// Returns true if this is the region after the change, with its members in any order.
fn is_changed(call: &Call<Change>, region: Option<&Region>) -> bool {
    let after = changed(&call.case.before(call.slot), call.case.kind, call.case.peer);
    notation::regions(region) == notation::regions([&after])
}

const CHANGING: [Check<Change>; 4] = [
    Check::new(
        "3B.conf_change",
        "The client gets exactly one answer. ... the answer is the result of the change's own \
         entry (`Peer::expect`).",
        |call| {
            let own = usize::from(call.case.company == Company::EarlierWrite);
            let answer = call.seen.answers.get(own).filter(|_| call.moment == Moment::Answered)?;
            let is_done = matches!(answer, CommandOutcome::Done(_));
            (!call.case.is_refused()).then(|| is_done && is_changed(call, answer.regions().first()))
        },
    ),
    Check::new(
        "3B.conf_change",
        "If the node refuses the change, this function returns the write with the reason \
         (`refusal_of`).",
        |call| {
            let is_refused = call.case.is_refused() || call.case.company == Company::LaterChange;
            let answer = call.seen.answers.last().filter(|_| call.moment == Moment::Answered)?;
            let is_error = matches!(answer, CommandOutcome::Refused(_) | CommandOutcome::Region(_));
            is_refused.then_some(is_error)
        },
    ),
    Check::new(
        "3B.conf_change",
        "The scheduler hears of the change at once, because clients learn the members from it.",
        |call| {
            let mut reported = call.seen.heartbeats.iter().map(|beat| beat.region.as_ref());
            (call.moment == Moment::NextTick && call.case.leads && !call.case.is_refused())
                .then(|| reported.any(|region| is_changed(call, region)))
        },
    ),
    Check::new("3B.conf_change", "The store's map has the region as it is now.", |call| {
        let shows_it = |answer: &CommandOutcome| is_changed(call, answer.regions().get(1));
        (call.moment == Moment::MapShown && !call.case.is_refused())
            .then(|| call.seen.answers.iter().any(shows_it))
    }),
];

// graded: 3B after 3B.admit, chapter-3b.md#a-change-is-durable-first, since 0.1.18
/// A store keeps the contracts of `change_members` and `on_members` in every small case.
///
/// A single voter, a leader and a follower add, promote and remove voters and learners, among other
/// requests. The test then reads the store's map: `EpochNotMatch` also names a neighbour.
///
/// Hint: the failure names the sentence. Does your code keep it for each role and each change?
fn every_small_valid_change_keeps_the_contract(run: &mut Run<'_, Cluster>) -> Outcome {
    use Company::{EarlierWrite, LaterChange, LaterWrite, Nothing};
    let additions = [(AddNode, STRANGER), (AddLearnerNode, STRANGER)];
    let others = [(AddNode, LEARNER), (RemoveNode, LEARNER), (RemoveNode, OTHER)];
    let mut group = Vec::new();
    for company in [Nothing, EarlierWrite, LaterWrite, LaterChange] {
        for (kind, peer) in additions {
            group.push(Change { members: &[ME], leads: true, kind, peer, company });
        }
        for (kind, peer) in additions.into_iter().chain(others) {
            let case = Change { members: MEMBERS, leads: true, kind, peer, company };
            group.push(case);
            group.extend((company == Nothing).then_some(Change { leads: false, ..case }));
        }
    }
    let members = &[ME, OTHER];
    group.push(Change { members, leads: true, kind: RemoveNode, peer: ME, company: Nothing });
    check_all(run, &CHANGING, &[group])
}
