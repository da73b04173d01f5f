//! The server's side of TLS's handshake. tonic could do this, but does not report that it has refused
//! a client, and the client often sees only a broken connection.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use super::socket::{FIRST_BYTE_TIMEOUT, Socket};

/// The minimum time between two warnings. A refused client may try again many times a second.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Encrypts the connections of one listener.
pub(super) struct Handshakes {
    acceptor: TlsAcceptor,
    warned_at: Mutex<Option<Instant>>,
}

impl Handshakes {
    /// Takes the PEM files of the authorities, and of this server's certificate and key.
    ///
    /// # Errors
    /// A file cannot be used, or the key does not belong to the certificate.
    pub(super) fn new([ca, cert, key]: [&[u8]; 3]) -> Result<Self, Box<dyn std::error::Error>> {
        let mut authorities = RootCertStore::empty();
        authorities.add_parsable_certificates(CertificateDer::pem_slice_iter(ca).flatten());
        #[expect(deprecated, reason = "our tonic uses ring too, which builds without C++")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier =
            WebPkiClientVerifier::builder_with_provider(authorities.into(), Arc::clone(&provider))
                .build()?;
        let chain = CertificateDer::pem_slice_iter(cert).collect::<Result<_, _>>()?;
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain, PrivateKeyDer::from_pem_slice(key)?)?;
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Handshakes { acceptor: Arc::new(config).into(), warned_at: Mutex::default() })
    }

    /// Returns the encrypted connection, or `None` if the handshake fails or takes too long.
    pub(super) async fn accept(&self, stream: TcpStream) -> Option<Socket> {
        let client = stream.peer_addr().ok()?;
        match timeout(FIRST_BYTE_TIMEOUT, self.acceptor.accept(stream)).await.ok()? {
            Ok(encrypted) => return Some(Socket::new(encrypted)),
            Err(error) if is_refusal(&error) && self.may_warn() => tracing::warn!(
                %client,
                %error,
                "a TLS handshake has failed: check the client's certificate and its authority"
            ),
            Err(error) => tracing::debug!(%client, %error, "a TLS handshake has failed"),
        }
        None
    }

    fn may_warn(&self) -> bool {
        let mut warned_at = self.warned_at.lock();
        let is_due = warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL);
        if is_due {
            *warned_at = Some(Instant::now());
        }
        is_due
    }
}

/// Returns false if the connection has merely ended, as after a check whether the port is open.
fn is_refusal(error: &io::Error) -> bool {
    error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>()).is_some()
}
