//! Admin commands that change a region: its members or its range.
//!
//! The leader checks a command before it *proposes* it, and every replica executes it when it
//! *applies* the entry. All replicas must come to the same result, whatever else is in the log. A
//! command that is refused has no effect, and the epoch stays as it was.
//!
//! | change | raises | concerns |
//! |---|---|---|
//! | the range (split) | `version`, by one for each new region | reads and writes |
//! | the members | `conf_ver`, by one | changes of members, and messages from removed members |
//!
//! The writes of a command go into the same batch as the entry's apply state. After a crash, the
//! disk has both or neither, so no entry is executed twice.

use prost::Message as _;
use proto::eraftpb::{ConfChange, ConfChangeType};
use proto::metapb::{Peer, PeerRole, Region, RegionEpoch};
use proto::raft_cmdpb::{
    AdminCmdType, AdminRequest, AdminResponse, BatchSplitRequest, BatchSplitResponse,
    ChangePeerRequest, ChangePeerResponse, RaftCmdRequest, RaftRequestHeader,
};
use proto::raft_serverpb::PeerState;
use raftkv::Refusal;
use raftkv::apply::{AdminExec, AdminScope, CompactLog, Compacted};
use raftkv::peer_storage::{put_first, put_region};
use raftkv::region;

use super::death::remembered;
use super::keys::is_boundary;
use super::raw_splits;

/// The effect of an applied command on the peer.
#[derive(Debug, Clone, PartialEq)]
pub enum Changed {
    /// The log was truncated.
    Compacted(Compacted),
    /// The members changed.
    Members {
        /// The change to pass to the consensus node.
        change: ConfChange,
        /// The region after the change.
        region: Region,
    },
    /// The region was split.
    Split {
        /// All parts, from left to right. One of them has the old id.
        regions: Vec<Region>,
    },
}

/// Executes the admin commands of a store with many regions: project 2's, and those that change a
/// region.
#[derive(Debug, Clone, Copy)]
pub struct RegionAdmin {
    /// The id of this store. A peer whose own removal is applied counts as destroyed from that
    /// entry on.
    pub store_id: u64,
}

impl RegionAdmin {
    /// Returns this store's peer of the region.
    ///
    /// Fails if an earlier entry has removed the peer. Later entries must then leave nothing on the
    /// disk, because no peer would own it.
    fn own(self, region: &Region) -> Result<Peer, Refusal> {
        let own = region.peers.iter().find(|peer| peer.store_id == self.store_id);
        own.copied().ok_or_else(|| Refusal::Later("the peer was removed".into()))
    }
}

/// Converts a membership change to the form that a log entry stores. Its context is the whole
/// command, because a replica that applies the entry needs to know the new peer's store.
pub fn conf_change(request: &RaftCmdRequest, change: &ChangePeerRequest) -> ConfChange {
    ConfChange {
        change_type: change.change_type,
        node_id: change.peer.map_or(0, |peer| peer.id),
        context: request.encode_to_vec().into(),
        ..Default::default()
    }
}

/// Returns the splits of a `BatchSplit`, the only form of a split that is executed.
pub fn splits(request: &AdminRequest) -> Option<&BatchSplitRequest> {
    (request.cmd_type() == AdminCmdType::BatchSplit).then_some(request.splits.as_ref()).flatten()
}

/// Refuses a request that does not name the region's current `conf_ver`. Unlike a write, a change
/// of members must be based on the latest members.
///
/// # Errors
/// `EpochNotMatch`.
pub fn check_conf_ver(region: &Region, named: Option<&RegionEpoch>) -> Result<(), Refusal> {
    let here = region.region_epoch.unwrap_or_default();
    match named {
        Some(named) if named.conf_ver == here.conf_ver => Ok(()),
        _ => Err(region::epoch_not_match(region)),
    }
}

