//! The keys of a region, and the checks of requests against the region.
//!
//! Only [`data_spans`] decides which engine keys belong to a region. Snapshots, sizes, destruction
//! and (later) the search for split keys all use it, so that none of them misses a key prefix.

use bytes::Bytes;
use proto::errorpb::{self, EpochNotMatch, KeyNotInRegion, MismatchPeerId, NotLeader};
use proto::errorpb::{RegionNotFound, StaleCommand};
use proto::metapb::{Peer, Region, RegionEpoch};
use standalone::engine::{DATA_CFS, Direction, Durability, Engine, WriteBatch};
use standalone::keys::{KeyRange, PD_PREFIX, RAW_PREFIX, TAIL_START};

use crate::error::Refusal;

/// The only region of a store in this project.
pub const FIRST_REGION: u64 = 1;

/// The region after [`FIRST_REGION`], which is always empty (`standalone::keys` explains why it
/// exists). It has no peers of its own. The first region's peers answer for it.
pub const TAIL_REGION: u64 = 2;

/// The engine prefix of transactional data.
const TXN_PREFIX: u8 = b'x';

/// Returns the region that all members start with, before the first entry of any log. Each peer has
/// the id of its store.
pub fn first_region(stores: impl IntoIterator<Item = u64>) -> Region {
    let peer = |store| Peer { id: store, store_id: store, ..Default::default() };
    Region {
        id: FIRST_REGION,
        start_key: Bytes::default(),
        end_key: TAIL_START.to_vec().into(),
        region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }),
        peers: stores.into_iter().map(peer).collect(),
    }
}

/// Returns the tail region after `first`. It has the same peers and the remaining keys.
pub fn tail_of(first: &Region) -> Region {
    Region {
        id: TAIL_REGION,
        start_key: first.end_key.clone(),
        end_key: Bytes::default(),
        ..first.clone()
    }
}

/// Returns the engine keys of a region's data, in every column family. There is one span for each
/// key prefix.
///
/// The solo PD's own data (`p`) is not in the key space of any region. It belongs to the region
/// with the first keys, because otherwise a snapshot would not include it.
pub fn data_spans(region: &Region) -> Vec<KeyRange> {
    let span = |letter: u8| {
        let start = [&[letter], &region.start_key[..]].concat();
        let end = match &region.end_key[..] {
            [] => vec![letter + 1],
            end => [&[letter], end].concat(),
        };
        KeyRange { start, end }
    };
    let mut spans = vec![span(RAW_PREFIX), span(TXN_PREFIX)];
    if region.start_key.is_empty() {
        spans.insert(0, KeyRange { start: vec![PD_PREFIX], end: vec![PD_PREFIX + 1] });
    }
    spans
}

/// Returns true if an engine key belongs to this region's data.
pub fn contains(region: &Region, engine_key: &[u8]) -> bool {
    data_spans(region).iter().any(|span| span.contains(engine_key))
}

/// Returns the part of a range of engine keys that is in the region, or an empty range. All keys of
/// the range must have the same prefix.
pub fn clamp(region: &Region, range: &KeyRange) -> KeyRange {
    let within = |span: &KeyRange| KeyRange {
        start: span.start.clone().max(range.start.clone()),
        end: span.end.clone().min(range.end.clone()),
    };
    let nothing = || KeyRange { start: range.start.clone(), end: range.start.clone() };
    data_spans(region).iter().map(within).find(|cut| !cut.is_empty()).unwrap_or_else(nothing)
}

/// Checks that a scan or deletion of a range of engine keys starts in the region. The other end may
/// be outside, because [`clamp`] cuts the range.
///
/// # Errors
/// `KeyNotInRegion`.
pub fn check_start(region: &Region, range: &KeyRange, direction: Direction) -> Result<(), Refusal> {
    let letter = range.start.first();
    let spans = data_spans(region);
    let span = spans.iter().find(|span| span.start.first() == letter);
    if range.is_empty() || span.is_some_and(|span| span.has_start_of(range, direction)) {
        return Ok(());
    }
    let begin = match direction {
        Direction::Forward => &range.start,
        Direction::Reverse => &range.end,
    };
    Err(position_not_in_region(region, begin.get(1..).unwrap_or_default()))
}

