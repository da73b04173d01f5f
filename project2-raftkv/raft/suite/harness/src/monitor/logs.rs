//! Leader Append-Only and Log Matching (figure 3), and the promise of an acknowledgement: the
//! entries are durable, they are the leader's, and only a leader of a higher term can remove them.

use std::collections::BTreeMap;

use proto::eraftpb::{Entry, MessageType};
use sim::failure::{Failure, Outcome, show};
use sim::monitors::rules::{self, Acknowledged, Entries};

use crate::messages::Packet;
use crate::notation::{self, at};
use crate::protocol::{Role, Status};
use crate::world::{Node, Taken, When};

/// The logs of all nodes, now and earlier.
#[derive(Debug, Default)]
pub struct Logs {
    known: Entries<Entry>,
    // node -> its log as last written: its base and the terms after it.
    views: BTreeMap<u64, View>,
    // term -> the leader and its log.
    leaders: BTreeMap<u64, (u64, View)>,
    // node -> its highest acknowledgement.
    acked: BTreeMap<u64, Acknowledged>,
    /// The number of times that a node dropped uncommitted entries.
    pub truncations: u64,
}

#[derive(Debug, Default, Clone)]
struct View {
    base: (u64, u64),
    terms: Vec<u64>,
}

impl View {
    fn of(image: &crate::world::disk::Image) -> Self {
        View { base: image.truncated, terms: image.terms() }
    }

    fn term(&self, index: u64) -> Option<u64> {
        if index == self.base.0 {
            return Some(self.base.1);
        }
        let offset = index.checked_sub(self.base.0 + 1)?;
        self.terms.get(usize::try_from(offset).ok()?).copied()
    }

    fn last(&self) -> u64 {
        self.base.0 + self.terms.len() as u64
    }
}

impl Logs {
    pub(super) fn start(&mut self, node: &Node<'_>) -> Outcome {
        let image = node.disk.durable();
        self.views.insert(node.id, View::of(image));
        let mut before = image.truncated.1;
        for entry in &image.entries {
            self.matches(When::default(), node.id, entry, before)?;
            before = entry.term;
        }
        Ok(())
    }

    pub(super) fn on_crash(&mut self, node: &Node<'_>) {
        self.views.insert(node.id, View::of(node.disk.durable()));
    }

    fn matches(&mut self, when: When, id: u64, entry: &Entry, before: u64) -> Outcome {
        let Err(known) = self.known.record(id, (entry.index, entry.term), entry, before) else {
            return Ok(());
        };
        let tell = |who: u64, e: &Entry, before: u64| {
            let base = at(e.index.saturating_sub(1), before);
            format!("on n{who}: {} after {base}, data {}", at(e.index, e.term), show(&e.data))
        };
        Err(Failure::broke(
            "two logs disagree although index and term are the same: Log Matching is broken",
            tell(known.node, &known.content, known.before),
            format!("{when}{}", tell(id, entry, before)),
        ))
    }

    pub(super) fn on_ready(
        &mut self,
        when: When,
        id: u64,
        status: &Status,
        taken: &Taken,
    ) -> Outcome {
        let mut view = self.views.remove(&id).unwrap_or_default();
        if let Some(place) = taken.snapshot.as_ref().and_then(|s| s.metadata.as_ref()) {
            view = View { base: (place.index, place.term), terms: Vec::new() };
        }
        // Other data in the same term is an overwrite on a leader. On a follower, Log Matching
        // reports it.
        let rewrites = |entry: &Entry| {
            status.role == Role::Leader
                && self.known.content(entry.index, entry.term).is_some_and(|had| had != entry)
        };
        let replaced = taken.entries.iter().filter(|entry| match view.term(entry.index) {
            Some(old) => old != entry.term || rewrites(entry),
            None => entry.index <= view.last(),
        });
        // The entries of a Ready end the log. Older entries after them are gone, even if their
        // terms match.
        let last = taken.entries.last().map_or(view.last(), |entry| entry.index);
        if let Some(index) = rules::first_lost(replaced.map(|e| e.index), view.last(), last) {
            self.overwrites(when, id, status, &view, index)?;
            self.truncations += u64::from(index <= last);
            let keep = index.saturating_sub(view.base.0 + 1);
            view.terms.truncate(usize::try_from(keep).unwrap_or(0));
        }
        for entry in &taken.entries {
            let before = view.term(entry.index.saturating_sub(1)).unwrap_or(0);
            self.matches(when, id, entry, before)?;
            if entry.index > view.last() {
                view.terms.push(entry.term);
            }
        }
        self.views.insert(id, view);
        Ok(())
    }

    fn overwrites(&self, when: When, id: u64, status: &Status, view: &View, index: u64) -> Outcome {
        let was = at(index, view.term(index).unwrap_or(0));
        let now = format!("{when}its log is cut at that index: {}", notation::status(id, status));
        if status.role == Role::Leader {
            return Err(Failure::broke(
                "a leader overwrites or deletes entries of its own log: Leader Append-Only is broken",
                format!("n{id} leads term {}, and its log had {was}", status.term),
                now,
            ));
        }
        match self.acked.get(&id) {
            Some(acked) if acked.protects(status.term, index) => Err(Failure::broke(
                "an acknowledged entry is dropped within the term of its acknowledgement",
                format!(
                    "n{id} told the leader of term {} that it has all entries up to {}",
                    acked.term, acked.index
                ),
                format!("{now}; its log had {was}"),
            )),
            _ => Ok(()),
        }
    }

    /// Stores the log of a leader. Acknowledgements in its term refer to this log.
    pub(super) fn on_leader(&mut self, node: &Node<'_>, term: u64) {
        let Some(view) = self.views.get(&node.id) else { return };
        match self.leaders.get_mut(&term) {
            // A leader only appends.
            Some((_, known)) if known.base == view.base => {
                let from = known.terms.len().min(view.terms.len());
                known.terms.extend_from_slice(&view.terms[from..]);
            }
            _ => {
                self.leaders.insert(term, (node.id, view.clone()));
            }
        }
    }

    pub(super) fn on_leave(&mut self, when: When, node: &Node<'_>, packet: &Packet) -> Outcome {
        let m = &packet.msg;
        if m.msg_type() != MessageType::MsgAppendResponse || m.reject || m.index == 0 {
            return Ok(());
        }
        let disk = node.disk.durable();
        let sent = format!("{when}sent: {}", packet.show());
        let there = disk.term(m.index);
        // If the disk has entries of a higher term, a missing entry is harmless. The node had it
        // when it accepted it, in the term of the message. A later leader has replaced it since,
        // perhaps before either was written, and the waiting message still leaves. The node had
        // that entry when it voted in the later term, so it voted for no candidate that lacks it.
        let replaced = disk.last().1 > m.term;
        if m.index > disk.last().0 && !replaced {
            return Err(Failure::broke(
                "a node acknowledged entries that are not durable there",
                sent,
                format!("the durable log on n{} ends at {}", node.id, disk.last().0),
            ));
        }
        if let (Some((leader, view)), Some(there)) = (self.leaders.get(&m.term), there)
            && let Some(meant) = view.term(m.index)
            && meant != there
            && !replaced
        {
            return Err(Failure::broke(
                "an acknowledgement does not match the entries on the disk",
                format!("{sent}; the leader n{leader} has {} at that index", at(m.index, meant)),
                format!("the durable log on n{} has {}", node.id, at(m.index, there)),
            ));
        }
        let ack = Acknowledged { term: m.term, index: m.index, at: 0 };
        self.acked.entry(node.id).or_default().record(ack);
        Ok(())
    }
}
