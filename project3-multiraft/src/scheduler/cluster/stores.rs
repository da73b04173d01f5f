//! Bootstrap, ids, timestamps and stores.

use prost::Message as _;
use proto::metapb::{self, StoreState};
use proto::pdpb::{
    AllocIdRequest, AllocIdResponse, BootstrapRequest, BootstrapResponse, Error, ErrorType,
    GetAllStoresRequest, GetAllStoresResponse, GetStoreRequest, GetStoreResponse,
    IsBootstrappedRequest, IsBootstrappedResponse, PutStoreRequest, PutStoreResponse,
    StoreHeartbeatRequest, StoreHeartbeatResponse, Timestamp, TsoRequest, TsoResponse,
};
use standalone::pd::Answer;

use super::{Cluster, refusal};
use crate::raftstore::keys::NO_TRANSACTIONS;
use crate::scheduler::region::RegionInfo;
use crate::scheduler::store::StoreInfo;
use crate::scheduler::{Millis, saved};

/// A warning is logged if the machine's clock goes back by more than this.
const CLOCK_STEP: Millis = 1_000;

impl Cluster {
    /// Bootstraps the cluster with its first store and a region that covers all keys. Exactly one
    /// caller succeeds. The others get ALREADY_BOOTSTRAPPED and join as further stores.
    pub fn bootstrap(&mut self, request: BootstrapRequest, now: Millis) -> BootstrapResponse {
        let done = self.check(request.header.as_ref()).and_then(|()| {
            let (store, region) =
                (request.store.unwrap_or_default(), request.region.unwrap_or_default());
            self.open_with(store, region, now)
        });
        BootstrapResponse { header: self.header(done.err()) }
    }

    fn open_with(
        &mut self,
        store: metapb::Store,
        region: metapb::Region,
        now: Millis,
    ) -> Result<(), Error> {
        if self.bootstrapped {
            let text = "another store has already bootstrapped this cluster".into();
            return Err(refusal(ErrorType::AlreadyBootstrapped, text));
        }
        let whole = region.start_key.is_empty() && region.end_key.is_empty();
        let [peer] = &region.peers[..] else {
            let text = format!("the first region must have one peer, not {}", region.peers.len());
            return Err(refusal(ErrorType::InvalidValue, text));
        };
        let named = store.id != 0 && region.id != 0 && peer.id != 0 && peer.store_id == store.id;
        if !whole || !named || region.region_epoch.is_none() {
            let text = "the first region must cover all keys, and have an epoch and one peer on the first \
                 store";
            return Err(refusal(ErrorType::InvalidValue, text.into()));
        }
        for id in [store.id, region.id, peer.id] {
            self.ids.skip(id, &mut self.outbox);
        }
        self.outbox.save(saved::BOOTSTRAPPED.to_vec(), saved::number(store.id));
        self.outbox.save(saved::store_key(store.id), store.encode_to_vec());
        self.outbox.save(saved::region_key(region.id), region.encode_to_vec());
        self.stores.insert(store.id, StoreInfo::new(store, now));
        self.regions.put(RegionInfo::unheard(region));
        self.bootstrapped = true;
        Ok(())
    }

    /// Returns whether a store has bootstrapped the cluster.
    pub fn is_bootstrapped(&self, request: &IsBootstrappedRequest) -> IsBootstrappedResponse {
        let header = self.header(self.check(request.header.as_ref()).err());
        IsBootstrappedResponse { header, bootstrapped: self.bootstrapped }
    }

    /// Allocates an id. Refuses while the scheduler waits for reports after a restart
    /// ([`Cluster::gives_ids`]).
    pub fn alloc_id(&mut self, request: &AllocIdRequest) -> AllocIdResponse {
        let checked = self.check(request.header.as_ref()).and_then(|()| self.check_ids());
        let id = if checked.is_ok() { self.ids.next(&mut self.outbox) } else { 0 };
        AllocIdResponse { header: self.header(checked.err()), id }
    }

    /// Allocates timestamps. `wall` is the machine's clock, in milliseconds since 1970, which may
    /// step backwards.
    ///
    /// # Errors
    /// An error ends the client's stream. The request is for another cluster, its count is not 1 to
    /// 262143, the cluster holds only raw keys, or the scheduler waits for reports after a restart
    /// ([`Cluster::gives_timestamps`]).
    pub fn tso(&mut self, request: &TsoRequest, wall: Millis) -> Result<TsoResponse, Error> {
        self.check(request.header.as_ref())?;
        if self.is_raw_only() {
            // A transaction must fail at its start. The official Rust client cannot decode these
            // regions, and would report a commit as successful without sending it.
            return Err(refusal(ErrorType::Unknown, NO_TRANSACTIONS.into()));
        }
        self.check_timestamps()?;
        if wall + CLOCK_STEP < self.wall {
            let behind_ms = self.wall - wall;
            tracing::warn!(
                behind_ms,
                "the clock was set back: timestamps go on at half speed until it has caught up"
            );
        }
        self.wall = wall;
        let timestamp = Some(self.timestamps(request.count, wall)?);
        Ok(TsoResponse { header: self.header(None), count: request.count, timestamp })
    }