/// Returns the region after this change of members, with `conf_ver` raised by one.
///
/// `AddNode` makes the named peer a voter, and `AddLearnerNode` a learner, whatever role the request
/// gives it. `RemoveNode` removes it. An order may be late or repeated, so a change is refused
/// unless all of this holds:
///
/// - The region keeps a voter, has at most one peer on each store, and has no peer or store 0.
/// - A change of an existing peer names that very peer, by its id and its store.
/// - The change changes something, and demotes no voter.
///
/// # Errors
/// [`Refusal::Invalid`], the same on every replica.
pub fn with_change(region: &Region, change: &ChangePeerRequest) -> Result<Region, Refusal> {
    // BEGIN SOLUTION 3B.conf_apply
    let refuse = |why: String| Err(Refusal::Invalid(why));
    // The id 0 means "none". No message could reach a voter on store 0, but it would count for the
    // size of a majority.
    let Some(peer) = change.peer.filter(|peer| peer.id != 0 && peer.store_id != 0) else {
        return refuse("a change of members must name a peer and its store".into());
    };
    let mut after = region.clone();
    let here = after.peers.iter().position(|other| other.store_id == peer.store_id);
    // Without the id, a command that names an earlier peer on this store would remove or promote
    // its successor. For a late order this is a second guard, after its old `conf_ver`.
    let same = here.filter(|&at| after.peers[at].id == peer.id);
    match (change.change_type(), here, same) {
        (ConfChangeType::RemoveNode, _, Some(at)) => {
            after.peers.remove(at);
            // A group without a voter could never commit again, not even the addition of one. This
            // is a second guard: the leader's node refuses such a change, too.
            if !after.peers.iter().any(|peer| peer.role() == PeerRole::Voter) {
                return refuse("no voter would be left".into());
            }
        }
        // A new peer needs a store that has none, because a store keeps one log for each region.
        // Two members there could not both run.
        (ConfChangeType::AddNode, None, _) => {
            after.peers.push(Peer { role: PeerRole::Voter.into(), ..peer });
        }
        (ConfChangeType::AddLearnerNode, None, _) => {
            after.peers.push(Peer { role: PeerRole::Learner.into(), ..peer });
        }
        (ConfChangeType::AddNode, _, Some(at)) if after.peers[at].role() == PeerRole::Learner => {
            after.peers[at].role = PeerRole::Voter.into();
        }
        // A change without an effect must not raise `conf_ver`. The scheduler repeats its order
        // while a new peer catches up. It would take the rise for someone else's change, and cancel
        // its plan.
        (kind, ..) => {
            let member = |p: &proto::metapb::Peer| {
                format!("{:?} {} on store {}", p.role(), p.id, p.store_id)
            };
            let members: Vec<String> = region.peers.iter().map(member).collect();
            return refuse(format!(
                "{kind:?} of peer {} on store {}: region {} has {}",
                peer.id,
                peer.store_id,
                region.id,
                members.join(", ")
            ));
        }
    }
    after.region_epoch.get_or_insert_default().conf_ver += 1;
    Ok(after)
    // END SOLUTION
}

/// Refuses a split unless it leads to two or more usable regions.
///
/// - The keys are ascending, and each part has a range that is not empty and lies in the old one.
/// - Raw and transactional clients can both find each part ([`is_boundary`]).
/// - Each new region has an id other than 0, and one peer id for each peer of the old region.
///
/// A scheduler that was restored from an old copy may hand out ids that are in use. The module
/// `ids` deals with those, so this function need not.
///
/// # Errors
/// `KeyNotInRegion` ([`region::position_not_in_region`]) for a key that is not strictly between the
/// region's start and end, because the client then needs a new map. Otherwise [`Refusal::Invalid`].
/// Either error is right if the keys do not ascend, or if the split has faults of both kinds.
pub fn check_split(region: &Region, splits: &BatchSplitRequest) -> Result<(), Refusal> {
    // BEGIN SOLUTION 3B.split_check
    let refuse = |why: String| Err(Refusal::Invalid(why));
    if splits.requests.is_empty() {
        return refuse("a split needs at least one key".into());
    }
    let mut last = &region.start_key;
    for split in &splits.requests {
        let key = &split.split_key;
        // A key at or before `last` would give a part an empty or reversed range. One beyond the
        // end would give it keys of the neighbour. An empty end key means that there is no end.
        if key <= last || (!region.end_key.is_empty() && *key >= region.end_key) {
            return Err(region::position_not_in_region(region, key));
        }
        // Transactional clients decode the ranges in the map, and could not use this region.
        if !is_boundary(key) {
            return refuse("a region must begin at an encoded key".into());
        }
        // Stores drop all messages for region 0, and two parts with one id would overwrite each
        // other's records. With too few peer ids, `parts` would leave a peer its id from the old
        // region.
        if split.new_region_id == 0
            || split.new_region_id == region.id
            || split.new_peer_ids.len() != region.peers.len()
        {
            return refuse(format!(
                "a new region needs an id of its own and {} peer ids",
                region.peers.len()
            ));
        }
        last = key;
    }
    Ok(())
    // END SOLUTION
}

