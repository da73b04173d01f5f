//! The errors of this crate, grouped by who must act.
//!
//! A [`Refusal`] is an answer to a client: this peer cannot or must not serve the request. An
//! [`Error`] is a failure of this store. The store stops, and its operator reads the text.

use proto::errorpb;

/// A `Result` with this crate's [`Error`].
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// A failure after which the store must stop. It must not acknowledge any more requests. Drop the
/// store, and open a new one from the durable data.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// One of the two databases failed.
    #[error(transparent)]
    Engine(standalone::Error),

    /// The consensus core failed, usually because it could not read its log.
    #[error(transparent)]
    Raft(#[from] raftcore::Error),

    /// The data on the disk cannot be the result of a crash: a file was lost, replaced or damaged.
    #[error(
        "the store is corrupt ({0}): it must not come back under its id, neither empty nor from an older copy, \
         because it has forgotten votes and entries. The other stores go on without it"
    )]
    Corrupt(String),

    /// The disk belongs to another store.
    #[error(
        "this disk belongs to store {found} and was opened as store {wanted}: check --id and --data"
    )]
    WrongStore {
        /// The id of the disk's store.
        found: u64,
        /// The id of the store that opened the disk.
        wanted: u64,
    },

    /// The configuration is invalid.
    #[error("bad configuration: {0}")]
    Config(String),

    /// The system refused a resource, such as a thread or a runtime.
    #[error("cannot {doing}: {what}")]
    System {
        /// The operation that failed.
        doing: &'static str,
        /// The message of the system.
        what: String,
    },
}

impl From<standalone::Error> for Error {
    /// Changes the advice for a corrupt file. A single database can be restored from a copy, but a
    /// member of a group cannot; see [`Error::Corrupt`].
    fn from(error: standalone::Error) -> Self {
        match error {
            standalone::Error::Corrupt { file, what } => Error::Corrupt(format!("{file}: {what}")),
            other => Error::Engine(other),
        }
    }
}

/// The reason why a request was not served, for the client.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum Refusal {
    /// The request went to the wrong place, or came at the wrong time. The error tells the client
    /// where to go. [Definite](Refusal::is_definite).
    #[error("{}", .0.message)]
    Region(Box<errorpb::Error>),

    /// The request is invalid, and every replica would refuse it. Definite.
    #[error("{0}")]
    Invalid(String),

    /// Too many requests wait, or the leader is not ready: retry in a moment. Definite. Clients
    /// never see this refusal, because the server holds the request and retries it.
    #[error("not now: {0}")]
    Later(String),

    /// The outcome is unknown: the request may have happened, or may still happen. Indefinite.
    #[error("the outcome of the request is unknown: {0}")]
    Unknown(String),
}

impl Refusal {
    /// Returns true if the request has not happened and never will.
    pub fn is_definite(&self) -> bool {
        !matches!(self, Refusal::Unknown(_))
    }
}

impl From<Refusal> for standalone::Error {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Region(error) => standalone::Error::Region(error),
            Refusal::Invalid(text) => standalone::Error::Refused(text),
            Refusal::Later(what) | Refusal::Unknown(what) => {
                standalone::Error::Io { doing: "replicate a request", what }
            }
        }
    }
}
