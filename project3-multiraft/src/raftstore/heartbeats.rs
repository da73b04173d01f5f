//! Heartbeats to the scheduler, and the operators that it sends back.
//!
//! A leader sends a heartbeat for its region. It does so at once when it becomes leader or when the
//! region changes, because clients learn that only from the scheduler. Otherwise it sends one at
//! regular intervals. The response may be an *operator*: change a member, transfer leadership, or
//! split. An operator is made for the region as the scheduler knew it. If it arrives too late, the
//! epoch check refuses it. If it is lost, the scheduler sends it again after the next heartbeat. So
//! the store does not remember operators.
//!
//! For a split, the store asks the scheduler for ids, and then proposes the split with them.

use bytes::Bytes;
use proto::metapb::{Peer, PeerRole, Region, RegionEpoch};
use proto::pdpb;
use proto::raft_cmdpb::{
    AdminCmdType, AdminRequest, BatchSplitRequest, ChangePeerRequest, RaftRequestHeader,
    SplitRequest, TransferLeaderRequest,
};

use super::replica::Replica;
use super::{MultiStore, ToScheduler, keys};
use crate::membership::MembershipNode;

/// Seconds of silence after which a member is reported as down.
const DOWN_SECONDS: u64 = 10;

/// The members that a leader's last heartbeat has listed.
#[derive(Debug, Default)]
pub(super) struct Reported {
    pending: Vec<Peer>,
    down: Vec<Peer>,
    /// The tick of the clock at which the lists were last found to be true.
    checked_tick: u64,
}

impl<N: MembershipNode> Replica<N> {
    fn member(&self, id: u64) -> Option<Peer> {
        self.region().peers.iter().find(|peer| peer.id == id).copied()
    }

    /// Returns the members that lack entries which the log no longer has, and so wait for a
    /// snapshot. Under load, every member is a few entries behind. If those counted as pending, the
    /// scheduler would never move anything.
    fn pending_members(&self) -> Vec<Peer> {
        let truncated_index = self.peer.node().storage().truncated().index;
        let members = self.peer.node().members();
        let behind = members.iter().filter(|member| member.match_index < truncated_index);
        behind.filter_map(|member| self.member(member.id)).collect()
    }
}

impl<N: MembershipNode> MultiStore<N> {
    /// Sends a heartbeat to the scheduler, if it is time. When the ticks of the regions are slow,
    /// only a heartbeat without news waits for them.
    pub(super) fn tick_heartbeat(&mut self, region: u64) {
        let every = self.config.heartbeat_ticks;
        let Some(replica) = self.replicas.get_mut(&region) else { return };
        if !replica.is_initialised() || !replica.leads() {
            replica.heartbeat_in = 0;
            return;
        }
        let is_due = replica.heartbeat_in == 0;
        replica.heartbeat_in = replica.heartbeat_in.saturating_sub(1);
        // The scheduler promotes a learner only after a heartbeat in which it is no longer pending.
        let awaits_learner = self.upkeep.watches_learners
            && replica.reported.pending.iter().any(|peer| peer.role() == PeerRole::Learner);
        let is_checked = self.upkeep.clock.ticks - replica.reported.checked_tick <= every;
        if !is_due && is_checked && !awaits_learner {
            return;
        }

        let pending_peers = replica.pending_members();
        let down_peers = self.down_members(region);
        let Some(replica) = self.replicas.get_mut(&region) else { return };
        let down: Vec<Peer> = down_peers.iter().filter_map(|stats| stats.peer).collect();
        let has_news = pending_peers != replica.reported.pending || down != replica.reported.down;
        replica.reported = Reported {
            pending: pending_peers.clone(),
            down,
            checked_tick: self.upkeep.clock.ticks,
        };
        if !is_due && !has_news {
            return;
        }
        replica.heartbeat_in = every;
        let heartbeat = pdpb::RegionHeartbeatRequest {
            leader: replica.member(replica.me.id),
            region: Some(replica.region().clone()),
            down_peers,
            pending_peers,
            bytes_written: std::mem::take(&mut replica.written),
            approximate_size: replica.size,
            term: replica.peer.status().term,
            ..Default::default()
        };
        self.to_scheduler.push(ToScheduler::Region(heartbeat));
    }

    /// Returns the members that have been silent for [`DOWN_SECONDS`], or whose store is absent.
    ///
    /// A member's own silence is not enough: it is normal while the region sleeps, and a new
    /// leader has only begun to count it.
    fn down_members(&mut self, region: u64) -> Vec<pdpb::PeerStats> {
        let Some(replica) = self.replicas.get_mut(&region) else { return Vec::new() };
        let mut silences = Vec::new();
        for peer in replica.peer.region().peers.iter().filter(|peer| peer.id != replica.me.id) {
            let heard = *replica.heard.entry(peer.id).or_insert(self.now);
            let is_excused = replica.sleep.excuses(peer.id);
            silences.push((*peer, if is_excused { 0 } else { self.now.saturating_sub(heard) }));
        }
        let mut down = Vec::new();
        for (peer, mut silence) in silences {
            if self.is_absent(&peer) {
                silence = silence.max(self.silence_of(peer.store_id) * self.config.tick);
            }
            let down_seconds = silence / 1_000_000;
            if down_seconds >= DOWN_SECONDS {
                down.push(pdpb::PeerStats { peer: Some(peer), down_seconds });
            }
        }
        down
    }

