//! Rebuilds a lost scheduler directory from the directories of stores.
//!
//! The result is like an older copy without regions. So the rules of every restart apply: the
//! scheduler hands out no id and no timestamp before the listed stores have reported theirs, and
//! the leaders report the regions with their epochs.

use std::path::{Path, PathBuf};

use prost::Message as _;

use super::Disk;
use super::start::advise;
use crate::process::AnyError;
use crate::raftstore::server::record::Record;
use crate::scheduler::replicated::has_member;
use crate::scheduler::{ID_STEP, Outbox, saved};

/// Creates the scheduler's directory `data` for the cluster of the stores in the directories
/// `from`, which may be running. Returns the ids of the stores that the scheduler will wait for.
///
/// # Errors
/// `from` does not name stores of one cluster, or `data` is in use, is damaged or already holds a
/// cluster with stores. Each error says what to do.
pub fn recover(data: &Path, from: &[PathBuf]) -> Result<Vec<u64>, AnyError> {
    let (cluster, record) = combine(from)?;
    let mut disk = Disk::open(data).map_err(advise)?;
    // A scheduler that was started on an empty directory by mistake has nothing worth keeping.
    let pairs = disk.load().map_err(advise)?;
    if has_member(&disk.log())? || pairs.iter().any(|(key, _)| key == saved::BOOTSTRAPPED) {
        return Err(format!(
            "{0} already holds a cluster: run `tinykv scheduler --data {0}`, or give --data an \
             empty directory",
            data.display()
        )
        .into());
    }
    let ids = || record.stores.keys().copied();
    let mut outbox = Outbox::default();
    for (key, number) in [
        (saved::CLUSTER_ID, cluster),
        (saved::BOOTSTRAPPED, ids().min().unwrap_or(0)),
        (saved::ID_BOUND, ids().max().unwrap_or(0).saturating_add(ID_STEP)),
        (saved::TSO_BOUND, (record.gc_safe_point >> 18) + 1),
        (saved::GC_SAFE_POINT, record.gc_safe_point),
    ] {
        outbox.save(key.to_vec(), saved::number(number));
    }
    if Record::is_raw_only(&from[0])? {
        disk.raise_format().map_err(advise)?;
        let (key, value) = saved::raw_only();
        outbox.save(key, value);
    } else {
        outbox.forget(saved::RAW_ONLY.to_vec());
    }
    for store in record.describe() {
        outbox.save(saved::store_key(store.id), store.encode_to_vec());
    }
    disk.save(&outbox.writes, true).map_err(advise)?;
    Ok(ids().filter(|id| !record.stores[id].removed).collect())
}

/// Returns the cluster id of the stores, and the newest facts in their records.
fn combine(from: &[PathBuf]) -> Result<(u64, Record), String> {
    let (mut cluster, mut all) = (None, Record::default());
    for dir in from {
        let wrong = |why: &str| format!("--from {}: {why}", dir.display());
        let (id, record) = Record::of_store(dir)
            .map_err(|e| wrong(&format!("{e}. Name another store's directory")))?
            .ok_or_else(|| wrong("it has no file `identity`. Name the --data of a store"))?;
        if *cluster.get_or_insert(id) != id {
            return Err(wrong(
                "it and the first store belong to different clusters. Leave one out",
            ));
        }
        all.learn(record.describe());
        all.gc_safe_point = all.gc_safe_point.max(record.gc_safe_point);
    }
    Ok((cluster.ok_or("--from is missing: name the --data of a store")?, all))
}
