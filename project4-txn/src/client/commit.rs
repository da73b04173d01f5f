//! Phase two of a commit. The commit of the primary commits the transaction.

use proto::kvrpcpb::{CommitRequest, CommitResponse};

use super::prewrite::reason;
use super::work::Job;
use super::{Client, Key, Outcome, Phase, Request};
use crate::TimeStamp;

impl Client {
    /// Enters [`Phase::Committing`]: commits the primary at `commit_ts`, and no other key yet. All
    /// keys are locked at this point.
    ///
    /// An earlier attempt to commit the primary may have got no answer, and may still take effect.
    /// If the client gives up later, the user must hear `Unknown` after such an attempt, and
    /// `Aborted` otherwise.
    ///
    /// # What TiKV adds (write now, also graded)
    /// A one-phase commit without an answer is such an attempt, too.
    pub(super) fn commit_at(&mut self, commit_ts: TimeStamp) {
        // BEGIN SOLUTION 4D.commit
        // Successful prewrites do not show whether an unanswered attempt has committed. If we
        // forgot it and ran out of tries, the user would hear "aborted" and repeat the transaction.
        let unsure = matches!(
            self.phase,
            Phase::Committing { unsure: true } | Phase::Prewriting { unsure: true, .. }
        );
        self.phase = Phase::Committing { unsure };
        // Percolator 2.2: the primary goes alone. If a secondary were committed first and we
        // crashed, others would roll back the primary, and half of the transaction would stay.
        let primary: Vec<Key> = self.txn.primary.iter().cloned().collect();
        self.start(Job::CommitPrimary(commit_ts), primary);
        // END SOLUTION
    }

    /// Creates the request to commit these keys.
    pub(super) fn commit_request(start_ts: TimeStamp, at: TimeStamp, keys: &[Key]) -> Request {
        Request::Commit(CommitRequest {
            start_version: start_ts.get(),
            commit_version: at.get(),
            keys: keys.iter().map(|key| key.clone().into()).collect(),
            ..Default::default()
        })
    }

    /// Handles the response to the primary's commit.
    ///
    /// - No error: the transaction ends as `Committed`, and the other keys are committed in the
    ///   background. Both use the timestamp of the *response*, because an earlier attempt may have
    ///   committed at another one.
    /// - Any error but the one below aborts: with neither a lock nor a commit, others have rolled
    ///   back the transaction. This is final, even if an earlier commit request is still on its
    ///   way, because it will not find a lock either.
    ///
    /// # What TiKV adds (write now, also graded)
    /// `commit_ts_expired`: a reader was promised that the commit comes after its read, so the
    /// client gets a new commit timestamp.
    pub(super) fn primary_committed(&mut self, response: &CommitResponse) {
        // BEGIN SOLUTION 4D.commit
        match &response.error {
            None => {
                // After an unanswered one-phase commit, all keys may already be committed at a
                // timestamp that the store chose. With ours, the user would hear a wrong one.
                let commit_ts = TimeStamp::new(response.commit_version);
                let (start_ts, primary) = (self.txn.start_ts, self.txn.primary.clone());
                let rest = self.txn.writes.keys().filter(|key| Some(*key) != primary.as_ref());
                let rest: Vec<Key> = rest.cloned().collect();
                if !rest.is_empty() {
                    self.start(Job::CommitRest(start_ts, commit_ts), rest);
                }
                self.end(Outcome::Committed(commit_ts));
            }
            // Our locks are still there. An abort would let any reader that pushes us end the
            // transaction.
            Some(error) if error.commit_ts_expired.is_some() => {
                self.start(Job::TimeToCommit, Vec::new());
            }
            Some(error) => self.abort(reason(error)),
        }
        // END SOLUTION
    }
}