/// Returns the regions that result from these splits of one region, from left to right.
///
/// Each store computes them on its own, so the format leaves no choice. The last part keeps the old
/// id and peers if `right_derive` is set, otherwise the first. The others take their ids from the
/// requests, in order. The n-th peer id gets the store and the role of the n-th old peer. The
/// module's table has the epoch, which all parts share.
pub fn parts(region: &Region, splits: &BatchSplitRequest) -> Vec<Region> {
    // BEGIN SOLUTION 3B.split_apply
    let mut epoch = region.region_epoch.unwrap_or_default();
    // All parts get the new version, also the one that keeps the id. Otherwise a write that follows
    // the split in the log would pass the check of its epoch, and change a key of another part.
    epoch.version += splits.requests.len() as u64;
    let keys = splits.requests.iter().map(|split| split.split_key.clone());
    let starts = std::iter::once(region.start_key.clone()).chain(keys.clone());
    let ends = keys.chain(std::iter::once(region.end_key.clone()));
    let derived = if splits.right_derive { splits.requests.len() } else { 0 };
    let mut requests = splits.requests.iter();
    let mut parts = Vec::new();
    for (place, (start_key, end_key)) in starts.zip(ends).enumerate() {
        let mut part = Region { start_key, end_key, region_epoch: Some(epoch), ..region.clone() };
        // The part that keeps the id must not use up a request, or the last part would get no new
        // id.
        if place != derived
            && let Some(request) = requests.next()
        {
            part.id = request.new_region_id;
            for (peer, id) in part.peers.iter_mut().zip(&request.new_peer_ids) {
                peer.id = *id;
            }
        }
        parts.push(part);
    }
    parts
    // END SOLUTION
}

/// Executes a split and returns its regions, from left to right.
///
/// - Only a command that is a valid split takes effect ([`splits`], [`check_split`]).
/// - After a crash, a restart finds all parts or none ([`put_region`], [`put_first`]).
/// - Later entries are applied to the part that keeps the id.
fn execute_split(
    scope: &mut AdminScope<'_>,
    request: &AdminRequest,
) -> Result<Vec<Region>, Refusal> {
    // BEGIN SOLUTION 3B.split_apply
    let Some(splits) = splits(request) else {
        let kind = request.cmd_type();
        return Err(Refusal::Invalid(format!("{kind:?} cannot be executed from a log entry")));
    };
    // The leader has checked this, but an earlier entry may have added a peer since, for which the
    // command has no id. (After an earlier split, the old version has refused the entry already.)
    check_split(scope.region, splits)?;
    let regions = parts(scope.region, splits);
    for part in &regions {
        if part.id == scope.region.id {
            // Without this record, a restart would find the old range, which overlaps the new
            // regions.
            put_region(scope.batch, part, PeerState::Normal);
            // At once, and not when the split is durable: the very next entry may be a write for
            // the old range, and every replica must refuse it.
            *scope.region = part.clone();
        } else {
            // In the batch that marks this entry as applied. If a crash came between the two, no
            // region here would own these keys, and the split would not run again.
            put_first(scope.batch, part);
        }
    }
    Ok(regions)
    // END SOLUTION
}

impl RegionAdmin {
    /// Checks that a leader may propose this command, which was made for the region of `header`. A
    /// change of members or a split must name the current `conf_ver`.
    ///
    /// # Errors
    /// `EpochNotMatch`, and the errors of the command's own check.
    pub fn check_at(
        &self,
        region: &Region,
        header: &RaftRequestHeader,
        request: &AdminRequest,
    ) -> Result<(), Refusal> {
        if matches!(request.cmd_type(), AdminCmdType::ChangePeer | AdminCmdType::BatchSplit) {
            check_conf_ver(region, header.region_epoch.as_ref())?;
        }
        self.check(region, request)
    }
}

fn response(kind: AdminCmdType) -> AdminResponse {
    AdminResponse { cmd_type: kind.into(), ..Default::default() }
}

impl AdminExec for RegionAdmin {
    type Outcome = Changed;

