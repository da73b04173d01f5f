//! Repeats the errors that an official client would overlook, in a field that it reads.
//!
//! A refusal is an empty response with an error. Without the error, it looks like an answer:
//!
//! | response | field | client | it would conclude |
//! |---|---|---|---|
//! | CheckSecondaryLocks | `error` | Go | a lock is missing, so the transaction is rolled back |
//! | ResolveLock | `error` | Go | the locks of an async commit are resolved |
//! | PessimisticRollback | `errors` | Go | its own locks are released |
//! | UnsafeDestroyRange | `region_error` | Go | the range is deleted |
//! | BatchGet | `error.locked` | Java | the keys are absent |
//!
//! The first one would tear a transaction. A full store cannot write the rollback record that stops
//! a late prewrite, so it refuses the check. The client would then roll back the primary, while the
//! late prewrite still commits the other key.
//!
//! The error also stays in its usual field, where the other clients find it first.
//!
//! The releases are Go's commit c3b50791b9fb and Java's 3.3.5. The test
//! `a_full_disk_does_not_make_the_go_client_tear_a_transaction` shows the first row. The tests in
//! `grader/interop/tests/clients/refusals.rs` check that each refusal is in a field that is read.

use proto::errorpb;
use proto::kvrpcpb::{
    BatchGetResponse, CheckSecondaryLocksResponse, KeyError, KvPair, PessimisticRollbackResponse,
    ResolveLockResponse, UnsafeDestroyRangeResponse,
};
use standalone::server::final_refusal;
use tonic::Response;

/// A response with an error field that an official client does not read.
pub(crate) trait Overlooked {
    /// Copies the error in that field, if there is one, to a field that the client reads.
    fn repeat_error(&mut self);
}

/// Returns the response with its error in both fields.
pub(crate) fn repeat_error<R: Overlooked>(mut response: Response<R>) -> Response<R> {
    response.get_mut().repeat_error();
    response
}

/// Copies a refusal to `region_error`.
fn repeat_abort(error: Option<&KeyError>, region_error: &mut Option<errorpb::Error>) {
    if let Some(error) = error.filter(|error| !error.abort.is_empty()) {
        *region_error = Some(final_refusal(&error.abort));
    }
}

impl Overlooked for CheckSecondaryLocksResponse {
    fn repeat_error(&mut self) {
        repeat_abort(self.error.as_ref(), &mut self.region_error);
    }
}

impl Overlooked for ResolveLockResponse {
    fn repeat_error(&mut self) {
        repeat_abort(self.error.as_ref(), &mut self.region_error);
    }
}

impl Overlooked for PessimisticRollbackResponse {
    fn repeat_error(&mut self) {
        repeat_abort(self.errors.first(), &mut self.region_error);
    }
}

impl Overlooked for UnsafeDestroyRangeResponse {
    fn repeat_error(&mut self) {
        if let Some(error) = &self.region_error {
            self.error = format!("region error: {}", error.message);
        }
    }
}

impl Overlooked for BatchGetResponse {
    fn repeat_error(&mut self) {
        // All other errors already have their pair.
        if self.error.as_ref().is_some_and(|error| error.locked.is_some()) {
            self.pairs.push(KvPair { error: self.error.clone(), ..Default::default() });
        }
    }
}
