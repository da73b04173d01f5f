//! Encrypted connections (TLS): the files that they need, and the server side.
//!
//! Every program of a cluster has a certificate, and one authority has signed them all. Each side
//! of a connection checks the certificate of the other one. So only programs with a certificate can
//! use the cluster, and a client knows that it talks to the right server: the server's certificate
//! must contain the host name or IP address that the client has dialled.
//!
//! The status pages are not encrypted. The files are read once, at the start.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Once};

use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use tokio::net::TcpStream;

use super::net::{Listener, through_loopback};
use super::socket::Socket;

/// The end of each error about the files.
const CERTIFICATE_ADVICE: &str = "See \"Encrypted connections\" in docs/src/clients.md for the \
    commands that create all three files";

/// The flags for encrypted connections. They have PD's names. Give all of them, or none.
#[derive(Debug, Default, Clone, PartialEq, Eq, clap::Args)]
pub struct SecurityFlags {
    /// Encrypt all connections: the certificate of the authority that signed all certificates of
    /// the cluster, as a PEM file
    #[arg(long, value_name = "FILE")]
    pub cacert: Option<PathBuf>,

    /// The certificate of this program, as a PEM file
    #[arg(long, value_name = "FILE")]
    pub cert: Option<PathBuf>,

    /// The private key of this certificate, as a PEM file
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
}

/// The encryption of a program's connections, and a server's way to itself. The default has neither.
#[derive(Clone, Default)]
pub struct Security {
    pem: Option<Arc<Pem>>,
    /// The address that this server advertises, and the one at which it reaches itself.
    own_addresses: Option<Arc<[String; 2]>>,
}

/// The three files.
struct Pem {
    ca: File,
    cert: File,
    key: File,
}

struct File {
    /// The flag that names the file.
    flag: &'static str,
    path: PathBuf,
    bytes: Vec<u8>,
}

impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The key must not get into a log.
        f.write_str(if self.is_on() { "Security(TLS)" } else { "Security(none)" })
    }
}

impl SecurityFlags {
    /// Returns these flags, with each missing one taken from `file`.
    #[must_use]
    pub fn or(self, file: SecurityFlags) -> SecurityFlags {
        SecurityFlags {
            cacert: self.cacert.or(file.cacert),
            cert: self.cert.or(file.cert),
            key: self.key.or(file.key),
        }
    }

    /// Reads the files. Without flags, connections are not encrypted.
    ///
    /// # Errors
    /// A text that names the missing flag, or the file that cannot be used. A program that was
    /// built without the feature `tls` refuses the flags.
    pub fn read(&self) -> Result<Security, String> {
        let given = [("cacert", &self.cacert), ("cert", &self.cert), ("key", &self.key)];
        if given.iter().all(|(_, path)| path.is_none()) {
            return Ok(Security::default());
        }
        if !cfg!(feature = "tls") {
            return Err(
                "this program was built without TLS: add `--features tls` to the build, or \
                        remove the certificates from the settings"
                    .into(),
            );
        }
        let [ca, cert, key] = given.map(|(flag, path)| File::read(flag, path.as_deref()));
        let read = || {
            let pem = Some(Arc::new(Pem { ca: ca?, cert: cert?, key: key? }));
            let security = Security { pem, own_addresses: None };
            #[cfg(feature = "tls")]
            security.check()?;
            Ok::<_, String>(security)
        };
        read().map_err(|flaw| format!("{flaw}. {CERTIFICATE_ADVICE}"))
    }
}

impl File {
    fn read(flag: &'static str, path: Option<&Path>) -> Result<File, String> {
        let path = path.ok_or_else(|| format!("`{flag}` is missing: TLS needs all three files"))?;
        let mut file = File { flag, path: path.into(), bytes: Vec::new() };
        file.bytes =
            std::fs::read(path).map_err(|e| file.flaw(format!("it cannot be read: {e}")))?;
        // Without this check, a file in another format would act like one without certificates.
        if !String::from_utf8_lossy(&file.bytes).contains("-----BEGIN ") {
            return Err(file.flaw("it is not a PEM file"));
        }
        Ok(file)
    }

    /// Returns a text with the flag, the path and this flaw.
    fn flaw(&self, flaw: impl fmt::Display) -> String {
        format!("`{}` is {}: {flaw}", self.flag, self.path.display())
    }
}

impl Security {
    /// Returns true if connections are encrypted.
    pub fn is_on(&self) -> bool {
        self.pem.is_some()
    }

