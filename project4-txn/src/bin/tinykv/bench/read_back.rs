//! The workload `read-back`, which checks that no acknowledged write is lost. It uses only raw
//! calls, so it runs as soon as a cluster does.
//!
//! Each write has a number, a key of its own, and a value that follows from the number. Because no
//! key is written twice, there is only one right answer for it:
//!
//! | the write was | a later read must find |
//! |---|---|
//! | acknowledged | its value |
//! | not acknowledged, and so is *unknown* | anything: a leader may have committed it, and died before it answered |
//!
//! Reading a write back once would not be enough, because a store may be killed later. So every
//! tenth operation reads the next portion of *all* writes, and begins again after the newest one.
//! These rounds are several times as fast as the writes. A last round follows when the run ends.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use tokio::time::Instant;

use super::operations::raw_put;
use super::records::value;
use super::run::{Kind, Load, OperationError};

/// The percentage of checks among the operations.
const CHECK_OPERATIONS_PERCENT: u32 = 10;

/// The shortest wait that counts as a pause. It is just below the shortest election timeout.
pub const MIN_PAUSE: Duration = Duration::from_millis(250);

/// The state of a run, for its report and for the dashboard.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Summary {
    /// The number of writes that the cluster has confirmed.
    pub acknowledged: u64,
    /// The number of acknowledged writes that a read has found at least once.
    pub read_back: u64,
    /// The number of writes that ended without an acknowledgement.
    pub unknown: u64,
    /// The longest time for which a client is now waiting for a success.
    pub longest_current_wait: Duration,
    /// The longest such wait that has ended.
    pub longest_wait: Duration,
    /// The number of the ended waits that were [pauses](MIN_PAUSE).
    pub pauses: u64,
}

/// The clients' record of their writes, by the writes' numbers.
#[derive(Default)]
pub(super) struct Writes {
    /// The number of the next write.
    next_number: u64,
    /// The writes that are running or unknown.
    unacknowledged: BTreeSet<u64>,
    unknown_count: u64,
    /// The acknowledged writes that no check has found yet.
    unread: BTreeSet<u64>,
    /// The first write of the next check.
    next_number_to_check: u64,
    /// The time since which each client is waiting for a success.
    waiting_since: BTreeMap<u32, Instant>,
    longest_wait: Duration,
    pauses: u64,
}

impl Writes {
    /// Ends a client's wait, after a success or at the end of the run.
    fn end_wait(&mut self, client: u32) {
        let Some(waited) = self.waiting_since.remove(&client).map(|since| since.elapsed()) else {
            return;
        };
        self.longest_wait = self.longest_wait.max(waited);
        self.pauses += u64::from(waited >= MIN_PAUSE);
    }

    /// Returns the number for a new write.
    fn begin(&mut self) -> u64 {
        let number = self.next_number;
        self.next_number += 1;
        self.unacknowledged.insert(number);
        number
    }

    fn acknowledge(&mut self, number: u64) {
        self.unacknowledged.remove(&number);
        self.unread.insert(number);
    }

    /// Returns the next portion of the round. After the newest write, the next round begins.
    fn next_portion(&mut self, len: u64) -> Range<u64> {
        let start = self.next_number_to_check;
        let end = self.next_number.min(start + len);
        self.next_number_to_check = if end == self.next_number { 0 } else { end };
        start..end
    }

    /// Returns the writes of a portion that a read must find if it begins now.
    fn acknowledged_in(&self, portion: Range<u64>) -> Vec<u64> {
        portion.filter(|number| !self.unacknowledged.contains(number)).collect()
    }

    fn summary(&self) -> Summary {
        let acknowledged = self.next_number - self.unacknowledged.len() as u64;
        Summary {
            acknowledged,
            read_back: acknowledged - self.unread.len() as u64,
            unknown: self.unknown_count,
            longest_current_wait: self
                .waiting_since
                .values()
                .map(Instant::elapsed)
                .max()
                .unwrap_or_default(),
            longest_wait: self.longest_wait,
            pauses: self.pauses,
        }
    }
}

/// Returns the beginning of a write's key. The number comes first, because a region cannot split
/// between raw keys whose first eight bytes are equal.
fn prefix(number: u64) -> String {
    format!("ack{number:09x}/")
}

impl Load {
    /// Returns the state of the workload `read-back`.
    pub fn summary(&self) -> Summary {
        self.writes.lock().summary()
    }

    /// Returns a write's key. It ends with the run's time, so that no earlier run has written it.
    fn key_of(&self, number: u64) -> String {
        format!("{}{}", prefix(number), self.began_at_ms)
    }

