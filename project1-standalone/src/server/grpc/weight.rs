//! Estimates the memory that a request will take, before it is decoded.
//!
//! An empty pair has two bytes on the wire, and 800 in memory. prost decodes a whole message before
//! a handler can look at it, so a request of a few megabytes could take gigabytes. Only the items
//! of lists (protobuf's `repeated` fields) can multiply in this way. [`weigh`] walks over the
//! encoded bytes, allocates nothing, and adds up a fixed *weight* for each item. A weight covers
//! the decoded item, and roughly what a handler keeps for it, such as a latch and a change.
//!
//! Keys and names multiply in another way: handlers encode them, and errors quote them. So one that
//! is far longer than any valid key also has a weight.
//!
//! The fields are looked up in the descriptors of our `.proto` files, so a new list is counted
//! without a change here. The walk uses prost's own functions, so both see the same fields.

use std::collections::HashMap;
use std::sync::LazyLock;

use bytes::Bytes;
use prost::Message as _;
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorSet};
use tonic::Status;

use crate::raw::MAX_KEY_LEN;

/// The largest weight of one request, in bytes (128 MiB). That is 131,072 pairs or mutations,
/// 262,144 keys of a write, or 4,194,304 keys of a batch get.
pub(super) const MAX_WEIGHT: usize = 128 << 20;

/// The number of fields above which a request is *long*. Its work would delay other calls and
/// Raft's ticks for milliseconds, so it runs on a separate thread.
const MAX_FIELDS_OF_SHORT_REQUEST: usize = 2048;

/// The length above which a key or a text weighs [`LONG_NAME_WEIGHT_FACTOR`] times its length, in
/// bytes. A valid key is shorter, even in its encoded form.
const LONG_NAME_BYTES: usize = 2 * MAX_KEY_LEN;

/// With this factor, a key can have 8 MiB. No log entry, and so no lock, has a longer one.
const LONG_NAME_WEIGHT_FACTOR: usize = 16;

/// The deepest nesting of messages. prost has the same limit.
const MAX_NESTING_DEPTH: usize = 100;

/// Returns the weight of one item of a list in `message`, in bytes.
fn item_weight(message: &str, field: &FieldDescriptorProto) -> usize {
    match (field.r#type(), field.type_name()) {
        // Stores send long lists of these small messages.
        (Type::Message, ".metapb.Peer" | ".eraftpb.Entry") => 128,
        (Type::Message, name) if name.starts_with(".pdpb.") => 256,
        (Type::Message, _) => 1024,
        // A read keeps nothing for a key except the key.
        (Type::Bytes, _) if message.ends_with("BatchGetRequest") => size_of::<Bytes>(),
        (Type::Bytes | Type::String, _) => 512,
        _ => 64,
    }
}

/// Returns true if a field of bytes with this name has a key.
fn is_key(name: &str) -> bool {
    name.contains("key") || ["primary_lock", "secondaries"].contains(&name)
}

/// A type of message, as an index into [`Schema::messages`].
#[derive(Debug, Clone, Copy)]
pub(super) struct Shape(usize);

/// A gRPC method.
#[derive(Debug, Clone, Copy)]
pub(super) struct Method {
    pub(super) request: Shape,
    /// True if the requests or the answers are a stream.
    pub(super) is_streaming: bool,
}

/// A field that has a weight, or that may contain such a field.
struct Field {
    number: u32,
    /// The weight of each occurrence, or 0 if the field is not a list.
    weight: usize,
    content: Content,
}

enum Content {
    Message(Shape),
    /// A key or a text.
    Name,
    Bytes,
    /// Numbers, of which one occurrence can hold many.
    Numbers,
}

struct Schema {
    messages: Vec<Vec<Field>>,
    /// The methods, by their paths.
    methods: HashMap<String, Method>,
    /// One command of a BatchCommands stream.
    command: Shape,
}

