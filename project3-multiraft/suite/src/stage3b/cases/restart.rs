//! The restart after a removal on every small case.
//!
//! It depends on the peer's state, on the cause of the removal, on how far the removal has come,
//! and on what has taken the peer's place since. `splits` has the interrupted splits.

use proto::metapb::Region;
use sim::cluster::protocol::Cluster;
use sim::failure::Outcome;
use sim::harness::Run;

use super::removal::{Cause, Removal, State};
use super::{MEMBERS, SUCCESSOR, in_term};
use crate::harness::store::cases::{
    Case, Check, Checks, SharedStore, Slot, check_all, digest_of_snapshot, slots,
};
use crate::harness::store::script::{
    CHILD, LEADER, ME, OTHER, PARENT, TERM, heartbeat, tombstone, vote_request,
};

holes::graded_tests!(Cluster);

/// A removal that a power cut interrupts. Another region then takes the range.
#[derive(Clone, Copy)]
struct Interrupted {
    removal: Removal,
    /// The rounds of jobs between the cause and the power cut.
    rounds: usize,
    /// True if a new peer of the region votes before the second restart.
    has_successor: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Moment {
    /// A second candidate of the same term has asked a peer that has voted.
    Asked,
    /// A heartbeat for the next peer has arrived.
    Replaced,
    /// The store has restarted again, and a heartbeat for the next peer has named the heir's keys.
    Reopened,
}

/// Returns the region that takes a part of the destroyed peer's range.
fn heir(slot: Slot) -> Region {
    slot.region(CHILD, ["g", "p"], MEMBERS)
}

impl Case for Interrupted {
    type Moment = Moment;

    fn regions(group: &[Self]) -> Vec<Region> {
        slots(group).filter_map(|(slot, case)| case.removal.first_region(slot)).collect()
    }

    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome {
        let removals = || slots(group).map(|(slot, case)| (slot, case.removal));
        let replaced = || removals().zip(group).filter(|(_, case)| case.has_successor);
        removals().for_each(|(slot, removal)| removal.prepare(slot, store));
        store.settle()?;
        removals().for_each(|(slot, removal)| removal.send_cause(slot, store));
        store.power_cut_after(group[0].rounds)?;
        store.forget_effects();
        for (slot, removal) in removals() {
            store.send(&vote_request(&removal.region(slot), OTHER, ME));
        }
        store.settle()?;
        store.judge_all(checks, group, Moment::Asked)?;

        // The power cut may have come before the tombstone.
        removals().for_each(|(slot, removal)| store.send(&tombstone(&removal.later(slot), ME)));
        store.settle()?;
        store.forget_effects();
        for ((slot, removal), _) in replaced() {
            store.send(&heartbeat(&removal.later(slot), LEADER, SUCCESSOR));
        }
        store.settle()?;
        store.judge_all(checks, group, Moment::Replaced)?;

        let ask = |store: &mut SharedStore, candidate| {
            for ((slot, removal), _) in replaced() {
                let request = vote_request(&removal.later(slot), candidate, SUCCESSOR);
                store.send(&in_term(request, TERM + 1));
            }
            store.settle()
        };
        for (slot, _) in removals() {
            store.send(&heartbeat(&heir(slot), LEADER, ME));
            store.send_snapshot(&heir(slot));
        }
        ask(store, LEADER)?;
        store.forget_effects();
        store.power_cut()?;
        for (slot, removal) in removals() {
            store.send(&heartbeat(&removal.later(slot), LEADER, SUCCESSOR));
        }
        store.settle()?;
        store.read_data()?;
        store.judge_all(checks, group, Moment::Reopened)?;
        ask(store, OTHER)?;
        store.judge_all(checks, group, Moment::Asked)
    }
}

const MENDING: [Check<Interrupted>; 5] = [
    Check::new("3B.conf_apply", "It executes no later change (`own`).", |call| {
        let has_data = call.peer(PARENT).is_some_and(|p| p.peer != ME.id && p.range.is_some());
        (call.case.removal.cause == Cause::EntryAndReturn).then_some(!has_data)
    }),
    Check::new(
        "3B.birth",
        "The receiver of a first message (`is_first_word`) is created if it has room (`has_room`)",
        |call| (call.moment == Moment::Reopened).then(|| call.peer(PARENT).is_none()),
    ),
    Check::new("3B.restart", "no vote is forgotten", |call| {
        (call.moment == Moment::Asked).then(|| !call.has_voted())
    }),
    Check::new("3B.restart", "An interrupted removal is complete (`finish_destroying`).", |call| {
        // The vote of a peer without data may stay behind.
        let had_data = call.case.removal.state != State::Uninitialized;
        (call.moment == Moment::Replaced && call.case.has_successor && had_data)
            .then(|| call.peer(PARENT).is_some_and(|peer| peer.vote == 0))
    }),
    Check::new(
        "3B.restart",
        "A finished one is not repeated, because its range may belong to another region by now.",
        |call| {
            let digest = call.peer(CHILD).and_then(|peer| peer.digest);
            (call.moment == Moment::Reopened)
                .then(|| digest == Some(digest_of_snapshot(&heir(call.slot))))
        },
    ),
];

// graded: 3B after 3B.restart, chapter-3b.md#restart, since 0.1.18
/// A store keeps the contract of `mend` for a tombstone in every small case.
///
/// The power fails after each step of a removal. Then another region takes the range, the next peer
/// may vote, and the store restarts again.
///
/// Hint: which argument of `mend` shows an unfinished removal, whatever the others are?
fn every_small_interrupted_removal_keeps_the_contract(run: &mut Run<'_, Cluster>) -> Outcome {
    let states = [State::New, State::Follower, State::Learner, State::Uninitialized];
    let removals =
        Removal::all(&states, &[Cause::Entry, Cause::EntryAndReturn, Cause::TombstoneMessage]);
    let group = |rounds| {
        let both = |&removal| {
            [false, true].map(|has_successor| Interrupted { removal, rounds, has_successor })
        };
        removals.iter().flat_map(both).collect()
    };
    check_all(run, &MENDING, &[1, 2, 3].map(group))
}