    /// Makes connections to the advertised address of `listener` go to its socket. That address is for
    /// others, and may not work from inside a container.
    #[must_use]
    pub fn with_way_to(self, listener: &Listener) -> Security {
        let socket = listener.addr().to_string();
        let socket = through_loopback(&socket).unwrap_or(socket);
        Security { own_addresses: Some(Arc::new([listener.advertised().into(), socket])), ..self }
    }

    /// Returns the `host:port` to dial for the server that advertises `address`.
    pub fn way_to<'a>(&'a self, address: &'a str) -> &'a str {
        match self.own_addresses.as_deref() {
            Some([advertised, socket]) if advertised == address => socket,
            _ => address,
        }
    }

    /// Returns the URL of a server at this address, which is `host:port`.
    pub fn url(&self, address: &str) -> String {
        let scheme = if self.is_on() { "https" } else { "http" };
        format!("{scheme}://{address}")
    }

    /// Returns the certificate of the authority, and this program's certificate and key.
    pub fn files(&self) -> Option<[&[u8]; 3]> {
        self.pem.as_deref().map(|pem| [&pem.ca, &pem.cert, &pem.key].map(|file| &file.bytes[..]))
    }

    /// Checks that the other programs of the cluster will accept this one's certificate. A server
    /// passes the address that they dial, as `host:port`.
    ///
    /// # Errors
    /// A text that names the flaw and the next step.
    pub fn verify(&self, address: Option<&str>) -> Result<(), String> {
        let host = address.and_then(|address| Some(address.rsplit_once(':')?.0));
        match (self.pem.as_deref(), host) {
            #[cfg(feature = "tls")]
            (Some(Pem { ca, cert, .. }), host) => {
                let verified = super::certificate::verify(&ca.bytes, &cert.bytes, host);
                let path = cert.path.display();
                verified.map_err(|flaw| {
                    format!("the certificate in `cert` ({path}) {flaw}. {CERTIFICATE_ADVICE}")
                })
            }
            _ => Ok(()),
        }
    }

    /// Returns the end of the certificate, in seconds since 1970.
    pub(super) fn end(&self) -> Option<u64> {
        match self.files() {
            #[cfg(feature = "tls")]
            Some([ca, cert, _]) => super::certificate::end(ca, cert),
            _ => None,
        }
    }

    /// Logs a warning if a server without encryption can be reached from other machines. A process
    /// logs it once, however many servers it has.
    pub(super) fn warn_if_open(&self, addr: std::net::SocketAddr) {
        static UNENCRYPTED_WARNING: Once = Once::new();
        if !self.is_on() && !addr.ip().is_loopback() {
            UNENCRYPTED_WARNING.call_once(|| {
                tracing::warn!(
                    %addr,
                    "connections are not encrypted, and everyone who reaches this address can read \
                     and change all data: use --cacert, --cert and --key"
                );
            });
        }
    }

    /// Checks that each file can be used, and that the key belongs to the certificate.
    #[cfg(feature = "tls")]
    fn check(&self) -> Result<(), String> {
        use super::certificate::{check_authority, check_certificate, check_key};
        let (Some(pem), Some(files)) = (self.pem.as_deref(), self.files()) else { return Ok(()) };
        check_authority(&pem.ca.bytes).map_err(|flaw| pem.ca.flaw(flaw))?;
        check_certificate(&pem.cert.bytes).map_err(|flaw| pem.cert.flaw(flaw))?;
        check_key(&pem.key.bytes).map_err(|flaw| pem.key.flaw(flaw))?;
        super::handshake::Handshakes::new(files).map(drop).map_err(|error| {
            let cert = pem.cert.path.display();
            pem.key.flaw(format!("it does not fit the certificate in {cert} ({error})"))
        })
    }

    /// Returns the connections of a listener, once they are encrypted. Handshakes run side by side.
    pub(super) fn protect(
        &self,
        incoming: BoxStream<'static, TcpStream>,
    ) -> BoxStream<'static, Socket> {
        match self.files() {
            #[cfg(feature = "tls")]
            Some(files) => {
                let handshakes = super::handshake::Handshakes::new(files);
                let handshakes = Arc::new(handshakes.expect("`read` has checked the files"));
                let accept = move |stream| {
                    let handshakes = handshakes.clone();
                    tokio::spawn(async move { handshakes.accept(stream).await })
                };
                // The limit on open files bounds their number.
                let ended = incoming.map(accept).buffer_unordered(usize::MAX);
                ended.filter_map(async |socket| socket.ok().flatten()).boxed()
            }
            _ => incoming.map(Socket::new).boxed(),
        }
    }
}
