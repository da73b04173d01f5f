//! The seam at which `workarounds` adds its rules to a prewrite. No hole needs it.

use proto::kvrpcpb::{PrewriteRequest, PrewriteResponse};

use super::Decided;
use crate::mvcc::MvccReader;
use crate::{Result, TimeStamp};

/// The points at which a server adds its own rules to a prewrite. The defaults add nothing.
pub(crate) trait PrewriteRules: Sync {
    /// Returns a lower bound for a commit timestamp that this store chooses.
    fn lowest_commit_ts(&self, _: &MvccReader, _: &PrewriteRequest) -> Result<TimeStamp> {
        Ok(TimeStamp::ZERO)
    }

    /// Returns false if no read needs that timestamp to be above its own.
    fn needs_promise(&self, _: &PrewriteRequest) -> bool {
        true
    }

    /// Returns the final result of an attempt. The latches are still held.
    fn review(
        &self,
        _: &MvccReader,
        _: &PrewriteRequest,
        attempt: Result<Decided<PrewriteResponse>>,
    ) -> Result<Decided<PrewriteResponse>> {
        attempt
    }
}
