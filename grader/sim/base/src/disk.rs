//! A simulated disk that can crash.
//!
//! It has two halves. In the subject, [`RecordingDisk`] is the `redb::StorageBackend` that the
//! engine opens. It holds bytes in memory and records every write and sync as a [`DiskOp`]. In the
//! judge, [`DiskImage`] replays these operations. So the image always knows the bytes that a real
//! disk certainly holds (all synced ones), and those that it may hold. Each unsynced write may be
//! there completely, partly or not at all.
//!
//! To simulate a crash, the judge drops the subject and draws one of the images that a power cut
//! could have left ([`DiskImage::crash`]). Then it starts a new subject on this image. There are no
//! sleeps, and the seed decides everything.
//!
//! # Invariants
//!
//! - Synced bytes survive every crash unchanged.
//! - A file is torn only at multiples of [`SECTOR`] bytes, wherever a write began. Each sector
//!   holds the bytes that it had at some moment since the last sync.
//! - The length is also one that the file had since the last sync. Writes beyond it are lost.
//!
//! The disk never reports a successful sync without making the writes durable. Synced bytes change
//! only if a test asks for it, with `sim::world::World::damage`.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use redb::{BackendError, StorageBackend};
use serde::{Deserialize, Serialize};

use crate::rng::Rng;

/// The size of a sector in bytes. A disk writes a sector completely or not at all, as disks have
/// guaranteed for decades.
pub const SECTOR: usize = 512;

/// A value that stands for a bad sector. The storages of projects 1 and 4 fail when they read it.
pub const UNREADABLE: &[u8] = b"(a bad sector)";

/// An operation of a program on its disk.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiskOp {
    /// Writes bytes at an offset. They are durable only after the next [`DiskOp::Sync`].
    Write {
        /// The byte offset in the file.
        offset: u64,
        /// The written bytes.
        #[serde(with = "serde_bytes")]
        data: Vec<u8>,
    },
    /// Sets the file's length in bytes. New bytes are zero.
    SetLen(u64),
    /// Makes all earlier writes durable.
    Sync,
    /// A call that failed because of [`RecordingDisk::fail`]. It changed nothing, and earlier
    /// unsynced writes may be lost.
    Failed(DiskCall),
}

/// The types of calls that can fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum DiskCall {
    /// A write or a change of the length.
    Write,
    Sync,
}

impl std::fmt::Debug for DiskOp {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            DiskOp::Write { offset, data } => write!(f, "write {} bytes at {offset}", data.len()),
            DiskOp::SetLen(len) => write!(f, "set length {len}"),
            DiskOp::Sync => f.write_str("sync"),
            DiskOp::Failed(DiskCall::Write) => f.write_str("failed write"),
            DiskOp::Failed(DiskCall::Sync) => f.write_str("failed sync"),
        }
    }
}

type Watcher = Box<dyn Fn(DiskOp) + Send>;

#[derive(Default)]
struct Recorded {
    bytes: Vec<u8>,
    ops: Vec<DiskOp>,
    watcher: Option<Watcher>,
    // The type of call that will fail, and a countdown of such calls: at 1, the next one fails.
    failing: Option<(DiskCall, u64)>,
    failed: bool,
}

impl Recorded {
    fn note(&mut self, op: DiskOp) {
        match &self.watcher {
            Some(watcher) => watcher(op),
            None => self.ops.push(op),
        }
    }

    fn allow(&mut self, call: DiskCall) -> io::Result<()> {
        if let Some((counted, left)) = &mut self.failing
            && *counted == call
        {
            *left = left.saturating_sub(1);
            self.failed |= *left == 0;
        }
        if !self.failed {
            return Ok(());
        }
        self.note(DiskOp::Failed(call));
        Err(io::Error::other("the disk failed (EIO, injected by the simulator)"))
    }
}

/// The subject's half: a file in memory that records its operations. Clones share the file.
#[derive(Clone, Default)]
pub struct RecordingDisk(Arc<Mutex<Recorded>>);

impl std::fmt::Debug for RecordingDisk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "RecordingDisk({} bytes)", self.lock().bytes.len())
    }
}

impl RecordingDisk {
    /// Creates a disk with these bytes.
    pub fn new(bytes: Vec<u8>) -> Self {
        RecordingDisk(Arc::new(Mutex::new(Recorded { bytes, ..Recorded::default() })))
    }

