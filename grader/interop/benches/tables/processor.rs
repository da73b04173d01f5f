//! Measures processor time, to separate the cost of the client from that of the servers.

use std::fs;
use std::ops::{AddAssign, Sub};

/// The length of a tick in `/proc`, in microseconds.
const TICK: f64 = 10_000.;

/// The heading of the columns that [`ProcessorTime::columns`] returns.
pub const HEADING: &str = "µs per call: client servers";

/// Processor time in microseconds. Both numbers are 0 on a system without `/proc`.
#[derive(Debug, Clone, Copy, Default)]
pub struct ProcessorTime {
    /// The time of this process.
    client: f64,
    /// The time of the whole machine, including the kernel's work for disks and sockets.
    machine: f64,
}

impl ProcessorTime {
    /// Returns the time that was used so far.
    pub fn now() -> Self {
        let read = |path| fs::read_to_string(path).unwrap_or_default();
        let (own, all) = (read("/proc/self/stat"), read("/proc/stat"));
        // The name of a process may contain spaces, so count from its end.
        let own = own.rsplit_once(')').map_or("", |(_, fields)| fields);
        // See proc(5): utime and stime; then user, nice, system, irq and softirq.
        ProcessorTime { client: sum(own, &[11, 12]), machine: sum(&all, &[1, 2, 3, 6, 7]) }
    }

    /// Returns the time per call of the client, and of everything else.
    pub fn columns(self, calls: usize) -> String {
        #[allow(clippy::cast_precision_loss)]
        let calls = calls.max(1) as f64;
        format!("{:>19.0} {:>7.0}", self.client / calls, (self.machine - self.client) / calls)
    }
}

fn sum(line: &str, fields: &[usize]) -> f64 {
    let ticks = |&at: &usize| line.split_whitespace().nth(at)?.parse::<f64>().ok();
    fields.iter().filter_map(ticks).sum::<f64>() * TICK
}

impl Sub for ProcessorTime {
    type Output = Self;

    fn sub(self, earlier: Self) -> Self {
        let (client, machine) = (self.client - earlier.client, self.machine - earlier.machine);
        ProcessorTime { client, machine }
    }
}

impl AddAssign for ProcessorTime {
    fn add_assign(&mut self, more: Self) {
        self.client += more.client;
        self.machine += more.machine;
    }
}
