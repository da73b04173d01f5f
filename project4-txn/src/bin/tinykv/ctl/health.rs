//! `tinykv ctl health`: whether the cluster serves all keys, and what needs attention.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use multiraft::raftstore::server::{WAY_OUT, WAY_OUT_OF_OVERLOAD, way_out_when_full};
use proto::kvrpcpb::{RawGetRequest, RawScanRequest};
use proto::metapb::{Peer, PeerRole, Region, StoreState};
use proto::pdpb;
use standalone::keys::TAIL_START;
use tokio::time::{Instant, sleep, timeout};
use txn::server::ANSWER_TIMEOUT;

use super::Session;
use super::cluster::UNSPLIT_RAW_KEYS_ADVICE;
use super::observe::{Condition, Observed, peers, shortage};
use crate::AnyError;
use crate::show::say;

/// The time in which a leader reports its region twice, and the pause between two looks at that.
const TWO_REPORTS_DELAY: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The maximum number of regions that are read at a time.
const MAX_CONCURRENT_READS: usize = 256;

/// The maximum number of region ids in one line.
const MAX_LISTED_REGIONS: usize = 10;

/// The result of `health` for a cluster that answers all reads but needs attention.
#[derive(Debug, thiserror::Error)]
pub enum Degraded {
    #[error("degraded: all keys are served, but the cluster needs attention")]
    Serves,
    #[error("degraded: all keys can be read, but some take no writes")]
    RefusesWrites,
}

impl Degraded {
    /// The exit code for a degraded cluster. An invalid command line exits with 2, and any other
    /// error with 1.
    pub const EXIT_CODE: u8 = 3;
}

impl Session {
    pub(super) async fn health(&self) -> Result<(), AnyError> {
        let stores = self.observe().await?;
        let regions = self.client.pd().known_regions().await?;
        let replicas = self.client.pd().replicas().await?;
        let mut warnings: Vec<String> = stores.iter().filter_map(warning).collect();
        warnings.extend(stores.iter().filter(|seen| seen.works()).filter_map(space_warning));
        let refusing = refusing_writes(&regions, &stores);
        warnings.extend(list("regions whose leader takes no new values", &refusing));
        let short = self.lacking_copies(&regions, &stores, replicas).await?;
        let blocked = without_majority(&regions, &stores, &short);
        warnings.extend(list(
            "regions that take no writes, because too few copies have space",
            &blocked,
        ));
        warnings
            .extend(list(&format!("regions with fewer than {replicas} working copies"), &short));
        warnings.extend(shortage(&stores, replicas));
        warnings.extend(self.broken_links(&stores).await?);
        warnings.extend(self.scheduler_warnings().await?);
        let (outages, expiring) = tokio::join!(self.outages(&regions), self.expiring(&stores));
        let notes = self.notes(&stores).await?;
        for line in notes.iter().chain(&expiring).chain(&warnings).chain(&outages) {
            // A closed pipe must not replace the verdict.
            let _ = say(line);
        }
        if !outages.is_empty() {
            let next = if stores.is_empty() || stores.iter().any(Observed::is_down) {
                "start all stores, and check again in a few seconds"
            } else {
                "all stores are running. Check again in a few seconds, then read their logs"
            };
            return Err(format!("unavailable: {next}").into());
        }
        if !warnings.is_empty() {
            let takes_writes = refusing.is_empty() && blocked.is_empty();
            let how = if takes_writes { Degraded::Serves } else { Degraded::RefusesWrites };
            return Err(how.into());
        }
        let up = stores.iter().filter(|store| store.works()).count();
        Ok(say(format_args!("healthy: stores {up}, regions {}, copies {replicas}", regions.len()))?)
    }

