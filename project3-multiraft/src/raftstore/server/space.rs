//! Decides how short of disk space a store is, so that no write can use up the disk.
//!
//! A store that runs out of space must exit, and even a delete needs space: an entry in the log, and
//! copies of the pages that it changes. So the store gives up its work in three steps. It is
//! *short* below its reserve, at the *floor* below half of it, and *full* below a last margin.
//!
//! | write | short | floor | full | decided in |
//! |---|---|---|---|---|
//! | raw put or swap; prewrite with a put | no | no | no | `RaftStorage`; project 4's `shortage.rs` |
//! | the same, marked `AllowedOnAlmostFull` | yes | no | no | the same |
//! | rollback that finds no lock | no | no | no | `shortage.rs` |
//! | rollback that finds locks on only some keys | yes | no | no | `shortage.rs` |
//! | prewrite of deletes, pessimistic lock | yes | no | no | `shortage.rs` |
//! | split that a client asks for | yes | no | no | project 4's `regions.rs` |
//! | raw delete, delete of a range, garbage collection | yes | yes | no | `RaftStorage` |
//! | heartbeat or push of a lock; a reader's rollback of a missing lock | yes | yes | no | `RaftStorage` |
//! | commit, rollback or resolution of existing locks | yes | yes | yes | `RaftStorage` |
//! | a leader's entry, on a follower | yes | yes | only if a full leader would propose it | `intake` |
//! | vote, truncation, split by size, change of members, expiry | yes | yes | yes | |
//! | snapshot | if it fits | if it fits | no | `intake` |
//! | the copy that shrinks a file; removal of unused values | if it fits | if it fits | if it fits | project 2's `shrinker.rs` |
//!
//! A leader refuses a write before it proposes it, so a refusal changes nothing and takes no space.
//! A commit is never refused, because its transaction may be decided already. Such writes are
//! bounded by the existing locks, and the floor allows no new ones.
//!
//! The writes that go on must not grow the files either. So a short store syncs its data in every
//! tick, lets large writes wait for that (`intake`), and truncates its logs early. At the floor, it
//! no longer keeps a long log for a slow member. A lower reserve admits more kinds of writes, but
//! gives them no more room. So this pacing begins at the default reserve, or at a higher one.
//!
//! Deleting data frees pages inside `kv.redb`, but rarely makes the file shorter. Half of those pages
//! count as space, because commits need some for their copies. They never stand for the last quarter
//! of the reserve or for the margin, because the log cannot use them.
//!
//! Some file systems report no size. Such a disk counts as large enough, as it does for the
//! scheduler.
//!
//! Left out: the margin is an estimate, and a quota is invisible. If accepted writes need more
//! space than there is, the store still exits, and starts again with its `spare`.

use std::path::Path;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use raftkv::RaftStorage;
use raftkv::storage::Shortage;
use standalone::engine::Engine;

use super::driver::Inputs;
use super::intake::Room;
use super::spare::Spare;

/// The steps that give a store space again. Refusals and `tinykv ctl health` print them, and the
/// manual explains them.
pub const WAY_OUT: &str = "add space or a store, or delete data. After deletes in transactions, \
    run `tinykv ctl gc --life-time 0`. If deletes are still refused after that, restart the stores \
    with a lower --reserve-mib";

/// Returns the steps for a store that takes no writes. They replace [`WAY_OUT`], because such a
/// store takes no deletes either.
pub fn way_out_when_full(store: u64) -> String {
    format!(
        "add space to that disk, because it has no room even for deletes. Or replace the store: \
         start a new one, and run `tinykv ctl remove-store {store}`"
    )
}

/// The stand-in for a disk of unknown size. It exceeds every real disk, but sums do not overflow.
const UNKNOWN_DISK: Disk = Disk { capacity: 1 << 62, available: 1 << 62 };

/// The default reserve. A small disk keeps a quarter of its size instead.
const DEFAULT_RESERVE_BYTES: u64 = 256 << 20;

/// The largest margin. A small disk keeps a sixteenth of its size instead.
const MAX_MARGIN_BYTES: u64 = 16 << 20;

