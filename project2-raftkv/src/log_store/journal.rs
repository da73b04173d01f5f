//! The journal's file: consecutive records, and two marks that say how far it is durable.
//!
//! ```text
//!   0                                                            len        len + 512
//!   | epoch 7: [..] [..] [..] | remains of epoch 6 ...           | mark 6   | mark 7       |
//! ```
//!
//! # The end of the journal
//!
//! A record is valid if it has the current epoch and a correct checksum. The first invalid record
//! is either the end of the journal or damage, and its bytes do not show which. After a power
//! failure, an unsynced record can be torn although a later one is complete. So after each sync,
//! the journal records the position up to which it is durable. An invalid record before this
//! position is damage. The store must then not start, because it would forget entries that it has
//! acknowledged. An invalid record after this position is the end of the journal.
//!
//! The position is in a *mark*, which is written without its own sync. It reaches the disk with the
//! next sync at the latest. So after a power failure, the mark may not include the last sync.
//! Damage to the records of that last sync then looks like a torn end. To detect it, every commit
//! would need a second sync.
//!
//! # Which journal belongs to the table
//!
//! Even and odd epochs have separate marks. Each mark has its own sector, which a disk writes as a
//! whole or not at all. The mark of the next epoch is durable before the table names that epoch. So
//! the current epoch always has a mark, and a file without it comes from another copy of the store.
//! The same is true if the next epoch has durable records: the table is then older than its
//! journal.
//!
//! The first release wrote no marks. The table says whether the current epoch has one. Without a
//! mark, the journal ends at the first invalid record.

use std::io;

use prost::Message as _;
use proto::raft_serverpb::RaftLocalState;
use raftcore::ByteCount;
use redb::StorageBackend;

use super::redb::{decode, encode};
use super::{LogBatch, LogOp};
use crate::Result;
use crate::error::Error;

type JournalEpoch = u64;

/// `len u32 | crc32 u32 | epoch u64`, followed by `len` bytes of operations. The checksum covers
/// everything after it.
const RECORD_HEADER_BYTES: usize = 16;

/// The unit that a disk writes as a whole, in bytes.
const SECTOR_BYTES: usize = 512;

/// The size of the writes that create the file, in bytes. Linux caches a large write in large
/// pages, and every later sync would search such a page for the few changed bytes.
const PREALLOCATION_WRITE_BYTES: usize = 16 << 10;

/// `crc32 u32 | epoch u64 | synced u64`. The checksum covers everything after it.
const SYNC_MARK_BYTES: usize = 20;

/// The current epoch, as named in the table.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Epoch {
    /// The epoch's number. Records of other epochs are not valid.
    pub number: u64,
    /// True if the epoch has a mark.
    pub marked: bool,
}

/// The journal's file, and the position of the next record.
///
/// - `synced <= end <= len`
/// - Everything before `synced` is durable.
pub struct Journal {
    file: Box<dyn StorageBackend>,
    /// The space for records in bytes. The marks come after it.
    pub len: usize,
    /// The epoch of new records.
    pub epoch: u64,
    /// The offset of the next record.
    pub end: usize,
    /// The error of a failed sync. A later sync could succeed without the earlier records.
    sync_error: Option<String>,
}

impl Journal {
    /// Creates a journal with space for `len` bytes of records.
    ///
    /// # Errors
    /// Any error of the disk.
    pub fn create(file: impl StorageBackend, len: usize) -> io::Result<Self> {
        let journal = Journal { file: Box::new(file), len, epoch: 0, end: 0, sync_error: None };
        journal.file.set_len(journal.file_len())?;
        // Write real zeros, so that a later sync never waits for the file system to allocate space.
        let whole = len + 2 * SECTOR_BYTES;
        for at in (0..whole).step_by(PREALLOCATION_WRITE_BYTES) {
            journal.file.write(
                at as u64,
                &[0; PREALLOCATION_WRITE_BYTES][..PREALLOCATION_WRITE_BYTES.min(whole - at)],
            )?;
        }
        journal.file.sync_data()?;
        Ok(journal)
    }

