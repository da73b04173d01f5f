//! One split on a store: the state before it, and the calls that show its results.

use proto::metapb::{Peer, Region};
use proto::raft_cmdpb::{
    CmdType, DeleteRequest, PutRequest, RaftCmdRequest, RaftRequestHeader, Request,
};
use sim::cluster::protocol::Lane;
use sim::failure::Outcome;

use crate::harness::store::cases::{Case, Checks, SharedStore, Slot, slots};
use crate::harness::store::script::{
    CHILD, LEADER, ME, PARENT, at_conf_ver, header, heartbeat, tombstone, vote_request, voter,
};
use crate::harness::store::test_cluster::{epoch, put_command, split_command};
use crate::stage3b::cases::{MEMBERS, next_change};

/// The bytes that the old region has, if this store will report its parts.
pub(super) const SIZE: u64 = 1_200;
/// The id of the region that asks for room in the first part.
pub(super) const PROBE: u64 = 60;

/// The way in which the store got the old region.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Origin {
    Start,
    FirstSnapshot,
    LaterSnapshot,
}

/// The uninitialized peer that a new region has on the store before the split is durable.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Earlier {
    Absent,
    Voted,
    /// Its vote is still being written.
    Voting,
    Destroyed,
    /// It has a larger id than the split's peer.
    Newer,
}

/// The timing of a split, which all cases of a group share.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Timing {
    /// The earlier peer appears before the store applies the split.
    Before,
    /// The same, but the store restarts in between.
    BeforeRestart,
    /// The earlier peer appears while the split is being committed.
    During,
    /// It appears before the split, and the power fails before the log knows the new regions.
    PowerCut,
    /// It appears before the split, and the power fails before the data without a peer is removed.
    LatePowerCut,
    /// The old region's peer is told of its removal while the split is being committed.
    Removal,
    /// The store follows during the split, and is elected in all parts afterwards.
    Election,
}

#[derive(Clone, Copy)]
pub(super) struct Split {
    pub(super) members: &'static [Peer],
    pub(super) leads: bool,
    pub(super) keys: &'static [&'static str],
    pub(super) right_derive: bool,
    /// False if the last request lacks a peer id.
    pub(super) is_valid: bool,
    pub(super) origin: Origin,
    pub(super) earlier: Earlier,
    /// The position of the earlier peer's region among the new regions.
    pub(super) earlier_at: usize,
    pub(super) timing: Timing,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Moment {
    /// `has_discarded` is true if there was a job for each part of the group that gets no peer.
    Split {
        has_discarded: bool,
    },
    /// A second candidate of the same term has asked the newer peer.
    AskedAgain,
    NextTick,
    Elected,
    /// Other regions have asked for room in each part.
    Probed,
    /// The old region has applied its next entry. After a snapshot, a new region has got one, too.
    Later,
    Restarted,
}

/// Returns the region's peer on the store under test.
pub(super) fn own(region: &Region) -> Peer {
    region.peers.iter().find(|peer| peer.store_id == ME.store_id).copied().unwrap_or_default()
}

impl Split {
    pub(super) const PLAIN: Split = Split {
        members: MEMBERS,
        leads: false,
        keys: &["k"],
        right_derive: true,
        is_valid: true,
        origin: Origin::Start,
        earlier: Earlier::Absent,
        earlier_at: 0,
        timing: Timing::Before,
    };

    pub(super) fn whole(self, slot: Slot) -> Region {
        slot.region(PARENT, ["a", "z"], self.members)
    }

    /// Returns the regions after the split, from left to right.
    pub(super) fn parts(self, slot: Slot) -> Vec<Region> {
        let bounds = [&["a"], self.keys, &["z"]].concat();
        let region_epoch = Some(epoch(3, 9 + self.keys.len() as u64));
        let part = |keys: &[&'static str]| Region {
            region_epoch,
            ..slot.region(PARENT, [keys[0], keys[1]], self.members)
        };
        let mut parts: Vec<Region> = bounds.windows(2).map(part).collect();
        let new = parts.iter_mut().skip(usize::from(!self.right_derive)).take(self.keys.len());
        for (part, offset) in new.zip(0..) {
            part.id = slot.id(CHILD + offset);
            // The ids descend, so that a sorted list of them has another order.
            for (peer, place) in part.peers.iter_mut().zip(0..) {
                peer.id = slot.id(25 + 10 * offset - place);
            }
        }
        parts
    }

