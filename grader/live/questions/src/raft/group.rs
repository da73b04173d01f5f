//! Five logs that a run of Raft can leave behind, and the elections that they allow.
//!
//! Random terms would give logs that Raft never produces, and a question about those has no right
//! answer. So [`Group::draw`] makes up a past. In each term, a node that could be elected appends
//! one or two entries, and some of the others get a part of its log. For example:
//!
//! ```text
//!        at first   n1 leads term 1   n5 leads term 2   n2 leads term 3
//!   n1   1          1 1               1 1               1 1
//!   n2   1          1 1               1 1               1 1 3
//!   n3   1          1                 1                 1 1
//!   n4   1          1                 1                 1
//!   n5   1          1                 1 2               1 2
//! ```
//!
//! The other methods describe the logs. They only choose situations and word the reasons. The
//! answers come from [`Group::elect`], which starts real nodes.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use proto::eraftpb::MessageType;
use raft_harness::messages;
use raft_harness::protocol::{RaftNode, Role};
use raft_harness::world::{Lab, Setup};
use sim::failure::Outcome;
use sim::harness::Run;
use sim::link::Launch;

use super::log::{Entry, Log};
use crate::dice::Dice;
use crate::figure::{Figure, NodeLog, NodeRole};

pub(super) const NODES: [u64; 5] = [1, 2, 3, 4, 5];
pub(super) const MAJORITY: usize = 3;

/// The chance that a follower gets any entries in a term. A low one lets the logs drift apart.
const REPLICATION_PERCENT: u32 = 35;

/// The lengths that the longest log may have, so that all questions have a similar size.
const LONGEST: RangeInclusive<usize> = 5..=7;

/// Five voters, after four or five terms.
pub(super) struct Group {
    logs: [Log; NODES.len()],
    /// The last term.
    pub term: u64,
    /// The leader of the last term.
    pub leader: u64,
}

/// The end of one campaign.
pub(super) struct Election {
    pub candidate: u64,
    pub is_won: bool,
    /// The nodes that have voted for the candidate, including itself.
    pub voters: BTreeSet<u64>,
    /// The entries of all logs, after a winner has repaired them.
    pub survivors: BTreeSet<Entry>,
}

impl Group {
    /// Makes up a past. Returns `None` if its logs are too short or too long for a question.
    pub fn random(dice: &mut Dice<'_>) -> Option<Self> {
        let mut group = Group { logs: NODES.map(|_| Log::new()), term: 0, leader: 0 };
        for _ in 0..dice.between(4, 5) {
            group.pass_term(dice);
        }
        let longest = group.logs.iter().map(Log::len).max()?;
        LONGEST.contains(&longest).then_some(group)
    }

    /// Lets a new leader append entries, and send a part of its log to some followers.
    fn pass_term(&mut self, dice: &mut Dice<'_>) {
        let electable = NODES.into_iter().filter(|id| self.should_win(*id, &NODES));
        self.leader = dice.one(electable).expect("the best log wins any election");
        self.term += 1;

        let mut leader_log = self.log(self.leader).clone();
        leader_log.terms.extend(vec![self.term; dice.between(1, 2)]);
        for (id, log) in NODES.into_iter().zip(&mut self.logs) {
            if id == self.leader {
                log.clone_from(&leader_log);
            } else if dice.rng.chance(REPLICATION_PERCENT) {
                // A follower cuts its log only for an entry that it lacks, so it gets at least one.
                let first_new = log.last_shared(&leader_log) + 1;
                *log = leader_log.up_to(dice.between(first_new, leader_log.len()));
            }
        }
    }

    pub fn log(&self, id: u64) -> &Log {
        &self.logs[id as usize - 1]
    }

    /// Returns the entries that are in at least one log.
    pub fn entries(&self) -> BTreeSet<Entry> {
        self.logs.iter().flat_map(Log::entries).collect()
    }

    /// Predicts whether a candidate wins, if only the nodes in `up` run.
    pub fn should_win(&self, candidate: u64, up: &[u64]) -> bool {
        let log = self.log(candidate);
        let voters = up.iter().filter(|voter| log.is_up_to_date_for(self.log(**voter)));
        voters.count() >= MAJORITY
    }

    /// Returns the nodes that have this entry.
    pub fn holders(&self, entry: Entry) -> Vec<u64> {
        NODES.into_iter().filter(|id| self.log(*id).has(entry)).collect()
    }

    pub fn is_on_majority(&self, entry: Entry) -> bool {
        self.holders(entry).len() >= MAJORITY
    }

    /// Returns true if a log without this entry ends in a later term.
    pub fn has_rival(&self, entry: Entry) -> bool {
        self.logs.iter().any(|log| !log.has(entry) && log.last().term > entry.term)
    }

    /// Draws all logs. The nodes that are not in `up` are down.
    pub fn figure(&self, up: &[u64]) -> Figure {
        let node = |id| {
            let role = if up.contains(&id) { NodeRole::Follower } else { NodeRole::Down };
            NodeLog { id, role, log: self.log(id).cells(0) }
        };
        Figure::Logs { nodes: NODES.map(node).into() }
    }

    /// Returns the setup of a real node, as a follower in the last term.
    pub fn follower(&self, id: u64) -> Setup {
        Setup::new(id, NODES.len() as u64).term(self.term).log(&self.log(id).terms)
    }

    /// Starts the nodes in `up`, and lets one of them campaign on a network that loses nothing.
    pub fn elect(
        &self,
        raft: &dyn Launch<RaftNode>,
        up: &[u64],
        candidate: u64,
    ) -> Outcome<Election> {
        let mut run = Run::new(1, "question", raft);
        let lab = Lab::new(&mut run);
        let mut net = lab.net(up.iter().map(|id| self.follower(*id)).collect())?;
        net.campaign(candidate)?;
        let is_won = net.status(candidate)?.role == Role::Leader;
        if is_won {
            // Some designs repair a follower's log only after a heartbeat.
            net.beats(candidate)?;
        }

        let responses = messages::of_kind(&net.sent, MessageType::MsgRequestVoteResponse);
        let grants = responses.iter().filter(|response| !response.reject);
        let mut voters: BTreeSet<u64> = grants.map(|grant| grant.from).collect();
        voters.insert(candidate);

        let mut survivors = BTreeSet::new();
        for id in up {
            for entry in net.log(*id)? {
                survivors.insert(Entry { index: entry.index, term: entry.term });
            }
        }
        Ok(Election { candidate, is_won, voters, survivors })
    }
}
