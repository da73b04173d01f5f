//! The two safe points of garbage collection, and the rules for advancing them.
//!
//! A client collects garbage in three steps:
//!
//! 1. It advances the *transaction safe point*. Other clients read it and give up their older
//!    transactions. From now on, a service cannot get a hold on an older timestamp.
//! 2. It resolves all older locks. This needs the old commit records, so stores must not delete
//!    anything yet.
//! 3. It advances the *GC safe point*, and the stores delete the versions that are no longer
//!    visible at that timestamp.
//!
//! Older clients skip the first step. Their `UpdateGCSafePoint` raises both safe points.
//!
//! Every PD of the course uses [`SafePoints`]. The PD checks the request's header, refuses a target
//! from the future, saves a changed safe point, and adds the header to the answer.
//!
//! Left out: keyspaces, and the calls `SetGCBarrier` and `DeleteGCBarrier`. A *barrier* is the
//! newer name for a hold, and services can set one with `UpdateServiceGCSafePoint`.

use proto::pdpb::{
    AdvanceGcSafePointRequest, AdvanceGcSafePointResponse, AdvanceTxnSafePointRequest,
    AdvanceTxnSafePointResponse, Error, ErrorType, GcBarrierInfo, GcState, GetGcStateRequest,
    KeyspaceScope,
};

/// The scope that a client without a keyspace sends.
const WHOLE_CLUSTER_SCOPE: KeyspaceScope = KeyspaceScope { keyspace_id: u32::MAX };

/// Both safe points at one moment. Each is a timestamp, or 0 if it was never set.
///
/// - The GC safe point is never above the transaction safe point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SafePoints {
    txn: u64,
    gc: u64,
}

impl SafePoints {
    /// Combines the saved numbers. `txn` may be the lower one, because `UpdateGCSafePoint` saves
    /// only `gc`.
    pub fn new(txn: u64, gc: u64) -> Self {
        SafePoints { txn: txn.max(gc), gc }
    }

    /// Returns the transaction safe point, which is the lowest timestamp for a new hold.
    pub fn txn(self) -> u64 {
        self.txn
    }

    /// Returns the state for `GetGCState`. `holds` are the holds that have not ended.
    ///
    /// # Errors
    /// INVALID_VALUE if the request names a keyspace.
    pub fn state(
        self,
        request: &GetGcStateRequest,
        holds: Vec<GcBarrierInfo>,
    ) -> Result<GcState, Error> {
        check_scope(request.keyspace_scope)?;
        Ok(GcState {
            keyspace_scope: Some(WHOLE_CLUSTER_SCOPE),
            txn_safe_point: self.txn,
            gc_safe_point: self.gc,
            gc_barriers: if request.exclude_gc_barriers { Vec::new() } else { holds },
        })
    }

    /// Computes the next transaction safe point: the target, or the lowest hold below it.
    ///
    /// # Errors
    /// INVALID_VALUE if the request names a keyspace or would lower the safe point.
    pub fn next_txn(
        self,
        request: &AdvanceTxnSafePointRequest,
        holds: &[GcBarrierInfo],
    ) -> Result<AdvanceTxnSafePointResponse, Error> {
        check_scope(request.keyspace_scope)?;
        check_not_lowered("transaction safe point", self.txn, request.target)?;
        let lowest = holds.iter().min_by_key(|hold| hold.barrier_ts);
        let blocker = lowest.filter(|hold| hold.barrier_ts < request.target);
        let reached = blocker.map_or(request.target, |hold| hold.barrier_ts);
        Ok(AdvanceTxnSafePointResponse {
            header: None,
            old_txn_safe_point: self.txn,
            // If the clock steps back, a hold that had ended can reappear below the safe point.
            new_txn_safe_point: reached.max(self.txn),
            blocker_description: blocker.map_or_else(String::new, |hold| {
                format!("service {:?} holds timestamp {}", hold.barrier_id, hold.barrier_ts)
            }),
        })
    }

    /// Computes the next GC safe point. Holds need no check here, because they have already
    /// stopped the transaction safe point.
    ///
    /// # Errors
    /// INVALID_VALUE if the request names a keyspace, would lower the safe point, or would pass the
    /// transaction safe point.
    pub fn next_gc(
        self,
        request: &AdvanceGcSafePointRequest,
    ) -> Result<AdvanceGcSafePointResponse, Error> {
        check_scope(request.keyspace_scope)?;
        check_not_lowered("GC safe point", self.gc, request.target)?;
        if request.target > self.txn {
            return Err(invalid(format!(
                "GC safe point {} is above the transaction safe point {}: call \
                 AdvanceTxnSafePoint first",
                request.target, self.txn
            )));
        }
        Ok(AdvanceGcSafePointResponse {
            header: None,
            old_gc_safe_point: self.gc,
            new_gc_safe_point: request.target,
        })
    }
}

/// Describes a service's hold on `safe_point` in the form that [`SafePoints`] takes.
pub fn barrier(service: &[u8], safe_point: u64, seconds_left: u64) -> GcBarrierInfo {
    GcBarrierInfo {
        barrier_id: String::from_utf8_lossy(service).into_owned(),
        barrier_ts: safe_point,
        ttl_seconds: i64::try_from(seconds_left).unwrap_or(i64::MAX),
    }
}

fn check_scope(scope: Option<KeyspaceScope>) -> Result<(), Error> {
    match scope {
        None | Some(WHOLE_CLUSTER_SCOPE) => Ok(()),
        Some(KeyspaceScope { keyspace_id }) => Err(invalid(format!(
            "keyspace {keyspace_id} does not exist, because TinyKV has no keyspaces: connect \
             without one"
        ))),
    }
}

fn check_not_lowered(name: &str, current: u64, target: u64) -> Result<(), Error> {
    if target < current {
        return Err(invalid(format!(
            "{name} {target} is below the current one, {current}: use a newer timestamp"
        )));
    }
    Ok(())
}

fn invalid(message: String) -> Error {
    Error { r#type: ErrorType::InvalidValue.into(), message }
}

/// The maximum number of services that have a hold at the same time. Each answer about the state of
/// garbage collection lists them all.
pub(super) const MAX_HOLDS: usize = 64;

/// The longest name of a service, in bytes.
pub(super) const MAX_NAME_LEN: usize = 256;

/// Checks whether a service without a hold may start one, while `others` have one.
///
/// # Errors
/// The reason: the name has more than 256 bytes, or there are 64 holds already.
pub fn check_new_hold(service: &[u8], others: usize) -> Result<(), String> {
    let len = service.len();
    if len > MAX_NAME_LEN {
        return Err(format!(
            "the name of the service has {len} bytes, the limit is {MAX_NAME_LEN}"
        ));
    }
    if others >= MAX_HOLDS {
        return Err(format!("{others} services already hold the safe point: end one of the holds"));
    }
    Ok(())
}
