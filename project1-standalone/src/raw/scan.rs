//! Raw scans of one range, or of several ranges at once.

#[cfg(feature = "server")]
mod large_reads;

use proto::kvrpcpb::{
    KvPair, RawBatchScanRequest, RawBatchScanResponse, RawScanRequest, RawScanResponse,
};

use super::{MAX_ANSWER_LEN, RawApi, context, value};
use crate::engine::{CfName, Direction, parse_cf};
use crate::keys::{self, KeyRange};
use crate::storage::StorageReader;
use crate::{Error, Result, Storage};

/// A scan with its bounds in ascending order.
struct Scan {
    cf: CfName,
    range: KeyRange,
    direction: Direction,
    limit: u32,
    key_only: bool,
}

/// Returns the engine range of a scan's bounds. In a forward scan, `start` is the lower bound
/// (included) and `end` the upper one (excluded). In a reverse scan, `start` is the *upper* bound
/// (excluded; empty means no bound), and `end` the lower one (included).
fn bounds(start: &[u8], end: &[u8], reverse: bool) -> (KeyRange, Direction) {
    if reverse {
        (keys::raw_range(end, start), Direction::Reverse)
    } else {
        (keys::raw_range(start, end), Direction::Forward)
    }
}

impl<S: Storage> RawApi<S> {
    /// Returns at most `limit` pairs of a range, in the scan's direction.
    ///
    /// # Errors
    /// If the column family is unknown, the client gets a single pair with an `error`, because this
    /// response has no other field for it. If the scan does not start in the region, the client
    /// gets a `region_error`. If the answer is over 64 MiB, it gets a gRPC status.
    pub async fn raw_scan(&self, request: RawScanRequest) -> Result<RawScanResponse> {
        let (range, direction) = bounds(&request.start_key, &request.end_key, request.reverse);
        let cf = parse_cf(&request.cf)?;
        let scan = Scan { cf, range, direction, limit: request.limit, key_only: request.key_only };
        let reader = self.storage.reader(&context(request.context.as_ref())).await?;
        reader.check_start(&scan.range, direction)?;
        Ok(RawScanResponse { kvs: self.scan(&reader, scan)?, ..Default::default() })
    }

    /// Runs several scans through one reader. Returns their pairs one scan after the other. The
    /// limit applies to each scan.
    pub async fn raw_batch_scan(
        &self,
        request: RawBatchScanRequest,
    ) -> Result<RawBatchScanResponse> {
        let cf = parse_cf(&request.cf)?;
        let reader = self.storage.reader(&context(request.context.as_ref())).await?;
        let mut response = RawBatchScanResponse::default();
        for wanted in &request.ranges {
            let (range, direction) = bounds(&wanted.start_key, &wanted.end_key, request.reverse);
            reader.check_start(&range, direction)?;
            let (limit, key_only) = (request.each_limit, request.key_only);
            response
                .kvs
                .extend(self.scan(&reader, Scan { cf, range, direction, limit, key_only })?);
            check_answer(response.kvs.iter().map(pair_len).sum())?;
        }
        Ok(response)
    }

    /// Returns the live pairs of one scan, at most `scan.limit` of them. A limit of 0 returns none.
    ///
    /// An expired value is absent and does not count towards the limit. The pairs hold the user's
    /// keys. With `key_only`, their values are empty. The scan fails with `AnswerTooLarge` as soon
    /// as the total `pair_len` of its pairs exceeds `MAX_ANSWER_LEN`.
    ///
    /// A failed move of the cursor or a damaged value fails the scan. It is not the end of the
    /// range.
    fn scan(&self, reader: &S::Reader, scan: Scan) -> Result<Vec<KvPair>> {
        // BEGIN SOLUTION 1.raw_scan
        // One time for the whole scan. Otherwise, of two values that expire in the same second, it
        // could return one and skip the other.
        let now = self.clock.now();
        let mut cursor = reader.iter_cf(scan.cf, scan.range, scan.direction)?;
        let (mut pairs, mut bytes) = (Vec::new(), 0);
        // The limit is checked before a pair is taken, or a limit of 0 would return one. It counts
        // only returned pairs, because a client takes a short answer for the end of the range.
        while pairs.len() < scan.limit as usize && cursor.advance()? {
            let (value, expires_at) = value::decode(cursor.value())?;
            if !value::is_live(expires_at, now) {
                continue;
            }
            let pair = KvPair {
                key: keys::user_key(cursor.key()).to_vec().into(),
                value: if scan.key_only { Vec::new() } else { value.to_vec() }.into(),
                ..Default::default()
            };
            bytes += pair_len(&pair);
            // After each pair, because `limit` does not bound the bytes. A check at the end would
            // come after large values have filled the memory.
            check_answer(bytes)?;
            pairs.push(pair);
        }
        Ok(pairs)
        // END SOLUTION
    }
}

/// Returns the bytes that a pair adds to an answer. The constant covers the framing.
pub(super) fn pair_len(pair: &KvPair) -> usize {
    pair.key.len() + pair.value.len() + 16
}

/// Refuses an answer that is over the limit.
pub(super) fn check_answer(bytes: usize) -> Result<()> {
    if bytes > MAX_ANSWER_LEN {
        return Err(Error::AnswerTooLarge { limit: MAX_ANSWER_LEN });
    }
    Ok(())
}
