//! The duration of client calls, per call, under TiKV's metric name
//! `tikv_grpc_msg_duration_seconds`.
//!
//! The duration is measured from the request's headers to the response's headers. A command
//! inside a stream (`BatchCommands`) counts like its unary call.

use std::convert::Infallible;
use std::task::{Context, Poll};
use std::time::Instant;

use multiraft::raftstore::server::Clients;
use prometheus::{HistogramOpts, HistogramTimer, HistogramVec, Registry, exponential_buckets};
use proto::tikvpb::batch_commands_request::request::Cmd;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, Service, http};

/// The name of the metric.
pub const CALLS: &str = "tikv_grpc_msg_duration_seconds";

/// The paths of the calls and their labels. Calls that read come first, then calls that write.
const READ_CALLS: [(&str, &str); 12] = [
    ("/tikvpb.Tikv/RawGet", "raw_get"),
    ("/tikvpb.Tikv/RawBatchGet", "raw_batch_get"),
    ("/tikvpb.Tikv/RawGetKeyTTL", "raw_get_key_ttl"),
    ("/tikvpb.Tikv/RawScan", "raw_scan"),
    ("/tikvpb.Tikv/RawBatchScan", "raw_batch_scan"),
    ("/tikvpb.Tikv/RawChecksum", "raw_checksum"),
    ("/tikvpb.Tikv/KvGet", "kv_get"),
    ("/tikvpb.Tikv/KvBatchGet", "kv_batch_get"),
    ("/tikvpb.Tikv/KvScan", "kv_scan"),
    ("/tikvpb.Tikv/KvScanLock", "kv_scan_lock"),
    ("/tikvpb.Tikv/KvBufferBatchGet", "kv_buffer_batch_get"),
    ("/tikvpb.Tikv/MvccGetByKey", "mvcc_get_by_key"),
];
const WRITE_CALLS: [(&str, &str); 21] = [
    ("/tikvpb.Tikv/RawPut", "raw_put"),
    ("/tikvpb.Tikv/RawBatchPut", "raw_batch_put"),
    ("/tikvpb.Tikv/RawDelete", "raw_delete"),
    ("/tikvpb.Tikv/RawBatchDelete", "raw_batch_delete"),
    ("/tikvpb.Tikv/RawDeleteRange", "raw_delete_range"),
    ("/tikvpb.Tikv/RawCompareAndSwap", "raw_compare_and_swap"),
    ("/tikvpb.Tikv/KvPrewrite", "kv_prewrite"),
    ("/tikvpb.Tikv/KvCommit", "kv_commit"),
    ("/tikvpb.Tikv/KvBatchRollback", "kv_batch_rollback"),
    ("/tikvpb.Tikv/KvPessimisticLock", "kv_pessimistic_lock"),
    ("/tikvpb.Tikv/KVPessimisticRollback", "kv_pessimistic_rollback"),
    ("/tikvpb.Tikv/KvTxnHeartBeat", "kv_txn_heart_beat"),
    ("/tikvpb.Tikv/KvCheckTxnStatus", "kv_check_txn_status"),
    ("/tikvpb.Tikv/KvResolveLock", "kv_resolve_lock"),
    ("/tikvpb.Tikv/KvCleanup", "kv_cleanup"),
    ("/tikvpb.Tikv/KvDeleteRange", "kv_delete_range"),
    ("/tikvpb.Tikv/KvCheckSecondaryLocks", "kv_check_secondary_locks"),
    ("/tikvpb.Tikv/KvGC", "kv_gc"),
    ("/tikvpb.Tikv/KvFlush", "kv_flush"),
    ("/tikvpb.Tikv/UnsafeDestroyRange", "unsafe_destroy_range"),
    ("/tikvpb.Tikv/SplitRegion", "split_region"),
];

/// Stores send this call to each other. It counts neither as a read nor as a write.
const LOCK_WAIT_INFO_CALL: (&str, &str) = ("/tikvpb.Tikv/GetLockWaitInfo", "get_lock_wait_info");

