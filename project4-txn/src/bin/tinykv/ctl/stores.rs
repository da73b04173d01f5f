//! The commands that list and remove stores: `store`, `remove-store` and `keep-store`.

use proto::metapb::{Peer, StoreState};
use txn::server::unknown_store;

use super::Session;
use super::observe::{Condition, Observed, peers, shortage};
use crate::AnyError;
use crate::http;
use crate::show::say;

impl Session {
    pub(super) async fn stores(&self) -> Result<(), AnyError> {
        let regions = self.client.pd().known_regions().await?;
        for Observed { store, condition, .. } in self.observe().await? {
            let here = |peer: &&Peer| peer.store_id == store.id;
            let peers = regions.iter().flat_map(peers).filter(here).count();
            let leaders = regions.iter().filter_map(|region| region.leader.as_ref());
            let leads =
                if condition == Condition::Works { leaders.filter(here).count() } else { 0 };
            let (state, note) = match (store.state(), condition) {
                (StoreState::Up, Condition::Silent(_)) => ("Down", "  (does not answer)"),
                (StoreState::Up, Condition::Stuck) => {
                    ("Stuck", "  (its disk does not finish a commit)")
                }
                (StoreState::Offline, Condition::Silent(_)) => {
                    ("Offline", "  (being removed, does not answer)")
                }
                (StoreState::Offline, _) => ("Offline", "  (being removed)"),
                (state, _) => (state.as_str_name(), ""),
            };
            say(format_args!(
                "store {}  {}  {state}  regions {peers}, leads {leads}{note}",
                store.id, store.address
            ))?;
        }
        Ok(())
    }

    /// Refuses an unknown id with the list of stores.
    pub(super) async fn require_store(&self, id: u64) -> Result<(), String> {
        let stores = self.client.pd().stores().await?;
        let live = stores.iter().filter(|store| store.state() != StoreState::Tombstone);
        let is_known = stores.iter().any(|store| store.id == id);
        if is_known { Ok(()) } else { Err(unknown_store(id, live.map(|store| store.id))) }
    }

    pub(super) async fn remove_store(&self, store: u64) -> Result<(), AnyError> {
        self.change_store(store, "remove").await?;
        say(format_args!(
            "store {store} is being removed: wait until `tinykv ctl store` shows it as Tombstone"
        ))?;
        if let Some(line) = shortage(&self.observe().await?, self.client.pd().replicas().await?) {
            say(format_args!("the removal cannot finish yet, because {line}"))?;
        }
        Ok(())
    }

    pub(super) async fn keep_store(&self, store: u64) -> Result<(), AnyError> {
        self.change_store(store, "restore").await?;
        Ok(say(format_args!("store {store} stays in the cluster"))?)
    }

    async fn change_store(&self, store: u64, route: &str) -> Result<(), AnyError> {
        let pages = self.own_status().await?;
        self.require_store(store).await?;
        let path = format!("/stores/{store}/{route}");
        let asked = match route {
            "remove" => http::order_removal(pages, &path).await,
            _ => http::ask("POST", pages, &path, None).await,
        };
        asked.map(drop).map_err(|why| format!("{why}. `tinykv ctl store` shows all stores").into())
    }
}
