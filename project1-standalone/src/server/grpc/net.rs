//! Listening and serving, in the same way for every gRPC server of the course.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use proto::health::health_server::HealthServer;
use tokio::net::TcpListener;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tower::util::BoxCloneService;

use super::admission::Admission;
use super::health::{HealthService, about_health};
use super::socket::IDLE_TIMEOUT;
pub use super::socket::Socket;
use super::unserved::Named;
use crate::server::{CancellationToken, GrpcService, Security, ServiceRouter, TimeLimit};
use crate::{Error, Result};

/// The time that accepted calls have to finish after the [`CancellationToken`]. Clients wait for 2 s at most, so
/// a later answer would be useless.
pub const GRACE: Duration = Duration::from_secs(3);

/// The bytes per direction of a call that can be in flight before the receiver has read them. With
/// HTTP/2's default of 64 KiB, a value of 1 MiB would need sixteen round trips.
const STREAM_WINDOW_BYTES: u32 = 1 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 4 << 20;

/// The interval of keepalive pings on a silent connection. Without them, the socket of a client
/// that lost power would stay open forever.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);

const _: () = assert!(
    2 * KEEPALIVE_INTERVAL.as_secs() < IDLE_TIMEOUT.as_secs(),
    "pings keep a connection open"
);

/// The time limit for the answer to a ping that may wait behind a whole window of data. So a link
/// that delivers 20 KiB/s or more does not count as dead.
pub const BULK_PING_TIMEOUT: Duration = Duration::from_secs(60);

/// The start of the user agent of our own programs. The official Rust client's begins with `tonic/`,
/// too, and our programs rely on how stores answer that client. The rest marks them as ours.
pub const OWN_AGENT: &str = "tonic/tinykv";

/// The maximum number of calls and streams in progress on one connection, as in TiKV. A client
/// delays further ones by itself.
const MAX_CALLS_PER_CONNECTION: u32 = 1024;

/// The maximum number of calls that a client may cancel before the server has seen them. Beyond it,
/// h2 closes the connection. While a server stalls, each of a client's calls may reach its deadline.
const MAX_UNSEEN_CANCELLED_CALLS: usize = MAX_CALLS_PER_CONNECTION as usize;

/// The pause after a connection could not be accepted.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(500);

type AnyService = BoxCloneService<http::Request<Body>, http::Response<Body>, Infallible>;

/// A listening socket that does not serve anything yet.
pub struct Listener {
    socket: TcpListener,
    addr: SocketAddr,
    advertised: String,
    security: Security,
}

impl Listener {
    /// Listens on `addr`, which is `host:port`. Port 0 picks a free port. `flag` is the
    /// command-line option of the address, for the error text.
    ///
    /// # Errors
    /// [`Error::CannotListen`] if the address is in use, does not belong to this machine, or is
    /// unspecified, such as `0.0.0.0`. Clients are told this address, and they cannot connect to an
    /// unspecified one.
    pub async fn bind(flag: &'static str, addr: &str) -> Result<Listener> {
        let listener = Self::listen(flag, addr).await?;
        if listener.addr.ip().is_unspecified() {
            let why = "clients are told this address, and cannot dial it".into();
            return Err(Error::CannotListen { flag, addr: addr.to_owned(), why });
        }
        Ok(listener)
    }

    /// Listens like [`Listener::bind`], for a server with the options `--addr` and
    /// `--advertise-addr`. If clients are told another address, `addr` may be unspecified.
    ///
    /// # Errors
    /// [`Error::CannotListen`], or [`Error::Refused`] if clients cannot dial the address that they
    /// would be told.
    pub async fn bind_advertised(addr: &str, advertised: Option<&str>) -> Result<Listener> {
        let listener = Self::listen("--addr", addr).await?;
        let advertised = advertised.unwrap_or(&listener.advertised).to_owned();
        if !can_be_dialed(&advertised) {
            return Err(Error::Refused(format!(
                "clients would be told the address {advertised}, and cannot dial it: give \
                 --advertise-addr the HOST:PORT at which they reach this server"
            )));
        }
        Ok(Listener { advertised, ..listener })
    }

    async fn listen(flag: &'static str, addr: &str) -> Result<Listener> {
        let refused = |why: String| Error::CannotListen { flag, addr: addr.to_owned(), why };
        let socket = TcpListener::bind(addr).await.map_err(|e| refused(e.to_string()))?;
        let addr = socket.local_addr().map_err(|e| refused(e.to_string()))?;
        Ok(Listener { socket, addr, advertised: addr.to_string(), security: Security::default() })
    }

