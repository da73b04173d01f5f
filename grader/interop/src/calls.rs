//! Calls every method of our services with the official client, in memory.
//!
//! The path of a call, such as `/tikvpb.Tikv/KvGet`, comes from the names in the `.proto` files,
//! and each side has its own. The client (tonic 0.10) builds a request. `Bridge` passes its path to
//! our service (tonic 0.14), and our stub answers with the name of the method that was reached. If
//! our service does not know the path, tonic answers UNIMPLEMENTED.
//!
//! Both sides must also agree on the types and on which methods are streams. Otherwise the
//! generated table does not compile.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll};

use official::tonic::body::BoxBody;
use official::tonic::codegen::{Service, empty_body, http as http_02};
use tonic::body::Body;
use tonic::codegen::{BoxFuture, http as http_1};

include!(concat!(env!("OUT_DIR"), "/calls.rs"));

/// A channel of the official client that leads to one of our services, without a network. It passes
/// on the path of the request and the status of the response. [`trip`](crate::trip) compares the
/// messages.
struct Bridge<S>(S);

impl<S> Service<http_02::Request<BoxBody>> for Bridge<S>
where
    S: Service<
            http_1::Request<Body>,
            Response = http_1::Response<Body>,
            Error = Infallible,
            Future: Send + 'static,
        >,
{
    type Response = http_02::Response<BoxBody>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: http_02::Request<BoxBody>) -> Self::Future {
        // In a gRPC frame, an empty message is five zero bytes.
        let mut ours = http_1::Request::new(Body::new("\0\0\0\0\0".to_owned()));
        *ours.method_mut() = http_1::Method::POST;
        *ours.uri_mut() = request.uri().path().parse().expect("a path is a URI");
        let answer = self.0.call(ours);
        Pin::from(Box::new(async move {
            let answer = answer.await?;
            // An error has no body. Its status is in the headers.
            let mut theirs = http_02::Response::new(empty_body());
            for (name, value) in answer.headers() {
                theirs.headers_mut().insert(
                    http_02::HeaderName::from_bytes(name.as_str().as_bytes()).expect("a name"),
                    http_02::HeaderValue::from_bytes(value.as_bytes()).expect("a value"),
                );
            }
            Ok(theirs)
        }))
    }
}
