//! The messages between stores and the simulated scheduler. They hold encoded `pdpb` messages. They
//! also contain the information that gRPC would add: the method, and the request that an answer
//! belongs to.

use serde::{Deserialize, Serialize};

/// The scheduler's address in a world. No store has this id.
pub const SCHEDULER: u64 = 1_000;

/// A message from a store to the scheduler.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum ToScheduler {
    /// An encoded `RegionHeartbeatRequest`.
    Region(Vec<u8>),
    /// An encoded `AskBatchSplitRequest`.
    AskSplit(Vec<u8>),
    /// An encoded `ReportBatchSplitRequest`.
    ReportSplit(Vec<u8>),
}

/// A message from the scheduler to a store.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum FromScheduler {
    /// An encoded `RegionHeartbeatResponse` with an order.
    Operator(Vec<u8>),
    /// The ids for a split.
    SplitIds {
        /// The region of the request, an encoded `metapb.Region`.
        asked: Vec<u8>,
        /// An encoded `AskBatchSplitResponse`.
        ids: Vec<u8>,
    },
}

impl ToScheduler {
    /// Encodes the message.
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).unwrap_or_default()
    }

    /// Decodes a message.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }
}

impl FromScheduler {
    /// Encodes the message.
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).unwrap_or_default()
    }

    /// Decodes a message.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }
}
