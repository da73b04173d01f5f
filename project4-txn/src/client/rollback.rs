//! Rollbacks of the client's own transaction.

use proto::kvrpcpb::BatchRollbackRequest;

use super::work::Job;
use super::{Client, Key, Outcome, Request};
use crate::TimeStamp;

impl Client {
    /// Aborts a transaction that has definitely failed: reports the reason to the user, and rolls
    /// back in the background.
    ///
    /// The transaction ends as `Aborted`. The rollback covers all keys that the transaction writes,
    /// even those whose prewrite was not answered. Such a prewrite may still
    /// arrive and would leave a lock. The record of the rollback stops it.
    pub(super) fn abort(&mut self, why: String) {
        // BEGIN SOLUTION 4D.rollback
        // All keys, because a prewrite without an answer may have locked its keys, or may yet do
        // so. Such locks would not harm the data, but others would have to wait and resolve them.
        let keys: Vec<Key> = self.txn.writes.keys().cloned().collect();
        self.start(Job::Rollback(self.txn.start_ts), keys);
        self.end(Outcome::Aborted(why));
        // END SOLUTION
    }

    /// Creates the request to roll back these keys.
    pub(super) fn rollback_request(start_ts: TimeStamp, keys: &[Key]) -> Request {
        Request::BatchRollback(BatchRollbackRequest {
            start_version: start_ts.get(),
            keys: keys.iter().map(|key| key.clone().into()).collect(),
            ..Default::default()
        })
    }
}
