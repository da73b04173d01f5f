//! Scans and batch gets that hand over their pairs in portions.
//!
//! The server uses these instead of the plain handlers, so that a large answer never exists as a
//! whole list of `KvPair`s. All portions of a call come from one reader and one time of the clock.

use std::sync::Arc;

use bytes::Bytes;
use proto::kvrpcpb::{KvPair, RawBatchGetRequest, RawBatchScanRequest};

use super::{Scan, bounds};
use crate::clock::{Clock, UnixSeconds};
use crate::engine::{Direction, parse_cf};
use crate::keys::KeyRange;
use crate::raw::{RawApi, check_key, context};
use crate::server::Pairs;
use crate::storage::StorageReader;
use crate::{Error, Result, Storage, keys};

/// A clock that stands still.
struct Moment(UnixSeconds);

impl Clock for Moment {
    fn now(&self) -> UnixSeconds {
        self.0
    }
}

/// Returns the end key of the reader's region, if `range` can have keys after it.
fn region_end_within(reader: &impl StorageReader, range: &KeyRange) -> Result<Option<Bytes>> {
    // A scan from the range's other end would then start outside the region.
    match reader.check_start(range, Direction::Reverse) {
        Ok(()) => Ok(None),
        Err(Error::Region(error)) => match error.key_not_in_region {
            Some(outside) => Ok(Some(outside.end_key)),
            None => Err(Error::Region(error)),
        },
        Err(error) => Err(error),
    }
}

impl<S: Storage> RawApi<S> {
    /// Works like [`RawApi::raw_batch_scan`], but adds the pairs to `pairs`. If a forward scan without
    /// an end key has stopped at the region's end, returns the key at which it would continue.
    pub(crate) async fn scan_into(
        &self,
        request: RawBatchScanRequest,
        pairs: &mut Pairs,
    ) -> Result<Option<Bytes>> {
        let cf = parse_cf(&request.cf)?;
        let reader = self.storage.reader(&context(request.context.as_ref())).await?;
        let api = RawApi { clock: Arc::new(Moment(self.clock.now())), ..self.clone() };
        let mut next_region_start = None;
        for wanted in &request.ranges {
            let (mut range, direction) =
                bounds(&wanted.start_key, &wanted.end_key, request.reverse);
            reader.check_start(&range, direction)?;
            let (mut missing, key_only) = (request.each_limit, request.key_only);
            while missing > 0 {
                let limit = missing.min(Pairs::PORTION);
                let scan = Scan { cf, range: range.clone(), direction, limit, key_only };
                let portion = api.scan(&reader, scan)?;
                // A short portion is the last one.
                let last = portion.get(limit as usize - 1).map(|pair| keys::raw_key(&pair.key));
                pairs.add(portion)?;
                match (last, direction) {
                    (None, _) => break,
                    (Some(last), Direction::Forward) => range.start = [&last[..], &[0]].concat(),
                    (Some(last), Direction::Reverse) => range.end = last,
                }
                missing -= limit;
            }
            if missing > 0 && direction == Direction::Forward && wanted.end_key.is_empty() {
                next_region_start = region_end_within(&reader, &range)?;
            }
        }
        Ok(next_region_start)
    }

    /// Works like [`RawApi::raw_batch_get`], but adds the pairs to `pairs`.
    pub(crate) async fn batch_get_into(
        &self,
        request: RawBatchGetRequest,
        pairs: &mut Pairs,
    ) -> Result<()> {
        let cf = parse_cf(&request.cf)?;
        request.keys.iter().try_for_each(|key| check_key(key))?;
        let reader = self.storage.reader(&context(request.context.as_ref())).await?;
        for key in request.keys {
            let Some((value, _)) = self.read_live(&reader, cf, &key)? else { continue };
            pairs.add(vec![KvPair { key, value: value.into(), ..Default::default() }])?;
        }
        Ok(())
    }
}
