//! Changes of members in a follower's log, on every small case.
//!
//! The result depends on the members, on the kind of the change, on the id, the store and the role
//! that it names, and on its epoch. `removal` has the changes that remove this store's own peer.

use proto::eraftpb::ConfChangeType::{self, AddLearnerNode, AddNode, RemoveNode};
use proto::metapb::{Peer, PeerRole, Region, RegionEpoch};
use sim::cluster::protocol::Cluster;
use sim::failure::Outcome;
use sim::harness::Run;

use super::{MEMBERS, STRANGER, as_learner, changed, next_change};
use crate::harness::store::cases::{
    Call, Case, Check, Checks, SharedStore, Slot, check_all, slots,
};
use crate::harness::store::script::{LEADER, ME, PARENT, header, voter};
use crate::harness::store::test_cluster::{change_command, epoch};

holes::graded_tests!(Cluster);

const CURRENT: RegionEpoch = RegionEpoch { conf_ver: 3, version: 9 };
const WITH_ONE_VOTER: &[Peer] = &[LEADER, as_learner(ME)];

#[derive(Clone, Copy)]
struct Change {
    members: &'static [Peer],
    kind: ConfChangeType,
    peer: Peer,
    epoch: RegionEpoch,
    /// True if another change follows before the restart.
    has_next: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Moment {
    Applied,
    Later,
}

impl Change {
    fn member(self) -> Option<&'static Peer> {
        let named = (self.peer.id, self.peer.store_id);
        self.members.iter().find(|member| (member.id, member.store_id) == named)
    }

    fn breaks_the_region(self) -> bool {
        let mut others = self.members.iter().filter(|&member| Some(member) != self.member());
        if self.kind == RemoveNode {
            return !others.any(|other| other.role() == PeerRole::Voter);
        }
        let shares_a_store = others.any(|other| other.store_id == self.peer.store_id);
        shares_a_store || self.peer.id == 0 || self.peer.store_id == 0
    }

    fn misses_its_peer(self) -> bool {
        self.kind == RemoveNode && self.member().is_none()
    }

    fn is_idle_or_demotes(self) -> bool {
        self.member().is_some_and(|member| match self.kind {
            AddNode => member.role() == PeerRole::Voter,
            AddLearnerNode => true,
            RemoveNode => false,
        })
    }

    fn is_valid(self) -> bool {
        !self.breaks_the_region() && !self.misses_its_peer() && !self.is_idle_or_demotes()
    }

    fn takes_effect(self) -> bool {
        self.is_valid() && self.epoch == CURRENT
    }

    fn before(self, slot: Slot) -> Region {
        slot.region(PARENT, ["a", "z"], self.members)
    }

    fn after(self, slot: Slot) -> Region {
        let before = self.before(slot);
        if self.takes_effect() { changed(&before, self.kind, self.peer) } else { before }
    }
}

impl Case for Change {
    type Moment = Moment;

    fn regions(group: &[Self]) -> Vec<Region> {
        slots(group).map(|(slot, case)| case.before(slot)).collect()
    }

    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome {
        for (slot, case) in slots(group) {
            let made_for = Region { region_epoch: Some(case.epoch), ..case.before(slot) };
            store.append(&made_for, &change_command(header(&made_for), case.kind, case.peer));
        }
        store.settle()?;
        store.judge_all(checks, group, Moment::Applied)?;

        store.forget_effects();
        for (slot, case) in slots(group).filter(|(_, case)| case.has_next) {
            let region = case.after(slot);
            store.append(&region, &next_change(&region).0);
        }
        store.settle()?;
        store.judge_all(checks, group, Moment::Later)?;
        store.forget_effects();
        store.power_cut()?;
        store.judge_all(checks, group, Moment::Later)
    }
}

/// Returns whether the region is right after the change, if `applies` is true.
fn is_right_if(call: &Call<Change>, applies: bool) -> Option<bool> {
    let is_due = applies && call.moment == Moment::Applied;
    is_due.then(|| call.peer_with(&call.case.after(call.slot)).is_some())
}

const APPLYING: [Check<Change>; 6] = [
    Check::new(
        "3B.conf_apply",
        "Returns the region after this change of members, with `conf_ver` raised by one. \
         `AddNode` makes the named peer a voter, and `AddLearnerNode` a learner, whatever role \
         the request gives it. `RemoveNode` removes it.",
        |call| is_right_if(call, call.case.takes_effect()),
    ),
    Check::new(
        "3B.conf_apply",
        "The region keeps a voter, has at most one peer on each store, and has no peer or store 0.",
        |call| is_right_if(call, call.case.breaks_the_region()),
    ),
    Check::new(
        "3B.conf_apply",
        "A change of an existing peer names that very peer, by its id and its store.",
        |call| is_right_if(call, call.case.misses_its_peer()),
    ),
    Check::new("3B.conf_apply", "The change changes something, and demotes no voter.", |call| {
        is_right_if(call, call.case.is_idle_or_demotes())
    }),
    Check::new(
        "3B.conf_apply",
        "A change takes effect only on the members for which it was made (`check_conf_ver`)",
        |call| is_right_if(call, call.case.epoch != CURRENT),
    ),
    Check::new(
        "3B.conf_apply",
        "Later entries, a restart, ... and the outcome all get the changed region.",
        |call| {
            let after = call.case.after(call.slot);
            let region = if call.case.has_next { next_change(&after).1 } else { after };
            (call.moment == Moment::Later).then(|| call.peer_with(&region).is_some())
        },
    ),
];

/// Returns the peers that a change may name: new ones, members, and those that resemble a member.
fn named_peers(members: &[Peer], kind: ConfChangeType) -> Vec<Peer> {
    let mut peers = vec![STRANGER, as_learner(STRANGER), voter(0, 6), voter(16, 0)];
    for &Peer { id, store_id, .. } in members {
        let member = voter(id, store_id);
        peers.extend([member, as_learner(member), voter(STRANGER.id, store_id)]);
        // The scheduler never adds an id that is in use.
        if kind == RemoveNode {
            peers.push(voter(id, STRANGER.store_id));
        }
    }
    peers
}

// graded: 3B after 3B.admit, chapter-3b.md#members, since 0.1.18
/// A follower keeps the contracts of `with_change` and `conf_change` in every small case.
///
/// Each kind of change names each voter and learner, a new peer, and a peer with a wrong id or
/// store. Valid changes also come with other epochs. Another change or a restart follows.
///
/// Hint: the failure names the sentence. Which branch of your code does its change take?
fn every_small_change_in_the_log_keeps_the_contract(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut group = Vec::new();
    for members in [WITH_ONE_VOTER, MEMBERS] {
        for kind in [AddNode, AddLearnerNode, RemoveNode] {
            for peer in named_peers(members, kind) {
                let case = Change { members, kind, peer, epoch: CURRENT, has_next: false };
                let removes_me = kind == RemoveNode && peer.id == ME.id && case.is_valid();
                if !removes_me {
                    group.push(case);
                }
                if case.is_valid() && peer.role() == PeerRole::Voter {
                    let others = [epoch(2, 9), epoch(4, 9), epoch(2, 8)];
                    group.extend(others.map(|epoch| Change { epoch, ..case }));
                    // A leader that has removed itself commits no further change.
                    let can_continue = !removes_me && peer != LEADER;
                    group.extend(can_continue.then_some(Change { has_next: true, ..case }));
                }
            }
        }
    }
    check_all(run, &APPLYING, &[group])
}
