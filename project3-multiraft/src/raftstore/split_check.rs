//! Measuring a region, and finding the key at which to split it.

use proto::metapb::Region;
use raftkv::Result;
use raftkv::region::data_spans;
#[allow(unused_imports, reason = "for solutions that open a cursor themselves")]
use standalone::engine::Direction;
use standalone::engine::{DATA_CFS, Engine};
use standalone::keys::KeyRange;

use super::keys::boundary_of;

/// The result of a scan.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Measured {
    /// Bytes of keys and values.
    pub size: u64,
    /// The key at which to split the region. `None` if the region is small enough, or if it has no
    /// boundary inside.
    pub middle: Option<Vec<u8>>,
}

/// Measures a region. If it has at least `split_bytes`, also finds its middle.
///
/// # Errors
/// The disk cannot be read.
pub fn measure(kv: &Engine, region: &Region, split_bytes: u64) -> Result<Measured> {
    let mut size = 0;
    for cf in DATA_CFS {
        for span in data_spans(region) {
            size += weigh(kv, cf, &span, |_, _| true)?;
        }
    }
    let middle = if size >= split_bytes { middle(kv, region)? } else { None };
    Ok(Measured { size, middle })
}

/// Returns the key at which to split a region, or `None` if it has no boundary inside.
///
/// The key is a boundary (`boundary_of`) that leaves neither part with an empty range. It divides the
/// data in halves, as nearly as the boundaries allow. Data may be in any column family (`DATA_CFS`)
/// and in any of the region's spans (`data_spans`). It is good enough to divide the heaviest span
/// (`weigh`).
fn middle(kv: &Engine, region: &Region) -> Result<Option<Vec<u8>>> {
    // BEGIN SOLUTION 3B.split_size
    let mut heaviest = (0, None);
    // A region of small transactional values has nothing in the default column family. A search of
    // that family alone would never split it.
    for cf in DATA_CFS {
        for span in data_spans(region) {
            let weight = weigh(kv, cf, &span, |_, _| true)?;
            if weight > heaviest.0 {
                heaviest = (weight, Some((cf, span)));
            }
        }
    }
    let (weight, Some((cf, span))) = heaviest else { return Ok(None) };
    // `ask_for_split` ignores a key at the region's edge. Each measurement would find that key
    // again, and the region would never be split.
    let inside = |key: &[u8]| {
        key > &region.start_key[..] && (region.end_key.is_empty() || key < &region.end_key[..])
    };
    let mut middle = None;
    weigh(kv, cf, &span, |key, passed| {
        // If there is no boundary after the middle, use the last one before it.
        let boundary = boundary_of(key).filter(|boundary| inside(boundary));
        if boundary.is_some() {
            middle = boundary;
        }
        // Go on beyond the middle until there is a boundary: the first key may hold most of the
        // bytes, and have the region's start as its boundary.
        passed * 2 < weight || middle.is_none()
    })?;
    Ok(middle)
    // END SOLUTION
}

/// Walks a span as long as `go_on` returns true. `go_on` gets each key and the total weight up to
/// and including it. Returns the weight of the keys that were visited.
fn weigh(
    kv: &Engine,
    cf: &'static str,
    span: &KeyRange,
    mut go_on: impl FnMut(&[u8], u64) -> bool,
) -> Result<u64> {
    let view = kv.snapshot()?;
    let mut cursor = view.key_cursor(cf, span.clone())?;
    let mut weight = 0;
    while cursor.advance()? {
        weight += cursor.pair_bytes();
        if !go_on(cursor.key(), weight) {
            break;
        }
    }
    Ok(weight)
}

/// Works like [`measure`], for a cluster that holds only raw keys. The middle is the first key that
/// has half of the fullest column family before it, or else that family's last key.
#[cfg(feature = "server")]
pub(super) fn measure_raw(kv: &Engine, region: &Region, split_bytes: u64) -> Result<Measured> {
    use standalone::keys::RAW_PREFIX;

    let raw = data_spans(region).into_iter().find(|span| span.start.first() == Some(&RAW_PREFIX));
    let raw = raw.expect("every region has a span of raw keys");
    let sizes = DATA_CFS.into_iter().map(|cf| Ok((weigh(kv, cf, &raw, |_, _| true)?, cf)));
    let sizes = sizes.collect::<Result<Vec<_>>>()?;
    let mut found = Measured { size: sizes.iter().map(|(size, _)| size).sum(), middle: None };
    if let Some(&(total, cf)) = sizes.iter().max().filter(|_| found.size >= split_bytes) {
        let mut before = 0;
        weigh(kv, cf, &raw, |key, through| {
            // A split at the first key would leave an empty region.
            found.middle = (before > 0).then(|| key[1..].to_vec());
            2 * std::mem::replace(&mut before, through) < total
        })?;
    }
    Ok(found)
}
