//! Tells a move at one node: a timer that runs out, a request, or an event of its disk.
//!
//! A sentence says what the node has really done. `timeout n1` usually starts an election, but that
//! is told only if n1 is a candidate afterwards.

use proto::eraftpb::{Message, MessageType as Type};
use raft_harness::play::group::Group;
use raft_harness::play::moves::Action;
use raft_harness::protocol::{Role, Status};

use super::{Before, receivers};
use crate::arrivals::leader;
use crate::witness::Witness;
use crate::{members, words};

/// A node that has just acted.
pub(super) struct AtNode<'a> {
    pub group: &'a Group<'a>,
    pub id: u64,
    pub before: &'a Before,
    pub witness: &'a Witness,
}

impl AtNode<'_> {
    /// Tells an action, and then its consequences.
    pub fn tell(&self, action: Action) -> Vec<String> {
        let id = self.id;
        let first = match action {
            Action::Timeout => return self.timeout(),
            Action::Heartbeat => self.heartbeat(),
            Action::Read => match self.read() {
                Some(sentence) => sentence,
                None => return Vec::new(),
            },
            Action::Hold => format!("n{id}'s disk stops finishing writes."),
            Action::Finish => format!("n{id}'s disk finishes its oldest write{}.", self.so_sends()),
            Action::Release if self.before.writes == 0 => format!("n{id}'s disk works again."),
            Action::Release => {
                let writes = self.unfinished_writes();
                format!("n{id}'s disk works again. It completes {writes}{}.", self.so_sends())
            }
            Action::Crash => format!("n{id} {}. Its disk keeps what it has.", self.crashes()),
            Action::Restart => self.restart(),
            Action::Compact => {
                let (index, _) = self.group.nodes[&id].disk.durable().truncated;
                format!("n{id} replaces its entries up to {index} with a snapshot.")
            }
        };
        self.and_consequences(first)
    }

    /// Tells of the entry that a leader has added to its log, if it has.
    pub fn new_entry(&self) -> Option<String> {
        let index = self.after()?.last_index;
        if index <= self.before.status.as_ref()?.last_index {
            return None;
        }
        let has_entry = |sent: &&Message| sent.entries.iter().any(|entry| entry.index == index);
        let carriers = self.witness.sent.iter().filter(has_entry);
        let adds = format!("n{} adds entry {index} to its log", self.id);
        Some(match receivers(carriers, Type::MsgAppend) {
            Some(followers) => format!("{adds}, and sends it to {followers}."),
            None => format!("{adds}."),
        })
    }

    /// Adds the commit and the change of members that an action has caused. No message need arrive
    /// for those: a leader's own write can complete a majority.
    fn and_consequences(&self, first: String) -> Vec<String> {
        let AtNode { group, id, before, .. } = *self;
        let mut said = vec![first];
        if let Some(status) = &before.status
            && let Some(commit) = leader::commits(group, id, status, &before.conf)
        {
            said.push(format!("n{id} {}.", commit.text));
        }
        if let Some(change) = members::change(&before.conf, group.nodes[&id].conf()) {
            said.push(format!("n{id} {change}."));
        }
        said
    }

    fn timeout(&self) -> Vec<String> {
        let id = self.id;
        let runs_out = format!("n{id}'s timer runs out");
        let asked = self.sent_to(Type::MsgRequestVote);
        if asked.is_none()
            && let Some(polled) = self.sent_to(Type::MsgRequestPreVote)
        {
            return vec![format!(
                "{runs_out}, so it asks {polled} whether it could win an election."
            )];
        }
        let Some(changes) = self.changes() else {
            if !self.before.conf.voters.contains(&id) {
                return vec![format!("{runs_out}, and it starts no election: it is not a voter.")];
            }
            return self.and_consequences(format!("{runs_out}, and it starts no election."));
        };
        let campaigns = |after: &&Status| after.role == Role::Candidate && after.vote == id;
        let Some(candidate) = self.after().filter(campaigns) else {
            return self.and_consequences(format!("{runs_out}, and it {changes}."));
        };
        let starts = format!("{runs_out}, so it starts the election of term {}.", candidate.term);
        let asks = match asked {
            Some(asked) => format!("It votes for itself, and asks {asked}."),
            None => "It votes for itself, and has asked nobody yet.".into(),
        };
        vec![starts, asks]
    }

    fn heartbeat(&self) -> String {
        let id = self.id;
        if self.after().is_some_and(|after| after.role != Role::Leader) {
            return self.stops_leading();
        }
        match self.sent_to(Type::MsgHeartbeat) {
            Some(to) => format!("n{id} sends a heartbeat to {to}, to say that it still leads."),
            None => format!("n{id}'s clock ticks, and it sends no heartbeat."),
        }
    }

    /// Tells of a leader that steps down at a heartbeat. CheckQuorum is the reason only if the
    /// witness has seen no majority of answers either.
    fn stops_leading(&self) -> String {
        let id = self.id;
        let voters = &self.before.conf.voters;
        let is_heard = |voter: &&u64| **voter == id || self.witness.has_heard(id, **voter);
        let has_majority = voters.iter().filter(is_heard).count() > voters.len() / 2;
        if self.group.start.check_quorum && !has_majority {
            format!("n{id} stops leading: no majority has answered it since its last check.")
        } else {
            format!("n{id} stops leading.")
        }
    }

    /// Returns `None` if the leader has done nothing about the read yet.
    fn read(&self) -> Option<String> {
        let id = self.id;
        if let Some(asked) = self.sent_to(Type::MsgHeartbeat) {
            return Some(format!("n{id} first asks {asked} whether it still leads."));
        }
        if self.before.conf.voters == [id] {
            return Some(format!("n{id} is the only voter, and need not ask."));
        }
        let is_accepted = self.group.reads.last().is_some_and(|read| read.index.is_some());
        is_accepted.then(|| format!("n{id} accepts the read, although it has asked no other node."))
    }

    fn restart(&self) -> String {
        let id = self.id;
        let disk = self.group.nodes[&id].disk.durable();
        let term = disk.hard.term;
        let vote = match disk.hard.vote {
            0 => "no vote".into(),
            vote => format!("a vote for n{vote}"),
        };
        let (last_index, _) = disk.last();
        let log = words::count(last_index, "entry", "entries");
        let starts = format!("starts from its disk, which has term {term}, {vote} and {log}");
        let was_running = self.before.status.is_some();
        if was_running {
            format!("n{id} {}. It {starts}.", self.crashes())
        } else {
            format!("n{id} {starts}.")
        }
    }

    /// Returns `crashes`, with the writes that this loses.
    fn crashes(&self) -> String {
        match self.before.writes {
            0 => "crashes".into(),
            _ => format!("crashes, and loses {}", self.unfinished_writes()),
        }
    }

    fn unfinished_writes(&self) -> String {
        words::count(self.before.writes as u64, "unfinished write", "unfinished writes")
    }

    /// Returns the end of a sentence about the messages that have waited for the disk.
    fn so_sends(&self) -> String {
        match &self.witness.sent[..] {
            [] => String::new(),
            [message] => format!(", so {} leaves", words::message(message)),
            sent => format!(", so {} messages leave", sent.len()),
        }
    }

    /// Returns the node's state now, if it runs.
    fn after(&self) -> Option<&Status> {
        self.group.statuses.get(&self.id)
    }

    fn changes(&self) -> Option<String> {
        words::changes(self.before.status.as_ref()?, self.after()?)
    }

    fn sent_to(&self, kind: Type) -> Option<String> {
        receivers(&self.witness.sent, kind)
    }
}
