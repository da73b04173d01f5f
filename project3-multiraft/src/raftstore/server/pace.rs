//! Slows the ticks of the regions when a store has more of them than its processor can serve.
//!
//! Each tick makes the awake regions send heartbeats or campaign. If these messages take longer
//! than a tick to handle, they pile up until every vote arrives after its election has timed out.
//! No region then finds a leader, so none falls asleep, and the overload never ends.
//!
//! So the regions get their next tick only after a multiple of the work that their last one took.
//! That work grows with their number. The requests of clients do not count, so they cannot delay a
//! failover. `raftstore/ticks.rs` lists the timers that slow down.
//!
//! A wait for a core is not work. If it counted, a wait of 25 ms would stop a store's heartbeats for
//! longer than the election timeout of the others, and a busy laptop would keep losing its leaders.
//!
//! But a store cannot handle its messages during a wait, and with a tenth of a core, it waits most of
//! the time. Its clock then misses ticks. So such a gap counts only in part as time between two ticks
//! of the regions. That part is still enough for a store with few awake regions.

use std::time::Duration;

use raftkv::peer::Micros;
use raftkv::server::TICK;

/// The advice for a store that is overloaded.
pub const WAY_OUT_OF_OVERLOAD: &str = "it recovers by itself when its idle regions sleep. If this \
    lasts, use a release build, give the store more cores, or add stores";

/// The time between two ticks as a multiple of a tick's duration, if all regions sleep. Three stores
/// on one core then leave most of it to their clients.
const ASLEEP_TICK_GAP_FACTOR: u64 = 8;

/// The same if all regions are awake. Their messages cost several times as much as the tick, and
/// other stores may share the core. The number comes from trials with three stores on one core.
const AWAKE_TICK_GAP_FACTOR: u64 = 32;

/// The clock has missed a tick if two of its ticks are further apart than this.
const MAX_CLOCK_GAP: Micros = TICK + TICK / 2;

/// Such a gap counts only as much as the store has worked in it, but at least this much.
const MIN_COUNTED_GAP: Micros = TICK / 5;

/// A tick is slow if its awake regions delay the next one for longer than this.
const MAX_USUAL_DELAY: Micros = 2 * TICK;

/// A tick is also slow if it costs more than this, even if all regions sleep.
const MAX_USUAL_COST: Micros = TICK / 2;

/// A store is overloaded when all its ticks have been slow for this time.
const OVERLOAD_DELAY: Micros = 1_000_000;

/// The shortest time between two warnings in the log.
const WARNING_INTERVAL: Micros = 60_000_000;

/// The number of ticks whose durations are kept.
const RECENT_TICKS: usize = 8;

/// A tick counts for at most this multiple of the shortest recent one.
const MAX_COST_GROWTH_FACTOR: u64 = 4;

/// Returns the processor time that this thread has used.
#[cfg(any(target_os = "linux", target_os = "macos"))]
pub(super) fn work_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    Duration::try_from(time).expect("processor time is not negative")
}

/// Returns the time since some fixed moment, waits included. Windows counts a thread's processor
/// time in steps that are longer than most ticks.
#[cfg(not(any(target_os = "linux", target_os = "macos")))]
pub(super) fn work_time() -> Duration {
    static START: std::sync::LazyLock<std::time::Instant> =
        std::sync::LazyLock::new(std::time::Instant::now);
    START.elapsed()
}

/// A tick of the regions.
#[derive(Debug, Clone, Copy)]
pub(super) struct Tick {
    pub(super) began: Micros,
    /// The duration, by [`work_time`].
    pub(super) took: Micros,
    pub(super) regions: usize,
    pub(super) awake_regions: usize,
}

