//! The handlers that only read.

use prost::bytes::Bytes;
use proto::kvrpcpb::{
    BatchGetRequest, BatchGetResponse, Context, GetRequest, GetResponse, IsolationLevel,
    MvccGetByKeyRequest, MvccGetByKeyResponse, ScanLockRequest, ScanLockResponse, ScanRequest,
    ScanResponse,
};
use standalone::engine::{CF_LOCK, Direction};
use standalone::keys::KeyRange;
use standalone::{Storage, StorageReader};

use super::checks::check_key_len;
use super::{TxnApi, context, reading};
use crate::commands::{self, WithoutLocks};
use crate::mvcc::{MvccReader, Reading, key};
use crate::{Result, TimeStamp};

impl<S: Storage> TxnApi<S> {
    /// Returns the value of a key at a timestamp.
    ///
    /// # Errors
    /// - `error.locked`: see [`commands::point_get`].
    /// - `error.conflict`, at the isolation level `RCCheckTS`: a newer version may exist.
    /// - `error.abort`: the timestamp is below the GC safe point, or in the future.
    /// - Errors of the storage.
    pub async fn kv_get(&self, request: GetRequest) -> Result<GetResponse> {
        let GetRequest { key, version, need_commit_ts, .. } = &request;
        let context = context(request.context.as_ref());
        let (reader, reading) =
            self.read_keys(&context, *version, std::slice::from_ref(key), *need_commit_ts).await?;
        let reader = MvccReader::new(&*reader);
        let mut response = commands::point_get(&reader, key, &reading)?;
        if *need_commit_ts && !response.not_found {
            response.commit_ts = commit_ts(&reader, key, &reading)?;
        }
        Ok(response)
    }

    /// Returns the values of many keys at one timestamp.
    ///
    /// # Errors
    /// A locked key is a pair with an error. If a key is locked only in memory so far, the whole
    /// response is `error.locked`. The other errors are those of [`TxnApi::kv_get`].
    pub async fn kv_batch_get(&self, request: BatchGetRequest) -> Result<BatchGetResponse> {
        let BatchGetRequest { keys, version, need_commit_ts, .. } = &request;
        let context = context(request.context.as_ref());
        let (reader, reading) = self.read_keys(&context, *version, keys, *need_commit_ts).await?;
        let reader = MvccReader::new(&*reader);
        let mut response = commands::batch_get(&reader, keys, &reading)?;
        for pair in response.pairs.iter_mut().filter(|pair| *need_commit_ts && pair.error.is_none())
        {
            pair.commit_ts = commit_ts(&reader, &pair.key, &reading)?;
        }
        Ok(response)
    }

    /// Does all steps of a read of `keys` before the command, and returns the command's arguments.
    async fn read_keys(
        &self,
        context: &Context,
        version: u64,
        keys: &[Bytes],
        need_commit_ts: bool,
    ) -> Result<(Box<dyn StorageReader>, Reading)> {
        keys.iter().try_for_each(|key| check_key_len(key))?;
        self.wait_for_horizon(version).await?;
        let mut reading = reading(context, version);
        if need_commit_ts {
            // A lock does not show its commit timestamp, so the client must resolve it first.
            reading.committed.clear();
        }
        let level = context.isolation_level();
        let blockable = keys.iter().map(|key| &key[..]).filter(|_| level != IsolationLevel::Rc);
        self.concurrency.begin_read(&reading, blockable)?;
        let reader = self.reader_at(context, reading.ts).await?;
        if level == IsolationLevel::Si {
            return Ok((Box::new(reader), reading));
        }
        for key in keys {
            // The storage checks that the key is in the region.
            reader.get_cf(CF_LOCK, &key::lock_key(key))?;
            if level == IsolationLevel::RcCheckTs {
                let range = KeyRange { start: key::lock_key(key), end: key::after_versions(key) };
                commands::check_unchanged(&MvccReader::new(&reader), range, &reading)?;
            }
        }
        Ok((Box::new(WithoutLocks(reader)), reading))
    }

