//! The failures of the link to one store: which of them are logged, and when the link counts as cut.

use std::time::{Duration, Instant};

/// The time for which a link must keep failing before the first warning. A restart is quicker.
const FIRST_WARNING_DELAY: Duration = Duration::from_secs(2);

/// The minimum time between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The time without a failure after which an outage is over. A new connection is not enough, because
/// it may break again and again. Each break can take as long as the longest wait for a ping.
const RECOVERY_DELAY: Duration = Duration::from_secs(90);

/// The time without a connection after which a link is cut.
const CUT_DELAY: Duration = Duration::from_secs(5);

/// The time after its last lost message at which a link is no longer needed, as one to a removed store.
const NEED_TIMEOUT: Duration = Duration::from_secs(30);

/// The latest series of failures.
#[derive(Default)]
#[expect(clippy::struct_field_names, reason = "each is a point in time")]
pub(super) struct Outage {
    began_at: Option<Instant>,
    failed_at: Option<Instant>,
    lost_message_at: Option<Instant>,
    warned_at: Option<Instant>,
    /// `None` while there is a connection, and before the first attempt has ended.
    disconnected_at: Option<Instant>,
}

fn is_older(time: Option<Instant>, age: Duration, now: Instant) -> bool {
    time.is_some_and(|time| now - time >= age)
}

fn is_younger(time: Option<Instant>, age: Duration, now: Instant) -> bool {
    time.is_some_and(|time| now - time < age)
}

impl Outage {
    pub(super) fn connect(&mut self) {
        self.disconnected_at = None;
    }

    /// Records that messages were dropped after a failure.
    pub(super) fn lose_messages(&mut self, now: Instant) {
        self.lost_message_at = Some(now);
    }

    /// Records a failure, and returns true if it deserves a warning. The warning is repeated only
    /// while the link is needed.
    pub(super) fn fail(&mut self, now: Instant) -> bool {
        if !is_younger(self.failed_at, RECOVERY_DELAY, now) {
            self.began_at = Some(now);
            self.warned_at = None;
        }
        self.failed_at = Some(now);
        self.disconnected_at.get_or_insert(now);
        let is_due = match self.warned_at {
            None => is_older(self.began_at, FIRST_WARNING_DELAY, now),
            Some(last) => now - last >= WARNING_INTERVAL && self.lost_message_at > Some(last),
        };
        if is_due {
            self.warned_at = Some(now);
        }
        is_due
    }

    /// Returns true if the link is needed, and has had no connection for a while.
    pub(super) fn is_cut(&self, now: Instant) -> bool {
        is_older(self.disconnected_at, CUT_DELAY, now)
            && is_younger(self.lost_message_at, NEED_TIMEOUT, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lets a link fail at these seconds, and returns the seconds of the warnings.
    fn warnings(failures: impl Iterator<Item = u64>, is_needed: bool) -> Vec<u64> {
        let (mut outage, start) = (Outage::default(), Instant::now());
        let warns = |second: &u64| {
            let now = start + Duration::from_secs(*second);
            outage.connect();
            if is_needed {
                outage.lose_messages(now);
            }
            outage.fail(now)
        };
        failures.filter(warns).collect()
    }

    #[test]
    fn a_link_that_keeps_failing_warns_once_a_minute_while_it_is_needed() {
        assert_eq!(warnings(0..150, true), [2, 62, 122]);
        assert_eq!(warnings(0..150, false), [2]);
    }

    #[test]
    fn a_connection_that_breaks_again_and_again_warns_but_a_single_break_does_not() {
        assert_eq!(warnings((0..200).step_by(65), true), [65, 130, 195]);
        assert_eq!(warnings((0..500).step_by(100), true), [0; 0]);
    }

    #[test]
    fn only_a_needed_link_without_a_connection_is_cut() {
        let (mut outage, start) = (Outage::default(), Instant::now());
        outage.fail(start);
        assert!(!outage.is_cut(start + CUT_DELAY), "it has had nothing to deliver");
        outage.lose_messages(start);
        assert!(!outage.is_cut(start));
        assert!(outage.is_cut(start + CUT_DELAY));
        assert!(!outage.is_cut(start + NEED_TIMEOUT));
        outage.connect();
        assert!(!outage.is_cut(start + CUT_DELAY));
    }
}
