//! Says what the receiver of a message did, and why.
//!
//! The game cannot look into a node. It sees an [`Arrival`]: the message, the receiver before and
//! after it, and the messages that the receiver has sent. Each reason is a fact about these. It is
//! stated only if that fact holds, and Raft's rule leads to what the receiver really did.
//!
//! Say that n3 asks n2 for a vote, and n2 has voted for n1 in this term. If n2 refuses, the
//! sentence is "n2 refuses to vote for n3: it has voted for n1 in term 1". If it agrees, the same
//! fact follows an "although", and the sentence is [`Rank::Strange`]. Where no fact fits, the
//! sentence is [`Arrival::unexplained`], and says only what has changed.
//!
//! This file has the rules about terms, which come first for every message. The rest is by topic:
//!
//! - [`votes`]: a voter that is asked, and a candidate that is answered.
//! - [`follower`]: appends, snapshots and the commit index.
//! - [`leader`]: the answers to appends and heartbeats, and commits.
//! - [`options`]: the exceptions of PreVote, CheckQuorum and changing members.

mod follower;
pub(crate) mod leader;
mod options;
mod votes;

use proto::eraftpb::{ConfState, Message, MessageType as Type};
use raft_harness::play::group::Group;
use raft_harness::protocol::{Role, Status};

use crate::witness::Votes;
use crate::{members, words};

/// The importance of a sentence, from low to high. A move with many messages tells only the
/// highest ones, and one sentence of each rank for each node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rank {
    /// For example, a node hears a heartbeat.
    Routine,
    /// A node votes, or ignores a message.
    Minor,
    /// A node stores entries.
    Notable,
    /// A leader commits entries.
    Progress,
    /// A node refuses entries.
    Setback,
    /// A node replaces a part of its log.
    Major,
    /// A node wins an election.
    Decisive,
    /// The node has acted against a rule.
    Strange,
}

/// An action of a node.
pub(crate) struct Deed {
    pub rank: Rank,
    /// The words after the node's name, without a full stop: `stores entry 2 from n1`.
    pub text: String,
}

/// A whole sentence.
pub(crate) struct Sentence {
    pub rank: Rank,
    /// The node that has acted, or `None` for a remark about a disk.
    pub node: Option<u64>,
    pub text: String,
}

/// A message that its receiver has handled.
pub(crate) struct Arrival<'a> {
    pub group: &'a Group<'a>,
    pub message: &'a Message,
    /// The receiver before the message.
    pub before: &'a Status,
    /// The receiver after the message.
    pub after: &'a Status,
    /// The receiver's members before the message.
    pub conf: &'a ConfState,
    /// The term that the receiver's log had at the base of an append, if it had that entry.
    pub base_term: Option<u64>,
    /// The same at the index of each entry of the append.
    pub entry_terms: &'a [Option<u64>],
    /// The messages that the receiver has sent meanwhile.
    pub sent: &'a [Message],
    /// The answers to the receiver's election in its term.
    pub votes: &'a Votes,
}

impl Deed {
    fn new(rank: Rank, text: impl Into<String>) -> Self {
        Deed { rank, text: text.into() }
    }

    fn by(self, id: u64) -> Sentence {
        Sentence { rank: self.rank, node: Some(id), text: format!("n{id} {}.", self.text) }
    }
}

