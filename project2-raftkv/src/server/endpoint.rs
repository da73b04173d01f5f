//! The client side of encrypted connections, for every program that calls a store or a scheduler.

use standalone::server::Security;
use tonic::transport::{Endpoint, Error};

/// Returns the endpoint of a server at this address, which is `host:port`. The caller sets its time
/// limits, and connects.
///
/// # Errors
/// The address is invalid, or the certificates cannot be used.
pub fn endpoint(address: &str, security: &Security) -> Result<Endpoint, Error> {
    protect(Endpoint::from_shared(security.url(address))?, security)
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
