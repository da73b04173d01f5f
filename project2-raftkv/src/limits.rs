//! The limits that several layers of a store share.

/// The size of the durable entries that a peer keeps in memory for its followers, in bytes.
pub const ENTRY_CACHE_BYTES: usize = 8 << 20;

/// The limit for data that waits for its commit in a store with readers, in bytes. Once it is
/// reached, the server delays new entries.
pub const BEHIND_BYTES: u64 = 256 << 10;

/// The same limit as a number of writes to the data. Even a small write may change a whole page.
pub const BEHIND_WRITES: usize = 16 << 10;