    fn value_of(&self, number: u64) -> Vec<u8> {
        value(&mut ChaCha8Rng::seed_from_u64(number), self.value_size)
    }

    /// Executes one write or one check for this client, and notes how long it takes.
    pub(super) async fn read_back_operation(
        &self,
        client: u32,
        rng: &mut ChaCha8Rng,
    ) -> Result<Kind, OperationError> {
        // After a failure the wait goes on, because the cluster has not recovered.
        self.writes.lock().waiting_since.entry(client).or_insert_with(Instant::now);
        // A check of nothing would count as a success, even if the cluster refuses all writes.
        let is_check =
            rng.random_range(0..100) < CHECK_OPERATIONS_PERCENT && self.summary().acknowledged > 0;
        let done = if is_check {
            let portion = self.writes.lock().next_portion(self.batch() as u64);
            self.check(portion).await.map(|()| Kind::Scan)
        } else {
            self.write_new_key().await.map(|()| Kind::Insert)
        };
        if done.is_ok() {
            self.end_wait(client);
        }
        done
    }

    /// Records that a client no longer waits for a success.
    pub(super) fn end_wait(&self, client: u32) {
        self.writes.lock().end_wait(client);
    }

    async fn write_new_key(&self) -> Result<(), OperationError> {
        let number = self.writes.lock().begin();
        let answer = raw_put(&self.client, self.key_of(number).into(), self.value_of(number)).await;
        match answer {
            Ok(()) => self.writes.lock().acknowledge(number),
            Err(_) => self.writes.lock().unknown_count += 1,
        }
        answer.map_err(OperationError::Error)
    }

    /// Reads a portion of the writes, and compares it with the acknowledged ones.
    async fn check(&self, portion: Range<u64>) -> Result<(), OperationError> {
        // Before the read: a write that is acknowledged during it may be missing.
        let expected = self.writes.lock().acknowledged_in(portion.clone());
        if expected.is_empty() {
            return Ok(());
        }
        let start = prefix(portion.start).into_bytes();
        let end = prefix(portion.end).into_bytes();
        let pairs = self.raw_scan(start, &end, u32::MAX).await.map_err(OperationError::Error)?;
        let found: BTreeMap<&[u8], &[u8]> =
            pairs.iter().map(|pair| (&pair.key[..], &pair.value[..])).collect();
        for number in expected {
            let key = self.key_of(number);
            let fault = match found.get(key.as_bytes()) {
                None => "is missing",
                Some(value) if *value != self.value_of(number) => "has another value",
                Some(_) => {
                    self.writes.lock().unread.remove(&number);
                    continue;
                }
            };
            let lost = format!("an acknowledged write is lost: the key {key} {fault}");
            return Err(OperationError::Wrong(lost));
        }
        Ok(())
    }

    /// Reads all writes once more, after the clients have stopped.
    ///
    /// # Errors
    /// A write is lost, or the cluster does not answer.
    pub(super) async fn last_round(&self) -> Result<(), String> {
        let count = self.writes.lock().next_number;
        for start in (0..count).step_by(self.batch()) {
            let end = count.min(start + self.batch() as u64);
            self.check(start..end).await.map_err(|error| match error {
                OperationError::Wrong(lost) => lost,
                OperationError::Error(why) => format!("cannot read the writes back: {why}"),
            })?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_acknowledged_writes_must_be_found() {
        let mut writes = Writes::default();
        let first = writes.begin();
        let _unanswered = writes.begin();
        let third = writes.begin();
        writes.acknowledge(third);
        writes.acknowledge(first);
        assert_eq!(writes.acknowledged_in(0..3), [first, third]);
        assert_eq!(writes.summary(), Summary { acknowledged: 2, ..Summary::default() });
    }

    #[test]
    fn each_pause_counts_even_after_a_longer_one() {
        let mut writes = Writes::default();
        for waited in [4 * MIN_PAUSE, MIN_PAUSE] {
            writes.waiting_since.insert(1, Instant::now() - waited);
            writes.end_wait(1);
        }
        let Summary { pauses, longest_wait, longest_current_wait, .. } = writes.summary();
        assert_eq!((pauses, longest_current_wait), (2, Duration::ZERO));
        assert!(longest_wait >= 4 * MIN_PAUSE);
    }

    #[test]
    fn a_round_reaches_the_newest_write_and_begins_again() {
        let mut writes = Writes::default();
        for _ in 0..5 {
            writes.begin();
        }
        let portions: Vec<_> = (0..4).map(|_| writes.next_portion(2)).collect();
        assert_eq!(portions, [0..2, 2..4, 4..5, 0..2]);
    }
}
