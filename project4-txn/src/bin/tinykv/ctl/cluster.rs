//! The commands that show and change regions.

use std::num::IntErrorKind;

use multiraft::raftstore::keys;
use proto::kvrpcpb::RawScanRequest;
use proto::metapb::{Peer, PeerRole, Region};
use proto::pdpb::GetRegionResponse;
use txn::mvcc::key;

use super::Session;
use crate::AnyError;
use crate::http;
use crate::show::{bytes, say, show};

/// The reason why raw keys may stay in one region, and the remedy.
pub(super) const UNSPLIT_RAW_KEYS_ADVICE: &str = "In a cluster with transactions, raw keys with \
     the same first eight bytes cannot be separated. Let them differ earlier, or copy them to a \
     cluster that was created with `tinykv scheduler --raw-only`";

impl Session {
    pub(super) async fn region(&self, wanted: Option<&str>, raw: bool) -> Result<(), AnyError> {
        let Some(wanted) = wanted else {
            for found in self.regions().await? {
                say(describe(&found))?;
            }
            return Ok(());
        };
        let found = match wanted.parse::<u64>() {
            Ok(id) if !raw => self.client.pd().region_by_id(id).await?,
            Err(why) if !raw && *why.kind() == IntErrorKind::PosOverflow => {
                return Err(
                    format!("no region has the id {wanted}: ids end at {}", u64::MAX).into()
                );
            }
            _ if raw || self.client.is_raw_only() => {
                self.client.pd().region_at(&bytes(wanted)?).await?
            }
            _ => self.client.pd().region_at(&keys::encode(&bytes(wanted)?)).await?,
        };
        if found.region.is_none() {
            return Err(self.unknown_region(wanted).await);
        }
        say(describe(&found))?;
        Ok(())
    }

    async fn unknown_region(&self, wanted: &str) -> AnyError {
        let known = self.client.pd().known_regions().await.unwrap_or_default();
        let ids: Vec<u64> = known.into_iter().filter_map(|r| Some(r.region?.id)).take(10).collect();
        format!("there is no region {wanted}: `region` alone shows all, such as {ids:?}").into()
    }

    /// Returns all regions, in order.
    async fn regions(&self) -> Result<Vec<GetRegionResponse>, AnyError> {
        let mut regions = Vec::new();
        let mut from = Vec::new();
        loop {
            let found = self.client.pd().region_at(&from).await?;
            let Some(region) = &found.region else {
                return Err("the scheduler knows no region yet: try again in a moment".into());
            };
            let next = region.end_key.to_vec();
            if !next.is_empty() && next <= from {
                return Err(format!(
                    "PD returned region {} with an end before its start",
                    region.id
                )
                .into());
            }
            from = next;
            regions.push(found);
            if from.is_empty() {
                return Ok(regions);
            }
        }
    }

    pub(super) async fn split(&self, at: Vec<u8>) -> Result<(), AnyError> {
        let remains = !self.client.is_raw_only() && self.has_raw_keys_before_boundary(&at).await;
        for region in self.client.split(&at).await? {
            say(describe(&GetRegionResponse { region: Some(region), ..Default::default() }))?;
        }
        if remains {
            say(format_args!(
                "raw keys from {} on stay in the left part. {UNSPLIT_RAW_KEYS_ADVICE}",
                show(&at)
            ))?;
        }
        Ok(())
    }

    /// Returns true if a raw key with the same first eight bytes follows `at`, but is before its
    /// encoding. A split at `at` then does not separate the raw keys there.
    async fn has_raw_keys_before_boundary(&self, at: &[u8]) -> bool {
        let (start_key, end_key) = (at.to_vec().into(), keys::encode(at).into());
        let scan =
            RawScanRequest { start_key, end_key, limit: 1, key_only: true, ..Default::default() };
        at.len() >= 8 && self.client.ask(at, scan).await.is_ok_and(|found| !found.kvs.is_empty())
    }

    pub(super) async fn plan(&self, what: &str, region: u64, store: u64) -> Result<(), AnyError> {
        let refused = |why: String| format!("{what} {region} {store} was not accepted: {why}");
        let pages = self.own_status().await.map_err(|why| refused(why.to_string()))?;
        // The scheduler would accept a peer on a store that does not exist.
        self.require_store(store).await.map_err(refused)?;
        let path = format!("/regions/{region}/{what}/{store}");
        let answer = match what {
            "remove-peer" => http::order_removal(pages, &path).await,
            _ => http::ask("POST", pages, &path, None).await,
        };
        let mut why = match answer {
            Ok(said) => return Ok(say(said)?),
            Err(why) => why.to_string(),
        };
        if self.client.pd().region_by_id(region).await?.region.is_none() {
            why = format!("{why}; {}", self.unknown_region(&region.to_string()).await);
        }
        Err(refused(why).into())
    }

    pub(super) async fn tso(&self) -> Result<(), AnyError> {
        let ts = self.client.timestamp().await?;
        say(format_args!(
            "{ts} ({} ms since 1970, counter {})",
            ts.physical(),
            ts.get() & ((1 << 18) - 1)
        ))?;
        Ok(())
    }
}

fn describe(found: &GetRegionResponse) -> String {
    let none = Region::default();
    let region = found.region.as_ref().unwrap_or(&none);
    let epoch = region.region_epoch.unwrap_or_default();
    let leader = found.leader.map_or(0, |peer| peer.store_id);
    let peer = |peer: &Peer| {
        let star = if peer.store_id == leader { " leads" } else { "" };
        let learns = if peer.role() == PeerRole::Learner { " learns" } else { "" };
        format!("{} on store {}{star}{learns}", peer.id, peer.store_id)
    };
    let peers: Vec<String> = region.peers.iter().map(peer).collect();
    format!(
        "region {}  [{}, {})  epoch {}:{}  peers {}",
        region.id,
        bound(&region.start_key, "start"),
        bound(&region.end_key, "end"),
        epoch.conf_ver,
        epoch.version,
        peers.join(", ")
    )
}

/// Returns the key that a region's bound encodes, or `none` if there is no bound.
fn bound(position: &[u8], none: &str) -> String {
    match position {
        [] => none.to_owned(),
        encoded => key::decode(encoded).map_or_else(|_| show(encoded), |(key, _)| show(&key)),
    }
}
