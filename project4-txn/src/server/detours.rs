//! A store's calls to other regions, which take a detour if the direct way is silent.
//!
//! Clients may reach every store while the link between two stores is cut, or the link from one of
//! them to the scheduler. A lock would then stay for the whole cut, because its store cannot ask its
//! primary (R19). So after a moment without an answer, the store also sends the question to another
//! store, which looks up the region and asks its leader. The first answer counts. Each question may
//! arrive twice, as it does after any retry.
//!
//! A store that is asked in this way takes no detour itself, so a question cannot go round in a
//! circle.

use std::future::{Future, pending};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use proto::kvrpcpb::{
    BatchRollbackRequest, CheckSecondaryLocksRequest, CheckSecondaryLocksResponse,
    CheckTxnStatusRequest, CheckTxnStatusResponse, Context, ResolveLockRequest,
};
use proto::metapb::Peer;
use tokio::time::sleep;

use super::connections::{Call, Connection};
use super::remote_regions::AllRegions;
use crate::api::{OtherRegions, RemoteCall};

/// The wait before the first detour, and between it and the second. Both must fit into the second
/// that `api/finish.rs` waits. The second one is needed because the first may lead over the cut link.
const DETOUR_DELAY: Duration = Duration::from_millis(300);

/// The placeholder for a store in a request that takes a detour. No store has this id, so an older
/// release refuses the request.
const ANY_STORE_ID: u64 = u64::MAX;

/// Recognizes a request that another store has sent as a detour. Returns its context without the
/// placeholder for a store, or `None` for any other request.
pub(super) fn of_detour(context: Option<&Context>) -> Option<Context> {
    let context = context.filter(|it| it.peer.is_some_and(|peer| peer.store_id == ANY_STORE_ID))?;
    Some(Context { peer: None, ..context.clone() })
}

/// Access to all regions, directly and through other stores.
#[derive(Clone)]
pub(super) struct Detours {
    pub(super) regions: AllRegions,
    /// Makes the other stores take turns, since some may be down.
    questions: Arc<AtomicUsize>,
}

impl Detours {
    pub(super) fn new(regions: AllRegions) -> Self {
        Detours { regions, questions: Arc::default() }
    }

    /// Returns the first answer of the `direct` way, and of two other stores.
    pub(super) async fn first_answer<Q: Call>(
        &self,
        request: &Q,
        direct: impl Future<Output = Q::Response>,
    ) -> Q::Response {
        let turn = self.questions.fetch_add(1, Ordering::Relaxed);
        let detour = async |number: u8| {
            sleep(DETOUR_DELAY * number.into()).await;
            if let Some(store) = self.other_store(turn.wrapping_add(number.into())) {
                match request.send(store, self.context()).await {
                    Ok(answer) => return answer,
                    Err(status) => tracing::debug!(error = status.message(), "a detour failed"),
                }
            }
            pending().await
        };
        tokio::select! {
            answer = direct => answer,
            answer = detour(1) => answer,
            answer = detour(2) => answer,
        }
    }

    fn other_store(&self, turn: usize) -> Option<Connection> {
        let others = self.regions.connections.others();
        let store_id = others[turn.checked_rem(others.len())?];
        self.regions.connections.to(store_id).ok()
    }

    fn context(&self) -> Context {
        let peer = Some(Peer { store_id: ANY_STORE_ID, ..Default::default() });
        Context { peer, cluster_id: self.regions.pd.cluster(), ..Default::default() }
    }
}

impl OtherRegions for Detours {
    fn check_secondary_locks(
        &self,
        start_version: u64,
        keys: Vec<Vec<u8>>,
    ) -> RemoteCall<Vec<CheckSecondaryLocksResponse>> {
        let this = self.clone();
        let keys = keys.into_iter().map(Into::into).collect();
        let request = CheckSecondaryLocksRequest { context: None, keys, start_version };
        Box::pin(async move {
            let direct = this.regions.check_secondary_locks(&request);
            Ok(vec![this.first_answer(&request, direct).await])
        })
    }

    fn roll_back(&self, start_version: u64, key: Vec<u8>) -> RemoteCall<()> {
        let this = self.clone();
        let request = BatchRollbackRequest { context: None, start_version, keys: vec![key.into()] };
        Box::pin(async move {
            let answer = this.first_answer(&request, this.regions.roll_back(&request)).await;
            answer.error.map_or(Ok(()), |error| Err(error.into()))
        })
    }

    fn check_txn_status(
        &self,
        request: CheckTxnStatusRequest,
    ) -> RemoteCall<CheckTxnStatusResponse> {
        let this = self.clone();
        Box::pin(async move {
            Ok(this.first_answer(&request, this.regions.check_txn_status(&request)).await)
        })
    }

    fn resolve_locks(&self, request: ResolveLockRequest) -> RemoteCall<()> {
        let this = self.clone();
        Box::pin(async move {
            let answer = this.first_answer(&request, this.regions.resolve_lock(&request)).await;
            answer.error.map_or(Ok(()), |error| Err(error.into()))
        })
    }
}
