//! The parts that the status pages of stores and of the scheduler share.
//!
//! A page on loopback is meant for this machine only. But a browser there also runs pages of other
//! sites, and such a site can point its own name to 127.0.0.1 (DNS rebinding). Its requests then
//! have that name as their `Host`, so a server on loopback refuses names that it does not know. On
//! any other address, the server cannot know the names under which operators reach it.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::HOST;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use axum::serve::Listener;
use prometheus::core::Collector as _;
use prometheus::{IntGauge, Registry, TextEncoder};
use standalone::Error;
use standalone::server::net::Socket;
use standalone::server::{CancellationToken, expiry};
use tokio::net::TcpListener;

/// The listening socket of the status pages.
pub(crate) struct Pages {
    listener: TcpListener,
    /// The host in `--status-addr`.
    host_name: Arc<str>,
}

/// Listens on the address of the status pages.
pub(crate) async fn bind(addr: &str) -> Result<Pages, Error> {
    let refused = |why| Error::CannotListen { flag: "--status-addr", addr: addr.to_owned(), why };
    let listener = TcpListener::bind(addr).await.map_err(|e| refused(e.to_string()))?;
    Ok(Pages { listener, host_name: without_port(addr).into() })
}

impl Pages {
    /// Returns the actual address, whose port is never 0.
    pub(crate) fn addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Serves `router` until `stop`.
    pub(crate) async fn serve(self, mut router: Router, stop: CancellationToken) {
        if self.addr().is_ok_and(|addr| addr.ip().is_loopback()) {
            router = router.layer(from_fn_with_state(self.host_name.clone(), no_foreign_name));
        }
        if let Err(error) =
            axum::serve(self, router).with_graceful_shutdown(stop.cancelled_owned()).await
        {
            tracing::error!(%error, "the status pages have stopped");
        }
    }
}

impl Listener for Pages {
    type Io = Socket;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Socket, SocketAddr) {
        let (stream, addr) = Listener::accept(&mut self.listener).await;
        (Socket::new(stream), addr)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.addr()
    }
}

/// Refuses a request whose host is not an IP address, `localhost`, or our own name. A request
/// without a host does not come from a browser.
async fn no_foreign_name(State(own): State<Arc<str>>, request: Request, next: Next) -> Response {
    let is_known = |name: &str| {
        name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || ["localhost", &own].iter().any(|known| name.eq_ignore_ascii_case(known))
    };
    let host = request.headers().get(HOST);
    if host.is_none_or(|host| host.to_str().map(without_port).is_ok_and(is_known)) {
        return next.run(request).await;
    }
    let text = "this host name is not known here: use the IP address, or put the name into \
                --status-addr\n";
    (StatusCode::FORBIDDEN, text).into_response()
}

fn without_port(host: &str) -> &str {
    match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|digit| digit.is_ascii_digit()) => name,
        _ => host,
    }
}

/// Returns the text of `/metrics`.
///
/// Some of TiKV's gauges have a suffix that Prometheus reserves for other types. Dashboards need
/// these names, so such gauges are declared as untyped, which allows any name.
pub(crate) fn metrics(registry: &Registry) -> prometheus::Result<String> {
    let mut families = registry.gather();
    if let Some(end) = expiry::end() {
        let name = "multiraft_certificate_expiry_timestamp_seconds";
        let gauge = IntGauge::new(name, "The end of this server's certificate.")?;
        gauge.set(end.cast_signed());
        families.extend(gauge.collect());
    }
    let text = TextEncoder::new().encode_to_string(&families)?;
    let text = text.replace("_count gauge\n", "_count untyped\n");
    Ok(text.replace("_total gauge\n", "_total untyped\n"))
}
