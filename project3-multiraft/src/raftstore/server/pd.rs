//! The connection to the scheduler. Every answer passes one check here.
//!
//! An answer with an error still has all its other fields, and they read as zero or empty. And the
//! scheduler of another cluster may answer at our address. Its safe point would make this store
//! delete versions that are still needed. So [`Pd::call`] returns an answer only if its header names
//! this cluster and has no error. Clippy forbids other uses of the generated client.

use std::error::Error;
use std::iter::successors;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use proto::pdpb::pd_client::PdClient;
use proto::pdpb::{self, ErrorType, RequestHeader, ResponseHeader};
use raftkv::server::endpoint;
use standalone::server::workarounds::Directory;
use standalone::server::{Security, task, with_causes};
use tokio::sync::watch;
use tokio::time::sleep;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, ConnectError, Response, Status};

use super::leader::{Leader, Members};
use crate::process::AnyError;
use crate::raftstore::raw_splits::RAW_ONLY;

/// The pause between two attempts to reach the scheduler.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// The number of attempts to reach the scheduler per line in the log.
const ATTEMPTS_PER_LOG_LINE: u64 = 20;

/// The time limit for one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);

/// The maximum time that [`Pd::connect`] waits for the scheduler.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// The reason why a call to the scheduler has no usable answer.
#[derive(Debug, thiserror::Error)]
pub enum PdError {
    /// The call has failed. It may have taken effect.
    #[error("{}", with_causes(.0))]
    Failed(#[from] Status),
    /// The scheduler at this address belongs to another cluster.
    #[error("the scheduler belongs to cluster {theirs}, not to this cluster {ours}")]
    Foreign {
        /// The id of this cluster.
        ours: u64,
        /// The id in the answer.
        theirs: u64,
    },
    /// Our scheduler has refused the request.
    #[error("the scheduler says: {}", .0.message)]
    Refused(pdpb::Error),
}

impl PdError {
    /// Returns true if our scheduler has refused the request for this reason.
    pub fn is(&self, reason: ErrorType) -> bool {
        matches!(self, PdError::Refused(error) if error.r#type() == reason)
    }
}

impl From<PdError> for Status {
    fn from(error: PdError) -> Status {
        match error {
            PdError::Failed(status) => status,
            other => Status::unavailable(other.to_string()),
        }
    }
}

/// Counts the failed steps of a store's start. Each step survives a crash, so it may be repeated.
#[derive(Default)]
pub(super) struct Retries(u32);

impl Retries {
    /// Enough pauses for the scheduler to elect a new leader.
    const MAX_RETRIES: u32 = 8;

    /// Pauses after a failed call to the scheduler. Returns any other error, and the last one.
    pub(super) async fn wait(&mut self, error: AnyError) -> Result<(), AnyError> {
        self.0 += 1;
        if self.0 > Self::MAX_RETRIES || !matches!(error.downcast_ref(), Some(PdError::Failed(_))) {
            return Err(error);
        }
        sleep(RETRY_INTERVAL).await;
        Ok(())
    }
}

/// An answer of the scheduler.
pub trait PdAnswer {
    /// Returns the header, which every answer must have.
    fn header(&self) -> Option<&ResponseHeader>;
}

macro_rules! answers {
    ($($answer:ident)+) => {
        $(impl PdAnswer for pdpb::$answer {
            fn header(&self) -> Option<&ResponseHeader> {
                self.header.as_ref()
            }
        })+
    };
}

answers! {
    AllocIdResponse AskBatchSplitResponse BootstrapResponse GetAllStoresResponse
    GetClusterConfigResponse GetGcSafePointResponse GetGcStateResponse GetMembersResponse
    GetRegionResponse
    GetStoreResponse IsBootstrappedResponse PutClusterConfigResponse PutStoreResponse
    RegionHeartbeatResponse
    ReportBatchSplitResponse ScanRegionsResponse StoreHeartbeatResponse SyncMaxTsResponse
    TsoResponse UpdateGcSafePointResponse UpdateServiceGcSafePointResponse
}

/// The connection to the scheduler's leader, and the id of its cluster. Clones share the connection.
#[derive(Clone)]
pub struct Pd {
    leader: watch::Receiver<Leader>,
    cluster_id: u64,
    is_raw_only: bool,
    security: Security,
}

/// Returns the advice for a scheduler that does not answer its first call.
fn next_step(status: &Status, security: &Security) -> &'static str {
    if status.message().starts_with("not leader") {
        return "see the logs of its members";
    }
    let mut causes = successors(Some(status as &dyn Error), |&error| error.source());
    match (causes.any(<dyn Error>::is::<ConnectError>), security.is_on()) {
        (false, false) => {
            "a server accepts the connection. If it uses TLS, give --cacert, --cert and --key. \
             Otherwise correct --scheduler"
        }
        (_, true) => {
            "run `tinykv scheduler` with a certificate of the same authority, or correct --scheduler"
        }
        (true, false) => "run `tinykv scheduler`, or correct --scheduler",
    }
}

impl Pd {
    /// Connects to the scheduler at this address, and asks for its cluster id. The addresses of
    /// several members have commas between them.
    ///
    /// # Errors
    /// The address is invalid, or the scheduler cannot be reached within 30 seconds.
    pub async fn connect(address: &str) -> Result<Pd, String> {
        Self::connect_with(address, &Security::default()).await
    }

    /// Works like [`Pd::connect`], with this encryption. Later connections to stores use it, too.
    pub async fn connect_with(address: &str, security: &Security) -> Result<Pd, String> {
        tokio::time::timeout(CONNECT_TIMEOUT, Self::wait_for(address, security)).await.map_err(
            |_| {
                format!(
                    "`scheduler` is {address}: no response for {} s. Check that it runs there",
                    CONNECT_TIMEOUT.as_secs()
                )
            },
        )?
    }