/// Decides when the regions get their next tick.
#[derive(Debug, Default)]
pub(super) struct Pace {
    /// The durations of the last ticks, the newest first.
    recent: [Micros; RECENT_TICKS],
    next_tick: Micros,
    /// The time and the [`work_time`] at the last tick of the clock.
    last_clock_tick: Option<(Micros, Duration)>,
    /// The time that the regions have waited for their next tick while the store had no core.
    starved_delay: Micros,
    /// The first tick of the current series of slow ticks.
    slow_since: Option<Micros>,
    is_overloaded: bool,
    next_warning: Micros,
}

impl Pace {
    /// Notes a tick of the clock, with the [`work_time`] at that moment.
    pub(super) fn tick_clock(&mut self, now: Micros, worked: Duration) {
        let (before, worked_before) = self.last_clock_tick.unwrap_or((now, worked));
        self.last_clock_tick = Some((now, worked));
        let gap = now.saturating_sub(before);
        if gap <= MAX_CLOCK_GAP {
            return;
        }
        let work = worked.saturating_sub(worked_before).as_micros().try_into().unwrap_or(gap);
        let lost = gap.saturating_sub(work.max(MIN_COUNTED_GAP));
        self.next_tick += lost;
        if !self.is_due(now) {
            self.starved_delay += lost;
        }
    }

    pub(super) fn is_due(&self, now: Micros) -> bool {
        now >= self.next_tick
    }

    pub(super) fn is_overloaded(&self) -> bool {
        self.is_overloaded
    }

    /// Notes a tick's duration, and returns the part that counts. A few long ticks mean nothing,
    /// because [`work_time`] can still contain a wait: on Windows, or in a paused virtual machine.
    fn cost(&mut self, took: Micros) -> Micros {
        let previous = self.recent[0];
        self.recent.rotate_right(1);
        self.recent[0] = took;
        let shortest = self.recent.into_iter().fold(took, Micros::min);
        took.min(previous).min(MAX_COST_GROWTH_FACTOR * shortest)
    }

