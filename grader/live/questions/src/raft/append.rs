//! "An append": what does each of two messages do to a follower's log and commit index?
//!
//! A message is a piece of the last leader's log. With the terms `1 1 2 2` in the follower's log,
//! the base 2@1 and the entry 3@4, the log becomes `1 1 4`: the follower has the base, and cuts its
//! log at the first conflict (§5.3). The [`Fit`]s are the things that can happen. One message
//! can show only one of them, so a question has two, which do not depend on each other.

use raft_harness::messages;
use raft_harness::protocol::RaftNode;
use raft_harness::world::Lab;
use sim::failure::Outcome;
use sim::harness::Run;
use sim::link::Launch;

use super::group::{Group, NODES};
use super::log::Log;
use crate::beliefs::{Belief, only_these_pass};
use crate::dice::Dice;
use crate::figure::{Figure, NodeLog, NodeRole};
use crate::question::{Part, Question};

/// The fewest entries in the follower's log.
const SHORTEST: usize = 4;

const INDEX_ONLY: Belief = "A follower accepts an append if it has any entry at the base's index.";
const ALWAYS_CUTS: Belief = "A follower always cuts its log after the base.";
const NEVER_CUTS: Belief = "A follower replaces the entries that conflict, and keeps later ones.";
const LEADERS_COMMIT: Belief = "A follower takes the leader's commit index as it is.";
const OWN_END: Belief = "Only the end of its own log limits a follower's commit index.";
const COMMITS_ALL: Belief = "A follower commits all entries of a message that it accepts.";
const BELIEFS: [Belief; 6] =
    [INDEX_ONLY, ALWAYS_CUTS, NEVER_CUTS, LEADERS_COMMIT, OWN_END, COMMITS_ALL];

/// How a message fits the follower's log.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fit {
    /// The follower has another entry at the index of the base.
    OtherBase,
    /// The follower has all entries of the message, and more, which it must keep.
    NothingNew,
    /// An entry of the message replaces the end of the follower's log.
    Conflict,
}

#[derive(Clone, Copy)]
struct Case {
    fits: [Fit; 2],
    passing: &'static [Belief],
}

const CASES: [Case; 3] = [
    Case { fits: [Fit::NothingNew, Fit::Conflict], passing: &[INDEX_ONLY] },
    Case { fits: [Fit::NothingNew, Fit::OtherBase], passing: &[NEVER_CUTS, COMMITS_ALL] },
    Case {
        fits: [Fit::Conflict, Fit::OtherBase],
        passing: &[ALWAYS_CUTS, LEADERS_COMMIT, OWN_END],
    },
];

/// A follower of a group.
struct Situation {
    group: Group,
    follower: u64,
    /// The follower's commit index before a message.
    commit: usize,
}

/// An append from the last leader.
#[derive(Clone, Copy)]
struct Append {
    fit: Fit,
    /// The index of the entry before those of the message.
    base: usize,
    /// The index of the last entry in the message.
    end: usize,
    /// The commit index in the message.
    leader_commit: usize,
}

/// The follower after a message.
#[derive(PartialEq, Eq)]
struct Effect {
    log: Log,
    commit: u64,
}

pub(crate) fn attempt(dice: &mut Dice<'_>) -> Outcome<Option<Question>> {
    let Some(situation) = Situation::random(dice) else { return Ok(None) };
    let case = dice.case(&CASES);
    let mut appends = Vec::new();
    for fit in dice.shuffled(case.fits) {
        let fitting = situation.appends().into_iter().filter(|append| append.fit == fit);
        let Some(append) = dice.one(fitting) else { return Ok(None) };
        appends.push(append);
    }

    let mut delivered = Vec::new();
    for append in appends {
        delivered.push((append, situation.deliver(append, dice.raft)?));
    }
    let is_right = |belief| {
        delivered.iter().all(|(append, effect)| situation.guess(belief, *append) == *effect)
    };
    if !only_these_pass(case.passing, &BELIEFS, is_right) {
        return Ok(None);
    }

    let mut parts = Vec::new();
    let openings = ["Suppose", "Start again from the figure. Suppose"];
    for (opening, (append, effect)) in openings.into_iter().zip(delivered) {
        parts.push(situation.log_part(opening, append, &effect));
        parts.push(situation.commit_part(append, &effect));
    }
    Ok(Some(Question::new(situation.text(), situation.figure(), parts)))
}

impl Situation {
    fn random(dice: &mut Dice<'_>) -> Option<Self> {
        let group = Group::random(dice)?;
        let follower = *dice.rng.pick(&NODES);
        let log = group.log(follower);
        // In a log that begins with the terms 1, 2 and 3, the indexes might pass for the terms.
        if follower == group.leader || log.len() < SHORTEST || log.terms.starts_with(&[1, 2, 3]) {
            return None;
        }
        let commit = dice.between(1, log.last_shared(group.log(group.leader)));
        Some(Situation { group, follower, commit })
    }

    /// Returns the appends with one or two entries that the leader may have sent.
    fn appends(&self) -> Vec<Append> {
        let last = self.leader_log().len();
        // A leader moves its commit index only to entries of its own term (§5.4.2). An older entry
        // is believable there only if the follower has it, too.
        let is_believable = |index: &usize| {
            *index <= self.shared() || self.leader_log().entry(*index).term == self.group.term
        };
        let mut appends = Vec::new();
        // Correct designs answer differently if the base is before the commit index.
        for base in self.commit..last {
            for end in base + 1..=last.min(base + 2) {
                let Some(fit) = self.fit(base, end) else { continue };
                for leader_commit in (self.commit..=last).filter(is_believable) {
                    appends.push(Append { fit, base, end, leader_commit });
                }
            }
        }
        appends
    }

