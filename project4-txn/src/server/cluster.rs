//! A store of a cluster that also serves the transactional calls.

use std::path::PathBuf;
use std::sync::Arc;

use axum::Router;
use multiraft::process::AnyError;
use multiraft::raftstore::server::{Clients, Handles, Links, Served, Settings, StoreServer};
use standalone::latches::Latches;
use standalone::raw::RawApi;
use standalone::server::workarounds::Remote;
use standalone::server::{TikvService, task};

use super::availability::Availability;
use super::connections::Connections;
use super::detours::Detours;
use super::last_timestamp::LastTimestamp;
use super::leaderships::Leaderships;
use super::measured::{self, Measured};
use super::regions::Regions;
use super::remote_regions::AllRegions;
use super::tracked::Tracker;
use super::{TokioTimer, TxnService, Watch, deadlocks, gc, held, horizon};
use crate::{Concurrency, TimeStamp, TxnApi};

/// Starts a store of a cluster. It is project 3's store, with raw and transactional calls. `pages`
/// are served beside its status pages.
///
/// # Errors
/// The errors of [`StoreServer::start`].
pub async fn start_store(
    settings: &Settings,
    pages: impl FnOnce(Watch) -> Router,
) -> Result<StoreServer, AnyError> {
    let concurrency = Concurrency::in_cluster();
    let leaderships = Leaderships::new(concurrency.clone());
    let observer = Box::new(leaderships.clone());
    let (data, links) = (settings.data.clone(), settings.links.clone());
    let serve = |handles| serve(handles, data, links, concurrency, leaderships, pages);
    Box::pin(StoreServer::start(settings, vec![observer], serve)).await
}

/// Creates the services for all calls, over the replicated storage. `data` is the store's data
/// directory.
fn serve(
    handles: Handles,
    data: PathBuf,
    links: Links,
    concurrency: Concurrency,
    leaderships: Leaderships,
    pages: impl FnOnce(Watch) -> Router,
) -> Served<impl Clients> {
    let Handles { storage: replicated, inputs, pd, stop, store, stores, registry, clock } = handles;
    // With a scheduler, only its safe point counts, even before the store knows it.
    concurrency.learn_safe_point(TimeStamp::ZERO).expect("zero has passed");
    let tracker = Tracker::default();
    let storage = tracker.track(replicated.clone());
    let latches = Latches::new();
    let raw = RawApi::new(storage.clone(), latches.clone(), Arc::new(clock));
    let connections = Connections::new(store, stores, pd.clone(), links);
    let all = Detours::new(AllRegions { pd: pd.clone(), connections: connections.clone() });
    let txn = TxnApi::new(storage, latches.clone(), concurrency.clone(), Arc::new(TokioTimer))
        .with_other_regions(Arc::new(all.clone()));
    held::register(&registry, &concurrency, latches, txn.lock_waits().clone())
        .expect("a store's registry is its own");
    if !pd.is_raw_only() {
        tokio::spawn(task(leaderships.clone().synchronise(pd.clone(), stop.clone())));
        concurrency.set_oracle(pd.clone());
        let seen = LastTimestamp::load(data, store);
        tokio::spawn(task(horizon::follow(concurrency.clone(), pd.clone(), seen, stop.clone())));
        let (led, sweeper) = (leaderships.clone(), gc::Sweeper::new(txn.clone(), tracker.clone()));
        tokio::spawn(task(gc::collect(sweeper, concurrency, led, pd.clone(), stop.clone())));
        tokio::spawn(task(deadlocks::detect(
            txn.lock_waits().clone(),
            pd.clone(),
            store,
            stop.clone(),
        )));
    }
    let pages = pages(Watch {
        store_id: store,
        stop: stop.clone(),
        registry: registry.clone(),
        inputs: inputs.clone(),
        leaderships: leaderships.clone(),
        txn: txn.clone(),
        availability: Availability::new(replicated.clone()),
        last_lock_count: Arc::default(),
    });
    let raw = TikvService::new(raw).with_remote(Remote::new(pd.clone()));
    let regions = Regions { storage: replicated, inputs, pd, leaderships, all };
    let times = measured::register(&registry).expect("a store's registry is its own");
    let service = TxnService::new(raw, txn, stop.clone())
        .with_regions(regions)
        .with_tracker(tracker)
        .with_metric(times.clone());
    connections.serve_own_calls(service.clone(), stop);
    let clients = Measured { service: service.into_service(), call_seconds: times };
    Served { clients, pages }
}
