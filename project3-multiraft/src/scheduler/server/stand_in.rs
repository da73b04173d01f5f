//! The store at the scheduler's own address, to which the Rust client is sent while no real store can
//! serve a key. [`standalone::server::workarounds`] explains why.
//!
//! Its calls fail, so that the client asks the scheduler again. But Python's raw scans never do that,
//! so the stand-in passes them on, as a client of the cluster. That also works after this member has
//! stopped leading.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use proto::errorpb;
use proto::kvrpcpb::{RawScanRequest, RawScanResponse};
use proto::tikvpb::tikv_server::{Tikv, TikvServer};
use standalone::server::workarounds::{Remote, Sender};
use standalone::server::{GrpcService, Security};
use tokio::sync::OnceCell;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, Service, http};
use tonic::{Request, Response, Status};

use crate::raftstore::server::Pd;

const REFUSAL: &str = "no store serves this key: its region has no leader that is alive, \
    or this client is from a cluster that was replaced. Try again, and see `tinykv ctl health`";

/// The scheduler's services, with the stand-in beside them.
#[derive(Clone)]
pub(super) struct WithStandIn<S> {
    scheduler: S,
    scans: Arc<Scans>,
}

impl<S> WithStandIn<S> {
    /// Adds the stand-in to the services of the scheduler at this `host:port`.
    pub(super) fn new(scheduler: S, address: String, security: Security) -> Self {
        let scans = Arc::new(Scans { address, security, remote: OnceCell::new() });
        WithStandIn { scheduler, scans }
    }
}

impl<S: GrpcService> Service<http::Request<Body>> for WithStandIn<S> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.scheduler.poll_ready(context)
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let method = request.uri().path().strip_prefix("/tikvpb.Tikv/");
        // Other clients are never sent here, so they learn that they have the wrong address.
        match method.filter(|_| Sender::of(request.headers()).is_tikv_client()) {
            None => Box::pin(self.scheduler.call(request)),
            Some("RawScan") => TikvServer::from_arc(self.scans.clone()).call(request),
            Some(_) => Box::pin(async { Ok(Status::unavailable(REFUSAL).into_http()) }),
        }
    }
}

/// The stand-in's raw scans.
struct Scans {
    address: String,
    security: Security,
    /// The access to the cluster, from the first scan that needs it.
    remote: OnceCell<Remote>,
}

#[tonic::async_trait]
impl Tikv for Scans {
    async fn raw_scan(
        &self,
        request: Request<RawScanRequest>,
    ) -> Result<Response<RawScanResponse>, Status> {
        if Sender::of(request.metadata().as_ref()) != Sender::Python || request.get_ref().reverse {
            // After a status, a scan of the Rust client would keep the region.
            let error = errorpb::Error { message: REFUSAL.into(), ..Default::default() };
            let refusal = RawScanResponse { region_error: Some(error), ..Default::default() };
            return Ok(Response::new(refusal));
        }
        let connect =
            async || Pd::connect_with(&self.address, &self.security).await.map(Remote::new);
        let remote = self.remote.get_or_try_init(connect).await.map_err(Status::unavailable)?;
        remote.scan_named_region(request, None).await.map(Response::new)
    }
}
