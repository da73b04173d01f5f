//! gRPC's health protocol, which every port serves.
//!
//! After a failed call, a Go client asks the store for its health once per second. A Java client
//! asks before its first call. Both send no other request until the answer is SERVING. Without this
//! service, a store would look dead to them after its first failure.
//!
//! The state follows the server's [`CancellationToken`]: SERVING before the stop, and NOT_SERVING while the
//! accepted calls finish. There is one state for the whole port, under the empty service name, as
//! in TiKV.

use futures_util::{FutureExt as _, StreamExt as _, stream};
use proto::health::health_check_response::ServingStatus;
use proto::health::health_server::Health;
use proto::health::{HealthCheckRequest, HealthCheckResponse};
use tonic::codegen::BoxStream;
use tonic::{Request, Response, Status};

use crate::server::CancellationToken;

/// The service `grpc.health.v1.Health` of a server that ends with `stop`.
pub struct HealthService {
    stop: CancellationToken,
}

impl HealthService {
    /// Creates the health service of the server that `stop` ends.
    pub(crate) fn new(stop: CancellationToken) -> Self {
        HealthService { stop }
    }

    fn status(&self) -> ServingStatus {
        if self.stop.is_cancelled() { ServingStatus::NotServing } else { ServingStatus::Serving }
    }
}

/// Returns true if `path` is the path of a health call.
pub(crate) fn about_health(path: &str) -> bool {
    path.starts_with("/grpc.health.v1.Health/")
}

fn answer(status: ServingStatus) -> HealthCheckResponse {
    HealthCheckResponse { status: status.into() }
}

#[tonic::async_trait]
impl Health for HealthService {
    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        let service = &request.get_ref().service;
        if !service.is_empty() {
            return Err(Status::not_found(format!(
                "`{service}` has no health of its own: leave the name empty"
            )));
        }
        Ok(Response::new(answer(self.status())))
    }

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<BoxStream<HealthCheckResponse>>, Status> {
        let (first, last) = if request.get_ref().service.is_empty() {
            (self.status(), ServingStatus::NotServing)
        } else {
            (ServingStatus::ServiceUnknown, ServingStatus::ServiceUnknown)
        };
        // The stream ends with the server, because the server waits for open calls.
        let stopped = self.stop.clone().cancelled_owned().map(move |()| Ok(answer(last)));
        let states = stream::iter([Ok(answer(first))]).chain(stopped.into_stream());
        Ok(Response::new(Box::pin(states)))
    }
}
