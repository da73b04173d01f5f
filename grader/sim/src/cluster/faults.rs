//! Faults as data: a list that can be replayed, printed and shortened.
//!
//! A [`TimedFault`] includes its own end, such as the restart or the repair. So one fault can be
//! removed from the list without an effect on the others. This makes it possible to shorten the
//! list of a failed run.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::protocol::{Channel, Micros, NodeId};
use super::setup::{MS, NetworkModel, SECOND};
use crate::disk::DiskCall;
use crate::history::at;
use crate::rng::Rng;

/// The store that a fault affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Who {
    /// A fixed store.
    Node(NodeId),
    /// The leader of region 1, or of the lowest existing region, when the fault begins. If there is
    /// no leader, the running store with the lowest id.
    Leader,
}

/// The part of a store's files that survives a crash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cut {
    /// Only the process ends. All writes survive.
    Kill,
    /// The power fails. All synced writes survive, and any part of the others.
    Power,
}

/// A point between two effects of an input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Point {
    /// Before a sync takes effect.
    BeforeSync,
    /// After a sync, before the next effect.
    AfterSync,
    /// Before a message is sent.
    BeforeSend,
    /// After a message is sent, before the next effect.
    AfterSend,
    /// Before an answer is sent.
    BeforeReply,
    /// After an answer is sent.
    AfterReply,
}

/// The types of faults.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fault {
    /// The store is down until the fault ends.
    Crash(Who, Cut),
    /// The store crashes when it passes this point for the `nth` time (from 1). Then it is down for
    /// the duration of the fault.
    CrashAt(Who, Point, u64, Cut),
    /// Stores in different groups cannot communicate. Stores that no group contains form another
    /// group.
    Partition(Vec<Vec<NodeId>>),
    /// The store cannot communicate with any other.
    Isolate(Who),
    /// Messages from the first store to the second are lost.
    OneWay(NodeId, NodeId),
    /// If true, all messages from the store are lost. If false, all messages to it.
    Half(Who, bool),
    /// Replaces the behaviour of the network.
    Network(NetworkModel),
    /// Messages from the first store to the second take this much longer.
    SlowLink(NodeId, NodeId, Micros),
    /// The next messages from the first store to the second on this channel are lost. The last
    /// field is the number of these messages.
    DropNext(NodeId, NodeId, Channel, u32),
    /// The store's disks and threads are slower by this factor.
    SlowDisk(Who, u32),
    /// The `nth` call of this type on this file fails. An empty name means every file. The store
    /// must stop. One second later, it starts again on a new disk with all synced data. If the
    /// error has not occurred when the fault ends, it is cancelled.
    DiskError(Who, String, DiskCall, u64),
    /// The store does not run.
    Pause(Who),
    /// The store's clock is fast or slow by this many parts per million.
    Drift(Who, i32),
}

/// A fault with its time and duration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimedFault {
    /// The time when it begins.
    pub at: Micros,
    /// Its duration. Then the world repairs it.
    pub lasts: Micros,
    pub fault: Fault,
}

/// The relative frequency of each type of fault, for random schedules. 0 disables a type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Chaos {
    /// Crashes. Half of them affect the leader.
    pub crashes: u32,
    /// Crashes at a point between two effects.
    pub crash_points: u32,
    /// Partitions into groups, or of a single store.
    pub partitions: u32,
    /// Links and stores that lose messages in one direction.
    pub one_way: u32,
    /// Periods with [`NetworkModel::STORM`].
    pub storms: u32,
    /// Slow links and slow disks.
    pub slow: u32,
    /// Pauses of stores.
    pub pauses: u32,
    /// Clocks that are fast or slow by at most `drift_ppm`.
    pub drifts: u32,
    pub disk_errors: u32,
    /// The largest error of a clock for `drifts`, in parts per million.
    pub drift_ppm: i32,
    /// The average time between the beginnings of two faults.
    pub every: Micros,
    /// The longest duration of a fault.
    pub lasts: Micros,
}

impl Chaos {
    /// No faults.
    pub const NONE: Chaos = Chaos {
        crashes: 0,
        crash_points: 0,
        partitions: 0,
        one_way: 0,
        storms: 0,
        slow: 0,
        pauses: 0,
        drifts: 0,
        disk_errors: 0,
        drift_ppm: 0,
        every: SECOND,
        lasts: 3 * SECOND,
    };
    /// Only network faults.
    pub const NETWORK: Chaos =
        Chaos { partitions: 4, one_way: 2, storms: 2, slow: 1, ..Chaos::NONE };
    /// Only crashes.
    pub const CRASHES: Chaos = Chaos { crashes: 3, crash_points: 3, ..Chaos::NONE };
    /// All types of faults. Clocks are off by at most 500 ppm.
    pub const ALL: Chaos = Chaos {
        crashes: 4,
        crash_points: 4,
        partitions: 4,
        one_way: 2,
        storms: 2,
        slow: 2,
        pauses: 1,
        drifts: 1,
        disk_errors: 1,
        drift_ppm: 500,
        every: SECOND,
        lasts: 3 * SECOND,
    };

