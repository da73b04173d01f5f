//! Reads of single keys at a timestamp.

use proto::kvrpcpb::{BatchGetResponse, GetResponse, KvPair};

use super::answer::AnswerLen;
use super::errors;
use crate::mvcc::{MvccReader, Reading, WriteKind};
use crate::{Result, TimeStamp};

/// Returns the value of `key` at the read's timestamp.
///
/// For an absent or deleted key, `not_found` is set. An empty value is not absent.
/// A lock can block the read even if the key has no value.
///
/// # Errors
/// `locked`, if a lock [blocks](crate::mvcc::Lock::blocks) the read.
pub fn get(reader: &MvccReader, key: &[u8], reading: &Reading) -> Result<GetResponse> {
    // BEGIN SOLUTION 4B.get
    // Percolator 2.2: the lock comes first, even on a key without a value. Its owner may be
    // committed at its primary, and the records alone would then show half of that transaction.
    if let Some(lock) = reader.load_lock(key)?
        && lock.blocks(reading)
    {
        return Err(errors::locked(key, &lock).into());
    }
    let value = reader.get_value(key, reading.ts)?;
    Ok(GetResponse {
        not_found: value.is_none(),
        value: value.unwrap_or_default().into(),
        ..Default::default()
    })
    // END SOLUTION
}

/// Returns the value of a single key, as [`read`] does. At [`TimeStamp::MAX`], it also ignores a
/// lock whose primary is `key` itself.
///
/// Such a read asks for the newest committed version. The transaction is not committed as long as
/// its primary is locked, unless it uses async commit. A read of several keys cannot do this: it
/// could see the transaction on one key and miss it on another.
///
/// # Errors
/// The errors of [`get`].
pub fn point_get(reader: &MvccReader, key: &[u8], reading: &Reading) -> Result<GetResponse> {
    if reading.ts == TimeStamp::MAX
        && let Some(lock) = reader.load_lock(key)?
        && lock.primary == key
        && !lock.use_async_commit
    {
        let mut passing = reading.clone();
        passing.bypass.push(lock.start_ts);
        return get(reader, key, &passing);
    }
    read(reader, key, reading)
}

/// Returns the value of `key`, as [`get`] does. If the client knows that the owner of a blocking
/// lock is committed ([`Reading::committed`]), the value is in the lock.
///
/// # Errors
/// The errors of [`get`].
pub fn read(reader: &MvccReader, key: &[u8], reading: &Reading) -> Result<GetResponse> {
    if reading.committed.is_empty() {
        return get(reader, key, reading);
    }
    let lock = reader.load_lock(key)?.filter(|lock| lock.blocks(reading));
    match lock.and_then(|lock| lock.committed_version(&reading.committed)) {
        Some(write) if write.kind == WriteKind::Put => {
            let value = reader.load_value(key, write)?.into();
            Ok(GetResponse { value, ..Default::default() })
        }
        Some(_) => Ok(GetResponse { not_found: true, ..Default::default() }),
        None => get(reader, key, reading),
    }
}

/// Returns the values of `keys`. Absent keys are left out. For a locked key, the response has a
/// pair with an error. The other keys are not affected.
///
/// # Errors
/// Errors of the storage, and `AnswerTooLarge` above 64 MiB.
pub fn batch_get(
    reader: &MvccReader,
    keys: impl IntoIterator<Item = impl AsRef<[u8]>>,
    reading: &Reading,
) -> Result<BatchGetResponse> {
    let (mut response, mut len) = (BatchGetResponse::default(), AnswerLen::default());
    for key in keys {
        let key = key.as_ref();
        let pair = match read(reader, key, reading) {
            Ok(got) if got.not_found => continue,
            Ok(got) => KvPair { key: key.to_vec().into(), value: got.value, ..Default::default() },
            Err(crate::Error::Key(error)) => {
                KvPair { key: key.to_vec().into(), error: Some(*error), ..Default::default() }
            }
            Err(error) => return Err(error),
        };
        len.add(&pair)?;
        response.pairs.push(pair);
    }
    Ok(response)
}