    /// Returns the next `count` timestamps of [`Tso`](standalone::pd::Tso).
    ///
    /// No crash repeats a timestamp: before an answer leaves, the bound that `Tso` relies on is on
    /// disk, under `saved::TSO_BOUND`.
    ///
    /// # Errors
    /// `Tso` refuses the count (INVALID_VALUE).
    fn timestamps(&mut self, count: u32, wall: Millis) -> Result<Timestamp, Error> {
        // BEGIN SOLUTION 3C.tso
        loop {
            match self.tso.next(wall, count) {
                Answer::Send(timestamp) => return Ok(timestamp),
                Answer::SaveFirst(bound) => {
                    // Without the bound, a restart with a clock that was set back could repeat
                    // timestamps that no store has reported. `saved` may follow at once, because
                    // `save` holds the answer back until the write is on the disk.
                    self.outbox.save(saved::TSO_BOUND.to_vec(), saved::number(bound));
                    self.tso.saved(bound);
                }
                Answer::Refuse => {
                    let text = format!("cannot allocate {count} timestamps: ask for 1 to 262143");
                    return Err(refusal(ErrorType::InvalidValue, text));
                }
            }
        }
        // END SOLUTION
    }

    /// Registers a store. Each store calls this at every start.
    pub fn put_store(&mut self, request: PutStoreRequest, now: Millis) -> PutStoreResponse {
        let done = self.check_open(request.header.as_ref());
        let done = done.and_then(|()| {
            let store = request.store.unwrap_or_default();
            self.ids.skip(store.id, &mut self.outbox);
            self.heard(store.id, now);
            self.announce(store, now)
        });
        PutStoreResponse { header: self.header(done.err()) }
    }

    /// Works like [`Cluster::put_store`], unless the store's stamp (`last_heartbeat`) is later than
    /// `previous`. Then another process runs as this store (INCOMPATIBLE_VERSION).
    #[cfg(feature = "server")]
    pub(crate) fn put_store_after(
        &mut self,
        previous: i64,
        request: PutStoreRequest,
        now: Millis,
    ) -> PutStoreResponse {
        let id = request.store.as_ref().map_or(0, |store| store.id);
        let mut labels = request.store.iter().flat_map(|store| &store.labels);
        if self.is_raw_only()
            && !labels.any(|label| label.key == crate::raftstore::raw_splits::RAW_ONLY)
        {
            let text =
                format!("store {id} cannot split raw keys anywhere, which this cluster needs");
            return PutStoreResponse {
                header: self.header(Some(refusal(ErrorType::InvalidValue, text))),
            };
        }
        let is_later =
            |info: &StoreInfo| !info.is_tombstone() && info.store.last_heartbeat > previous;
        if !self.stores.get(&id).is_some_and(is_later) {
            if let Some(store) = &request.store
                && self.check_open(request.header.as_ref()).is_ok()
            {
                self.free_address(store, now);
            }
            return self.put_store(request, now);
        }
        let text = format!("another process has announced itself as store {id}");
        PutStoreResponse {
            header: self.header(Some(refusal(ErrorType::IncompatibleVersion, text))),
        }
    }

    /// Takes the address that a known store announces away from a silent store. So stores can swap
    /// their addresses. A new store gets no such help, because it may run on a lost store's machine.
    #[cfg(feature = "server")]
    fn free_address(&mut self, store: &metapb::Store, now: Millis) {
        /// The silence after which a store has missed two heartbeats.
        const SILENT: Millis = 5_000;
        /// An address that nothing can listen on. An empty one would mean that the store has no data.
        const NOWHERE: &str = "0.0.0.0:0";

        if self.stores.get(&store.id).is_none_or(StoreInfo::is_tombstone) {
            return;
        }
        for other in self.stores.values_mut().filter(|other| !other.is_tombstone()) {
            let is_in_the_way = other.id() != store.id && other.store.address == store.address;
            if is_in_the_way && now.saturating_sub(other.heard) > SILENT {
                tracing::info!(
                    from = other.id(),
                    to = store.id,
                    store.address,
                    "an address has moved"
                );
                other.store.address = NOWHERE.into();
                self.outbox.save(saved::store_key(other.id()), other.store.encode_to_vec());
            }
        }
    }

