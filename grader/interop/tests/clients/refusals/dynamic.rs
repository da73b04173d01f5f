//! Sends any call by its name, and finds the errors in its response.

use std::sync::LazyLock;

use prost::Message;
use prost::bytes::{Buf as _, BufMut as _, Bytes};
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, MessageDescriptor, MethodDescriptor};
use prost_reflect::{ReflectMessage as _, Value};
use proto::kvrpcpb::{Context, KeyError};
use tonic::Status;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::transport::Channel;

/// The service of the stores.
pub const STORE: &str = "tikvpb.Tikv";

static POOL: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(proto::FILE_DESCRIPTOR_SET).unwrap());

/// A place for an error.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Place {
    /// The gRPC status.
    Status,
    /// `header.error`, in a response of the scheduler.
    Header,
    /// `region_error`.
    Region,
    /// `error` or `errors`, unless it is a lock.
    Error,
    /// `error.locked`.
    Lock,
    /// The `error` of a pair.
    Pair,
}

/// The errors of one response, with their texts.
pub type Errors = Vec<(Place, String)>;

/// The values for the fields of a request, whatever its type. The default is valid.
#[derive(Clone)]
pub struct Request {
    pub context: Context,
    /// The id in the header of a request to the scheduler.
    pub cluster_id: u64,
    pub key: Vec<u8>,
    pub value: Vec<u8>,
    pub cf: &'static str,
    /// The timestamp of a read, and the start of a transaction.
    pub ts: u64,
    pub commit_ts: u64,
    pub safe_point: u64,
}

impl Default for Request {
    fn default() -> Self {
        let (context, key, value) = (Context::default(), b"a".to_vec(), b"v".to_vec());
        Request {
            context,
            cluster_id: 0,
            key,
            value,
            cf: "",
            ts: 100,
            commit_ts: 200,
            safe_point: 0,
        }
    }
}

impl Request {
    /// Creates a message of this type. Each list gets one item.
    fn to_message(&self, kind: MessageDescriptor) -> DynamicMessage {
        let mut message = DynamicMessage::new(kind.clone());
        for field in kind.fields() {
            let value = match (field.name(), field.kind()) {
                ("context", Kind::Message(kind)) => {
                    let context = DynamicMessage::decode(kind, &self.context.encode_to_vec()[..]);
                    Value::Message(context.unwrap())
                }
                ("header" | "pairs" | "mutations" | "ranges", Kind::Message(kind)) => {
                    Value::Message(self.to_message(kind))
                }
                ("key" | "keys" | "primary_key" | "primary_lock" | "split_keys", _) => {
                    Value::Bytes(self.key.clone().into())
                }
                ("start_key", _) => Value::Bytes("a".into()),
                ("end_key", _) => Value::Bytes("b".into()),
                ("value", _) => Value::Bytes(self.value.clone().into()),
                ("cf", _) => Value::String(self.cf.into()),
                ("limit" | "each_limit" | "count", Kind::Uint32) => Value::U32(1),
                ("rollback_if_not_exist" | "previous_not_exist", _) => Value::Bool(true),
                ("version" | "max_version" | "start_version" | "lock_ts" | "for_update_ts", _) => {
                    Value::U64(self.ts)
                }
                ("safe_point", _) => Value::U64(self.safe_point),
                ("commit_version", _) => Value::U64(self.commit_ts),
                ("cluster_id", _) => Value::U64(self.cluster_id),
                _ => continue,
            };
            let value = if field.is_list() { Value::List(vec![value]) } else { value };
            message.set_field(&field, value);
        }
        message
    }
}

/// Sends a call alone and, if it has a command, in a stream. Returns the errors for each way.
pub async fn send(
    server: &Channel,
    service: &str,
    call: &str,
    request: &Request,
) -> Vec<(&'static str, Errors)> {
    let method = method(service, call);
    let message = request.to_message(method.input());
    let alone = match exchange(server, &method, &message).await {
        Ok(response) => errors_of(&response),
        Err(status) => vec![(Place::Status, status.message().into())],
    };
    let mut ways = vec![("alone", alone)];
    ways.extend(send_as_command(server, message).await.map(|errors| ("in a stream", errors)));
    ways
}

