//! Reads of a range at a timestamp.

use proto::kvrpcpb::{KvPair, ScanRequest, ScanResponse};
use standalone::engine::Direction;
use standalone::keys::KeyRange;

use super::answer::AnswerLen;
use super::errors;
use crate::Result;
use crate::mvcc::{Found, MvccReader, Reading, Scanner, WriteKind, key};

/// Returns the engine range of a scan and its direction. In a reverse scan, `start_key` is the
/// *upper* bound (excluded; empty means no bound), and `end_key` is the lower bound (included).
pub fn scan_range(request: &ScanRequest) -> (KeyRange, Direction) {
    if request.reverse {
        (key::range(&request.end_key, &request.start_key), Direction::Reverse)
    } else {
        (key::range(&request.start_key, &request.end_key), Direction::Forward)
    }
}

/// Returns the keys in the range of [`scan_range`] that have a value, in order, and at most `limit`
/// of them. For a locked key, the response has a pair with an error, which counts towards the
/// limit. If the client knows that the owner of the lock is committed ([`Reading::committed`]), the
/// value is in the lock.
///
/// With a `sample_step` of n, the response has only every n-th of these keys.
///
/// # Errors
/// Errors of the storage, and `AnswerTooLarge` above 64 MiB.
pub fn scan(reader: MvccReader, request: &ScanRequest, reading: Reading) -> Result<ScanResponse> {
    let (range, direction) = scan_range(request);
    let committed = reading.committed.clone();
    let mut scanner = Scanner::new(reader, reading, range, direction)?;
    let (mut response, mut len, mut met) = (ScanResponse::default(), AnswerLen::default(), 0);
    while response.pairs.len() < request.limit as usize {
        let Some((key, found)) = scanner.step()? else { break };
        let found = match found {
            Found::Locked(lock) => match lock.committed_version(&committed) {
                Some(write) if write.kind == WriteKind::Put => Found::Value(write),
                // The key is deleted in this snapshot.
                Some(_) => continue,
                None => Found::Locked(lock),
            },
            found @ Found::Value(_) => found,
        };
        met += 1;
        if request.sample_step > 0 && (met - 1) % request.sample_step != 0 {
            continue;
        }
        // A pair has room for every kind of error, so it is large. Fill it in place.
        response.pairs.push(KvPair::default());
        let pair = response.pairs.last_mut().expect("it was just added");
        match found {
            Found::Locked(lock) => pair.error = Some(errors::locked(&key, &lock)),
            Found::Value(_) if request.key_only => {}
            Found::Value(write) => pair.value = scanner.load_value(&key, write)?.into(),
        }
        pair.key = key.into();
        len.add(pair)?;
    }
    Ok(response)
}
