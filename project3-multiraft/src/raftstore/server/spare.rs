//! Keeps a spare file, so that a store starts again after another program has filled its disk.
//!
//! A start writes: it folds the journal into the log's table, applies the entries that were not
//! synced, and saves a new stamp. So a start on a full disk first deletes the spare. A running
//! store never does, because the other program may still be writing, and would take that space,
//! too.
//!
//! The spare grows with the work that a start could have, so a store with little data has a small
//! one. It takes at most a quarter of the free space. So a store that has used its spare has room
//! to work, and a smaller spare for the next time.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// The file's name in the data directory. Its content means nothing.
const FILE: &str = "spare";

/// The pause after the file could not grow.
const PAUSE: Duration = Duration::from_secs(60);

/// The spare file of a store.
pub(super) struct Spare {
    path: PathBuf,
    /// The bytes that the file has on the disk.
    size: u64,
    /// Allocating may wait for the disk, so it has a thread. It returns the new size.
    growing: Option<JoinHandle<Option<u64>>>,
    next_attempt: Instant,
}

impl Spare {
    /// Finds the spare in a locked data directory. Deletes it if the free space is less than its
    /// size or than `least` bytes.
    pub(super) fn open(data: &Path, least: u64) -> Spare {
        let path = data.join(FILE);
        let mut size = super::space::size_on_disk(&path).unwrap_or(0);
        let is_needed = fs4::available_space(data).is_ok_and(|free| free < size.max(least));
        if is_needed && fs::remove_file(&path).is_ok() {
            tracing::warn!(bytes = size, "the disk is full: deleted the spare file to start");
            size = 0;
        }
        Spare { path, size, growing: None, next_attempt: Instant::now() }
    }

    /// Lets the file grow to about `wanted` bytes. It does not wait for the disk.
    pub(super) fn grow(&mut self, wanted: u64, available: u64) {
        if let Some(thread) = self.growing.take_if(|thread| thread.is_finished()) {
            match thread.join() {
                Ok(Some(size)) => self.size = size,
                _ => self.next_attempt = Instant::now() + PAUSE,
            }
            // `available` may be from before the file grew.
            return;
        }
        let size = wanted.min((available + self.size) / 4);
        let is_due = size > self.size + self.size / 8 && self.next_attempt <= Instant::now();
        if is_due && self.growing.is_none() {
            let path = self.path.clone();
            let allocate = move || {
                let file = File::options().write(true).create(true).truncate(false).open(path);
                let done = file.and_then(|file| fs4::FileExt::allocate(&file, size));
                done.inspect_err(|error| tracing::warn!(%error, "cannot grow the spare file"))
                    .ok()?;
                Some(size)
            };
            self.growing = thread::Builder::new().name("spare".into()).spawn(allocate).ok();
        }
    }
}

/// Waits for the thread, so that nothing writes to the directory after it is unlocked.
impl Drop for Spare {
    fn drop(&mut self) {
        let _ = self.growing.take().map(JoinHandle::join);
    }
}