    pub(super) fn new_parts(self, slot: Slot) -> Vec<Region> {
        self.parts(slot).into_iter().filter(|part| part.id != slot.id(PARENT)).collect()
    }

    /// Returns the region that has the old id afterwards.
    pub(super) fn kept(self, slot: Slot) -> Region {
        let kept = self.parts(slot).into_iter().find(|part| part.id == slot.id(PARENT));
        kept.filter(|_| self.is_valid).unwrap_or_else(|| self.whole(slot))
    }

    /// Returns the region of the earlier peer.
    pub(super) fn contested(self, slot: Slot) -> Region {
        self.new_parts(slot).swap_remove(self.earlier_at)
    }

    pub(super) fn loses_a_part(self) -> bool {
        matches!(self.earlier, Earlier::Destroyed | Earlier::Newer)
    }

    pub(super) fn gets_peer(self, slot: Slot, part: &Region) -> bool {
        !self.loses_a_part() || part.id != self.contested(slot).id
    }

    fn command(self, slot: Slot) -> RaftCmdRequest {
        let mut cuts = Vec::new();
        for (key, part) in self.keys.iter().zip(self.new_parts(slot)) {
            let peers: Vec<u64> = part.peers.iter().map(|peer| peer.id).collect();
            cuts.push((slot.boundary(key), part.id, peers));
        }
        if let Some((_, _, peers)) = cuts.last_mut().filter(|_| !self.is_valid) {
            peers.pop();
        }
        let mut command = split_command(header(&self.whole(slot)), &cuts);
        let admin = command.admin_request.get_or_insert_default();
        admin.splits.get_or_insert_default().right_derive = self.right_derive;
        command
    }

    fn prepare(self, slot: Slot, store: &mut SharedStore) {
        let whole = self.whole(slot);
        if self.leads || self.timing == Timing::Election {
            let value = vec![b'v'; usize::try_from(SIZE).unwrap_or_default()];
            store.commit(&whole, &put_command(header(&whole), &slot.key("b"), &value));
        }
        if self.origin != Origin::Start {
            store.send(&heartbeat(&whole, LEADER, ME));
            store.send_snapshot(&whole);
        }
    }

    fn create_earlier_peer(self, slot: Slot, store: &mut SharedStore) {
        let region = self.contested(slot);
        let (candidate, me) = (region.peers[0], own(&region));
        let later = at_conf_ver(region.clone(), 5);
        if self.earlier == Earlier::Newer {
            self.ask_newer_peer(slot, store, candidate);
        } else if self.earlier != Earlier::Absent {
            store.send(&vote_request(&region, candidate, me));
        }
        if self.earlier == Earlier::Destroyed {
            store.send(&tombstone(&later, me));
        }
    }

    fn ask_newer_peer(self, slot: Slot, store: &mut SharedStore, candidate: Peer) {
        let later = at_conf_ver(self.contested(slot), 5);
        store.send(&vote_request(&later, candidate, voter(slot.id(99), ME.store_id)));
    }

    /// Gives a leader writes without an epoch, for a key that the split takes from its region.
    fn write_blindly(self, slot: Slot, store: &mut SharedStore) {
        if self.leads && self.timing == Timing::Before {
            let header = RaftRequestHeader { region_id: slot.id(PARENT), ..Default::default() };
            let key = if self.right_derive { "b" } else { "y" };
            let mut command = put_command(header, &slot.key(key), b"1");
            store.request(&command);
            let PutRequest { cf, key, .. } = command.requests.remove(0).put.unwrap_or_default();
            let delete = Some(DeleteRequest { cf, key });
            command.requests.push(Request {
                cmd_type: CmdType::Delete.into(),
                delete,
                ..Default::default()
            });
            store.request(&command);
        }
    }
}

