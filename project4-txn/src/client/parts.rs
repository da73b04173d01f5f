//! The number of keys in one request.
//!
//! A store writes all keys of a request in one log entry, and refuses an entry that is too large.
//! The transaction could then never commit. So requests are split by the size of that log entry.
//! The entry is larger than the request: it contains each key about three times, in a longer
//! encoding, and each lock names the primary.

use standalone::storage::MAX_BATCH_LEN;

use super::work::Job;
use super::{Client, Key};

/// The maximum size of one request's keys in a log entry, in bytes. A single key may exceed it.
const MAX_PART_BYTES: usize = 256 << 10;

/// The size of a key's changes without the key itself, in bytes: a short value, timestamps, and
/// framing.
const KEY_OVERHEAD_BYTES: usize = 512;

const _: () = assert!(MAX_PART_BYTES <= MAX_BATCH_LEN, "every store takes a part");

impl Client {
    /// Splits a job's keys, all from one region, into requests. Reads are not split, because only
    /// the store knows the size of the response.
    pub(super) fn cut(&self, job: Job, keys: Vec<Key>) -> Vec<Vec<Key>> {
        if job == Job::Read {
            return vec![keys];
        }
        let (mut parts, mut bytes) = (vec![Vec::new()], 0);
        for key in keys {
            let len = self.entry_len(job, &key);
            if bytes + len > MAX_PART_BYTES && bytes > 0 {
                parts.push(Vec::new());
                bytes = 0;
            }
            bytes += len;
            parts.last_mut().expect("there is always one").push(key);
        }
        parts
    }

    /// Returns an upper bound for the size of a key in the log entry of a job, in bytes.
    fn entry_len(&self, job: Job, key: &[u8]) -> usize {
        let written = if job == Job::Prewrite {
            let value = self.txn.writes.get(key).and_then(Option::as_ref);
            value.map_or(0, Vec::len) + self.txn.primary.as_ref().map_or(0, Vec::len)
        } else {
            0
        };
        4 * key.len() + written + KEY_OVERHEAD_BYTES
    }
}
