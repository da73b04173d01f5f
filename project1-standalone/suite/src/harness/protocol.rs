//! The messages between the judge and a standalone store.
//!
//! Long byte strings are marked as bytes (`serde_bytes`), because a disk image crosses the pipe at
//! each restart. Without the mark, serde would encode it as a list of a million numbers.

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use sim::disk::DiskOp;
use sim::seam::Protocol;

/// The protocol of stage 1.
pub struct Standalone;

impl Protocol for Standalone {
    type Input = Input;
    type Effect = Effect;

    fn describe(input: &Input) -> String {
        super::describe::input(input)
    }
}

/// The storage under the handlers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Backend {
    /// The student's `StandaloneStorage`, on an engine on the simulated disk.
    Standalone,
    /// The given `MemStorage`.
    Memory,
}

/// A column family, or a name that no column family has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Cf {
    /// The column family `default`.
    Default,
    /// The column family `lock`.
    Lock,
    /// The column family `write`.
    Write,
    /// A column family that the engine does not have.
    Unknown,
}

/// The column families that exist.
pub const CFS: [Cf; 3] = [Cf::Default, Cf::Lock, Cf::Write];

/// One change in a batch, with engine keys.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Change {
    /// Sets a key.
    Put(Cf, Vec<u8>, #[serde(with = "serde_bytes")] Vec<u8>),
    /// Removes a key.
    Delete(Cf, Vec<u8>),
    /// Removes all keys from the first one (included) to the second one (excluded).
    DeleteRange(Cf, Vec<u8>, Vec<u8>),
}

/// One move of a cursor.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Move {
    /// Calls `advance()`.
    Advance,
    /// Calls `seek(key)`.
    Seek(Vec<u8>),
}

/// An injected fault of the storage under the handlers. It applies once, to the next call.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum Fault {
    /// Another replica leads the region: the storage returns `region_error.not_leader`.
    NotLeader,
    /// The disk fails, and the outcome of the operation is unknown.
    Disk,
}

/// An input from the judge to the store.
#[derive(Debug, Serialize, Deserialize)]
pub enum Input {
    /// Starts the store on a disk with this content. An empty disk is a new one.
    Open {
        /// The storage under the handlers.
        backend: Backend,
        /// The content of the disk. [`Backend::Memory`] ignores it.
        #[serde(with = "serde_bytes")]
        disk: Vec<u8>,
    },
    /// Sets the clock, in seconds.
    SetClock(u64),
    /// Sets the storage's term. From now on, the storage refuses writes that were computed in
    /// another term.
    SetTerm(u64),
    /// Makes the storage serve only this region. It refuses requests whose context has another one.
    Serve(u64),
    /// Makes the next call of the storage fail.
    Fail(Fault),
    /// Calls `Storage::write`.
    Write(Vec<Change>),
    /// Calls `Storage::reader`, and keeps the reader under this number.
    OpenReader(u32),
    /// Calls `get_cf` of a kept reader.
    Get {
        /// The reader's number.
        reader: u32,
        /// The column family.
        cf: Cf,
        /// The engine key.
        key: Vec<u8>,
    },
    /// Calls `iter_cf` of a kept reader, and then moves the cursor.
    Walk {
        /// The reader's number.
        reader: u32,
        /// The column family.
        cf: Cf,
        /// The first key of the range.
        start: Vec<u8>,
        /// The end of the range, which is excluded.
        end: Vec<u8>,
        /// True to walk from the end to the start.
        reverse: bool,
        /// The moves of the cursor.
        moves: Vec<Move>,
    },
    /// Starts several raw calls together. Whenever a call reaches the storage, the seed decides
    /// which call runs next.
    Calls {
        /// The seed for the order.
        seed: u64,
        /// For each call the name of the RPC and the encoded request.
        calls: Vec<(String, ByteBuf)>,
    },
}

/// An error of the storage as plain values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorageError {
    pub text: String,
    /// The result of `Error::is_definite`.
    pub definite: bool,
}

/// The pair at the cursor's position, or `None` if the move returned false.
pub type Pair = Option<(Vec<u8>, Vec<u8>)>;

/// An effect: the store's reaction to an input.
#[derive(Debug, Serialize, Deserialize)]
pub enum Effect {
    /// An operation on the store's disk. It happened before the effects that follow in the list.
    Disk(DiskOp),
    /// The result of an [`Input`] that returns no data.
    Done(Result<(), StorageError>),
    /// The result of [`Input::Get`].
    Value(Result<Option<ByteBuf>, StorageError>),
    /// The pairs of a walk, one for each move.
    Walked(Result<Vec<Pair>, StorageError>),
    /// The answer to the call with this index in the list. `Err` has the text of a gRPC status.
    Answer(u32, Result<ByteBuf, StorageError>),
    /// The number of calls that never completed.
    Stuck(u32),
}
