//! Errors, grouped by who must act.
//!
//!  | who acts | variants |
//!  |---|---|
//!  | the caller, at another node | [`Error::NoLeader`], [`Error::NotAMember`] |
//!  | the caller, later | [`Error::ProposalDropped`], [`Error::ReadDropped`], [`Error::Refused`] |
//!  | no one: the message had no effect | [`Error::LocalMessage`], [`Error::UnknownPeer`] |
//!  | no one: the message had no effect | [`Error::Malformed`], [`Error::Conflict`] |
//!  | the operator who configured the node | [`Error::Config`] |
//!  | the driver: stop this node | [`Error::Storage`] |

use proto::eraftpb::MessageType;

/// The result type of this crate.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The reason why a node refused or failed a request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// There is no known leader to forward the proposal or the read to. Retry when there is one.
    #[error("there is no leader in term {term}")]
    NoLeader {
        /// The term of the node that was asked.
        term: u64,
    },

    /// This leader is no longer in its own configuration and accepts no proposals, because it may
    /// step down before they are committed. Retry at another node.
    #[error("this leader is no longer a member of its group")]
    NotAMember,

    /// Too many uncommitted bytes are waiting on this leader. Nothing was appended; retry later.
    #[error("{waiting} uncommitted bytes are waiting, and the limit is {limit}: retry later")]
    ProposalDropped {
        /// Bytes of data that are waiting.
        waiting: u64,
        /// The limit, `Config::max_uncommitted_size`.
        limit: u64,
    },

    /// The leader cannot serve a read yet: it has not committed an entry of its own term, or too
    /// many reads are waiting. Retry later.
    #[error("the read cannot be served yet: {0}")]
    ReadDropped(&'static str),

    /// *Seam.* The driver of this core accepts no proposals for a while, for the given reason.
    /// Nothing was appended; retry later.
    #[error("the leader accepts no proposals now: {0}")]
    Refused(&'static str),

    /// Messages of this kind are local: an application sends them to its own node, never over a
    /// network.
    #[error("a {0:?} is a local message and is refused from the network")]
    LocalMessage(MessageType),

    /// An answer from a node that is not a member of the group. It is ignored.
    #[error("node {0} is not a member of the group, so its answer is ignored")]
    UnknownPeer(u64),

    /// A message that no correct node sends.
    #[error("malformed message: {0}")]
    Malformed(&'static str),

    /// A leader tried to replace an entry that is committed here. Either the leader or this node's
    /// disk is broken: this never happens between correct nodes
    /// (paper, figure 3: Leader Completeness).
    #[error(
        "the sender tried to replace entry {index}, but entries up to {committed} are committed"
    )]
    Conflict {
        /// The first entry that would be replaced.
        index: u64,
        /// The commit index.
        committed: u64,
    },

    /// The configuration is invalid.
    #[error("bad configuration: {0}")]
    Config(String),

    /// The storage failed, possibly in the middle of an operation. Drop this node and create a new
    /// one from the durable state.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl Error {
    /// Returns true if the request certainly had no effect, so that it can safely be retried. After
    /// a storage failure, the effect is unknown.
    pub fn is_definite(&self) -> bool {
        !matches!(self, Error::Storage(_))
    }
}

/// The errors of a [`Storage`](crate::Storage).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StorageError {
    /// The requested entries were compacted and exist only in a snapshot. This is not damage: the
    /// node sends the snapshot instead.
    #[error("the entry is compacted")]
    Compacted,

    /// The requested entries are not in the log.
    #[error("the entry is not in the log")]
    Unavailable,

    /// A snapshot is being created; retry later. This is not damage.
    #[error("the snapshot is not ready yet")]
    SnapshotTemporarilyUnavailable,

    /// The storage is damaged, or an operation on it failed.
    #[error("the log storage failed: {0}")]
    Other(String),
}
