//! The parts that the status pages of stores and of the scheduler share.

use prometheus::{Registry, TextEncoder};
use standalone::Error;
use tokio::net::TcpListener;

/// Listens on the address of the status pages.
pub(crate) async fn bind(addr: &str) -> Result<TcpListener, Error> {
    let refused = |why| Error::CannotListen { flag: "--status-addr", addr: addr.to_owned(), why };
    TcpListener::bind(addr).await.map_err(|e| refused(e.to_string()))
}

/// Returns the text of `/metrics`.
///
/// Some of TiKV's gauges have a suffix that Prometheus reserves for other types. Dashboards need
/// these names, so such gauges are declared as untyped, which allows any name.
pub(crate) fn metrics(registry: &Registry) -> prometheus::Result<String> {
    let text = TextEncoder::new().encode_to_string(&registry.gather())?;
    let text = text.replace("_count gauge\n", "_count untyped\n");
    Ok(text.replace("_total gauge\n", "_total untyped\n"))
}
