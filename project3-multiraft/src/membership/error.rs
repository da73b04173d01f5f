//! The errors of changes and transfers, grouped by who must act.
//!
//! | who acts | variants |
//! |---|---|
//! | the caller: ask another node | [`Error::HandsOver`], `Error::Raft(NoLeader)` |
//! | the caller: try again later | [`Error::ChangePending`], [`Error::InJoint`], [`Error::CannotLead`], `Error::Raft(Refused)` |
//! | the author of the request: it can never succeed | [`Error::BadChange`] |
//! | the driver: stop this node | `Error::Raft(Storage)` |

/// A result with this module's [`Error`].
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The reason why a change or a transfer was refused. All errors except a failed storage are
/// definite: nothing was appended or sent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The core refused the request, or its storage failed.
    #[error(transparent)]
    Raft(#[from] raftcore::Error),

    /// An earlier change may be in the log but not applied, or this leader has not applied an entry
    /// of its own term. Try again when `applied` has reached `pending`.
    #[error(
        "a change may be under way: everything up to {pending} must be applied, but the applied index is {applied}"
    )]
    ChangePending {
        /// An index at or after the last change in the log.
        pending: u64,
        /// The last index that is applied here.
        applied: u64,
    },

    /// The group is in a joint configuration, which it must leave before the next change.
    #[error("the group has two halves, and must leave the old one before the next change")]
    InJoint,

    /// This leader cannot safely make the change itself, so it hands over first. Send the request
    /// to the new leader.
    #[error("this leader cannot give up its vote before it has handed over to {to}")]
    HandsOver {
        /// The node that takes over.
        to: u64,
    },

    /// No group can make this change. Deterministic: every replica returns the same error.
    #[error("bad change: {0}")]
    BadChange(&'static str),

    /// This node cannot take over leadership, either now or at all.
    #[error("node {id} cannot take over: {why}")]
    CannotLead { id: u64, why: &'static str },
}

impl Error {
    /// Returns true if the request certainly had no effect.
    pub fn is_definite(&self) -> bool {
        match self {
            Error::Raft(error) => error.is_definite(),
            _ => true,
        }
    }
}
