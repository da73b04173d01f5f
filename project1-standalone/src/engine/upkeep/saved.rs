//! Saves the [checksums](super::checksums) of a large database in a file beside it, so that the next
//! start need not read every page.
//!
//! redb's header names the last commit, and the pages of that commit are never overwritten. So
//! before each new header, the engine appends a frame with the checksums that have changed:
//!
//! ```text
//!   CRC-32 of the rest | count | CRC-32 of the header | count × (block, checksum)
//! ```
//!
//! All numbers have four bytes, little-endian. A start replays the frames up to the one with the
//! header that it finds. When the file has grown too long, one frame with all blocks replaces it.
//!
//! The file is only a shortcut. It may be missing, damaged or left over from another database. Then
//! no frame has the header, and the start verifies every page. So errors of the disk are ignored.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};

use super::replace::replace_file;

/// The number of a block, and its checksum.
pub(super) type Entry = (u32, u32);

/// The file is replaced when it has this many words for each block of the database.
const MAX_WORDS_PER_BLOCK: usize = 16;

/// The file of one database.
#[derive(Debug)]
pub(super) struct SavedChecksums {
    path: PathBuf,
    /// `None` if the file does not have all changes so far.
    file: Option<File>,
    /// The length of the file in numbers of four bytes.
    file_words: usize,
}

fn path_of(database: &Path) -> PathBuf {
    database.with_extension("sums")
}

fn frame(header: u32, entries: &[Entry]) -> Vec<u8> {
    let count = u32::try_from(entries.len()).expect("a file has less than 16 TiB");
    let words = [count, header].into_iter().chain(entries.iter().flat_map(|&(a, b)| [a, b]));
    let rest: Vec<u8> = words.flat_map(u32::to_le_bytes).collect();
    [&crc32fast::hash(&rest).to_le_bytes(), &rest[..]].concat()
}

/// Returns the entries of all frames up to the first one with this header, the oldest first.
fn replay(bytes: &[u8], header: u32) -> Option<Vec<Entry>> {
    let number = |word: &[u8; 4]| u32::from_le_bytes(*word);
    let (mut words, mut entries) = (bytes.as_chunks::<4>().0, Vec::new());
    loop {
        let (checksum, rest) = words.split_first()?;
        let len = (number(rest.first()?) as usize).checked_add(1)?.checked_mul(2)?;
        let (frame, later) = rest.split_at_checked(len)?;
        if crc32fast::hash(frame.as_flattened()) != number(checksum) {
            return None;
        }
        entries.extend(frame[2..].chunks(2).map(|pair| (number(&pair[0]), number(&pair[1]))));
        if number(&frame[1]) == header {
            return Some(entries);
        }
        words = later;
    }
}

/// Reads the entries for a database with this header. A later entry replaces an earlier one.
pub(super) fn load(database: &Path, header: u32) -> Option<Vec<Entry>> {
    replay(&fs::read(path_of(database)).ok()?, header)
}

impl SavedChecksums {
    /// Returns the file for a database. It is not touched yet.
    pub(super) fn of(database: &Path) -> Self {
        SavedChecksums { path: path_of(database), file: None, file_words: 0 }
    }

    /// Returns true if [`SavedChecksums::replace`] must come before the next frame.
    pub(super) fn is_due(&self, blocks: usize) -> bool {
        self.file.is_none() || self.file_words > blocks.saturating_mul(MAX_WORDS_PER_BLOCK)
    }

    /// Replaces the file with one frame that has all blocks.
    pub(super) fn replace(&mut self, header: u32, all: &[Entry]) {
        let frame = frame(header, all);
        (self.file, self.file_words) = (None, frame.len() / 4);
        let opened = |()| File::options().append(true).open(&self.path);
        self.file = replace_file(&self.path, &frame).and_then(opened).ok();
    }

    /// Appends a frame, and syncs it.
    pub(super) fn append(&mut self, header: u32, changed: &[Entry]) {
        let frame = frame(header, changed);
        self.file_words += frame.len() / 4;
        self.file.take_if(|file| file.write_all(&frame).and_then(|()| file.sync_data()).is_err());
    }

    /// Removes the file, so that the next start verifies every page.
    pub(super) fn remove(&mut self) {
        self.file = None;
        let _ = fs::remove_file(&self.path);
    }
}

#[cfg(test)]
mod tests;
