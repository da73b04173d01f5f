//! Tells of a leader that gets an answer, and of its commits (sections 5.3 and 5.4.2).
//!
//! A commit is judged by the disks of the voters, and not by what the leader believes about them.

use proto::eraftpb::{ConfState, Message, MessageType as Type};
use raft_harness::play::group::Group;
use raft_harness::protocol::{Role, Status};

use super::{Arrival, Deed, Rank};
use crate::words;

/// The spread of one entry of a leader.
pub(crate) struct Copies {
    /// The entry's term, or 0 if the leader's log does not have it.
    term: u64,
    /// The number of voters that have it on disk.
    pub holders: usize,
    pub voters: usize,
    /// A voter that has another entry with the same index and term.
    lookalike: Option<u64>,
}

impl Copies {
    pub fn count(group: &Group<'_>, leader: u64, index: u64, conf: &ConfState) -> Self {
        let log = group.nodes[&leader].disk.written();
        let term = log.term(index).unwrap_or(0);
        let mut holders = 0;
        let mut lookalike = None;
        for id in &conf.voters {
            let Some(voter) = group.nodes.get(id) else { continue };
            let disk = voter.disk.durable();
            // After a broken rule, two entries can have the same index and term.
            let both = disk.entry(index).zip(log.entry(index));
            let is_same = both.is_none_or(|(theirs, ours)| theirs == ours);
            if disk.holds(index, term) && is_same {
                holders += 1;
            } else if disk.holds(index, term) {
                lookalike = Some(*id);
            }
        }
        Copies { term, holders, voters: conf.voters.len(), lookalike }
    }

    fn is_majority(&self) -> bool {
        self.holders > self.voters / 2
    }
}

/// Says that a leader has committed entries, if it has. `conf` has its members before.
pub(crate) fn commits(
    group: &Group<'_>,
    id: u64,
    before: &Status,
    conf: &ConfState,
) -> Option<Deed> {
    let after = group.statuses.get(&id)?;
    let index = after.committed;
    if before.role != Role::Leader || after.term != before.term || index <= before.committed {
        return None;
    }
    // A commit can change the members, and those may commit more.
    let among_old = Copies::count(group, id, index, conf);
    let among_new = Copies::count(group, id, index, group.nodes[&id].conf());
    let needs_new = !among_old.is_majority() && among_new.is_majority();
    let copies = if needs_new { among_new } else { among_old };

    let commits = format!("commits entry {index}");
    let disks = if copies.voters == group.nodes.len() { "disks" } else { "voters' disks" };
    let share = format!("{} of the {} {disks}", copies.holders, copies.voters);
    Some(if !copies.is_majority() {
        let mistake = copies.lookalike.map_or_else(String::new, |other| {
            format!(
                ": n{other} has a different entry {index} of that term, which looks like a copy"
            )
        });
        Deed::new(Rank::Strange, format!("{commits}, although it is on only {share}{mistake}"))
    } else if copies.term < after.term {
        let text = format!("{commits}, although it is from the earlier term {}", copies.term);
        Deed::new(Rank::Strange, text)
    } else {
        Deed::new(Rank::Progress, format!("{commits}: {share} have it"))
    })
}

impl Arrival<'_> {
    /// Tells of a leader that gets the answer to an append or a heartbeat.
    pub(super) fn progress(&self) -> Vec<Deed> {
        if let Some(commit) = commits(self.group, self.message.to, self.before, self.conf) {
            return vec![commit];
        }
        if self.changes().is_some() {
            return vec![self.unexplained()];
        }
        let mut text = format!("hears {}", self.news());
        if let Some(reaction) = self.reaction() {
            text = format!("{text}, and {reaction}");
        }
        let mut deeds = vec![Deed::new(Rank::Routine, text)];
        deeds.extend(self.withholds_commit());
        deeds
    }

    /// Says what the answer tells the leader.
    fn news(&self) -> String {
        let Message { from, index, reject, .. } = *self.message;
        if self.message.msg_type() == Type::MsgHeartbeatResponse {
            format!("that n{from} has got its heartbeat")
        } else if reject {
            format!("that n{from} has refused an append")
        } else if index == 0 {
            format!("from n{from}")
        } else {
            format!("that n{from} has the entries up to {index}")
        }
    }

    /// Says what the leader sends to that follower next, if it is worth telling.
    fn reaction(&self) -> Option<String> {
        if self.sent.iter().any(|next| next.msg_type() == Type::MsgTimeoutNow) {
            return Some("tells it to campaign".into());
        }
        let next = self.answer()?;
        if next.snapshot.is_some() {
            return Some("sends it a snapshot".into());
        }
        (!next.entries.is_empty()).then(|| format!("sends it {}", words::entries(&next.entries)))
    }

    /// Tells of an entry that a majority has, and that the leader rightly does not commit: one of
    /// an earlier term can still be replaced (figure 8).
    fn withholds_commit(&self) -> Option<Deed> {
        let Message { to, index, reject, .. } = *self.message;
        if self.message.msg_type() != Type::MsgAppendResponse || reject {
            return None;
        }
        let copies = Copies::count(self.group, to, index, self.conf);
        let term = copies.term;
        let is_old = (1..self.after.term).contains(&term);
        if !is_old || !copies.is_majority() || index <= self.after.committed {
            return None;
        }
        let why = format!("a majority has it, but it is from the earlier term {term}");
        Some(Deed::new(Rank::Notable, format!("does not commit entry {index}: {why}")))
    }
}