    /// Like [`RecordingDisk::new`], but calls `watcher` with each operation when it happens.
    /// [`RecordingDisk::take_ops`] then returns nothing. `watcher` must not use the disk.
    pub fn watched(bytes: Vec<u8>, watcher: impl Fn(DiskOp) + Send + 'static) -> Self {
        let watcher: Option<Watcher> = Some(Box::new(watcher));
        RecordingDisk(Arc::new(Mutex::new(Recorded { bytes, watcher, ..Recorded::default() })))
    }

    /// Returns the operations since the last call, in order.
    pub fn take_ops(&self) -> Vec<DiskOp> {
        std::mem::take(&mut self.lock().ops)
    }

    /// Makes the `nth` call of this type fail (1 is the next one), and every later write and sync.
    pub fn fail(&self, call: DiskCall, nth: u64) {
        self.lock().failing = Some((call, nth.max(1)));
    }

    // The lock is needed because redb requires `Sync`; only one thread uses it. A panic elsewhere
    // cannot leave the bytes in an invalid state, so a poisoned lock can be used.
    fn lock(&self) -> MutexGuard<'_, Recorded> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl StorageBackend for RecordingDisk {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.lock().bytes.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let disk = self.lock();
        let range = span(offset, out.len())?;
        let bytes = disk.bytes.get(range).ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?;
        out.copy_from_slice(bytes);
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut disk = self.lock();
        disk.allow(DiskCall::Write)?;
        resize(&mut disk.bytes, usize::try_from(len).map_err(io::Error::other)?);
        disk.note(DiskOp::SetLen(len));
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut disk = self.lock();
        disk.allow(DiskCall::Sync)?;
        disk.note(DiskOp::Sync);
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut disk = self.lock();
        let range = span(offset, data.len())?;
        disk.allow(DiskCall::Write)?;
        let bytes =
            disk.bytes.get_mut(range).ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?;
        bytes.copy_from_slice(data);
        disk.note(DiskOp::Write { offset, data: data.to_vec() });
        Ok(())
    }
}

fn span(offset: u64, len: usize) -> io::Result<Range<usize>> {
    let start = usize::try_from(offset).map_err(io::Error::other)?;
    let end = start.checked_add(len).ok_or(io::ErrorKind::InvalidInput)?;
    Ok(start..end)
}

/// The judge's half: the bytes that the disk certainly holds, and those that it may hold.
#[derive(Debug, Clone, Default)]
pub struct DiskImage {
    synced: Vec<u8>,
    pending: Vec<DiskOp>,
    syncs: u64,
    failed: bool,
}

/// The largest size of a subject's disk, in bytes (256 MiB). Writes beyond this size are ignored.
const MAX_DISK: usize = 256 << 20;

impl DiskImage {
    /// Applies one operation of the subject.
    pub fn apply(&mut self, op: DiskOp) {
        match op {
            // After a failed call, a later successful sync proves nothing: the system may have
            // marked the lost pages as clean. PostgreSQL found this behaviour of fsync in 2018.
            DiskOp::Sync if self.failed => {}
            DiskOp::Failed(_) => self.failed = true,
            DiskOp::Sync => {
                for op in std::mem::take(&mut self.pending) {
                    write_all(&mut self.synced, &op);
                }
                self.syncs += 1;
            }
            op => self.pending.push(op),
        }
    }

    /// Creates a disk on which these bytes are durable.
    pub fn of(bytes: Vec<u8>) -> Self {
        DiskImage { synced: bytes, ..Self::default() }
    }

    /// The bytes that certainly survive: all synced ones.
    pub fn synced(&self) -> &[u8] {
        &self.synced
    }

    /// The number of syncs.
    pub fn syncs(&self) -> u64 {
        self.syncs
    }

    /// Returns true if a call has failed.
    pub fn failed(&self) -> bool {
        self.failed
    }

    /// The number of operations that wait for a sync.
    pub fn unsynced(&self) -> usize {
        self.pending.len()
    }

    /// Returns the bytes after a clean stop: all writes, synced or not.
    pub fn all(&self) -> Vec<u8> {
        let mut bytes = self.synced.clone();
        self.pending.iter().for_each(|op| write_all(&mut bytes, op));
        bytes
    }

