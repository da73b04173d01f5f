//! The file below redb. It verifies each read with its [`Checksums`], and syncs only in a durable
//! commit.
//!
//! Linux reports a failed sync once, and then treats the pages as written. They stay readable in
//! its cache but never reach the disk, and the next sync succeeds. This leads to three rules:
//!
//! - `write` never syncs. Readers call it, too, to free redb's cache, and they ignore its errors.
//! - A failed sync is final. redb no longer touches the file, and the engine refuses all work.
//! - A start reads the disk and not the cache; see [`drop_cached_pages`].
//!
//! redb also syncs when the file has grown, because no header may name a length that a crash could
//! undo. That can happen in any commit, even on Raft's thread, and readers would wait for it. So
//! this sync is postponed until the next header is due.

use std::fs::File;
use std::io;
use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use redb::{BackendError, StorageBackend};

use super::checksums::{Checksums, lock};

/// Syncs a file, and on Linux removes it from the system's cache. Call this before the first read,
/// because the cache may have pages that an earlier process has failed to sync.
///
/// # Errors
/// Any error of the operating system. The file must then not be used.
pub fn drop_cached_pages(file: &File) -> io::Result<()> {
    // The cache keeps pages that still wait to be written.
    file.sync_data()?;
    #[cfg(target_os = "linux")]
    rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed)?;
    Ok(())
}

/// A backend that verifies its reads, and reports each failure of the file to its engine.
#[derive(Debug)]
pub(in crate::engine) struct CheckedFile<F> {
    file: F,
    checksums: Arc<Checksums>,
    /// The header of the commit in progress. It waits for that commit's sync, because other syncs
    /// must come before it.
    header: Mutex<Option<Vec<u8>>>,
    /// True if the file has grown since the last sync.
    has_grown: AtomicBool,
}

impl<F: StorageBackend> CheckedFile<F> {
    pub(in crate::engine) fn new(file: F, checksums: Arc<Checksums>) -> Self {
        CheckedFile { file, checksums, header: Mutex::default(), has_grown: false.into() }
    }

    /// Reports an error of the file to the engine, and returns it.
    fn failed(&self, doing: &'static str, error: BackendError) -> BackendError {
        let error = error.into();
        self.checksums.failed(doing, &error);
        error.into()
    }

    fn write_through(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.file.write(offset, data).map_err(|e| self.failed("write a file", e))
    }

    fn sync(&self) -> Result<(), BackendError> {
        let result = self.file.sync_data();
        result.map_err(|e| io::Error::other(self.checksums.fail("sync a file", &e.into())).into())
    }
}

impl<F: StorageBackend> StorageBackend for CheckedFile<F> {
    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.file.read(offset, out).map_err(|e| self.failed("read a file", e))?;
        Ok(self.checksums.verify(offset, out)?)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.has_grown.fetch_or(len > self.len()?, Ordering::SeqCst);
        self.checksums.resized(len);
        self.file.set_len(len).map_err(|e| self.failed("resize a file", e))
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        if offset == 0 {
            *lock(&self.header) = Some(data.to_vec());
        } else {
            self.write_through(offset, data)?;
            self.checksums.written(offset, data);
        }
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let Some(header) = lock(&self.header).take() else {
            return if self.has_grown.load(Ordering::SeqCst) { Ok(()) } else { self.sync() };
        };
        if self.has_grown.swap(false, Ordering::SeqCst) {
            self.sync()?;
        }
        self.checksums.before_header(&header);
        self.write_through(0, &header)?;
        self.sync()
    }

    fn len(&self) -> Result<u64, BackendError> {
        self.file.len().map_err(|e| self.failed("measure a file", e))
    }

    // The other methods forward to the file.

    fn close(&self) -> Result<(), BackendError> {
        self.file.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_range(start, end)
    }

    fn try_lock_shared_range(
        &self,
        start: Bound<u64>,
        end: Bound<u64>,
    ) -> Result<bool, BackendError> {
        self.file.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.query_lock_range(start, end)
    }
}

#[cfg(test)]
mod tests;
