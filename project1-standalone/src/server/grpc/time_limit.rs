//! Answers DEADLINE_EXCEEDED when a call's time limit expires.
//!
//! A client sends its time limit in the header `grpc-timeout`. tonic's server drops the call at
//! that time, but answers CANCELLED. Go clients expect DEADLINE_EXCEEDED, and may close the
//! connection otherwise. So [`TimeLimit`] answers shortly before tonic would.

use std::convert::Infallible;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::timeout;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, Service, http};

use crate::server::GrpcService;

/// The time between our answer and tonic's. tokio's timers have a resolution of one millisecond.
const DEADLINE_MARGIN: Duration = Duration::from_millis(2);

/// A service that ends each call at the client's time limit.
#[derive(Clone)]
pub struct TimeLimit<S> {
    service: S,
}

impl<S> TimeLimit<S> {
    /// Wraps a service, whose calls must run on a tokio runtime.
    pub(crate) fn new(service: S) -> Self {
        TimeLimit { service }
    }
}

impl<S: GrpcService> Service<http::Request<Body>> for TimeLimit<S> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.service.poll_ready(context)
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let limit = time_limit_of(request.headers());
        let answer = self.service.call(request);
        let Some(limit) = limit else { return Box::pin(answer) };
        // The time starts here and not when the future is first polled.
        let answer = timeout(limit.saturating_sub(DEADLINE_MARGIN), answer);
        Box::pin(async move {
            answer.await.unwrap_or_else(|_| {
                let text = format!("the call took longer than its time limit of {limit:?}");
                Ok(Status::deadline_exceeded(text).into_http())
            })
        })
    }
}

/// Returns the time limit of a call, or `None` if there is none or it is invalid. The header has up
/// to eight digits and a unit, such as `2000m` for two seconds.
pub fn time_limit_of(headers: &http::HeaderMap) -> Option<Duration> {
    let text = headers.get("grpc-timeout")?.to_str().ok()?;
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.len() > 8 {
        return None;
    }
    let number: u64 = digits.parse().ok()?;
    match unit {
        "H" => Some(Duration::from_secs(number * 3_600)),
        "M" => Some(Duration::from_secs(number * 60)),
        "S" => Some(Duration::from_secs(number)),
        "m" => Some(Duration::from_millis(number)),
        "u" => Some(Duration::from_micros(number)),
        "n" => Some(Duration::from_nanos(number)),
        _ => None,
    }
}
