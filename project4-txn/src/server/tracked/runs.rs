//! The known *runs*: ranges of one key's records that are all of a kind that readers skip.
//!
//! A commit can land in the middle of a run, because its timestamp may be older than later
//! rollbacks. A reader that skipped this commit would return an old value. Three rules prevent
//! that. A *change* is any write of a record, except a new one of the skipped kind.
//!
//! - A change removes the run around it, before it goes to the storage.
//! - A reader adds a run only if its snapshot contains every change of the key that has begun.
//! - A reader uses a run only if its snapshot contains the changes from before the run was added.
//!
//! Changes are counted per *stripe*, a hash of the key, so that memory is bounded. A collision only
//! means that a later reader has to add the run.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::ops::Bound::{Included, Unbounded};

use super::{Leadership, split_version};

/// The number of stripes.
const STRIPE_COUNT: usize = 4096;

/// The maximum number of runs. At this limit all are dropped, and readers add the hot ones again.
const MAX_RUNS: usize = 4096;

/// The moment at which a reader was opened.
#[derive(Clone, Copy)]
pub(super) struct ReaderStart {
    pub(super) leadership: Leadership,
    /// The tracker's clock before the snapshot was taken.
    pub(super) write_clock: u64,
}

struct Run {
    /// The engine key of the newest record.
    newest_key: Vec<u8>,
    /// The earliest reader that may use the run.
    earliest_reader: ReaderStart,
}

#[derive(Default)]
struct Stripe {
    writes_in_flight: usize,
    /// The clock at the end of the last change.
    last_change_clock: u64,
    /// For each region, the last term that had a change with an unknown outcome.
    uncertain_term_by_region: BTreeMap<u64, u64>,
}

/// The runs of a store. They never overlap.
#[derive(Default)]
pub(super) struct Runs {
    /// The runs, by the engine key of their oldest record.
    by_oldest_key: BTreeMap<Vec<u8>, Run>,
    stripes: BTreeMap<usize, Stripe>,
}

fn stripe_of(engine_key: &[u8]) -> usize {
    let shared = split_version(engine_key).map(|(shared, _)| shared);
    let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(shared);
    usize::try_from(hash % STRIPE_COUNT as u64).unwrap_or_default()
}

impl Runs {
    /// Returns the first and last engine key of the run around a record, if the reader may use it.
    pub(super) fn around(&self, record: &[u8], reader: ReaderStart) -> Option<(Vec<u8>, Vec<u8>)> {
        let (last, run) = self.overlapping(record, record)?;
        let usable = run.earliest_reader.leadership == reader.leadership
            && run.earliest_reader.write_clock <= reader.write_clock;
        usable.then(|| (run.newest_key.clone(), last.clone()))
    }

    /// Adds a run that a reader has found, unless the reader may have missed a change.
    pub(super) fn add(&mut self, first: Vec<u8>, last: Vec<u8>, reader: ReaderStart) {
        let Leadership { region_id: region, term } = reader.leadership;
        let stripe = self.stripes.entry(stripe_of(&first)).or_default();
        let is_uncertain =
            stripe.uncertain_term_by_region.get(&region).is_some_and(|last| *last >= term);
        if stripe.writes_in_flight > 0
            || stripe.last_change_clock > reader.write_clock
            || is_uncertain
        {
            return;
        }
        let since = ReaderStart { write_clock: stripe.last_change_clock, ..reader };
        self.remove(&first, &last);
        if self.by_oldest_key.len() == MAX_RUNS {
            self.by_oldest_key.clear();
        }
        self.by_oldest_key.insert(last, Run { newest_key: first, earliest_reader: since });
    }

    /// Begins the change of a record. Pass the returned stripe to [`Runs::end_change`].
    pub(super) fn begin_change(&mut self, record: &[u8]) -> usize {
        self.remove(record, record);
        let stripe = stripe_of(record);
        self.stripes.entry(stripe).or_default().writes_in_flight += 1;
        stripe
    }

    /// Ends the changes of one write. `uncertain` is its term if it may still take effect there.
    pub(super) fn end_change(
        &mut self,
        stripes: &[usize],
        clock: u64,
        uncertain: Option<Leadership>,
    ) {
        for &stripe in stripes {
            let stripe = self.stripes.entry(stripe).or_default();
            stripe.writes_in_flight -= 1;
            stripe.last_change_clock = clock;
            if let Some(Leadership { region_id: region, term }) = uncertain {
                let last = stripe.uncertain_term_by_region.entry(region).or_default();
                *last = term.max(*last);
            }
        }
    }

    fn overlapping(&self, first: &[u8], last: &[u8]) -> Option<(&Vec<u8>, &Run)> {
        let next = self.by_oldest_key.range::<[u8], _>((Included(first), Unbounded)).next();
        next.filter(|(_, run)| &run.newest_key[..] <= last)
    }

    fn remove(&mut self, first: &[u8], last: &[u8]) {
        while let Some(key) = self.overlapping(first, last).map(|(key, _)| key.clone()) {
            self.by_oldest_key.remove(&key);
        }
    }
}