/// Returns `None` if `BatchCommands` has no command for this request.
async fn send_as_command(server: &Channel, request: DynamicMessage) -> Option<Errors> {
    let kind = POOL.get_message_by_name("tikvpb.BatchCommandsRequest.Request").unwrap();
    let field = kind.fields().find(|field| field.kind() == Kind::Message(request.descriptor()))?;
    let mut command = DynamicMessage::new(kind);
    command.set_field(&field, Value::Message(request));

    let method = method(STORE, "BatchCommands");
    let mut frame = DynamicMessage::new(method.input());
    frame.set_field_by_name("requests", Value::List(vec![Value::Message(command)]));
    frame.set_field_by_name("request_ids", Value::List(vec![Value::U64(1)]));
    let answers = exchange(server, &method, &frame).await.expect("the stream stays open");
    let answer = &messages(&answers, "responses")[0];
    Some(messages(answer, field.name()).iter().flat_map(errors_of).collect())
}

fn method(service: &str, call: &str) -> MethodDescriptor {
    let service = POOL.get_service_by_name(service).unwrap();
    let found = service.methods().find(|method| method.name() == call);
    found.unwrap_or_else(|| panic!("there is no call {call}"))
}

/// Sends one message and returns the first response. On the wire, every call is a stream.
async fn exchange(
    server: &Channel,
    method: &MethodDescriptor,
    request: &DynamicMessage,
) -> Result<DynamicMessage, Status> {
    let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
    let mut client = tonic::client::Grpc::new(server.clone());
    client.ready().await.unwrap();
    let request = tonic::Request::new(request.encode_to_vec());
    let responses = client.server_streaming(request, path.parse().unwrap(), Encoded).await?;
    let response = responses.into_inner().message().await?.expect("there is a response");
    Ok(DynamicMessage::decode(method.output(), response).unwrap())
}

fn errors_of(response: &DynamicMessage) -> Errors {
    let mut errors = Errors::new();
    for header in messages(response, "header") {
        errors.extend(messages(&header, "error").iter().map(|e| (Place::Header, message_of(e))));
    }
    let region_errors = messages(response, "region_error");
    errors.extend(region_errors.iter().map(|error| (Place::Region, message_of(error))));
    if let Some(Value::String(text)) = response.get_field_by_name("error").as_deref() {
        errors.push((Place::Error, text.clone()));
    }
    errors.extend(messages(response, "error").iter().map(key_error));
    errors.extend(messages(response, "errors").iter().map(key_error));
    for pair in [messages(response, "pairs"), messages(response, "kvs")].concat() {
        errors.extend(messages(&pair, "error").iter().map(|e| (Place::Pair, key_error(e).1)));
    }
    errors
}

fn key_error(error: &DynamicMessage) -> (Place, String) {
    let error: KeyError = error.transcode_to().unwrap();
    if error.locked.is_some() {
        (Place::Lock, "locked".into())
    } else {
        (Place::Error, error.abort)
    }
}

fn message_of(error: &DynamicMessage) -> String {
    error.get_field_by_name("message").unwrap().as_str().unwrap().into()
}

/// Returns the messages in a field, which may be missing, a single message, or a list.
fn messages(parent: &DynamicMessage, field: &str) -> Vec<DynamicMessage> {
    let value = parent.get_field_by_name(field).filter(|_| parent.has_field_by_name(field));
    match value.as_deref() {
        Some(Value::Message(message)) => vec![message.clone()],
        Some(Value::List(items)) => items.iter().filter_map(Value::as_message).cloned().collect(),
        _ => Vec::new(),
    }
}

/// The codec for messages that are already encoded.
struct Encoded;

impl Codec for Encoded {
    type Encode = Vec<u8>;
    type Decode = Bytes;
    type Encoder = Encoded;
    type Decoder = Encoded;

    fn encoder(&mut self) -> Encoded {
        Encoded
    }

    fn decoder(&mut self) -> Encoded {
        Encoded
    }
}

impl Encoder for Encoded {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, item: Vec<u8>, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&item);
        Ok(())
    }
}

impl Decoder for Encoded {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
