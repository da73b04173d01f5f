//! Commit and rollback records: the column family `write`.

use std::fmt;

use super::SHORT_VALUE_MAX;
use super::codec::{Parser, put_var};
use super::lock::LockKind;
use crate::{Error, Result, TimeStamp};

/// The kind of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteKind {
    /// The commit of a value.
    Put,
    /// The commit of a deletion.
    Delete,
    /// The commit of a transaction that locked the key and did not change it. Readers skip this
    /// record.
    Lock,
    /// The rollback of a transaction, at its own `start_ts`. Readers skip this record. A late
    /// prewrite of the transaction finds it and fails.
    Rollback,
}

impl WriteKind {
    fn letter(self) -> u8 {
        match self {
            WriteKind::Put => b'P',
            WriteKind::Delete => b'D',
            WriteKind::Lock => b'L',
            WriteKind::Rollback => b'R',
        }
    }

    fn of_letter(letter: u8) -> Option<Self> {
        [WriteKind::Put, WriteKind::Delete, WriteKind::Lock, WriteKind::Rollback]
            .into_iter()
            .find(|kind| kind.letter() == letter)
    }

    /// Returns the kind of record that a lock becomes at commit. `None` for a pessimistic lock,
    /// which has nothing to commit.
    pub fn of_lock(kind: LockKind) -> Option<Self> {
        match kind {
            LockKind::Put => Some(WriteKind::Put),
            LockKind::Delete => Some(WriteKind::Delete),
            LockKind::Lock => Some(WriteKind::Lock),
            LockKind::Pessimistic => None,
        }
    }
}

/// TiKV's mark for a rollback that must not be collapsed.
const PROTECTED_ROLLBACK_MARK: &[u8] = b"p";

/// A record in `write`. Its engine key contains the `commit_ts`, which for a rollback equals the
/// `start_ts`.
#[derive(Clone, PartialEq, Eq)]
pub struct Write {
    /// The kind of the record.
    pub kind: WriteKind,
    /// The start timestamp of the transaction. A long value is in `default` under this timestamp.
    pub start_ts: TimeStamp,
    /// The value, if it is short.
    pub short_value: Option<Vec<u8>>,
    /// Another transaction was rolled back on this key, and its `start_ts` equals the `commit_ts`
    /// of this record.
    pub has_overlapped_rollback: bool,
}

impl Write {
    /// Creates a record without an overlapped rollback.
    pub fn new(kind: WriteKind, start_ts: TimeStamp, short_value: Option<Vec<u8>>) -> Self {
        Write { kind, start_ts, short_value, has_overlapped_rollback: false }
    }

    /// Creates the record of a rollback. The rollback of a primary is *protected*, because it
    /// decides the whole transaction. TiKV removes unprotected records when it writes a later
    /// rollback. We keep all records and write the mark only for compatibility.
    pub fn rollback(start_ts: TimeStamp, protected: bool) -> Self {
        Write::new(
            WriteKind::Rollback,
            start_ts,
            protected.then(|| PROTECTED_ROLLBACK_MARK.to_vec()),
        )
    }

    /// Returns true if this is a protected rollback.
    pub fn is_protected(&self) -> bool {
        self.kind == WriteKind::Rollback
            && self.short_value.as_deref() == Some(PROTECTED_ROLLBACK_MARK)
    }

    /// Encodes the record as TiKV does.
    #[track_caller]
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut out = vec![self.kind.letter()];
        put_var(&mut out, self.start_ts.get());
        if let Some(value) = &self.short_value {
            debug_assert!(value.len() <= SHORT_VALUE_MAX, "a long value is in `default`");
            out.extend([b'v', u8::try_from(value.len()).unwrap_or(u8::MAX)]);
            out.extend_from_slice(value);
        }
        if self.has_overlapped_rollback {
            out.push(b'R');
        }
        out
    }

    /// Decodes a record.
    ///
    /// # Errors
    /// `Corrupt`, for bytes that [`Write::to_bytes`] cannot produce.
    pub fn parse(bytes: &[u8]) -> Result<Self> {
        let mut parser = Parser(bytes);
        let kind = WriteKind::of_letter(parser.byte()?)
            .ok_or_else(|| Error::corrupt("a commit record of an unknown kind"))?;
        let mut write = Write::new(kind, parser.var()?.into(), None);
        while !parser.is_empty() {
            match parser.byte()? {
                b'v' => {
                    let len = usize::from(parser.byte()?);
                    write.short_value = Some(parser.take(len)?.to_vec());
                }
                b'R' => write.has_overlapped_rollback = true,
                letter => {
                    return Err(Error::corrupt(format!(
                        "a commit record with an unknown field {letter:#x}"
                    )));
                }
            }
        }
        Ok(write)
    }
}

impl fmt::Debug for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}({})", self.kind, self.start_ts)?;
        match &self.short_value {
            _ if self.is_protected() => f.write_str(" protected")?,
            Some(value) => write!(f, " value={}", value.escape_ascii())?,
            None => {}
        }
        if self.has_overlapped_rollback {
            f.write_str(" +rollback")?;
        }
        Ok(())
    }
}
