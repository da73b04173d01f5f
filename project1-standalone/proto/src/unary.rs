//! One instance of tonic's code for all calls with one request and one answer.
//!
//! tonic's framing, bodies and futures are generic over the two messages and the handler. With 70
//! calls and several servers, their copies would be the largest part of `tinykv`, and a student would
//! wait for them after each edit. Here tonic receives bytes and sends a boxed message, so only the
//! encoding and decoding exist once for each type. That costs a few small allocations in each call.

use bytes::{Buf as _, Bytes};
use prost::Message;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::BoxFuture;
use tonic::server::UnaryService;
use tonic::{Request, Response, Status};

/// A message to send, as the function that encodes it.
type Outgoing = Box<dyn FnOnce(&mut EncodeBuf<'_>) + Send + Sync>;

type Answer = BoxFuture<Response<Outgoing>, Status>;

pub(crate) fn boxed(message: impl Message + 'static) -> Outgoing {
    Box::new(move |buffer| message.encode(buffer).expect("tonic's buffer grows"))
}

pub(crate) fn decoded<M: Message + Default>(
    response: Response<Bytes>,
) -> Result<Response<M>, Status> {
    let (metadata, bytes, extensions) = response.into_parts();
    Ok(Response::from_parts(metadata, M::decode(bytes).map_err(invalid)?, extensions))
}

/// Returns the status that gRPC prescribes for a message that does not decode.
fn invalid(error: prost::DecodeError) -> Status {
    Status::internal(error.to_string())
}

/// A server's method, without its types.
pub(crate) struct Handler(Box<dyn FnMut(Request<Bytes>) -> Result<Answer, Status> + Send>);

impl Handler {
    pub(crate) fn new<M, S>(mut method: S) -> Handler
    where
        M: Message + Default,
        S: UnaryService<M, Response: Message + 'static, Future: Send + 'static> + Send + 'static,
    {
        Handler(Box::new(move |request| {
            let (metadata, extensions, bytes) = request.into_parts();
            let message = M::decode(bytes).map_err(invalid)?;
            let answer = method.call(Request::from_parts(metadata, extensions, message));
            Ok(Box::pin(async move { Ok(answer.await?.map(boxed)) }))
        }))
    }
}

impl UnaryService<Bytes> for Handler {
    type Response = Outgoing;
    type Future = Answer;

    fn call(&mut self, request: Request<Bytes>) -> Answer {
        self.0(request).unwrap_or_else(|status| Box::pin(std::future::ready(Err(status))))
    }
}

/// The codec of all unary calls.
pub(crate) struct AnyMessage;

impl Codec for AnyMessage {
    type Encode = Outgoing;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        AnyMessage
    }

    fn decoder(&mut self) -> Self {
        AnyMessage
    }
}

impl Encoder for AnyMessage {
    type Item = Outgoing;
    type Error = Status;

    fn encode(&mut self, encode: Outgoing, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        encode(buffer);
        Ok(())
    }
}

impl Decoder for AnyMessage {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        // This splits the buffer, and copies nothing.
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
