//! Opens the files of a simulated store. The stores of projects 2, 3 and 4 share this module.

use std::sync::Arc;

use raftkv::log_store::{LogStore, RedbLog, WalLog};
use raftkv::startup_checks::{self, DATA, FILES, JOURNAL, LOG};
use raftkv::{Error, Result};
use redb::StorageBackend as _;
use sim::cluster::recorder::Recorder;
use standalone::engine::{CF_DEFAULT, Engine, Options};

/// A small size, so that the journal is often full.
const JOURNAL_BYTES: usize = 4 << 10;

/// Marks the files of a store as complete.
///
/// The server creates a store in a directory with a temporary name, and renames it when it is
/// complete. So a crash during the very first start leaves no store. A simulated world has no
/// directories, so this file shows that the others are complete.
const WHOLE: &str = "whole";

/// If a file with this name exists, the store has a journal and makes all checks of the server.
/// Graded tests damage no files, so they save the time for these checks.
pub const CHECKED: &str = "checked";

/// Returns true if the store has the file [`CHECKED`].
pub fn is_checked(recorder: &Recorder) -> bool {
    recorder.files().iter().any(|name| name == CHECKED)
}

/// If a file with this name exists beside [`CHECKED`], the store also has a server's settings. The
/// test chooses only those that have a flag.
pub const AS_SERVER: &str = "as-server";

/// Returns true if the store has the file [`AS_SERVER`].
pub fn is_server(recorder: &Recorder) -> bool {
    recorder.files().iter().any(|name| name == AS_SERVER)
}

/// Opens or creates the data, the log's table and the log. Call [`note_whole`] once the store is
/// open, too.
pub fn open(
    recorder: &Recorder,
    with_journal: bool,
) -> Result<(Engine, Engine, Arc<dyn LogStore>)> {
    let checked = is_checked(recorder);
    let exists = |name: &str| recorder.disk(name).len().is_ok_and(|len| len > 0);
    if !exists(WHOLE) {
        for name in FILES {
            recorder.remove(name);
        }
    } else if checked && let Some(name) = startup_checks::missing(exists) {
        return Err(Error::Corrupt(format!("{name} is missing")));
    }
    let engine = if checked { Engine::with_checked_backend } else { Engine::with_backend };
    // A server has more data than cache, so its readers write pages, too.
    let cache_bytes = if is_server(recorder) { 32 << 10 } else { 4 << 20 };
    let options = Options { cache_bytes, verify: checked, ..Options::default() };
    let kv = engine(recorder.disk(DATA), &options)?;
    if is_server(recorder) {
        // The storms write only short values, so all count as long.
        kv.separate_long_values(0)?;
    }
    let options = Options { cfs: vec![CF_DEFAULT], ..options };
    let table = engine(recorder.disk(LOG), &options)?;
    if checked {
        startup_checks::count(&kv, &table)?;
    }
    if !with_journal && !checked {
        return Ok((kv, table.clone(), Arc::new(RedbLog::new(table))));
    }
    let log = WalLog::open(RedbLog::new(table.clone()), recorder.disk(JOURNAL), JOURNAL_BYTES)?;
    if checked {
        startup_checks::check_regions(&kv, &table)?;
    }
    Ok((kv, table, Arc::new(log)))
}

/// Records that the first start is complete.
pub fn note_whole(recorder: &Recorder) -> Result<()> {
    let failed = |e: redb::BackendError| Error::System { doing: "start", what: e.to_string() };
    let whole = recorder.disk(WHOLE);
    if whole.len().map_err(failed)? == 0 {
        whole.set_len(1).map_err(failed)?;
        whole.write(0, &[1]).map_err(failed)?;
        whole.sync_data().map_err(failed)?;
    }
    Ok(())
}
