//! Reads at the transaction's start timestamp.

use std::collections::{BTreeMap, BTreeSet};

use proto::kvrpcpb::{BatchGetRequest, BatchGetResponse, LockInfo};

use super::work::{Job, Work};
use super::{Client, Key, Outcome, Phase, Request};

impl Client {
    /// Starts to read keys. The transaction's own writes are already known.
    pub(super) fn read(&mut self, keys: &[Key]) {
        let mut found = BTreeMap::new();
        let mut left = BTreeSet::new();
        for key in keys {
            match self.txn.writes.get(key) {
                Some(own) => {
                    found.insert(key.clone(), own.clone());
                }
                None => {
                    left.insert(key.clone());
                }
            }
        }
        let ask: Vec<Key> = left.iter().cloned().collect();
        self.phase = Phase::Reading { left, found };
        if ask.is_empty() {
            self.finish_reading();
        } else {
            self.start(Job::Read, ask);
        }
    }

    /// Creates the request for a part of the keys.
    pub(super) fn read_request(&self, keys: &[Key]) -> Request {
        Request::BatchGet(BatchGetRequest {
            keys: keys.iter().map(|key| key.clone().into()).collect(),
            version: self.txn.start_ts.get(),
            ..Default::default()
        })
    }

    /// Handles the response for a part of the keys, in [`Phase::Reading`].
    ///
    /// The user gets one result, when all keys have been answered. A key that its response leaves
    /// out is absent. A response with a lock answers none of its keys, and `clear` must remove that
    /// lock.
    pub(super) fn have_read(&mut self, work: Work, response: &BatchGetResponse) {
        // BEGIN SOLUTION 4D.read
        let locks = locks_of(response);
        // A locked key has no value in the response, and a lock on the whole request hides all
        // keys. The loop below would report them as empty or absent.
        if !locks.is_empty() {
            return self.clear(work.met(locks));
        }
        let Phase::Reading { left, found } = &mut self.phase else { return };
        for key in work.keys {
            let pair = response.pairs.iter().find(|pair| pair.key[..] == key[..]);
            left.remove(&key);
            found.insert(key, pair.map(|pair| pair.value.to_vec()));
        }
        // Other regions may not have answered yet, and their keys would be missing from the result.
        if left.is_empty() {
            self.finish_reading();
        }
        // END SOLUTION
    }

    /// Ends a read without a result. The transaction has written nothing and may continue.
    pub(super) fn fail_read(&mut self, why: String) {
        if !matches!(self.phase, Phase::Reading { .. }) {
            return;
        }
        self.phase = Phase::Active;
        // The answers for the other parts are no longer needed.
        self.call += 1;
        self.done(Outcome::Failed(why));
    }

    /// Ends a read when all keys are found.
    fn finish_reading(&mut self) {
        let Phase::Reading { found, .. } = std::mem::replace(&mut self.phase, Phase::Active) else {
            return;
        };
        self.done(Outcome::Read(found));
    }
}

/// Returns the reason if a store refuses to read at this timestamp, because it is below the GC safe
/// point or in the future. Without this check, the keys would count as absent.
pub(super) fn refusal_of(response: &BatchGetResponse) -> Option<String> {
    let error = response.error.as_ref().filter(|error| error.locked.is_none())?;
    Some(if error.abort.is_empty() { format!("{error:?}") } else { error.abort.clone() })
}

/// Returns the locks that block a read, on single keys or on the whole request.
fn locks_of(response: &BatchGetResponse) -> Vec<LockInfo> {
    let errors = response.pairs.iter().filter_map(|pair| pair.error.as_ref());
    errors.chain(&response.error).filter_map(|error| error.locked.clone()).collect()
}
