//! The deletion of a range, which removes data and never the record of an outcome.
//!
//! A program commits `a` and `z`, and ends before the lock on `z` is resolved. TiKV deletes `[a, b)`
//! with all its records, so the next reader of `z` finds nothing at the primary, and rolls `z` back.
//!
//! A server only removes the values. Each `Put` becomes a `Delete`, in records and in locks, and all
//! else stays. So every transaction keeps its outcome, a lock that is committed later brings no value
//! back, and garbage collection removes the rest. A call takes one timestamp when it arrives, its
//! *cutoff*, and spares the transactions that began later.
//!
//! The work goes through the rows in *portions*: each key's lock, and then its records from the newest
//! to the oldest. So an interrupted deletion never uncovers an older version.
//!
//! Clients repeat a slow call, and a store cannot tell a repetition from a new call. So all calls for
//! one range share a [`Pass`]. A finished pass answers the calls with an earlier cutoff. It answers
//! later ones only if the range has no newer data; otherwise they start another pass.
//!
//! Test: `a_deletion_keeps_the_outcome_of_each_transaction`.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use proto::errorpb::{self, ServerIsBusy};
use proto::kvrpcpb::{Context, DeleteRangeRequest, DeleteRangeResponse, PrewriteRequest};
use standalone::engine::{CF_DEFAULT, CF_LOCK, CF_WRITE, CfName, Direction};
use standalone::keys::KeyRange;
use standalone::latches::Latches;
use standalone::raw::MAX_KEY_LEN;
use standalone::{Modify, Storage, StorageReader};

use super::handlers::{Caller, Handlers};
use crate::commands::{self, Decided, PORTION_BYTES};
use crate::mvcc::{Lock, LockKind, MvccReader, Write, WriteKind, key};
use crate::{Result, TimeStamp};

/// The maximum number of rows that one portion reads, because that blocks the thread.
const MAX_PORTION_ROWS: usize = 4096;

/// The maximum number of passes that a store remembers. It forgets the one that was used longest ago.
const MAX_PASSES: usize = 1024;

/// One walk through a range in one region. It is valid only in its leader's term.
#[derive(Clone)]
struct Pass {
    region_id: u64,
    term: u64,
    range: KeyRange,
    cutoff: TimeStamp,
    /// The part of `range` that is still to do.
    rest: KeyRange,
    /// True if the pass has spared a value, or a key in its range was prewritten since it began.
    has_newer_data: bool,
    /// The highest cutoff whose work is done, by this pass or an earlier one.
    done_up_to: TimeStamp,
}

/// The passes of a store. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Deletions {
    passes: Arc<Mutex<Vec<Pass>>>,
    /// One latch for each region, whose holder does the next portion there.
    regions: Latches,
}

/// Returns the region of a request. A request without a region goes to the first one.
fn region_of(context: Option<&Context>) -> u64 {
    context.map_or(0, |context| context.region_id).max(1)
}

impl Deletions {
    fn passes(&self) -> MutexGuard<'_, Vec<Pass>> {
        self.passes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes a prewrite. Call this after its write, and before its response.
    pub(super) fn note(&self, request: &PrewriteRequest) {
        let region_id = region_of(request.context.as_ref());
        for pass in self.passes().iter_mut().filter(|pass| pass.region_id == region_id) {
            let mut keys = request.mutations.iter().map(|mutation| key::lock_key(&mutation.key));
            pass.has_newer_data = pass.has_newer_data || keys.any(|key| pass.range.contains(&key));
        }
    }

    /// Returns the pass that does the work of `new`, or `None` if that work is done.
    fn join(&self, new: Pass) -> Option<Pass> {
        let mut passes = self.passes();
        let known = passes.extract_if(.., |pass| pass.is_for(&new)).next();
        let mut pass = known.filter(|pass| pass.term == new.term).unwrap_or_else(|| new.clone());
        let wanted = new.cutoff;
        if pass.rest.is_empty() {
            let reached = if pass.has_newer_data { pass.cutoff } else { wanted };
            pass.done_up_to = pass.done_up_to.max(reached);
            if pass.done_up_to < wanted {
                pass = Pass { done_up_to: pass.done_up_to, ..new };
            }
        }
        if passes.len() == MAX_PASSES {
            passes.remove(0);
        }
        passes.push(pass.clone());
        (pass.done_up_to < wanted).then_some(pass)
    }

    fn advance(&self, done: &Pass, portion: Portion) {
        if let Some(pass) = self.passes().iter_mut().find(|pass| pass.is_for(done)) {
            pass.rest.start = portion.end;
            pass.has_newer_data |= portion.has_spared;
        }
    }
}

impl Pass {
    fn is_for(&self, other: &Pass) -> bool {
        self.region_id == other.region_id && self.range == other.range
    }
}