static SCHEMA: LazyLock<Schema> = LazyLock::new(|| {
    let set = FileDescriptorSet::decode(proto::FILE_DESCRIPTOR_SET).expect("the build encoded it");
    let mut named = Vec::new();
    for file in &set.file {
        list_messages(&format!(".{}", file.package()), &file.message_type, &mut named);
    }
    let shapes: HashMap<&str, Shape> =
        named.iter().enumerate().map(|(index, (name, _))| (&name[..], Shape(index))).collect();
    let field_of = |message: &str, field: &FieldDescriptorProto| {
        let content = match field.r#type() {
            Type::Message => Content::Message(shapes[field.type_name()]),
            Type::String => Content::Name,
            Type::Bytes if is_key(field.name()) => Content::Name,
            Type::Bytes => Content::Bytes,
            _ => Content::Numbers,
        };
        let weight = if field.label() == Label::Repeated { item_weight(message, field) } else { 0 };
        let matters = weight > 0 || matches!(content, Content::Message(_) | Content::Name);
        matters.then_some(Field { number: field.number().unsigned_abs(), weight, content })
    };
    let messages = named.iter().map(|(name, message)| {
        message.field.iter().filter_map(|field| field_of(name, field)).collect()
    });
    let mut methods = HashMap::new();
    for file in &set.file {
        for service in &file.service {
            for method in &service.method {
                let path = format!("/{}.{}/{}", file.package(), service.name(), method.name());
                let streams = method.client_streaming() || method.server_streaming();
                methods.insert(
                    path,
                    Method { request: shapes[method.input_type()], is_streaming: streams },
                );
            }
        }
    }
    let command = shapes[".tikvpb.BatchCommandsRequest.Request"];
    Schema { messages: messages.collect(), methods, command }
});

/// Adds these messages and their nested ones to `named`, with their full names.
fn list_messages<'d>(
    scope: &str,
    messages: &'d [DescriptorProto],
    named: &mut Vec<(String, &'d DescriptorProto)>,
) {
    for message in messages {
        let name = format!("{scope}.{}", message.name());
        list_messages(&name, &message.nested_type, named);
        named.push((name, message));
    }
}

/// Returns the method with this path, if our `.proto` files have it.
pub(super) fn method(path: &str) -> Option<Method> {
    SCHEMA.methods.get(path).copied()
}

/// Returns the type of one command of a BatchCommands stream.
pub(super) fn command() -> Shape {
    SCHEMA.command
}

/// The result of [`weigh`].
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Weight {
    /// The sum over all items, at most [`MAX_WEIGHT`].
    pub(super) bytes: usize,
    field_count: usize,
}

/// The reason why a walk ended early.
#[derive(Debug, PartialEq)]
enum Halt {
    Invalid,
    TooHeavy,
    TooManyFields,
}

impl Weight {
    /// Returns true if the request has more than [`MAX_FIELDS_OF_SHORT_REQUEST`] fields.
    pub(super) fn is_long(self) -> bool {
        self.field_count > MAX_FIELDS_OF_SHORT_REQUEST
    }

    fn of(shape: Shape, message: &[u8], max_fields: usize) -> Result<Weight, Halt> {
        let mut weight = Weight::default();
        weight.add(shape, message, max_fields, MAX_NESTING_DEPTH).map(|()| weight)
    }

    fn add(
        &mut self,
        shape: Shape,
        mut rest: &[u8],
        max_fields: usize,
        depth: usize,
    ) -> Result<(), Halt> {
        let depth = depth.checked_sub(1).ok_or(Halt::Invalid)?;
        let fields = &SCHEMA.messages[shape.0];
        while !rest.is_empty() {
            let (number, wire_type) = decode_key(&mut rest).map_err(|_| Halt::Invalid)?;
            let field = fields.iter().find(|field| field.number == number);
            let mut items = 1;
            if wire_type == WireType::LengthDelimited {
                let len = decode_varint(&mut rest).ok().and_then(|len| usize::try_from(len).ok());
                let content;
                (content, rest) =
                    len.and_then(|len| rest.split_at_checked(len)).ok_or(Halt::Invalid)?;
                match field.map(|field| &field.content) {
                    Some(Content::Message(inner)) => {
                        self.add(*inner, content, max_fields, depth)?;
                    }
                    // The last byte of each number is below 128.
                    Some(Content::Numbers) => items = content.iter().filter(|b| **b < 128).count(),
                    Some(Content::Name) if content.len() > LONG_NAME_BYTES => {
                        self.bytes += content.len().min(MAX_WEIGHT) * LONG_NAME_WEIGHT_FACTOR;
                    }
                    Some(Content::Name | Content::Bytes) | None => {}
                }
            } else {
                skip_field(wire_type, number, &mut rest, DecodeContext::default())
                    .map_err(|_| Halt::Invalid)?;
            }
            let weight = field.map_or(0, |field| field.weight);
            self.bytes = self.bytes.saturating_add(items.saturating_mul(weight));
            self.field_count += items.max(1);
            if self.bytes > MAX_WEIGHT {
                return Err(Halt::TooHeavy);
            }
            if self.field_count > max_fields {
                return Err(Halt::TooManyFields);
            }
        }
        Ok(())
    }
}

