//! The errors of transactional calls.

use proto::kvrpcpb::KeyError;

/// The result type of this crate.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// An error of a transactional call.
///
/// A key error is definite: nothing was written. It means that another transaction is in the way,
/// or that this one is already decided. It goes into the response, and the client library decides
/// what to do. For storage errors, see [`standalone::Error`].
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// The state of a key prevents the operation. Goes into the response's `error` or `errors`.
    #[error("key error: {0:?}")]
    Key(Box<KeyError>),

    /// An error of the storage: a wrong region, a failed disk, damaged data.
    #[error(transparent)]
    Storage(#[from] standalone::Error),
}

impl From<KeyError> for Error {
    fn from(error: KeyError) -> Self {
        Error::Key(Box::new(error))
    }
}

impl Error {
    /// Reports bytes in the database that this crate cannot have written.
    pub(crate) fn corrupt(what: impl Into<String>) -> Self {
        let file = "of this store".into();
        Error::Storage(standalone::Error::Corrupt { file, what: what.into() })
    }
}
