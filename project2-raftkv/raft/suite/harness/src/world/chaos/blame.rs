//! Finds the message with which the text of a failed storm ends.
//!
//! A node's state is checked after each message, so a wrong state has one suspect. A wrong Ready
//! has as suspects all messages that gathered before it, also if the mistake shows only when the
//! Ready is durable. A failure without suspects, such as one at a tick or a group that is stuck,
//! names the last message that changed the reported state. That message may be innocent.

use std::collections::BTreeMap;
use std::ops::Range;

use serde_bytes::ByteBuf;
use sim::failure::Failure;

use crate::messages::Packet;

/// The maximum number of messages in a text.
const SHOWN: usize = 4;

struct Delivery {
    to: u64,
    bytes: ByteBuf,
    /// True if the receiver reported another state afterwards.
    changed: bool,
}

/// The delivered messages of a run, and the suspects for the check that is running.
#[derive(Default)]
pub(super) struct Blame {
    deliveries: Vec<Delivery>,
    /// By node: the number of deliveries when its Readys were last taken.
    rested: BTreeMap<u64, usize>,
    /// By node and number: the suspects of each Ready that is not durable yet.
    readys: BTreeMap<(u64, u64), Range<usize>>,
    /// The node that is being checked, or `None` for the whole group.
    node: Option<u64>,
    /// Positions in `deliveries`. Only messages to `node` count.
    suspects: Range<usize>,
}

impl Blame {
    /// Turns to a node or to the whole group, without a suspect.
    pub(crate) fn turn_to(&mut self, node: Option<u64>) {
        (self.node, self.suspects) = (node, 0..0);
    }

    /// Makes this message the only suspect.
    pub(crate) fn deliver(&mut self, packet: &Packet) {
        let (to, at) = (packet.msg.to, self.deliveries.len());
        self.deliveries.push(Delivery { to, bytes: packet.bytes.clone(), changed: false });
        (self.node, self.suspects) = (Some(to), at..at + 1);
    }

    /// Records that the message just delivered, if there is one, has changed its receiver.
    pub fn changed(&mut self) {
        for delivery in &mut self.deliveries[self.suspects.clone()] {
            delivery.changed = true;
        }
    }

    /// Suspects all messages since the node's last Readys.
    pub(crate) fn gather(&mut self, id: u64) {
        let end = self.deliveries.len();
        (self.node, self.suspects) = (Some(id), self.rested.insert(id, end).unwrap_or(0)..end);
    }

    /// Keeps the current suspects until this Ready is durable.
    pub(crate) fn taken(&mut self, id: u64, number: u64) {
        self.readys.insert((id, number), self.suspects.clone());
    }

    /// Suspects the messages that led to this Ready.
    pub(crate) fn persisted(&mut self, id: u64, number: u64) {
        (self.node, self.suspects) = (Some(id), self.readys.remove(&(id, number)).unwrap_or(0..0));
    }

    /// Adds the suspects to the end of a failure's text.
    pub fn explain(&self, mut failure: Failure) -> Failure {
        if failure.hole().is_none()
            && let Failure::Broke { facts: [_, text], .. } | Failure::Panicked { message: text, .. } =
                &mut failure
            && let Some((intro, messages)) = self.ending()
            && !text.ends_with(&messages)
        {
            *text = format!("{text}; {intro}: {messages}");
        }
        failure
    }

    fn ending(&self) -> Option<(&'static str, String)> {
        let here = |delivery: &&Delivery| self.node.is_none_or(|id| id == delivery.to);
        let mut suspects: Vec<_> =
            self.deliveries[self.suspects.clone()].iter().filter(here).collect();
        if suspects.iter().any(|delivery| delivery.changed) {
            suspects.retain(|delivery| delivery.changed);
        }
        let intro = match suspects.len() {
            0 => {
                suspects
                    .push(self.deliveries.iter().filter(here).rfind(|delivery| delivery.changed)?);
                "the last message that changed the state"
            }
            1 => "the message that led to this",
            _ => "the last messages that led to this Ready",
        };
        let last = &suspects[suspects.len().saturating_sub(SHOWN)..];
        let packets =
            last.iter().filter_map(|delivery| Packet::decode(delivery.bytes.clone()).ok());
        Some((intro, packets.map(|packet| packet.show()).collect::<Vec<_>>().join(", then ")))
    }
}
