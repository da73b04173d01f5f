//! Tells of an election: a voter that is asked, and a candidate that is answered (section 5.2).

use proto::eraftpb::{Message, MessageType as Type};
use raft_harness::protocol::Role;

use super::{Arrival, Deed, Rank};

impl Arrival<'_> {
    /// Tells of a node that is asked for its vote.
    pub(super) fn vote(&self) -> Deed {
        let from = self.message.from;
        let grants = match self.vote_answer() {
            Some(answer) => !answer.reject,
            // A held disk holds the answer back, but the node's state shows its decision.
            None => self.after.vote == from,
        };
        if grants { self.grants_vote() } else { self.refuses_vote() }
    }

    fn grants_vote(&self) -> Deed {
        let Message { from, term, .. } = *self.message;
        if self.earlier_vote() == Some(from) {
            return Deed::new(Rank::Routine, format!("repeats its vote for n{from}"));
        }
        if let Some(fact) = self.reason_to_refuse() {
            return Deed::new(Rank::Strange, format!("votes for n{from}, although {fact}"));
        }
        let why =
            format!("it has not voted in term {term}, and n{from}'s log is not behind its own");
        Deed::new(Rank::Minor, format!("votes for n{from}: {why}"))
    }

    fn refuses_vote(&self) -> Deed {
        let Message { from, term, .. } = *self.message;
        let refuses = format!("refuses to vote for n{from}");
        if let Some(fact) = self.reason_to_refuse() {
            return Deed::new(Rank::Setback, format!("{refuses}: {fact}"));
        }
        let leader = self.before.leader;
        if self.before.term == term && leader != 0 {
            let text = format!("{refuses}: it already follows n{leader} in term {term}");
            return Deed::new(Rank::Minor, text);
        }
        Deed::new(Rank::Setback, refuses)
    }

    /// Returns a fact that forbids the vote.
    fn reason_to_refuse(&self) -> Option<String> {
        let Message { from, to, term, .. } = *self.message;
        match self.earlier_vote() {
            Some(vote) if vote == to => Some(format!("it has voted for itself in term {term}")),
            Some(vote) if vote != from => Some(format!("it has voted for n{vote} in term {term}")),
            _ => self.is_candidate_behind().then(|| self.compare_logs()),
        }
    }

    /// Says why the receiver's log is ahead of the candidate's.
    fn compare_logs(&self) -> String {
        let Message { from, index, log_term, .. } = *self.message;
        let own_term = self.before.last_term;
        let own_index = self.before.last_index;
        if index == 0 {
            format!("its own log has entries, and n{from}'s has none")
        } else if log_term < own_term {
            format!("its own log ends in term {own_term}, and n{from}'s in term {log_term}")
        } else {
            format!("its own log ends at entry {own_index}, and n{from}'s at entry {index}")
        }
    }

    /// Compares the ends of the two logs: the term first, and then the index (section 5.4.1).
    pub(super) fn is_candidate_behind(&self) -> bool {
        let candidate = (self.message.log_term, self.message.index);
        let own = (self.before.last_term, self.before.last_index);
        candidate < own
    }

    /// Returns the node for which the receiver had already voted in the message's term.
    fn earlier_vote(&self) -> Option<u64> {
        let has_voted = self.before.term == self.message.term && self.before.vote != 0;
        has_voted.then_some(self.before.vote)
    }

    /// Returns the receiver's answer, if that grants or refuses a vote.
    pub(super) fn vote_answer(&self) -> Option<&Message> {
        self.answer().filter(|answer| answer.msg_type() == Type::MsgRequestVoteResponse)
    }

    /// Tells of a candidate that gets an answer.
    pub(super) fn count_votes(&self) -> Deed {
        let votes = self.votes.yes.len();
        let voters = self.conf.voters.len();
        let needed = voters / 2 + 1;
        let has_majority = votes >= needed;
        // A refusal of an older request has the voter's new term, so one voter can say both no and
        // yes. A candidate may count only the first answer of each voter.
        let has_clear_majority = self.votes.yes.difference(&self.votes.no).count() >= needed;

        let tally = format!("it has {votes} of the {voters} votes");
        let leads = format!("becomes the leader of term {}", self.after.term);
        let stays = format!("gets {}, and stays a candidate", self.name());
        match self.after.role {
            Role::Leader if has_majority => {
                Deed::new(Rank::Decisive, format!("{leads}: {tally}, a majority"))
            }
            Role::Leader => Deed::new(Rank::Strange, format!("{leads}, although {tally}")),
            Role::Candidate if has_majority && !has_clear_majority => {
                Deed::new(Rank::Minor, format!("{stays}: a voter has answered both yes and no"))
            }
            _ if has_majority => {
                Deed::new(Rank::Strange, format!("does not lead, although {tally}"))
            }
            Role::Candidate => {
                Deed::new(Rank::Routine, format!("{stays}: {tally}, and needs {needed}"))
            }
            _ => {
                Deed::new(Rank::Notable, format!("gets {}, and gives up its election", self.name()))
            }
        }
    }
}
