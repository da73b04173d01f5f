//! Regions: heartbeats from leaders, and questions from clients.

use prost::Message as _;
use proto::metapb::{Peer, RegionEpoch};
use proto::pdpb::{
    self, Error, ErrorType, GetRegionByIdRequest, GetRegionRequest, GetRegionResponse,
    QueryRegionRequest, QueryRegionResponse, RegionHeartbeatRequest, RequestHeader,
    ScanRegionsRequest, ScanRegionsResponse,
};
use standalone::keys::TAIL_START;
use standalone::raw::CLIENT_MESSAGE_LEN;

use super::presplit::split_order;
use super::{Cluster, named, refusal};
use crate::scheduler::region::RegionInfo;
use crate::scheduler::store::Health;
use crate::scheduler::{Millis, saved};

/// The overhead of a region's tag and length in an answer, in bytes.
const FRAMING: usize = 8;

impl Cluster {
    /// Handles a leader's report about its region. Orders for the leader go to the outbox. So does
    /// the answer to an `asking_peer`, whose request changes nothing.
    ///
    /// # Errors
    /// The report is malformed, or older than the known region. Then the map is unchanged.
    pub fn region_heartbeat(
        &mut self,
        request: RegionHeartbeatRequest,
        now: Millis,
    ) -> Result<(), Error> {
        self.check_open(request.header.as_ref())?;
        if let Some(peer) = request.asking_peer {
            return self.tell_region(request.region.map_or(0, |region| region.id), peer);
        }
        let Some(info) = RegionInfo::from_heartbeat(request) else {
            let text =
                "a report has a region with an epoch and a range, and one of its peers as leader";
            return Err(refusal(ErrorType::InvalidValue, text.into()));
        };
        let id = info.id();
        // Stale reports count, too: their ids are in use.
        self.skip_ids_of(&info.region);
        self.heard(info.leader_store(), now);
        self.accept(info)?;
        self.cut_tail(id);
        self.dispatch(id, now);
        Ok(())
    }

    /// Sends the known region to a peer that may have been removed from it.
    fn tell_region(&mut self, id: u64, to: Peer) -> Result<(), Error> {
        let known = self.regions.get(id).ok_or_else(|| no_region(id))?;
        self.outbox.orders.push(pdpb::RegionHeartbeatResponse {
            region_id: id,
            target_peer: Some(to),
            known_region: Some(known.region.clone()),
            ..Default::default()
        });
        Ok(())
    }

    /// Updates the map with a leader's report, unless the report is stale. Reports arrive in any
    /// order, and some come from deposed leaders, but the map never goes back:
    ///
    /// - Neither counter of a region's epoch ever falls. While the epoch stays the same, the term
    ///   does not fall either.
    /// - No key passes to a region with a smaller `version`. The other numbers of two different
    ///   regions cannot be compared.
    ///
    /// Every other report is accepted. The map then has all that it says, and no region that
    /// overlaps it. There may be 10,000 regions, so a report cannot be compared with all of them.
    ///
    /// The disk follows the map, so that a restart finds the same ranges, epochs and peers under
    /// `saved::region_key`. A report that changes none of these writes nothing. No answer waits for
    /// these writes, because leaders will report again.
    ///
    /// # Errors
    /// The report is stale (INVALID_VALUE). Then nothing has changed.
    pub(super) fn accept(&mut self, info: RegionInfo) -> Result<(), Error> {
        // BEGIN SOLUTION 3C.region_heartbeat
        let stale = |known: &RegionInfo| {
            let text =
                format!("stale: {} is known, not {}", named(&known.region), named(&info.region));
            Err(refusal(ErrorType::InvalidValue, text))
        };
        let known = self.regions.get(info.id());
        if let Some(known) = known {
            let (new, old) = (info.epoch(), known.epoch());
            // An election does not change the epoch, so only the term shows a deposed leader, to
            // which clients would be sent. A newer epoch wins in any term, because it was
            // committed.
            let deposed = new == old && info.term < known.term;
            // A late report would bring back removed peers or an old range. But one with the same
            // numbers must pass, or no plan would ever learn that its new peer has caught up.
            if is_older(new, old) || deposed {
                return stale(known);
            }
        }
        // A report from before a split may have an id that the map has dropped, and would undo the
        // split here. Only `version` can be compared: each group changes its peers and its term
        // alone.
        for other in self.regions.overlaps(&info) {
            if info.epoch().version < other.epoch().version {
                return stale(other);
            }
        }
        // Most reports repeat the region, and writing each would keep the disk of an idle cluster
        // busy.
        if known.is_none_or(|known| known.region != info.region) {
            self.outbox.remember(saved::region_key(info.id()), info.region.encode_to_vec());
        }
        for replaced in self.regions.put(info) {
            // A restart loads the saved regions without comparing their versions, so an old one
            // could replace a newer one until its leader reports again.
            self.outbox.forget(saved::region_key(replaced));
        }
        Ok(())
        // END SOLUTION
    }

    /// Orders the last region to split off the tail, unless it is the tail.
    fn cut_tail(&mut self, id: u64) {
        let Some(info) = self.regions.get(id) else { return };
        if info.region.end_key.is_empty() && !info.is_tail() {
            self.outbox.orders.push(split_order(info, vec![TAIL_START.to_vec().into()]));
        }
    }

