//! Recognizes the versions of the Rust client by the headers of a request.

use tonic::codegen::http::HeaderMap;

use crate::server::net::OWN_AGENT;

/// The sender of a request. A user agent names only the client's gRPC library.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sender {
    /// The crate `tikv-client` 0.4.0: tonic 0.10, which accepts gzip from stores.
    Rust,
    /// The Python package `tikv-client` 0.0.4, or the crate of its time: tonic 0.10 without gzip. In
    /// calls to PD, version 0.4.0 looks the same.
    Python,
    /// A program with another version of tonic, such as a fork or a later release of the crate.
    OtherTonic,
    /// One of our own programs.
    Own,
    /// A client in another language.
    Other,
}

impl Sender {
    /// Returns the sender of a request with these headers.
    pub fn of(headers: &HeaderMap) -> Sender {
        let header = |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or("");
        let agent = header("user-agent");
        if agent.starts_with(OWN_AGENT) {
            Sender::Own
        } else if !agent.starts_with("tonic/") {
            Sender::Other
        } else if !agent.starts_with("tonic/0.10.") {
            Sender::OtherTonic
        } else if header("grpc-accept-encoding").contains("gzip") {
            Sender::Rust
        } else {
            Sender::Python
        }
    }

    /// Returns true if this may be the crate `tikv-client`, in any version or wrapping.
    pub fn is_tikv_client(self) -> bool {
        matches!(self, Sender::Rust | Sender::Python | Sender::OtherTonic)
    }
}
