//! The client side of connections, for every program that calls a store or a scheduler.

use std::time::Duration;

use standalone::server::Security;
use tonic::transport::{Endpoint, Error};

/// The silence after which a connection with open calls sends a ping, and the time limit for the
/// answer.
pub(super) const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);

/// Returns the endpoint of a server at this address, which is `host:port`. The caller sets its other
/// time limits, and connects.
///
/// A connection breaks if a ping gets no answer. Otherwise one that has lost its packets would stay
/// in use after the network has healed, and TCP may wait for minutes before it sends again.
///
/// # Errors
/// The address is invalid, or the certificates cannot be used.
pub fn endpoint(address: &str, security: &Security) -> Result<Endpoint, Error> {
    let endpoint = Endpoint::from_shared(security.url(address))?;
    protect(
        endpoint
            .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
            .keep_alive_timeout(KEEPALIVE_INTERVAL),
        security,
    )
}

#[cfg(feature = "tls")]
fn protect(endpoint: Endpoint, security: &Security) -> Result<Endpoint, Error> {
    use tonic::transport::{Certificate, ClientTlsConfig, Identity};
    let Some([ca, cert, key]) = security.files() else { return Ok(endpoint) };
    let (authority, identity) = (Certificate::from_pem(ca), Identity::from_pem(cert, key));
    endpoint.tls_config(ClientTlsConfig::new().ca_certificate(authority).identity(identity))
}

#[cfg(not(feature = "tls"))]
#[expect(clippy::unnecessary_wraps)] // as with the feature
fn protect(endpoint: Endpoint, _: &Security) -> Result<Endpoint, Error> {
    Ok(endpoint)
}
