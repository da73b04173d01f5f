//! The state of the game, in the form that the page draws and the exam's questions read.
//!
//! The page shows one timeline for each [`Key`], with its records and its lock, and one card for
//! each [`Client`]. After `t1 put x cat` and `t1 prewrite`, the key x has no records and this lock:
//!
//! ```json
//! { "at": 10, "kind": "put", "word": "cat", "owner": "t1", "primary": "x", "expired": false }
//! ```
//!
//! To add a field, declare it here and fill it in `draw.rs`. The test below then asks you to
//! update `grader/viewer/play/types/transactions.d.ts`, against which the page is checked.
//! `grader/viewer/play/timeline.js` draws the picture, and also the exams' figures of a timeline,
//! which have fewer fields.

use serde::{Deserialize, Serialize};
use story::Offer;
use txn_suite::harness::rows::Ts;

/// The picture of transactions on one store.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "TxnPicture"))]
pub struct Picture {
    /// Tells the page which board to draw.
    pub game: Game,
    /// The sentences about the last move.
    pub caption: Vec<String>,
    /// The moves that belong to no client.
    pub moves: Vec<Offer>,
    /// The first keys, in their order.
    pub keys: Vec<Key>,
    /// The number of keys that are left out.
    pub more_keys: usize,
    /// The clients, in the order of the script's first line.
    pub clients: Vec<Client>,
    /// The last reads of the drawn keys, also those of transactions that have ended.
    pub reads: Vec<Reading>,
    /// The last move, if it has touched a key.
    pub request: Option<Request>,
}

/// A read of one key, alone or as a part of a scan.
#[derive(Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Reading {
    /// The name of the reader.
    pub client: String,
    /// The key as text.
    pub key: String,
    /// The start timestamp of the reader's transaction.
    pub at: Ts,
}

/// What a client's move has done in the store.
#[derive(Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "TxnRequest"))]
pub struct Request {
    /// The name of the client.
    pub client: String,
    /// Decides the direction and the colour of the arrows.
    pub kind: RequestKind,
    /// At least one.
    pub places: Vec<Place>,
}

/// The effect of a request on its places.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(test, derive(ts_rs::TS))]
pub enum RequestKind {
    /// The client has learnt what is there.
    Read,
    /// The client has put them there.
    Write,
    /// They have stopped the client.
    Refused,
}

/// A place on the timeline of a key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Place {
    /// The key as text.
    pub key: String,
    /// The kind of thing that is there.
    pub spot: Spot,
    /// The timestamp at which that thing is drawn.
    pub at: Ts,
}

/// The things on the timeline of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(test, derive(ts_rs::TS))]
pub enum Spot {
    /// The point at which a snapshot meets the key.
    Snapshot,
    /// A version, or another record.
    Record,
    /// The key's lock.
    Lock,
}

/// The tag of this game's pictures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(test, derive(ts_rs::TS))]
pub enum Game {
    /// The game of transactions on one store.
    Transactions,
}

/// A key that the store has, or that a client is about to write.
#[derive(Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Key {
    /// The key as text.
    pub name: String,
    /// The newest records of the column family `write`. The oldest of them comes first.
    pub records: Vec<Version>,
    /// The lock, while a transaction holds one.
    pub lock: Option<Lock>,
}

/// A record of a key, or the write that a lock announces.
#[derive(Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Version {
    /// The commit timestamp of a record. A rollback and a lock have their start here.
    pub at: Ts,
    /// The effect on the key.
    pub kind: VersionKind,
    /// The value of a put, or a word for another kind.
    pub word: String,
    /// The client that wrote it. The values from `data` lines have none.
    pub owner: Option<String>,
}

/// The effect of a version on its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(test, derive(ts_rs::TS))]
pub enum VersionKind {
    /// The key gets a value.
    Put,
    /// The key loses its value.
    Delete,
    /// The transaction can never write this key.
    Rollback,
    /// Counts as a write, but keeps the value.
    Lock,
}

/// A write that is prewritten, and neither committed nor rolled back.
#[derive(Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Lock {
    /// The write that a commit would record.
    #[serde(flatten)]
    pub version: Version,
    /// The key that decides the transaction.
    pub primary: String,
    /// True if the time to live has run out.
    pub expired: bool,
}

/// A client with its current or last transaction.
#[derive(Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Client {
    /// The first word of its moves.
    pub name: String,
    /// How far its transaction has come.
    pub state: State,
    /// The start timestamp, or 0 until it is taken.
    pub start: Ts,
    /// The commit timestamp, or 0 until it is taken.
    pub commit: Ts,
    /// Its last reads, and then its writes: `read x=1`, `to write: x=2`.
    pub deeds: Vec<String>,
    /// The last reads of its earlier transactions, on which it may still act.
    pub earlier: Vec<String>,
    /// The first word of the last answer, if the store has refused that request.
    pub refusal: Option<String>,
    /// True if a wrong answer of the store has harmed it.
    pub wronged: bool,
    /// The moves that its card offers.
    pub moves: Vec<Offer>,
}

/// How far a client's transaction has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(test, derive(ts_rs::TS))]
pub enum State {
    /// It has no start timestamp yet.
    Idle,
    /// It has begun, and has not committed its primary.
    Running,
    /// It is decided, but has not committed all its keys.
    #[serde(rename = "primary committed")]
    PrimaryCommitted,
    /// It has committed all its keys.
    Committed,
    /// It has given up, and removed its locks.
    #[serde(rename = "rolled back")]
    RolledBack,
    /// The client has stopped for good.
    Dead,
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_page_has_the_types_of_the_picture() {
        story::typescript::check::<super::Picture>("transactions");
    }
}
