//! Finds out which store belongs to each folder of a playground, even if the folder is lost.
//!
//! The stores of a playground are in `store-1`, `store-2` and so on. An empty folder is right for a
//! new store. But in the place of a lost one, it would hide the loss, and ask for an address that the
//! lost store still has. So the folders up to the highest one, and one for each store that the
//! scheduler lists, are *used*. New stores come after them.
//!
//! A folder names its store's id. Ids grow with the folders' numbers, so the listed ids that no
//! folder names go to the folders without an id, in order:
//!
//! ```text
//! the scheduler lists   1          4          7          10
//! folder                store-1    store-2    store-3    store-4    store-5
//! content               id 1       missing    id 7       emptied    empty
//! result                starts     4 is lost  starts     10 is lost starts
//! ```
//!
//! The last folder was left by an interrupted start. The scheduler has never listed its store, so
//! no region has a copy there, and it can start like a new one.
//!
//! A store that has joined from outside is listed, too, and looks like one with a missing folder.
//!
//! No store starts while two folders have the same id. The first one would start, even if it is the
//! copy, and the scheduler would then refuse the other for good. A folder that cannot be read stops
//! the start, too: its id is unknown, and its files may be whole.
//!
//! A backup that is copied over the data directory leaves the folders of later stores. The restored
//! scheduler does not list them, and they have seen later states of the restored stores. That stops the
//! start, too, because their regions would replace the restored ones.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use multiraft::process::AnyError;
use multiraft::raftstore::server::{OlderCopy, has_seen_later_state, has_store, stored_id};
use proto::metapb::{Store, StoreState};

/// The highest number of a store's folder. A larger one is part of another name, such as the year of
/// a copy.
pub(super) const MAX_FOLDER_NUMBER: usize = 255;

/// A store of the cluster that cannot run, because its folder is lost or corrupt.
#[derive(Debug, Clone, thiserror::Error)]
#[error("store {id} stays down, because its folder {} {cause}", folder.display())]
pub struct LostStore {
    /// The id that `ctl remove-store` needs.
    pub id: u64,
    folder: PathBuf,
    /// The end of a sentence about the folder.
    cause: String,
}

impl LostStore {
    /// Returns the loss, if a start in this folder would create another store.
    pub(super) fn if_absent(id: u64, folder: &Path) -> Option<LostStore> {
        let cause = if folder.exists() { "has lost its files" } else { "is missing" };
        (!has_store(folder)).then(|| LostStore { id, folder: folder.into(), cause: cause.into() })
    }

    pub(super) fn corrupt(id: u64, folder: &Path, damage: &str) -> LostStore {
        LostStore { id, folder: folder.into(), cause: format!("is corrupt ({damage})") }
    }
}

/// The part of a used folder in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Usage {
    /// It belongs to this store, whatever it contains now.
    Listed(u64),
    /// It contains a store that the scheduler does not list.
    Unlisted,
    /// A start was interrupted before the folder got an id.
    Begun,
    /// Its store was removed, or it is missing and had no store.
    Retired,
}

/// Returns the path of a folder. `n` counts from 0.
pub(super) fn path(data: &Path, n: usize) -> PathBuf {
    data.join(format!("store-{}", n + 1))
}

/// Returns the highest number in a folder's name, or 0.
pub(super) fn highest_number(data: &Path) -> usize {
    let number = |name: &str| name.strip_prefix("store-")?.parse::<usize>().ok();
    let entries = fs::read_dir(data).into_iter().flatten().flatten();
    let numbers = entries.filter_map(|entry| number(entry.file_name().to_str()?));
    numbers.filter(|&number| number <= MAX_FOLDER_NUMBER).max().unwrap_or(0)
}

/// Returns the usage of each used folder. `listed` has the scheduler's stores, with tombstones.
pub(super) fn used(data: &Path, listed: &[Store]) -> Vec<Usage> {
    let count = highest_number(data).max(listed.len());
    let folders: Vec<PathBuf> = (0..count).map(|n| path(data, n)).collect();
    let named: Vec<Option<u64>> = folders.iter().map(|folder| stored_id(folder)).collect();
    let mut unnamed: BTreeSet<u64> = listed.iter().map(|store| store.id).collect();
    unnamed.retain(|&id| !named.contains(&Some(id)));
    let usage = |(folder, named): (&PathBuf, Option<u64>)| {
        let id = named.or_else(|| unnamed.pop_first());
        match listed.iter().find(|store| Some(store.id) == id) {
            Some(store) if store.state() == StoreState::Tombstone => Usage::Retired,
            Some(store) => Usage::Listed(store.id),
            None if has_store(folder) => Usage::Unlisted,
            None if folder.exists() => Usage::Begun,
            None => Usage::Retired,
        }
    };
    folders.iter().zip(named).map(usage).collect()
}

/// Checks the `used` folders before any store starts. Those of removed stores may contain anything.
///
/// # Errors
/// A folder cannot be read, two folders have the same id, or a backup was copied over newer folders.
pub(super) fn check(data: &Path, used: &[Usage]) -> Result<(), String> {
    let mut by_id = BTreeMap::new();
    for n in (0..used.len()).filter(|&n| used[n] != Usage::Retired) {
        let folder = path(data, n);
        require_readable(&folder)?;
        let Some(id) = stored_id(&folder) else { continue };
        if let Some(first) = by_id.insert(id, folder.clone()) {
            return Err(format!(
                "the folders {} and {} both contain store {id}, and a copy cannot replace a store. \
                 Delete the copy, or keep it as a backup under a name such as store-1.bak",
                first.display(),
                folder.display()
            ));
        }
    }
    refuse_later_stores(data, used)
}

/// Fails if a store that the scheduler does not list has seen a later state of one that it lists.
fn refuse_later_stores(data: &Path, used: &[Usage]) -> Result<(), String> {
    let (mut listed, mut unlisted) = (Vec::new(), Vec::new());
    for (n, usage) in used.iter().enumerate() {
        match usage {
            Usage::Listed(_) => listed.push(path(data, n)),
            Usage::Unlisted => unlisted.push(path(data, n)),
            Usage::Begun | Usage::Retired => {}
        }
    }
    let is_later = |folder: &PathBuf| listed.iter().any(|old| has_seen_later_state(folder, old));
    if !unlisted.iter().any(is_later) {
        return Ok(());
    }
    let names: Vec<String> = unlisted.iter().map(|folder| folder.display().to_string()).collect();
    Err(format!(
        "the data directory has an older copy of the cluster, but also stores that were added \
         later: {}. Such a mixture can lose acknowledged writes. To restore a backup, delete the \
         data directory, and then copy the backup",
        names.join(", ")
    ))
}

/// Fails if the system does not show whether a store's files exist. They would look lost.
pub(super) fn require_readable(folder: &Path) -> Result<(), String> {
    for file in ["identity", "store/kv.redb"] {
        if let Err(error) = fs::File::open(folder.join(file))
            && error.kind() != ErrorKind::NotFound
        {
            let folder = folder.display();
            return Err(format!(
                "cannot read {file} in the folder {folder}: {error}. Make it readable, and start again"
            ));
        }
    }
    Ok(())
}

/// Replaces the advice for an older copy, which is meant for separate servers. Other errors stay.
pub(super) fn advise_older_copy(error: AnyError) -> AnyError {
    let Some(copy) = error.downcast_ref::<OlderCopy>() else { return error };
    format!(
        "{}. A copy has forgotten votes and acknowledged writes. Move that folder away, put the \
         current one back if you have it, and start again. To restore a whole backup, first delete \
         the data directory",
        copy.finding()
    )
    .into()
}
