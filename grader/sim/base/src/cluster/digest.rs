//! Digests of log entries and of a region's data. All implementations must produce the same ones.
//!
//! Digests are computed by the adapters that connect an implementation to the simulator, not by the
//! code under test. They are only compared with each other. So a fast hash without protection
//! against attacks is sufficient. The hash must be the same on every machine, and fast in debug
//! builds.

/// An incremental hash. It processes eight bytes per step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hasher(u64);

const SEED: u64 = 0x9e37_79b9_7f4a_7c15;
const MULTIPLY: u64 = 0xff51_afd7_ed55_8ccd;

impl Default for Hasher {
    fn default() -> Self {
        Hasher(SEED)
    }
}

impl Hasher {
    /// Adds a number.
    pub fn number(&mut self, value: u64) {
        self.0 = (self.0.rotate_left(23) ^ value).wrapping_mul(MULTIPLY);
    }

    /// Adds bytes and their length, so that `"ab" + "c"` and `"a" + "bc"` differ.
    pub fn bytes(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks::<8>();
        for word in words {
            self.number(u64::from_le_bytes(*word));
        }
        let mut last = [0; 8];
        last[..rest.len()].copy_from_slice(rest);
        self.number(u64::from_le_bytes(last));
        self.number(bytes.len() as u64);
    }

    /// Returns the hash of everything that was added.
    pub fn finish(self) -> u64 {
        let mixed = (self.0 ^ (self.0 >> 33)).wrapping_mul(MULTIPLY);
        mixed ^ (mixed >> 29)
    }
}

/// Returns the digest of a log entry: of its type (an `eraftpb.EntryType`), its data, and its
/// context if there is one.
pub fn entry_digest(entry_type: i32, data: &[u8], context: &[u8]) -> u64 {
    let mut hash = Hasher::default();
    hash.number(u64::from(entry_type.unsigned_abs()));
    hash.bytes(data);
    hash.bytes(context);
    hash.finish()
}

/// The digest of a region's data: a set of (column family, key, value), in any order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StateDigest(u64);

impl StateDigest {
    /// Adds a pair. `key` is the engine key.
    pub fn add(&mut self, cf: &str, key: &[u8], value: &[u8]) {
        self.0 = self.0.wrapping_add(Self::pair(cf, key, value));
    }

    /// Removes a pair, for adapters that update a digest instead of computing it again.
    pub fn remove(&mut self, cf: &str, key: &[u8], value: &[u8]) {
        self.0 = self.0.wrapping_sub(Self::pair(cf, key, value));
    }

    /// Returns the digest of everything that was added.
    pub fn finish(self) -> u64 {
        self.0
    }

    fn pair(cf: &str, key: &[u8], value: &[u8]) -> u64 {
        let mut hash = Hasher::default();
        hash.bytes(cf.as_bytes());
        hash.bytes(key);
        hash.bytes(value);
        hash.finish()
    }
}
