//! Gives disk space back after data was deleted, while readers and writers continue.
//!
//! redb reuses free pages, but can release only those at the end of its file. Its own compaction
//! needs a database without readers, and takes seconds. So the engine copies the data into a new
//! file:
//!
//! 1. From now on, every batch is written to both files.
//! 2. The pairs are copied in small pieces. Writers wait for one piece at most.
//! 3. The copy is synced and renamed to the old file's name. New snapshots read it.
//! 4. The old file is closed when its last snapshot is dropped.
//!
//! Until the rename, a crash leaves the complete old file, and opening it removes the copy. After
//! the rename, a crash leaves the complete new one. A failed write to the copy only ends the
//! attempt. A failed sync is final, as for the old file.

use std::fs;
use std::mem;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

use redb::{ReadableTable as _, ReadableTableMetadata as _};

use super::{Current, replace};
use crate::engine::long_values::{UNUSED, VALUES};
use crate::engine::open::{storage_error, sync_dir};
use crate::engine::{CfName, Durability, Engine, Options, Snapshot, Table, WriteBatch};
use crate::{Error, Result};

/// The size of a piece in bytes. Its last pair may exceed it.
pub(super) const PIECE_BYTES: u64 = 256 << 10;

/// A file is wasteful if it is longer than this many bytes plus three times its used pages. The
/// factor must exceed two, because redb doubles a full file.
const TOLERATED_WASTE_BYTES: u64 = 16 << 20;

/// A file is measured after this many checks even if it has lost no keys, because its values may
/// have become shorter.
const MAX_SKIPPED_CHECKS: u32 = 720;

/// The state of a shrink, which every writer must check.
#[derive(Default)]
pub(in crate::engine) enum Shrink {
    #[default]
    Idle,
    /// Every batch must also be written to this database.
    Copying(Current),
    /// A write to the copy has failed, so the copy is incomplete.
    Failed(Error),
}

/// Returns the path of the unfinished copy of a file.
pub(in crate::engine) fn copy_of(path: &Path) -> PathBuf {
    path.with_extension("copy")
}

fn failed(error: impl ToString) -> Error {
    Error::Io { doing: "shrink a file", what: error.to_string() }
}

/// Decides when the file of one engine should shrink. Measuring reads the whole file, so it is done
/// only after a quarter of the keys have been deleted, and rarely otherwise. A store that is being
/// loaded needs its disk, so the measurement waits for that.
#[derive(Debug, Default)]
pub struct WasteCheck {
    /// The largest number of keys since the last measurement.
    peak_key_count: u64,
    /// The number of checks until the next measurement.
    checks_to_skip: u32,
    /// True if the last check found the file wasteful.
    was_wasteful: bool,
}

impl WasteCheck {
    /// Returns true if this check and the one before it found the file mostly unused. One check is
    /// not enough, because a busy log needs its free pages again a moment later. Call this every
    /// few seconds.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn should_shrink(&mut self, engine: &Engine) -> Result<bool> {
        let Some(path) = engine.path() else { return Ok(false) };
        let len = path.metadata().map_err(failed)?.len();
        let view = engine.snapshot()?;
        let tables = engine.tables(&view)?;
        let keys = tables.iter().map(|table| table.len().map_err(failed)).sum::<Result<u64>>()?;
        let is_growing = keys > self.peak_key_count + self.peak_key_count / 16;
        self.peak_key_count = self.peak_key_count.max(keys);
        self.checks_to_skip = self.checks_to_skip.saturating_sub(1);
        if len <= TOLERATED_WASTE_BYTES
            || is_growing
            || (self.checks_to_skip > 0 && keys >= self.peak_key_count / 4 * 3)
        {
            return Ok(false);
        }
        let wasteful = len > TOLERATED_WASTE_BYTES + 3 * engine.used_bytes()?;
        let twice = wasteful && self.was_wasteful;
        let skip = if wasteful { 0 } else { MAX_SKIPPED_CHECKS };
        *self = WasteCheck {
            peak_key_count: keys,
            checks_to_skip: skip,
            was_wasteful: wasteful && !twice,
        };
        Ok(twice)
    }

    /// Skips the next measurements, unless more keys are deleted. Call this after a failed shrink.
    pub fn postpone(&mut self) {
        self.checks_to_skip = MAX_SKIPPED_CHECKS;
    }
}

impl Engine {
    /// Returns the path of the database, if it is in a file.
    pub fn path(&self) -> Option<&Path> {
        self.shared.file.as_ref().map(|(path, _)| path.as_path())
    }

