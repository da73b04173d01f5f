//! Membership changes and leadership transfers, together with all other faults.
//!
//! Here, the simulation does the work of a store. It starts a new node, with an id that was never
//! used, when a node becomes a member. It destroys a node that has applied its own removal. A
//! removed node may not know of its removal. It finds out when it sends a message to a node that
//! does. Otherwise, it is destroyed once all others know.

use proto::eraftpb::{ConfChangeTransition, MessageType};
use sim::failure::Outcome;

use super::{Chaos, Event, TICK};
use crate::members::{self, Change};
use crate::messages::Packet;
use crate::protocol::Input;
use crate::world::Setup;

impl Chaos<'_> {
    /// Returns the members of the group according to its leader. Returns all nodes if there is no
    /// leader.
    pub(super) fn members(&self) -> Vec<u64> {
        let Some(leader) = self.leader() else { return self.ids() };
        let conf = self.nodes[&leader].conf();
        self.ids().into_iter().filter(|&id| members::has(conf, id)).collect()
    }

    /// Requests a membership change.
    pub(super) fn change(&mut self) -> Outcome {
        let Some(leader) = self.leader() else { return Ok(()) };
        if self.plan.joint {
            return self.change_at_once(leader);
        }
        let conf = self.nodes[&leader].conf().clone();
        let voters = conf.voters.len() as u64;
        // Small groups cause more trouble. A single voter would not be a group.
        let shrink = voters > 2 && self.rng.chance(if voters >= self.plan.nodes { 70 } else { 25 });
        let change = if shrink {
            // The removal of the leader is the most interesting case.
            let voter = if self.rng.chance(30) { leader } else { *self.rng.pick(&conf.voters) };
            if self.rng.chance(20) { members::add_learner(voter) } else { members::remove(voter) }
        } else if let Some(&learner) = conf.learners.first()
            && self.rng.chance(60)
        {
            if self.rng.chance(70) { members::add(learner) } else { members::remove(learner) }
        } else if self.rng.chance(15) {
            // A change without effect: a client may send the same request twice.
            members::add(*self.rng.pick(&conf.voters))
        } else {
            let id = self.nodes.keys().max().map_or(1, |id| id + 1);
            if self.rng.chance(40) { members::add_learner(id) } else { members::add(id) }
        };
        self.say(format!("n{leader} is asked to {}", members::show_change(&change)));
        let proposal = Change::from(&change).proposed();
        if self.order(leader, proposal)? == Some(Ok(()))
            && !self.nodes.contains_key(&change.node_id)
        {
            self.create_node(change.node_id)?;
        }
        Ok(())
    }

    /// Requests a change of several members at once. At least one old voter stays, because the
    /// leader of a joint configuration belongs to both halves.
    fn change_at_once(&mut self, leader: u64) -> Outcome {
        let conf = self.nodes[&leader].conf().clone();
        if members::is_joint(&conf) {
            // This request has no effect if the joint configuration ends automatically.
            self.say(format!("n{leader} is asked to leave the joint configuration"));
            return self.order(leader, Change::from(&members::leave()).proposed()).map(drop);
        }
        let mut next_id = self.nodes.keys().max().map_or(1, |id| id + 1);
        let mut changes = Vec::new();
        let mut old = conf.voters.clone();
        for _ in 0..=self.rng.below(2) {
            if old.len() > 1 {
                let goes = old.swap_remove(self.rng.below(old.len()));
                let demoted = self.rng.chance(25);
                changes.push(if demoted {
                    members::add_learner(goes)
                } else {
                    members::remove(goes)
                });
                // Keep the number of voters. A half with only two voters would need both of them.
                changes.push(members::add(next_id));
                next_id += 1;
            }
        }
        for &learner in &conf.learners {
            changes.push(if self.rng.chance(50) {
                members::remove(learner)
            } else {
                members::add(learner)
            });
        }
        let kind = *self.rng.pick(&[
            ConfChangeTransition::Auto,
            ConfChangeTransition::Implicit,
            ConfChangeTransition::Explicit,
        ]);
        let change = Change::Many(members::joint(kind, &changes));
        self.say(format!("n{leader} is asked for {}", change.show()));
        if self.order(leader, change.proposed())? == Some(Ok(())) {
            for change in changes {
                if !self.nodes.contains_key(&change.node_id) {
                    self.create_node(change.node_id)?;
                }
            }
        }
        Ok(())
    }

    /// Requests a leadership transfer to any node, at any node. The target need not be a member,
    /// and the node that is asked may not know it.
    pub(super) fn transfer(&mut self) -> Outcome {
        let ids = self.ids();
        let to = *self.rng.pick(&ids);
        let at = match self.leader() {
            Some(leader) if self.rng.chance(80) => leader,
            _ => *self.rng.pick(&ids),
        };
        self.say(format!("n{at} is asked to transfer the leadership to n{to}"));
        self.order(at, Input::TransferLeader(to)).map(drop)
    }

    /// Starts a node that no other node knows yet.
    fn create_node(&mut self, id: u64) -> Outcome {
        let node = self.lab.node(Setup::of(id, &[]).with(|c| self.plan.configure(c)))?;
        self.monitors.join(&node)?;
        self.nodes.insert(id, node);
        self.lives.insert(id, 1);
        let phase = self.draw(TICK);
        self.at(phase, Event::Tick(id));
        Ok(())
    }

    /// Makes each node create a snapshot of its current state. A new member can only use a snapshot
    /// whose configuration contains it.
    pub(super) fn refresh_snapshots(&mut self) -> Outcome {
        for id in self.ids() {
            let flushed = self.flushed.get(&id).copied().unwrap_or(0);
            let flushed = flushed.min(self.statuses.get(&id).map_or(0, |status| status.applied));
            if flushed > 0 && flushed >= self.nodes[&id].disk.durable().conf_index {
                let data = format!("state at {flushed}").into_bytes();
                self.order(id, Input::MakeSnapshot(flushed, data.into()))?;
            }
        }
        Ok(())
    }

    /// Records that a node has applied the entries up to `index`.
    pub(super) fn applied(&mut self, id: u64, index: u64) -> Outcome {
        let when = self.lab.when();
        let Some(node) = self.nodes.get_mut(&id).filter(|node| node.is_up()) else { return Ok(()) };
        if node.has_change(index) {
            // Check before the members change: all commits so far need a majority of the current
            // members.
            let status = node.status()?;
            self.monitors.on_rest(when, &self.nodes, id, &status)?;
        }
        let Some(node) = self.nodes.get_mut(&id) else { return Ok(()) };
        let led = node.leads()?;
        node.applied(index)?;
        let changed = node.disk.durable().conf_index;
        self.monitors.on_applied(when, &self.nodes[&id])?;
        if self.monitors.groups.removed(id, changed) && self.may_go(changed) {
            self.coverage.leaders_removed += u64::from(led);
            self.destroy(id);
            return Ok(());
        }
        self.after(id)?;
        self.flush(id, index);
        // Members and applied index become durable together.
        self.flush_at_least(id, changed);
        Ok(())
    }

    /// Returns whether the nodes that the change at `index` removed may be destroyed. In a joint
    /// configuration, too many voters of the old half may leave at once. A node that does not know
    /// the end of that configuration still needs their votes. So all remaining members must know it
    /// first.
    fn may_go(&self, index: u64) -> bool {
        !self.plan.joint || self.all_know(index)
    }

    /// Returns whether all remaining members have applied the change at `index`.
    fn all_know(&self, index: u64) -> bool {
        let Some(conf) = self.monitors.groups.members_at(index) else { return false };
        let mut stay =
            conf.voters.iter().chain(&conf.learners).filter(|id| !self.gone.contains(id));
        stay.all(|id| {
            self.nodes.get(id).is_some_and(|node| node.disk.durable().conf_index >= index)
        })
    }

    /// Destroys a removed node once all remaining members know of its removal. The node itself may
    /// never learn of it, because the nodes that it sends messages to may be gone, too. (In a real
    /// cluster, the scheduler would tell it.)
    pub(super) fn go_if_all_know(&mut self, id: u64) {
        let last = self.monitors.groups.last_change();
        if self.monitors.groups.removed(id, last) && self.all_know(last) {
            self.destroy(id);
        }
    }

    /// Destroys a removed node permanently.
    pub(super) fn destroy(&mut self, id: u64) {
        if self.gone.insert(id)
            && let Some(node) = self.nodes.get_mut(&id)
        {
            node.kill(0);
            self.statuses.remove(&id);
            self.monitors.on_crash(&self.nodes[&id]);
            *self.lives.entry(id).or_default() += 1;
        }
    }

    /// Returns whether the sender was removed and the receiver knows it. If so, the receiver
    /// ignores the message, and the sender learns of its removal.
    pub(super) fn is_from_removed_member(&mut self, packet: &Packet) -> bool {
        let (from, to) = (packet.msg.from, packet.msg.to);
        let known = self.nodes[&to].disk.durable().conf_index;
        // In a MsgTransferLeader, `from` is the requested leader, not the sender.
        let speaks = packet.kind() != MessageType::MsgTransferLeader
            && self.monitors.groups.removed(from, known)
            && self.may_go(known);
        if speaks && !self.cut.contains(&(to, from)) {
            let delay = 1 + self.draw(TICK);
            self.at(delay, Event::Tombstone(from));
        }
        speaks
    }
}
