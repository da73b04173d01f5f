//! A view of a storage without the records that a call would only step over. So its command gives
//! the same answer in this view.
//!
//! - A read needs the value. It sees no rollbacks and no `Lock` records.
//! - A write also needs its own outcome and its conflicts. It sees its own rollback, and the `Lock`
//!   records since its start.
//!
//! The view has a second job: it refuses the writes of its call that a full disk has no room for.
//! Only here is the command's batch known, and not yet written. `server/shortage.rs` has the rules.

use std::sync::Arc;

use proto::kvrpcpb::Context;
use standalone::engine::{CF_WRITE, CfName, Direction};
use standalone::keys::KeyRange;
use standalone::storage::{Cursor, DynCursor};
use standalone::{Modify, Result, Storage, StorageReader};

use super::runs::ReaderStart;
use super::{Leadership, RunKind, Tracker, region_of, split_version};
use crate::server::shortage::Refusal;

/// The number of records that a cursor steps over before it adds or extends a run.
pub(super) const MIN_RECORDS_PER_RUN: usize = 32;

/// The transaction of a call that writes.
#[derive(Clone, Copy)]
pub(in crate::server) struct Writer {
    pub(in crate::server) start_ts: u64,
    /// The oldest timestamp at which a commit can be a conflict. It is at most `start_ts`.
    pub(in crate::server) oldest_conflict_ts: u64,
}

impl Writer {
    pub(in crate::server) fn at(start_ts: u64) -> Self {
        Writer { start_ts, oldest_conflict_ts: start_ts }
    }
}

/// A storage whose cursors over the records of one key skip the needless ones. It also refuses
/// writes while the disk is short of space.
pub(in crate::server) struct Skipping<S> {
    pub(in crate::server) storage: Arc<S>,
    /// The tracker of `storage`. Without one, cursors step over every record.
    pub(in crate::server) tracker: Option<Tracker>,
    /// `None` for a read.
    pub(in crate::server) writer: Option<Writer>,
    /// The writes that the disk has no room for.
    pub(in crate::server) refusal: Option<Refusal>,
}

impl<S: Storage> Storage for Skipping<S> {
    type Reader = SkipReader<S::Reader>;

    async fn write(&self, context: &Context, batch: Vec<Modify>) -> Result<()> {
        match self.refusal.as_ref().and_then(|refusal| refusal.error_for(&batch)) {
            Some(error) => Err(error),
            None => self.storage.write(context, batch).await,
        }
    }

    async fn reader(&self, context: &Context) -> Result<Self::Reader> {
        // Read the clock first, so that the snapshot contains all changes up to this value.
        let clock = self.tracker.as_ref().map_or(0, |tracker| tracker.state.lock().write_clock);
        let reader = self.storage.reader(context).await?;
        let leadership = Leadership { region_id: region_of(context), term: reader.term() };
        let opened = ReaderStart { leadership, write_clock: clock };
        Ok(SkipReader { reader, tracker: self.tracker.clone(), opened, writer: self.writer })
    }
}

/// The reader of [`Skipping`].
pub(in crate::server) struct SkipReader<R> {
    reader: R,
    tracker: Option<Tracker>,
    opened: ReaderStart,
    writer: Option<Writer>,
}

impl<R: StorageReader> StorageReader for SkipReader<R> {
    fn get_cf(&self, cf: CfName, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.reader.get_cf(cf, key)
    }

    fn iter_cf(&self, cf: CfName, range: KeyRange, direction: Direction) -> Result<DynCursor> {
        // A scan's cursor over many keys already passes all records of a key with one seek.
        let skips = cf == CF_WRITE && direction == Direction::Forward && is_single_key(&range);
        let cursor = self.reader.iter_cf(cf, range, direction)?;
        if !skips {
            return Ok(cursor);
        }
        let tracker = self.tracker.clone();
        Ok(Box::new(SkipCursor { cursor, tracker, opened: self.opened, writer: self.writer }))
    }

