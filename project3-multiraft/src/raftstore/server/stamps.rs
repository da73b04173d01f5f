//! Checks a store's stamp at the start, and keeps the stamp and the record current. The module
//! [`record`](super::record) explains both.

use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::join_all;
use proto::metapb::Store;
use standalone::server::{Stop, SystemClock};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::identity::announce;
use super::neighbours::Stores;
use super::record::FILE;
use super::replace::advise;

type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// The interval between two updates from the scheduler, and the time limit for each.
const EVERY: Duration = Duration::from_secs(2);

/// The number of updates per new stamp. Each stamp costs an fsync here and in the scheduler.
const UPDATES_PER_STAMP: u32 = 3;

/// Refuses a directory if the scheduler or a running store knows a later stamp of it. With
/// `accept`, only logs a warning.
pub(super) async fn check(stores: &Stores, data: &Path, accept: bool) -> Result<(), AnyError> {
    let me = stores.me;
    let found = stores.record().stamp(me);
    stores.update().await?;
    let record = stores.record().clone();
    let witness = if record.stamp(me) > found {
        Some("the scheduler".to_owned())
    } else {
        let others = record.stores.iter().filter(|(id, known)| **id != me && !known.removed);
        let mut questions = Vec::new();
        for (id, known) in others {
            questions.push(async move {
                stores.knows_later_stamp(&known.address, found).await.then(|| format!("store {id}"))
            });
        }
        join_all(questions).await.into_iter().flatten().next()
    };
    let Some(witness) = witness else { return Ok(()) };
    let or_missing = if found == 0 { format!(" or has lost store/{FILE}") } else { String::new() };
    let what = format!(
        "{} is an older copy{or_missing}: {witness} has seen a later state of store {me}",
        data.display()
    );
    if accept {
        tracing::warn!("{what}. It starts anyway, and acknowledged writes may be lost");
        return Ok(());
    }
    let refusal = advise(data, raftkv::Error::Corrupt(what));
    Err(format!("{refusal}. To restore a backup, stop all servers and restore all directories")
        .into())
}

/// Saves the record with a new stamp, and then announces the store with that stamp.
pub(super) async fn renew(stores: &Stores, data: &Path, about: &mut Store) -> Result<(), AnyError> {
    let now = SystemClock.unix_millis().cast_signed().saturating_mul(1_000_000);
    let record = {
        let mut record = stores.record();
        about.last_heartbeat = now.max(record.stamp(about.id).saturating_add(1));
        record.learn([about.clone()]);
        record.clone()
    };
    let path = data.to_owned();
    spawn_blocking(move || record.save(&path)).await??;
    announce(about, &stores.pd).await
}

/// Updates the record and renews the stamp regularly, until the store stops.
pub(super) async fn maintain(stores: Stores, data: PathBuf, mut about: Store, stop: Stop) {
    // A new store, a removal or a new safe point is saved at once.
    let urgent = || {
        let record = stores.record();
        let removed = record.stores.values().filter(|known| known.removed).count();
        (record.stores.len(), removed, record.gc_safe_point)
    };
    let (mut saved, mut updates) = (urgent(), 0);
    let mut beats = stop.beats(EVERY);
    while beats.wait().await {
        if !matches!(timeout(EVERY, stores.update()).await, Ok(Ok(()))) {
            continue;
        }
        updates += 1;
        if updates >= UPDATES_PER_STAMP || saved != urgent() {
            match renew(&stores, &data, &mut about).await {
                Ok(()) => (saved, updates) = (urgent(), 0),
                Err(error) => tracing::warn!(%error, "cannot save or announce the store's stamp"),
            }
        }
    }
}