    /// Returns the address to tell clients, as `host:port`.
    pub fn advertised(&self) -> &str {
        &self.advertised
    }

    /// Encrypts the connections, if `security` is on.
    #[must_use]
    pub fn with_security(self, security: Security) -> Listener {
        Listener { security, ..self }
    }

    /// Returns the actual address, whose port is never 0.
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Serves until `stop`, and then finishes the accepted calls, within [`GRACE`]. Bytes that are
    /// not HTTP/2 end only their own connection.
    ///
    /// Every port also serves the health protocol, and answers with the call's name if `service`
    /// does not serve a call. Requests are checked against the memory limits before `service` sees
    /// them.
    pub async fn serve<S: GrpcService>(self, service: S, stop: CancellationToken) {
        self.serving(BoxCloneService::new(service), stop).await;
    }

    /// Without the two boxes, the HTTP/2 server would be compiled for each service, in the crate
    /// that calls it.
    fn serving(self, service: AnyService, stop: CancellationToken) -> BoxFuture<'static, ()> {
        Box::pin(self.run(service, stop))
    }

    async fn run(self, service: AnyService, stop: CancellationToken) {
        let addr = self.addr;
        let health = HealthServer::new(HealthService::new(stop.clone()));
        let service = ServiceRouter { takes: about_health, first: health, second: service };
        let service = TimeLimit::new(Named::new(Admission(service), addr));
        let incoming = TcpIncoming::from(self.socket).filter_map(pause_on_error);
        // macOS refuses this for a connection that was reset, whose first read then ends it.
        let incoming = incoming.inspect(|stream| _ = stream.set_nodelay(true));
        let incoming = self.security.protect(incoming.boxed());
        let incoming = incoming.map(Ok::<_, Infallible>);
        self.security.warn_if_open(addr);
        super::expiry::watch(self.security.end());
        let serving = Server::builder()
            .accept_http1(false)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .max_concurrent_streams(MAX_CALLS_PER_CONNECTION)
            .http2_max_pending_accept_reset_streams(Some(MAX_UNSEEN_CANCELLED_CALLS))
            .http2_keepalive_interval(Some(KEEPALIVE_INTERVAL))
            .http2_keepalive_timeout(Some(BULK_PING_TIMEOUT))
            .serve_with_incoming_shutdown(service, incoming, stop.clone().cancelled_owned());
        let too_late = async {
            stop.cancelled().await;
            tokio::time::sleep(GRACE).await;
        };
        tokio::select! {
            done = serving => if let Err(error) = done {
                tracing::error!(%addr, %error, "the listener failed: restart the server");
            },
            () = too_late => tracing::warn!(%addr, "gave up on calls that did not end in time"),
        }
    }
}

/// Returns the address on loopback of a server that listens on all interfaces, or else `None`.
pub fn through_loopback(addr: &str) -> Option<String> {
    let addr = addr.parse::<SocketAddr>().ok().filter(|addr| addr.ip().is_unspecified())?;
    Some(format!("{}:{}", if addr.is_ipv4() { "127.0.0.1" } else { "[::1]" }, addr.port()))
}

/// Returns true if the address has a specific host and a specific port.
fn can_be_dialed(address: &str) -> bool {
    if let Ok(address) = address.parse::<SocketAddr>() {
        return !address.ip().is_unspecified() && address.port() != 0;
    }
    let in_name = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
    address.split_once(':').is_some_and(|(host, port)| {
        !host.is_empty() && host.chars().all(in_name) && matches!(port.parse::<u16>(), Ok(1..))
    })
}

/// Delays the next `accept` after a failure. Without a free file descriptor, the connection stays
/// in the socket's queue, so the server would fail again at once and use a whole core.
async fn pause_on_error<T>(accepted: io::Result<T>) -> Option<T> {
    use io::ErrorKind::{ConnectionAborted, ConnectionReset, InvalidInput};
    // These mean that the client has already left. The last one is the answer of macOS.
    if let Err(error) = &accepted
        && !matches!(error.kind(), ConnectionAborted | ConnectionReset | InvalidInput)
    {
        tracing::warn!(%error, "cannot accept a connection: close clients, or raise `ulimit -n`");
        tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
    }
    accepted.ok()
}
