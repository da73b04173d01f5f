//! Loads the records before a run.
//!
//! A request goes to one region, and the keys are scattered over all of them. If a loader took a
//! fixed number of records at a time, its requests would shrink as the regions multiply. So it
//! takes one batch for each known region, and sends the parts in random order.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use multiraft::raftstore::keys;
use proto::kvrpcpb::{KvPair, RawBatchPutRequest};
use rand::seq::SliceRandom as _;
use rand_chacha::ChaCha8Rng;
use tokio::task::JoinSet;

use super::Workload;
use super::records::{key, value};
use super::run::{Load, Progress, Seconds};
use crate::AnyError;
use crate::client::Backoff;

/// The maximum number of records in one request or transaction, and their maximum size in bytes.
const MAX_BATCH_RECORDS_AND_BYTES: (usize, usize) = (64, 64 << 10);

/// The number of concurrent loaders.
const CONCURRENT_LOADERS: u32 = 16;

/// A position in a region, and keys of that region.
type Part = (Vec<u8>, Vec<Vec<u8>>);

/// The numbers of records that the loaders have taken, and that they have written.
#[derive(Default)]
struct Counts {
    taken_records: AtomicU64,
    written_records: AtomicU64,
}

impl Load {
    /// Writes all records, and reports the progress every second.
    ///
    /// # Errors
    /// The error of the first write that failed.
    pub async fn fill(self: &Arc<Self>, tell: impl Fn(Progress)) -> Result<(), AnyError> {
        if self.workload == Workload::Bank {
            self.close_wrong_bank().await?;
        }
        let counts = Arc::new(Counts::default());
        let mut loaders = JoinSet::new();
        for loader in 0..CONCURRENT_LOADERS {
            // Random streams that no client uses.
            let (load, counts, rng) = (self.clone(), counts.clone(), self.rng(u32::MAX - loader));
            loaders.spawn(async move { load.run_loader(&counts, rng).await });
        }
        let mut seconds = Seconds::begin();
        loop {
            tokio::select! {
                loaded = loaders.join_next() => match loaded {
                    Some(loaded) => {
                        loaded?.map_err(|why| format!("the records could not be loaded: {why}"))?;
                    }
                    None => return Ok(()),
                },
                () = seconds.next() => {
                    let written = counts.written_records.load(Ordering::Relaxed);
                    tell(seconds.look(written, 0));
                }
            }
        }
    }

    /// Returns the maximum number of records in a request.
    pub(super) fn batch(&self) -> usize {
        (MAX_BATCH_RECORDS_AND_BYTES.1 / (self.value_size as usize + 64))
            .clamp(1, MAX_BATCH_RECORDS_AND_BYTES.0)
    }

    /// Takes the numbers of the next records. Returns `None` if none are left.
    fn take(&self, counts: &Counts, batches: usize) -> Option<Range<u64>> {
        let count = (self.batch() * batches.max(1)) as u64;
        let first = counts.taken_records.fetch_add(count, Ordering::Relaxed);
        (first < self.initial_records).then(|| first..self.initial_records.min(first + count))
    }

    async fn run_loader(&self, counts: &Counts, mut rng: ChaCha8Rng) -> Result<(), AnyError> {
        if matches!(self.workload, Workload::Bank) {
            // Accounts with adjacent numbers have adjacent keys.
            while let Some(Range { start, end }) = self.take(counts, 1) {
                self.open_accounts(start, end).await?;
                counts.written_records.fetch_add(end - start, Ordering::Relaxed);
            }
        }
        while let Some(numbers) = self.take(counts, self.client.known_regions()) {
            let mut parts = self.parts(numbers.map(key).collect()).await?;
            parts.shuffle(&mut rng);
            for part in parts {
                let count = part.1.len() as u64;
                match self.workload {
                    Workload::Raw(_) => self.put_part(part, &mut rng).await?,
                    _ => self.commit_part(part, &mut rng).await?,
                }
                counts.written_records.fetch_add(count, Ordering::Relaxed);
            }
        }
        Ok(())
    }

    /// Groups keys into batches that each belong to one region.
    async fn parts(&self, mut all: Vec<Vec<u8>>) -> Result<Vec<Part>, AnyError> {
        all.sort();
        let is_raw = matches!(self.workload, Workload::Raw(_));
        let placed = |key: Vec<u8>| (if is_raw { key.clone() } else { keys::encode(&key) }, key);
        Ok(self.client.parts(all.into_iter().map(placed).collect(), self.batch()).await?)
    }

    /// Writes raw records. After a failure it groups them again, because the region may have split.
    async fn put_part(&self, part: Part, rng: &mut ChaCha8Rng) -> Result<(), AnyError> {
        let (mut left, mut backoff) = (vec![part], Backoff::new());
        while let Some((position, keys)) = left.pop() {
            let pairs = keys.iter().map(|key| KvPair {
                key: key.clone().into(),
                value: value(rng, self.value_size).into(),
                ..Default::default()
            });
            let ask = RawBatchPutRequest { pairs: pairs.collect(), ..Default::default() };
            match self.client.ask_once(&position, ask).await {
                Ok((answer, _)) if answer.error.is_empty() => backoff = Backoff::new(),
                Ok((answer, _)) => return Err(answer.error.into()),
                Err(again) => {
                    again.wait(&mut backoff).await?;
                    left.extend(self.parts(keys).await?);
                }
            }
        }
        Ok(())
    }

    async fn commit_part(&self, (_, keys): Part, rng: &mut ChaCha8Rng) -> Result<(), AnyError> {
        let mut txn = self.begin().await?;
        for key in keys {
            txn.put(key, value(rng, self.value_size));
        }
        Ok(txn.commit().await.map(drop)?)
    }
}
