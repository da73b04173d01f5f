//! Scans many keys at one timestamp.

use standalone::engine::{CF_LOCK, CF_WRITE, Direction};
use standalone::keys::KeyRange;
use standalone::storage::DynCursor;

use super::{Lock, MvccReader, Reading, Write, WriteKind, key};
use crate::{Result, TimeStamp};

/// The result of a scan at one key.
#[derive(Debug)]
pub enum Found {
    /// The version that the reader sees.
    Value(Write),
    /// Another transaction's lock, which blocks the reader.
    Locked(Lock),
}

/// Iterates over the keys of a range, forward or in reverse, as a reader at a timestamp sees them.
///
/// Two cursors move side by side: one over the records and one over the locks. A key that is being
/// written for the first time has a lock but no record.
///
/// A key may have thousands of versions, and only one is needed. So a key usually costs one or two
/// seeks, however many versions it has: one to the visible version unless it is the newest, and one
/// past all the others.
pub struct Scanner<'r> {
    reader: MvccReader<'r>,
    reading: Reading,
    direction: Direction,
    writes: DynCursor,
    /// The user's key at the cursor `writes`, or `None` at the end.
    write_key: Option<Vec<u8>>,
    locks: DynCursor,
    /// The user's key at the cursor `locks`, or `None` at the end.
    lock_key: Option<Vec<u8>>,
}

impl<'r> Scanner<'r> {
    /// Starts a scan of an engine range (see [`key::range`]).
    ///
    /// # Errors
    /// Errors of the storage, and `Corrupt` for damaged records.
    pub fn new(
        reader: MvccReader<'r>,
        reading: Reading,
        range: KeyRange,
        direction: Direction,
    ) -> Result<Self> {
        let mut writes = reader.inner().iter_cf(CF_WRITE, range.clone(), direction)?;
        let mut locks = reader.inner().iter_cf(CF_LOCK, range, direction)?;
        let (has_write, has_lock) = (writes.advance()?, locks.advance()?);
        let write_key =
            has_write.then(|| key::key_of_version(writes.key())).transpose()?.map(|(key, _)| key);
        let lock_key = has_lock.then(|| key::key_of_lock(locks.key())).transpose()?;
        Ok(Scanner { reader, reading, direction, writes, write_key, locks, lock_key })
    }

    /// Returns the next key with a visible value or a blocking lock, or `None` at the end of the
    /// range.
    ///
    /// A key may have a lock, records, or both. A lock that blocks the read ([`Lock::blocks`]) is
    /// returned in place of the value. A key with neither such a lock nor a visible value is
    /// skipped. Afterwards, both cursors are past the returned key.
    ///
    /// # Errors
    /// The errors of [`Scanner::new`].
    pub fn step(&mut self) -> Result<Option<(Vec<u8>, Found)>> {
        // BEGIN SOLUTION 4C.scan
        while let Some(key) = self.nearest() {
            let lock = self.take_lock(&key)?;
            let has_writes = self.write_key.as_ref() == Some(&key);
            // The lock counts even if the key has no record or is deleted. Otherwise the scan would
            // miss a new key of a transaction whose other keys it sees.
            if let Some(lock) = lock.filter(|lock| lock.blocks(&self.reading)) {
                // If the cursor stayed, the next step would return this key again, with an old
                // value.
                if has_writes {
                    self.pass_writes(&key)?;
                }
                return Ok(Some((key, Found::Locked(lock))));
            }
            // This only saves the seeks below, which would find nothing.
            if !has_writes {
                continue;
            }
            let change = self.visible_change(&key)?;
            self.pass_writes(&key)?;
            match change {
                // A deletion has no value, so `load_value` would report its record as corrupt.
                Some((_, write)) if write.kind == WriteKind::Put => {
                    return Ok(Some((key, Found::Value(write))));
                }
                _ => {}
            }
        }
        Ok(None)
        // END SOLUTION
    }

    /// Returns the value of a version that [`Scanner::step`] found.
    ///
    /// # Errors
    /// The errors of [`MvccReader::load_value`].
    pub fn load_value(&self, key: &[u8], write: Write) -> Result<Vec<u8>> {
        self.reader.load_value(key, write)
    }

    /// Returns whichever of the two cursors' keys comes first in the direction of the scan.
    ///
    /// Either cursor may be at its end. The result is `None` if both are.
    fn nearest(&self) -> Option<Vec<u8>> {
        // BEGIN SOLUTION 4C.scan
        match (&self.write_key, &self.lock_key) {
            // The cursor that is behind goes first. Otherwise keys would come out of order, and the
            // two cursors would not meet on a key that has both a lock and records.
            (Some(write), Some(lock)) => Some(match self.direction {
                Direction::Forward => write.min(lock).clone(),
                Direction::Reverse => write.max(lock).clone(),
            }),
            (write, lock) => write.as_ref().or(lock.as_ref()).cloned(),
        }
        // END SOLUTION
    }

    /// Returns the lock of `key` and advances the lock cursor, if that cursor is at `key`.
    fn take_lock(&mut self, key: &[u8]) -> Result<Option<Lock>> {
        if self.lock_key.as_deref() != Some(key) {
            return Ok(None);
        }
        let lock = Lock::parse(self.locks.value())?;
        self.lock_key =
            if self.locks.advance()? { Some(key::key_of_lock(self.locks.key())?) } else { None };
        Ok(Some(lock))
    }

    /// Returns the result of [`MvccReader::seek_change`] for `key`. A forward cursor at `key` is on
    /// its newest record, which is usually the answer. So call this before `pass_writes`.
    #[allow(dead_code, reason = "a solution may call `seek_change` itself")]
    fn visible_change(&self, key: &[u8]) -> Result<Option<(TimeStamp, Write)>> {
        if self.direction == Direction::Forward && self.write_key.as_deref() == Some(key) {
            let (_, commit_ts) = key::key_of_version(self.writes.key())?;
            if commit_ts <= self.reading.ts {
                let write = Write::parse(self.writes.value())?;
                if matches!(write.kind, WriteKind::Put | WriteKind::Delete) {
                    return Ok(Some((commit_ts, write)));
                }
            }
        }
        self.reader.seek_change(key, self.reading.ts)
    }

    /// Moves the record cursor past all versions of `key`, without reading them.
    ///
    /// Afterwards, `nearest` sees the cursor's next key in the direction of the scan.
    fn pass_writes(&mut self, key: &[u8]) -> Result<()> {
        // BEGIN SOLUTION 4C.scan
        // One seek, because a busy key may have millions of versions to step over. The key of the
        // lock has no timestamp, so it sorts before all versions.
        let there = match self.direction {
            Direction::Forward => self.writes.seek(&key::after_versions(key))?,
            Direction::Reverse => self.writes.seek(&key::lock_key(key))?,
        };
        self.write_key = if there { Some(key::key_of_version(self.writes.key())?.0) } else { None };
        Ok(())
        // END SOLUTION
    }
}
