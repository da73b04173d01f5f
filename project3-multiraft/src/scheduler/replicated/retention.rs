//! Chooses among the members' settings for copies and old versions.
//!
//! Deleting cannot be undone, so the group uses the values that keep the most (rule R9). The map has
//! each member's last settings, so they also count while that member is down.

use bytes::Bytes;
use prost::Message as _;
use proto::schedulerpb::Retention;

use super::Member;
use super::state::{encode, retention_key};

impl Member {
    /// Returns the settings that the group uses.
    pub(in crate::scheduler) fn group_retention(&self) -> Retention {
        self.retentions().fold(self.retention, |most, (_, next)| Retention {
            max_replicas: most.max_replicas.max(next.max_replicas),
            gc_life_time_ms: most.gc_life_time_ms.max(next.gc_life_time_ms),
            is_gc_off: most.is_gc_off || next.is_gc_off,
        })
    }

    /// Returns a line for each member whose settings are not the group's.
    pub(in crate::scheduler) fn overridden_settings(&self) -> Vec<String> {
        let flags = |Retention { max_replicas, gc_life_time_ms, is_gc_off }| {
            let off = if is_gc_off { " --gc-interval 0" } else { "" };
            format!("`--max-replicas {max_replicas} --gc-life-time {gc_life_time_ms}ms{off}`")
        };
        let used = self.group_retention();
        let line = |(address, own)| {
            format!("scheduler {address} has {}, but the group uses {}", flags(own), flags(used))
        };
        self.retentions().filter(|(_, own)| *own != used).map(line).collect()
    }

    fn retentions(&self) -> impl Iterator<Item = (&str, Retention)> {
        self.state.members().filter_map(|(id, address)| {
            let saved = || Retention::decode(&self.state.get(&retention_key(id))?[..]).ok();
            Some((address, if id == self.state.member_id { self.retention } else { saved()? }))
        })
    }

    /// Proposes a member's settings, unless this leader has already done so.
    pub(super) fn record_retention(&mut self, id: u64, retention: Retention) {
        let is_new = |leading: &&mut super::Leading| {
            leading.proposed_retentions.get(&id) != Some(&retention)
        };
        let Some(leading) = self.leading.as_mut().filter(is_new) else { return };
        let (key, value) = (retention_key(id), Bytes::from(retention.encode_to_vec()));
        if self.node.propose(Bytes::new(), encode([(&key, Some(&value))].into_iter())).is_ok() {
            leading.proposed_retentions.insert(id, retention);
        }
    }

    /// Closes a cluster whose number of copies is outdated. A later round opens it again.
    pub(super) fn tick_retention(&mut self) {
        let wanted = self.group_retention().max_replicas;
        if self.leading.as_ref().is_some_and(|leading| leading.max_replicas != wanted) {
            self.stop_leading();
        }
    }
}
