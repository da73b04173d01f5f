//! The errors of project 1, grouped by who must act.
//!
//! | who acts | variants |
//! |---|---|
//! | the client, elsewhere | [`Error::Region`] |
//! | the client, with another request | [`Error::UnknownCf`], [`Error::KeyTooLarge`], [`Error::ValueTooLarge`], [`Error::AnswerTooLarge`], [`Error::Refused`] |
//! | the operator | [`Error::NotADirectory`], [`Error::Unusable`], [`Error::InUse`], [`Error::CannotListen`], [`Error::OtherData`], [`Error::NewerFormat`], [`Error::Corrupt`], [`Error::Io`] |
//!
//! Two properties matter more to a caller than the text. A *definite* error means that the
//! operation did not happen ([`Error::is_definite`]). A *deterministic* error would be the same on
//! every replica ([`Error::is_deterministic`]). The error contract in the book
//! (`docs/src/errors.md`) has a row for each case.

use std::path::PathBuf;

use proto::errorpb;

/// A `Result` with this crate's [`Error`].
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// An error of project 1, or of any other [`Storage`](crate::Storage) implementation.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// The request went to the wrong region or store. The response's `region_error` has the
    /// details. The client refreshes its region cache and tries again.
    #[error("region error: {}", .0.message)]
    Region(Box<errorpb::Error>),

    /// The column family does not exist. There are three: `default` (also the empty name), `lock`
    /// and `write`.
    #[error("unknown column family {0:?}: there are \"default\", \"lock\" and \"write\"")]
    UnknownCf(String),

    /// The key is too long.
    #[error("the key has {len} bytes, the limit is {limit}: use a shorter key")]
    KeyTooLarge {
        /// Length of the key in bytes.
        len: usize,
        /// The limit in bytes.
        limit: usize,
    },

    /// The value is too long.
    #[error("the value has {len} bytes, the limit is {limit}: split it over several keys")]
    ValueTooLarge {
        /// Length of the value in bytes.
        len: usize,
        /// The limit in bytes.
        limit: usize,
    },

    /// The answer would be too large, and nothing was returned.
    #[error("the answer is over {limit} bytes: ask for fewer keys at a time")]
    AnswerTooLarge {
        /// The limit in bytes.
        limit: usize,
    },

    /// The request is invalid for another reason, which the text names.
    #[error("{0}")]
    Refused(String),

    /// The path of the data directory exists but is not a directory.
    #[error("{} is not a directory: give --data a directory, it is created if missing", .0.display())]
    NotADirectory(PathBuf),

    /// The data directory, or the database in it, cannot be opened, created or written.
    #[error("{} cannot be used ({what}): make it writable, or give --data another directory", .path.display())]
    Unusable {
        /// The directory or the file.
        path: PathBuf,
        /// The message of the operating system.
        what: String,
    },

    /// Another process has the database open.
    #[error("{} is in use by another process: stop it, or give --data another directory", .0.display())]
    InUse(PathBuf),

    /// The data directory belongs to another kind of server.
    #[error(
        "{} holds the data of a {holds}, and this is a {wanted}: give --data another directory",
        .path.display()
    )]
    OtherData {
        path: PathBuf,
        /// The kind of data found in the directory.
        holds: String,
        /// The kind of data that this server needs.
        wanted: &'static str,
    },

    /// The data directory was written by a newer release.
    #[error(
        "{} was written by format {found}, this program reads formats up to {newest}: use a newer release",
        .path.display()
    )]
    NewerFormat {
        path: PathBuf,
        /// The directory's format.
        found: u32,
        /// The newest format that this program reads.
        newest: u32,
    },

    /// The server cannot listen on the given address.
    #[error(
        "cannot listen on {addr} ({why}): give {flag} an address of this machine with a free port, or port 0 to have one picked"
    )]
    CannotListen {
        /// The command-line option that set the address.
        flag: &'static str,
        /// The address as given by the user.
        addr: String,
        why: String,
    },

    /// The database's content is damaged, or its file is missing from a directory that was in use
    /// before.
    #[error(
        "the database {file} is corrupt ({what}): restore it from a copy of the whole data directory"
    )]
    Corrupt {
        /// The file, or `in memory`.
        file: String,
        /// The damage that was found.
        what: String,
    },

    /// An input/output operation failed. A write that returns this error may still have happened.
    #[error("input/output error while trying to {doing}: {what}")]
    Io {
        /// The operation that failed.
        doing: &'static str,
        /// The message of the operating system or of the database.
        what: String,
    },
}

impl Error {
    /// Returns true if the operation certainly did not happen, so that the caller can safely repeat
    /// it. A failed commit is *indefinite*: its bytes may have reached the disk.
    pub fn is_definite(&self) -> bool {
        !matches!(self, Error::Io { .. } | Error::Corrupt { .. })
    }

    /// Returns true if the same request fails in the same way on every replica. The cause is then
    /// the request and not this machine.
    pub fn is_deterministic(&self) -> bool {
        matches!(
            self,
            Error::UnknownCf(_)
                | Error::KeyTooLarge { .. }
                | Error::ValueTooLarge { .. }
                | Error::AnswerTooLarge { .. }
                | Error::Refused(_)
        )
    }
}
