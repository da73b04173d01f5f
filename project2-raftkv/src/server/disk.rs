//! The files of a store: the data, the log, and the log's journal.
//!
//! All three are created together, in a directory that is renamed to `store` when they are
//! complete. If a file is missing in `store`, it was lost, and the store must not start. With an
//! empty new file, it would have forgotten its votes. The same is true for an older copy of one
//! file; see [`startup_checks`], and the journal's documentation in `log_store`.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use standalone::engine::{
    CF_DEFAULT, Engine, Options, database_exists, drop_cached_pages, sync_dir,
};
use standalone::server::lost_file;

use crate::Result;
use crate::error::Error;
use crate::log_store::{LogStore, RedbLog, WalLog};
use crate::startup_checks::{self, DATA, JOURNAL, LOG};

/// The folder with the files below, in the data directory.
pub const STORE: &str = "store";

/// The length of the log's journal in bytes.
const JOURNAL_BYTES: usize = 16 << 20;

/// The shares of a store's memory for caches, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryBudget {
    pub data_pages: usize,
    /// Pages of the log. redb keeps changed pages in half of them. If a fold of the journal does
    /// not fit there, its pages are written, read for their checksums, and written again.
    pub log_pages: usize,
    /// The newest entries of all regions.
    pub entries: usize,
}

impl MemoryBudget {
    /// Divides this many bytes among the caches.
    pub fn of(bytes: usize) -> Self {
        let (log_pages, entries) = (bytes / 4, bytes / 8);
        MemoryBudget { data_pages: bytes - log_pages - entries, log_pages, entries }
    }
}

/// An open store with its files.
pub struct Opened<S> {
    pub kv: Engine,
    pub log: Arc<dyn LogStore>,
    /// The store that uses these files.
    pub store: S,
}

fn failed(e: io::Error) -> Error {
    Error::System { doing: "prepare the data directory", what: e.to_string() }
}

/// Opens the store in `data`, or creates it. `cache_bytes` is its whole [`MemoryBudget`].
/// The caller must have locked the directory, and must know that a missing store is a new
/// one; see [`DataDir`](standalone::server::DataDir).
///
/// A new store is created in a directory with another name, which is renamed when it is complete.
/// So a crash during the first start leaves nothing that looks like a store.
///
/// # Errors
/// Any error of the engine or of `store`, [`Error::Corrupt`] if a file is missing, damaged or an
/// older copy, and [`Error::System`] if the directory cannot be created.
pub fn open<S>(
    data: &Path,
    cache_bytes: usize,
    store: impl Fn(&Engine, &Arc<dyn LogStore>) -> Result<S>,
) -> Result<Opened<S>> {
    let (whole, making) = (data.join(STORE), data.join("store.new"));
    if !whole.exists() {
        if making.exists() {
            fs::remove_dir_all(&making).map_err(failed)?;
        }
        drop(open_in(&making, cache_bytes, &store)?);
        fs::rename(&making, &whole).map_err(failed)?;
        sync_dir(data).map_err(failed)?;
    }
    if let Some(name) = startup_checks::missing(|name| database_exists(&whole.join(name))) {
        return Err(lost_file(&whole.join(name)).into());
    }
    open_in(&whole, cache_bytes, &store)
}

fn open_in<S>(
    dir: &Path,
    cache_bytes: usize,
    store: &impl Fn(&Engine, &Arc<dyn LogStore>) -> Result<S>,
) -> Result<Opened<S>> {
    let budget = MemoryBudget::of(cache_bytes);
    let options = Options { cache_bytes: budget.data_pages, ..Options::default() };
    let kv = Engine::open_lazily(dir, DATA, &options)?;
    super::stages::check_data(&kv)?;
    let options =
        Options { cfs: vec![CF_DEFAULT], cache_bytes: budget.log_pages, ..Options::default() };
    let table = Engine::open(dir, LOG, &options)?;
    // The functions below do not know the path, so add it to their errors.
    let named = |error| match error {
        Error::Corrupt(what) => Error::Corrupt(format!("{}: {what}", dir.display())),
        other => other,
    };
    startup_checks::count(&kv, &table).map_err(named)?;
    let failed = |what: String| Error::System { doing: "open the log's journal", what };
    let journal = File::options()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(dir.join(JOURNAL))
        .map_err(|e| failed(e.to_string()))?;
    drop_cached_pages(&journal).map_err(|e| failed(e.to_string()))?;
    // Reading ahead would cache the file in large pages, which are slow to sync. This is only a hint.
    #[cfg(target_os = "linux")]
    let _ = rustix::fs::fadvise(&journal, 0, None, rustix::fs::Advice::Random);
    let journal = redb::backends::FileBackend::new(journal);
    let log = WalLog::open(RedbLog::new(table.clone()), journal, JOURNAL_BYTES).map_err(named)?;
    startup_checks::check_regions(&kv, &table).map_err(named)?;
    let log: Arc<dyn LogStore> = Arc::new(log);
    let store = store(&kv, &log).map_err(named)?;
    Ok(Opened { kv, log, store })
}

/// Returns a number that is most likely unique, made of the time, the process id and `id`. It
/// identifies a new disk, and is the seed for election timeouts. It need not be secure against
/// attackers.
pub fn draw(id: u64) -> u64 {
    // The clock is read only here. Inner code that needs random numbers gets this one as a seed.
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let nanos = u64::try_from(now.as_nanos()).unwrap_or(u64::MAX);
    (nanos ^ (u64::from(std::process::id()) << 32) ^ id).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}
