//! Reads the lock, the records and the value of a single key.

use standalone::StorageReader;
use standalone::engine::{CF_DEFAULT, CF_LOCK, CF_WRITE, Direction};

use super::{Lock, Write, WriteKind, key};
use crate::{Error, Result, TimeStamp};

/// The timestamp of a read, and the locks that it ignores.
#[derive(Debug, Clone, Default)]
pub struct Reading {
    /// The read sees the versions that were committed at or before this timestamp.
    pub ts: TimeStamp,
    /// The `start_ts` of transactions whose locks the read ignores. The client has found out that
    /// they were rolled back or will commit after `ts`.
    pub bypass: Vec<TimeStamp>,
    /// The `start_ts` of transactions whose locks count as versions. The client has found out that
    /// they committed at or before `ts`.
    pub committed: Vec<TimeStamp>,
}

impl Reading {
    /// Creates a read at `ts` that ignores no locks.
    pub fn at(ts: TimeStamp) -> Self {
        Reading { ts, ..Reading::default() }
    }
}

/// The outcome of a transaction on one key, as recorded in `write`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Record {
    /// The transaction committed this key.
    Committed {
        /// The timestamp of the commit.
        commit_ts: TimeStamp,
        /// The commit record.
        write: Write,
    },
    /// The transaction was rolled back on this key.
    RolledBack,
    /// No record: the transaction has not reached this key, or still holds its lock, or never wrote
    /// it.
    None,
}

/// Reads versions through one storage reader, so all reads see the same moment.
pub struct MvccReader<'r> {
    reader: &'r dyn StorageReader,
}

impl<'r> MvccReader<'r> {
    /// Creates an MVCC reader over a storage reader.
    pub fn new(reader: &'r dyn StorageReader) -> Self {
        MvccReader { reader }
    }