    /// Returns the regions with too few working copies.
    ///
    /// After a split or an election, the leader's first report lists all followers as pending,
    /// because none has answered yet. So a pending peer is missing only if the next report agrees.
    async fn lacking_copies(
        &self,
        regions: &[pdpb::Region],
        stores: &[Observed],
        replicas: usize,
    ) -> Result<Vec<u64>, AnyError> {
        let id = |found: &pdpb::Region| found.region.as_ref().map_or(0, |region| region.id);
        let lacks = |found: &pdpb::Region| copies(found, stores) < replicas;
        let may_recover = |found: &pdpb::Region| {
            !lacks(&pdpb::Region { pending_peers: Vec::new(), ..found.clone() })
        };
        let mut lacking: Vec<_> = regions.iter().filter(|found| lacks(found)).cloned().collect();
        let deadline = Instant::now() + TWO_REPORTS_DELAY;
        while lacking.iter().any(may_recover) && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
            let ids: BTreeSet<u64> = lacking.iter().map(id).collect();
            lacking = self.client.pd().known_regions().await?;
            lacking.retain(|found| ids.contains(&id(found)) && lacks(found));
        }
        Ok(lacking.iter().map(id).collect())
    }

    /// Returns a line for each link between working stores that is cut or too slow. A store that has
    /// just started gets the time for two reports, because the last ones may be from before.
    async fn broken_links(&self, stores: &[Observed]) -> Result<Vec<String>, AnyError> {
        let working = stores.iter().filter(|seen| seen.works());
        let working: BTreeSet<u64> = working.map(|seen| seen.store.id).collect();
        let deadline = Instant::now() + TWO_REPORTS_DELAY;
        loop {
            let mut lines = Vec::new();
            for &id in &working {
                lines.extend(link_warning(&self.client.pd().stats(id).await?, &working));
            }
            if lines.is_empty() || Instant::now() >= deadline {
                return Ok(lines);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns a line for each store that is near its reserve of disk space, is overloaded, has a
    /// wrong clock, or has a region that cannot split. None of these is a failure.
    async fn notes(&self, stores: &[Observed]) -> Result<Vec<String>, AnyError> {
        let mut lines = Vec::new();
        for seen in stores.iter().filter(|seen| seen.works()) {
            let stats = self.client.pd().stats(seen.store.id).await?;
            let is_near_reserve = stats.capacity > 0 && stats.available / 2 < stats.reserve;
            if is_near_reserve && !stats.is_short_of_space {
                let (id, left, reserve) =
                    (seen.store.id, stats.available >> 20, stats.reserve >> 20);
                lines.push(format!(
                    "warning: store {id} has {left} MiB left on its disk, and refuses new values below {reserve} MiB: {WAY_OUT}"
                ));
            }
            if stats.is_overloaded {
                let (id, regions) = (seen.store.id, stats.region_count);
                lines.push(format!(
                    "warning: store {id} is overloaded by its {regions} regions, so its elections are slow: {WAY_OUT_OF_OVERLOAD}"
                ));
            }
            if stats.clock_error_seconds != 0 {
                let (id, seconds) = (seen.store.id, stats.clock_error_seconds.unsigned_abs());
                let way = if stats.clock_error_seconds > 0 { "ahead of" } else { "behind" };
                lines.push(format!(
                    "warning: the clock of store {id} is {seconds} s {way} the other stores' clocks, so it uses theirs: set it"
                ));
            }
            let region = stats.unsplittable_region;
            if region != 0 {
                let limit = self.remedy(region).await?;
                let why = "is too large, but all its data has one key or one prefix";
                lines.push(format!("note: region {region} {why}. {limit}").trim_end().to_owned());
            }
        }
        Ok(lines)
    }

    /// Returns the advice for a region that cannot split, which depends on its kind of keys.
    async fn remedy(&self, region: u64) -> Result<String, AnyError> {
        const GC_ADVICE: &str = "`tinykv ctl gc --life-time 10m` deletes the old versions of a key";
        if self.client.is_raw_only() {
            return Ok(String::new());
        }
        let Region { start_key, end_key, .. } =
            self.client.pd().region_by_id(region).await?.region.unwrap_or_default();
        let at = start_key.clone();
        let scan = RawScanRequest { start_key, end_key, limit: 1, ..Default::default() };
        Ok(match timeout(ANSWER_TIMEOUT, self.client.ask(&at, scan)).await {
            Ok(Ok(raw)) if raw.kvs.is_empty() => GC_ADVICE.into(),
            _ => format!("{UNSPLIT_RAW_KEYS_ADVICE}. {GC_ADVICE}"),
        })
    }

    /// Returns a line for each server whose certificate is near its end.
    async fn expiring(&self, stores: &[Observed]) -> Vec<String> {
        let members = self.client.pd().members().await.unwrap_or_default().members;
        let members =
            members.iter().filter_map(|m| m.client_urls.first()?.strip_prefix("https://"));
        let stores = stores.iter().filter(|seen| seen.is_up()).map(|seen| &seen.store.address[..]);
        let servers = members.map(|at| ("scheduler", at)).chain(stores.map(|at| ("store", at)));
        let lines = servers.map(async |(kind, at)| {
            Some(format!("warning: {kind} at {at}: {}", self.check(at).await.ok()??))
        });
        join_all(lines).await.into_iter().flatten().collect()
    }

    /// Returns a line for each reason why requests of clients would fail now.
    async fn outages(&self, regions: &[pdpb::Region]) -> Vec<String> {
        let regions: Vec<&Region> = regions.iter().filter_map(|r| r.region.as_ref()).collect();
        let mut lines = Vec::new();
        let bound: &[u8] = &[];
        let starts = regions.iter().map(|region| &region.start_key[..]).chain([bound]);
        let ends = [bound].into_iter().chain(regions.iter().map(|region| &region.end_key[..]));
        if regions.is_empty() || !starts.eq(ends) {
            lines.push("some regions have not reported to the scheduler".to_owned());
        }
        let mut silent = Vec::new();
        for batch in regions.chunks(MAX_CONCURRENT_READS) {
            let served = join_all(batch.iter().map(|region| self.serves(region))).await;
            silent.extend(batch.iter().zip(served).filter(|(_, ok)| !ok).map(|(r, _)| r.id));
        }
        lines.extend(list("regions that do not answer a read", &silent));
        if !self.client.is_raw_only()
            && !matches!(timeout(ANSWER_TIMEOUT, self.client.timestamp()).await, Ok(Ok(_)))
        {
            lines.push("the scheduler hands out no timestamps: see its log".to_owned());
        }
        lines
    }

    /// Returns true if the region answers a read, or is the tail, which has no keys.
    async fn serves(&self, region: &Region) -> bool {
        let key = [&region.start_key[..], &[0]].concat();
        let read = RawGetRequest { key: key.clone().into(), ..Default::default() };
        region.start_key[..] == TAIL_START[..]
            || matches!(timeout(ANSWER_TIMEOUT, self.client.ask(&key, read)).await, Ok(Ok(_)))
    }
}

/// Counts the voters of a region that follow their leader, on stores that work.
fn copies(region: &pdpb::Region, stores: &[Observed]) -> usize {
    let works = |peer: &&Peer| {
        peer.role() != PeerRole::Learner
            && stores.iter().any(|seen| seen.works() && seen.store.id == peer.store_id)
            && !region.pending_peers.contains(peer)
            && !region.down_peers.iter().any(|down| down.peer == Some(**peer))
    };
    peers(region).iter().filter(works).count()
}

/// Returns the regions with keys whose leader is short of space.
fn refusing_writes(regions: &[pdpb::Region], stores: &[Observed]) -> Vec<u64> {
    let is_short = |id| stores.iter().any(|seen| seen.store.id == id && seen.is_short_of_space());
    let led = regions.iter().filter(|found| found.leader.is_some_and(|it| is_short(it.store_id)));
    let led = led.filter_map(|found| found.region.as_ref());
    led.filter(|region| region.start_key[..] != TAIL_START[..]).map(|region| region.id).collect()
}

/// Returns the regions with keys in which a lack of space leaves no majority that can store an
/// entry. `lacking` has the regions whose pending peers are really behind.
fn without_majority(regions: &[pdpb::Region], stores: &[Observed], lacking: &[u64]) -> Vec<u64> {
    let is_blocked = |found: &pdpb::Region, region: &Region| {
        let (mut voters, mut able, mut lacks_space) = (0, 0, false);
        for peer in region.peers.iter().filter(|peer| peer.role() != PeerRole::Learner) {
            voters += 1;
            let is_its_store = |seen: &&Observed| seen.store.id == peer.store_id && seen.works();
            let Some(store) = stores.iter().find(is_its_store) else { continue };
            // A short store may have no room for the snapshot that it needs.
            let is_behind = lacking.contains(&region.id) && found.pending_peers.contains(peer);
            if store.is_full() || (store.is_short_of_space() && is_behind) {
                lacks_space = true;
            } else {
                able += 1;
            }
        }
        lacks_space && 2 * able <= voters
    };
    let all = regions.iter().filter_map(|found| Some((found, found.region.as_ref()?)));
    let with_keys = all.filter(|(_, region)| region.start_key[..] != TAIL_START[..]);
    with_keys.filter(|(found, region)| is_blocked(found, region)).map(|(_, r)| r.id).collect()
}

/// Returns a line if a store reports a problem with another one that is `working`.
fn link_warning(stats: &pdpb::StoreStats, working: &BTreeSet<u64>) -> Option<String> {
    let pdpb::StoreStats { store_id, unreached_store, lagging_store, .. } = stats;
    if working.contains(unreached_store) {
        return Some(format!(
            "store {store_id} cannot reach store {unreached_store}: check the network between \
             them. The log of store {store_id} has the reason"
        ));
    }
    working.contains(lagging_store).then(|| {
        format!(
            "store {lagging_store} stays behind its leaders on store {store_id}: check the network \
             between them, and the disk of store {lagging_store}"
        )
    })
}

/// Returns a line for a store that is short of space.
fn space_warning(seen: &Observed) -> Option<String> {
    let (id, mib) = (seen.store.id, seen.free_bytes_if_short? >> 20);
    Some(if seen.is_full() {
        let way_out = way_out_when_full(id);
        format!("store {id} has no space left on its disk, and takes no writes: {way_out}")
    } else {
        format!(
            "store {id} has only {mib} MiB left on its disk, and takes no new values: {WAY_OUT}"
        )
    })
}

fn warning(Observed { store, condition, .. }: &Observed) -> Option<String> {
    let (id, address) = (store.id, &store.address);
    match (store.state(), condition) {
        (StoreState::Up, Condition::Silent(why)) => Some(format!(
            "store {id} at {address} does not answer ({why}): start it, or see its log. Only if its \
             data is lost, run `tinykv ctl remove-store {id}`"
        )),
        (StoreState::Up, Condition::Stuck) => Some(format!(
            "store {id} at {address} is stuck: its disk does not finish a commit. Check that disk"
        )),
        (StoreState::Offline, Condition::Silent(why)) => Some(format!(
            "store {id} at {address} is being removed, and does not answer ({why}): keep its \
             directory until it is a tombstone, and start it if regions do not answer"
        )),
        (StoreState::Offline, _) => Some(format!("store {id} at {address} is being removed")),
        (StoreState::Up, Condition::Works) | (StoreState::Tombstone, _) => None,
    }
}

/// Returns a line with the number of regions and the first ids, unless there are none.
fn list(title: &str, ids: &[u64]) -> Option<String> {
    let first = &ids[..ids.len().min(MAX_LISTED_REGIONS)];
    (!ids.is_empty()).then(|| format!("{title}: {}, such as {first:?}", ids.len()))
}
