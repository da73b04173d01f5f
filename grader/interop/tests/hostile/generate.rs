//! Generates random and damaged calls that are close enough to valid ones to reach the stores.

use std::time::Duration;

use interop::pd::Pd;
use interop::server::Server;
use prost_reflect::prost::Message as _;
use prost_reflect::{
    Cardinality, DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, MethodDescriptor, Value,
};
use proto::kvrpcpb::Context;
use proto::metapb::Region;
use proto::pdpb::RequestHeader;
use tokio::time::{sleep, timeout};
use tonic::codegen::Bytes;

use super::Noise;
use super::grpc::message;

/// The time limit for a call. No server holds a call for that long.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// A key that honest clients write. No hostile message names it.
pub const GUARD: &str = "guard";

/// The facts about a cluster that any client can learn.
pub struct Known {
    methods: Vec<MethodDescriptor>,
    pub pd_addr: String,
    pub stores: Vec<String>,
    header: RequestHeader,
    /// The correct contexts of requests, one per region, as of the last `look`.
    pub contexts: Vec<Context>,
    pub now: u64,
}

impl Known {
    pub async fn learn(server: &Server, methods: Vec<MethodDescriptor>) -> Known {
        let pd = Pd::connect(&server.pd_addr).await;
        let stores = async {
            loop {
                let stores = pd.stores().await.expect("PD answers");
                if stores.len() == 3 {
                    break stores.into_iter().map(|store| store.address).collect();
                }
                sleep(Duration::from_millis(100)).await;
            }
        };
        let stores = timeout(TIMEOUT, stores).await.expect("three stores");
        let pd_addr = server.pd_addr.clone();
        Known { methods, pd_addr, stores, header: pd.header, contexts: Vec::new(), now: 0 }
    }

    /// Updates the regions and the time.
    pub async fn look(&mut self) {
        let pd = Pd::connect(&self.pd_addr).await;
        self.contexts.clear();
        let mut from = Vec::new();
        for _ in 0..10 {
            let Some(found) = pd.region(&from).await else { break };
            let Some(Region { id, end_key, region_epoch, .. }) = found.region else { break };
            self.contexts.push(Context {
                region_id: id,
                region_epoch,
                peer: found.leader,
                ..Default::default()
            });
            if end_key.is_empty() {
                break;
            }
            from = end_key.to_vec();
        }
        let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap();
        self.now = u64::try_from(now.as_millis()).expect("this age") << 18;
    }
}

/// Generates hostile messages.
pub struct CallGenerator<'k> {
    pub noise: Noise,
    pub known: &'k Known,
}

