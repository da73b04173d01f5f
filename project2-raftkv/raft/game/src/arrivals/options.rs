//! Tells of the cases in which PreVote, CheckQuorum or a change of members bends the rules about
//! terms.
//!
//! By the plain rules, a node moves to any higher term that it sees. Here, a correct node does not,
//! and these sentences keep that from being called strange.

use proto::eraftpb::{Message, MessageType as Type};
use raft_harness::members;
use raft_harness::protocol::Role;

use super::{Arrival, Deed, Rank};

impl Arrival<'_> {
    /// Returns `None` if the plain rules apply.
    pub(super) fn exception(&self) -> Option<Deed> {
        if let Some(deed) = self.stays_loyal().or_else(|| self.ignores_outsider()) {
            return Some(deed);
        }
        match self.message.msg_type() {
            Type::MsgRequestPreVote if self.message.term >= self.before.term => {
                Some(self.pre_vote())
            }
            Type::MsgRequestPreVoteResponse => self.count_pre_votes(),
            Type::MsgTimeoutNow => self.starts_election(),
            _ => None,
        }
    }

    /// Tells of a node that ignores a candidate, because it has a leader and CheckQuorum is on.
    fn stays_loyal(&self) -> Option<Deed> {
        let Arrival { group, message, before, .. } = *self;
        let asks = matches!(message.msg_type(), Type::MsgRequestVote | Type::MsgRequestPreVote);
        let is_challenge = asks && message.term > before.term;
        let may_ignore = group.start.check_quorum && before.leader != 0;
        let ignores = self.changes().is_none() && self.answer().is_none();
        if !(is_challenge && may_ignore && ignores) {
            return None;
        }
        let why = if before.leader == message.to {
            "it leads".into()
        } else {
            format!("it still follows n{}", before.leader)
        };
        let text = format!("ignores {}: {why}, and CheckQuorum is on", self.name());
        Some(Deed::new(Rank::Setback, text))
    }

    /// Tells of a node that ignores an answer, because it does not count the sender as a member.
    fn ignores_outsider(&self) -> Option<Deed> {
        let from = self.message.from;
        if !self.is_answer() || !self.has_no_effect() || members::has(self.conf, from) {
            return None;
        }
        let text = format!("ignores {}: n{from} is not one of its members", self.name());
        Some(Deed::new(Rank::Minor, text))
    }

    /// Tells of a node that is asked whether it would vote. The question must not change it.
    fn pre_vote(&self) -> Deed {
        if self.changes().is_some() {
            return self.unexplained();
        }
        let Some(answer) = self.answer() else { return self.stays_in_term() };
        let Message { from, term, .. } = *self.message;
        let agrees = format!("would vote for n{from}");
        let refuses = format!("would not vote for n{from}");
        let is_ahead = self.is_candidate_behind();
        if answer.reject && is_ahead {
            Deed::new(Rank::Setback, format!("{refuses}: its own log is ahead"))
        } else if answer.reject {
            Deed::new(Rank::Setback, format!("{refuses} in term {term}"))
        } else if is_ahead {
            Deed::new(Rank::Strange, format!("{agrees}, although its own log is ahead"))
        } else {
            Deed::new(Rank::Minor, format!("{agrees}, and stays in term {}", self.after.term))
        }
    }

    /// Tells of a node that gets the answer to that question.
    fn count_pre_votes(&self) -> Option<Deed> {
        // A yes has a term that does not exist yet. A refusal has the voter's real term.
        if self.message.reject && self.message.term > self.before.term {
            return None;
        }
        if let Some(deed) = self.starts_election() {
            return Some(deed);
        }
        Some(if self.changes().is_none() { self.stays_in_term() } else { self.unexplained() })
    }

    /// Tells of a node that the message has made campaign in a new term.
    fn starts_election(&self) -> Option<Deed> {
        let term = self.after.term;
        if self.after.role == Role::Follower || term <= self.before.term {
            return None;
        }
        let text = format!("gets {}, and starts the election of term {term}", self.name());
        Some(Deed::new(Rank::Setback, text))
    }

    fn stays_in_term(&self) -> Deed {
        let text = format!("gets {}, and stays in term {}", self.name(), self.after.term);
        Deed::new(Rank::Routine, text)
    }
}