impl<S: Storage> Handlers<S> {
    /// Deletes the part of a range that is in the request's region.
    ///
    /// Another store sends its cutoff as the context's `task_id`. It needs to see progress, so each of
    /// its calls does one portion.
    ///
    /// # Errors
    /// `ServerIsBusy`, if a store must call again. `StaleCommand`, if the oracle is silent. Errors of
    /// the storage. Earlier portions stay deleted.
    pub(super) async fn delete_values(
        &self,
        request: &DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse> {
        let context = request.context.clone().unwrap_or_default();
        let is_store = self.caller == Caller::Store && context.task_id > 0;
        let cutoff = if is_store { context.task_id.into() } else { self.api.timestamp().await? };
        // Without an oracle, all calls have the same cutoff, so they cannot share a pass.
        let private = Deletions::default();
        let deletions = if cutoff == TimeStamp::MAX { &private } else { &self.shared.deletions };
        // No key is longer, so these bounds mean the same, and a pass stays small.
        let [start, end] = [&request.start_key, &request.end_key]
            .map(|bound| &bound[..bound.len().min(MAX_KEY_LEN + 1)]);
        let (region_id, range) = (region_of(Some(&context)), key::range(start, end));
        let mut may_go_on = true;
        loop {
            let _latch = deletions.regions.acquire([&region_id.to_be_bytes()[..]]).await;
            let reader = self.api.open(&context).await?;
            reader.check_start(&range, Direction::Forward)?;
            let new = Pass {
                region_id,
                term: reader.term(),
                range: range.clone(),
                cutoff,
                rest: range.clone(),
                has_newer_data: false,
                done_up_to: TimeStamp::ZERO,
            };
            // A prewrite between this reader and a new pass would be neither seen nor noted.
            drop(reader);
            let Some(pass) = deletions.join(new) else { return Ok(DeleteRangeResponse::default()) };
            if !may_go_on {
                return Err(standalone::Error::Region(Box::new(call_again())).into());
            }
            deletions.advance(&pass, self.delete_portion(&context, &pass).await?);
            may_go_on = !is_store;
        }
    }

    /// Finds the keys of the next portion, and then changes them under their latches.
    async fn delete_portion(&self, context: &Context, pass: &Pass) -> Result<Portion> {
        let found = Portion::read(&self.api.open(context).await?, pass.rest.clone(), pass.cutoff)?;
        let keys: Vec<&Vec<u8>> = found.changes.iter().map(|(key, _)| key).collect();
        if keys.is_empty() {
            return Ok(found);
        }
        let range = KeyRange { start: pass.rest.start.clone(), end: found.end.clone() };
        let decide = |reader: &MvccReader| {
            let mut portion = Portion::read(reader.inner(), range, pass.cutoff)?;
            // Any other key was prewritten in between, so its transaction runs beside the deletion.
            let latched =
                portion.changes.drain(..).filter(|(key, _)| keys.binary_search(&key).is_ok());
            Ok(Decided::new(latched.flat_map(|(_, modifies)| modifies).collect(), portion))
        };
        self.api.run_command(context, &keys, decide).await
    }
}

/// Creates the answer to a store whose deletion is not finished.
pub(crate) fn call_again() -> errorpb::Error {
    let message = "the range is still being deleted: call again".into();
    errorpb::Error { message, server_is_busy: Some(ServerIsBusy::default()), ..Default::default() }
}

/// The changes that remove the values from the first rows of a range.
struct Portion {
    /// The changes of each row, with its user key, in order.
    changes: Vec<(Vec<u8>, Vec<Modify>)>,
    /// The engine key at which the next portion starts.
    end: Vec<u8>,
    has_spared: bool,
}

impl Portion {
    fn read(reader: &dyn StorageReader, range: KeyRange, cutoff: TimeStamp) -> Result<Portion> {
        let mut portion =
            Portion { changes: Vec::new(), end: range.end.clone(), has_spared: false };
        let mut cursors = Vec::new();
        for cf in [CF_LOCK, CF_WRITE] {
            let mut cursor = reader.iter_cf(cf, range.clone(), Direction::Forward)?;
            cursors.extend(cursor.advance()?.then_some((cf, cursor)));
        }
        let mut bytes = 0;
        for rows in 0.. {
            cursors.sort_by(|(_, one), (_, other)| other.key().cmp(one.key()));
            let Some((cf, mut cursor)) = cursors.pop() else { break };
            let put = as_delete(cf, cursor.key(), cursor.value())?;
            portion.has_spared |= put.as_ref().is_some_and(|put| put.start_ts > cutoff);
            let put = put.filter(|put| put.start_ts <= cutoff);
            bytes += put.as_ref().map_or(0, |put| commands::entry_len(&put.modifies));
            if rows == MAX_PORTION_ROWS || (bytes > PORTION_BYTES && rows > 0) {
                portion.end = cursor.key().to_vec();
                break;
            }
            portion.changes.extend(put.map(|put| (put.key, put.modifies)));
            cursors.extend(cursor.advance()?.then_some((cf, cursor)));
        }
        Ok(portion)
    }
}

/// A lock or a record of the kind `Put`, and the changes that turn it into a `Delete`.
struct Put {
    key: Vec<u8>,
    start_ts: TimeStamp,
    modifies: Vec<Modify>,
}

/// Returns `None` for a row without a value.
fn as_delete(cf: CfName, engine_key: &[u8], row: &[u8]) -> Result<Option<Put>> {
    let (start_ts, is_long, value) = if cf == CF_LOCK {
        let lock @ Lock { kind: LockKind::Put, .. } = Lock::parse(row)? else { return Ok(None) };
        let (start_ts, is_long) = (lock.start_ts, lock.has_long_value());
        (start_ts, is_long, Lock { kind: LockKind::Delete, short_value: None, ..lock }.to_bytes())
    } else {
        let write @ Write { kind: WriteKind::Put, .. } = Write::parse(row)? else {
            return Ok(None);
        };
        let (start_ts, is_long) = (write.start_ts, write.short_value.is_none());
        (
            start_ts,
            is_long,
            Write { kind: WriteKind::Delete, short_value: None, ..write }.to_bytes(),
        )
    };
    let (key, _) = key::decode(&engine_key[1..])?;
    let mut modifies = vec![Modify::Put { cf, key: engine_key.to_vec(), value }];
    if is_long {
        modifies.push(Modify::Delete { cf: CF_DEFAULT, key: key::version_key(&key, start_ts) });
    }
    Ok(Some(Put { key, start_ts, modifies }))
}
