//! Keeps a reserve of disk space, so that a full store can still delete data.
//!
//! A store that runs out of space must exit, and even a delete needs space: an entry in the log, and
//! copies of the pages that it changes. So below the reserve, the store is *short*. As a leader it
//! refuses new values, and the scheduler gives it no new peers. All other work goes on.
//!
//! Deleting data frees pages inside `kv.redb`, but rarely makes the file shorter. Half of those pages
//! count as space, because commits need some for their copies. They never stand for the last quarter
//! of the reserve, because the log cannot use them.

use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use raftkv::RaftStorage;
use standalone::engine::Engine;

use super::driver::Inputs;

/// The default reserve. A small disk keeps a quarter of its size instead.
const RESERVE_BYTES: u64 = 256 << 20;

/// The shortest pause between two counts of the free pages.
const PAUSE: Duration = Duration::from_secs(2);

/// The free space of a store.
pub(super) struct Space {
    store: u64,
    kv: Engine,
    storage: Arc<RaftStorage<Inputs>>,
    /// The operator's choice of a reserve, in bytes.
    wanted: Option<u64>,
    /// The size of the free pages at the last count, and the time of the next count.
    counted: (u64, Instant),
    /// A count reads the whole file, so it has a thread.
    counting: Option<JoinHandle<(u64, Instant)>>,
    /// The bytes that the file system has left.
    pub(super) available: u64,
    /// The reserve for the disk's current size, in bytes.
    pub(super) reserve: u64,
    pub(super) is_short: bool,
}

impl Space {
    pub(super) fn new(
        store: u64,
        kv: Engine,
        storage: Arc<RaftStorage<Inputs>>,
        wanted: Option<u64>,
    ) -> Self {
        let counted = (0, Instant::now());
        let mut space = Space {
            store,
            kv,
            storage,
            wanted,
            counted,
            counting: None,
            available: 0,
            reserve: 0,
            is_short: false,
        };
        space.check();
        space
    }

    /// Measures the space, and tells the storage about a change. It does not wait for the disk.
    pub(super) fn check(&mut self) {
        let Some(Ok(disk)) = self.kv.path().map(fs4::statvfs) else { return };
        let reserve = self.wanted.unwrap_or(RESERVE_BYTES.min(disk.total_space() / 4));
        (self.available, self.reserve) = (disk.available_space(), reserve);
        if let Some(thread) = self.counting.take_if(|thread| thread.is_finished()) {
            self.counted = thread.join().unwrap_or((0, Instant::now() + PAUSE));
        }
        if !(reserve / 4..reserve).contains(&self.available) {
            self.counted.0 = 0;
        } else if self.counting.is_none() && self.counted.1 <= Instant::now() {
            let (kv, began) = (self.kv.clone(), Instant::now());
            let count = move || {
                (free_pages(&kv).unwrap_or(0), Instant::now() + PAUSE + 10 * began.elapsed())
            };
            self.counting = thread::Builder::new().name("free pages".into()).spawn(count).ok();
        }
        let is_short = self.available + self.counted.0 / 2 < reserve;
        if is_short != std::mem::replace(&mut self.is_short, is_short) {
            let (store, mib) = (self.store, reserve >> 20);
            let why = format!(
                "the disk of store {store} is almost full, so it takes no new values: delete data, or free its reserve of {mib} MiB"
            );
            tracing::warn!("{}", if is_short { &why } else { "the disk has enough space again" });
            self.storage.set_shortage(is_short.then_some(why));
        }
    }
}

/// Waits for the thread, so that the file can be opened again.
impl Drop for Space {
    fn drop(&mut self) {
        let _ = self.counting.take().map(JoinHandle::join);
    }
}

/// Returns the bytes that the file has on the disk but does not use. Its length includes holes.
fn free_pages(kv: &Engine) -> Option<u64> {
    let on_disk = fs4::FileExt::allocated_size(&std::fs::File::open(kv.path()?).ok()?).ok()?;
    Some(on_disk.saturating_sub(kv.used_bytes().ok()?))
}

#[test]
fn deleted_data_becomes_free_pages() {
    use standalone::engine::{CF_DEFAULT, Durability, Options, WriteBatch};
    let dir = tempfile::tempdir().unwrap();
    let kv = Engine::open(dir.path(), "kv.redb", &Options::default()).unwrap();
    let (mut fill, mut thin) = (WriteBatch::new(), WriteBatch::new());
    (0..200).for_each(|n| fill.put(CF_DEFAULT, [n], vec![7; 65_000]));
    (0..100).for_each(|n| thin.delete(CF_DEFAULT, [2 * n]));
    let [before, after] = [fill, thin].map(|batch| {
        kv.write(&batch, Durability::Immediate).unwrap();
        free_pages(&kv).unwrap()
    });
    assert!(after > before + (5 << 20), "{before} and {after} bytes");
}
