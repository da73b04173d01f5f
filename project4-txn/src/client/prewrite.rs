//! Phase one of a commit: lock every key that the transaction writes.

use proto::kvrpcpb::{KeyError, LockInfo, Mutation, Op, PrewriteRequest, PrewriteResponse};

use super::work::{Job, Work};
use super::{Client, Key, Outcome, Phase, Request};

impl Client {
    /// Starts to prewrite all keys, in all regions at once.
    pub(super) fn prewrite(&mut self) {
        let keys: Vec<Key> = self.txn.writes.keys().cloned().collect();
        self.phase = Phase::Prewriting { left: keys.iter().cloned().collect(), unsure: false };
        self.choose_protocol(&keys);
        self.start(Job::Prewrite, keys);
    }

    /// Returns true if a prewrite of these keys can use one-phase commit. This requires all keys of
    /// the transaction in one request, and so in one region.
    pub(super) fn in_one_phase(&self, keys: &[Key]) -> bool {
        self.config.one_pc && keys.len() == self.txn.writes.len()
    }

    /// Creates the request for a part of the keys.
    ///
    /// Each key has an `Op::Put` with its value, or an `Op::Del`. An empty value is a put, not a
    /// deletion.
    ///
    /// Every lock names the primary. The locks must last for the configured time to live from now
    /// on, by the client's clock. But a store measures `lock_ttl` from the start of the
    /// transaction.
    ///
    /// # What TiKV adds (write now, also graded)
    /// `try_one_pc` is set if these keys can use one-phase commit.
    pub(super) fn prewrite_request(&self, keys: &[Key]) -> Request {
        // BEGIN SOLUTION 4D.prewrite
        let mutation = |key: &Key| {
            let value = self.txn.writes.get(key).cloned().flatten();
            Mutation {
                op: if value.is_some() { Op::Put } else { Op::Del }.into(),
                key: key.clone().into(),
                value: value.unwrap_or_default().into(),
                ..Default::default()
            }
        };
        Request::Prewrite(PrewriteRequest {
            mutations: keys.iter().map(mutation).collect(),
            // Percolator 2.2: one primary for all regions. With one for each request, others could
            // commit one part of the transaction and roll back another.
            primary_lock: self.txn.primary.clone().unwrap_or_default().into(),
            start_version: self.txn.start_ts.get(),
            // Without its age, a long transaction would write locks that have already expired, and
            // the first reader would roll it back.
            lock_ttl: self.config.lock_ttl + self.now.saturating_sub(self.txn.began),
            txn_size: self.txn.writes.len() as u64,
            // On a part of the keys, this would commit that part even if another one fails.
            try_one_pc: self.in_one_phase(keys),
            ..Default::default()
        })
        // END SOLUTION
    }

    /// Handles the response for a part of the keys, in [`Phase::Prewriting`].
    ///
    /// The client asks for a commit timestamp only when all keys are locked, or a reader could miss
    /// the commit. Locks of other transactions only delay a part, until `clear` has removed them.
    /// Any other error aborts the transaction, even if the response also has locks.
    ///
    /// # What TiKV adds (write now, also graded)
    /// With a `one_pc_commit_ts`, the transaction ends as committed at that timestamp.
    pub(super) fn prewritten(&mut self, work: Work, response: &PrewriteResponse) {
        // BEGIN SOLUTION 4D.prewrite
        let (locks, fatal) = split_errors(&response.errors);
        // This comes before the locks only to save time: the retry would fail in the same way.
        if let Some(error) = fatal {
            return self.abort(reason(error));
        }
        // The store has locked none of these keys. If they left `left`, the primary could be
        // committed without them.
        if !locks.is_empty() {
            return self.clear(work.met(locks));
        }
        // Go by the response, not by our request. A store may decline and write ordinary locks,
        // which others would roll back after we had reported success.
        if response.one_pc_commit_ts != 0 {
            return self.end(Outcome::Committed(response.one_pc_commit_ts.into()));
        }
        let Phase::Prewriting { left, .. } = &mut self.phase else { return };
        for key in &work.keys {
            left.remove(key);
        }
        // Percolator 2.2: with an earlier timestamp, a later reader could pass a key before its
        // lock arrives, and then see our commit on another key.
        if left.is_empty() {
            self.start(Job::TimeToCommit, Vec::new());
        }
        // END SOLUTION
    }
}

/// Returns the locks that block a prewrite, and the first error that waiting cannot solve.
fn split_errors(errors: &[KeyError]) -> (Vec<LockInfo>, Option<&KeyError>) {
    let locks = errors.iter().filter_map(|error| error.locked.clone()).collect();
    (locks, errors.iter().find(|error| error.locked.is_none()))
}

/// Returns the reason for a refusal, as a text for the user.
pub(super) fn reason(error: &KeyError) -> String {
    if let Some(conflict) = &error.conflict {
        let key = conflict.key.escape_ascii();
        return match conflict.conflict_commit_ts {
            0 => format!("the transaction was rolled back on {key}"),
            at => format!("{key} was committed by {} at {at}", conflict.conflict_ts),
        };
    }
    [&error.abort, &error.retryable]
        .into_iter()
        .find(|text| !text.is_empty())
        .cloned()
        .unwrap_or_else(|| format!("{error:?}"))
}
