//! "Who counts": what has a leader with learners committed, before and after a change of members?
//!
//! Suppose that three voters have the entries up to 20, 9 and 4, and a learner those up to 15. The
//! commit index is 9, because learners do not count. After the learner's promotion, three of four
//! voters are needed, and it stays 9. After the removal of the voter with 9, only 4 has a majority,
//! but it also stays 9, because a commit index never decreases.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use raft_harness::protocol::{RaftNode, Status};
use raft_harness::world::{Lab, Setup};
use raft_harness::{members, messages};
use sim::failure::Outcome;
use sim::harness::Run;
use sim::link::Launch;

use super::names;
use crate::beliefs::{Belief, only_these_pass};
use crate::dice::Dice;
use crate::figure::Figure;
use crate::question::{Part, Question};

const MEMBERS: [u64; 6] = [1, 2, 3, 4, 5, 6];

/// The possible last indexes of a member. All members have entry 2, which changes the group.
const LAST_INDEXES: RangeInclusive<u64> = 3..=29;

const LEARNERS_COUNT: Belief = "Learners count for the majority, too.";
const HALF_IS_ENOUGH: Belief = "Half of the voters are a majority.";
const NO_RECOUNT: Belief = "A change of members does not move the commit index.";
const MAY_DECREASE: Belief = "The commit index goes back if the new majority has less.";
const BELIEFS: [Belief; 4] = [LEARNERS_COUNT, HALF_IS_ENOUGH, NO_RECOUNT, MAY_DECREASE];

/// The new majority has more entries than the old one.
const RISES: &[Belief] = &[MAY_DECREASE];
/// The new majority has fewer entries, because a voter was removed.
const LOSES_VOTER: &[Belief] = &[NO_RECOUNT];
/// The new majority has fewer entries, because a learner that lags was promoted.
const GAINS_LAGGARD: &[Belief] = &[NO_RECOUNT, HALF_IS_ENOUGH];

/// The beliefs that pass.
const CASES: [&[Belief]; 6] = [RISES, LOSES_VOTER, RISES, GAINS_LAGGARD, RISES, LOSES_VOTER];

/// A group of voters and learners, and the change that its leader applies next.
struct Situation {
    leader: u64,
    /// The other members, in the order in which they answer the leader.
    followers: Vec<u64>,
    /// Three or four members, including the leader.
    voters: Vec<u64>,
    learners: Vec<u64>,
    /// The last index of each member. No two are equal, and the leader's is the highest.
    last_index: BTreeMap<u64, u64>,
    change: Change,
}

#[derive(Clone, Copy)]
enum Change {
    Remove { voter: u64 },
    Promote { learner: u64 },
}

/// The leader's commit index on both sides of the change.
#[derive(PartialEq, Eq)]
struct Commits {
    before: u64,
    after: u64,
}

pub(crate) fn attempt(dice: &mut Dice<'_>) -> Outcome<Option<Question>> {
    let situation = Situation::random(dice);
    let commits = situation.lead(dice.raft)?;
    let is_right = |belief| situation.guess(belief) == commits;
    if !only_these_pass(dice.case(&CASES), &BELIEFS, is_right) {
        return Ok(None);
    }

    let text = format!(
        "n{} leads this group, and is a voter, too. All entries are of its own term, and it knows \
         which of them each member has on its disk. Applying lags behind committing: it has \
         applied only entry 1 so far, which gives the roles in the table.",
        situation.leader
    );
    let parts = [
        situation
            .part_before(commits.before)
            .with_guesses(&BELIEFS, |belief| [situation.guess(belief).before]),
        situation
            .part_after(commits.after)
            .with_guesses(&BELIEFS, |belief| [situation.guess(belief).after]),
    ];
    Ok(Some(Question::new(text, situation.figure(), parts)))
}

fn majority_of(voters: &[u64]) -> usize {
    voters.len() / 2 + 1
}

impl Situation {
    fn random(dice: &mut Dice<'_>) -> Self {
        let ids = dice.shuffled(MEMBERS);
        let (&leader, followers) = ids.split_first().expect("a group has members");
        let (voters, learners) = ids.split_at(dice.between(3, 4));

        let mut indexes = dice.some(MEMBERS.len(), LAST_INDEXES);
        indexes.sort_unstable();
        let highest = indexes.pop().expect("each member has an index");
        let mut last_index = BTreeMap::from([(leader, highest)]);
        last_index.extend(followers.iter().copied().zip(dice.shuffled(indexes)));

        let changed = *dice.rng.pick(followers);
        let change = if voters.contains(&changed) {
            Change::Remove { voter: changed }
        } else {
            Change::Promote { learner: changed }
        };
        Situation {
            leader,
            followers: followers.to_vec(),
            voters: voters.to_vec(),
            learners: learners.to_vec(),
            last_index,
            change,
        }
    }

