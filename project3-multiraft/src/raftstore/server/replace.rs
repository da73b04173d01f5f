//! Instructions for replacing a store that has lost data.
//!
//! A store without its log has forgotten its votes and the entries that it acknowledged. With its
//! old id, it could help to elect a leader that lacks committed entries. So it must never rejoin
//! the cluster, whether with an empty directory or an older copy. The other stores have its data,
//! and the scheduler copies it to a new store.

use std::path::Path;

use proto::pdpb::ErrorType;
use raftcore::StorageError;
use raftkv::Error;

use super::identity;
use super::pd::PdError;
use crate::process::AnyError;

/// The error of a store whose files are damaged or incomplete. Its text has the next step.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub struct CorruptStore {
    /// The damage that was found, without advice.
    pub damage: String,
    text: String,
}

/// The error of a store whose directory is an older copy. Its text has the next step.
#[derive(Debug, thiserror::Error)]
#[error(
    "{finding}. A copy has forgotten votes and acknowledged writes, so start the store on its current \
     directory. To restore a backup, stop all servers of the cluster, and restore all \
     directories. Only if the current directory is lost, start a new store with an empty `data` \
     and another `addr`, and run {}",
    removal(&store_id.to_string())
)]
pub struct OlderCopy {
    store_id: u64,
    finding: String,
}

impl OlderCopy {
    /// Returns a sentence without advice. It names the directory, and the server that has seen a
    /// later state.
    pub fn finding(&self) -> &str {
        &self.finding
    }
}

/// Returns the damage, if that is the cause of the error.
fn damage(error: &Error) -> Option<String> {
    match error {
        Error::Corrupt(what) | Error::Raft(raftcore::Error::Storage(StorageError::Other(what))) => {
            Some(what.clone())
        }
        _ => None,
    }
}

/// Returns the command that removes a store permanently.
fn removal(store: &str) -> String {
    format!("`tinykv ctl remove-store {store}`")
}

/// The next step after a failure of the disk.
const DISK_FAILURE_ADVICE: &str = "Free some space or repair the disk, then start the store again";

/// Adds the next step to a network or disk error that occurred during startup.
pub(super) fn advise_start(data: &Path, error: AnyError) -> AnyError {
    let of_scheduler = error.downcast_ref::<PdError>();
    if of_scheduler.is_some_and(|error| error.is(ErrorType::DuplicatedEntry)) {
        format!(
            "{error}. Start this store with another --addr. If the other store is lost, then run {}. \
             Its address is free when `tinykv ctl store` shows a tombstone",
            removal("ID")
        )
        .into()
    } else if let Some(why @ PdError::Failed(_)) = of_scheduler {
        format!(
            "a call to the scheduler failed ({why}): check it with `tinykv ctl health`, then start \
             the store again"
        )
        .into()
    } else if error.is::<std::io::Error>() {
        format!("cannot write to {}: {error}. {DISK_FAILURE_ADVICE}", data.display()).into()
    } else {
        error
    }
}

/// Returns the error for a directory that has missed later states of its store. `what` says who
/// knows that.
pub(super) fn older_copy(store: u64, what: &str) -> AnyError {
    OlderCopy { store_id: store, finding: what.into() }.into()
}

/// Adds the next step to the error that has ended a running store. A disk may misread a page once,
/// so only the next start can tell whether the store must be replaced.
pub(super) fn advise_end(data: &Path, error: Error) -> AnyError {
    let what = match &error {
        Error::Corrupt(what) => format!("the store's data is damaged ({what})"),
        Error::Raft(error) => error.to_string(),
        _ => return advise(data, error),
    };
    let text = format!(
        "{what}. The other stores go on without it. Check the disk, then start the store again: it \
         verifies its files, and names the next step if they are damaged"
    );
    match damage(&error) {
        Some(damage) => CorruptStore { damage, text }.into(),
        None => text.into(),
    }
}

/// Adds the next step to an error of the store in `data`.
pub(super) fn advise(data: &Path, error: Error) -> AnyError {
    match error {
        Error::Corrupt(ref damage) => {
            let id = identity::stored_id(data).map_or("ID".into(), |id| id.to_string());
            let removal = removal(&id);
            let text = format!(
                "{error}. To replace it, start a new store with an empty `data` and another `addr`, then \
                 remove this one: {removal}"
            );
            CorruptStore { damage: damage.clone(), text }.into()
        }
        Error::WrongStore { found, wanted } => format!(
            "{} contains files of two stores: `identity` is that of store {wanted}, and `store` that of store {found}. Put the \
             `identity` of store {found} back",
            data.display()
        )
        .into(),
        error @ (Error::Engine(standalone::Error::Io { .. }) | Error::System { .. }) => {
            format!("{error}. {DISK_FAILURE_ADVICE}").into()
        }
        other => match damage(&other) {
            Some(damage) => CorruptStore { damage, text: other.to_string() }.into(),
            None => other.into(),
        },
    }
}
