//! Checksums of a file's pages, so that a damaged page is never used.
//!
//! redb has a checksum for every page, but verifies them only when it opens the file. A page that
//! changes later is believed. Worse, the next write to that page gives the wrong bytes a valid
//! checksum. So the engine remembers a CRC-32 of each block that it writes, and compares it at each
//! read. That covers keys, values and inner pages, and also a write that the disk has lost.
//!
//! The checksums take 1 MiB of memory for each GiB of the file. At the start, redb reads every page
//! in use and verifies it ([`Options::verify`](crate::engine::Options::verify)). That first read supplies
//! the checksums of the existing blocks, unless they were [saved](super::saved).

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _};
use std::mem;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use super::saved::{self, Entry, SavedChecksums};
use crate::Error;

/// The unit of a checksum in bytes. redb's pages are multiples of it. Only the file's header is
/// shorter. It has a checksum of its own, and is read only at the start.
const BLOCK_BYTES: usize = 4096;

/// Stands for the checksum of a block that was neither read nor written yet.
const UNKNOWN_CHECKSUM: u32 = 0;

/// The first damaged page or failed call in any file of an engine.
pub(in crate::engine) type Damage = Arc<OnceLock<Error>>;

/// The checksums of one file.
#[derive(Debug)]
pub(in crate::engine) struct Checksums {
    /// The name of the database, for errors.
    path: PathBuf,
    damage: Damage,
    /// True until the copy of a shrink has replaced its original.
    is_copy: AtomicBool,
    /// The length in bytes from which the checksums are saved.
    min_saved_bytes: u64,
    /// `None` until the database is open, and after it was replaced. Locked before `known`.
    saved: Mutex<Option<SavedChecksums>>,
    known: Mutex<Known>,
}

#[derive(Debug, Default)]
struct Known {
    block_checksums: Vec<u32>,
    /// The checksum of the last header.
    header_checksum: u32,
    /// The blocks that were written since then, with their checksums.
    changed_since_header: BTreeMap<u32, u32>,
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the checksum of the file's first block, which has zeros after these bytes.
fn of_header(header: &[u8]) -> u32 {
    crc32fast::hash(&[header, &[0; BLOCK_BYTES][header.len().min(BLOCK_BYTES)..]].concat())
}

/// Returns the number of blocks that a file with this header has at least. The header has the
/// number of pages in a full region of redb, the number of full regions, and the remaining pages.
fn blocks_named_in(header: &[u8; BLOCK_BYTES]) -> u64 {
    let word = |n: usize| u64::from(u32::from_le_bytes(header.as_chunks().0[n]));
    1 + word(5) * word(6) + word(7)
}

/// Returns the number and the checksum of each block in these bytes of the file.
fn blocks(offset: u64, bytes: &[u8]) -> impl Iterator<Item = Entry> {
    let first = u32::try_from(offset / BLOCK_BYTES as u64).expect("a file has less than 16 TiB");
    let is_whole =
        offset.is_multiple_of(BLOCK_BYTES as u64) && bytes.len().is_multiple_of(BLOCK_BYTES);
    assert!(
        is_whole || (first == 0 && bytes.len() < BLOCK_BYTES),
        "redb reads and writes whole pages"
    );
    let checksum = |block: &[u8; BLOCK_BYTES]| crc32fast::hash(block).max(UNKNOWN_CHECKSUM + 1);
    (first..).zip(bytes.as_chunks().0.iter().map(checksum))
}

/// Returns the place of a block's checksum.
fn slot(by_block: &mut Vec<u32>, block: u32) -> &mut u32 {
    let block = block as usize;
    if block >= by_block.len() {
        by_block.resize(block + 1, UNKNOWN_CHECKSUM);
    }
    &mut by_block[block]
}

impl Checksums {
    pub(in crate::engine) fn new(path: PathBuf, damage: Damage, min_saved_bytes: u64) -> Arc<Self> {
        Arc::new(Checksums {
            path,
            damage,
            is_copy: false.into(),
            min_saved_bytes,
            saved: Mutex::default(),
            known: Mutex::default(),
        })
    }

    /// Returns empty checksums for a file that will replace this one.
    pub(super) fn for_copy(&self) -> Arc<Self> {
        let copy = Self::new(self.path.clone(), self.damage.clone(), self.min_saved_bytes);
        copy.is_copy.store(true, Ordering::SeqCst);
        copy
    }

    /// Remembers the bytes that were written at `offset`.
    pub(super) fn written(&self, offset: u64, bytes: &[u8]) {
        for (block, checksum) in blocks(offset, bytes) {
            let mut known = lock(&self.known);
            *slot(&mut known.block_checksums, block) = checksum;
            known.changed_since_header.insert(block, checksum);
        }
    }

