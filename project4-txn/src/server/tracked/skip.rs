//! A view of a storage without the rollbacks of other transactions. Reads ignore all rollbacks, and
//! a prewrite looks only for its own. So their commands give the same answers in this view.
//!
//! The view has a second job: it refuses the writes of its call that a full disk has no room for.
//! Only here is the command's batch known, and not yet written. `server/shortage.rs` has the rules.

use std::sync::Arc;

use proto::kvrpcpb::Context;
use standalone::engine::{CF_WRITE, CfName, Direction};
use standalone::keys::KeyRange;
use standalone::storage::{Cursor, DynCursor};
use standalone::{Modify, Result, Storage, StorageReader};

use super::runs::Opened;
use super::{Leadership, Tracker, is_rollback, region_of, split_version};
use crate::server::shortage::Refusal;

/// The number of rollbacks that a cursor steps over before it adds or extends a run.
pub(super) const LONG_RUN: usize = 32;

/// A storage whose cursors over the records of one key skip rollbacks. It also refuses writes
/// while the disk is short of space.
pub(in crate::server) struct SkipRollbacks<S> {
    pub(in crate::server) storage: Arc<S>,
    /// The tracker of `storage`. Without one, cursors step over every rollback.
    pub(in crate::server) tracker: Option<Tracker>,
    /// The `start_ts` of the transaction whose rollbacks stay visible.
    pub(in crate::server) own: Option<u64>,
    /// The writes that the disk has no room for.
    pub(in crate::server) refusal: Option<Refusal>,
}

impl<S: Storage> Storage for SkipRollbacks<S> {
    type Reader = SkipReader<S::Reader>;

    async fn write(&self, context: &Context, batch: Vec<Modify>) -> Result<()> {
        match self.refusal.as_ref().and_then(|refusal| refusal.error_for(&batch)) {
            Some(error) => Err(error),
            None => self.storage.write(context, batch).await,
        }
    }

    async fn reader(&self, context: &Context) -> Result<Self::Reader> {
        // Read the clock first, so that the snapshot contains all changes up to this value.
        let clock = self.tracker.as_ref().map_or(0, |tracker| tracker.state().runs.clock());
        let reader = self.storage.reader(context).await?;
        let leadership = Leadership { region: region_of(context), term: reader.term() };
        let opened = Opened { leadership, clock };
        Ok(SkipReader { reader, tracker: self.tracker.clone(), opened, own: self.own })
    }
}

/// The reader of [`SkipRollbacks`].
pub(in crate::server) struct SkipReader<R> {
    reader: R,
    tracker: Option<Tracker>,
    opened: Opened,
    own: Option<u64>,
}

impl<R: StorageReader> StorageReader for SkipReader<R> {
    fn get_cf(&self, cf: CfName, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.reader.get_cf(cf, key)
    }

    fn iter_cf(&self, cf: CfName, range: KeyRange, direction: Direction) -> Result<DynCursor> {
        // A scan's cursor over many keys already passes all records of a key with one seek.
        let Some(shared) = single_key(&range).filter(|_| cf == CF_WRITE) else {
            return self.reader.iter_cf(cf, range, direction);
        };
        let own = self.own.map(|ts| [shared, &(!ts).to_be_bytes()].concat());
        let cursor = self.reader.iter_cf(cf, range, direction)?;
        if direction == Direction::Reverse {
            return Ok(cursor);
        }
        Ok(Box::new(SkipCursor { cursor, tracker: self.tracker.clone(), opened: self.opened, own }))
    }

    fn check_start(&self, range: &KeyRange, direction: Direction) -> Result<()> {
        self.reader.check_start(range, direction)
    }

    fn term(&self) -> u64 {
        self.reader.term()
    }
}

/// Returns the common prefix of a range from [`key::versions`](crate::mvcc::key::versions), and
/// `None` for other ranges.
fn single_key(range: &KeyRange) -> Option<&[u8]> {
    let (shared, _) = split_version(&range.start)?;
    let (end, oldest) = split_version(range.end.strip_suffix(&[0])?)?;
    (shared == end && oldest.is_zero()).then_some(shared)
}

struct SkipCursor {
    cursor: DynCursor,
    tracker: Option<Tracker>,
    opened: Opened,
    /// The engine key of the rollback that stays visible.
    own: Option<Vec<u8>>,
}

impl SkipCursor {
    /// Moves on if the current record is hidden. Returns false if no visible record follows.
    fn settle(&mut self) -> Result<bool> {
        if !is_rollback(self.cursor.value()) {
            return Ok(true);
        }
        let from = self.cursor.key().to_vec();
        let commit = self.pass_rollbacks()?.then(|| self.cursor.key().to_vec());
        let was_passed = |own: &&Vec<u8>| from <= **own && commit.as_ref().is_none_or(|c| *own < c);
        let Some(own) = self.own.as_ref().filter(was_passed) else { return Ok(commit.is_some()) };
        if self.cursor.seek(own)? && self.cursor.key() == &own[..] {
            return Ok(true);
        }
        // Return to the commit, or to the end, which is above all keys with our prefix letter.
        self.cursor.seek(commit.as_deref().unwrap_or(&[u8::MAX]))
    }

    /// Moves from a rollback to the next commit. Returns false if there is none.
    fn pass_rollbacks(&mut self) -> Result<bool> {
        let (mut first, mut last, mut steps) = (self.cursor.key().to_vec(), Vec::new(), 0);
        let mut there = true;
        while there && is_rollback(self.cursor.value()) {
            let (record, tracker) = (self.cursor.key(), self.tracker.as_ref());
            let run = tracker.and_then(|tracker| tracker.state().runs.around(record, self.opened));
            if let Some(run) = run {
                (first, last) = (first.min(run.0), run.1);
                there = self.cursor.seek(&[&last[..], &[0]].concat())?;
            } else {
                record.clone_into(&mut last);
                there = self.cursor.advance()?;
            }
            steps += 1;
        }
        if let Some(tracker) = self.tracker.as_ref().filter(|_| steps >= LONG_RUN) {
            tracker.state().runs.add(first, last, self.opened);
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