    /// Connects without a time limit, so that servers can be started in any order.
    pub(super) async fn wait_for(address: &str, security: &Security) -> Result<Pd, String> {
        Self::wait_as(None, address, security).await
    }

    /// Works like [`Pd::wait_for`]. With a store's directory and address, it keeps to that store's
    /// scheduler.
    pub(super) async fn wait_as(
        store: Option<(&Path, &str)>,
        address: &str,
        security: &Security,
    ) -> Result<Pd, String> {
        let mut members = Members::new(address, security)
            .map_err(|e| format!("`scheduler` is {address}: {e}. Give it as HOST:PORT"))?;
        if let Some((data, own_address)) = store {
            members.recall(data, own_address);
        }
        let mut attempts = 0_u64;
        let (first, answer) = loop {
            match members.find_leader(ATTEMPT_TIMEOUT).await {
                Ok(found) => break found,
                Err(status) if status.code() == Code::Aborted => {
                    return Err(status.message().into());
                }
                Err(status) if attempts.is_multiple_of(ATTEMPTS_PER_LOG_LINE) => tracing::warn!(
                    address,
                    error = with_causes(&status),
                    "waiting for the scheduler: {}",
                    next_step(&status, security)
                ),
                Err(_) => {}
            }
            attempts += 1;
            sleep(RETRY_INTERVAL).await;
        };
        let is_raw_only = answer.leader.is_some_and(|leader| leader.name.ends_with(RAW_ONLY));
        let cluster = answer.header.map_or(0, |header| header.cluster_id);
        let (changes, leader) = watch::channel(first);
        tokio::spawn(task(members.follow(changes)));
        Ok(Pd { leader, cluster_id: cluster, is_raw_only, security: security.clone() })
    }

    /// Runs `work` until it ends, or until the scheduler has another leader. A leader that was paused
    /// or cut off would never end a call or a stream.
    ///
    /// # Errors
    /// The error of `work`, or Unavailable.
    pub async fn with_this_leader<T>(
        &self,
        work: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        let mut leader = self.leader.clone();
        leader.mark_unchanged();
        tokio::select! {
            done = work => done,
            Ok(()) = leader.changed() => Err(Status::unavailable("the scheduler has a new leader")),
        }
    }

    /// Returns true if the cluster holds only raw keys.
    pub fn is_raw_only(&self) -> bool {
        self.is_raw_only
    }

    /// Makes a call, and checks its answer. The request needs [`Pd::header`].
    ///
    /// # Errors
    /// The call fails, or [`Pd::check`] refuses the answer.
    pub async fn call<A: PdAnswer>(
        &self,
        call: impl AsyncFnOnce(&mut PdClient<Channel>) -> Result<Response<A>, Status>,
    ) -> Result<A, PdError> {
        let mut client = self.leader.borrow().1.clone();
        self.check(self.with_this_leader(call(&mut client)).await?.into_inner())
    }

    /// Returns the answer if it is a success of this cluster's scheduler.
    ///
    /// # Errors
    /// [`PdError::Foreign`], also for an answer without a header, or [`PdError::Refused`].
    pub fn check<A: PdAnswer>(&self, answer: A) -> Result<A, PdError> {
        let ResponseHeader { cluster_id, error } = answer.header().cloned().unwrap_or_default();
        if cluster_id != self.cluster_id {
            return Err(PdError::Foreign { ours: self.cluster_id, theirs: cluster_id });
        }
        error.map_or(Ok(answer), |error| Err(PdError::Refused(error)))
    }

    /// Returns a client whose answers are not checked. Use it for streams, and pass each of their
    /// items to [`Pd::check`]. Run the stream in [`Pd::with_this_leader`].
    pub fn client(&self) -> PdClient<Channel> {
        self.leader.borrow().1.clone()
    }

    /// Returns the endpoint of a store of this cluster, encrypted like this connection.
    ///
    /// # Errors
    /// The address is invalid.
    pub fn endpoint(&self, address: &str) -> Result<Endpoint, tonic::transport::Error> {
        endpoint(address, &self.security)
    }

    /// Returns the cluster's id.
    pub fn cluster(&self) -> u64 {
        self.cluster_id
    }

    /// Returns the header that every request needs.
    pub fn header(&self) -> RequestHeader {
        RequestHeader { cluster_id: self.cluster_id, ..Default::default() }
    }
}

#[tonic::async_trait]
impl Directory for Pd {
    async fn region_of(&self, region_key: Bytes) -> Result<pdpb::GetRegionResponse, Status> {
        let header = Some(self.header());
        let ask = pdpb::GetRegionRequest { header, region_key, ..Default::default() };
        Ok(self.call(async |client| client.get_region(ask).await).await?)
    }

    async fn region_with_id(&self, region_id: u64) -> Result<pdpb::GetRegionResponse, Status> {
        let header = Some(self.header());
        let ask = pdpb::GetRegionByIdRequest { header, region_id, ..Default::default() };
        Ok(self.call(async |client| client.get_region_by_id(ask).await).await?)
    }

    async fn endpoint_of(&self, store_id: u64) -> Result<Endpoint, Status> {
        let ask = pdpb::GetStoreRequest { header: Some(self.header()), store_id };
        let store = self.call(async |client| client.get_store(ask).await).await?.store;
        let endpoint = self.endpoint(&store.unwrap_or_default().address);
        endpoint.map_err(|error| Status::from_error(error.into()))
    }
}
