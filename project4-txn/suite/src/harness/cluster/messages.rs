//! The messages between stores, the timestamp oracle, and *entry nodes*, which run the
//! coordinators. They carry encoded `kvrpcpb` messages, and add what gRPC would provide: the
//! method's name and the number of the request.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use sim::history::Bytes;

/// The node id of the timestamp oracle. Project 3's scheduler is a separate node, and stores speak
/// to it as before.
pub const ORACLE: u64 = 1_001;

/// A request from an entry node to a store.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ToStore {
    /// The number of the request.
    pub id: u64,
    /// The name of the RPC.
    pub method: String,
    /// The encoded request.
    pub bytes: ByteBuf,
}

/// A store's answer to an entry node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FromStore {
    /// The number of the request.
    pub id: u64,
    /// The name of the RPC.
    pub method: String,
    /// The encoded response. `None` stands for a gRPC error status, which leaves open whether the
    /// request took effect.
    pub response: Option<ByteBuf>,
}

/// A request from an entry node or a store to the timestamp oracle.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum ToOracle {
    /// Asks for a timestamp. Contains the number of the request.
    Timestamp(u64),
    /// Asks for the region that contains a position, and for its leader.
    Region(u64, Vec<u8>),
    /// Asks for the safe point of the garbage collection.
    SafePoint,
}

/// An answer from the timestamp oracle.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum FromOracle {
    /// The number of the request, and the timestamp.
    Timestamp(u64, u64),
    /// The encoded `metapb.Region` and its leader, a `metapb.Peer`, or `None` if they are unknown.
    Region(u64, Option<(ByteBuf, ByteBuf)>),
    /// The safe point. Versions that no read at or after this timestamp can see may be removed.
    SafePoint(u64),
}

/// The outcome of a transaction, as an entry node reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TxnReport {
    /// The transaction has committed. Contains the value of each step's key after that step.
    Committed(Vec<Option<Bytes>>),
    /// The transaction has not committed, and never will. Contains the reason.
    Aborted(String),
    /// It is unknown whether the transaction has committed. Contains the reason.
    Unknown(String),
}

/// Encodes a message.
pub fn encode(message: &impl Serialize) -> ByteBuf {
    postcard::to_vec(message).unwrap_or_default().into()
}

/// Decodes a message, or returns `None` if the bytes are not one.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    postcard::from_bytes(bytes).ok()
}
