//! The operations of clients and their results. The linearizability checker uses no other evidence.
//!
//! A [`History`] has one [`Operation`] for each *attempt*. A client that retries after an unclear
//! answer has made two attempts, and each may take effect. An attempt ends in one of three ways:
//!
//! - It **returned** a result at some time. Then it took effect exactly once, between its call and
//!   its return.
//! - It **never happened**, because of a definite error such as "not leader" or "stale command". It
//!   had no effect. If a client ever reads its value, the store's answer was false.
//! - It stays **open** because of a timeout, a lost connection or an indefinite status. It may take
//!   effect at any time after its call, or never.
//!
//! Keys and values are bytes, and are shown as text if possible. The operations are those of the
//! raw API and two more. `Append` shows duplicates better than any other operation. [`Op::Txn`] is
//! a whole transaction, which [`isolation`](crate::isolation) checks.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::cluster::protocol::{Micros, NodeId};
use crate::failure::show;

pub use sim_base::notation::{at, plain};

/// A key or a value.
pub type Bytes = Vec<u8>;

/// The reason in [`End::NeverHappened`] if the request never reached its store. So no store has
/// made a promise about the attempt.
pub const UNSENT: &str = "the store is down";

/// An operation of a client.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    /// Reads a key.
    Get(Bytes),
    /// Sets a key.
    Put(Bytes, Bytes),
    /// Removes a key.
    Delete(Bytes),
    /// Sets a key if it has the expected value, or if it is absent (`None`).
    Cas {
        key: Bytes,
        /// The expected value.
        expected: Option<Bytes>,
        /// The new value.
        new: Bytes,
    },
    /// Appends to the value of a key. An absent value counts as empty.
    Append(Bytes, Bytes),
    /// Reads the pairs of `[start, end)` in key order, at most `limit`. An empty `end` means no
    /// upper bound.
    Scan {
        /// The first key.
        start: Bytes,
        /// The first key after the range.
        end: Bytes,
        /// The largest number of pairs.
        limit: u32,
    },
    /// Executes all steps atomically.
    Txn(Vec<Micro>),
}

/// A step of a transaction.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Micro {
    /// Reads a key.
    Read(Bytes),
    /// Reads a list ([`elements`]), and writes it with one more element. Each element is appended
    /// only once.
    Append(Bytes, Bytes),
    /// Reads a decimal number, and writes the sum. An absent number counts as 0.
    Add(Bytes, i64),
}

/// The separator between the elements of a list.
const COMMA: u8 = b',';

/// Returns the elements of a list that [`Micro::Append`] has written.
pub fn elements(list: &[u8]) -> Vec<&[u8]> {
    if list.is_empty() { Vec::new() } else { list.split(|byte| *byte == COMMA).collect() }
}

impl Micro {
    /// The step's key.
    pub fn key(&self) -> &[u8] {
        match self {
            Micro::Read(key) | Micro::Append(key, _) | Micro::Add(key, _) => key,
        }
    }

    /// Returns the value that the step writes if it has read `found`, or `None` if it only reads.
    pub fn write(&self, found: Option<&[u8]>) -> Option<Bytes> {
        let found = found.unwrap_or_default();
        match self {
            Micro::Read(_) => None,
            Micro::Append(_, element) if found.is_empty() => Some(element.clone()),
            Micro::Append(_, element) => Some([found, &[COMMA], element].concat()),
            Micro::Add(_, amount) => Some((number(found) + amount).to_string().into_bytes()),
        }
    }
}

/// Parses a number that [`Micro::Add`] has written. Returns 0 for other values.
pub fn number(value: &[u8]) -> i64 {
    std::str::from_utf8(value).ok().and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// The result that a client gets.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum OpResult {
    /// The value of a key, or `None` if it is absent.
    Value(Option<Bytes>),
    /// The put, delete or append succeeded.
    Written,
    /// The result of a compare-and-swap.
    Swapped {
        /// True if the new value was written.
        swapped: bool,
        /// The previous value.
        previous: Option<Bytes>,
    },
    /// The result of a scan.
    Pairs(Vec<(Bytes, Bytes)>),
    /// The result of a committed transaction: the value of each step's key after that step.
    Txn(Vec<Option<Bytes>>),
}

/// The end of an attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    /// The attempt returned this result at this time.
    Returned(Micros, OpResult),
    /// It is unknown whether the attempt took effect.
    Open,
    /// The attempt certainly had no effect. Contains the time of the answer and the reason.
    NeverHappened(Micros, String),
}

/// One attempt of a client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// The index in the history.
    pub id: usize,
    pub client: u64,
    /// The store that the client asked.
    pub node: NodeId,
    pub op: Op,
    /// The time of the call.
    pub invoked: Micros,
    /// How the attempt ended.
    pub end: End,
}

