//! The messages between the judge and a store with transactions.
//!
//! The store's handlers run on an executor whose choices follow from a seed. After each input, they
//! run until all of them have finished or wait. A handler that waits for a lock or a timestamp
//! continues when a later input provides it. So calls are numbered, and an answer can arrive with a
//! later input than its call.

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use sim::disk::DiskOp;
use sim::seam::Protocol;

/// The protocol of stages 4A to 4C.
pub struct Txn;

impl Protocol for Txn {
    type Input = Input;
    type Effect = Effect;

    fn describe(input: &Input) -> String {
        super::world::call(input)
    }
}

/// The storage under the handlers. With either one, other tasks may run before and after each step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Backend {
    /// An engine on the simulated disk.
    Disk,
    /// A map in memory.
    Memory,
}

/// A column family.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Cf {
    Default,
    Lock,
    Write,
}

/// The column families.
pub const CFS: [Cf; 3] = [Cf::Default, Cf::Lock, Cf::Write];

/// One change of a batch, in engine keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Set a key.
    Put(Cf, Vec<u8>, #[serde(with = "serde_bytes")] Vec<u8>),
    /// Remove a key.
    Delete(Cf, Vec<u8>),
    /// Remove all keys from the first (inclusive) to the second (exclusive).
    DeleteRange(Cf, Vec<u8>, Vec<u8>),
}

/// A fault of the storage under the handlers. It affects the next call once.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum Fault {
    /// Another store leads the region: `region_error.not_leader`.
    NotLeader,
    /// The next *write* succeeds, but is reported as a disk failure.
    WriteWithoutAnswer,
    /// The next *write* is lost, and is reported as a disk failure.
    WriteLost,
}

/// A step of `MvccTxn`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Step {
    /// `put_lock`, with the lock of these bytes.
    PutLock(Vec<u8>, ByteBuf),
    Unlock(Vec<u8>),
    PutValue(Vec<u8>, ByteBuf),
    DeleteValue(Vec<u8>),
    /// `put_write` at a commit timestamp, with the record of these bytes.
    PutWrite(Vec<u8>, u64, ByteBuf),
}

/// A question about a key, asked through `MvccReader`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// `load_lock`
    Lock,
    /// `seek_write` at a timestamp.
    SeekWrite(u64),
    /// `seek_change` at a timestamp.
    SeekChange(u64),
    /// `get_value` at a timestamp.
    Value(u64),
    /// `find_record` of a transaction.
    Record(u64),
    NewestCommit,
}

impl Question {
    /// Returns the hole that answers the question.
    pub(crate) fn hole(self) -> &'static str {
        match self {
            Question::Lock | Question::SeekWrite(_) => "4A.seek_write",
            Question::SeekChange(_) | Question::Value(_) => "4A.get_value",
            Question::Record(_) | Question::NewestCommit => "4A.find_record",
        }
    }
}

/// The answer to a [`Question`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fact {
    /// Nothing was found.
    Nothing,
    /// The bytes of a lock or a value.
    Bytes(ByteBuf),
    /// The commit timestamp of a record, and the record's bytes.
    Write(u64, ByteBuf),
    /// The transaction was rolled back.
    RolledBack,
}

/// An input to the store.
#[derive(Debug, Serialize, Deserialize)]
pub enum Input {
    /// Start the store.
    Open {
        /// The storage under the handlers.
        backend: Backend,
        /// The bytes of the disk; empty for a new disk. [`Backend::Memory`] ignores them.
        #[serde(with = "serde_bytes")]
        disk: Vec<u8>,
        /// Decides the order of concurrent handlers from now on.
        seed: u64,
    },
    /// Sets the storage's term. It refuses writes that were computed in another term.
    SetTerm(u64),
    /// Make the next call of the storage fail.
    Fail(Fault),
    /// Advance the clock by this many milliseconds.
    Pass(u64),
    /// This store has become the leader of a region, so its `max_ts` is out of date.
    Unsync {
        region: u64,
        /// The number of the leadership.
        leadership: u64,
    },
    /// The timestamp oracle has handed out a timestamp since the leadership began.
    ///
    /// If the storage has a term, the store acts as a replica of this region from now on. It
    /// accepts only the [context of the region](crate::harness::world::region_context), and checks
    /// each secondary key of an async commit as if it had a region of its own.
    Sync {
        region: u64,
        /// The number of the leadership.
        leadership: u64,
        ts: u64,
    },
    /// Write these changes directly to the storage, without the handlers.
    Load(Vec<Change>),
    /// Return all transactional data.
    Look,
    /// Encode this key and a version of it, then decode the version's key.
    Key(Vec<u8>, u64),
    /// Return the changes that the transaction with this start timestamp writes for these steps.
    Steps(u64, Vec<Step>),
    /// Answer these questions about a key, all through one reader.
    Ask(Vec<u8>, Vec<Question>),
    /// Start these calls at the same instant. Each has a number, an RPC name and an encoded
    /// request.
    Calls(Vec<(u64, String, ByteBuf)>),
    /// Return the number of storage reads since the last `Count`.
    Count,
}

/// An error, as plain values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trouble {
    pub text: String,
    /// The result of `Error::is_definite`.
    pub definite: bool,
}

/// An effect that the store reports.
#[derive(Debug, Serialize, Deserialize)]
pub enum Effect {
    /// The store did this to its disk before the effects that follow in the list.
    Disk(DiskOp),
    /// The result of an [`Input`] that returns no data.
    Done(Result<(), Trouble>),
    /// All transactional data, ordered by column family and key.
    Rows(Vec<(Cf, Vec<u8>, ByteBuf)>),
    /// The engine key of the lock, that of the version, and the result of decoding the latter.
    Key(Vec<u8>, Vec<u8>, Result<(Vec<u8>, u64), Trouble>),
    /// The changes that the steps write.
    Changes(Vec<Change>),
    /// The answers, in the order of the questions.
    Facts(Vec<Result<Fact, Trouble>>),
    /// The answer to the call with this number. `Err` has the text of a gRPC status.
    Answer(u64, Result<ByteBuf, Trouble>),
    /// The number of calls that wait.
    Waiting(u32),
    /// The number of storage reads: gets and cursor moves.
    Operations(u64),
}