    /// Adds a store, or updates a known one. Afterwards the scheduler has the store as announced,
    /// also after a crash, and its silence counts from `now`.
    ///
    /// Only the scheduler decides a store's *state*, which is `Up` at first. A store that is being
    /// emptied does not know that. No announcement renews a store's budgets, either.
    ///
    /// # Errors
    /// - INVALID_VALUE: the id is 0.
    /// - STORE_TOMBSTONE: the store was removed for good.
    /// - DUPLICATED_ENTRY: another store has this address, and is not a tombstone. The scheduler
    ///   cannot know that the other store is gone, until an administrator removes it.
    fn announce(&mut self, store: metapb::Store, now: Millis) -> Result<(), Error> {
        // BEGIN SOLUTION 3C.announce
        let mut store = store;
        // The id 0 means "no store", and leaders refuse to add a peer there.
        if store.id == 0 {
            return Err(refusal(
                ErrorType::InvalidValue,
                "a store needs an id from AllocID".into(),
            ));
        }
        // Messages for two stores with one address would all reach one of them. But a store repeats
        // its own address at each start, and a new store may take over the machine of a tombstone.
        let twin = |other: &&StoreInfo| {
            !other.is_tombstone() && other.id() != store.id && other.store.address == store.address
        };
        if let Some(other) = self.stores.values().find(twin) {
            let text = format!("store {} already has the address {}", other.id(), store.address);
            return Err(refusal(ErrorType::DuplicatedEntry, text));
        }
        // Its peers have been replaced, so it must not start with its old copies. Its heartbeats
        // are refused, too.
        if self.stores.get(&store.id).is_some_and(StoreInfo::is_tombstone) {
            return Err(tombstone(store.id));
        }
        // A store that is being emptied announces itself as `Up`, and would be filled again. The
        // state is set before the save, or the same would happen after the scheduler's next
        // restart.
        let state = self.stores.get(&store.id).map_or(StoreState::Up, |known| known.store.state());
        store.set_state(state);
        self.outbox.save(saved::store_key(store.id), store.encode_to_vec());
        // A known store keeps its budgets, or each of its restarts would allow a new burst of
        // snapshots.
        let info =
            self.stores.entry(store.id).or_insert_with(|| StoreInfo::new(store.clone(), now));
        info.store = store;
        // Otherwise a store that has come back would count as lost until its first heartbeat, and
        // the checker would go on replacing its peers.
        info.heard = now;
        Ok(())
        // END SOLUTION
    }

    /// Handles a store's heartbeat. After a restart of the scheduler, the answer asks the store to
    /// report its peers.
    pub fn store_heartbeat(
        &mut self,
        request: StoreHeartbeatRequest,
        now: Millis,
    ) -> StoreHeartbeatResponse {
        let done = self.check_open(request.header.as_ref()).and_then(|()| {
            let stats = request.stats.unwrap_or_default();
            let store = stats.store_id;
            self.ids.skip(store, &mut self.outbox);
            self.heard(store, now);
            let info =
                self.stores.get_mut(&stats.store_id).ok_or_else(|| unknown(stats.store_id))?;
            if info.is_tombstone() {
                return Err(tombstone(info.id()));
            }
            (info.heard, info.stats) = (now, Some(stats));
            let plan = self.take_report(store, request.store_report.as_ref());
            self.end_wait(now);
            Ok(plan)
        });
        let header = self.header(done.as_ref().err().cloned());
        let recovery_plan = done.ok().flatten();
        StoreHeartbeatResponse { header, recovery_plan, ..Default::default() }
    }

    /// Returns a store and its last report.
    pub fn get_store(&self, request: &GetStoreRequest) -> GetStoreResponse {
        let found = self.check_open(request.header.as_ref()).and_then(|()| {
            self.stores.get(&request.store_id).ok_or_else(|| unknown(request.store_id))
        });
        GetStoreResponse {
            header: self.header(found.as_ref().err().cloned()),
            store: found.as_ref().ok().map(|info| info.store.clone()),
            stats: found.ok().and_then(|info| info.stats.clone()),
        }
    }

    /// Returns all stores. The request decides whether tombstones are included.
    pub fn get_all_stores(&self, request: &GetAllStoresRequest) -> GetAllStoresResponse {
        let checked = self.check_open(request.header.as_ref());
        let wanted = |info: &&StoreInfo| !(request.exclude_tombstone_stores && info.is_tombstone());
        let stores = match checked {
            Ok(()) => self.stores.values().filter(wanted).map(|info| info.store.clone()).collect(),
            Err(_) => Vec::new(),
        };
        GetAllStoresResponse { header: self.header(checked.err()), stores }
    }
}

pub(super) fn unknown(store: u64) -> Error {
    refusal(ErrorType::Unknown, format!("no store has the id {store}"))
}

pub(super) fn tombstone(store: u64) -> Error {
    let text =
        format!("store {store} was removed for good: start it again with an empty directory");
    refusal(ErrorType::StoreTombstone, text)
}