    /// Draws a schedule of faults for these stores, from `from` to `until`.
    pub fn schedule(
        &self,
        rng: &mut Rng,
        nodes: &[NodeId],
        from: Micros,
        until: Micros,
    ) -> Vec<TimedFault> {
        let weights = [
            self.crashes,
            self.crash_points,
            self.partitions,
            self.one_way,
            self.storms,
            self.slow,
            self.pauses,
            self.drifts,
            self.disk_errors,
        ];
        let total: u32 = weights.iter().sum();
        let mut faults = Vec::new();
        let mut at = from;
        while total > 0 && !nodes.is_empty() {
            at += between(rng, (self.every / 4, self.every * 7 / 4));
            if at >= until {
                break;
            }
            let mut draw = u32::try_from(rng.below(total as usize)).unwrap_or_default();
            let kind = weights.iter().position(|weight| {
                let here = draw < *weight;
                draw = draw.saturating_sub(*weight);
                here
            });
            let fault = self.draw(rng, nodes, kind.unwrap_or_default());
            let lasts = between(rng, (100 * MS, self.lasts.max(200 * MS)));
            faults.push(TimedFault { at, lasts, fault });
        }
        faults
    }

    fn draw(&self, rng: &mut Rng, nodes: &[NodeId], kind: usize) -> Fault {
        let who = if rng.chance(50) { Who::Leader } else { Who::Node(*rng.pick(nodes)) };
        let cut = if rng.chance(70) { Cut::Power } else { Cut::Kill };
        let (a, b) = (*rng.pick(nodes), *rng.pick(nodes));
        match kind {
            0 => Fault::Crash(who, cut),
            1 => {
                let point = *rng.pick(&[
                    Point::BeforeSync,
                    Point::AfterSync,
                    Point::BeforeSend,
                    Point::AfterSend,
                    Point::BeforeReply,
                    Point::AfterReply,
                ]);
                Fault::CrashAt(who, point, 1 + rng.below(8) as u64, cut)
            }
            2 if rng.chance(50) => Fault::Isolate(who),
            2 => {
                let mut sides = [Vec::new(), Vec::new()];
                for node in nodes {
                    sides[rng.below(2)].push(*node);
                }
                Fault::Partition(sides.to_vec())
            }
            3 if rng.chance(50) => Fault::Half(who, rng.chance(50)),
            3 => Fault::OneWay(a, b),
            4 => Fault::Network(NetworkModel::STORM),
            5 if rng.chance(50) => Fault::SlowLink(a, b, between(rng, (10 * MS, SECOND))),
            5 => Fault::SlowDisk(who, 10 + u32::try_from(rng.below(90)).unwrap_or_default()),
            6 => Fault::Pause(who),
            7 => {
                let most = self.drift_ppm.unsigned_abs() as usize;
                let ppm = i32::try_from(rng.below(2 * most + 1)).unwrap_or_default();
                Fault::Drift(who, ppm - self.drift_ppm.abs())
            }
            _ => {
                let call = if rng.chance(50) { DiskCall::Sync } else { DiskCall::Write };
                Fault::DiskError(who, String::new(), call, 1 + rng.below(20) as u64)
            }
        }
    }
}

/// Draws a time between `low` and `high`, both included.
pub(crate) fn between(rng: &mut Rng, (low, high): (Micros, Micros)) -> Micros {
    let span = high.saturating_sub(low);
    low + rng.below(usize::try_from(span).unwrap_or(usize::MAX - 1) + 1) as u64
}

impl fmt::Display for Who {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Who::Node(node) => write!(f, "n{node}"),
            Who::Leader => f.write_str("the leader"),
        }
    }
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Cut::Kill => "kill",
            Cut::Power => "power cut",
        })
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Crash(who, cut) => write!(f, "{cut} of {who}"),
            Fault::CrashAt(who, point, nth, cut) => {
                let point = match point {
                    Point::BeforeSync => "before its sync",
                    Point::AfterSync => "after its sync",
                    Point::BeforeSend => "before its message",
                    Point::AfterSend => "after its message",
                    Point::BeforeReply => "before its answer",
                    Point::AfterReply => "after its answer",
                };
                write!(f, "{cut} of {who} {point} number {nth}")
            }
            Fault::Partition(groups) => {
                let names = |group: &Vec<NodeId>| {
                    let names: Vec<String> = group.iter().map(|n| format!("n{n}")).collect();
                    names.join(" ")
                };
                let groups: Vec<String> = groups.iter().map(names).collect();
                write!(f, "partition {}", groups.join(" | "))
            }
            Fault::Isolate(who) => write!(f, "{who} is isolated"),
            Fault::OneWay(from, to) => write!(f, "n{from} -> n{to} is cut"),
            Fault::Half(who, true) => write!(f, "messages from {who} are lost"),
            Fault::Half(who, false) => write!(f, "messages to {who} are lost"),
            Fault::Network(w) => write!(
                f,
                "network: {}% lost, {}% twice, {}% up to {} ms late",
                w.loss,
                w.duplicate,
                w.reorder,
                w.late / MS
            ),
            Fault::SlowLink(from, to, extra) => {
                write!(f, "n{from} -> n{to} takes {} ms longer", extra / MS)
            }
            Fault::DropNext(from, to, channel, count) => {
                write!(f, "the next {count} {channel} messages n{from} -> n{to} are lost")
            }
            Fault::SlowDisk(who, times) => write!(f, "the disk of {who} is {times} times slower"),
            Fault::DiskError(who, file, call, nth) => {
                let call = if *call == DiskCall::Sync { "sync" } else { "write" };
                let file = if file.is_empty() { "any file" } else { file };
                write!(f, "EIO for {who} on {call} number {nth} of {file}")
            }
            Fault::Pause(who) => write!(f, "{who} is paused"),
            Fault::Drift(who, ppm) => write!(f, "the clock of {who} is off by {ppm} ppm"),
        }
    }
}

impl fmt::Display for TimedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}, for {} ms", at(self.at), self.fault, self.lasts / MS)
    }
}
