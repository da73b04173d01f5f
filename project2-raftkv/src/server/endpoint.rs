//! The client side of connections, for every program that calls a store or a scheduler.
//!
//! Every wait for a connection ends (R23), and this file has all its limits. A caller adds only the
//! deadlines of its own calls.
//!
//! | wait | ends after |
//! |---|---|
//! | TCP's handshake | [`CONNECT_TIMEOUT`] |
//! | TLS's handshake | [`PING_TIMEOUT`] |
//! | an open call on a silent connection | [`PING_INTERVAL`], and then the limit for the ping's answer |
//!
//! Without pings, a connection that has lost its packets would stay in use after the network has
//! healed, because TCP may wait for minutes before it sends again. But a ping waits behind the bytes
//! that were sent before it. So a connection for megabytes needs [`for_bulk_data`], or a slow link
//! would break it again and again.

use std::time::Duration;

use standalone::server::Security;
use standalone::server::net::{BULK_PING_TIMEOUT, OWN_AGENT};
use tonic::transport::{Endpoint, Error};

/// The time limit for opening a TCP connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// The silence after which a connection with open calls sends a ping.
const PING_INTERVAL: Duration = Duration::from_secs(5);

/// The time limit for the answer to a ping. A frozen machine may still accept connections, so this
/// limit also applies to TLS's handshake.
const PING_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the endpoint of a server at this address, which is `host:port`.
///
/// # Errors
/// The address is invalid, or the certificates cannot be used.
pub fn endpoint(address: &str, security: &Security) -> Result<Endpoint, Error> {
    let endpoint = Endpoint::from_shared(security.url(security.way_to(address)))?
        .user_agent(OWN_AGENT)?
        .tcp_nodelay(true)
        .connect_timeout(CONNECT_TIMEOUT)
        .http2_keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT);
    protect(endpoint, address, security)
}

/// Lets the pings of an endpoint wait behind large messages. The caller needs another way to notice
/// a dead server soon.
pub fn for_bulk_data(endpoint: Endpoint) -> Endpoint {
    endpoint.keep_alive_timeout(BULK_PING_TIMEOUT)
}

#[cfg(feature = "tls")]
fn protect(endpoint: Endpoint, address: &str, security: &Security) -> Result<Endpoint, Error> {
    use tonic::transport::{Certificate, ClientTlsConfig, Identity};
    let Some([ca, cert, key]) = security.files() else { return Ok(endpoint) };
    // The certificate names the advertised host, whichever way leads there.
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let config = ClientTlsConfig::new()
        .domain_name(host.trim_matches(['[', ']']))
        .ca_certificate(Certificate::from_pem(ca))
        .identity(Identity::from_pem(cert, key))
        .timeout(PING_TIMEOUT);
    endpoint.tls_config(config)
}

#[cfg(not(feature = "tls"))]
#[expect(clippy::unnecessary_wraps)] // as with the feature
fn protect(endpoint: Endpoint, _: &str, _: &Security) -> Result<Endpoint, Error> {
    Ok(endpoint)
}