    fn check(&self, region: &Region, request: &AdminRequest) -> Result<(), Refusal> {
        match request.cmd_type() {
            AdminCmdType::CompactLog => CompactLog.check(region, request),
            AdminCmdType::BatchSplit => {
                let splits = splits(request);
                let splits = splits.ok_or_else(|| Refusal::Invalid("an empty split".into()))?;
                let check =
                    if raw_splits::is_raw(splits) { raw_splits::check } else { check_split };
                check(region, splits)
            }
            AdminCmdType::ChangePeer => {
                with_change(region, &request.change_peer.unwrap_or_default()).map(drop)
            }
            AdminCmdType::TransferLeader => Ok(()),
            kind => Err(Refusal::Invalid(format!("this store does not support {kind:?}"))),
        }
    }

    fn execute(
        &mut self,
        scope: &mut AdminScope<'_>,
        request: &AdminRequest,
    ) -> Result<(AdminResponse, Option<Changed>), Refusal> {
        self.own(scope.region)?;
        if request.cmd_type() == AdminCmdType::CompactLog {
            let (response, outcome) = CompactLog.execute(scope, request)?;
            return Ok((response, outcome.map(Changed::Compacted)));
        }
        let regions = match splits(request).filter(|splits| raw_splits::is_raw(splits)) {
            Some(splits) => raw_splits::execute(scope, request, splits, execute_split)?,
            None => execute_split(scope, request)?,
        };
        let answer = BatchSplitResponse { regions: regions.clone() };
        let response = AdminResponse { splits: Some(answer), ..response(AdminCmdType::BatchSplit) };
        Ok((response, Some(Changed::Split { regions })))
    }

    /// Executes a change of members. The entry's data is a [`ConfChange`] from [`conf_change`].
    ///
    /// - A change takes effect only on the members for which it was made ([`check_conf_ver`]), and
    ///   only if it is valid. An entry that names node 0 or does not decode is refused.
    /// - Later entries, a restart, the client (`change_peer` in the response) and the outcome all
    ///   get the changed region.
    /// - Once this store's own peer is removed, no power cut brings it back: its tombstone
    ///   (`remembered`) is in the entry's batch. It executes no later change (`own`).
    fn conf_change(
        &mut self,
        scope: &mut AdminScope<'_>,
    ) -> Result<(AdminResponse, Option<Changed>), Refusal> {
        // BEGIN SOLUTION 3B.conf_apply
        let broken = |what: &dyn std::fmt::Display| {
            Refusal::Invalid(format!("cannot decode a change of members: {what}"))
        };
        let change = ConfChange::decode(scope.entry.data.clone()).map_err(|e| broken(&e))?;
        // Node 0 marks a change as refused, and Raft ignores it. If its command were executed, the
        // region would have other members than its node. Our own leaders append no such entry.
        if change.node_id == 0 {
            return Err(Refusal::Later("another change of members was under way".into()));
        }
        let command = RaftCmdRequest::decode(change.context.clone()).map_err(|e| broken(&e))?;
        let named = command.header.unwrap_or_default().region_epoch;
        // A second guard against a late change, which could bring back a destroyed peer. The leader
        // has checked `conf_ver`, and appends a change only when all earlier ones are applied
        // (thesis 4.1). Only a change that another node has forwarded skips the leader's check.
        check_conf_ver(scope.region, named.as_ref())?;
        let request = command.admin_request.and_then(|admin| admin.change_peer);
        let request = request.ok_or_else(|| broken(&"it has no command"))?;
        // After our own removal, a later entry may add a new peer on this store. Executing it would
        // overwrite the tombstone, and after a crash, that peer would start with our log and our
        // vote.
        let me = self.own(scope.region)?;
        let after = with_change(scope.region, &request)?;
        match self.own(&after) {
            Ok(_) => put_region(scope.batch, &after, PeerState::Normal),
            // The power may fail before `destroy` runs. A normal region without a peer here would
            // then keep the store from starting. And if the tombstone did not name our peer, a vote
            // request could create that peer again.
            Err(_) => put_region(scope.batch, &remembered(&after, me, None), PeerState::Tombstone),
        }
        // The next change in the log names the new `conf_ver`, and would be refused for the old
        // one.
        *scope.region = after.clone();
        let answer = ChangePeerResponse { region: Some(after.clone()) };
        let response =
            AdminResponse { change_peer: Some(answer), ..response(AdminCmdType::ChangePeer) };
        Ok((response, Some(Changed::Members { change, region: after })))
        // END SOLUTION
    }
}
