//! Keeps a spare file, so that a store starts again after another program has filled its disk.
//!
//! A start needs disk space: it folds the journal into the log's table, applies the entries that were not
//! synced, and saves a new stamp. So each start first deletes the spare. It does not ask whether
//! the disk is full, because the answer would not show a quota. A running store never deletes the
//! spare, because the other program may still be writing, and would take that space, too.
//!
//! The spare grows with the work that a start could have, so a store with little data has a small
//! one. It takes at most a quarter of the free space. Under a quota, the deleted spare may be all
//! the free space that there is. So for a minute, the new one takes at most a quarter of that. A
//! store that has used its spare then has room to work, and a smaller spare for the next time.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// The file's name in the data directory. Its content means nothing.
const FILE_NAME: &str = "spare";

/// The time until the file may grow to its full size, after a start or a failed attempt.
const GROW_DELAY: Duration = Duration::from_secs(60);

/// The spare file of a store.
pub(super) struct Spare {
    path: PathBuf,
    /// The bytes that the file has on the disk.
    allocated_bytes: u64,
    /// Allocating may wait for the disk, so it has a thread. It returns the new size.
    allocating_thread: Option<JoinHandle<Option<u64>>>,
    /// The largest size for now, and the time at which this limit ends.
    max_bytes_until: (u64, Instant),
}

impl Spare {
    /// Deletes the spare in a locked data directory, so that the start can use its space.
    pub(super) fn release(data: &Path) -> Spare {
        let path = data.join(FILE_NAME);
        let limit = super::space::size_on_disk(&path).filter(|&size| size > 0);
        let limit = (limit.map_or(u64::MAX, |size| size / 4), Instant::now() + GROW_DELAY);
        if let Err(error) = fs::remove_file(&path)
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(%error, "cannot delete the spare file, so the start has less room");
        }
        Spare { path, allocated_bytes: 0, allocating_thread: None, max_bytes_until: limit }
    }

    /// Lets the file grow to about `wanted` bytes. It does not wait for the disk.
    pub(super) fn grow(&mut self, wanted: u64, available: u64) {
        if let Some(thread) = self.allocating_thread.take_if(|thread| thread.is_finished()) {
            match thread.join() {
                Ok(Some(size)) => self.allocated_bytes = size,
                _ => self.max_bytes_until = (self.allocated_bytes, Instant::now() + GROW_DELAY),
            }
            // `available` may be from before the file grew.
            return;
        }
        let limit =
            if Instant::now() < self.max_bytes_until.1 { self.max_bytes_until.0 } else { u64::MAX };
        let size = wanted.min(limit).min((available + self.allocated_bytes) / 4);
        if size > self.allocated_bytes + self.allocated_bytes / 8
            && self.allocating_thread.is_none()
        {
            let (path, old_size) = (self.path.clone(), self.allocated_bytes);
            let grow = move || {
                let done = allocate(&path, old_size, size);
                done.inspect_err(|error| tracing::warn!(%error, "cannot grow the spare file"))
                    .ok()?;
                Some(size)
            };
            self.allocating_thread = thread::Builder::new().name("spare".into()).spawn(grow).ok();
        }
    }
}

/// Lets a file grow on the disk, or leaves it at its old size.
fn allocate(path: &Path, old_size: u64, size: u64) -> io::Result<()> {
    let file = File::options().write(true).create(true).truncate(false).open(path)?;
    // An attempt that fails at a quota may have taken all that was left of it.
    fs4::FileExt::allocate(&file, size).or_else(|error| file.set_len(old_size).and(Err(error)))
}

/// Waits for the thread, so that nothing writes to the directory after it is unlocked.
impl Drop for Spare {
    fn drop(&mut self) {
        let _ = self.allocating_thread.take().map(JoinHandle::join);
    }
}

#[cfg(target_os = "linux")]
#[test]
fn a_start_gets_most_of_the_spare_for_a_minute_whatever_the_disk_reports() {
    const WANTED_BYTES: u64 = 4 << 20;
    let dir = tempfile::tempdir().unwrap();
    let size = || dir.path().join(FILE_NAME).metadata().map_or(0, |file| file.len());
    let grow = |spare: &mut Spare| {
        spare.grow(WANTED_BYTES, 1 << 40);
        spare.allocating_thread.take().unwrap().join().unwrap();
    };
    grow(&mut Spare::release(dir.path()));
    assert_eq!(size(), WANTED_BYTES, "a new store does not wait");

    let mut spare = Spare::release(dir.path());
    assert_eq!(size(), 0);
    grow(&mut spare);
    assert!(
        (WANTED_BYTES / 4..WANTED_BYTES / 3).contains(&size()),
        "the spare has {} bytes",
        size()
    );
    spare.max_bytes_until.1 = Instant::now();
    grow(&mut spare);
    assert_eq!(size(), WANTED_BYTES);
}
