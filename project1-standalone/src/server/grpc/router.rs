//! Serves several gRPC services on one address.

use std::convert::Infallible;
use std::task::{Context, Poll};

use tonic::body::Body;
use tonic::codegen::{BoxFuture, Service, http};

/// A gRPC service, or several combined into one: anything that a [`Listener`](super::net::Listener)
/// can serve.
pub trait GrpcService:
    Service<
        http::Request<Body>,
        Response = http::Response<Body>,
        Error = Infallible,
        Future: Send + 'static,
    > + Clone
    + Send
    + 'static
{
}

impl<S> GrpcService for S
where
    S: Service<http::Request<Body>, Response = http::Response<Body>, Error = Infallible>,
    S: Clone + Send + 'static,
    S::Future: Send + 'static,
{
}

/// Two services on one address. The first serves the paths selected by `takes`, and the second
/// serves the rest.
#[derive(Clone)]
pub struct ServiceRouter<A, B> {
    /// Returns true if the first service serves this path.
    pub takes: fn(&str) -> bool,
    /// The first service. It must always be ready, as tonic's servers are.
    pub first: A,
    /// The second service.
    pub second: B,
}

impl<A: GrpcService, B: GrpcService> Service<http::Request<Body>> for ServiceRouter<A, B> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.second.poll_ready(context)
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        if (self.takes)(request.uri().path()) {
            Box::pin(self.first.call(request))
        } else {
            Box::pin(self.second.call(request))
        }
    }
}
