//! Requests from administrators and tools: changing settings, emptying stores, scattering regions,
//! and manual operators.

use prost::Message as _;
use proto::metapb::{self, StoreState};
use proto::pdpb::{
    Error, ErrorType, GetClusterConfigRequest, GetClusterConfigResponse, GetOperatorRequest,
    GetOperatorResponse, PutClusterConfigRequest, PutClusterConfigResponse, ScatterRegionRequest,
    ScatterRegionResponse,
};

use super::regions::no_region;
use super::stores::{tombstone, unknown};
use super::{Cluster, refusal};
use crate::scheduler::operator::Status;
use crate::scheduler::proposal::{Change, Kind, Proposal};
use crate::scheduler::{Millis, saved};

impl Cluster {
    /// Starts to empty a store: its peers move to other stores. When it has no peers left, it
    /// becomes a tombstone.
    ///
    /// # Errors
    /// The store is unknown, or is already a tombstone.
    pub fn remove_store(&mut self, store: u64) -> Result<(), Error> {
        self.set_state(store, StoreState::Offline)
    }

    /// Undoes [`Cluster::remove_store`], as long as the store is not a tombstone yet.
    ///
    /// # Errors
    /// The store is unknown, or is already a tombstone.
    pub fn restore_store(&mut self, store: u64) -> Result<(), Error> {
        self.set_state(store, StoreState::Up)
    }

    fn set_state(&mut self, store: u64, state: StoreState) -> Result<(), Error> {
        let info = self.stores.get_mut(&store).ok_or_else(|| unknown(store))?;
        if info.is_tombstone() {
            return Err(tombstone(store));
        }
        info.store.set_state(state);
        self.outbox.save(saved::store_key(store), info.store.encode_to_vec());
        Ok(())
    }

    /// Starts an operator that an administrator has asked for.
    ///
    /// # Errors
    /// A human-readable reason why the operator was refused.
    pub fn admin(
        &mut self,
        region: u64,
        changes: Vec<Change>,
        now: Millis,
    ) -> Result<(), &'static str> {
        for change in &changes {
            if let Change::Add { to } | Change::Move { to, .. } = change
                && let Some(info) = self.stores.get(to)
                && info.is_short_of_space()
            {
                return Err("that store's disk is almost full");
            }
        }
        self.propose(Proposal { region, kind: Kind::Admin, why: "admin", changes }, now)
    }

    /// Spreads regions over the stores. The answer has the percentage of regions that are in place
    /// or now have an operator that moves them.
    pub fn scatter_region(
        &mut self,
        request: &ScatterRegionRequest,
        now: Millis,
    ) -> ScatterRegionResponse {
        if let Err(error) = self.check_open(request.header.as_ref()) {
            return ScatterRegionResponse {
                header: self.header(Some(error)),
                ..Default::default()
            };
        }
        #[expect(deprecated, reason = "older clients still name their only region this way")]
        let single = [request.region_id];
        let regions =
            if request.regions_id.is_empty() { &single[..] } else { &request.regions_id[..] };
        let unknown = regions.iter().find(|&&id| self.regions.get(id).is_none());
        let mut started = 0;
        for &id in regions {
            let mut group = self.groups.remove(&request.group).unwrap_or_default();
            let influence = self.influence();
            let board = self.board(now, influence);
            let info = board.regions.get(id).filter(|info| board.is_movable(info));
            let proposal = info.map(|info| group.place(&board, info));
            self.groups.insert(request.group.clone(), group);
            started += match proposal {
                Some(proposal) if proposal.changes.is_empty() => 1,
                Some(proposal) => u64::from(self.propose(proposal, now).is_ok()),
                None => 0,
            };
        }
        let error = unknown.map(|&id| no_region(id));
        let finished_percentage = started * 100 / (regions.len() as u64);
        ScatterRegionResponse { header: self.header(error), finished_percentage }
    }

    /// Returns the running operator of a region, or the last one that ended.
    pub fn get_operator(&self, request: &GetOperatorRequest) -> GetOperatorResponse {
        let id = request.region_id;
        if let Err(error) = self.check_open(request.header.as_ref()) {
            return GetOperatorResponse { header: self.header(Some(error)), ..Default::default() };
        }
        let last = || self.operators.history().filter(|ended| ended.operator.region == id).last();
        let found = match self.operators.get(id) {
            Some(operator) => Some((operator, Status::Running)),
            None => last().map(|ended| (&ended.operator, ended.status)),
        };
        let Some((operator, status)) = found else {
            let text = format!("region {id} has no operator, and the history has none either");
            let header = self.header(Some(refusal(ErrorType::EntryNotFound, text)));
            return GetOperatorResponse { header, region_id: id, ..Default::default() };
        };
        GetOperatorResponse {
            header: self.header(None),
            region_id: id,
            desc: operator.why.as_bytes().to_vec().into(),
            status: status.into(),
            kind: operator.kind.name().as_bytes().to_vec().into(),
        }
    }

    /// Returns the settings that all stores share.
    pub fn get_cluster_config(
        &self,
        request: &GetClusterConfigRequest,
    ) -> GetClusterConfigResponse {
        let checked = self.check_open(request.header.as_ref());
        let max_peer_count = u32::try_from(self.config.max_replicas).unwrap_or(u32::MAX);
        let cluster = metapb::Cluster { id: self.id, max_peer_count };
        GetClusterConfigResponse {
            cluster: checked.is_ok().then_some(cluster),
            header: self.header(checked.err()),
        }
    }

    /// Sets the number of replicas, which must be odd.
    pub fn put_cluster_config(
        &mut self,
        request: &PutClusterConfigRequest,
    ) -> PutClusterConfigResponse {
        let done = self.check_open(request.header.as_ref()).and_then(|()| {
            let wanted = request.cluster.as_ref().map_or(0, |cluster| cluster.max_peer_count);
            if wanted.is_multiple_of(2) {
                let text = format!("max_peer_count is {wanted}, but it must be odd: use 3 or 5");
                return Err(refusal(ErrorType::InvalidValue, text));
            }
            self.config.max_replicas = wanted as usize;
            self.outbox.save(saved::MAX_REPLICAS.to_vec(), saved::number(wanted.into()));
            Ok(())
        });
        PutClusterConfigResponse { header: self.header(done.err()) }
    }
}
