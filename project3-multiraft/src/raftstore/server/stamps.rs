//! Checks a store's stamp at the start, and keeps the stamp and the record current. The module
//! [`record`](super::record) explains both.

use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use proto::metapb::Store;
use proto::pdpb::ErrorType;
use standalone::server::{Beats, CancellationToken, SystemClock};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};

use super::clocks::next_stamp;
use super::identity::announce;
use super::neighbours::{DirectoryConflict, Stores};
use super::pd::RETRY_INTERVAL;
use super::record::{FILE_NAME, Record};
use super::replace::older_copy;
use crate::process::AnyError;

/// The interval between two updates from the scheduler, and the time limit for each.
const STAMP_UPDATE_INTERVAL: Duration = Duration::from_secs(2);

/// The number of updates per new stamp. Each stamp costs an fsync here and in the scheduler.
const UPDATES_PER_STAMP: u32 = 3;

/// The time for which a store waits until the scheduler gives it the address of a silent store.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(8);

/// The error of a process whose store runs in another process, too.
#[derive(Debug, thiserror::Error)]
#[error(
    "another process runs as store {store_id}, on a copy of {}. Two processes with one identity \
     can lose acknowledged writes, so this one stops. `tinykv ctl store` shows the other one's \
     address. Do not start this directory again while that one is in use",
    data_dir.display()
)]
pub(super) struct Twin {
    store_id: u64,
    data_dir: PathBuf,
}

/// Refuses a directory if its store is running elsewhere, or if the scheduler or a running store
/// knows a later stamp of it. With `accept`, a later stamp is only a warning.
pub(super) async fn check(stores: &Stores, data: &Path, accept: bool) -> Result<(), AnyError> {
    let me = stores.own_store_id;
    let found = stores.record().stamp(me);
    stores.update().await?;
    let (is_outdated, last_address) = {
        let record = stores.record();
        (record.stamp(me) > found, record.stores.get(&me).map(|known| known.address.clone()))
    };
    let (twin, witness) =
        tokio::join!(async { stores.objection(&last_address?, found).await }, async {
            if is_outdated { Some("the scheduler".into()) } else { witness(stores, found).await }
        });
    if matches!(twin, Some(DirectoryConflict::IsThisStore)) {
        return Err(Twin { store_id: me, data_dir: data.into() }.into());
    }
    let Some(witness) = witness else { return Ok(()) };
    let or_missing =
        if found == 0 { format!(" or has lost store/{FILE_NAME}") } else { String::new() };
    let what = format!(
        "{} is an older copy{or_missing}: {witness} has seen a later state of store {me}",
        data.display()
    );
    if accept {
        tracing::warn!("{what}. It starts anyway, and acknowledged writes may be lost");
        return Ok(());
    }
    Err(older_copy(me, &what))
}

/// Returns the name of another store that knows a later stamp of this one, if any answers so.
async fn witness(stores: &Stores, stamp: i64) -> Option<String> {
    let record = stores.record().clone();
    let mut answers = FuturesUnordered::new();
    for (id, known) in record.stores {
        if id != stores.own_store_id && !known.removed {
            answers.push(async move { (id, stores.objection(&known.address, stamp).await) });
        }
    }
    while let Some((id, objection)) = answers.next().await {
        if matches!(objection, Some(DirectoryConflict::KnowsLaterStamp)) {
            return Some(format!("store {id}"));
        }
    }
    None
}

/// Saves the record with a new stamp, and then announces the store with that stamp. `about` has the
/// previous one.
///
/// # Errors
/// [`Twin`], if another process has announced a stamp since. Errors of the disk and the scheduler.
pub(super) async fn renew(stores: &Stores, data: &Path, about: &mut Store) -> Result<(), AnyError> {
    let (previous, before) = (about.last_heartbeat, stores.record().clone());
    about.last_heartbeat = next_stamp(previous, SystemClock.unix_millis());
    stores.record().learn([about.clone()]);
    let record = stores.record().clone();
    save(record, data).await?;
    let (began, is_known) = (Instant::now(), previous != 0);
    let mut announced = announce(about, previous, &stores.pd).await;
    while announced.as_ref().is_err_and(|error| error.is(ErrorType::DuplicatedEntry))
        && is_known
        && began.elapsed() < ADDRESS_TIMEOUT
    {
        sleep(RETRY_INTERVAL).await;
        announced = announce(about, previous, &stores.pd).await;
    }
    match announced {
        Err(error) if error.is(ErrorType::IncompatibleVersion) => {
            // With the new stamp, the directory would pass for the current one at its next start.
            save(before, data).await?;
            Err(Twin { store_id: about.id, data_dir: data.into() }.into())
        }
        announced => Ok(announced?),
    }
}

async fn save(record: Record, data: &Path) -> Result<(), AnyError> {
    let path = data.to_owned();
    Ok(spawn_blocking(move || record.save(&path)).await??)
}

/// Updates the record and renews the stamp regularly, until the store stops.
///
/// # Errors
/// [`Twin`]: the store must stop at once.
pub(super) async fn maintain(
    stores: Stores,
    data: PathBuf,
    mut about: Store,
    stop: CancellationToken,
) -> Result<(), AnyError> {
    // A new store, a removal or a new safe point is saved at once.
    let urgent = || {
        let record = stores.record();
        let removed = record.stores.values().filter(|known| known.removed).count();
        (record.stores.len(), removed, record.gc_safe_point)
    };
    let (mut saved, mut updates) = (urgent(), 0);
    let mut beats = Beats::new(stop, STAMP_UPDATE_INTERVAL);
    loop {
        tokio::select! {
            goes_on = beats.wait() => if !goes_on { return Ok(()) },
            () = stores.unknown_member.notified() => {}
        }
        let is_updated =
            matches!(timeout(STAMP_UPDATE_INTERVAL, stores.update()).await, Ok(Ok(())));
        let own = about.last_heartbeat;
        // A store that is cut off from the scheduler may still take part in Raft.
        let is_replaced = stores.record().stamp(about.id) > own;
        if is_replaced || (!is_updated && witness(&stores, own).await.is_some()) {
            return Err(Twin { store_id: about.id, data_dir: data }.into());
        }
        updates += 1;
        if is_updated && (updates >= UPDATES_PER_STAMP || saved != urgent()) {
            match renew(&stores, &data, &mut about).await {
                Ok(()) => (saved, updates) = (urgent(), 0),
                Err(error) if error.is::<Twin>() => return Err(error),
                Err(error) => tracing::warn!(%error, "cannot save or announce the store's stamp"),
            }
        }
    }
}