fn create_earlier_peers(group: &[Split], store: &mut SharedStore, are_voting: bool) -> Outcome {
    for (slot, case) in slots(group) {
        if (case.earlier == Earlier::Voting) == are_voting {
            case.create_earlier_peer(slot, store);
        }
    }
    store.settle()
}

fn split(group: &[Split], store: &mut SharedStore) -> Outcome {
    let Split { leads, timing, .. } = group[0];
    if leads {
        store.elect()?;
    }
    slots(group).for_each(|(slot, case)| case.prepare(slot, store));
    store.settle()?;
    if timing != Timing::During {
        create_earlier_peers(group, store, false)?;
    }
    if timing == Timing::BeforeRestart {
        store.power_cut()?;
    }
    store.forget_effects();
    store.stall(Some(Lane::Apply));
    for (slot, case) in slots(group) {
        store.commit(&case.whole(slot), &case.command(slot));
        case.write_blindly(slot, store);
    }
    store.settle()?;
    slots(group).for_each(|(slot, case)| case.write_blindly(slot, store));
    if timing == Timing::During {
        create_earlier_peers(group, store, false)?;
    }
    for (slot, case) in slots(group).filter(|_| timing == Timing::Removal) {
        store.send(&tombstone(&at_conf_ver(case.whole(slot), 5), ME));
    }
    store.round()?;
    if timing == Timing::PowerCut || group.iter().any(|case| case.earlier == Earlier::Voting) {
        store.stall(Some(Lane::LogWrite));
        create_earlier_peers(group, store, true)?;
    }
    if timing == Timing::PowerCut {
        return store.power_cut();
    }
    if timing == Timing::LatePowerCut {
        store.stall(Some(Lane::Region));
        store.settle()?;
        store.power_cut()?;
    }
    store.stall(None);
    store.settle()
}

impl Case for Split {
    type Moment = Moment;

    fn regions(group: &[Self]) -> Vec<Region> {
        let with_data = slots(group).filter(|(_, case)| case.origin != Origin::FirstSnapshot);
        with_data.map(|(slot, case)| case.whole(slot)).collect()
    }

    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome {
        split(group, store)?;
        if group[0].timing == Timing::LatePowerCut {
            store.forget_effects();
            for (slot, case) in slots(group) {
                case.ask_newer_peer(slot, store, case.contested(slot).peers[2]);
            }
            store.settle()?;
            return store.judge_all(checks, group, Moment::AskedAgain);
        }
        let lost = group.iter().filter(|case| case.loses_a_part()).count();
        store.judge_all(
            checks,
            group,
            Moment::Split { has_discarded: store.region_jobs() >= lost },
        )?;
        match group[0].timing {
            Timing::Removal => return Ok(()),
            Timing::Election => {
                store.elect()?;
                return store.judge_all(checks, group, Moment::Elected);
            }
            _ => {}
        }
        if group[0].leads {
            store.tick(1)?;
            store.judge_all(checks, group, Moment::NextTick)?;
        }

        store.forget_effects();
        for (slot, case) in slots(group) {
            for (id, part) in (PROBE..).zip(case.parts(slot)) {
                store.send(&heartbeat(&Region { id: slot.id(id), ..part }, LEADER, ME));
            }
        }
        store.settle()?;
        store.judge_all(checks, group, Moment::Probed)?;

        store.forget_effects();
        for (slot, case) in slots(group) {
            let kept = case.kept(slot);
            store.commit(&kept, &next_change(&kept).0);
            if case.origin != Origin::Start {
                store.send_snapshot(&case.contested(slot));
            }
        }
        store.settle()?;
        store.judge_all(checks, group, Moment::Later)?;
        store.forget_effects();
        store.power_cut()?;
        store.judge_all(checks, group, Moment::Restarted)
    }
}
