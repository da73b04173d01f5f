//! Decides when a node answers an attempt, and what it says.

use raft_harness::play::group::Group;
use raft_harness::protocol::{Role, Status};

use super::Clients;
use super::attempt::{Attempt, Outcome, Receipt, Wish};
use super::machines::{Command, Machine};

/// The end of an attempt, and the reason for it if that is worth telling.
pub(super) struct Answer {
    pub outcome: Outcome,
    pub why: Option<String>,
}

/// The running node at which an attempt waits.
struct Server<'a> {
    id: u64,
    group: &'a Group<'a>,
    status: &'a Status,
    machine: &'a Machine,
}

impl Answer {
    pub fn plain(outcome: Outcome) -> Self {
        Answer { outcome, why: None }
    }

    pub fn because(outcome: Outcome, why: String) -> Self {
        Answer { outcome, why: Some(why).filter(|why| !why.is_empty()) }
    }
}

impl Clients {
    /// Returns the answer that an attempt's node can give now.
    pub(super) fn answer(&self, group: &Group<'_>, attempt: &Attempt) -> Option<Answer> {
        let id = attempt.node;
        let status = group.statuses.get(&id)?;
        let machine = self.machines.of(id)?;
        let server = Server { id, group, status, machine };
        match attempt.receipt? {
            Receipt::Read { place, term } => server.answer_read(place, term),
            Receipt::Write { index, .. } if status.applied < index => None,
            Receipt::Write { index, term } => {
                let failure = server.failure_of_write(attempt, index, term);
                Some(failure.unwrap_or_else(|| self.success_of_write(attempt, index, machine)))
            }
        }
    }

    /// Answers an attempt whose own entry is applied at `index`.
    fn success_of_write(&self, attempt: &Attempt, index: u64, machine: &Machine) -> Answer {
        if let Wish::Buy(seat) = &attempt.wish {
            let earlier_buyer = machine.owner(seat, index - 1);
            return Answer::plain(earlier_buyer.map_or(Outcome::Acknowledged, Outcome::Taken));
        }
        // Raft does not recognize a retry, so each attempt of a request can take effect.
        let is_applied = |other: &&Attempt| match other.receipt {
            Some(Receipt::Write { index, term }) => machine.has(index, term),
            _ => false,
        };
        let later = &self.attempts[attempt.first..];
        let same_request = later.iter().filter(|other| other.first == attempt.first);
        let times = same_request.filter(is_applied).count();
        if times <= 1 {
            return Answer::plain(Outcome::Acknowledged);
        }
        let why = format!("n{} has applied it {times} times", attempt.node);
        Answer::because(Outcome::Acknowledged, why)
    }
}

impl Server<'_> {
    /// Answers a read when the node has released it, and has applied all entries before it.
    fn answer_read(&self, place: usize, term: u64) -> Option<Answer> {
        let applied = self.status.applied;
        let still_leads = self.status.role == Role::Leader && self.status.term == term;
        match self.group.reads[place].index {
            Some(index) if index <= applied => {
                Some(Answer::plain(Outcome::Value(self.machine.value(applied))))
            }
            None if !still_leads => {
                Some(Answer::because(Outcome::Refused, format!("n{} has lost its role", self.id)))
            }
            _ => None,
        }
    }

    /// Answers a write if the node has passed its index without applying its entry.
    fn failure_of_write(&self, attempt: &Attempt, index: u64, term: u64) -> Option<Answer> {
        let id = self.id;
        let executed = &self.group.nodes[&id].executed;
        let Some(entry) = executed.iter().rfind(|entry| entry.index == index) else {
            let why = format!("n{id} has got a snapshot in place of entry {index}");
            return Some(Answer::because(Outcome::Unknown, why));
        };
        // After a broken rule, two entries can have the same index and term.
        let has_own_command = Command::decode(&entry.data) == attempt.wish.command(&attempt.name);
        if entry.term == term && has_own_command {
            return None;
        }
        let why = format!("n{id} has applied another entry at index {index}");
        Some(Answer::because(Outcome::Refused, why))
    }
}