    pub(super) fn record(&mut self, Tick { began, took, regions, awake_regions: awake }: Tick) {
        let cost = self.cost(took);
        let awake_cost = cost * awake as u64 / regions.max(1) as u64;
        let awake_delay = AWAKE_TICK_GAP_FACTOR * awake_cost;
        let delay = awake_delay + ASLEEP_TICK_GAP_FACTOR * cost.saturating_sub(awake_cost);
        self.next_tick = began + delay;

        let starved_delay = std::mem::take(&mut self.starved_delay);
        let is_slow = awake_delay + starved_delay > MAX_USUAL_DELAY || cost > MAX_USUAL_COST;
        self.slow_since = is_slow.then(|| self.slow_since.unwrap_or(began));
        self.is_overloaded = self.slow_since.is_some_and(|since| began - since >= OVERLOAD_DELAY);
        if self.is_overloaded && began >= self.next_warning {
            self.next_warning = began + WARNING_INTERVAL;
            tracing::warn!(
                regions,
                awake,
                tick_ms = (delay + starved_delay) / 1_000,
                "this store is overloaded, so its elections are slow: {WAY_OUT_OF_OVERLOAD}"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs ten seconds of the clock. Returns the number of the regions' ticks.
    fn ticks(pace: &mut Pace, start: Micros, awake: usize, took: impl Fn(u64) -> Micros) -> u64 {
        let mut count = 0;
        for began in (0..200).map(|tick| start + tick * TICK) {
            if pace.is_due(began) {
                pace.record(Tick {
                    began,
                    took: took(count),
                    regions: 1_000,
                    awake_regions: awake,
                });
                count += 1;
            }
        }
        count
    }

    /// A store whose regions are all awake. Each of their ticks takes `took`.
    #[derive(Default)]
    struct AwakeStore {
        pace: Pace,
        took: Micros,
        now: Micros,
        worked: Duration,
    }

    impl AwakeStore {
        /// Runs a hundred ticks of the clock, each after a `gap` with this much `work`. Returns the
        /// number of the regions' ticks.
        fn run(&mut self, gap: Micros, work: Micros) -> usize {
            (0..100).filter(|_| self.tick(gap, work)).count()
        }

        fn tick(&mut self, gap: Micros, work: Micros) -> bool {
            self.now += gap;
            self.worked += Duration::from_micros(work);
            self.pace.tick_clock(self.now, self.worked);
            let is_due = self.pace.is_due(self.now);
            if is_due {
                let (began, took) = (self.now, self.took);
                self.pace.record(Tick { began, took, regions: 1, awake_regions: 1 });
            }
            is_due
        }
    }

    #[test]
    fn a_store_with_little_of_a_core_ticks_many_regions_less_often_until_it_gets_more() {
        let mut store = AwakeStore { took: 1_500, ..Default::default() };
        assert_eq!(store.run(TICK, 6_000), 100);
        assert_eq!(store.run(2 * TICK, 6_000), 20);
        assert!(store.pace.is_overloaded());
        assert_eq!(store.run(TICK, 6_000), 100);
        assert!(!store.pace.is_overloaded());
    }

    #[test]
    fn a_store_with_little_of_a_core_ticks_few_regions_whenever_it_runs() {
        let mut store = AwakeStore { took: 300, ..Default::default() };
        assert_eq!(store.run(2 * TICK, 1_000), 100);
        assert!(!store.pace.is_overloaded());
    }

    #[test]
    fn long_work_for_clients_costs_no_tick() {
        let mut store = AwakeStore { took: 1_500, ..Default::default() };
        assert_eq!(store.run(2 * TICK, 2 * TICK), 100);
        assert!(!store.pace.is_overloaded());
    }

    #[test]
    fn a_long_stop_of_the_process_delays_only_one_tick() {
        let mut store = AwakeStore { took: 1_500, ..Default::default() };
        store.run(TICK, 6_000);
        assert!(!store.tick(60_000_000, 0));
        assert!(store.tick(TICK, 6_000));
        assert!(!store.pace.is_overloaded());
    }

    #[test]
    fn a_pause_of_the_process_costs_no_tick() {
        let mut pace = Pace::default();
        let took = |tick| if tick == 9 { 5_000_000 } else { 1_000 };
        assert_eq!(ticks(&mut pace, 0, 1_000, took), 200);
        assert!(!pace.is_overloaded());
    }

    #[test]
    fn waits_among_cheap_ticks_cost_no_tick() {
        for waits_in_a_row in 1..8 {
            let mut pace = Pace::default();
            let took = |tick| if tick % 8 < waits_in_a_row { 30_300 } else { 300 };
            assert_eq!(ticks(&mut pace, 0, 1_000, took), 200, "{waits_in_a_row} waits in a row");
        }
    }

    #[cfg(any(target_os = "linux", target_os = "macos"))]
    #[test]
    fn a_wait_is_not_work() {
        let wait = Duration::from_millis(200);
        let began = work_time();
        std::thread::sleep(wait);
        assert!(work_time() < began + wait);
    }

    #[test]
    fn an_overload_ends_when_the_regions_sleep() {
        let mut pace = Pace::default();
        assert_eq!(ticks(&mut pace, 0, 1_000, |_| 6_000), 56);
        assert!(pace.is_overloaded());
        assert_eq!(ticks(&mut pace, 10_200_000, 0, |_| 6_000), 200);
        assert!(!pace.is_overloaded());
    }

    /// Ten thousand sleeping regions take 15 ms on a slow core, and nothing is wrong with them.
    #[test]
    fn sleeping_regions_are_an_overload_only_if_they_take_half_a_tick() {
        for (took, is_overloaded) in [(15_000, false), (30_000, true)] {
            let mut pace = Pace::default();
            ticks(&mut pace, 0, 1_000, |_| took);
            assert!(pace.is_overloaded());
            ticks(&mut pace, 10_000_000, 0, |_| took);
            assert_eq!(pace.is_overloaded(), is_overloaded, "{took} µs");
        }
    }
}