    /// Returns true if the tail is a region of its own. Before that, clients get no regions:
    /// official clients scan in an endless loop if the last region with data has no end key.
    pub fn has_tail(&self) -> bool {
        self.regions.find(&TAIL_START).is_some_and(RegionInfo::is_tail)
    }

    /// Returns the region that contains a key.
    pub fn get_region(&self, request: &GetRegionRequest, now: Millis) -> GetRegionResponse {
        let found = self.check_map(request.header.as_ref()).and_then(|()| {
            let hole = || {
                let text = "the region with this key has not reported yet: try again".into();
                refusal(ErrorType::RegionNotFound, text)
            };
            self.regions.find(&request.region_key).map(Some).ok_or_else(hole)
        });
        self.region_answer(found, now)
    }

    /// Returns the region to the left of the one that contains the key. The first region has none,
    /// which is not an error.
    pub fn get_prev_region(&self, request: &GetRegionRequest, now: Millis) -> GetRegionResponse {
        let checked = self.check_map(request.header.as_ref());
        self.region_answer(checked.map(|()| self.regions.before(&request.region_key)), now)
    }

    /// Returns the region with this id.
    pub fn get_region_by_id(
        &self,
        request: &GetRegionByIdRequest,
        now: Millis,
    ) -> GetRegionResponse {
        let found = self.check_map(request.header.as_ref()).and_then(|()| {
            let id = request.region_id;
            self.regions.get(id).map(Some).ok_or_else(|| no_region(id))
        });
        self.region_answer(found, now)
    }

    /// Answers several lookups at once.
    pub fn query_region(&self, query: &QueryRegionRequest, now: Millis) -> QueryRegionResponse {
        standalone::pd::query_region(
            self.header(None).unwrap_or_default().cluster_id,
            query,
            |ask| self.get_region(ask, now),
            |ask| self.get_prev_region(ask, now),
            |ask| self.get_region_by_id(ask, now),
        )
    }

    /// Returns the regions that have keys in this range. The answer ends early if it would exceed
    /// gRPC's usual size limit for clients. The client then continues after the last region.
    pub fn scan_regions(&self, request: &ScanRegionsRequest, now: Millis) -> ScanRegionsResponse {
        let header =
            |error| ScanRegionsResponse { header: self.header(error), ..Default::default() };
        if let Err(error) = self.check_map(request.header.as_ref()) {
            return header(Some(error));
        }
        // A limit of 0 or less means no limit.
        let limit = usize::try_from(request.limit).ok().filter(|&limit| limit > 0);
        let found = self.regions.scan(&request.start_key, &request.end_key);
        let mut answer = header(None);
        let mut bytes = answer.encoded_len();
        for info in found.into_iter().take(limit.unwrap_or(usize::MAX)) {
            let leader = self.leader_of(info, now);
            let region = pdpb::Region {
                region: Some(info.region.clone()),
                leader,
                down_peers: info.down.clone(),
                pending_peers: info.pending.clone(),
            };
            // Older clients read only the first two fields, so the answer carries every region
            // twice.
            bytes += 2 * (region.encoded_len() + FRAMING);
            if bytes > CLIENT_MESSAGE_LEN && !answer.regions.is_empty() {
                break;
            }
            answer.region_metas.push(info.region.clone());
            answer.leaders.push(leader.unwrap_or_default());
            answer.regions.push(region);
        }
        answer
    }

    pub(super) fn check_map(&self, header: Option<&RequestHeader>) -> Result<(), Error> {
        self.check_open(header)?;
        if self.has_tail() {
            return Ok(());
        }
        let text = "the cluster is starting, its tail is not split off yet: try again".into();
        Err(refusal(ErrorType::NotBootstrapped, text))
    }

    fn region_answer(
        &self,
        found: Result<Option<&RegionInfo>, Error>,
        now: Millis,
    ) -> GetRegionResponse {
        let info = found.as_ref().ok().copied().flatten();
        let header = self.header(found.as_ref().err().cloned());
        let Some(info) = info else { return GetRegionResponse { header, ..Default::default() } };
        GetRegionResponse {
            header,
            region: Some(info.region.clone()),
            leader: self.leader_of(info, now),
            down_peers: info.down.clone(),
            pending_peers: info.pending.clone(),
        }
    }

    /// Returns the region's leader, or `None` if the leader's store is silent. A client that is
    /// sent to a dead store would only run into a timeout.
    fn leader_of(&self, info: &RegionInfo, now: Millis) -> Option<Peer> {
        let alive = |leader: &Peer| {
            let store = self.stores.get(&leader.store_id);
            store.is_some_and(|store| store.health(now, &self.config) == Health::Alive)
        };
        info.leader.filter(alive)
    }
}

/// Returns true if `new` is behind `old` in at least one of the two counters.
pub(super) fn is_older(new: RegionEpoch, old: RegionEpoch) -> bool {
    new.version < old.version || new.conf_ver < old.conf_ver
}

pub(super) fn no_region(id: u64) -> Error {
    refusal(ErrorType::RegionNotFound, format!("no region has the id {id}"))
}