/// Returns the weight of an encoded message. Walks over a long one on a separate thread.
///
/// # Errors
/// ResourceExhausted if the weight is over [`MAX_WEIGHT`]. Internal if the bytes are not a message,
/// which is also tonic's status for them.
pub(super) async fn weigh(shape: Shape, message: &Bytes) -> Result<Weight, Status> {
    let mut weight = Weight::of(shape, message, MAX_FIELDS_OF_SHORT_REQUEST);
    if matches!(weight, Err(Halt::TooManyFields)) {
        let message = message.clone();
        let walk = tokio::task::spawn_blocking(move || Weight::of(shape, &message, usize::MAX));
        weight = walk.await.map_err(|error| Status::unavailable(error.to_string()))?;
    }
    weight.map_err(|halt| match halt {
        Halt::Invalid => Status::internal("the request is not a valid protobuf message"),
        Halt::TooHeavy | Halt::TooManyFields => Status::resource_exhausted(format!(
            "the request has too many items or too long keys, and would take over {MAX_WEIGHT} \
             bytes of memory: send fewer or shorter keys"
        )),
    })
}

#[cfg(test)]
mod tests {
    use proto::kvrpcpb::{Context, KvPair, Mutation, PrewriteRequest, RawGetRequest};
    use proto::{eraftpb, metapb, pdpb, raft_serverpb};

    use super::*;

    fn weight(method_name: &str, message: &[u8]) -> Result<usize, Halt> {
        let shape = method(&format!("/tikvpb.Tikv/{method_name}")).unwrap().request;
        Weight::of(shape, message, usize::MAX).map(|weight| weight.bytes)
    }

    #[test]
    fn the_limit_is_the_documented_number_of_items() {
        for (name, items) in
            [("RawBatchPut", 131_072), ("RawBatchDelete", 262_144), ("KvBatchGet", 4_194_304)]
        {
            assert_eq!(weight(name, &[0x12, 0].repeat(items)), Ok(MAX_WEIGHT), "{name}");
            assert_eq!(weight(name, &[0x12, 0].repeat(items + 1)), Err(Halt::TooHeavy), "{name}");
        }
    }

    #[test]
    fn a_key_can_have_eight_mebibytes() {
        let get = |len| RawGetRequest { key: vec![0; len].into(), ..Default::default() };
        assert_eq!(weight("RawGet", &get(LONG_NAME_BYTES).encode_to_vec()), Ok(0));
        assert_eq!(weight("RawGet", &get(8 << 20).encode_to_vec()), Ok(MAX_WEIGHT));
        assert_eq!(weight("RawGet", &get((8 << 20) + 1).encode_to_vec()), Err(Halt::TooHeavy));
    }

    #[test]
    fn a_weight_covers_the_decoded_item() {
        assert!(size_of::<KvPair>().max(size_of::<raft_serverpb::RaftMessage>()) <= 1024);
        assert!(size_of::<metapb::Peer>().max(size_of::<eraftpb::Entry>()) <= 128);
        assert!(size_of::<pdpb::PeerStat>().max(size_of::<pdpb::PeerStats>()) <= 256);
    }

    /// Compares the walk with prost, on random requests and on damaged copies of them.
    #[test]
    fn the_weight_is_that_of_the_items_that_prost_decodes() {
        let mut state = 1_u64;
        let mut draw = |below: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            usize::try_from(state >> 33).unwrap() % below
        };
        let mut damaged_but_valid = 0;
        for _ in 0..5_000 {
            let resolved_locks = (0..draw(5)).map(|_| 1 << draw(64)).collect();
            let mutation = Mutation { key: vec![0x12; draw(200)].into(), ..Default::default() };
            let mut bytes = PrewriteRequest {
                context: Some(Context { resolved_locks, ..Default::default() }),
                mutations: vec![mutation; draw(4)],
                secondaries: vec![Bytes::new(); draw(4)],
                pessimistic_actions: vec![1; draw(4)],
                ..Default::default()
            }
            .encode_to_vec();
            let damages = draw(3);
            for _ in 0..damages {
                let at = draw(bytes.len());
                bytes[at] = draw(256).to_le_bytes()[0];
            }
            let found = weight("KvPrewrite", &bytes);
            let Ok(request) = PrewriteRequest::decode(&bytes[..]) else { continue };
            let context = request.context.unwrap_or_default();
            let numbers = context.resolved_locks.len()
                + context.committed_locks.len()
                + request.pessimistic_actions.len();
            let messages = request.mutations.len() + request.for_update_ts_constraints.len();
            let expected = 1024 * messages + 512 * request.secondaries.len() + 64 * numbers;
            assert_eq!(found, Ok(expected), "{bytes:?}");
            damaged_but_valid += damages.min(1);
        }
        assert!(damaged_but_valid > 500, "{damaged_but_valid}");
    }
}
