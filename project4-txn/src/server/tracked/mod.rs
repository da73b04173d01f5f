//! A storage that tracks the changes of commit records, so that the server can avoid repeated work.
//!
//! - **Hot keys.** Each failed transaction leaves a rollback record, and each one that only locks
//!   the key leaves a `Lock` record. Both stay until garbage collection, and a reader would step
//!   over all of them to reach the value. So the store remembers long *runs* of such records
//!   (`runs`), and readers pass each with one seek (`skip`).
//! - **Idle regions.** A region without new records has no new garbage. The collector asks for the
//!   oldest new record ([`Tracker::take_oldest_record`]), and lets the other regions sleep.
//!
//! Both rely on one fact: while this store leads a region in one term, all writes of the region go
//! through [`Tracked`]. Knowledge from one term is never used in another.
//!
//! Everything is kept in memory. After a restart or a change of leader, the first reader and the
//! first writer of a hot key step over these records once. TiKV deletes older rollbacks instead, and
//! must then refuse every prewrite that started before the newest one.

mod runs;
mod skip;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use proto::kvrpcpb::Context;
use raftkv::region::FIRST_REGION;
use standalone::engine::CF_WRITE;
use standalone::{Modify, Result, Storage};

use crate::TimeStamp;
use crate::mvcc::key::TXN_PREFIX;
use crate::mvcc::{Write, WriteKind};
use runs::Runs;
pub(super) use skip::{Skipping, Writer};

/// One term of one region.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Leadership {
    region_id: u64,
    term: u64,
}

/// Returns the region of a request. A request without a region goes to the first one.
fn region_of(context: &Context) -> u64 {
    if context.region_id == 0 { FIRST_REGION } else { context.region_id }
}

/// Splits the engine key of a record into the part that all versions share, and the timestamp.
/// Returns `None` for raw data.
fn split_version(engine_key: &[u8]) -> Option<(&[u8], TimeStamp)> {
    let (shared, inverted) = engine_key.split_last_chunk()?;
    let ts = TimeStamp::new(!u64::from_be_bytes(*inverted));
    shared.starts_with(&[TXN_PREFIX]).then_some((shared, ts))
}

/// The records that a run consists of. Each kind has runs of its own.
#[derive(Clone, Copy)]
enum RunKind {
    Rollbacks,
    /// All records that leave their key's value as it is.
    RollbacksAndLocks,
}

impl RunKind {
    const ALL: [RunKind; 2] = [RunKind::Rollbacks, RunKind::RollbacksAndLocks];

    /// Returns true for a record of this kind. A damaged record has none, so its reader reports it.
    fn includes(self, record: &[u8]) -> bool {
        Write::parse(record).is_ok_and(|write| match write.kind {
            WriteKind::Rollback => true,
            WriteKind::Lock => matches!(self, RunKind::RollbacksAndLocks),
            WriteKind::Put | WriteKind::Delete => false,
        })
    }
}

/// The knowledge that a [`Tracked`] storage keeps up to date. Clones share it.
#[derive(Clone, Default)]
pub(super) struct Tracker {
    // A mutex, because handlers run on several threads. It is never held during I/O.
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// The runs of each [`RunKind`].
    runs: [Runs; 2],
    /// The number of writes with changes that have ended.
    write_clock: u64,
    /// The lowest timestamp among the new records of each region.
    oldest_records: BTreeMap<u64, TimeStamp>,
}

impl State {
    fn runs(&mut self, skipped: RunKind) -> &mut Runs {
        &mut self.runs[skipped as usize]
    }
}

impl Tracker {
    /// Wraps a storage. All of the store's transactional writes must go through the result. None of
    /// them may be a [`Modify::DeleteRange`].
    pub(super) fn track<S>(&self, storage: Arc<S>) -> Arc<Tracked<S>> {
        Arc::new(Tracked { storage, tracker: self.clone() })
    }

    /// Returns the lowest timestamp of the records that a region has written since the last call.
    pub(super) fn take_oldest_record(&self, context: &Context) -> Option<TimeStamp> {
        self.state.lock().oldest_records.remove(&region_of(context))
    }
}

/// A storage that reports its writes to a [`Tracker`].
pub(super) struct Tracked<S> {
    storage: Arc<S>,
    tracker: Tracker,
}

impl<S: Storage> Storage for Tracked<S> {
    type Reader = S::Reader;

    async fn write(&self, context: &Context, batch: Vec<Modify>) -> Result<()> {
        let mut in_flight = InFlight::begin(&self.tracker, context, &batch);
        let result = self.storage.write(context, batch).await;
        in_flight.is_definite = result.as_ref().err().is_none_or(standalone::Error::is_definite);
        drop(in_flight);
        result
    }

    async fn reader(&self, context: &Context) -> Result<S::Reader> {
        // A local storage never waits. Without this, a collection could not be stopped.
        tokio::task::consume_budget().await;
        self.storage.reader(context).await
    }
}

/// A write in progress. Dropping this reports its end.
struct InFlight<'t> {
    tracker: &'t Tracker,
    leadership: Leadership,
    /// The stripes of its changes, for each [`RunKind`].
    stripes: [Vec<usize>; 2],
    oldest_record: Option<TimeStamp>,
    /// False if the write may still take effect later.
    is_definite: bool,
}

impl<'t> InFlight<'t> {
    fn begin(tracker: &'t Tracker, context: &Context, batch: &[Modify]) -> Self {
        let stripes = RunKind::ALL.map(|skipped| begin_changes(tracker, skipped, batch));
        let timestamps = batch.iter().filter_map(|modify| match modify {
            Modify::Put { cf: CF_WRITE, key, .. } => split_version(key).map(|(_, ts)| ts),
            _ => None,
        });
        let leadership = Leadership { region_id: region_of(context), term: context.term };
        InFlight {
            tracker,
            leadership,
            stripes,
            oldest_record: timestamps.min(),
            is_definite: false,
        }
    }
}

/// Begins the changes that a batch makes to one kind of runs, and returns their stripes.
fn begin_changes(tracker: &Tracker, skipped: RunKind, batch: &[Modify]) -> Vec<usize> {
    let mut stripes = Vec::new();
    for modify in batch {
        match modify {
            Modify::Put { cf: CF_WRITE, value, .. } if skipped.includes(value) => {}
            Modify::Put { cf: CF_WRITE, key, .. } | Modify::Delete { cf: CF_WRITE, key }
                if split_version(key).is_some() =>
            {
                stripes.push(tracker.state.lock().runs(skipped).begin_change(key));
            }
            _ => {}
        }
    }
    stripes
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        if self.stripes.iter().any(|stripes| !stripes.is_empty()) {
            let uncertain = (!self.is_definite).then_some(self.leadership);
            let mut state = self.tracker.state.lock();
            state.write_clock += 1;
            let clock = state.write_clock;
            for (runs, stripes) in state.runs.iter_mut().zip(&self.stripes) {
                runs.end_change(stripes, clock, uncertain);
            }
        }
        if let Some(ts) = self.oldest_record {
            let mut state = self.tracker.state.lock();
            let oldest = state.oldest_records.entry(self.leadership.region_id).or_insert(ts);
            *oldest = ts.min(*oldest);
        }
    }
}
