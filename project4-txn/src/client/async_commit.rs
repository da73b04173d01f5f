//! Async commit: the transaction is committed as soon as all of its keys are locked.
//!
//! ```text
//! two phases:    prewrite -> timestamp -> commit the primary -> report -> commit the other keys
//! async commit:  prewrite -> report -> commit all keys
//! ```
//!
//! Each store chooses a timestamp above all reads that it has served. The largest of these is the
//! commit timestamp. The primary's lock lists the other keys. If the client dies, the primary's
//! store checks these keys and reaches the same decision (`api/finish.rs`).
//!
//! So a prewrite without an answer may have committed the transaction, and only a conflict proves
//! that it has not. If a store chooses no timestamp, the client continues with two phases.
//!
//! As with one-phase commit, the oracle is not asked again. Two overlapping transactions without a
//! common key may therefore get commit timestamps in the opposite order of their commits. Snapshot
//! isolation allows this. TiKV's clients call it *causal consistency*.

use proto::kvrpcpb::PrewriteResponse;

use super::prewrite::reason;
use super::work::{Job, Work};
use super::{Client, Key, Outcome, Phase, Request};
use crate::TimeStamp;

/// The limits for the list in the primary's lock, as in TiKV's Go client. A larger transaction uses
/// two phases.
const MAX_KEYS: usize = 256;
const MAX_KEY_BYTES: usize = 4 << 10;

impl Client {
    /// Makes small transactions use async commit, unless they can use one-phase commit.
    #[must_use]
    pub fn with_async_commit(self) -> Self {
        Client { async_commit: true, ..self }
    }

    /// Decides whether the transaction uses async commit. Call this before its first prewrite.
    pub(super) fn choose_protocol(&mut self, keys: &[Key]) {
        let small =
            keys.len() <= MAX_KEYS && keys.iter().map(Vec::len).sum::<usize>() <= MAX_KEY_BYTES;
        self.txn.async_ts = (self.async_commit && small).then_some(TimeStamp::ZERO);
    }

    /// Adds the fields of async commit to the prewrite of these keys, if the transaction uses it.
    pub(super) fn make_async(&self, mut request: Request, keys: &[Key]) -> Request {
        if let (Request::Prewrite(prewrite), Some(_)) = (&mut request, self.txn.async_ts) {
            prewrite.use_async_commit = true;
            if let Some(primary) = self.txn.primary.as_ref().filter(|key| keys.contains(key)) {
                let others = self.txn.writes.keys().filter(|key| *key != primary);
                prewrite.secondaries = others.map(|key| key.clone().into()).collect();
            }
        }
        request
    }

    /// Handles the response to a prewrite. Leaves it to `prewritten` unless it ends an async
    /// commit, or leaves the outcome of an unanswered async or one-phase commit open.
    pub(super) fn prewrite_answered(&mut self, work: Work, response: &PrewriteResponse) {
        let unsure = matches!(self.phase, Phase::Prewriting { unsure: true, .. });
        // A store reports a conflict only for a key that this transaction has neither locked nor
        // committed. Other errors say nothing about an earlier attempt.
        let unclear = response.errors.iter().find(|e| e.locked.is_none() && e.conflict.is_none());
        if unsure && let Some(error) = unclear {
            return self.end(Outcome::Unknown(reason(error)));
        }
        let (Some(highest), Phase::Prewriting { left, .. }) = (self.txn.async_ts, &self.phase)
        else {
            return self.prewritten(work, response);
        };
        if response.errors.is_empty() && response.one_pc_commit_ts == 0 {
            let chosen = TimeStamp::new(response.min_commit_ts);
            self.txn.async_ts = (!chosen.is_zero()).then_some(chosen.max(highest));
            if let Some(commit_ts) = self.txn.async_ts
                && left.iter().all(|key| work.keys.contains(key))
            {
                let keys = self.txn.writes.keys().cloned().collect();
                self.start(Job::CommitRest(self.txn.start_ts, commit_ts), keys);
                return self.end(Outcome::Committed(commit_ts));
            }
        }
        self.prewritten(work, response);
    }
}

#[cfg(test)]
mod tests;
