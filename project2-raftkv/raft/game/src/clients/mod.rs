//! The clients of a group: their requests, their answers, and the verdict on those.
//!
//! A request ends as a store of stage 2B would end it. Say that Ann writes at n1, which adds entry
//! 5 in term 2. That is her [`Receipt`]. After each move, [`Clients::follow`] looks at n1:
//!
//! - If it has applied that entry, the write is acknowledged.
//! - If it has applied another entry at index 5, the write is refused.
//! - If it has crashed, or has skipped index 5 with a snapshot, nobody can tell.
//!
//! Each [`Attempt`] is also one operation of a [`History`], under the same number. The checker of
//! the graded tests judges whether a single copy of the state could have given all these answers.
//!
//! [`attempt`] has a request and its words, [`answers`] these rules, and [`machines`] the state
//! from which a node answers.

mod answers;
mod attempt;
mod machines;

use raft_harness::play::group::Group;
use raft_harness::play::moves::{Action, Move};
use raft_harness::protocol::Status;
use sim::failure::Failure;
use sim::history::{History, OpResult};
use sim::linear;
use sim::play::{Cause, Stop};

use crate::witness::Snapshot;
use answers::Answer;
use attempt::Receipt;
pub(crate) use attempt::{Attempt, Outcome, Wish, capitalized};
pub(crate) use machines::Command;
use machines::Machines;

/// The clients that take turns at `propose` and `read`.
const REGULARS: [&str; 3] = ["ann", "bob", "cy"];

/// The clients that step in if all of those wait. After them, clients get numbers.
const RESERVES: [&str; 2] = ["dee", "eve"];

/// The steps of the checker for one move. If it needs more, only the monitors judge the game.
const BUDGET: u64 = 50_000;

/// All clients of a game.
#[derive(Default)]
pub(crate) struct Clients {
    /// The oldest comes first. The place of an attempt is its number.
    pub attempts: Vec<Attempt>,
    /// The number of moves so far.
    pub now: u64,
    history: History,
    /// True if the history has got an answer that could contradict another one.
    is_unjudged: bool,
    /// The numbers of the attempts that wait.
    open: Vec<usize>,
    machines: Machines,
}

impl Clients {
    /// Begins a move.
    pub fn tick(&mut self) {
        self.now += 1;
    }

    /// Returns the newest attempt of a client.
    pub fn last_of(&self, name: &str) -> Option<&Attempt> {
        self.attempts.iter().rfind(|attempt| attempt.name == name)
    }

    /// Returns true if a client waits for this node's answer.
    pub fn waits_at(&self, node: u64) -> bool {
        self.open.iter().any(|id| self.attempts[*id].node == node)
    }

    /// Returns true if a client has got an answer in the current move.
    pub fn has_new_answer(&self) -> bool {
        let is_new = |attempt: &&Attempt| attempt.ended == Some(self.now);
        self.attempts.iter().filter(is_new).any(|attempt| attempt.outcome != Outcome::Unknown)
    }

    /// Returns the name of a client that does not wait.
    pub fn idle(&self) -> String {
        let mut in_turn = REGULARS;
        in_turn.rotate_left(self.attempts.len() % REGULARS.len());
        let mut names = in_turn.into_iter().chain(RESERVES);
        match names.find(|name| self.open_attempt(name).is_none()) {
            Some(name) => name.into(),
            None => format!("client{}", self.attempts.len() + 1),
        }
    }

    /// Returns the number of the attempt for which a client waits.
    fn open_attempt(&self, name: &str) -> Option<usize> {
        self.open.iter().copied().find(|id| self.attempts[*id].name == name)
    }

    /// Begins an attempt, and says so.
    pub fn call(&mut self, name: &str, wish: Wish, node: u64, is_retry: bool) -> String {
        // To the checker, each attempt has a client of its own, since an old one may stay open.
        let caller = self.attempts.len() as u64;
        let id = self.history.begin(caller, node, wish.op(name), self.time_of_calls());
        let first = match self.last_of(name) {
            Some(last) if is_retry => last.first,
            _ => id,
        };
        let attempt = Attempt {
            name: name.into(),
            wish,
            node,
            outcome: Outcome::Waiting,
            began: self.now,
            ended: None,
            is_wronged: false,
            first,
            receipt: None,
        };
        let again = if is_retry { " again" } else { "" };
        let said = format!("{} asks n{node}{again} to {}.", attempt.client(), attempt.request());
        self.attempts.push(attempt);
        self.open.push(id);
        said
    }

    /// Returns the time of this move in the history. A move has two moments there, so that an
    /// answer comes after a call of the same move.
    fn time_of_calls(&self) -> u64 {
        2 * self.now
    }

    /// Refuses the newest attempt, and says so.
    pub fn refuse(&mut self, why: String) -> String {
        let newest = self.attempts.len() - 1;
        self.end(newest, Answer::because(Outcome::Refused, why))
    }

    /// Ends the waiting of a client, if it waits, and says so.
    pub fn give_up(&mut self, name: &str) -> Option<String> {
        let id = self.open_attempt(name)?;
        self.end(id, Answer::plain(Outcome::Unknown));
        let attempt = &self.attempts[id];
        let stops =
            format!("{} stops waiting, and so will never hear the answer.", attempt.client());
        Some(match attempt.wish {
            Wish::Get => stops,
            _ => format!("{stops} The request may still take effect."),
        })
    }