    /// Returns the size of the pages that hold data. It reads all of them.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn used_bytes(&self) -> Result<u64> {
        let view = self.snapshot()?;
        let size = |table: &Arc<Table>| {
            let stats = table.stats().map_err(failed)?;
            Ok(stats.stored_bytes() + stats.metadata_bytes() + stats.fragmented_bytes())
        };
        self.tables(&view)?.iter().map(size).sum()
    }

    /// Returns the column families, and the tables for long values.
    fn tables(&self, view: &Snapshot) -> Result<Vec<Arc<Table>>> {
        let cfs = self.cfs.iter().map(|cf| view.table(cf).cloned());
        let long = [VALUES, UNUSED].map(|name| view.long_table(name).transpose());
        cfs.chain(long.into_iter().flatten()).collect()
    }

    /// Returns true while [`Engine::shrink`] is copying, or expired or unused values are being
    /// removed. A write may then wait for an fsync.
    pub fn is_shrinking(&self) -> bool {
        self.shared.shrinking.load(Ordering::Relaxed)
    }

    /// Replaces the file with a copy that has no unused pages. Does nothing without a file, or if
    /// another shrink is running.
    ///
    /// `pause` is called between two steps. It should sleep for a moment, so that writers get their
    /// turn. If it returns false, the shrink ends at once. Once [`Engine::is_shrinking`] is false,
    /// that makes the snapshots of the old file fail, so do it only at shutdown.
    ///
    /// # Errors
    /// Any error of the disk, such as no space for the copy. No data is lost.
    pub fn shrink(&self, mut pause: impl FnMut() -> bool) -> Result<()> {
        let Some((path, options)) = &self.shared.file else { return Ok(()) };
        if self.shared.shrinking.swap(true, Ordering::Acquire) {
            return Ok(());
        }
        let replaced = self.replace_file(path, options, &mut pause);
        *self.lock_writers() = Shrink::Idle;
        // After a successful rename, there is nothing to remove.
        let _ = fs::remove_file(copy_of(path));
        self.shared.shrinking.store(false, Ordering::Release);
        if let Some(old) = replaced? {
            while Arc::strong_count(&old.reader_token) > 1 && pause() {}
        }
        Ok(())
    }

    /// Does steps 1 to 3. Returns the old database, or `None` if `pause` has ended the attempt.
    fn replace_file(
        &self,
        path: &Path,
        options: &Options,
        pause: &mut impl FnMut() -> bool,
    ) -> Result<Option<Current>> {
        let copy = copy_of(path);
        replace::create_like(&copy, path).map_err(failed)?;
        let old_checksums = self.current().checksums.clone().expect("a file has checksums");
        let checksums = old_checksums.for_copy();
        let mut db = options.open_file(&copy, checksums.clone())?;
        options.create_tables(&db.db)?;
        let min_long_bytes = self.current().min_long_bytes;
        if let Some(min_bytes) = min_long_bytes {
            db.separate_long_values(min_bytes)?;
        }
        *self.lock_writers() = Shrink::Copying(db);
        for &cf in self.cfs.iter() {
            let mut from = Bound::Unbounded;
            while let Some(last) = self.copy_piece(cf, from.as_ref().map(Vec::as_slice))? {
                from = Bound::Excluded(last);
                if !pause() {
                    return Ok(None);
                }
            }
        }
        let mut shrink = self.lock_writers();
        let db = match mem::take(&mut *shrink) {
            Shrink::Copying(db) => db,
            Shrink::Failed(error) => return Err(error),
            Shrink::Idle => unreachable!("only this shrink ends its copy"),
        };
        self.write_copy(&db, &WriteBatch::new(), Durability::Immediate)?;
        replace::rename_over(&copy, path).map_err(failed)?;
        old_checksums.stop_saving();
        if let Err(error) = sync_dir(path.parent().unwrap_or(path)) {
            checksums.fail("sync a file's directory", &error);
        }
        // This syncs the directory, too, but ignores errors. So it must come second.
        checksums.start_saving();
        // Only such a commit can be opened with the saved checksums. If it fails, so does the next.
        let _ = self.write_copy(&db, &WriteBatch::new(), Durability::Immediate);
        let mut current = self.shared.current.write().unwrap_or_else(PoisonError::into_inner);
        Ok(Some(mem::replace(&mut current, db)))
    }

    /// Copies the next piece of a column family. Returns its last key if more pairs may follow.
    fn copy_piece(&self, cf: CfName, from: Bound<&[u8]>) -> Result<Option<Vec<u8>>> {
        // No batch may come between reading a pair and writing it, or the copy would undo that
        // batch.
        let shrink = self.lock_writers();
        let Shrink::Copying(copy) = &*shrink else { return Ok(None) };
        let unreadable = |e: redb::StorageError| storage_error("copy a file", e.into());
        let (view, mut piece, mut last) = (self.snapshot()?, WriteBatch::new(), None);
        for pair in view.table(cf)?.range((from, Bound::Unbounded)).map_err(unreadable)? {
            let (key, value) = pair.map_err(unreadable)?;
            piece.put(cf, key.value(), view.value_of(cf, value.value())?);
            if piece.bytes() >= PIECE_BYTES {
                last = Some(key.value().to_vec());
                break;
            }
        }
        // Sync each piece, so that the last sync is short.
        self.write_copy(copy, &piece, Durability::Immediate)?;
        Ok(last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{CF_DEFAULT, CF_LOCK, DATA_CFS, Direction};
    use crate::keys::KeyRange;

    fn open(dir: &Path) -> Engine {
        Engine::open(dir, "kv.redb", &Options::default()).unwrap()
    }

    fn keys(start: u32, end: u32) -> KeyRange {
        KeyRange { start: start.to_be_bytes().into(), end: end.to_be_bytes().into() }
    }

    fn fill(engine: &Engine, count: u32) {
        let mut batch = WriteBatch::new();
        (0..count).for_each(|n| batch.put(CF_DEFAULT, n.to_be_bytes(), vec![7; 15_000]));
        engine.write(&batch, Durability::Immediate).unwrap();
    }

    fn pairs(engine: &Engine) -> Vec<(CfName, Vec<u8>, Vec<u8>)> {
        let (view, mut pairs) = (engine.snapshot().unwrap(), Vec::new());
        for cf in DATA_CFS {
            let mut cursor = view.cursor(cf, keys(0, u32::MAX), Direction::Forward).unwrap();
            while cursor.advance().unwrap() {
                pairs.push((cf, cursor.key().to_vec(), cursor.value().to_vec()));
            }
        }
        pairs
    }

    #[test]
    fn a_file_shrinks_after_most_of_its_data_is_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let (engine, mut check) = (open(dir.path()), WasteCheck::default());
        let mut twice = || [(); 2].map(|()| check.should_shrink(&engine).unwrap());
        fill(&engine, 2_000);
        assert_eq!(twice(), [false, false]);
        let mut batch = WriteBatch::new();
        batch.delete_range(CF_DEFAULT, keys(0, 1_950));
        engine.write(&batch, Durability::None).unwrap();
        assert_eq!(twice(), [false, true]);

        engine.shrink(|| true).unwrap();
        assert!(dir.path().join("kv.redb").metadata().unwrap().len() < 4 << 20);
        assert_eq!(twice(), [false, false]);
        let second = Engine::open(dir.path(), "kv.redb", &Options::default());
        assert!(matches!(second, Err(Error::InUse(_))), "the new file is locked");
        drop(engine);
        assert_eq!(pairs(&open(dir.path())).len(), 50);
    }

    #[test]
    #[cfg_attr(windows, ignore = "the open file is locked")]
    fn writes_during_a_shrink_survive_a_crash_at_every_step() {
        let dir = tempfile::tempdir().unwrap();
        let (engine, model) = (open(dir.path()), Engine::in_memory(&Options::default()).unwrap());
        fill(&engine, 100);
        fill(&model, 100);
        let old = engine.snapshot().unwrap().cursor(CF_DEFAULT, keys(0, 1), Direction::Forward);
        let (mut old, mut step) = (old.ok(), 0_u32);
        let pause = || {
            // Change keys on both sides of the copy's position.
            let mut batch = WriteBatch::new();
            batch.delete(CF_DEFAULT, step.to_be_bytes());
            batch.put(CF_DEFAULT, (10 + step).to_be_bytes(), "new");
            batch.delete_range(CF_DEFAULT, keys(99 - step, 100));
            batch.put(CF_LOCK, step.to_be_bytes(), "lock");
            engine.write(&batch, Durability::Immediate).unwrap();
            model.write(&batch, Durability::Immediate).unwrap();
            step += 1;

            let crashed = tempfile::tempdir().unwrap();
            for file in fs::read_dir(dir.path()).unwrap().map(Result::unwrap) {
                fs::copy(file.path(), crashed.path().join(file.file_name())).unwrap();
            }
            assert!(pairs(&open(crashed.path())) == pairs(&model), "a crash at step {step}");
            assert!(!crashed.path().join("kv.copy").exists());
            if let Some(mut cursor) = old.take_if(|_| !engine.is_shrinking()) {
                assert!(cursor.advance().unwrap(), "an old cursor still reads the old file");
            }
            true
        };
        engine.shrink(pause).unwrap();
        assert!(step > 4 && old.is_none());
        assert!(pairs(&engine) == pairs(&model));
    }

    #[test]
    #[cfg(unix)]
    fn replaced_files_keep_their_mode() {
        use std::os::unix::fs::PermissionsExt as _;
        let dir = tempfile::tempdir().unwrap();
        let (engine, small) = (open(dir.path()), dir.path().join("small"));
        let files = [dir.path().join("kv.redb"), small.clone()];
        replace::replace_file(&small, b"old").unwrap();
        for file in &files {
            fs::set_permissions(file, fs::Permissions::from_mode(0o620)).unwrap();
        }
        engine.shrink(|| true).unwrap();
        replace::replace_file(&small, b"new").unwrap();
        let modes = files.map(|file| file.metadata().unwrap().permissions().mode() & 0o777);
        assert_eq!((modes, fs::read(small).unwrap()), ([0o620; 2], b"new".into()));
    }

    #[test]
    fn a_shrink_that_ends_early_or_fails_changes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let (engine, copy) = (open(dir.path()), dir.path().join("kv.copy"));
        fill(&engine, 40);
        engine.shrink(|| false).unwrap();
        assert!(!copy.exists());
        fs::create_dir(&copy).unwrap();
        assert!(engine.shrink(|| true).is_err());
        fill(&engine, 41);
        assert_eq!(pairs(&engine).len(), 41);
    }
}
