//! The messages between the judge and the transaction client.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use sim::seam::Protocol;

/// The protocol of stage 4D's parts.
pub struct Coordinator;

impl Protocol for Coordinator {
    type Input = Input;
    type Effect = Effect;

    fn describe(input: &Input) -> String {
        super::narrator::call(&input.what)
    }
}

/// A user key.
pub type Key = Vec<u8>;

/// The settings of a client. Times are in milliseconds.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Settings {
    /// The time to live of a lock.
    pub lock_ttl: u64,
    /// True if the client tries to commit in one phase.
    pub one_pc: bool,
    /// The number of times that a request is sent.
    pub tries: u32,
    /// The first pause between two tries, and the longest one.
    pub pauses: (u64, u64),
}

/// An input to the client, with its time.
#[derive(Debug, Serialize, Deserialize)]
pub struct Input {
    /// The client's clock, in milliseconds.
    pub now: u64,
    pub what: What,
}

/// The kinds of inputs.
#[derive(Debug, Serialize, Deserialize)]
pub enum What {
    /// Creates a new client.
    Open(Settings),
    /// Calls `begin`.
    Begin,
    /// Calls `get` with these keys.
    Get(Vec<Key>),
    /// Calls `put`.
    Put(Key, Vec<u8>),
    /// Calls `delete`.
    Delete(Key),
    /// Calls `commit`.
    Commit,
    /// The answer to [`Effect::AskTimestamp`]: its number, and the timestamp.
    Timestamp(u64, u64),
    /// The answer to [`Effect::AskRegion`]: its number, the encoded `metapb.Region` and its leader,
    /// a `metapb.Peer`.
    Region(u64, ByteBuf, ByteBuf),
    /// A store's answer to [`Effect::Send`]: its number, the name of the RPC and the encoded
    /// response.
    Response(u64, String, ByteBuf),
    /// The request with this number will get no answer.
    Nothing(u64),
    /// Calls `tick`, because time has passed.
    Tick,
}

/// The result of a call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The transaction has begun. Contains its start timestamp.
    Began(u64),
    /// The value of each key, or `None` if it is absent.
    Read(BTreeMap<Key, Option<Vec<u8>>>),
    /// The transaction has committed. Contains its commit timestamp.
    Committed(u64),
    /// The transaction has not committed, and never will. Contains the reason.
    Aborted(String),
    /// It is unknown whether the transaction has committed. Contains the reason.
    Unknown(String),
    /// The call has failed. Contains the reason.
    Failed(String),
}

/// An effect that the client reports.
#[derive(Debug, Serialize, Deserialize)]
pub enum Effect {
    /// The client asks for a timestamp. Contains the number of the request.
    AskTimestamp(u64),
    /// The client asks for the region that contains a position. Contains the number of the request.
    AskRegion(u64, Vec<u8>),
    /// The client sends a request: its number, the store, the name of the RPC and the encoded
    /// request.
    Send(u64, u64, String, ByteBuf),
    /// The current call has finished.
    Done(Outcome),
    /// The time at which the client needs a tick. This is the last effect of every input.
    WakesAt(Option<u64>),
}
