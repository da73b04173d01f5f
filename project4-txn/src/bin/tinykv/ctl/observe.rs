//! Asks the stores themselves how they are.
//!
//! A store's state in PD does not reflect its health, and PD is slow to notice a dead store or
//! leader. So the commands call the stores, as a client would.

use futures_util::future::join_all;
use proto::health::HealthCheckRequest;
use proto::health::health_client::HealthClient;
use proto::metapb::{Peer, Store, StoreState};
use proto::pdpb;
use standalone::server::{expiry, with_causes};
use tokio::time::timeout;
use txn::server::ANSWER_TIMEOUT;

use super::Session;
use crate::AnyError;

/// The result of a call to a store.
#[derive(PartialEq)]
pub(super) enum Condition {
    Works,
    /// It answers, but has reported that a commit does not end.
    Stuck,
    /// It does not answer, for this reason.
    Silent(String),
}

/// A store as PD lists it, and its condition.
pub(super) struct Observed {
    pub(super) store: Store,
    pub(super) condition: Condition,
    /// The free space in bytes, if the store is short of it.
    pub(super) free_bytes_if_short: Option<u64>,
}

impl Observed {
    pub(super) fn works(&self) -> bool {
        self.condition == Condition::Works
    }

    pub(super) fn is_short_of_space(&self) -> bool {
        self.free_bytes_if_short.is_some()
    }

    /// Returns true if the store takes no writes, not even as a follower. It then reports no space.
    pub(super) fn is_full(&self) -> bool {
        self.free_bytes_if_short == Some(0)
    }

    /// Returns true if the store does not answer, although regions may still need it.
    pub(super) fn is_down(&self) -> bool {
        self.store.state() != StoreState::Tombstone
            && matches!(self.condition, Condition::Silent(_))
    }

    /// Returns true if the store runs and is not being removed.
    pub(super) fn is_up(&self) -> bool {
        self.store.state() == StoreState::Up && !matches!(self.condition, Condition::Silent(_))
    }
}

impl Session {
    /// Calls all stores that are not removed.
    pub(super) async fn observe(&self) -> Result<Vec<Observed>, AnyError> {
        let calls = self.client.pd().stores().await?.into_iter().map(async |store| {
            let (condition, free_bytes_if_short) = if let Err(why) = self.call(&store).await {
                (Condition::Silent(why), None)
            } else {
                let stats = self.client.pd().stats(store.id).await?;
                let condition = if stats.is_busy { Condition::Stuck } else { Condition::Works };
                (condition, stats.is_short_of_space.then_some(stats.available))
            };
            Ok(Observed { store, condition, free_bytes_if_short })
        });
        join_all(calls).await.into_iter().collect()
    }

    /// Calls a store. Returns the reason if it does not answer.
    async fn call(&self, store: &Store) -> Result<(), String> {
        if store.state() == StoreState::Tombstone {
            return Err("it was removed".into());
        }
        self.ping(&store.address).await
    }

    /// Calls a server. Returns the reason if it does not answer.
    pub(super) async fn ping(&self, address: &str) -> Result<(), String> {
        self.check(address).await.map(drop)
    }

    /// Works like [`Session::ping`], and returns the server's warning about its certificate.
    pub(super) async fn check(&self, address: &str) -> Result<Option<String>, String> {
        let endpoint = self.client.pd().line().endpoint(address);
        let mut client = HealthClient::new(endpoint.map_err(|e| with_causes(&e))?.connect_lazy());
        let answer = timeout(ANSWER_TIMEOUT, client.check(HealthCheckRequest::default())).await;
        let answer = answer.map_err(|_| format!("waited for {} s", ANSWER_TIMEOUT.as_secs()))?;
        let answer = answer.map_err(|status| with_causes(&status))?;
        Ok(answer
            .metadata()
            .get(expiry::METADATA)
            .and_then(|text| Some(text.to_str().ok()?.into())))
    }
}

pub(super) fn peers(found: &pdpb::Region) -> &[Peer] {
    found.region.as_ref().map_or(&[], |region| &region.peers)
}

/// Returns a line if there are too few stores for all copies of a region.
pub(super) fn shortage(stores: &[Observed], replicas: usize) -> Option<String> {
    let up = stores.iter().filter(|seen| seen.is_up()).count();
    (up < replicas).then(|| {
        format!("only {up} of {replicas} necessary stores are up: start one with `tinykv store`")
    })
}
