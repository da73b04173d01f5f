//! The thread that gives disk space back. It removes expired values ([`ExpiryCheck`]) and unused
//! long ones, and shrinks the files of the data and the log ([`Engine::shrink`]).

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use standalone::clock::{Clock as _, UnixSeconds};
use standalone::engine::{Engine, ExpiryCheck, WasteCheck};
use standalone::server::SystemClock;
use tokio::sync::mpsc::UnboundedSender;

use super::workers::Done;
use crate::log_store::LogStore;
use crate::{Error, Result};

/// The time between two checks of the files, and between two steps of a shrink.
const FILE_CHECK_INTERVAL: Duration = Duration::from_secs(5);
const PIECE_DELAY: Duration = Duration::from_millis(5);

/// The disk space that a copy must leave free, in bytes, or half of the free space if that is less.
/// A full disk would stop the store, but a store that refuses puts must still shrink its files.
const MAX_RESERVE_BYTES: u64 = 32 << 20;

/// The disk space that two commits take when they remove unused values, in bytes.
const REMOVAL_BYTES: u64 = 2 << 20;

/// The running thread. Dropping this waits for its end, so that the files can be opened again.
pub struct Shrinker(Option<(Sender<()>, JoinHandle<()>)>);

impl Shrinker {
    /// Starts the thread. It reports a failure of the disk to `done`. `confirmed` returns the time up
    /// to which another clock agrees that values have expired.
    pub(super) fn start<J: Send + 'static>(
        kv: Engine,
        log: Arc<dyn LogStore>,
        confirmed: impl Fn() -> UnixSeconds + Send + 'static,
        done: UnboundedSender<Done<J>>,
    ) -> Result<Self> {
        Self::spawn(move |stop| {
            if let Err(error) = run(&kv, &*log, confirmed, stop) {
                // The loop may have ended already.
                let _ = done.send(Done::Log(Err(error)));
            }
        })
    }

    /// Starts the thread for a server without a log.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn of_data(kv: Engine) -> Result<Self> {
        Self::spawn(move |stop| {
            let (mut check, mut expiry) = (WasteCheck::default(), ExpiryCheck::default());
            while sleep(stop, FILE_CHECK_INTERVAL) {
                remove_expired(&kv, &mut expiry, UnixSeconds::MAX, stop);
                shrink(&kv, &mut check, stop);
            }
        })
    }

    fn spawn(work: impl FnOnce(&Receiver<()>) + Send + 'static) -> Result<Self> {
        let (alive, stop) = channel();
        let thread = thread::Builder::new().name("shrinker".into()).spawn(move || work(&stop));
        let thread =
            thread.map_err(|e| Error::System { doing: "start a thread", what: e.to_string() })?;
        Ok(Shrinker(Some((alive, thread))))
    }
}

impl Drop for Shrinker {
    fn drop(&mut self) {
        if let Some((alive, thread)) = self.0.take() {
            drop(alive);
            // A panic of the thread was already printed.
            let _ = thread.join();
        }
    }
}

/// Sleeps. Returns false at once if the thread must end.
fn sleep(stop: &Receiver<()>, time: Duration) -> bool {
    stop.recv_timeout(time) == Err(RecvTimeoutError::Timeout)
}

fn run(
    kv: &Engine,
    log: &dyn LogStore,
    confirmed: impl Fn() -> UnixSeconds,
    stop: &Receiver<()>,
) -> Result<()> {
    let (mut kv_check, mut log_check) = (WasteCheck::default(), WasteCheck::default());
    let (mut expiry, mut unused_before) = (ExpiryCheck::default(), 0);
    while sleep(stop, FILE_CHECK_INTERVAL) {
        remove_expired(kv, &mut expiry, confirmed(), stop);
        // While their number grows, it is cheaper to wait: neighbours are then removed together.
        if kv.unused_values()? <= unused_before {
            remove_unused(kv, || kv.path().and_then(free_bytes), stop)?;
        }
        unused_before = kv.unused_values()?;
        match log.reclaim()? {
            Some(table) => {
                shrink(&table, &mut log_check, stop);
                table.check()?;
            }
            None => log_check = WasteCheck::default(),
        }
        if sleep(stop, PIECE_DELAY) {
            shrink(kv, &mut kv_check, stop);
        }
    }
    Ok(())
}

/// Removes the values that have expired both at the time `confirmed` and by this machine's clock.
fn remove_expired(
    kv: &Engine,
    check: &mut ExpiryCheck,
    confirmed: UnixSeconds,
    stop: &Receiver<()>,
) {
    if let Err(error) = check.run(kv, SystemClock.now().min(confirmed), || sleep(stop, PIECE_DELAY))
    {
        tracing::warn!(%error, "could not remove expired values: will try again");
    }
}

