//! Names the calls that a server does not serve.
//!
//! If a call has no handler, tonic answers with the status UNIMPLEMENTED, and the text does not
//! name the call. The client's log then shows an empty error, and the server's log shows nothing.
//! [`Named`] adds the call's name and the next step to the answer. It also logs one line for each
//! such method.
//!
//! If a handler itself answers UNIMPLEMENTED with its own text, that answer stays as it is.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};

use parking_lot::Mutex;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, Service, http};
use tonic::{Code, Status};

use crate::server::GrpcService;

/// The text in the handlers that tonic generates for methods that a server leaves out.
const DEFAULT_HANDLER_TEXT: &str = "Not yet implemented";

/// Methods that Go clients call but do not need. They are logged as information, not as a warning.
const OPTIONAL_METHODS: [&str; 3] = [
    "/pdpb.PD/GetClusterInfo",
    "/resource_manager.ResourceManager/AcquireTokenBuckets",
    "/tikvpb.Tikv/GetStoreSafeTS",
];

/// The maximum number of methods that are logged. Clients choose the names, so there must be a
/// limit.
const MAX_LOGGED_METHODS: usize = 64;

/// The maximum length of a method name in answers and logs, in characters.
const MAX_NAME_CHARS: usize = 100;

/// A service that answers unserved calls with their names.
#[derive(Clone)]
pub struct Named<S> {
    service: S,
    log: Arc<Log>,
}

struct Log {
    addr: SocketAddr,
    /// The methods that were logged, at most [`MAX_LOGGED_METHODS`].
    logged_methods: Mutex<BTreeSet<String>>,
}

impl<S> Named<S> {
    /// Wraps the service at `addr`. The address appears in the log.
    pub(crate) fn new(service: S, addr: SocketAddr) -> Self {
        Named { service, log: Arc::new(Log { addr, logged_methods: Mutex::default() }) }
    }
}

impl<S: GrpcService> Service<http::Request<Body>> for Named<S> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.service.poll_ready(context)
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        // A clone shares the request's bytes.
        let uri = request.uri().clone();
        let log = self.log.clone();
        let answer = self.service.call(request);
        Box::pin(async move {
            let answer = answer.await?;
            if !is_unserved(&answer) {
                return Ok(answer);
            }
            let path: String = uri.path().chars().take(MAX_NAME_CHARS).collect();
            let text = explain(&path);
            log.once(path, &text);
            Ok(Status::unimplemented(text).into_http())
        })
    }
}

impl Log {
    fn once(&self, path: String, text: &str) {
        let optional = OPTIONAL_METHODS.contains(&&path[..]);
        let mut seen = self.logged_methods.lock();
        if seen.len() == MAX_LOGGED_METHODS || !seen.insert(path) {
            return;
        }
        if optional {
            tracing::info!(addr = %self.addr, "{text}");
        } else {
            tracing::warn!(addr = %self.addr, "{text}");
        }
    }
}

/// Returns true if tonic answered because no handler exists. Such an answer has its status in the
/// headers.
fn is_unserved(answer: &http::Response<Body>) -> bool {
    let status = Status::from_header_map(answer.headers());
    status.is_some_and(|status| {
        status.code() == Code::Unimplemented
            && ["", DEFAULT_HANDLER_TEXT].contains(&status.message())
    })
}

/// Returns the answer to a call that is not served: its name, and the next step if there is one.
fn explain(path: &str) -> String {
    let next = match path {
        "/pdpb.PD/GetMembers" => ": this is a store; connect to PD's address",
        "/tikvpb.Tikv/KvGet" | "/tikvpb.Tikv/KvPrewrite" | "/tikvpb.Tikv/KvPessimisticLock" => {
            ": for transactions start `tinykv`, the server of project 4"
        }
        _ if OPTIONAL_METHODS.contains(&path) => ": clients go on without it",
        "/keyspacepb.Keyspace/LoadKeyspace" => ": open the client without a keyspace",
        _ => "",
    };
    format!("{path} is not served here{next}")
}
