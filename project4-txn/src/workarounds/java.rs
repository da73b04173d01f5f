//! The answers for the Java client 3.3.5 when it has reached the wrong store.
//!
//! This client keeps its connection apart from the request's context, and replaces the connection
//! only after a `not_leader` that names a leader. So it sends some requests to another store than the
//! one that they name. After `store_not_match`, it would repeat that for a minute:
//!
//! | call | names | goes to |
//! |---|---|---|
//! | any call with `replica_read`, also a write | a follower | the leader, after `not_leader` |
//! | KvScan, KvResolveLock, KVPessimisticRollback | a new lookup's copy | the first try's store |
//! | KvCheckTxnStatus, with follower reads | the leader | a follower |
//!
//! **The store is not compared in these calls.** The region, its epoch and the leadership are still
//! checked, so only the leader serves them. It must do so whichever store they name, because
//! KvResolveLock follows a hint with its old context. All other calls still get `store_not_match`,
//! from which the client learns that a store has a new address.
//!
//! **A store without a copy answers `not_leader`.** After `region_not_found`, the client would forget
//! the store. If that store has been removed, the next call to another of its former regions then
//! fails. The four calls above keep their connection, so they also need a leader's name. If they name
//! another store, they get their own peer, and the client connects to it.
//!
//! Tests: `the_java_client_follows_each_change`, and
//! `the_java_client_follows_each_change_with_follower_reads`.

use proto::errorpb::{self, NotLeader};
use proto::kvrpcpb::{self, Context};
use tonic::Request;

use super::Caller;

/// A request to a store.
pub(crate) trait StoreRequest {
    type Response;

    /// True if the client repeats this call on a connection that it has not chosen for its context.
    const RETRIED_ON_OLD_CONNECTION: bool;

    fn context(&mut self) -> Option<&mut Context>;

    fn region_error(response: &mut Self::Response) -> Option<&mut errorpb::Error>;
}

/// Prepares a request for its handler, and returns the correction for the response. Neither changes
/// anything for other clients.
pub(crate) fn guide_java<Q: StoreRequest, F: FnOnce(&Context) -> bool>(
    request: &mut Request<Q>,
    names_another_store: F,
) -> impl FnOnce(&mut Q::Response) + use<Q, F> {
    let is_java = Caller::of(request) == Caller::Java;
    let context = request.get_mut().context().filter(|_| is_java);
    let answer = context.map(|context| {
        let leader =
            context.peer.filter(|_| Q::RETRIED_ON_OLD_CONNECTION && names_another_store(context));
        if let Some(peer) = &mut context.peer
            && (Q::RETRIED_ON_OLD_CONNECTION || context.replica_read)
        {
            peer.store_id = 0;
        }
        NotLeader { region_id: context.region_id, leader }
    });
    move |response| {
        if let Some(error) = Q::region_error(response)
            && answer.is_some()
            && is_dead_end(error)
        {
            error.region_not_found = None;
            error.not_leader = answer;
        }
    }
}

/// Returns true if this store neither serves the region nor knows its leader.
fn is_dead_end(error: &errorpb::Error) -> bool {
    error.region_not_found.is_some() || error.not_leader.is_some_and(|hint| hint.leader.is_none())
}

macro_rules! requests {
    ($keeps_connection:literal: $($request:ident => $response:ident,)+) => {
        $(impl StoreRequest for kvrpcpb::$request {
            type Response = kvrpcpb::$response;

            const RETRIED_ON_OLD_CONNECTION: bool = $keeps_connection;

            fn context(&mut self) -> Option<&mut Context> {
                self.context.as_mut()
            }

            fn region_error(response: &mut Self::Response) -> Option<&mut errorpb::Error> {
                response.region_error.as_mut()
            }
        })+
    };
}

requests! {
    true:
    ScanRequest => ScanResponse,
    ResolveLockRequest => ResolveLockResponse,
    PessimisticRollbackRequest => PessimisticRollbackResponse,
    CheckTxnStatusRequest => CheckTxnStatusResponse,
}

requests! {
    false:
    RawGetRequest => RawGetResponse,
    RawBatchGetRequest => RawBatchGetResponse,
    RawGetKeyTtlRequest => RawGetKeyTtlResponse,
    RawPutRequest => RawPutResponse,
    RawBatchPutRequest => RawBatchPutResponse,
    RawDeleteRequest => RawDeleteResponse,
    RawBatchDeleteRequest => RawBatchDeleteResponse,
    RawDeleteRangeRequest => RawDeleteRangeResponse,
    RawScanRequest => RawScanResponse,
    RawBatchScanRequest => RawBatchScanResponse,
    RawChecksumRequest => RawChecksumResponse,
    RawCasRequest => RawCasResponse,
    GetRequest => GetResponse,
    BatchGetRequest => BatchGetResponse,
    ScanLockRequest => ScanLockResponse,
    MvccGetByKeyRequest => MvccGetByKeyResponse,
    PrewriteRequest => PrewriteResponse,
    CommitRequest => CommitResponse,
    BatchRollbackRequest => BatchRollbackResponse,
    PessimisticLockRequest => PessimisticLockResponse,
    TxnHeartBeatRequest => TxnHeartBeatResponse,
    CheckSecondaryLocksRequest => CheckSecondaryLocksResponse,
    CleanupRequest => CleanupResponse,
    GcRequest => GcResponse,
    DeleteRangeRequest => DeleteRangeResponse,
    UnsafeDestroyRangeRequest => UnsafeDestroyRangeResponse,
    GetLockWaitInfoRequest => GetLockWaitInfoResponse,
    SplitRegionRequest => SplitRegionResponse,
}