/// Returns true if calls with this label may write.
pub fn writes(label: &str) -> bool {
    WRITE_CALLS.iter().any(|(_, name)| *name == label)
}

/// Returns true if calls with this label only read.
pub fn reads(label: &str) -> bool {
    READ_CALLS.iter().any(|(_, name)| *name == label)
}

/// Creates the metric and registers it.
///
/// # Errors
/// The registry already has a metric with this name.
pub(super) fn register(registry: &Registry) -> prometheus::Result<HistogramVec> {
    let options = HistogramOpts::new(CALLS, "Duration of client calls in seconds, by call.");
    let options = options.buckets(exponential_buckets(0.000_1, 2., 18)?);
    let times = HistogramVec::new(options, &["type"])?;
    registry.register(Box::new(times.clone()))?;
    Ok(times)
}

/// Measures a command until the result is dropped.
pub(super) fn time_command(times: &HistogramVec, command: &Cmd) -> Option<HistogramTimer> {
    let label = match command {
        Cmd::RawGet(_) => "raw_get",
        Cmd::RawBatchGet(_) => "raw_batch_get",
        Cmd::RawScan(_) => "raw_scan",
        Cmd::RawBatchScan(_) => "raw_batch_scan",
        Cmd::Get(_) => "kv_get",
        Cmd::BatchGet(_) => "kv_batch_get",
        Cmd::Scan(_) => "kv_scan",
        Cmd::ScanLock(_) => "kv_scan_lock",
        Cmd::RawPut(_) => "raw_put",
        Cmd::RawBatchPut(_) => "raw_batch_put",
        Cmd::RawDelete(_) => "raw_delete",
        Cmd::RawBatchDelete(_) => "raw_batch_delete",
        Cmd::RawDeleteRange(_) => "raw_delete_range",
        Cmd::Prewrite(_) => "kv_prewrite",
        Cmd::Commit(_) => "kv_commit",
        Cmd::BatchRollback(_) => "kv_batch_rollback",
        Cmd::PessimisticLock(_) => "kv_pessimistic_lock",
        Cmd::PessimisticRollback(_) => "kv_pessimistic_rollback",
        Cmd::TxnHeartBeat(_) => "kv_txn_heart_beat",
        Cmd::CheckTxnStatus(_) => "kv_check_txn_status",
        Cmd::ResolveLock(_) => "kv_resolve_lock",
        Cmd::Cleanup(_) => "kv_cleanup",
        Cmd::DeleteRange(_) => "kv_delete_range",
        Cmd::CheckSecondaryLocks(_) => "kv_check_secondary_locks",
        Cmd::Gc(_) => "kv_gc",
        Cmd::Flush(_) => "kv_flush",
        Cmd::BufferBatchGet(_) => "kv_buffer_batch_get",
        Cmd::RawCoprocessor(_) | Cmd::Empty(_) => return None,
    };
    Some(times.with_label_values(&[label]).start_timer())
}

/// A service that measures the duration of its unary calls.
#[derive(Clone)]
pub(super) struct Measured<S> {
    pub(super) service: S,
    pub(super) call_seconds: HistogramVec,
}

impl<S: Clients> Service<http::Request<Body>> for Measured<S> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Self::Error>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.service.poll_ready(context)
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let path = request.uri().path();
        let known = READ_CALLS
            .iter()
            .chain(&WRITE_CALLS)
            .chain([&LOCK_WAIT_INFO_CALL])
            .find(|(known, _)| *known == path);
        let times = known.map(|(_, label)| self.call_seconds.with_label_values(&[*label]));
        let answer = self.service.call(request);
        let Some(times) = times else { return Box::pin(answer) };
        Box::pin(async move {
            // The real clock is allowed here, because it is only used to measure.
            let began = Instant::now();
            let answer = answer.await;
            times.observe(began.elapsed().as_secs_f64());
            answer
        })
    }
}