    /// Returns the pairs of a range at a timestamp.
    ///
    /// # Errors
    /// The errors of [`TxnApi::kv_batch_get`]. A region error, if the scan does not start in the
    /// region. `AnswerTooLarge` above 64 MiB, which becomes a gRPC status.
    pub async fn kv_scan(&self, request: ScanRequest) -> Result<ScanResponse> {
        let context = context(request.context.as_ref());
        let (reading, level) = (reading(&context, request.version), context.isolation_level());
        let (low, high) = if request.reverse {
            (&request.end_key, &request.start_key)
        } else {
            (&request.start_key, &request.end_key)
        };
        self.wait_for_horizon(request.version).await?;
        if level == IsolationLevel::Rc {
            self.concurrency.begin_read(&reading, [])?;
        } else {
            self.concurrency.begin_scan(&reading, low, high)?;
        }
        let reader = self.reader_at(&context, reading.ts).await?;
        let (mut range, direction) = commands::scan_range(&request);
        reader.check_start(&range, direction)?;
        if level == IsolationLevel::Si {
            return commands::scan(MvccReader::new(&reader), &request, reading);
        }
        let unlocked = WithoutLocks(reader);
        let response = commands::scan(MvccReader::new(&unlocked), &request, reading.clone())?;
        if level == IsolationLevel::RcCheckTs && request.limit > 0 {
            // A full response says nothing about the keys after its last one.
            match (response.pairs.get(request.limit as usize - 1), direction) {
                (Some(last), Direction::Forward) => range.end = key::after_versions(&last.key),
                (Some(last), Direction::Reverse) => range.start = key::lock_key(&last.key),
                (None, _) => {}
            }
            commands::check_unchanged(&MvccReader::new(&unlocked.0), range, &reading)?;
        }
        Ok(response)
    }

    /// Returns the locks of old transactions. This counts as a read at `max_version`: a transaction
    /// that is missing from the response cannot later commit at or below that timestamp.
    ///
    /// # Errors
    /// `error.locked`, if a key of the range is about to be locked. Errors of the storage.
    pub async fn kv_scan_lock(&self, request: ScanLockRequest) -> Result<ScanLockResponse> {
        let context = context(request.context.as_ref());
        let reading = Reading::at(request.max_version.into());
        self.wait_for_horizon(request.max_version).await?;
        self.concurrency.begin_scan(&reading, &request.start_key, &request.end_key)?;
        let reader = self.storage.reader(&context).await?;
        // An empty start key means the whole region.
        if !request.start_key.is_empty() {
            let range = key::range(&request.start_key, &request.end_key);
            reader.check_start(&range, Direction::Forward)?;
        }
        commands::scan_lock(&MvccReader::new(&reader), &request)
    }

    /// Returns everything that is stored for a key, for debugging.
    ///
    /// # Errors
    /// Errors of the storage.
    pub async fn mvcc_get_by_key(
        &self,
        request: MvccGetByKeyRequest,
    ) -> Result<MvccGetByKeyResponse> {
        let reader = self.open(&context(request.context.as_ref())).await?;
        let info = commands::mvcc_info(&MvccReader::new(&reader), &request.key)?;
        Ok(MvccGetByKeyResponse { info: Some(info), ..Default::default() })
    }

    /// Opens a reader whose data is complete at `ts`: no version that a read at `ts` could see has
    /// been collected.
    ///
    /// # Errors
    /// - `abort`: `ts` is below the safe point.
    /// - `StaleCommand`: the region has a new leader, which got no timestamp from the scheduler
    ///   within a second.
    /// - Errors of the storage.
    async fn reader_at(&self, context: &Context, ts: TimeStamp) -> Result<S::Reader> {
        loop {
            let reader = self.storage.reader(context).await?;
            // Check after the reader is open: see `concurrency`. The newest version is never
            // collected.
            if ts == TimeStamp::MAX {
                return Ok(reader);
            }
            if self.concurrency.is_synced(context.region_id) {
                self.concurrency.check_not_collected(ts)?;
                return Ok(reader);
            }
            drop(reader);
            self.wait_until_synced(context.region_id).await?;
        }
    }

    /// Opens a reader for calls that do not read at a timestamp.
    pub(crate) async fn open(&self, context: &Context) -> Result<S::Reader> {
        Ok(self.storage.reader(context).await?)
    }

    /// Raises `max_ts` to timestamps that a client has sent, so that this store never chooses them
    /// for a commit.
    ///
    /// # Errors
    /// The errors of [`TxnApi::wait_for_horizon`].
    pub(crate) async fn note(&self, timestamps: &[u64]) -> Result<()> {
        // One answer of the oracle covers all timestamps of the request.
        let points_in_time = timestamps.iter().copied().filter(|&ts| ts != u64::MAX);
        self.wait_for_horizon(points_in_time.max().unwrap_or_default()).await?;
        for &ts in timestamps {
            self.concurrency.raise(TimeStamp::new(ts));
        }
        Ok(())
    }
}

/// Returns the commit timestamp of the version that a read has found.
fn commit_ts(reader: &MvccReader, key: &[u8], reading: &Reading) -> Result<u64> {
    Ok(reader.seek_change(key, reading.ts)?.map_or(0, |(commit_ts, _)| commit_ts.get()))
}
