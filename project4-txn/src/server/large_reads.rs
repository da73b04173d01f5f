//! Scans and batch gets that read their pairs in portions; see [`Pairs`].
//!
//! Each portion is one call of the ordinary handler. The portions of a scan share one reader: the
//! first portion has checked the memory locks of the whole range before it opened that reader.
//!
//! A portion of a batch get checks only its own keys. So it needs a reader that is newer than this
//! check, and the timestamp makes the portions one snapshot. The largest timestamp does not name a
//! snapshot. Portions at that timestamp share a reader, which has every acknowledged write.

use std::mem;
use std::sync::Arc;

use parking_lot::Mutex;
use proto::kvrpcpb::{BatchGetRequest, BatchGetResponse, Context, ScanRequest, ScanResponse};
use standalone::engine::{CfName, Direction};
use standalone::keys::KeyRange;
use standalone::server::{Call, Pairs};
use standalone::storage::DynCursor;
use standalone::{Modify, Storage, StorageReader};

use crate::{Result, TxnApi};

/// Works like [`TxnApi::kv_scan`], for the answer of `call`.
pub(super) async fn scan<S: Storage>(
    txn: TxnApi<S>,
    mut request: ScanRequest,
    call: Call,
) -> Result<ScanResponse> {
    let (portions, mut pairs, mut missing) = (Portions::default(), Pairs::new(call), request.limit);
    // Each portion after the first begins with the last pair again. That keeps the rhythm of
    // `sample_step`, which counts from the first key.
    let mut repeated = 0;
    loop {
        let wanted = missing.min(Pairs::PORTION);
        request.limit = repeated + wanted;
        let mut response = portions.next(&txn).kv_scan(request.clone()).await?;
        let mut portion = mem::take(&mut response.pairs);
        let is_full = portion.len() == request.limit as usize;
        let last = portion.last().map(|pair| pair.key.clone());
        portion.drain(..portion.len().min(repeated as usize));
        pairs.add(portion)?;
        missing -= wanted;
        let Some(last) = last.filter(|_| is_full && missing > 0) else {
            return Ok(ScanResponse { pairs: pairs.finish(), ..response });
        };
        // A reverse scan excludes its start key.
        request.start_key = if request.reverse { [&last[..], &[0]].concat().into() } else { last };
        repeated = 1;
    }
}

/// Works like [`TxnApi::kv_batch_get`], for the answer of `call`.
pub(super) async fn batch_get<S: Storage>(
    txn: TxnApi<S>,
    mut request: BatchGetRequest,
    call: Call,
) -> Result<BatchGetResponse> {
    let (mut portions, mut pairs) = (Portions::default(), Pairs::new(call));
    let mut keys = mem::take(&mut request.keys).into_iter();
    loop {
        let keys_now = keys.by_ref().take(Pairs::PORTION as usize).collect();
        let portion = BatchGetRequest { keys: keys_now, ..request.clone() };
        let mut response = portions.next(&txn).kv_batch_get(portion).await?;
        pairs.add(mem::take(&mut response.pairs))?;
        if keys.len() == 0 {
            return Ok(BatchGetResponse { pairs: pairs.finish(), ..response });
        }
        if request.version != u64::MAX {
            portions = Portions::default();
        }
    }
}

type Shared<T> = Arc<Mutex<T>>;

/// A series of calls that share one reader.
struct Portions<R> {
    /// The last reader of the previous call. A handler may open several and use only the last.
    reader: Shared<Option<Shared<R>>>,
}

impl<R> Default for Portions<R> {
    fn default() -> Self {
        Portions { reader: Arc::default() }
    }
}

impl<R> Portions<R> {
    /// Returns the handlers for the next call.
    fn next<S: Storage<Reader = R>>(&self, txn: &TxnApi<S>) -> TxnApi<Portion<S>> {
        let (opened, earlier) = (self.reader.clone(), self.reader.lock().clone());
        txn.over(|storage| {
            Arc::new(Portion { storage, earlier_reader: earlier, opened_reader: opened })
        })
    }
}

/// The storage as one call of [`Portions`] sees it.
struct Portion<S: Storage> {
    storage: Arc<S>,
    /// The reader of the earlier calls, if there were any.
    earlier_reader: Option<Shared<S::Reader>>,
    opened_reader: Shared<Option<Shared<S::Reader>>>,
}

impl<S: Storage> Storage for Portion<S> {
    type Reader = SharedReader<S::Reader>;

    async fn write(&self, context: &Context, batch: Vec<Modify>) -> standalone::Result<()> {
        self.storage.write(context, batch).await
    }

    async fn reader(&self, context: &Context) -> standalone::Result<Self::Reader> {
        if let Some(reader) = self.earlier_reader.clone() {
            return Ok(SharedReader { reader, is_after_first_portion: true });
        }
        let reader = Arc::new(Mutex::new(self.storage.reader(context).await?));
        *self.opened_reader.lock() = Some(reader.clone());
        Ok(SharedReader { reader, is_after_first_portion: false })
    }
}

/// A reader that several calls use, one after the other. The mutex is there because a reader need
/// not be `Sync`.
struct SharedReader<R> {
    reader: Shared<R>,
    /// True after the first portion. A scan then starts at a key that this reader has returned.
    is_after_first_portion: bool,
}

impl<R: StorageReader> StorageReader for SharedReader<R> {
    fn get_cf(&self, cf: CfName, key: &[u8]) -> standalone::Result<Option<Vec<u8>>> {
        self.reader.lock().get_cf(cf, key)
    }

    fn iter_cf(
        &self,
        cf: CfName,
        range: KeyRange,
        direction: Direction,
    ) -> standalone::Result<DynCursor> {
        self.reader.lock().iter_cf(cf, range, direction)
    }

    fn check_start(&self, range: &KeyRange, direction: Direction) -> standalone::Result<()> {
        if self.is_after_first_portion {
            Ok(())
        } else {
            self.reader.lock().check_start(range, direction)
        }
    }

    fn term(&self) -> u64 {
        self.reader.lock().term()
    }
}
