//! Faults that people and machines cause outside a store: lost, older and damaged files, and clocks
//! that jump.
//!
//! A test crashes a store, calls [`World::damage`], and lets the store start again. The store has
//! two correct reactions. It may refuse to start ([`World::refusal`]). Then it stays down until
//! [`World::finish`], which starts it on the intact files. Or it may start, and the monitors hold
//! it to all its votes and acknowledgements. A store that starts but later stops fails the run.

use std::fmt;

use super::World;
use super::node::File;
use crate::cluster::protocol::NodeId;
use crate::disk::DiskImage;
use crate::trace::Event as Traced;

/// A change to one file of a store that is down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Damage {
    /// The file is removed.
    Missing,
    /// The file is replaced by these bytes, which [`World::synced`] returned earlier.
    OlderCopy(Vec<u8>),
    /// All bits of the byte at this offset are inverted.
    FlippedByte(usize),
    /// The file is cut to this length, as by a copy that was interrupted.
    Truncated(usize),
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Damage::Missing => f.write_str("is missing"),
            Damage::OlderCopy(_) => f.write_str("is an older copy"),
            Damage::FlippedByte(offset) => write!(f, "is damaged at byte {offset}"),
            Damage::Truncated(len) => write!(f, "is cut to {len} bytes"),
        }
    }
}

impl World<'_, '_> {
    /// Damages a file of a store. The store finds the damage at its next start.
    ///
    /// # Panics
    /// If the store is running, or if it lacks the file or the byte.
    pub fn damage(&mut self, id: NodeId, file: &str, damage: Damage) {
        self.trace_instant(id, format!("{file} of n{id} {damage}"));
        let node = self.nodes.get_mut(&id).filter(|node| !node.up()).expect("the store is down");
        node.intact.get_or_insert_with(|| node.files.clone());
        let mut bytes = node.files.remove(file).expect("the store has this file").image.all();
        match damage {
            Damage::Missing => return,
            Damage::OlderCopy(copy) => bytes = copy,
            Damage::FlippedByte(offset) => bytes[offset] ^= 0xff,
            Damage::Truncated(len) => bytes.truncate(len),
        }
        let mut damaged = File::default();
        damaged.image = DiskImage::of(bytes);
        node.files.insert(file.to_owned(), damaged);
    }

    /// Returns the store's reason, if it is down because it refused damaged files.
    pub fn refusal(&self, id: NodeId) -> Option<&str> {
        self.nodes.get(&id)?.refusal.as_deref()
    }

    /// Steps a store's clock by this many microseconds, but not below 0.
    ///
    /// A store reads a monotonic clock. That clock jumps forward when a machine wakes up, and goes
    /// back only with a reboot. After a step back, a running store sees its clock stand still.
    pub fn step_clock(&mut self, id: NodeId, by: i64) {
        self.trace_instant(id, format!("the clock of n{id} steps by {} ms", by / 1_000));
        if let Some(node) = self.nodes.get_mut(&id) {
            node.clock.step(self.now, by);
        }
    }

    // Adds a fault without a duration to the trace.
    pub(super) fn trace_instant(&mut self, id: NodeId, text: String) {
        let fault = self.next_fault;
        self.next_fault += 1;
        self.trace.mix(&[11, self.now, fault as u64], text.as_bytes());
        self.trace.line(self.now, || Traced::Fault { fault, text, nodes: vec![id], cuts: vec![] });
        self.trace.line(self.now, || Traced::Heal { fault });
    }
}
