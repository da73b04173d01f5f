//! Unique ids: a counter with a saved bound ahead of it.
//!
//! The scheduler does not save each id. It saves a *bound*: all allocated ids are below it. So a
//! thousand ids cost one save. A restart continues at the bound. It skips some ids and repeats
//! none. Timestamps work in the same way.

use super::outbox::Outbox;
use super::saved;

/// The distance by which the bound is raised.
pub const ID_STEP: u64 = 1000;

/// The largest id that a report may claim to be in use; larger ones are ignored. No real cluster
/// gets that far. Status pages show ids as JSON numbers, which are exact up to twice this value. So
/// even if a forged report names this id, half of the ids that JSON can represent exactly are still
/// available.
pub const MAX_ID: u64 = 1 << 52;

/// The source of ids.
///
/// - `last < bound`, and neither this process nor an earlier one has allocated `bound` or a larger
///   id.
/// - Id 0 is never allocated: it means "none" in every message.
#[derive(Debug)]
pub struct Ids {
    last: u64,
    bound: u64,
}

impl Ids {
    /// Creates a source whose first id is the saved `bound`. If no bound was saved yet (0), the
    /// first id is 1.
    pub fn new(bound: u64) -> Self {
        let bound = bound.max(1);
        Ids { last: bound - 1, bound }
    }

    /// Returns the next id, and keeps the invariants of [`Ids`].
    ///
    /// No crash repeats an id: before an answer with the id leaves, a larger bound is on disk,
    /// under `saved::ID_BOUND`. One save lasts for [`ID_STEP`] ids.
    pub fn next(&mut self, outbox: &mut Outbox) -> u64 {
        // BEGIN SOLUTION 3C.ids
        self.last += 1;
        // A restart begins at the saved bound, so the id that equals it already needs a new one.
        if self.last >= self.bound {
            self.bound = self.last + ID_STEP;
            // `save` holds the answer back until the bound is on the disk.
            outbox.save(saved::ID_BOUND.to_vec(), saved::number(self.bound));
        }
        self.last
        // END SOLUTION
    }

    /// Continues above `id`, which is in use. The scheduler may not know the id: it may have been
    /// chosen by the first store, or allocated after the scheduler's copy of its data was made.
    ///
    /// Ignores ids above [`MAX_ID`].
    pub fn skip(&mut self, id: u64, outbox: &mut Outbox) {
        if id > self.last && id <= MAX_ID {
            self.last = id;
            if self.last >= self.bound {
                self.bound = self.last + ID_STEP;
                outbox.save(saved::ID_BOUND.to_vec(), saved::number(self.bound));
            }
        }
    }

    /// Skips the next [`ID_STEP`] ids. An id that was allocated just before a restart may not be in
    /// use yet, so no store reports it. The split that it was meant for may still be under way.
    pub fn leave_gap(&mut self, outbox: &mut Outbox) {
        self.skip(self.last + ID_STEP, outbox);
    }
}
