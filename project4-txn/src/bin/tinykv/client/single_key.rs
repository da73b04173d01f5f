//! `ctl txn get`, `put` and `delete` outside of an open transaction. They work without stage 4D.
//!
//! With one key, a transaction has nothing to coordinate: there are no secondaries, and only one
//! region. So a read is one call, and a write is a prewrite and a commit. A lock in the way is
//! resolved as the garbage collector does it.

use std::time::Duration;

use multiraft::raftstore::keys;
use proto::kvrpcpb::{CommitRequest, GetRequest, KeyError, Mutation, Op, PrewriteRequest};
use tokio::time::{Instant, sleep};
use txn::TimeStamp;

use super::Client;
use super::transaction::{CALL_TIMEOUT, Committed, Failed, still_locked};
use crate::AnyError;
use crate::gc::locks::resolve;
use crate::show::show;

/// The time to live of the lock, in milliseconds after the prewrite.
const LOCK_TTL_MS: u64 = 3_000;

/// The pause between two looks at the lock of a live transaction.
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Returns the current value of a key.
///
/// # Errors
/// A lock that does not go away, a refusal, and errors of the client.
pub async fn get(client: &Client, key: &[u8]) -> Result<Option<Vec<u8>>, AnyError> {
    let (version, deadline) = (client.timestamp().await?.get(), Instant::now() + CALL_TIMEOUT);
    loop {
        let ask = GetRequest { key: key.to_vec().into(), version, ..Default::default() };
        let answer = client.ask(&keys::encode(key), ask).await?;
        match answer.error {
            None => return Ok((!answer.not_found).then(|| answer.value.to_vec())),
            Some(error) => pass_lock(client, key, &error, deadline).await?,
        }
    }
}

/// Writes a key, or deletes it if `value` is `None`.
///
/// # Errors
/// After [`Failed::Unknown`], the write may be committed. After all other errors, it is not.
pub async fn write(
    client: &Client,
    key: &[u8],
    value: Option<Vec<u8>>,
) -> Result<Committed, AnyError> {
    let (start, began) = (client.timestamp().await?, Instant::now());
    let op = if value.is_some() { Op::Put } else { Op::Del }.into();
    let value = value.unwrap_or_default().into();
    let mutation = Mutation { op, key: key.to_vec().into(), value, ..Default::default() };
    loop {
        // A store counts the time to live from the start timestamp.
        let waited = u64::try_from(began.elapsed().as_millis())?;
        let ask = PrewriteRequest {
            mutations: vec![mutation.clone()],
            primary_lock: mutation.key.clone(),
            start_version: start.get(),
            lock_ttl: waited + LOCK_TTL_MS,
            txn_size: 1,
            ..Default::default()
        };
        match client.ask(&keys::encode(key), ask).await?.errors.pop() {
            None => return Ok(Committed { start, commit: commit(client, key, start).await? }),
            Some(error) => pass_lock(client, key, &error, began + CALL_TIMEOUT).await?,
        }
    }
}

/// Commits the locked key, and returns the commit timestamp.
async fn commit(client: &Client, key: &[u8], start: TimeStamp) -> Result<TimeStamp, Failed> {
    let commit = client.timestamp().await?;
    let ask = CommitRequest {
        start_version: start.get(),
        keys: vec![key.to_vec().into()],
        commit_version: commit.get(),
        ..Default::default()
    };
    // A store accepts a repeated commit, so an error in an answer is final.
    match client.ask(&keys::encode(key), ask).await {
        Ok(answer) => answer.error.map_or(Ok(commit), |error| Err(refused(key, &error))),
        Err(super::Failed::GaveUp(why) | super::Failed::Refused(why)) => Err(Failed::Unknown(why)),
    }
}

/// Resolves the lock in an error, or waits a moment for its transaction. The caller then tries
/// again. Any other error ends the command.
async fn pass_lock(
    client: &Client,
    key: &[u8],
    error: &KeyError,
    deadline: Instant,
) -> Result<(), AnyError> {
    let lock = error.locked.as_ref().ok_or_else(|| refused(key, error))?;
    if Instant::now() >= deadline {
        return Err(still_locked(lock).into());
    }
    if !resolve(client, std::slice::from_ref(lock), client.timestamp().await?).await? {
        sleep(LOCK_POLL_INTERVAL).await;
    }
    Ok(())
}

fn refused(key: &[u8], error: &KeyError) -> Failed {
    if error.abort.is_empty() {
        Failed::Conflict(format!("another transaction got in the way at `{}`", show(key)))
    } else {
        Failed::Stuck(error.abort.clone())
    }
}