/// Removes unused long values. That reuses the same few pages, unless a reader keeps them. The file
/// then grows, so the work waits for the next check if the disk gets full.
fn remove_unused(
    kv: &Engine,
    free_bytes: impl Fn() -> Option<u64>,
    stop: &Receiver<()>,
) -> Result<()> {
    let free = || free_bytes().unwrap_or(u64::MAX);
    let reserve = MAX_RESERVE_BYTES.min(free().saturating_sub(REMOVAL_BYTES));
    if reserve >= REMOVAL_BYTES {
        kv.remove_unused_values(|| free() >= reserve && sleep(stop, PIECE_DELAY))?;
    }
    Ok(())
}

/// Shrinks a file if it is mostly unused.
fn shrink(engine: &Engine, check: &mut WasteCheck, stop: &Receiver<()>) {
    let Some(file) = engine.path() else { return };
    let error = match check.should_shrink(engine) {
        Ok(false) => return,
        Ok(true) => match shrink_if_it_fits(engine, || free_bytes(file), stop) {
            Ok(true) => return,
            Ok(false) => "the disk has no room for a copy".into(),
            Err(error) => error.to_string(),
        },
        Err(error) => error.to_string(),
    };
    tracing::warn!(file = %file.display(), error, "could not shrink a file: will try again later");
    check.postpone();
}

/// Shrinks a file. Returns false if the disk has no room for the copy.
fn shrink_if_it_fits(
    engine: &Engine,
    free_bytes: impl Fn() -> Option<u64>,
    stop: &Receiver<()>,
) -> standalone::Result<bool> {
    let free = free_bytes().unwrap_or(u64::MAX);
    let reserve = MAX_RESERVE_BYTES.min(free / 2);
    if engine.used_bytes()? > free - reserve {
        return Ok(false);
    }
    // The copy's size is only an estimate, and others write to the disk, too.
    let mut fits = true;
    engine.shrink(|| {
        fits = !engine.is_shrinking() || free_bytes().is_none_or(|free| free >= reserve);
        fits && sleep(stop, PIECE_DELAY)
    })?;
    Ok(fits)
}

/// Returns the free space on a file's disk, if the system reports it. Some file systems report a
/// size of 0 instead.
fn free_bytes(file: &Path) -> Option<u64> {
    let disk = fs4::statvfs(file).ok()?;
    (disk.total_space() > 0).then(|| disk.available_space())
}

#[test]
fn a_copy_that_cannot_fit_is_not_begun() {
    use standalone::engine::{CF_DEFAULT, Durability, Options, WriteBatch};
    let dir = tempfile::tempdir().unwrap();
    let kv = Engine::open(dir.path(), "kv.redb", &Options::default()).unwrap();
    let mut batch = WriteBatch::new();
    (0..16).for_each(|n| batch.put(CF_DEFAULT, [n], vec![7; 65_000]));
    kv.write(&batch, Durability::Immediate).unwrap();
    let (_alive, stop) = channel();
    let fits = |mib: u64| shrink_if_it_fits(&kv, || Some(mib << 20), &stop).unwrap();
    assert_eq!([fits(1), fits(4)], [false, true]);
}

#[test]
fn unused_values_are_removed_only_while_the_disk_has_room() {
    use standalone::engine::{CF_DEFAULT, Durability, Options, WriteBatch};
    let kv = Engine::in_memory(&Options::default()).unwrap();
    kv.separate_long_values(0).unwrap();
    let (mut fill, mut clear) = (WriteBatch::new(), WriteBatch::new());
    for key in (0..3_000_u32).map(u32::to_be_bytes) {
        fill.put(CF_DEFAULT, key, [7; 8]);
        clear.delete(CF_DEFAULT, key);
    }
    for batch in [fill, clear] {
        kv.write(&batch, Durability::None).unwrap();
    }
    let (_alive, stop) = channel();
    let left = |mib: u64, mib_per_call: u64| {
        let free = std::cell::Cell::new(mib);
        remove_unused(&kv, || Some(free.replace(free.get() - mib_per_call) << 20), &stop).unwrap();
        kv.unused_values().unwrap()
    };
    assert_eq!([left(3, 0), left(20, 1), left(20, 0)], [3_000 - 256, 3_000 - 4 * 256, 0]);
}

#[test]
fn the_free_space_of_a_files_disk_is_known() {
    let file = tempfile::NamedTempFile::new().unwrap();
    assert!(free_bytes(file.path()).is_some_and(|free| free > 0));
}

#[cfg(target_os = "linux")]
#[test]
fn a_disk_without_a_size_does_not_count_as_full() {
    assert_eq!(free_bytes(Path::new("/proc")), None);
}
