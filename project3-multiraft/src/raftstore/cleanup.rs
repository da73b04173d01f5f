//! Removes data in pieces, because a region may be large and the engine has only one writer.

use proto::metapb::Region;
use raftkv::{Result, keys};
use standalone::engine::{CF_DEFAULT, Durability, Engine, WriteBatch};

/// The maximum number of keys that one transaction removes.
const MAX_KEYS_PER_DELETION: u64 = 4096;

/// Removes all data of a destroyed peer from the data engine, except its tombstone. The last piece
/// is durable and removes the apply state. As long as the apply state exists, a restart must call
/// this again.
///
/// Staged parts of a snapshot stay, because they may be those of a newer peer by now. The store
/// removes a peer's own parts when it closes that peer.
///
/// # Errors
/// The engine cannot read or write its file.
pub fn destroy(kv: &Engine, region: &Region) -> Result<()> {
    sweep(kv, region)?;
    let mut last = WriteBatch::new();
    last.delete(CF_DEFAULT, keys::apply_state_key(region.id));
    last.delete(CF_DEFAULT, keys::snapshot_raft_state_key(region.id));
    Ok(kv.write(&last, Durability::Immediate)?)
}

/// Removes the data in the region's range, without waiting for the disk. Does nothing for an
/// uninitialized region, which has no range.
///
/// # Errors
/// The engine cannot read or write its file.
pub fn sweep(kv: &Engine, region: &Region) -> Result<()> {
    if region.region_epoch.is_none_or(|epoch| epoch.version == 0) {
        return Ok(());
    }
    raftkv::region::clear(kv, region, MAX_KEYS_PER_DELETION)
}
