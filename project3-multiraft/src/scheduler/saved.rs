//! The scheduler's data on disk: keys and values.
//!
//! | key | value |
//! |---|---|
//! | `cluster_id` | drawn at the first start |
//! | `bootstrapped` | the first store's id |
//! | `raw_only` | present if the cluster holds only raw keys |
//! | `id_bound` | all allocated ids are below this number |
//! | `tso_bound` | all allocated timestamps are before this millisecond |
//! | `gc_safe_point` | the GC safe point |
//! | `txn_safe_point` | as set by `AdvanceTxnSafePoint` |
//! | `max_replicas` | as set by `PutClusterConfig` |
//! | `hold/NAME` | the end (seconds since 1970) and the safe point of a service's hold |
//! | `store/ID` | a `metapb.Store` |
//! | `region/ID` | a `metapb.Region` |
//!
//! Numbers are eight bytes, big-endian.

use bytes::Bytes;
use prost::Message as _;
use proto::metapb;

pub(super) type SafePoint = u64;

pub(super) const CLUSTER_ID: &[u8] = b"cluster_id";
pub(super) const BOOTSTRAPPED: &[u8] = b"bootstrapped";
pub(super) const RAW_ONLY: &[u8] = b"raw_only";
pub(super) const ID_BOUND: &[u8] = b"id_bound";
pub(super) const TSO_BOUND: &[u8] = b"tso_bound";
pub(super) const GC_SAFE_POINT: &[u8] = b"gc_safe_point";
pub(super) const TXN_SAFE_POINT: &[u8] = b"txn_safe_point";
pub(super) const MAX_REPLICAS: &[u8] = b"max_replicas";
const HOLD_KEY_PREFIX: &[u8] = b"hold/";
const STORE_KEY_PREFIX: &[u8] = b"store/";
const REGION_KEY_PREFIX: &[u8] = b"region/";

/// The error for saved data that does not decode.
#[derive(Debug, thiserror::Error)]
#[error(
    "the scheduler's data is damaged: {key} does not hold {expected}. Start one of several members \
     on an empty directory, with --members. For a single scheduler, restore the newest copy of its \
     directory, or rebuild it with `tinykv recover-scheduler`"
)]
pub struct Corrupt {
    key: String,
    expected: &'static str,
}

/// The saved data, decoded.
#[derive(Debug, Default)]
pub(super) struct Saved {
    pub(super) cluster_id: u64,
    pub(super) bootstrapped: bool,
    pub(super) raw_only: bool,
    pub(super) id_bound: u64,
    pub(super) tso_bound: u64,
    pub(super) gc_safe_point: u64,
    pub(super) txn_safe_point: u64,
    pub(super) max_replicas: u64,
    pub(super) holds: Vec<(Bytes, standalone::clock::UnixSeconds, SafePoint)>,
    pub(super) stores: Vec<metapb::Store>,
    pub(super) regions: Vec<metapb::Region>,
}

impl Saved {
    /// Decodes all saved keys and values.
    ///
    /// # Errors
    /// [`Corrupt`] at the first value that does not decode, or at an unknown key.
    pub(super) fn read(pairs: impl IntoIterator<Item = (Vec<u8>, Bytes)>) -> Result<Self, Corrupt> {
        let mut saved = Saved::default();
        for (key, value) in pairs {
            let corrupt = |expected| Corrupt { key: key.escape_ascii().to_string(), expected };
            let number = |bytes: &[u8]| {
                <[u8; 8]>::try_from(bytes).map(u64::from_be_bytes).map_err(|_| corrupt("a number"))
            };
            if let Some(name) = key.strip_prefix(HOLD_KEY_PREFIX) {
                let (end, point) = value.split_at_checked(8).ok_or_else(|| corrupt("a hold"))?;
                saved.holds.push((Bytes::copy_from_slice(name), number(end)?, number(point)?));
            } else if key.starts_with(STORE_KEY_PREFIX) {
                let store = metapb::Store::decode(value).map_err(|_| corrupt("a store"))?;
                saved.stores.push(store);
            } else if key.starts_with(REGION_KEY_PREFIX) {
                let region = metapb::Region::decode(value).map_err(|_| corrupt("a region"))?;
                saved.regions.push(region);
            } else {
                let field = match &key[..] {
                    CLUSTER_ID => &mut saved.cluster_id,
                    ID_BOUND => &mut saved.id_bound,
                    TSO_BOUND => &mut saved.tso_bound,
                    GC_SAFE_POINT => &mut saved.gc_safe_point,
                    TXN_SAFE_POINT => &mut saved.txn_safe_point,
                    MAX_REPLICAS => &mut saved.max_replicas,
                    BOOTSTRAPPED => {
                        saved.bootstrapped = true;
                        continue;
                    }
                    RAW_ONLY => {
                        saved.raw_only = true;
                        continue;
                    }
                    _ => return Err(corrupt("anything that this version knows")),
                };
                *field = number(&value)?;
            }
        }
        Ok(saved)
    }
}

pub(super) fn number(value: u64) -> Vec<u8> {
    value.to_be_bytes().to_vec()
}

/// Returns the first pair of a cluster that holds only raw keys.
#[cfg(feature = "server")]
pub(super) fn raw_only() -> (Vec<u8>, Bytes) {
    (RAW_ONLY.to_vec(), number(1).into())
}

pub(super) fn hold(end: u64, safe_point: u64) -> Vec<u8> {
    [end.to_be_bytes(), safe_point.to_be_bytes()].concat()
}

pub(super) fn hold_key(name: &[u8]) -> Vec<u8> {
    [HOLD_KEY_PREFIX, name].concat()
}

pub(super) fn store_key(id: u64) -> Vec<u8> {
    [STORE_KEY_PREFIX, &id.to_be_bytes()].concat()
}

pub(super) fn region_key(id: u64) -> Vec<u8> {
    [REGION_KEY_PREFIX, &id.to_be_bytes()].concat()
}
