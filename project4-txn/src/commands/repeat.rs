//! Recognizes a prewrite that has already succeeded, although its keys would now refuse it.
//!
//! With one-phase or async commit, a successful prewrite may commit its transaction. If the answer
//! is lost, other transactions go on to lock and change the keys before the client asks again. The
//! checks of a first attempt would then refuse the request, and the client would tell its user that
//! a committed transaction has failed (rule R13).
//!
//! A request succeeds on all keys or on none, and clients divide requests but never join them. So
//! the keys together show an earlier success, even if one of them does not:
//!
//! | the keys that the request writes | the request |
//! |---|---|
//! | one has the transaction's commit record | is done, at that timestamp |
//! | all have the transaction's prewritten lock | is done; a `CheckNotExists` has passed before |
//! | anything else | stays refused |
//!
//! Garbage collection removes this evidence, and a request that only checks keys never leaves any.
//! `docs/src/errors.md` says what the client sees then.

use proto::kvrpcpb::{Op, PrewriteRequest, PrewriteResponse};

use super::Decided;
use crate::mvcc::{Lock, LockKind, MvccReader, Record};
use crate::{Error, Result, TimeStamp};

/// Returns the result of an `attempt` to prewrite. If that is a refusal of a request that has
/// succeeded before, it returns that success instead, without changes.
///
/// # Errors
/// The error of the attempt, and errors of the storage.
pub(crate) fn unless_repeated(
    reader: &MvccReader,
    request: &PrewriteRequest,
    attempt: Result<Decided<PrewriteResponse>>,
) -> Result<Decided<PrewriteResponse>> {
    let is_refused = match &attempt {
        Ok(decided) => !decided.response.errors.is_empty(),
        Err(error) => matches!(error, Error::Key(_)),
    };
    if is_refused && let Some(response) = earlier_success(reader, request)? {
        return Ok(Decided::only(response));
    }
    attempt
}

fn earlier_success(
    reader: &MvccReader,
    request: &PrewriteRequest,
) -> Result<Option<PrewriteResponse>> {
    let start_ts = TimeStamp::new(request.start_version);
    let is_prewritten =
        |lock: &Lock| lock.start_ts == start_ts && lock.kind != LockKind::Pessimistic;
    // For each key with a lock, the timestamp that it was promised for an async commit.
    let mut promises = Vec::new();
    let mut is_complete = true;
    for mutation in request.mutations.iter().filter(|m| m.op() != Op::CheckNotExists) {
        let key = &mutation.key[..];
        if let Some(lock) = reader.load_lock(key)?.filter(is_prewritten) {
            promises.push(lock.use_async_commit.then_some(lock.min_commit_ts));
        } else if let Record::Committed { commit_ts, .. } = reader.find_record(key, start_ts)? {
            return Ok(Some(success(request, commit_ts)));
        } else {
            is_complete = false;
        }
    }
    if !is_complete || promises.is_empty() {
        return Ok(None);
    }
    // An ordinary lock means that the first answer has asked for two phases.
    if request.try_one_pc || promises.contains(&None) {
        return Ok(Some(PrewriteResponse::default()));
    }
    Ok(promises.into_iter().flatten().max().map(|highest| success(request, highest)))
}

/// Creates a response with this timestamp, in the field that the request's client reads.
fn success(request: &PrewriteRequest, commit_ts: TimeStamp) -> PrewriteResponse {
    let mut response = PrewriteResponse::default();
    if request.try_one_pc {
        response.one_pc_commit_ts = commit_ts.get();
    } else if request.use_async_commit {
        response.min_commit_ts = commit_ts.get();
    }
    response
}
