//! Removes expired raw values from the engine. TiKV does this while RocksDB compacts its files.
//!
//! Readers already treat such a value as absent, so removing it changes no answer. Each replica
//! does it for itself, without a log entry. A replicated delete could remove a value that a client
//! has written again in the meantime. Here, no write can come between the check and the removal.
//!
//! The engine remembers the earliest expiry of all values that it writes. So data without a time to
//! live is scanned only once, after the start.

use std::sync::atomic::Ordering;

use super::shrink::PIECE_BYTES;
use crate::Result;
use crate::clock::UnixSeconds;
use crate::engine::{CfName, Durability, Engine, WriteBatch};
use crate::keys::{KeyRange, RAW_PREFIX};
use crate::raw::value;

/// A scan is followed by one skipped check for this many bytes that it has kept. So a few values
/// with a time to live do not cause a constant scan of all others.
const KEPT_BYTES_PER_SKIPPED_CHECK: u64 = 5 << 20;

/// Returns the earliest second at which one of these pairs expires, or the largest number.
pub(super) fn first_of<'p>(pairs: impl IntoIterator<Item = (&'p [u8], &'p [u8])>) -> UnixSeconds {
    let raw = pairs.into_iter().filter(|(key, _)| key.first() == Some(&RAW_PREFIX));
    let expiries = raw.filter_map(|(_, stored)| Some(value::decode(stored).ok()?.1));
    expiries.filter(|&at| at != 0).min().unwrap_or(UnixSeconds::MAX)
}

/// Removes the expired values of one engine from time to time.
#[derive(Debug, Default)]
pub struct ExpiryCheck {
    /// The bytes that the last scan has kept, less [`KEPT_BYTES_PER_SKIPPED_CHECK`] for each check
    /// since.
    kept_bytes: u64,
}

impl ExpiryCheck {
    /// Removes the values that have expired at `now`, if a scan is due. Call this every five
    /// seconds. A removal cannot be undone, so `now` must not be ahead of the real time. `pause` is
    /// called between two pieces, as in [`Engine::shrink`].
    ///
    /// # Errors
    /// Any error of the disk.
    pub fn run(
        &mut self,
        engine: &Engine,
        now: UnixSeconds,
        mut pause: impl FnMut() -> bool,
    ) -> Result<()> {
        let shared = &engine.shared;
        self.kept_bytes = self.kept_bytes.saturating_sub(KEPT_BYTES_PER_SKIPPED_CHECK);
        let is_due =
            self.kept_bytes == 0 && shared.next_expiry_second.load(Ordering::SeqCst) <= now;
        if !is_due || shared.shrinking.swap(true, Ordering::Acquire) {
            return Ok(());
        }
        // The scan and the writers lower it again.
        shared.next_expiry_second.store(UnixSeconds::MAX, Ordering::SeqCst);
        let is_complete = self.scan(engine, now, &mut pause);
        if !matches!(is_complete, Ok(true)) {
            shared.next_expiry_second.store(0, Ordering::SeqCst);
        }
        shared.shrinking.store(false, Ordering::Release);
        is_complete.map(drop)
    }

    /// Scans all raw values. Returns false if `pause` has ended the scan.
    fn scan(
        &mut self,
        engine: &Engine,
        now: UnixSeconds,
        pause: &mut impl FnMut() -> bool,
    ) -> Result<bool> {
        for &cf in engine.cfs.iter() {
            let mut start = vec![RAW_PREFIX];
            while let Some(next) = self.piece(engine, cf, start, now)? {
                start = next;
                if !pause() {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Scans one piece from `start` on. Returns the start of the next piece, if there is one.
    fn piece(
        &mut self,
        engine: &Engine,
        cf: CfName,
        start: Vec<u8>,
        now: UnixSeconds,
    ) -> Result<Option<Vec<u8>>> {
        // No batch may come between reading a value and removing it.
        let writers = engine.lock_writers();
        let range = KeyRange { start, end: vec![RAW_PREFIX + 1] };
        let mut cursor = engine.snapshot()?.key_cursor(cf, range)?;
        let (mut expired, mut bytes, mut next) = (WriteBatch::new(), 0, None);
        while cursor.advance()? {
            let (key, stored) = (cursor.key(), cursor.stored());
            if bytes >= PIECE_BYTES {
                next = Some(key.to_vec());
                break;
            }
            let (len, expiry) = (cursor.pair_bytes(), first_of([(key, stored)]));
            bytes += len;
            if expiry <= now {
                expired.delete(cf, key);
            } else {
                self.kept_bytes += len;
                engine.shared.next_expiry_second.fetch_min(expiry, Ordering::SeqCst);
            }
        }
        drop(cursor);
        if !expired.is_empty() {
            // redb reuses the pages only after a durable commit.
            engine.begin_locked(writers, Durability::Immediate)?.write(&expired)?;
        }
        Ok(next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{CF_DEFAULT, CF_LOCK, Options};

    fn put(engine: &Engine, cf: CfName, key: &str, bytes: usize, expires_at: UnixSeconds) {
        let mut batch = WriteBatch::new();
        batch.put(cf, key, value::encode(&vec![7; bytes], expires_at));
        engine.write(&batch, Durability::None).unwrap();
    }

    fn has(engine: &Engine, cf: CfName, key: &str) -> bool {
        engine.snapshot().unwrap().get(cf, key.as_bytes()).unwrap().is_some()
    }

    #[test]
    fn exactly_the_expired_raw_values_are_removed() {
        let engine = Engine::in_memory(&Options::default()).unwrap();
        let mut check = ExpiryCheck::default();
        let pairs = [
            (CF_DEFAULT, "r-expired", 100, false),
            (CF_DEFAULT, "r-later", 101, true),
            (CF_DEFAULT, "r-never", 0, true),
            (CF_DEFAULT, "r-renewed", 100, true),
            (CF_DEFAULT, "x-transactional", 100, true),
            (CF_LOCK, "r-expired", 1, false),
        ];
        for (cf, key, expires_at, _) in pairs {
            put(&engine, cf, key, 300 << 10, expires_at);
        }
        let renew = || {
            put(&engine, CF_DEFAULT, "r-renewed", 1, 0);
            true
        };
        check.run(&engine, 100, renew).unwrap();
        for (cf, key, _, stays) in pairs {
            assert_eq!(has(&engine, cf, key), stays, "{cf} {key}");
        }
        check.run(&engine, 100, || panic!("nothing is due")).unwrap();
        check.run(&engine, 101, || true).unwrap();
        assert!(!has(&engine, CF_DEFAULT, "r-later"));
    }

    #[test]
    fn scans_are_rare_if_they_keep_much_data() {
        let engine = Engine::in_memory(&Options::default()).unwrap();
        let mut check = ExpiryCheck::default();
        put(&engine, CF_DEFAULT, "r-large", 6 << 20, 0);
        check.run(&engine, 100, || true).unwrap();
        put(&engine, CF_DEFAULT, "r-small", 1, 100);
        let stays = [(); 2].map(|()| {
            check.run(&engine, 100, || true).unwrap();
            has(&engine, CF_DEFAULT, "r-small")
        });
        assert_eq!(stays, [true, false]);
    }
}