    /// Returns the underlying storage reader.
    pub fn inner(&self) -> &'r dyn StorageReader {
        self.reader
    }

    /// Returns the lock of `key`, whichever transaction holds it.
    ///
    /// # Errors
    /// All methods here return the errors of the storage, and `Corrupt` for damaged records.
    pub fn load_lock(&self, key: &[u8]) -> Result<Option<Lock>> {
        // BEGIN SOLUTION 4A.seek_write
        let bytes = self.reader.get_cf(CF_LOCK, &key::lock_key(key))?;
        bytes.map(|bytes| Lock::parse(&bytes)).transpose()
        // END SOLUTION
    }

    /// Returns the newest record of `key` with a commit timestamp at or below `ts`, and that
    /// timestamp. The record can be of any kind.
    /// It is never the record of another key.
    ///
    /// The newer records are not read, because a key may have thousands. Stage 4C counts the reads.
    pub fn seek_write(&self, key: &[u8], ts: TimeStamp) -> Result<Option<(TimeStamp, Write)>> {
        // BEGIN SOLUTION 4A.seek_write
        // The range ends with this key. If all its records are newer than `ts`, an open range would
        // return a record of the next key.
        let versions = key::versions(key, ts);
        let mut cursor = self.reader.iter_cf(CF_WRITE, versions, Direction::Forward)?;
        if !cursor.advance()? {
            return Ok(None);
        }
        let (_, commit_ts) = key::key_of_version(cursor.key())?;
        Ok(Some((commit_ts, Write::parse(cursor.value())?)))
        // END SOLUTION
    }

    /// Returns the newest `Put` or `Delete` record of `key` at or below `ts`, and its commit
    /// timestamp. Records of the kinds `Lock` and `Rollback` do not change the key, so the search
    /// continues below them. It reads no record above `ts` or below its result; stage 4C counts that.
    pub fn seek_change(&self, key: &[u8], ts: TimeStamp) -> Result<Option<(TimeStamp, Write)>> {
        // BEGIN SOLUTION 4A.get_value
        let mut below = Some(ts);
        while let Some(ts) = below {
            let Some((commit_ts, write)) = self.seek_write(key, ts)? else { return Ok(None) };
            match write.kind {
                // A deletion ends the search, too, or the value below it would come back.
                WriteKind::Put | WriteKind::Delete => return Ok(Some((commit_ts, write))),
                // To stop here would hide the key's value. Go on just below the record, and not at
                // its `start_ts`: others may have committed before a pessimistic transaction took
                // the lock. `prev` ends the search at 0.
                WriteKind::Lock | WriteKind::Rollback => below = commit_ts.prev(),
            }
        }
        Ok(None)
        // END SOLUTION
    }

    /// Returns the value of `key` for a reader at `ts`, or `None` if the key is absent or deleted.
    /// This method ignores locks; the caller must check them.
    pub fn get_value(&self, key: &[u8], ts: TimeStamp) -> Result<Option<Vec<u8>>> {
        // BEGIN SOLUTION 4A.get_value
        match self.seek_change(key, ts)? {
            // A deletion has no value, so `load_value` would report its record as corrupt.
            Some((_, write)) if write.kind == WriteKind::Put => {
                self.load_value(key, write).map(Some)
            }
            _ => Ok(None),
        }
        // END SOLUTION
    }

    /// Returns the value of a `Put` record. A short value is in the record itself, and it may be
    /// empty. A long value is in `default`, under the `start_ts` of the transaction that wrote it.
    ///
    /// # Errors
    /// `Corrupt`. This includes a missing value.
    pub fn load_value(&self, key: &[u8], write: Write) -> Result<Vec<u8>> {
        // BEGIN SOLUTION 4A.get_value
        if let Some(value) = write.short_value {
            return Ok(value);
        }
        // Percolator 2.2: the record points to the value by its `start_ts`. A newer row may belong
        // to a transaction that has not committed.
        let value = self.reader.get_cf(CF_DEFAULT, &key::version_key(key, write.start_ts))?;
        // "Not found" would pass off a damaged store as a deleted key.
        value.ok_or_else(|| Error::corrupt(format!("{write:?} points to a value that is missing")))
        // END SOLUTION
    }

    /// Returns the outcome of the transaction `start_ts` on `key`.
    ///
    /// A transaction commits after its start and is rolled back *at* its start, so it has no
    /// records below `start_ts`. Every record of this transaction but a `Rollback` is a commit,
    /// even one of the kind `Lock`.
    ///
    /// # What TiKV adds (write now, also graded)
    /// Exactly at `start_ts`, another transaction's commit may carry this transaction's rollback
    /// ([`Write::has_overlapped_rollback`]). On a record at any other timestamp, that flag is about
    /// another transaction.
    pub fn find_record(&self, key: &[u8], start_ts: TimeStamp) -> Result<Record> {
        // BEGIN SOLUTION 4A.find_record
        // The commit may be at any later timestamp, and below records of other transactions. If the
        // search missed it, a status check would roll back a committed transaction.
        let mut below = Some(TimeStamp::MAX);
        while let Some(ts) = below {
            let Some((commit_ts, write)) = self.seek_write(key, ts)? else { break };
            // This only saves time: without it, a first prewrite would read the key's whole
            // history.
            if commit_ts < start_ts {
                break;
            }
            if write.start_ts == start_ts {
                return Ok(match write.kind {
                    WriteKind::Rollback => Record::RolledBack,
                    _ => Record::Committed { commit_ts, write },
                });
            }
            // This rollback has no row of its own. If we missed it, a late prewrite would succeed.
            // If the flag counted on other rows, too, a live transaction would look rolled back.
            if commit_ts == start_ts && write.has_overlapped_rollback {
                return Ok(Record::RolledBack);
            }
            below = commit_ts.prev();
        }
        Ok(Record::None)
        // END SOLUTION
    }

    /// Returns the newest commit of `key`, of any kind except a rollback, and its commit timestamp.
    /// This is the commit that a writer may conflict with, so no timestamp limits the search.
    pub fn newest_commit(&self, key: &[u8]) -> Result<Option<(TimeStamp, Write)>> {
        // BEGIN SOLUTION 4A.find_record
        let mut below = Some(TimeStamp::MAX);
        while let Some(ts) = below {
            match self.seek_write(key, ts)? {
                // A rollback has changed nothing, so a conflict with it would abort a writer
                // needlessly. A `Lock` record is not skipped, because its conflict prevents write
                // skew.
                Some((commit_ts, write)) if write.kind == WriteKind::Rollback => {
                    below = commit_ts.prev();
                }
                found => return Ok(found),
            }
        }
        Ok(None)
        // END SOLUTION
    }
}
