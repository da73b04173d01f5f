//! The connection to the scheduler. Every answer passes one check here.
//!
//! An answer with an error still has all its other fields, and they read as zero or empty. And the
//! scheduler of another cluster may answer at our address. Its safe point would make this store
//! delete versions that are still needed. So [`Pd::call`] returns an answer only if its header names
//! this cluster and has no error. Clippy forbids other uses of the generated client.

use std::error::Error;
use std::iter::successors;
use std::time::Duration;

use proto::pdpb::pd_client::PdClient;
use proto::pdpb::{self, ErrorType, GetMembersRequest, RequestHeader, ResponseHeader};
use raftkv::server::endpoint;
use standalone::server::{Security, with_causes};
use tokio::time::sleep;
use tonic::transport::{Channel, Endpoint};
use tonic::{ConnectError, Response, Status};

/// The pause between two attempts to reach the scheduler.
pub(super) const PAUSE: Duration = Duration::from_millis(500);

/// The number of attempts to reach the scheduler per line in the log.
const ATTEMPTS_PER_LINE: u64 = 20;

/// The maximum time that [`Pd::connect`] waits for the scheduler.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The reason why a call to the scheduler has no usable answer.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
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
    GetClusterConfigResponse GetGcSafePointResponse GetGcStateResponse GetRegionResponse
    GetStoreResponse IsBootstrappedResponse PutStoreResponse RegionHeartbeatResponse
    ReportBatchSplitResponse ScanRegionsResponse StoreHeartbeatResponse SyncMaxTsResponse
    TsoResponse UpdateGcSafePointResponse UpdateServiceGcSafePointResponse
}

/// The connection to the scheduler, and the id of its cluster. Clones share the connection.
#[derive(Clone)]
pub struct Pd {
    client: PdClient<Channel>,
    cluster: u64,
    security: Security,
}

/// Returns the advice for a scheduler that does not answer its first call.
fn next_step(status: &Status, security: &Security) -> &'static str {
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
    /// Connects to the scheduler at this address, and asks for its cluster id.
    ///
    /// # Errors
    /// The address is invalid, or the scheduler cannot be reached within 30 seconds.
    pub async fn connect(address: &str) -> Result<Pd, String> {
        Self::connect_with(address, &Security::default()).await
    }

    /// Works like [`Pd::connect`], with this encryption. Later connections to stores use it, too.
    pub async fn connect_with(address: &str, security: &Security) -> Result<Pd, String> {
        tokio::time::timeout(TIMEOUT, Self::wait_for(address, security)).await.map_err(|_| {
            format!(
                "`scheduler` is {address}: no response for {} s. Check that it runs there",
                TIMEOUT.as_secs()
            )
        })?
    }

    /// Connects without a time limit, so that servers can be started in any order.
    pub(super) async fn wait_for(address: &str, security: &Security) -> Result<Pd, String> {
        let bare = address.trim_start_matches("http://").trim_start_matches("https://");
        let endpoint = endpoint(bare, security)
            .map_err(|e| format!("`scheduler` is {address}: {e}. Give it as HOST:PORT"))?
            .connect_timeout(Duration::from_secs(1))
            .tcp_nodelay(true);
        let mut client = PdClient::new(endpoint.connect_lazy());
        let mut attempts = 0_u64;
        let header = loop {
            match client.get_members(GetMembersRequest::default()).await {
                Ok(answer) => break answer.into_inner().header,
                Err(status) if attempts.is_multiple_of(ATTEMPTS_PER_LINE) => tracing::warn!(
                    address,
                    error = with_causes(&status),
                    "waiting for the scheduler: {}",
                    next_step(&status, security)
                ),
                Err(_) => {}
            }
            attempts += 1;
            sleep(PAUSE).await;
        };
        let cluster = header.map_or(0, |header| header.cluster_id);
        Ok(Pd { client, cluster, security: security.clone() })
    }

    /// Makes a call, and checks its answer. The request needs [`Pd::header`].
    ///
    /// # Errors
    /// The call fails, or [`Pd::check`] refuses the answer.
    pub async fn call<A: PdAnswer>(
        &self,
        call: impl AsyncFnOnce(&mut PdClient<Channel>) -> Result<Response<A>, Status>,
    ) -> Result<A, PdError> {
        self.check(call(&mut self.client.clone()).await?.into_inner())
    }

    /// Returns the answer if it is a success of this cluster's scheduler.
    ///
    /// # Errors
    /// [`PdError::Foreign`], also for an answer without a header, or [`PdError::Refused`].
    pub fn check<A: PdAnswer>(&self, answer: A) -> Result<A, PdError> {
        let ResponseHeader { cluster_id, error } = answer.header().cloned().unwrap_or_default();
        if cluster_id != self.cluster {
            return Err(PdError::Foreign { ours: self.cluster, theirs: cluster_id });
        }
        error.map_or(Ok(answer), |error| Err(PdError::Refused(error)))
    }

    /// Returns a client whose answers are not checked. Use it for streams, and pass each of their
    /// items to [`Pd::check`].
    pub fn client(&self) -> PdClient<Channel> {
        self.client.clone()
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
        self.cluster
    }

    /// Returns the header that every request needs.
    pub fn header(&self) -> RequestHeader {
        RequestHeader { cluster_id: self.cluster, ..Default::default() }
    }
}
