//! Reads and writes gRPC messages as bytes.
//!
//! The body of a call is a sequence of messages. Each has a prefix of five bytes: a flag for
//! compression, and the length. HTTP/2 delivers the body in chunks that ignore these boundaries.

use bytes::{Buf as _, BufMut as _, Bytes};
use futures_util::{Stream, TryStreamExt as _, stream};
use http_body::Frame;
use http_body_util::{BodyExt as _, StreamBody};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, HeaderValue, Response, header};
use tonic::metadata::MetadataValue;

/// The length of a message's prefix, in bytes.
pub(in crate::server) const PREFIX_LEN: usize = 5;

/// The length from which a part of an answer is sent as it is. Shorter parts are joined.
const LARGE_PART_BYTES: usize = 16 << 10;

/// The memory that is reserved for a declared length before its bytes arrive.
const MAX_PREALLOCATED_BYTES: usize = 1 << 20;

/// The body of a request. Every method fails if the connection does, or if the body ends too early.
pub(super) struct Incoming {
    body: Body,
    chunk: Bytes,
    /// The number of bytes that were read or skipped.
    consumed_bytes: u64,
}

impl Incoming {
    pub(super) fn new(body: Body) -> Incoming {
        Incoming { body, chunk: Bytes::new(), consumed_bytes: 0 }
    }

    pub(super) fn position(&self) -> u64 {
        self.consumed_bytes
    }

    /// Waits for more bytes. Returns true if the body has ended instead.
    pub(super) async fn has_ended(&mut self) -> Result<bool, Status> {
        while self.chunk.is_empty() {
            let Some(frame) = self.body.frame().await else { return Ok(true) };
            self.chunk = frame?.into_data().unwrap_or_default();
        }
        Ok(false)
    }

    /// Waits for more bytes, and returns how many of the `wanted` ones are there now.
    async fn available(&mut self, wanted: usize) -> Result<usize, Status> {
        if self.chunk.is_empty() && self.has_ended().await? {
            return Err(Status::internal("the request ends inside a message"));
        }
        let len = wanted.min(self.chunk.len());
        self.consumed_bytes += len as u64;
        Ok(len)
    }

    /// Reads a prefix and returns the length of its message, or `None` at the end of the body.
    pub(super) async fn next_len(&mut self) -> Result<Option<usize>, Status> {
        if self.has_ended().await? {
            return Ok(None);
        }
        let mut prefix = self.take(PREFIX_LEN).await?;
        if prefix.get_u8() != 0 {
            let mut refusal =
                Status::unimplemented("the request is compressed: turn compression off");
            refusal
                .metadata_mut()
                .insert("grpc-accept-encoding", MetadataValue::from_static("identity"));
            return Err(refusal);
        }
        Ok(Some(prefix.get_u32() as usize))
    }

    /// Reads `len` bytes. Copies them only if they are in several chunks.
    pub(super) async fn take(&mut self, len: usize) -> Result<Bytes, Status> {
        let mut joined = Vec::new();
        while joined.len() < len {
            let missing = len - joined.len();
            let available = self.available(missing).await?;
            let part = self.chunk.split_to(available);
            if available == len {
                return Ok(part);
            }
            if joined.capacity() - joined.len() < available {
                joined.reserve_exact(missing.min(MAX_PREALLOCATED_BYTES.max(3 * joined.len())));
            }
            joined.extend_from_slice(&part);
        }
        Ok(joined.into())
    }

    /// Reads `len` bytes without keeping them.
    pub(super) async fn skip(&mut self, mut len: usize) -> Result<(), Status> {
        while len > 0 {
            let available = self.available(len).await?;
            self.chunk.advance(available);
            len -= available;
        }
        Ok(())
    }

    /// Reads one of protobuf's numbers: seven bits in each byte, the lowest first.
    pub(super) async fn varint(&mut self) -> Result<u64, Status> {
        let mut number = 0;
        for shift in (0..64).step_by(7) {
            self.available(1).await?;
            let byte = self.chunk.get_u8();
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(number);
            }
        }
        Err(Status::internal("the request has a number of more than ten bytes"))
    }
}

/// Returns the prefix of a message of `len` bytes.
pub(in crate::server) fn prefix(len: usize) -> Vec<u8> {
    let mut prefix = Vec::with_capacity(PREFIX_LEN + if len < LARGE_PART_BYTES { len } else { 0 });
    prefix.put_u8(0);
    prefix.put_u32(u32::try_from(len).expect("our limits are far below 4 GiB"));
    prefix
}

/// Returns the chunks of a message that consists of `parts`. `owner` is dropped when HTTP/2 drops
/// the last chunk, which is when the client has taken it or has disconnected.
pub(super) fn chunks(parts: Vec<Bytes>, owner: impl Send + 'static) -> Vec<Bytes> {
    struct Owned<T>(Bytes, T);
    impl<T> AsRef<[u8]> for Owned<T> {
        fn as_ref(&self) -> &[u8] {
            &self.0
        }
    }
    let (mut chunks, mut joined) = (Vec::new(), prefix(parts.iter().map(Bytes::len).sum()));
    for part in parts {
        if part.len() < LARGE_PART_BYTES {
            joined.extend_from_slice(&part);
        } else {
            chunks.extend((!joined.is_empty()).then(|| std::mem::take(&mut joined).into()));
            chunks.push(part);
        }
    }
    chunks.extend((!joined.is_empty()).then(|| joined.into()));
    let last = chunks.pop().expect("there is at least a prefix");
    chunks.push(Bytes::from_owner(Owned(last, owner)));
    chunks
}

/// Returns a body with these messages, each of which is a list of chunks with its prefix.
pub(super) fn body(
    messages: impl Stream<Item = Result<Vec<Bytes>, Status>> + Send + 'static,
) -> Body {
    Body::new(StreamBody::new(frames(messages)))
}

/// Returns a response with these messages. Its status is the first error, or OK.
pub(super) fn response(
    messages: impl Stream<Item = Result<Vec<Bytes>, Status>> + Send + 'static,
) -> Response<Body> {
    use futures_util::StreamExt as _;
    let ended = stream::iter([Err(Status::ok(""))]);
    // HTTP/2 sends nothing after the first trailers.
    let frames = frames(messages).chain(ended).map(|frame| {
        frame.or_else(|status| {
            let mut trailers = HeaderMap::new();
            status.add_header(&mut trailers).map(|()| Frame::trailers(trailers))
        })
    });
    let mut response = Response::new(Body::new(StreamBody::new(frames)));
    let grpc = HeaderValue::from_static("application/grpc");
    response.headers_mut().insert(header::CONTENT_TYPE, grpc);
    response
}

fn frames(
    messages: impl Stream<Item = Result<Vec<Bytes>, Status>>,
) -> impl Stream<Item = Result<Frame<Bytes>, Status>> {
    let frames = |chunks: Vec<Bytes>| stream::iter(chunks.into_iter().map(Frame::data).map(Ok));
    messages.map_ok(frames).try_flatten()
}

#[cfg(test)]
#[tokio::test]
async fn a_compressed_request_is_told_the_accepted_encoding() {
    let mut request = Incoming::new(Body::new("\x01\0\0\0\0".to_owned()));
    let response = request.next_len().await.unwrap_err().into_http::<Body>();
    assert_eq!(response.headers()["grpc-accept-encoding"], "identity");
}
