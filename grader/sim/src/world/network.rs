//! The network between stores: decides whether and when each message arrives.
//!
//! The random numbers depend on the link and the time, not on earlier messages. So a shorter plan
//! does not change them for other messages.

use std::collections::BTreeMap;

use crate::cluster::protocol::{Channel, Micros, NodeId};
use crate::cluster::setup::NetworkModel;
use crate::rng::Draw;

/// The result of sending a message.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Delivery {
    /// The message is lost. Contains the reason.
    Lost(&'static str),
    /// The message arrives at these times.
    Arrives(Vec<Micros>),
}

#[derive(Default)]
struct Link {
    cuts: u32,
    extra: Micros,
    drops: BTreeMap<Channel, u32>,
    // The latest arrival on each channel so far. Later messages do not overtake it, except for
    // those that are delayed at random.
    last: BTreeMap<Channel, Micros>,
    /// The bytes per second of each channel, or 0 for no limit.
    rate: u64,
    /// With a limit: the time at which each channel is free again, and the bytes of all channels.
    free: BTreeMap<Channel, Micros>,
    carried: u64,
}

/// The links between all stores.
pub(super) struct Network {
    seed: u64,
    pub model: NetworkModel,
    links: BTreeMap<(NodeId, NodeId), Link>,
}

impl Network {
    pub fn new(seed: u64, model: NetworkModel) -> Self {
        Network { seed, model, links: BTreeMap::new() }
    }

    fn link(&mut self, from: NodeId, to: NodeId) -> &mut Link {
        self.links.entry((from, to)).or_default()
    }

    /// Cuts one direction of a link (`by` 1), or removes one cut (`by` -1). Several faults may cut
    /// the same link.
    pub fn cut(&mut self, from: NodeId, to: NodeId, by: i32) {
        let link = self.link(from, to);
        link.cuts = link.cuts.saturating_add_signed(by);
    }

    pub fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.links.get(&(from, to)).is_some_and(|link| link.cuts > 0)
    }

    pub fn slow(&mut self, from: NodeId, to: NodeId, extra: Micros) {
        self.link(from, to).extra = extra;
    }

    /// Lets no later message of this link arrive before `until`, unless it is delayed at random.
    pub fn stall(&mut self, from: NodeId, to: NodeId, until: Micros) {
        for channel in [Channel::Raft, Channel::Snapshot] {
            let last = self.link(from, to).last.entry(channel).or_default();
            *last = until.max(*last);
        }
    }

    pub fn limit(&mut self, from: NodeId, to: NodeId, rate: u64) {
        self.link(from, to).rate = rate;
    }

    pub fn carried(&self, from: NodeId, to: NodeId) -> u64 {
        self.links.get(&(from, to)).map_or(0, |link| link.carried)
    }

    /// Returns the time at which the last byte of a message leaves its sender.
    pub fn leaves(
        &mut self,
        from: NodeId,
        to: NodeId,
        channel: Channel,
        bytes: u64,
        now: Micros,
    ) -> Micros {
        let link = self.link(from, to);
        let Some(takes) = (bytes * 1_000_000).checked_div(link.rate) else { return now };
        link.carried += bytes;
        let free = link.free.entry(channel).or_default();
        *free = now.max(*free) + takes;
        *free
    }

    pub fn drop_next(&mut self, from: NodeId, to: NodeId, channel: Channel, count: u32) {
        self.link(from, to).drops.insert(channel, count);
    }

    /// Removes all cuts, delays and scheduled losses.
    pub fn heal(&mut self, model: NetworkModel) {
        self.model = model;
        for link in self.links.values_mut() {
            (link.cuts, link.extra, link.rate) = (0, 0, 0);
            link.drops.clear();
        }
    }

    pub fn send(&mut self, from: NodeId, to: NodeId, channel: Channel, now: Micros) -> Delivery {
        let model = self.model;
        let mut draw = Draw::of(self.seed, "message", &[from, to, channel as u64, now]);
        let link = self.link(from, to);
        let lost = draw.chance(model.loss);
        let twice = draw.chance(model.duplicate);
        let late = draw.chance(model.reorder);
        let mut take = || draw.between(model.latency) + link.extra;
        let (first, second) = (now + take(), now + take());
        let delay = draw.between((0, model.late));
        if let Some(left) = link.drops.get_mut(&channel).filter(|left| **left > 0) {
            *left -= 1;
            return Delivery::Lost("scheduled loss");
        }
        if link.cuts > 0 {
            return Delivery::Lost("partition");
        }
        if lost {
            return Delivery::Lost("loss");
        }
        let first = if late {
            first + delay
        } else {
            let last = link.last.entry(channel).or_default();
            *last = first.max(*last + 1);
            *last
        };
        Delivery::Arrives(if twice { vec![first, second + delay] } else { vec![first] })
    }
}