/// All attempts of all clients, in the order of their calls.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    ops: Vec<Operation>,
}

impl History {
    /// Records a call. The attempt is open until its end is recorded.
    pub fn begin(&mut self, client: u64, node: NodeId, op: Op, at: Micros) -> usize {
        let id = self.ops.len();
        self.ops.push(Operation { id, client, node, op, invoked: at, end: End::Open });
        id
    }

    /// Records that the attempt returned a result.
    pub fn returned(&mut self, id: usize, at: Micros, result: OpResult) {
        self.ops[id].end = End::Returned(at, result);
    }

    /// Records that the attempt certainly had no effect.
    pub fn never_happened(&mut self, id: usize, at: Micros, why: impl Into<String>) {
        self.ops[id].end = End::NeverHappened(at, why.into());
    }

    /// Returns all attempts.
    pub fn ops(&self) -> &[Operation] {
        &self.ops
    }
}

impl Op {
    /// The key, if the operation has exactly one.
    pub fn key(&self) -> Option<&[u8]> {
        match self {
            Op::Get(key)
            | Op::Put(key, _)
            | Op::Delete(key)
            | Op::Cas { key, .. }
            | Op::Append(key, _) => Some(key),
            Op::Scan { .. } | Op::Txn(_) => None,
        }
    }

    /// Returns true if the operation changes nothing.
    pub fn is_read(&self) -> bool {
        match self {
            Op::Get(_) | Op::Scan { .. } => true,
            Op::Txn(steps) => steps.iter().all(|step| matches!(step, Micro::Read(_))),
            _ => false,
        }
    }
}

/// Returns `x=1`, or `x not found`.
pub fn pair(key: &[u8], value: Option<&[u8]>) -> String {
    match value {
        Some(value) => format!("{}={}", plain(key), plain(value)),
        None => format!("{} not found", plain(key)),
    }
}

/// Formats the start or the end of a region. An encoded short key is shown as `enc("k")`.
pub fn boundary(bytes: &[u8]) -> String {
    match bytes {
        [group @ .., marker @ 0xf7..=0xfe] if group.len() == 8 => {
            format!("enc({})", show(&group[..usize::from(marker - 0xf7)]))
        }
        _ => show(bytes),
    }
}

impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Op::Get(key) => write!(f, "get {}", plain(key)),
            Op::Put(key, value) => write!(f, "put {}", pair(key, Some(value))),
            Op::Delete(key) => write!(f, "delete {}", plain(key)),
            Op::Cas { key, expected, new } => {
                let expected = expected.as_deref().map_or("absent".into(), plain);
                write!(f, "cas {} {expected} -> {}", plain(key), plain(new))
            }
            Op::Append(key, value) => write!(f, "append {} += {}", plain(key), plain(value)),
            Op::Scan { start, end, limit } => {
                write!(f, "scan [{}, {}) limit {limit}", plain(start), plain(end))
            }
            Op::Txn(steps) => {
                let steps: Vec<String> = steps.iter().map(Micro::to_string).collect();
                write!(f, "transaction ({})", steps.join("; "))
            }
        }
    }
}

impl fmt::Display for Micro {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Micro::Read(key) => write!(f, "read {}", plain(key)),
            Micro::Append(key, element) => write!(f, "append {} += {}", plain(key), plain(element)),
            Micro::Add(key, amount) => write!(f, "add {} += {amount}", plain(key)),
        }
    }
}

impl fmt::Display for OpResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OpResult::Value(Some(value)) => f.write_str(&plain(value)),
            OpResult::Value(None) => f.write_str("not found"),
            OpResult::Written => f.write_str("ok"),
            OpResult::Swapped { swapped: true, .. } => f.write_str("swapped"),
            OpResult::Swapped { swapped: false, previous } => {
                let previous = previous.as_deref().map_or("absent".into(), plain);
                write!(f, "not swapped, it is {previous}")
            }
            OpResult::Pairs(pairs) => {
                let pairs: Vec<String> = pairs.iter().map(|(k, v)| pair(k, Some(v))).collect();
                write!(f, "[{}]", pairs.join(", "))
            }
            OpResult::Txn(values) => {
                let value = |v: &Option<Bytes>| v.as_deref().map_or("not found".into(), plain);
                let values: Vec<String> = values.iter().map(value).collect();
                write!(f, "committed ({})", values.join("; "))
            }
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "client {}: {} at {}", self.client, self.op, at(self.invoked))?;
        match &self.end {
            End::Returned(time, result) => {
                write!(f, ", answered by n{} with {result} at {}", self.node, at(*time))
            }
            End::Open => write!(f, ", never answered by n{}", self.node),
            End::NeverHappened(time, why) => {
                write!(f, ", refused by n{} at {} ({why})", self.node, at(*time))
            }
        }
    }
}