    /// Simulates a power cut, and returns the remaining bytes: all synced ones, and a random part
    /// of the unsynced sectors. The image continues with these bytes.
    pub fn crash(&mut self, rng: &mut Rng) -> Vec<u8> {
        let pending = std::mem::take(&mut self.pending);
        self.failed = false;
        let newest = surviving_writes(&pending, rng);
        // A file system records changes to the length in order, so the first few of them survive.
        let resizes = pending.iter().filter(|op| matches!(op, DiskOp::SetLen(_))).count();
        let mut kept_resizes = if resizes == 0 { 0 } else { rng.below(resizes + 1) };
        let mut final_len = None;
        for (number, op) in pending.iter().enumerate() {
            match op {
                DiskOp::Write { offset, data } => {
                    for (offset, part) in sectors(*offset, data) {
                        if newest.get(&(offset / SECTOR as u64)).is_some_and(|n| number <= *n) {
                            let op = DiskOp::Write { offset, data: part.to_vec() };
                            write_all(&mut self.synced, &op);
                        }
                    }
                }
                DiskOp::SetLen(_) if kept_resizes > 0 => {
                    kept_resizes -= 1;
                    write_all(&mut self.synced, op);
                }
                DiskOp::SetLen(_) => final_len = final_len.or(Some(self.synced.len())),
                DiskOp::Sync | DiskOp::Failed(_) => {}
            }
        }
        if let Some(len) = final_len {
            self.synced.truncate(len);
        }
        self.synced.clone()
    }
}

// Randomly picks, for each sector, the last write that survives. Maps each sector to that write's
// index in `pending`.
fn surviving_writes(pending: &[DiskOp], rng: &mut Rng) -> BTreeMap<u64, usize> {
    let writes = pending.iter().enumerate().filter_map(|(number, op)| match op {
        DiskOp::Write { offset, data } => Some((*offset, number, data)),
        _ => None,
    });
    let mut writes: Vec<_> = writes.collect();
    // Draw in the order of the offsets, not of the calls. Then a seed gives the same result if the
    // student's code only changes the order of its writes.
    writes.sort_by_key(|(offset, ..)| *offset);
    let mut newest = BTreeMap::new();
    for (offset, number, data) in writes {
        let kept_part = rng.below(3);
        for (offset, _) in sectors(offset, data) {
            let kept = match kept_part {
                0 => false,
                1 => true,
                _ => rng.chance(50),
            };
            if kept {
                let last = newest.entry(offset / SECTOR as u64).or_insert(number);
                *last = number.max(*last);
            }
        }
    }
    newest
}

// Splits a write at the sector boundaries of the file. Returns each part with its offset.
fn sectors(mut offset: u64, data: &[u8]) -> impl Iterator<Item = (u64, &[u8])> {
    let used = usize::try_from(offset % SECTOR as u64).unwrap_or_default();
    let (first, rest) = data.split_at(data.len().min(SECTOR - used));
    first.chunks(SECTOR).chain(rest.chunks(SECTOR)).map(move |part| {
        let start = offset;
        offset = offset.saturating_add(part.len() as u64);
        (start, part)
    })
}

// Tolerates invalid operations. They come from the subject's process, and must not crash the judge.
// A write beyond the end of the file extends it.
fn write_all(bytes: &mut Vec<u8>, op: &DiskOp) {
    match op {
        DiskOp::Write { offset, data } => {
            let Ok(range) = span(*offset, data.len()) else { return };
            let Range { start, end } = range;
            if end > MAX_DISK {
                return;
            }
            if bytes.len() < end {
                resize(bytes, end);
            }
            bytes[start..end].copy_from_slice(data);
        }
        DiskOp::SetLen(len) => {
            resize(bytes, usize::try_from(*len).map_or(MAX_DISK, |len| len.min(MAX_DISK)));
        }
        DiskOp::Sync | DiskOp::Failed(_) => {}
    }
}

/// Shortens a file's contents to `len`, or appends zeros.
///
/// This avoids `Vec::resize`. At this crate's optimization level, the compiler may reuse a
/// dependency's unoptimized copy of that function. Then a fifth of a test's time goes into writing
/// zeros one by one.
fn resize(bytes: &mut Vec<u8>, len: usize) {
    static ZEROS: [u8; 4096] = [0; 4096];
    bytes.truncate(len);
    bytes.reserve(len - bytes.len());
    while bytes.len() < len {
        bytes.extend_from_slice(&ZEROS[..ZEROS.len().min(len - bytes.len())]);
    }
}
