//! The region check in front of a storage that has no regions.

use std::sync::Arc;

use proto::errorpb::{self, EpochNotMatch, KeyNotInRegion, RegionNotFound};
use proto::kvrpcpb::Context;
use proto::metapb::Region;

use crate::engine::{CfName, Direction};
use crate::fields::{check_context, check_store};
use crate::keys::{self, KeyRange, RAW_PREFIX};
use crate::storage::{DynCursor, StorageReader};
use crate::{Error, Modify, Result, Storage};

/// The region for requests that do not name one (id 0). They come from clients that do not use PD,
/// and have the store's address from their configuration.
const DEFAULT_REGION_ID: u64 = 1;

/// A [`Storage`] that checks the context of each request. It serves a request only for a region
/// that exists, at that region's epoch, and within the region's range.
///
/// - Keys outside the region are refused, because the client's region cache is wrong.
/// - A scan or a deletion of a range must start in the region, and is cut at the region's far end.
///   A client sends the bounds of its whole scan to each region in turn.
/// - A refused batch has no effect: all keys are checked before the inner storage sees any.
///
/// The regions never change here, so a check before the write is enough. In a cluster, a region may
/// be split between the check and the write. There the check moves to the place that decides the
/// order of writes.
pub struct SoloRegions<S> {
    inner: Arc<S>,
    regions: Vec<Region>,
    /// The cluster's id, or 0 if requests for any cluster are served.
    cluster_id: u64,
}

impl<S: Storage> SoloRegions<S> {
    /// Creates a storage that checks each request against `regions` and passes it to `storage`.
    pub fn new(storage: Arc<S>, regions: Vec<Region>) -> Self {
        SoloRegions { inner: storage, regions, cluster_id: 0 }
    }

    /// Refuses requests that name another cluster.
    #[must_use]
    pub fn in_cluster(self, cluster: u64) -> Self {
        SoloRegions { cluster_id: cluster, ..self }
    }

    /// Returns the region that a request is for, or a region error.
    fn region_of(&self, context: &Context) -> Result<&Region> {
        check_context(context, self.cluster_id)?;
        // Every region has one peer, which is on this store.
        let own = self.regions.first().and_then(|region| region.peers.first());
        check_store(context, own.map_or(0, |peer| peer.store_id))?;
        let id = if context.region_id == 0 { DEFAULT_REGION_ID } else { context.region_id };
        let Some(region) = self.regions.iter().find(|region| region.id == id) else {
            return Err(region_error(
                format!("region {id} is not on this store: ask PD again"),
                |error| error.region_not_found = Some(RegionNotFound { region_id: id }),
            ));
        };
        if context.region_id != 0 && context.region_epoch != region.region_epoch {
            // Send all regions. After an empty list, a client would retry without a pause.
            return Err(region_error(
                format!("region {id} has another epoch: ask PD again"),
                |error| {
                    let current_regions = self.regions.clone();
                    error.epoch_not_match = Some(EpochNotMatch { current_regions });
                },
            ));
        }
        Ok(region)
    }
}

impl<S: Storage> Storage for SoloRegions<S> {
    type Reader = RegionReader<S::Reader>;

    async fn write(&self, context: &Context, mut batch: Vec<Modify>) -> Result<()> {
        let region = self.region_of(context)?;
        for modify in &mut batch {
            match modify {
                Modify::Put { key, .. } | Modify::Delete { key, .. } => check_key(region, key)?,
                Modify::DeleteRange { range, .. } => {
                    check_start(region, range, Direction::Forward)?;
                    *range = clamp(region, range);
                }
            }
        }
        // Do not pass the context on. The inner storage has no regions, and it merges only writes
        // with equal contexts.
        self.inner.write(&Context::default(), batch).await
    }

    async fn reader(&self, context: &Context) -> Result<RegionReader<S::Reader>> {
        let region = self.region_of(context)?.clone();
        let reader = self.inner.reader(&Context::default()).await?;
        Ok(RegionReader { reader, region })
    }
}

/// A reader that is limited to one region.
pub struct RegionReader<R> {
    reader: R,
    region: Region,
}

impl<R: StorageReader> StorageReader for RegionReader<R> {
    fn get_cf(&self, cf: CfName, key: &[u8]) -> Result<Option<Vec<u8>>> {
        check_key(&self.region, key)?;
        self.reader.get_cf(cf, key)
    }

    fn iter_cf(&self, cf: CfName, range: KeyRange, direction: Direction) -> Result<DynCursor> {
        self.reader.iter_cf(cf, clamp(&self.region, &range), direction)
    }

    fn check_start(&self, range: &KeyRange, direction: Direction) -> Result<()> {
        check_start(&self.region, range, direction)
    }

    fn term(&self) -> u64 {
        self.reader.term()
    }
}

/// Returns the engine keys of the region that have the same prefix letter as `key`. Each letter has
/// its own key space, and the region covers the same part of each.
fn span(region: &Region, key: &[u8]) -> KeyRange {
    let mut span = keys::raw_range(&region.start_key, &region.end_key);
    let letter = key.first().copied().unwrap_or(RAW_PREFIX);
    span.start[0] = letter;
    // If the region has no end, the range ends after the last key with this letter.
    span.end[0] = if region.end_key.is_empty() { letter.saturating_add(1) } else { letter };
    span
}

fn check_key(region: &Region, key: &[u8]) -> Result<()> {
    if span(region, key).contains(key) {
        return Ok(());
    }
    Err(not_in_region(region, key))
}

fn check_start(region: &Region, range: &KeyRange, direction: Direction) -> Result<()> {
    if span(region, &range.start).has_start_of(range, direction) {
        return Ok(());
    }
    let begin = match direction {
        Direction::Forward => &range.start,
        Direction::Reverse => &range.end,
    };
    Err(not_in_region(region, begin))
}

fn not_in_region(region: &Region, key: &[u8]) -> Error {
    let outside = KeyNotInRegion {
        key: keys::user_key(key).to_vec().into(),
        region_id: region.id,
        start_key: region.start_key.clone(),
        end_key: region.end_key.clone(),
    };
    region_error(format!("the key is not in region {}: ask PD again", region.id), |error| {
        error.key_not_in_region = Some(outside);
    })
}

/// Returns the part of `range` that is in the region.
fn clamp(region: &Region, range: &KeyRange) -> KeyRange {
    let span = span(region, &range.start);
    KeyRange { start: span.start.max(range.start.clone()), end: span.end.min(range.end.clone()) }
}

fn region_error(message: String, fill: impl FnOnce(&mut errorpb::Error)) -> Error {
    let mut error = errorpb::Error { message, ..Default::default() };
    fill(&mut error);
    Error::Region(Box::new(error))
}