    /// Opens an existing journal, and returns its records.
    ///
    /// # Errors
    /// Any error of the disk, and [`Error::Corrupt`] if the journal has lost a durable record or
    /// belongs to another table.
    pub fn open(file: impl StorageBackend, len: usize, epoch: Epoch) -> Result<(Self, LogBatch)> {
        let journal =
            Journal { file: Box::new(file), len, epoch: epoch.number, end: 0, sync_error: None };
        let failed = failed("read the log's journal");
        let (found, whole) = (journal.file.len().map_err(&failed)?, journal.file_len());
        let least = if epoch.marked { whole } else { len as u64 };
        if found < least {
            return Err(damaged(&format!("it has {found} bytes instead of {least}")));
        }
        let synced = if epoch.marked { journal.synced()? } else { 0 };
        let mut bytes = vec![0; len];
        journal.file.read(0, &mut bytes).map_err(&failed)?;
        let (mut batch, mut rest) = (LogBatch::default(), &bytes[..]);
        while let Some((body, behind)) = journal.next(rest) {
            let at = len - rest.len();
            let unknown = || damaged(&format!("the record at byte {at} has unknown content"));
            batch.ops.extend(operations(body).ok_or_else(unknown)?);
            rest = behind;
        }
        let end = len - rest.len();
        if (end as u64) < synced {
            return Err(damaged(&format!(
                "the record at byte {end} is damaged, and the journal was durable up to byte {synced}"
            )));
        }
        if found < whole {
            // The journal is from the first release, which had no marks.
            journal.file.set_len(whole).map_err(&failed)?;
        }
        Ok((journal, batch))
    }

    fn file_len(&self) -> u64 {
        (self.len + 2 * SECTOR_BYTES) as u64
    }

    /// Encodes a record of the current epoch.
    pub fn record(&self, batch: &LogBatch) -> Vec<u8> {
        let mut bytes = vec![0; RECORD_HEADER_BYTES];
        for op in &batch.ops {
            push(&mut bytes, op);
        }
        let len = u32::try_from(bytes.len() - RECORD_HEADER_BYTES).unwrap_or(u32::MAX);
        bytes[..4].copy_from_slice(&len.to_be_bytes());
        bytes[8..RECORD_HEADER_BYTES].copy_from_slice(&self.epoch.to_be_bytes());
        let crc = crc32fast::hash(&bytes[8..]);
        bytes[4..8].copy_from_slice(&crc.to_be_bytes());
        bytes
    }

    /// Writes a record at the journal's end. With `sync`, the journal is durable up to this record
    /// on return.
    ///
    /// # Errors
    /// Any error of the disk.
    pub fn append(&mut self, record: &[u8], sync: bool) -> io::Result<()> {
        self.write(self.end as u64, record)?;
        self.end += record.len();
        if sync {
            self.sync()?;
            self.mark(self.epoch, self.end)?;
        }
        Ok(())
    }

    /// Makes the next epoch's mark durable. Only then may the table name that epoch.
    ///
    /// # Errors
    /// Any error of the disk.
    pub fn prepare_next(&mut self) -> io::Result<()> {
        self.mark(self.epoch + 1, 0)?;
        self.sync()
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        match &self.sync_error {
            Some(failure) => Err(io::Error::other(failure.clone())),
            None => Ok(self.file.write(offset, bytes)?),
        }
    }

    fn sync(&mut self) -> io::Result<()> {
        let result = self.file.sync_data().map_err(io::Error::from);
        result.inspect_err(|error| self.sync_error = Some(error.to_string()))
    }

    /// Starts the next epoch. The table must already name it.
    pub fn begin_next(&mut self) {
        self.epoch += 1;
        self.end = 0;
    }

    fn mark_offset(&self, epoch: u64) -> u64 {
        self.len as u64 + epoch % 2 * SECTOR_BYTES as u64
    }

    fn mark(&self, epoch: u64, synced: usize) -> io::Result<()> {
        let mut mark = [0; SYNC_MARK_BYTES];
        mark[4..12].copy_from_slice(&epoch.to_be_bytes());
        mark[12..].copy_from_slice(&(synced as u64).to_be_bytes());
        let crc = crc32fast::hash(&mark[4..]);
        mark[..4].copy_from_slice(&crc.to_be_bytes());
        self.write(self.mark_offset(epoch), &mark)
    }