    /// Returns the size of the blocks that were written since the last header.
    pub(super) fn changed_bytes(&self) -> u64 {
        lock(&self.known).changed_since_header.len() as u64 * BLOCK_BYTES as u64
    }

    /// Forgets the blocks beyond the file's new length.
    pub(super) fn resized(&self, len: u64) {
        let blocks = usize::try_from(len / BLOCK_BYTES as u64).unwrap_or(usize::MAX);
        lock(&self.known).block_checksums.truncate(blocks);
    }

    /// Checks the bytes that were read at `offset`.
    ///
    /// # Errors
    /// An I/O error around [`Error::Corrupt`], which the engine unwraps again.
    pub(super) fn verify(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let is_damaged = |&(block, found): &Entry| {
            let mut known = lock(&self.known);
            let known = slot(&mut known.block_checksums, block);
            if *known == UNKNOWN_CHECKSUM {
                *known = found;
            }
            *known != found
        };
        let Some((block, _)) = blocks(offset, bytes).find(is_damaged) else { return Ok(()) };
        // The next start must find the damage, too.
        lock(&self.saved).take().iter_mut().for_each(SavedChecksums::remove);
        let at = u64::from(block) * BLOCK_BYTES as u64;
        let what = format!("the page at byte {at} has changed on the disk");
        let error = Error::Corrupt { file: self.path.display().to_string(), what };
        Err(io::Error::other(self.damage.get_or_init(|| error).clone()))
    }

    /// Makes the engine refuse all further work, and returns the reason.
    pub(super) fn fail(&self, doing: &'static str, error: &io::Error) -> Error {
        let what = format!("{}: {error}", self.path.display());
        self.damage.get_or_init(|| Error::Io { doing, what }).clone()
    }

    /// Records a failed call of the file. redb then refuses all work, but only a reader may have
    /// seen the error, and the server must stop (R8). A copy may fail, for example for lack of space.
    pub(super) fn failed(&self, doing: &'static str, error: &io::Error) {
        if !self.is_copy.load(Ordering::SeqCst) {
            self.fail(doing, error);
        }
    }

    /// Reads the saved checksums. Returns `None` if there are none for the file's last commit.
    pub(in crate::engine) fn load(&self) -> Option<()> {
        let (mut file, mut first) = (File::open(&self.path).ok()?, [0; BLOCK_BYTES]);
        let len = file.metadata().ok()?.len();
        file.read_exact(&mut first).ok().filter(|()| len >= self.min_saved_bytes)?;
        if len / (BLOCK_BYTES as u64) < blocks_named_in(&first) {
            // redb may panic if it opens a truncated file without verifying it.
            return None;
        }
        let entries = saved::load(&self.path, of_header(&first))?;
        let by_block = &mut lock(&self.known).block_checksums;
        for (block, checksum) in entries {
            if u64::from(block) * (BLOCK_BYTES as u64) < len {
                *slot(by_block, block) = checksum;
            }
        }
        Some(())
    }

    /// Saves the checksums from now on, while the file is large. All blocks in use must be known.
    pub(in crate::engine) fn start_saving(&self) {
        self.is_copy.store(false, Ordering::SeqCst);
        let mut saved = lock(&self.saved);
        if saved.is_none() && self.min_saved_bytes < u64::MAX && self.damage.get().is_none() {
            let saved = saved.insert(SavedChecksums::of(&self.path));
            if self.is_large() { self.save_all(saved) } else { saved.remove() }
        }
    }

    /// Leaves the saved file to another database.
    pub(super) fn stop_saving(&self) {
        *lock(&self.saved) = None;
    }

    /// Returns true if the checksums of the next commit will be saved.
    pub(super) fn are_saved(&self) -> bool {
        lock(&self.saved).is_some() && self.is_large()
    }

    fn is_large(&self) -> bool {
        self.path.metadata().is_ok_and(|file| file.len() >= self.min_saved_bytes)
    }

    fn save_all(&self, saved: &mut SavedChecksums) {
        let known = lock(&self.known);
        let all = (0..)
            .zip(known.block_checksums.iter().copied())
            .filter(|&(_, sum)| sum != UNKNOWN_CHECKSUM);
        let (header, all): (_, Vec<_>) = (known.header_checksum, all.collect());
        // Readers must not wait for the disk.
        drop(known);
        saved.replace(header, &all);
    }