    /// Ends an attempt, and says what its client has learned.
    fn end(&mut self, id: usize, answer: Answer) -> String {
        let attempt = &mut self.attempts[id];
        attempt.outcome = answer.outcome;
        attempt.ended = Some(self.now);
        self.open.retain(|open| *open != id);
        self.record(id, answer.why.as_deref().unwrap_or_default());

        let result = self.attempts[id].result();
        match answer.why {
            Some(why) => format!("{result}: {why}."),
            None => format!("{result}."),
        }
    }

    /// Adds the end of an attempt to the history. One with an unknown outcome stays open there.
    fn record(&mut self, id: usize, why: &str) {
        let attempt = &self.attempts[id];
        let time = self.time_of_calls() + 1;
        if let Some(result) = attempt.op_result() {
            // A finished write reveals nothing about the state, so it needs no new check.
            self.is_unjudged |= result != OpResult::Written;
            self.history.returned(id, time, result);
        } else if attempt.outcome == Outcome::Refused {
            self.is_unjudged = true;
            self.history.never_happened(id, time, why);
        }
    }

    /// Follows a change of the group, and returns a sentence for each attempt that has ended.
    ///
    /// `made` is the engine's move, if one has caused the change. If that is a request, it belongs
    /// to the newest attempt, and `refusal` is the reason of a node that has not accepted it.
    pub fn follow(
        &mut self,
        group: &Group<'_>,
        made: Option<&Move>,
        refusal: Option<String>,
        snapshots: &[Snapshot],
    ) -> Vec<String> {
        let mut crashed = None;
        match made {
            Some(Move::Propose(id, _) | Move::At(id, Action::Read)) => {
                if let Some(why) = refusal {
                    return vec![self.refuse(why)];
                }
                let Some(status) = group.statuses.get(id) else { return Vec::new() };
                self.accept(group, status);
            }
            Some(&Move::At(id, Action::Crash | Action::Restart)) => {
                self.machines.crash(group, id);
                crashed = Some(id);
            }
            _ => {}
        }
        self.machines.catch_up(group);
        for snapshot in snapshots {
            self.machines.install(snapshot);
        }
        self.end_answered(group, crashed)
    }

    /// Gives the newest attempt its receipt. `status` is its node's, just after the request.
    fn accept(&mut self, group: &Group<'_>, status: &Status) {
        let attempt = self.attempts.last_mut().expect("each request is a client's attempt");
        attempt.receipt = Some(match attempt.wish {
            Wish::Get => Receipt::Read { place: group.reads.len() - 1, term: status.term },
            _ => Receipt::Write { index: status.last_index, term: status.term },
        });
    }

    /// Ends each attempt whose node has an answer or has `crashed`, and says so.
    fn end_answered(&mut self, group: &Group<'_>, crashed: Option<u64>) -> Vec<String> {
        let mut said = Vec::new();
        for id in self.open.clone() {
            let attempt = &self.attempts[id];
            let answer = if crashed == Some(attempt.node) {
                Some(Answer::because(Outcome::Unknown, format!("n{} has crashed", attempt.node)))
            } else {
                self.answer(group, attempt)
            };
            if let Some(answer) = answer {
                said.push(self.end(id, answer));
            }
        }
        said
    }

    /// Checks the history, and marks the attempts that contradict each other. It reports only the
    /// first contradiction of a game, since a history never recovers from one.
    pub fn judge(&mut self) -> Option<Stop> {
        let has_news = std::mem::take(&mut self.is_unjudged);
        if !has_news || self.attempts.iter().any(|attempt| attempt.is_wronged) {
            return None;
        }
        let violation = linear::check(&self.history, BUDGET).err()?;
        if matches!(violation.failure, Failure::Undecided { .. }) {
            return None;
        }
        for id in &violation.ops {
            self.attempts[*id].is_wronged = true;
        }
        let mut wronged: Vec<&Attempt> =
            violation.ops.iter().map(|id| &self.attempts[*id]).collect();
        wronged.sort_by_key(|attempt| attempt.ended);

        let results = story::list(wronged.iter().map(|attempt| attempt.result()));
        let mut stop = Stop::new(Cause::Broke, format!("{}: {results}", name_harm(&wronged)));
        stop.facts = wronged.iter().map(|attempt| attempt.line()).collect();
        Some(stop)
    }
}

/// Names the contradiction among these attempts, which are in the order of their ends.
fn name_harm(wronged: &[&Attempt]) -> &'static str {
    let is_acknowledged = |attempt: &Attempt| attempt.outcome == Outcome::Acknowledged;
    let is_sale = |one: &Attempt| matches!(one.wish, Wish::Buy(_)) && is_acknowledged(one);
    if let [first, second] = *wronged {
        if is_sale(first) && is_sale(second) {
            return "one seat is sold twice";
        }
        let is_later = first.ended.is_some_and(|ended| ended < second.began);
        if is_acknowledged(first) && second.wish == Wish::Get && is_later {
            return "a read misses a write that was finished before it";
        }
    }
    "these answers contradict each other"
}