    /// Reads the mark at the position for `epoch`. Returns the epoch in the mark and the number of
    /// durable bytes, or `None` if the mark is invalid.
    fn read_mark(&self, epoch: u64) -> Result<Option<(JournalEpoch, ByteCount)>> {
        let mut mark = [0; SYNC_MARK_BYTES];
        let read = self.file.read(self.mark_offset(epoch), &mut mark);
        read.map_err(failed("read the log's journal"))?;
        let number = |at: usize| u64::from_be_bytes(std::array::from_fn(|byte| mark[at + byte]));
        let whole = crc32fast::hash(&mark[4..]).to_be_bytes() == mark[..4];
        Ok(whole.then(|| (number(4), number(12))))
    }

    /// Returns the number of bytes of the current epoch that were certainly durable.
    fn synced(&self) -> Result<u64> {
        let (own, next) = (self.read_mark(self.epoch)?, self.read_mark(self.epoch + 1)?);
        let foreign = |other: u64| {
            let (table, here) = (self.epoch, "raft.redb and raft.wal are not from the same copy");
            damaged(&format!("{here}: the first names epoch {table}, the second epoch {other}"))
        };
        match (own, next) {
            (_, Some((epoch, 1..))) if epoch > self.epoch => Err(foreign(epoch)),
            (Some((epoch, _)), _) if epoch != self.epoch => Err(foreign(epoch)),
            (Some((_, synced)), _) => Ok(synced),
            // One mark may be torn, on a disk that does not write sectors as a whole. Two invalid
            // marks mean damage.
            (None, Some(_)) => Ok(0),
            (None, None) => Err(damaged("both of its marks are gone")),
        }
    }

    /// Splits off the content of the next record. Returns `None` if there is no complete record of
    /// this epoch.
    fn next<'b>(&self, bytes: &'b [u8]) -> Option<(&'b [u8], &'b [u8])> {
        let (header, rest) = bytes.split_first_chunk::<RECORD_HEADER_BYTES>()?;
        let word = |at: usize| {
            u32::from_be_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]])
        };
        let (body, behind) = rest.split_at_checked(word(0) as usize)?;
        let mut crc = crc32fast::Hasher::new();
        crc.update(&header[8..]);
        crc.update(body);
        let whole = header[8..] == self.epoch.to_be_bytes() && crc.finalize() == word(4);
        whole.then_some((body, behind))
    }
}

fn damaged(what: &str) -> Error {
    Error::Corrupt(format!("raft.wal: {what}"))
}

/// Turns an I/O error into an [`Error`] that names the failed operation.
pub fn failed<E: Into<io::Error>>(doing: &'static str) -> impl Fn(E) -> Error {
    move |error| Error::System { doing, what: error.into().to_string() }
}

/// Appends an operation: `kind u8 | region u64 | len u32 | content`.
fn push(bytes: &mut Vec<u8>, op: &LogOp) {
    let (kind, region, content) = match op {
        LogOp::Append { region, entries } => (0, region, encode(entries)),
        LogOp::State { region, state } => (1, region, state.encode_to_vec()),
        LogOp::Compact { region, index } => (2, region, index.to_be_bytes().to_vec()),
        LogOp::Clear { region } => (3, region, Vec::new()),
    };
    bytes.push(kind);
    bytes.extend(region.to_be_bytes());
    bytes.extend(u32::try_from(content.len()).unwrap_or(u32::MAX).to_be_bytes());
    bytes.extend(content);
}

/// Decodes the operations in a record. Returns `None` if one is invalid.
fn operations(mut body: &[u8]) -> Option<Vec<LogOp>> {
    let mut ops = Vec::new();
    while !body.is_empty() {
        ops.push(pop(&mut body)?);
    }
    Some(ops)
}

fn pop(bytes: &mut &[u8]) -> Option<LogOp> {
    let (kind, rest) = bytes.split_first()?;
    let (region, rest) = rest.split_first_chunk::<8>()?;
    let (len, rest) = rest.split_first_chunk::<4>()?;
    let (content, rest) = rest.split_at_checked(u32::from_be_bytes(*len) as usize)?;
    *bytes = rest;
    let region = u64::from_be_bytes(*region);
    Some(match kind {
        0 => LogOp::Append { region, entries: decode(region, content).ok()? },
        1 => LogOp::State { region, state: RaftLocalState::decode(content).ok()? },
        2 => LogOp::Compact { region, index: u64::from_be_bytes(content.try_into().ok()?) },
        3 => LogOp::Clear { region },
        _ => return None,
    })
}

#[cfg(test)]
mod tests;
