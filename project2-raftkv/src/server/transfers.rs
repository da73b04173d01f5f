//! The snapshots that the transport is sending, and those that it has sent recently.
//!
//! - A region's snapshot is never sent to a store while another one is on its way there.
//! - A store gets [`MAX_SNAPSHOTS_PER_STORE`] snapshots at a time. On a slow link, more would only
//!   delay the first.
//! - A store may drop a snapshot, for example because its range is not free yet. Raft then sends it
//!   again at once. So each repetition waits twice as long as the one before.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Semaphore;

use crate::{RegionId, StoreId};

/// The number of snapshots that are sent to one store at a time.
const MAX_SNAPSHOTS_PER_STORE: usize = 2;

/// The first and the longest pause before a repetition.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(10));

/// The time after which another snapshot no longer counts as a repetition.
const REPETITION_WINDOW: Duration = Duration::from_secs(5);

struct Transfer {
    /// The time that it has waited because it is a repetition.
    repetition_delay: Duration,
    ended_at: Option<Instant>,
    /// Shared by all transfers to the same store.
    turns: Arc<Semaphore>,
}

/// The latest transfers, by receiving store and region.
#[derive(Default)]
pub(super) struct Transfers(BTreeMap<(StoreId, RegionId), Transfer>);

impl Transfers {
    /// Records a new transfer, which must wait for the returned time and then for its turn. Returns
    /// `None` if the region's previous transfer to this store still runs.
    pub(super) fn begin(
        &mut self,
        to: u64,
        region: u64,
        now: Instant,
    ) -> Option<(Duration, Arc<Semaphore>)> {
        self.0.retain(|_, old| old.ended_at.is_none_or(|ended| now - ended < REPETITION_WINDOW));
        let pause = match self.0.get(&(to, region)) {
            None => Duration::ZERO,
            Some(Transfer { ended_at: None, .. }) => return None,
            Some(previous) => (previous.repetition_delay * 2).clamp(BACK_OFF.0, BACK_OFF.1),
        };
        let sibling = self.0.range((to, 0)..=(to, u64::MAX)).next();
        let turns = sibling.map_or_else(
            || Semaphore::new(MAX_SNAPSHOTS_PER_STORE).into(),
            |(_, s)| s.turns.clone(),
        );
        self.0.insert(
            (to, region),
            Transfer { repetition_delay: pause, ended_at: None, turns: turns.clone() },
        );
        Some((pause, turns))
    }

    pub(super) fn end(&mut self, to: u64, region: u64, now: Instant) {
        self.0.entry((to, region)).and_modify(|transfer| transfer.ended_at = Some(now));
    }

    /// Returns the receiver of each running transfer, in ascending order. Transfers that have been
    /// repeated for a long time are left out, because they are not progress.
    pub(super) fn receivers(&self) -> Vec<u64> {
        let is_progress = |transfer: &Transfer| {
            transfer.ended_at.is_none() && transfer.repetition_delay < BACK_OFF.1
        };
        self.0.iter().filter(|(_, transfer)| is_progress(transfer)).map(|(key, _)| key.0).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_running_snapshot_is_not_repeated_and_a_futile_one_backs_off() {
        let (mut transfers, now) = (Transfers::default(), Instant::now());
        let mut pauses = Vec::new();
        for _ in 0..10 {
            pauses.push(transfers.begin(2, 7, now).unwrap().0.as_millis());
            assert!(transfers.begin(2, 7, now).is_none());
            assert_eq!(transfers.receivers().len(), usize::from(pauses.len() < 9));
            transfers.end(2, 7, now);
        }
        assert_eq!(pauses, [0, 100, 200, 400, 800, 1600, 3200, 6400, 10_000, 10_000]);
        assert_eq!(transfers.begin(2, 7, now + REPETITION_WINDOW).unwrap().0, Duration::ZERO);
    }

    #[test]
    fn only_snapshots_to_the_same_store_take_turns() {
        let (mut transfers, now) = (Transfers::default(), Instant::now());
        let turns = [(2, 7), (2, 8), (3, 7), (2, 9)]
            .map(|(to, region)| transfers.begin(to, region, now).unwrap().1.try_acquire_owned());
        assert_eq!(turns.map(|turn| turn.is_ok()), [true, true, true, false]);
    }
}
