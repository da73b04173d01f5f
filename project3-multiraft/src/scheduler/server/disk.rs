//! The scheduler's disk: key-value pairs in one redb file.

use std::path::Path;

use bytes::Bytes;
use raftkv::log_store::RedbLog;
use standalone::Result;
use standalone::engine::{CF_DEFAULT, Direction, Durability, Engine, Options, WriteBatch};
use standalone::keys::KeyRange;
use standalone::server::{DataDir, Layout};

use crate::scheduler::Write;

/// The database's file in the data directory.
const DATABASE_FILE: &str = "scheduler.redb";

/// Format 2 is for a member's log, and for a cluster of raw keys. Other directories keep format 1.
const LAYOUT: Layout = Layout { holds: "scheduler", format: 2, files: &[DATABASE_FILE] };

/// The size of the cache, in bytes. It is small, because the data is a few thousand small pairs.
const CACHE_BYTES: usize = 16 << 20;

/// An upper bound of all saved keys: they begin with ASCII letters.
const END_KEY: &[u8] = &[0xff];

/// The open database, and the lock on its directory.
pub struct Disk {
    engine: Engine,
    data: DataDir,
}

impl Disk {
    /// Opens the database in `dir`, which is created if missing.
    ///
    /// # Errors
    /// As [`DataDir::open`] and [`Engine::open`].
    pub fn open(dir: &Path) -> Result<Self> {
        let options =
            Options { cfs: vec![CF_DEFAULT], cache_bytes: CACHE_BYTES, ..Options::default() };
        let mut data = DataDir::open(dir, &LAYOUT)?;
        let engine = Engine::open(dir, DATABASE_FILE, &options)?;
        data.complete_as(1)?;
        Ok(Disk { engine, data })
    }

    /// Makes releases that read only format 1 refuse the directory.
    pub(super) fn raise_format(&mut self) -> Result<()> {
        self.data.complete_as(LAYOUT.format)
    }

    /// Returns the log of a member. It is in the same file as the pairs of a single scheduler, which
    /// no longer count once the log exists.
    pub(super) fn log(&self) -> RedbLog {
        RedbLog::new(self.engine.clone())
    }

    /// Returns all pairs, ordered by key.
    ///
    /// # Errors
    /// The storage engine fails.
    pub fn load(&self) -> Result<Vec<(Vec<u8>, Bytes)>> {
        let snapshot = self.engine.snapshot()?;
        let all = KeyRange { start: Vec::new(), end: END_KEY.to_vec() };
        let mut cursor = snapshot.cursor(CF_DEFAULT, all, Direction::Forward)?;
        let mut pairs = Vec::new();
        while cursor.advance()? {
            pairs.push((cursor.key().to_vec(), Bytes::copy_from_slice(cursor.value())));
        }
        Ok(pairs)
    }

    /// Saves a batch as a whole. With `sync`, the batch and all earlier ones are durable on return.
    /// Without it, a power failure may lose them.
    ///
    /// # Errors
    /// The storage engine fails. Then it is unknown whether the batch is on disk.
    pub(crate) fn save(&self, writes: &[Write], sync: bool) -> Result<()> {
        let mut batch = WriteBatch::new();
        for write in writes {
            match &write.value {
                Some(value) => batch.put(CF_DEFAULT, write.key.clone(), value.to_vec()),
                None => batch.delete(CF_DEFAULT, write.key.clone()),
            }
        }
        let durability = if sync { Durability::Immediate } else { Durability::None };
        self.engine.write(&batch, durability)
    }
}