impl CallGenerator<'_> {
    fn number(&mut self) -> u64 {
        match self.noise.draw(12) {
            0 => 0,
            1 => 1,
            2 => u64::MAX,
            3 => u64::MAX - 1,
            4 => 1 << 63,
            5 => self.known.now,
            6 => self.known.now - ((self.noise.draw(10_000) as u64) << 18),
            7 => self.known.now + ((self.noise.draw(10_000) as u64) << 18),
            8 => 1 << self.noise.draw(64),
            _ => self.noise.draw(10) as u64,
        }
    }

    fn bytes(&mut self) -> Vec<u8> {
        match self.noise.draw(12) {
            0 => Vec::new(),
            1 => vec![0xff; 8],
            2 => vec![0xff; 20],
            3 => {
                let len = self.noise.draw(60);
                self.noise.bytes(len)
            }
            4 => vec![b'z'; self.noise.draw(10_000)],
            // A region boundary, or nearly one.
            5 => {
                [&[b'm' + self.noise.draw(3).to_le_bytes()[0]; 8][..], b"\xff\0\0\0\0\0\0\0\0\xf7"]
                    .concat()
            }
            _ => vec![b'h' + self.noise.draw(16).to_le_bytes()[0]],
        }
    }

    fn one(&mut self, field: &FieldDescriptor, depth: u32) -> Value {
        let number = self.number();
        let low = u32::try_from(number & u64::from(u32::MAX)).expect("32 bits");
        match field.kind() {
            Kind::Bool => Value::Bool(number & 1 == 1),
            Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => Value::I32(low.cast_signed()),
            Kind::Uint32 | Kind::Fixed32 => Value::U32(low),
            Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => Value::I64(number.cast_signed()),
            Kind::Uint64 | Kind::Fixed64 => Value::U64(number),
            Kind::Float => Value::F32(f32::from_bits(low)),
            Kind::Double => Value::F64(f64::from_bits(number)),
            Kind::String => {
                let words = ["", "default", "write", "lock", "colour", "127.0.0.1:1", "DEFAULT"];
                Value::String(words[self.noise.draw(words.len())].into())
            }
            Kind::Bytes => Value::Bytes(self.bytes().into()),
            Kind::Enum(_) => Value::EnumNumber(i32::try_from(self.noise.draw(20)).expect("small")),
            Kind::Message(message) => Value::Message(self.message(&message, depth + 1)),
        }
    }

    fn message(&mut self, of: &MessageDescriptor, depth: u32) -> DynamicMessage {
        let mut made = DynamicMessage::new(of.clone());
        let right = self.noise.draw(8) > 0;
        match of.full_name() {
            "kvrpcpb.Context" if right && !self.known.contexts.is_empty() => {
                let at = self.noise.draw(self.known.contexts.len());
                made.transcode_from(&self.known.contexts[at]).expect("it is one");
                return made;
            }
            "pdpb.RequestHeader" if right => {
                made.transcode_from(&self.known.header).expect("it is one");
                return made;
            }
            _ => {}
        }
        for field in of.fields() {
            let deep = depth > 4 && matches!(field.kind(), Kind::Message(_));
            if deep || field.is_map() || self.noise.draw(4) == 0 {
                continue;
            }
            let value = if field.cardinality() == Cardinality::Repeated {
                let count = self.noise.draw(4);
                Value::List((0..count).map(|_| self.one(&field, depth)).collect())
            } else {
                self.one(&field, depth)
            };
            made.set_field(&field, value);
        }
        made
    }

    /// Returns an encoded message, which is damaged half of the time.
    fn payload(&mut self, of: &MessageDescriptor) -> Vec<u8> {
        let mut bytes = self.message(of, 0).encode_to_vec();
        match self.noise.draw(6) {
            0 => {
                for _ in 0..=self.noise.draw(4) {
                    let at = self.noise.draw(bytes.len().max(1));
                    if let Some(byte) = bytes.get_mut(at) {
                        *byte ^= 1 << self.noise.draw(8);
                    }
                }
            }
            1 => {
                let len = self.noise.draw(bytes.len() + 1);
                bytes.truncate(len);
            }
            2 => {
                let (at, len) = (self.noise.draw(bytes.len() + 1), self.noise.draw(20));
                let more = self.noise.bytes(len);
                bytes.splice(at..at, more);
            }
            _ => {}
        }
        // A message that names the guard key by chance may change it. Send an empty one instead.
        let named = |window: &[u8]| window == GUARD.as_bytes();
        if bytes.windows(GUARD.len()).any(named) { Vec::new() } else { bytes }
    }

    /// Returns a hostile call: the index of the server (0 is PD), the path, the metadata, and a
    /// body with one or more messages. If `introduced` is true, the cluster id in the metadata is
    /// correct, as if a member had sent the call.
    pub fn case(&mut self, introduced: bool) -> (usize, String, Vec<(&'static str, u64)>, Bytes) {
        let method = self.known.methods[self.noise.draw(self.known.methods.len())].clone();
        let to_pd = !method.full_name().starts_with("tikvpb.");
        let at = if to_pd { 0 } else { 1 + self.noise.draw(self.known.stores.len()) };
        let count = if method.is_client_streaming() { 1 + self.noise.draw(3) } else { 1 };
        let mut body = Vec::new();
        for _ in 0..count {
            let bytes = self.payload(&method.input());
            let declared = if self.noise.draw(50) == 0 {
                u32::try_from(self.number() & 0xffff_ffff).expect("32 bits")
            } else {
                u32::try_from(bytes.len()).expect("it is small")
            };
            let flag = u8::from(self.noise.draw(50) == 0);
            body.extend(message(flag, declared, &bytes));
        }
        let cluster = if introduced { self.known.header.cluster_id } else { 42 };
        let metadata = match self.noise.draw(8) {
            0 => Vec::new(),
            1 => vec![("multiraft-store", 1)],
            _ => vec![("multiraft-store", 1), ("multiraft-cluster", cluster)],
        };
        let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
        (at, path, metadata, body.into())
    }
}
