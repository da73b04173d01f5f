//! A connection that ends when it is silent.
//!
//! Each connection takes a file descriptor. HTTP/2's keepalive only starts after the handshake, and
//! the status pages have none. So without this, a client that never speaks would keep its
//! descriptor forever. A gRPC client that is alive answers our pings, and is never silent for long.

use std::future::Future as _;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};
use tonic::transport::server::Connected;

use super::budget::Budget;

/// The time that a new connection has for its first byte, or for TLS's handshake.
pub(super) const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(10);

/// The interval of the later checks. A connection ends after a whole interval without a byte in
/// either direction.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(45);

/// A connection, encrypted or not.
trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// An accepted connection. A read fails if the connection has been silent for too long.
pub struct Socket {
    stream: Box<dyn Stream>,
    next_check: Pin<Box<Sleep>>,
    /// True if bytes have arrived. Before that, our own greeting is not a sign of life.
    has_received_bytes: bool,
    /// True if bytes have passed since the last check.
    was_active: bool,
}

impl Socket {
    /// Wraps a connection that was just accepted. Call this on a tokio runtime.
    pub fn new(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> Socket {
        let stream = Box::new(stream);
        let next_check = Box::pin(sleep(FIRST_BYTE_TIMEOUT));
        Socket { stream, next_check, has_received_bytes: false, was_active: false }
    }
}

impl Connected for Socket {
    type ConnectInfo = Budget;

    /// tonic calls this once, and adds the result to each request of the connection.
    fn connect_info(&self) -> Budget {
        Budget::new()
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Poll::Ready(read) = Pin::new(&mut self.stream).poll_read(context, buffer) {
            (self.has_received_bytes, self.was_active) = (true, true);
            return Poll::Ready(read);
        }
        loop {
            ready!(self.next_check.as_mut().poll(context));
            if !(self.has_received_bytes && self.was_active) {
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
            self.was_active = false;
            self.next_check.as_mut().reset(Instant::now() + IDLE_TIMEOUT);
        }
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.stream).poll_write_vectored(context, parts));
        self.was_active = true;
        Poll::Ready(written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