impl Arrival<'_> {
    /// Returns at least one sentence.
    pub fn tell(&self) -> Vec<Sentence> {
        let id = self.message.to;
        let mut deeds = self.deeds();
        deeds.extend(self.changes_members());
        let mut sentences: Vec<Sentence> = deeds.into_iter().map(|deed| deed.by(id)).collect();

        let owes_answer = self.needs_answer() && self.answer().is_none();
        let waits_for_disk = !self.group.drivers[&id].writes.is_empty();
        if owes_answer && waits_for_disk {
            let text = format!("n{id} sends no answer while its disk is held.");
            sentences.push(Sentence { rank: Rank::Notable, node: None, text });
        }
        sentences
    }

    /// Compares the terms first, as a node does (section 5.1).
    fn deeds(&self) -> Vec<Deed> {
        let Arrival { message, before, after, .. } = *self;
        if let Some(deed) = self.exception() {
            return vec![deed];
        }
        let name = self.name();
        let term = message.term;
        if term > after.term {
            let text = format!("stays in term {}, although {name} is from term {term}", after.term);
            return vec![Deed::new(Rank::Strange, text)];
        }
        // A message with the term 0 has no term, and so cannot be stale.
        if term != 0 && term < before.term {
            return vec![self.stale()];
        }
        let steps_down = self.steps_down();
        // An answer from a higher term tells nothing but that term.
        if term > before.term && !self.needs_answer() {
            let text = format!("moves to term {}, of which it hears in {name}", after.term);
            return vec![steps_down.unwrap_or(Deed::new(Rank::Minor, text))];
        }
        steps_down.into_iter().chain(self.current()).collect()
    }

    /// Tells of a message from an earlier term.
    fn stale(&self) -> Deed {
        let name = self.name();
        let old = self.message.term;
        if let Some(effect) = self.effect_of_stale() {
            let text = format!("{effect}, although {name} is from the earlier term {old}");
            return Deed::new(Rank::Strange, text);
        }
        let id = self.message.to;
        let why = format!("it is from term {old}, and n{id} is in term {}", self.before.term);
        if self.needs_answer() && self.answer().is_some() {
            Deed::new(Rank::Notable, format!("refuses {name}: {why}"))
        } else {
            Deed::new(Rank::Minor, format!("ignores {name}: {why}"))
        }
    }

    /// Returns an effect that a message from an earlier term must not have.
    fn effect_of_stale(&self) -> Option<String> {
        // A message of any term may teach a commit index. If that changes the members, the role and
        // the progress may change too.
        let has_same_members = self.conf == self.conf_after();
        if has_same_members && let Some(changes) = self.changes() {
            return Some(changes);
        }
        if self.vote_answer().is_some_and(|answer| !answer.reject) {
            return Some(format!("votes for n{}", self.message.from));
        }
        let has_counted = self.before.progress != self.after.progress;
        (has_same_members && has_counted).then(|| "counts it".into())
    }

    /// Tells of a leader or a candidate that a higher term has made a follower.
    fn steps_down(&self) -> Option<Deed> {
        let term = self.message.term;
        if self.after.role != Role::Follower || term <= self.before.term {
            return None;
        }
        let why = format!("{} is from the higher term {term}", self.name());
        match self.before.role {
            Role::Follower => None,
            Role::Leader => Some(Deed::new(Rank::Major, format!("stops leading: {why}"))),
            _ => Some(Deed::new(Rank::Minor, format!("gives up its election: {why}"))),
        }
    }

    /// Tells of a message that is not from an earlier term.
    fn current(&self) -> Vec<Deed> {
        let Arrival { message, before, after, .. } = *self;
        let has_no_effect = self.has_no_effect();
        let leads = before.role == Role::Leader;
        let campaigns = before.role == Role::Candidate;
        match message.msg_type() {
            Type::MsgRequestVote => vec![self.vote()],
            Type::MsgRequestVoteResponse if campaigns => vec![self.count_votes()],
            Type::MsgRequestVoteResponse if has_no_effect => self.ignores("its election is over"),
            Type::MsgAppendResponse | Type::MsgHeartbeatResponse if leads => self.progress(),
            Type::MsgAppendResponse | Type::MsgHeartbeatResponse if has_no_effect => {
                self.ignores("it does not lead")
            }
            _ if leads && has_no_effect && self.answer().is_none() => {
                self.ignores("it leads this term itself")
            }
            Type::MsgAppend => self.and_commit(self.append()),
            Type::MsgSnapshot => vec![self.snapshot()],
            Type::MsgHeartbeat if after.leader == message.from => {
                self.and_commit(self.hears_leader())
            }
            _ => self.and_commit(self.unexplained()),
        }
    }

    fn ignores(&self, why: &str) -> Vec<Deed> {
        vec![Deed::new(Rank::Routine, format!("ignores {}: {why}", self.name()))]
    }

    /// Says what has changed, where no rule explains it.
    fn unexplained(&self) -> Deed {
        let effect = match self.changes() {
            Some(changes) => format!("it {changes}"),
            None => "its role and its log stay as they are".into(),
        };
        Deed::new(Rank::Minor, format!("gets {}, and {effect}", self.name()))
    }

    /// Tells of new members. Those of a leader matter more, since they decide the next commit.
    fn changes_members(&self) -> Option<Deed> {
        let text = members::change(self.conf, self.conf_after())?;
        let rank = if self.after.role == Role::Leader { Rank::Major } else { Rank::Progress };
        Some(Deed::new(rank, text))
    }

    /// Names the message: `n1's heartbeat`.
    fn name(&self) -> String {
        words::message(self.message)
    }

    /// Says how the receiver's role, term, vote and log have changed, if they have.
    fn changes(&self) -> Option<String> {
        words::changes(self.before, self.after)
    }

    /// Returns true if these and the commit index are as before.
    fn has_no_effect(&self) -> bool {
        self.changes().is_none() && self.before.committed == self.after.committed
    }

    fn conf_after(&self) -> &ConfState {
        self.group.nodes[&self.message.to].conf()
    }

    /// Returns true if the message is itself an answer.
    fn is_answer(&self) -> bool {
        matches!(
            self.message.msg_type(),
            Type::MsgRequestVoteResponse
                | Type::MsgRequestPreVoteResponse
                | Type::MsgAppendResponse
                | Type::MsgHeartbeatResponse
        )
    }

    /// Returns true if the sender waits for an answer. An order to campaign gets none.
    fn needs_answer(&self) -> bool {
        !self.is_answer() && self.message.msg_type() != Type::MsgTimeoutNow
    }

    /// Returns the first message that the receiver has sent back.
    fn answer(&self) -> Option<&Message> {
        self.sent.iter().find(|answer| answer.to == self.message.from)
    }
}