/// Checks that a request was made for the region's current range. Membership changes do not matter
/// for reads and writes. A request without an epoch is not checked, because its client has no
/// region cache.
///
/// # Errors
/// `EpochNotMatch`. It always contains the current region, because clients retry without a pause
/// after an empty list.
pub fn check_epoch(region: &Region, named: Option<&RegionEpoch>) -> Result<(), Refusal> {
    let Some(named) = named else { return Ok(()) };
    if region.region_epoch.is_some_and(|here| here.version == named.version) {
        return Ok(());
    }
    Err(epoch_not_match(region))
}

/// Returns `EpochNotMatch` with the current region.
pub fn epoch_not_match(region: &Region) -> Refusal {
    let current_regions = vec![region.clone()];
    refuse(format!("region {} has another epoch: ask PD again", region.id), |error| {
        error.epoch_not_match = Some(EpochNotMatch { current_regions });
    })
}

/// Checks that a key is in the region.
///
/// # Errors
/// `KeyNotInRegion`.
pub fn check_key(region: &Region, engine_key: &[u8]) -> Result<(), Refusal> {
    if contains(region, engine_key) {
        return Ok(());
    }
    Err(position_not_in_region(region, engine_key.get(1..).unwrap_or_default()))
}

/// Returns `KeyNotInRegion` for a key without its engine prefix, as PD knows it.
pub fn position_not_in_region(region: &Region, position: &[u8]) -> Refusal {
    let outside = KeyNotInRegion {
        key: position.to_vec().into(),
        region_id: region.id,
        start_key: region.start_key.clone(),
        end_key: region.end_key.clone(),
    };
    refuse(format!("the key is not in region {}: ask PD again", region.id), |error| {
        error.key_not_in_region = Some(outside);
    })
}

/// Returns `NotLeader`. Pass a leader only if it is certain, because clients follow the hint
/// without a pause.
pub fn not_leader(region: u64, leader: Option<Peer>) -> Refusal {
    let why = match leader {
        Some(_) => "is led by another peer",
        None => "has no known leader: it is electing one, or lacks a majority",
    };
    refuse(format!("region {region} {why}"), |error| {
        error.not_leader = Some(NotLeader { region_id: region, leader });
    })
}

/// Returns `StaleCommand`: the request has not happened and never will.
pub fn stale_command(why: &str) -> Refusal {
    refuse(why.to_owned(), |error| error.stale_command = Some(StaleCommand {}))
}

/// Returns `RegionNotFound`.
pub fn region_not_found(region: u64) -> Refusal {
    refuse(format!("region {region} is not on this store: ask PD again"), |error| {
        error.region_not_found = Some(RegionNotFound { region_id: region });
    })
}

/// Returns `MismatchPeerId`.
pub fn mismatched_peer(asked: u64, here: u64) -> Refusal {
    refuse(format!("peer {asked} is not here, peer {here} is: ask PD again"), |error| {
        error.mismatch_peer_id =
            Some(MismatchPeerId { request_peer_id: asked, store_peer_id: here });
    })
}

fn refuse(message: String, fill: impl FnOnce(&mut errorpb::Error)) -> Refusal {
    let mut error = errorpb::Error { message, ..Default::default() };
    fill(&mut error);
    Refusal::Region(Box::new(error))
}

/// Removes a region's data without waiting for the disk. The engine has only one writer, so each
/// transaction removes at most `piece` keys.
///
/// # Errors
/// The engine cannot read or write its file.
pub fn clear(kv: &Engine, region: &Region, piece: u64) -> crate::Result<()> {
    while clear_some(kv, region, piece)? {}
    Ok(())
}

/// Removes some of the old data. Returns false if nothing was left.
fn clear_some(kv: &Engine, region: &Region, piece: u64) -> crate::Result<bool> {
    let view = kv.snapshot()?;
    let (mut batch, mut left) = (WriteBatch::new(), piece);
    for cf in DATA_CFS {
        for span in data_spans(region) {
            let mut cursor = view.key_cursor(cf, span)?;
            while left > 0 && cursor.advance()? {
                batch.delete(cf, cursor.key().to_vec());
                left -= 1;
            }
        }
    }
    drop(view);
    kv.write(&batch, Durability::None)?;
    Ok(!batch.is_empty())
}