    /// Carries out an operator of the scheduler.
    ///
    /// The operator wakes the region. It is ignored if the store does not lead the region, or if
    /// the region has changed since the scheduler saw it. A split without keys is made at the
    /// region's middle. An operator of another cluster's scheduler has no effect. The answer to
    /// a peer's question (`forgotten`) comes here, too, and wakes nothing.
    pub fn operator(&mut self, operator: pdpb::RegionHeartbeatResponse) {
        if operator.header.as_ref().is_some_and(|from| from.cluster_id != self.config.cluster_id) {
            return;
        }
        if let Some(known) = &operator.known_region {
            return self.hear_known_region(known);
        }
        self.wake(operator.region_id);
        let Some(header) = self.header(operator.region_id, operator.region_epoch) else { return };
        if let Some(change) = operator.change_peer {
            let change = ChangePeerRequest { change_type: change.change_type, peer: change.peer };
            let admin = AdminRequest {
                cmd_type: AdminCmdType::ChangePeer.into(),
                change_peer: Some(change),
                ..Default::default()
            };
            self.command(header, admin);
        }
        if let Some(transfer) = operator.transfer_leader {
            let request = TransferLeaderRequest { peer: transfer.peer, peers: transfer.peers };
            let admin = AdminRequest {
                cmd_type: AdminCmdType::TransferLeader.into(),
                transfer_leader: Some(request),
                ..Default::default()
            };
            self.command(header, admin);
        }
        if let Some(split) = operator.split_region {
            if split.keys.is_empty() {
                self.measure(operator.region_id, 0);
            } else {
                self.ask_for_split(operator.region_id, split.keys);
            }
        }
    }

    /// Returns the header for a command from the scheduler. `None` if this store does not lead the
    /// region, or if the region's epoch has changed.
    fn header(&self, region: u64, epoch: Option<RegionEpoch>) -> Option<RaftRequestHeader> {
        let replica = self.replicas.get(&region)?;
        let here = replica.region().region_epoch;
        (replica.leads() && epoch == here).then(|| RaftRequestHeader {
            region_id: region,
            peer: Some(replica.me),
            region_epoch: epoch,
            ..Default::default()
        })
    }

    /// Asks the scheduler for the ids to split a region at these positions. Ignores positions that
    /// are not boundaries inside the region.
    pub fn ask_for_split(&mut self, region: u64, at: Vec<Bytes>) {
        let Some(replica) = self.replicas.get_mut(&region) else { return };
        let here = replica.region().clone();
        let inside =
            |key: &Bytes| *key > here.start_key && (here.end_key.is_empty() || *key < here.end_key);
        let may_begin = |key: &Bytes| self.upkeep.is_raw_only || keys::is_boundary(key);
        let mut at: Vec<Bytes> =
            at.into_iter().filter(|key| inside(key) && may_begin(key)).collect();
        at.sort();
        at.dedup();
        if at.is_empty() || !replica.leads() {
            return;
        }
        replica.splitting = Some(0);
        let split_count = u32::try_from(at.len()).unwrap_or(u32::MAX);
        replica.split_at = at;
        self.to_scheduler.push(ToScheduler::AskSplit(pdpb::AskBatchSplitRequest {
            region: Some(here),
            split_count,
            ..Default::default()
        }));
    }

    /// Proposes a split with the ids from the scheduler. `asked` is the region at the time of the
    /// request.
    pub fn split_ids(&mut self, asked: &Region, ids: Vec<pdpb::SplitId>) {
        let Some(header) = self.header(asked.id, asked.region_epoch) else { return };
        let Some(replica) = self.replicas.get_mut(&asked.id) else { return };
        let at = std::mem::take(&mut replica.split_at);
        if at.is_empty() || at.len() != ids.len() {
            return;
        }
        let requests = at.into_iter().zip(ids).map(|(split_key, ids)| SplitRequest {
            split_key,
            new_region_id: ids.new_region_id,
            new_peer_ids: ids.new_peer_ids,
            is_raw: self.upkeep.is_raw_only,
            ..Default::default()
        });
        let splits = BatchSplitRequest { requests: requests.collect(), right_derive: true };
        let admin = AdminRequest {
            cmd_type: AdminCmdType::BatchSplit.into(),
            splits: Some(splits),
            ..Default::default()
        };
        // The patrol also measures sleeping regions. A sleeping leader would not send the entry again
        // if it was lost.
        self.wake(asked.id);
        self.command(header, admin);
    }
}