/// The time for which a file's copy still counts as free after it has replaced the file. The old
/// file takes space until its last reader is gone.
const OLD_FILE_GRACE_PERIOD: Duration = Duration::from_secs(2);

/// The shortest pause between two counts of the free pages.
const MIN_PAGE_COUNT_INTERVAL: Duration = Duration::from_secs(2);

/// The size of a disk and its free space, in bytes.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Disk {
    pub(super) capacity: u64,
    pub(super) available: u64,
}

impl Disk {
    /// Measures the disk that holds a path. Returns `None` if its size is unknown.
    pub(super) fn measure(path: &Path) -> Option<Disk> {
        let disk = fs4::statvfs(path).ok().filter(|disk| disk.total_space() > 0)?;
        Some(Disk { capacity: disk.total_space(), available: disk.available_space() })
    }
}

/// The free space of a store.
pub(super) struct Space {
    store_id: u64,
    kv: Engine,
    spare: Spare,
    storage: Arc<RaftStorage<Inputs>>,
    /// The operator's choice of a reserve, in bytes.
    configured_reserve_bytes: Option<u64>,
    /// The size of the free pages at the last count, and the time of the next count.
    free_page_bytes_until: (u64, Instant),
    /// True if the free pages count as space.
    counts_free_pages: bool,
    /// A count reads the whole file, so it has a thread.
    free_page_counter: Option<JoinHandle<(u64, Instant)>>,
    /// The free space without the copy of a shrink, and the time until which it counts.
    free_bytes_without_copy_until: (u64, Instant),
    /// The bytes that the file system has left, if it tells.
    pub(super) available_bytes: Option<u64>,
    /// The reserve for the disk's current size, in bytes.
    pub(super) reserve_bytes: u64,
    pub(super) room: Room,
}

impl Space {
    pub(super) fn new(
        store: u64,
        kv: Engine,
        spare: Spare,
        storage: Arc<RaftStorage<Inputs>>,
        configured_reserve_bytes: Option<u64>,
    ) -> Self {
        let counted = (0, Instant::now());
        let mut space = Space {
            store_id: store,
            kv,
            spare,
            storage,
            configured_reserve_bytes,
            free_page_bytes_until: counted,
            counts_free_pages: false,
            free_page_counter: None,
            free_bytes_without_copy_until: (0, Instant::now()),
            available_bytes: None,
            reserve_bytes: 0,
            room: Room::default(),
        };
        space.check(0);
        space
    }

    /// Returns true while a thread reads the file to count its free pages.
    pub(super) fn is_counting(&self) -> bool {
        self.free_page_counter.is_some()
    }

    /// Returns the size above which a short store's logs are truncated completely. That costs a
    /// slow member a snapshot, so it begins only at the floor.
    pub(super) fn log_budget(&self) -> u64 {
        if self.room.shortage >= Some(Shortage::Floor) { self.reserve_bytes / 8 } else { u64::MAX }
    }

