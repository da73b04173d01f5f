//! Recognizes the client that has sent a request. Refuses a range that reaches beyond its region, if
//! that client would not notice the missing part.

use proto::kvrpcpb::{DeleteRangeRequest, ScanRequest};
use standalone::Storage;
use standalone::engine::Direction;
use standalone::server::check_whole_range;
use standalone::server::net::OWN_AGENT;
use tonic::Request;

use super::Caller;
use crate::mvcc::key;
use crate::{Result, TxnApi, commands};

impl Caller {
    /// The start of the user agent of [`Caller::Store`].
    pub(crate) const STORE_AGENT: &str = "tinykv-store";

    pub(crate) fn of<T>(request: &Request<T>) -> Caller {
        match request.metadata().get("user-agent").and_then(|agent| agent.to_str().ok()) {
            Some(agent) if agent.starts_with(OWN_AGENT) => Caller::Own,
            Some(agent) if agent.starts_with("tonic/") => Caller::Rust,
            Some(agent) if agent.starts_with("grpc-java") => Caller::Java,
            Some(agent) if agent.starts_with(Caller::STORE_AGENT) => Caller::Store,
            _ => Caller::Other,
        }
    }

    /// Refuses a reverse scan of the Rust client whose lower bound is in an earlier region. Version
    /// 0.3.0 asks only the region of the upper bound, and takes the answer for the whole range. As in
    /// TiKV, an empty bound means the start of the region.
    ///
    /// Test: `a_reverse_scan_of_the_rust_client_ends_in_its_region`.
    pub(crate) async fn check_scan<S: Storage>(
        self,
        txn: &TxnApi<S>,
        request: &ScanRequest,
    ) -> Result<()> {
        if self != Caller::Rust || !request.reverse || request.end_key.is_empty() {
            return Ok(());
        }
        let reader = txn.open(&request.context.clone().unwrap_or_default()).await?;
        let (range, direction) = commands::scan_range(request);
        let advice = "scan forward, or use version 0.4 of the crate tikv-client";
        Ok(check_whole_range(&reader, &range, direction, advice)?)
    }

    /// Refuses a deletion that continues in another region, as TiKV does. Stores up to 0.1.27 are
    /// exempt: for UnsafeDestroyRange, they send the rest of the range to each region in turn. They
    /// have the user agent of our client, or that of the Rust client, which lacks this call.
    ///
    /// Test: `only_our_stores_may_delete_a_part_of_a_transactional_range`.
    pub(crate) async fn check_deletion<S: Storage>(
        self,
        txn: &TxnApi<S>,
        request: &DeleteRangeRequest,
    ) -> Result<()> {
        if matches!(self, Caller::Rust | Caller::Own) {
            return Ok(());
        }
        let reader = txn.open(&request.context.clone().unwrap_or_default()).await?;
        let range = key::range(&request.start_key, &request.end_key);
        let advice = "send each region its own part, or use UnsafeDestroyRange";
        Ok(check_whole_range(&reader, &range, Direction::Forward, advice)?)
    }
}