    fn check_start(&self, range: &KeyRange, direction: Direction) -> Result<()> {
        self.reader.check_start(range, direction)
    }

    fn term(&self) -> u64 {
        self.reader.term()
    }
}

/// Returns true for a range from [`key::versions`](crate::mvcc::key::versions).
fn is_single_key(range: &KeyRange) -> bool {
    let first = split_version(&range.start);
    let last = range.end.strip_suffix(&[0]).and_then(split_version);
    first.zip(last).is_some_and(|((shared, _), (end, oldest))| shared == end && oldest.is_zero())
}

struct SkipCursor {
    cursor: DynCursor,
    tracker: Option<Tracker>,
    opened: ReaderStart,
    writer: Option<Writer>,
}

impl SkipCursor {
    /// Moves on if the current record is hidden. Returns false if no visible record follows.
    fn settle(&mut self) -> Result<bool> {
        if let Some(writer) = self.writer {
            let may_conflict = |key: &[u8]| {
                split_version(key).is_some_and(|(_, ts)| ts.get() >= writer.oldest_conflict_ts)
            };
            if may_conflict(self.cursor.key()) && !self.pass_other_rollbacks(writer.start_ts)? {
                return Ok(false);
            }
            if may_conflict(self.cursor.key()) {
                return Ok(true);
            }
        }
        self.pass(RunKind::RollbacksAndLocks)
    }

    /// Moves on to the next commit, or to the rollback at `start_ts` if that comes first. Returns
    /// false if there is neither.
    fn pass_other_rollbacks(&mut self, start_ts: u64) -> Result<bool> {
        let from = self.cursor.key().to_vec();
        let commit = self.pass(RunKind::Rollbacks)?.then(|| self.cursor.key().to_vec());
        let shared = split_version(&from).map_or(&[][..], |(shared, _)| shared);
        let own = [shared, &(!start_ts).to_be_bytes()].concat();
        let was_passed = from <= own && commit.as_ref().is_none_or(|commit| own < *commit);
        if !was_passed {
            return Ok(commit.is_some());
        }
        if self.cursor.seek(&own)? && self.cursor.key() == &own[..] {
            return Ok(true);
        }
        // Return to the commit, or to the end, which is above all keys with our prefix letter.
        self.cursor.seek(commit.as_deref().unwrap_or(&[u8::MAX]))
    }

    /// Moves on while the records are of this kind. Returns false if no other record follows.
    fn pass(&mut self, skipped: RunKind) -> Result<bool> {
        if !skipped.includes(self.cursor.value()) {
            return Ok(true);
        }
        let (mut first, mut last, mut steps) = (self.cursor.key().to_vec(), Vec::new(), 0);
        let mut there = true;
        while there && skipped.includes(self.cursor.value()) {
            let record = self.cursor.key();
            let around =
                |tracker: &Tracker| tracker.state.lock().runs(skipped).around(record, self.opened);
            if let Some(run) = self.tracker.as_ref().and_then(around) {
                (first, last) = (first.min(run.0), run.1);
                there = self.cursor.seek(&[&last[..], &[0]].concat())?;
            } else {
                record.clone_into(&mut last);
                there = self.cursor.advance()?;
            }
            steps += 1;
        }
        if let Some(tracker) = self.tracker.as_ref().filter(|_| steps >= MIN_RECORDS_PER_RUN) {
            tracker.state.lock().runs(skipped).add(first, last, self.opened);
        }
        Ok(there)
    }
}

impl Cursor for SkipCursor {
    fn advance(&mut self) -> Result<bool> {
        Ok(self.cursor.advance()? && self.settle()?)
    }

    fn seek(&mut self, key: &[u8]) -> Result<bool> {
        Ok(self.cursor.seek(key)? && self.settle()?)
    }

    fn key(&self) -> &[u8] {
        self.cursor.key()
    }

    fn value(&self) -> &[u8] {
        self.cursor.value()
    }
}
