//! Refuses a range that reaches beyond its region, if the client would not notice the missing part.
//!
//! A storage cuts each range at its region's boundary. That suits a forward scan, whose sender
//! continues in the next region. But the answer to a deletion does not say where it has stopped.

use crate::engine::Direction;
use crate::keys::KeyRange;
use crate::{Error, Result, StorageReader};

/// Checks that the reader's region has all keys of `range`. The range may reach into the tail
/// region, which has none.
///
/// The call that follows must name the reader's epoch, so that a split in between refuses it.
///
/// # Errors
/// - `KeyNotInRegion`: the range does not start in the region.
/// - [`Error::Refused`], with this `advice`: it continues in another region. A region error would
///   only make the client repeat the request.
pub fn check_whole_range(
    reader: &impl StorageReader,
    range: &KeyRange,
    direction: Direction,
    advice: &str,
) -> Result<()> {
    reader.check_start(range, direction)?;
    let from_its_end = match direction {
        Direction::Forward => Direction::Reverse,
        Direction::Reverse => Direction::Forward,
    };
    reader.check_start(range, from_its_end).map_err(|_| {
        Error::Refused(format!(
            "the range continues in another region, so nothing was done: {advice}"
        ))
    })
}
