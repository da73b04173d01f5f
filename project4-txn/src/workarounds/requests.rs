//! Recognizes the client that has sent a request, and chooses the checks and answers for it.

use proto::kvrpcpb::{
    BatchRollbackRequest, BatchRollbackResponse, CheckSecondaryLocksRequest,
    CheckSecondaryLocksResponse, CheckTxnStatusRequest, CheckTxnStatusResponse, DeleteRangeRequest,
    PessimisticRollbackRequest, PessimisticRollbackResponse, ScanRequest,
};
use standalone::Storage;
use standalone::engine::Direction;
use standalone::server::check_whole_range;
use tonic::Request;

use crate::mvcc::key;
use crate::server::Part;
use crate::{Result, TxnApi, commands};

/// The sender of a request. A user agent names only the client's gRPC library.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Client {
    /// A program with any version of tonic: the crate `tikv-client`, one of its forks, or the Python
    /// package that wraps it. Our own client is among them, and so is a store that deletes a range.
    /// So a workaround for this client must not harm a correct program.
    Rust,
    /// One of our stores that asks about a transaction. A workaround that asks another store must
    /// spare it, or locks that name each other would keep the stores asking in a circle.
    Store,
    /// `tikv-client-java` 3.3.5.
    Java,
    /// Any other client.
    Other,
}

impl Client {
    /// The start of the user agent of [`Client::Store`].
    pub(crate) const STORE_AGENT: &str = "tinykv-store";

    pub(crate) fn of<T>(request: &Request<T>) -> Client {
        match request.metadata().get("user-agent").and_then(|agent| agent.to_str().ok()) {
            Some(agent) if agent.starts_with("tonic/") => Client::Rust,
            Some(agent) if agent.starts_with("grpc-java") => Client::Java,
            Some(agent) if agent.starts_with(Client::STORE_AGENT) => Client::Store,
            _ => Client::Other,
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
        if self != Client::Rust || !request.reverse || request.end_key.is_empty() {
            return Ok(());
        }
        let reader = txn.open(&request.context.clone().unwrap_or_default()).await?;
        let (range, direction) = commands::scan_range(request);
        let advice = "scan forward, or use version 0.4 of the crate tikv-client";
        Ok(check_whole_range(&reader, &range, direction, advice)?)
    }

    /// Refuses a deletion that continues in another region, as TiKV does. Our own stores are exempt:
    /// for UnsafeDestroyRange, they send the rest of the range to each region in turn. The Rust
    /// client, which has their user agent, lacks this call.
    ///
    /// Test: `only_our_stores_may_delete_a_part_of_a_transactional_range`.
    pub(crate) async fn check_deletion<S: Storage>(
        self,
        txn: &TxnApi<S>,
        request: &DeleteRangeRequest,
    ) -> Result<()> {
        if self == Client::Rust {
            return Ok(());
        }
        let reader = txn.open(&request.context.clone().unwrap_or_default()).await?;
        let range = key::range(&request.start_key, &request.end_key);
        let advice = "send each region its own part, or use UnsafeDestroyRange";
        Ok(check_whole_range(&reader, &range, Direction::Forward, advice)?)
    }

    /// Returns the status of a transaction, in a form that this client can handle.
    pub(crate) async fn check_txn_status<S: Storage>(
        self,
        txn: TxnApi<S>,
        request: CheckTxnStatusRequest,
    ) -> Result<CheckTxnStatusResponse> {
        match self {
            Client::Rust => txn.check_txn_status_with_grace(request).await,
            Client::Store | Client::Java | Client::Other => {
                txn.check_txn_status_as_tikv(request).await
            }
        }
    }

    /// Rolls back keys. The other clients do so only if their transaction cannot be committed, so
    /// they need no round trip to the primary.
    pub(crate) async fn batch_rollback<S: Storage>(
        self,
        txn: TxnApi<S>,
        request: BatchRollbackRequest,
    ) -> Result<BatchRollbackResponse> {
        match self {
            Client::Rust => txn.batch_rollback_primary_first(request).await,
            Client::Store | Client::Java | Client::Other => txn.kv_batch_rollback(request).await,
        }
    }

    /// Releases pessimistic locks. The Rust client sends this call only for its own locks.
    pub(crate) async fn pessimistic_rollback<S: Storage>(
        self,
        txn: TxnApi<S>,
        request: PessimisticRollbackRequest,
    ) -> Result<PessimisticRollbackResponse> {
        match self {
            // A record needs stage 4C. Without it, no client can learn that an owner is dead.
            Client::Java | Client::Other if Part::Recovery.require().is_ok() => {
                txn.pessimistic_rollback_with_records(request).await
            }
            _ => txn.kv_pessimistic_rollback(request).await,
        }
    }

    /// Checks the secondaries of an async commit. The Rust client hears only outcomes, so it never
    /// sends this call. But stores up to release 0.1.25 do, with its user agent.
    pub(crate) async fn check_secondary_locks<S: Storage>(
        self,
        txn: TxnApi<S>,
        request: CheckSecondaryLocksRequest,
    ) -> Result<CheckSecondaryLocksResponse> {
        match self {
            Client::Rust | Client::Store => txn.kv_check_secondary_locks(request).await,
            Client::Java | Client::Other => txn.check_secondary_locks_by_primary(request).await,
        }
    }
}
