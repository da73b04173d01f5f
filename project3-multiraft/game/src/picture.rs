//! The state of the cluster, in the form that the page draws.
//!
//! The picture is a table with a column for each [`Region`] and a row for each [`Store`]. Each of
//! its fields is a [`Peer`]. Every part carries the moves that concern it, so the page knows no
//! rule of the game.
//!
//! To add a field, add it here and fill it in `board.rs`. Then run this file's test with
//! `UPDATE_BOOK=1`, which writes the page's types.

use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};
use sim::play::Cell;
use story::Offer;

/// The picture of a cluster.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "ClusterPicture"))]
pub struct Picture {
    #[cfg_attr(test, ts(inline))]
    pub game: Tag,
    /// The sentences about the last move. `story::replay` fills them in.
    pub caption: Vec<String>,
    /// The virtual time since the start.
    pub millis: u64,
    /// In the order of their keys.
    pub regions: Vec<Region>,
    /// The stores that have joined, from s1.
    pub stores: Vec<Store>,
    pub plans: Vec<Plan>,
    /// Why the scheduler has made plans of its own in the last move. They may have ended.
    pub reasons: Vec<String>,
    /// The last move, if it was a `put` or a `get`.
    pub request: Option<Request>,
    /// True if the last move split or moved a region, changed a leader, answered the client or
    /// broke a rule.
    pub matters: bool,
    /// The moves that concern the whole cluster.
    pub moves: Vec<Offer>,
    /// The next move of a cluster that plays by itself.
    pub next: Option<String>,
}

/// Tells the page which game a picture belongs to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub enum Tag {
    #[default]
    Cluster,
}

/// A region, as the peer with the newest epoch knows it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Region {
    pub id: u64,
    /// The first key. It is empty in the first region. `fig+` lies just after `fig`.
    pub start: String,
    /// The key after the last one. It is empty in the last region.
    pub end: String,
    #[cfg_attr(test, ts(type = "[confVer: number, version: number]"))]
    pub epoch: Epoch,
    /// The number of its keys that the client has written.
    pub keys: usize,
    /// The keys that one of its copies lacks, or that have different values in two copies.
    pub differing: Vec<String>,
    /// One for each store, also where the region has no peer.
    pub peers: Vec<Peer>,
    /// The entry of the client's map for the region's first key.
    pub known: Option<Known>,
    pub moves: Vec<Offer>,
}

/// The two counters of a region's changes. In JSON, they are the pair `[conf_ver, version]`.
///
/// A newer epoch is greater. The version counts first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "(u64, u64)", into = "(u64, u64)")]
pub struct Epoch {
    /// Grows with each split.
    pub version: u64,
    /// Grows with each change of the members.
    pub conf_ver: u64,
}

impl From<(u64, u64)> for Epoch {
    fn from((conf_ver, version): (u64, u64)) -> Self {
        Epoch { version, conf_ver }
    }
}

impl From<Epoch> for (u64, u64) {
    fn from(epoch: Epoch) -> Self {
        (epoch.conf_ver, epoch.version)
    }
}

/// What one store has of one region.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "camelCase")]
pub struct Peer {
    pub role: Role,
    /// The peer's own epoch, if it has data.
    #[cfg_attr(test, ts(type = "[confVer: number, version: number] | null"))]
    pub epoch: Option<Epoch>,
    /// True if another peer has a newer epoch.
    pub is_old: bool,
    /// The store that has sent a snapshot which this peer still needs.
    pub snapshot_from: Option<u64>,
    /// The keys of the region that are in the store's engine, in order.
    pub keys: Vec<String>,
    /// The keys that this copy should have at its place in the log, and lacks.
    pub missing: Vec<String>,
    /// This store's value for each of the [`Region::differing`] keys that it has.
    pub values: Vec<(String, String)>,
    /// Another region whose copy on this store covers keys of this one. If both have data, that
    /// breaks a rule. Otherwise, the store has only not heard of a split.
    pub covered_by: Option<u64>,
    /// The end of the log, if the peer exists.
    #[cfg_attr(test, ts(type = "import('./play').Cell[] | null"))]
    pub log: Option<Vec<Cell>>,
    pub moves: Vec<Offer>,
}

/// The part that a store plays in a region.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "PeerRole"))]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Leader,
    Follower,
    Learner,
    /// It asks for votes or for pre-votes.
    Candidate,
    /// The peer exists, but waits for its first snapshot.
    Empty,
    /// The peer's store is down.
    Down,
    /// The store is a member, but has not created its peer yet.
    Missing,
    /// The store has destroyed its peer.
    Tombstone,
    /// The store has nothing to do with the region.
    #[default]
    None,
}

/// An entry of the client's map.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "camelCase")]
pub struct Known {
    /// The region that the client would name.
    pub id: u64,
    pub version: u64,
    /// The store that the client takes for the leader.
    pub store: u64,
    /// True if the region, its version or its leader is another one by now.
    pub is_old: bool,
}

/// A request of the client.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "ClusterRequest"))]
#[serde(rename_all = "camelCase")]
pub struct Request {
    pub key: String,
    /// A read has none.
    pub value: Option<String>,
    /// The word that `expect` takes.
    pub answer: String,
    /// True if the answer misses a write that was acknowledged.
    pub is_harmful: bool,
    /// The first attempt that has failed, and the one with a result. Each may be absent.
    pub attempts: Vec<Attempt>,
    /// The [`Region::known`] of each region before the request.
    pub earlier_map: Vec<Option<Known>>,
}

/// One way of a request to a store.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "ClusterAttempt"))]
pub struct Attempt {
    pub store: u64,
    /// The region that the client has named.
    pub region: u64,
    pub fate: Fate,
}

/// The end of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "AttemptFate"))]
#[serde(rename_all = "lowercase")]
pub enum Fate {
    Served,
    /// The store has served it, although the named region does not have the key.
    Misplaced,
    Refused,
    /// The store is down, or has given no result in time.
    Unanswered,
}

/// A store that has joined the cluster.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Store {
    pub id: u64,
    /// Empty for a healthy store.
    pub states: Vec<StoreState>,
    pub moves: Vec<Offer>,
}

/// A fault that the player has given to a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub enum StoreState {
    #[serde(rename = "down")]
    Down,
    /// It reaches neither the other stores nor the scheduler.
    #[serde(rename = "cut off")]
    CutOff,
    /// The messages of other stores wait in front of it.
    #[serde(rename = "held")]
    Held,
    /// Only their snapshots wait.
    #[serde(rename = "snapshots held")]
    SnapshotsHeld,
}

/// The steps that the scheduler takes for one region.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Plan {
    /// It is 0 for a split that the real scheduler knows only by its key.
    pub region: u64,
    /// The reason, in the scheduler's own words.
    pub why: String,
    /// The reason as a sentence. The player's orders have none.
    pub reason: Option<String>,
    pub steps: Vec<String>,
    /// The place of the current step, from 0.
    pub at: usize,
}

impl Plan {
    /// The `region` of a plan that has none.
    pub(crate) const NO_REGION: u64 = 0;
}

/// For example, `v3 c1`.
impl Display for Epoch {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "v{} c{}", self.version, self.conf_ver)
    }
}

/// A terminal shows the word that the page gets.
impl Display for Role {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// A terminal shows the words that the page gets.
impl Display for StoreState {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_page_has_the_same_types() {
        story::typescript::check::<super::Picture>("cluster");
    }
}