    /// Starts a real leader, tells it how far each follower is, and applies the change.
    fn lead(&self, raft: &dyn Launch<RaftNode>) -> Outcome<Commits> {
        let mut run = Run::new(1, "question", raft);
        let lab = Lab::new(&mut run);
        let setup = Setup::of(self.leader, &self.voters).learners(&self.learners);
        let (mut node, _peers) = lab.leader(setup)?;

        let Status { term, last_index, .. } = node.status()?;
        for _ in last_index..self.last_index[&self.leader] {
            node.offer(b"x")?;
        }
        for &id in &self.followers {
            node.tell(messages::accepted(id, self.leader, term, self.last_index[&id]))?;
        }
        let before = node.status()?.committed;

        let change = match self.change {
            Change::Remove { voter } => members::remove(voter),
            Change::Promote { learner } => members::add(learner),
        };
        node.impose(&change)?;
        let after = node.status()?.committed;
        Ok(Commits { before, after })
    }

    fn voters_after_change(&self) -> Vec<u64> {
        let mut voters = self.voters.clone();
        match self.change {
            Change::Remove { voter } => voters.retain(|id| *id != voter),
            Change::Promote { learner } => voters.push(learner),
        }
        voters
    }

    /// Returns those of `ids` that have the entry at `index`, in rising order.
    fn holders(&self, ids: &[u64], index: u64) -> Vec<u64> {
        let is_holder = |id: &u64| ids.contains(id) && self.last_index[id] >= index;
        MEMBERS.into_iter().filter(is_holder).collect()
    }

    /// Returns the commit indexes that a student with this belief expects.
    fn guess(&self, belief: Belief) -> Commits {
        let count = |voters: &[u64]| {
            let learners = if belief == LEARNERS_COUNT { &self.learners[..] } else { &[] };
            let counted: Vec<u64> = MEMBERS
                .into_iter()
                .filter(|id| voters.contains(id) || learners.contains(id))
                .collect();
            let needed = match belief {
                HALF_IS_ENOUGH => counted.len().div_ceil(2),
                _ => majority_of(&counted),
            };
            let mut indexes: Vec<u64> = counted.iter().map(|id| self.last_index[id]).collect();
            indexes.sort_unstable();
            indexes[indexes.len() - needed]
        };
        let before = count(&self.voters);
        let recounted = count(&self.voters_after_change());
        let after = match belief {
            NO_RECOUNT => before,
            MAY_DECREASE => recounted,
            _ => recounted.max(before),
        };
        Commits { before, after }
    }

    fn majority_reason(&self, voters: &[u64], commit: u64) -> String {
        let needed = majority_of(voters);
        let count = voters.len();
        let holders = names(self.holders(voters, commit));
        format!("{needed} of the {count} voters are a majority, and {holders} have entry {commit}")
    }

    fn part_before(&self, commit: u64) -> Part {
        let majority = self.majority_reason(&self.voters, commit);
        let reason = format!("Learners do not count. {majority}.");
        Part::numbers("What is its commit index?", &[commit], reason)
    }

    fn part_after(&self, commit: u64) -> Part {
        let change = match self.change {
            Change::Remove { voter } => format!("removes n{voter}"),
            Change::Promote { learner } => format!("promotes n{learner}"),
        };
        let ask = format!("It now applies entry 2, which {change}. What is its commit index then?");

        let voters = self.voters_after_change();
        let reason = if self.holders(&voters, commit).len() >= majority_of(&voters) {
            format!("Now {}.", self.majority_reason(&voters, commit))
        } else {
            format!("No majority has entry {commit} now, but a commit index never decreases.")
        };
        Part::numbers(ask, &[commit], reason)
    }

    fn role(&self, id: u64) -> &'static str {
        if id == self.leader {
            "leader"
        } else if self.voters.contains(&id) {
            "voter"
        } else {
            "learner"
        }
    }

    /// Draws a table with a column for each member.
    fn figure(&self) -> Figure {
        let mut headings = vec![String::new()];
        let mut roles = vec!["role".to_owned()];
        let mut indexes = vec!["has entries up to".to_owned()];
        for id in MEMBERS {
            headings.push(format!("n{id}"));
            roles.push(self.role(id).into());
            indexes.push(self.last_index[&id].to_string());
        }
        Figure::Members { rows: vec![headings, roles, indexes] }
    }
}