    /// Saves the changed checksums. Call this before `header` is written.
    pub(super) fn before_header(&self, header: &[u8]) {
        let (mut saved, header) = (lock(&self.saved), of_header(header));
        let mut known = lock(&self.known);
        let (changed, blocks) =
            (mem::take(&mut known.changed_since_header), known.block_checksums.len());
        drop(known);
        match &mut *saved {
            Some(saved) if self.is_large() => {
                if saved.is_due(blocks) {
                    self.save_all(saved);
                }
                saved.append(header, &Vec::from_iter(changed));
            }
            Some(saved) => saved.remove(),
            None => {}
        }
        lock(&self.known).header_checksum = header;
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::{Seek as _, SeekFrom, Write as _};
    use std::path::Path;

    use super::*;
    use crate::Result;
    use crate::engine::{CF_DEFAULT, Durability, Engine, Options, WriteBatch};

    const KEYS: u32 = 300;

    fn open(dir: &Path) -> Result<Engine> {
        Engine::open(dir, "kv.redb", &Options { cache_bytes: 0, ..Options::default() })
    }

    fn put(engine: &Engine, keys: std::ops::Range<u32>, byte: u8) -> Result<()> {
        let mut batch = WriteBatch::new();
        keys.for_each(|n| batch.put(CF_DEFAULT, format!("key-{n:03}"), [byte; 100]));
        engine.write(&batch, Durability::Immediate)
    }

    /// Checks that all values are right, as far as they can be read.
    fn read_all(engine: &Engine, byte: u8) -> Result<()> {
        let view = engine.snapshot()?;
        for n in 0..KEYS {
            let found = view.get(CF_DEFAULT, format!("key-{n:03}").as_bytes())?;
            assert_eq!(found, Some(vec![byte; 100]), "key {n}");
        }
        Ok(())
    }

    fn overwrite(path: &Path, at: usize, bytes: &[u8]) {
        let mut file = fs::File::options().write(true).open(path).unwrap();
        file.seek(SeekFrom::Start(at as u64)).unwrap();
        file.write_all(bytes).unwrap();
    }

    /// Returns the offsets of all copies of `text` in the file.
    fn find(path: &Path, text: &str) -> Vec<usize> {
        let bytes = fs::read(path).unwrap();
        (0..bytes.len()).filter(|&at| bytes[at..].starts_with(text.as_bytes())).collect()
    }

    fn is_refused(result: Result<()>) -> bool {
        matches!(result, Err(Error::Corrupt { what, .. }) if what.contains("has changed"))
    }

    #[test]
    #[cfg_attr(windows, ignore = "the open file is locked")]
    fn no_damaged_page_is_believed_whether_this_run_or_an_earlier_one_wrote_it() {
        let original = tempfile::tempdir().unwrap();
        put(&open(original.path()).unwrap(), 0..KEYS, 7).unwrap();
        let original = original.path().join("kv.redb");
        // Keys are in leaves and in inner pages.
        let mut pages: Vec<usize> =
            find(&original, "key-").iter().map(|at| at / BLOCK_BYTES).collect();
        pages.dedup();
        assert!(pages.len() > 8);
        for page in pages {
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("kv.redb");
            fs::copy(&original, &path).unwrap();
            let engine = open(dir.path()).unwrap();
            overwrite(&path, page * BLOCK_BYTES + 40, b"damage");
            assert!(is_refused(read_all(&engine, 7)), "page {page}");
            assert!(is_refused(engine.check()), "page {page}");
        }
    }

    #[test]
    #[cfg_attr(windows, ignore = "the open file is locked")]
    fn neither_a_write_nor_a_shrink_makes_damage_valid() {
        let uses: [fn(&Engine) -> Result<()>; 2] =
            [|engine| put(engine, 6..7, 7), |engine| engine.shrink(|| true)];
        for touch in uses {
            let dir = tempfile::tempdir().unwrap();
            let (engine, path) = (open(dir.path()).unwrap(), dir.path().join("kv.redb"));
            put(&engine, 0..KEYS, 7).unwrap();
            put(&engine, KEYS..KEYS + 1, 7).unwrap();
            for at in find(&path, "key-005") {
                overwrite(&path, at, b"KEY");
            }
            assert!(is_refused(touch(&engine)));
            drop(engine);
            assert!(matches!(open(dir.path()), Err(Error::Corrupt { .. })));
        }
    }

    #[test]
    #[cfg_attr(windows, ignore = "the open file is locked")]
    fn a_write_that_the_disk_has_lost_is_noticed() {
        let dir = tempfile::tempdir().unwrap();
        let (engine, path) = (open(dir.path()).unwrap(), dir.path().join("kv.redb"));
        (1..=3).try_for_each(|byte| put(&engine, 0..KEYS, byte)).unwrap();
        let before = fs::read(&path).unwrap();
        put(&engine, 0..KEYS, 4).unwrap();
        overwrite(&path, 0, &before);
        assert!(is_refused(read_all(&engine, 4)));
    }
}