    /// Measures the space, and tells the storage about a change. It does not wait for the disk.
    /// `log_bytes` is the size of the entries in all logs.
    pub(super) fn check(&mut self, log_bytes: u64) {
        let Some(path) = self.kv.path() else { return };
        let disk = Disk::measure(path);
        self.available_bytes = disk.map(|disk| disk.available);
        let Disk { capacity, available } = disk.unwrap_or(UNKNOWN_DISK);
        let default_reserve = DEFAULT_RESERVE_BYTES.min(capacity / 4);
        self.reserve_bytes = self.configured_reserve_bytes.unwrap_or(default_reserve);
        // Entries may still have to go from the journal into the log's table, and into the data.
        let need = (1 << 20) + 2 * log_bytes + path.metadata().map_or(0, |file| file.len() / 8);
        let margin = need.min(MAX_MARGIN_BYTES).min(capacity / 16);
        // A start may use one margin, and the store then needs another to take deletes.
        self.spare.grow(2 * margin, available);
        // A shrink returns its space soon, and ends early if the disk gets full.
        let copy_size = |name: &str| size_on_disk(&path.with_file_name(name));
        if let Some(copy) = copy_size("kv.copy").or_else(|| copy_size("raft.copy")) {
            self.free_bytes_without_copy_until =
                (available + copy, Instant::now() + OLD_FILE_GRACE_PERIOD);
        } else if self.free_bytes_without_copy_until.1 <= Instant::now() {
            self.free_bytes_without_copy_until.0 = 0;
        }
        let free = available.max(self.free_bytes_without_copy_until.0);
        self.note_count(free);
        let reusable = self.free_page_bytes_until.0 / 2;
        let limits = [
            (Shortage::Full, available < margin),
            (Shortage::Floor, free + reusable < self.reserve_bytes / 2),
            (Shortage::Short, free + reusable < self.reserve_bytes),
        ];
        let level = limits.into_iter().find_map(|(level, is_below)| is_below.then_some(level));
        let is_tight = level.is_some() || available < default_reserve;
        let room = Room {
            shortage: level,
            is_tight,
            bytes_above_margin: available.saturating_sub(margin),
            reusable_bytes: reusable,
        };
        if level != std::mem::replace(&mut self.room, room).shortage {
            let why = level.map(|level| self.refusal(level));
            tracing::warn!("{}", why.as_deref().unwrap_or("the disk has enough space again"));
            self.storage.set_shortage(level.zip(why));
        }
    }

    fn refusal(&self, level: Shortage) -> String {
        let (what, way_out) = match level {
            Shortage::Short => ("no new values", WAY_OUT.into()),
            Shortage::Floor => ("no new values or transactions", WAY_OUT.into()),
            Shortage::Full => ("no writes", way_out_when_full(self.store_id)),
        };
        format!("the disk of store {} is almost full, so it takes {what}: {way_out}", self.store_id)
    }

    /// Takes the result of a finished count, which matters only while it can decide the level.
    fn note_count(&mut self, free: u64) {
        if let Some(thread) = self.free_page_counter.take_if(|thread| thread.is_finished()) {
            self.free_page_bytes_until =
                thread.join().unwrap_or((0, Instant::now() + MIN_PAGE_COUNT_INTERVAL));
        }
        self.counts_free_pages = (self.reserve_bytes / 4..self.reserve_bytes).contains(&free);
        if !self.counts_free_pages {
            self.free_page_bytes_until.0 = 0;
        }
    }

    /// Begins a count of the free pages, if they matter and it is time.
    pub(super) fn count_pages(&mut self) {
        if self.counts_free_pages
            && self.free_page_counter.is_none()
            && self.free_page_bytes_until.1 <= Instant::now()
        {
            let (kv, began) = (self.kv.clone(), Instant::now());
            let count = move || {
                (
                    free_pages(&kv).unwrap_or(0),
                    Instant::now() + MIN_PAGE_COUNT_INTERVAL + 10 * began.elapsed(),
                )
            };
            self.free_page_counter =
                thread::Builder::new().name("free pages".into()).spawn(count).ok();
        }
    }
}

/// Waits for the thread, so that the file can be opened again.
impl Drop for Space {
    fn drop(&mut self) {
        let _ = self.free_page_counter.take().map(JoinHandle::join);
    }
}

/// Returns the bytes that a file has on the disk. Its length includes holes.
pub(super) fn size_on_disk(file: &Path) -> Option<u64> {
    fs4::FileExt::allocated_size(&std::fs::File::open(file).ok()?).ok()
}

/// Returns the bytes that the file has on the disk but does not use.
fn free_pages(kv: &Engine) -> Option<u64> {
    Some(size_on_disk(kv.path()?)?.saturating_sub(kv.used_bytes().ok()?))
}

#[test]
fn the_space_of_a_disk_is_measured() {
    // A file system in memory may be completely empty.
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("used"), [1; 4096]).unwrap();
    let disk = Disk::measure(dir.path()).unwrap();
    assert!(0 < disk.available && disk.available < disk.capacity, "{disk:?}");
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