    /// Returns `None` for a message that reaches only the end of the log, which is too easy.
    fn fit(&self, base: usize, end: usize) -> Option<Fit> {
        let length = self.log().len();
        if base > self.shared() {
            (base <= length).then_some(Fit::OtherBase)
        } else if end <= self.shared() {
            (end < length).then_some(Fit::NothingNew)
        } else {
            (self.shared() < length).then_some(Fit::Conflict)
        }
    }

    /// Returns the last index up to which the follower has the leader's log.
    fn shared(&self) -> usize {
        self.log().last_shared(self.leader_log())
    }

    /// Returns the follower's log before the message.
    fn log(&self) -> &Log {
        self.group.log(self.follower)
    }

    fn leader_log(&self) -> &Log {
        self.group.log(self.group.leader)
    }

    /// Starts a real follower, and gives it the message.
    fn deliver(&self, append: Append, raft: &dyn Launch<RaftNode>) -> Outcome<Effect> {
        let Group { leader, term, .. } = self.group;
        let base = self.leader_log().entry(append.base);
        let sent_terms = &self.leader_log().terms[append.base..append.end];
        let sent = messages::entries(base.index + 1, sent_terms);
        let mut message =
            messages::append(leader, self.follower, term, (base.index, base.term), sent);
        message.commit = append.leader_commit as u64;

        let mut run = Run::new(1, "question", raft);
        let lab = Lab::new(&mut run);
        let mut node = lab.node(self.group.follower(self.follower).commit(self.commit as u64))?;
        node.tell(message)?;
        let log = Log { terms: node.disk.written().terms() };
        let commit = node.status()?.committed;
        Ok(Effect { log, commit })
    }

    /// Returns the effect that a student with this belief expects.
    fn guess(&self, belief: Belief, append: Append) -> Effect {
        let Append { fit, base, end, leader_commit } = append;
        let before = self.log();
        if fit == Fit::OtherBase && belief != INDEX_ONLY {
            return Effect { log: before.clone(), commit: self.commit as u64 };
        }

        let mut log = before.up_to(base);
        log.terms.extend(&self.leader_log().terms[base..end]);
        if belief == NEVER_CUTS || (fit == Fit::NothingNew && belief != ALWAYS_CUTS) {
            log.terms.extend(before.terms.iter().skip(end));
        }
        let commit = match belief {
            LEADERS_COMMIT => leader_commit,
            OWN_END => leader_commit.min(log.len()),
            COMMITS_ALL => end,
            _ => leader_commit.min(end),
        };
        Effect { log, commit: commit as u64 }
    }

    fn text(&self) -> String {
        let Situation { follower, commit, .. } = self;
        format!(
            "n{follower} is a follower in term {}, and its commit index is {commit}. It gets one \
             append from the leader of that term. Write a log as the term of each entry, from \
             index 1 on. For example, write 1@1, 2@4, 3@4 as 1 4 4.",
            self.group.term
        )
    }

    fn figure(&self) -> Figure {
        let log = self.log().cells(self.commit as u64);
        Figure::Logs { nodes: vec![NodeLog { id: self.follower, role: NodeRole::Follower, log }] }
    }

    fn log_part(&self, opening: &str, append: Append, effect: &Effect) -> Part {
        let Append { fit, base, end, leader_commit } = append;
        let id = self.follower;
        let entry = |index| self.leader_log().entry(index).to_string();
        let sent = story::list((base + 1..=end).map(entry));
        let noun = if end - base == 1 { "entry" } else { "entries" };
        let base = entry(base);
        let ask = format!(
            "{opening} that the append has the base {base}, the {noun} {sent}, and the commit \
             index {leader_commit}. What is n{id}'s log right after it?"
        );
        let reason = match fit {
            Fit::OtherBase => format!(
                "n{id} has another entry than the base {base}, so it refuses and changes nothing."
            ),
            Fit::NothingNew => format!(
                "n{id} has the base and all that was sent. Nothing conflicts, so it cuts nothing."
            ),
            Fit::Conflict => format!(
                "n{id} has the base. The first conflict is at index {}, so it cuts its log there, \
                 and appends the rest of the message.",
                self.shared() + 1
            ),
        };
        Part::numbers(ask, &effect.log.terms, reason)
            .with_guesses(&BELIEFS, |belief| self.guess(belief, append).log.terms)
    }

    fn commit_part(&self, append: Append, effect: &Effect) -> Part {
        let Append { fit, end, leader_commit, .. } = append;
        let reason = if fit == Fit::OtherBase {
            "A refused append commits nothing.".into()
        } else {
            format!(
                "It is the smaller of the leader's commit index, {leader_commit}, and the index of \
                 the last entry in the message, {end}."
            )
        };
        let ask = format!("What is n{}'s commit index then?", self.follower);
        Part::numbers(ask, &[effect.commit], reason)
            .with_guesses(&BELIEFS, |belief| [self.guess(belief, append).commit])
    }
}
