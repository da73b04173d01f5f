//! The reasons why a move is not possible. Each has a sentence, and a kind if it has a remedy.

use sim::play::{Refusal, Stop};

use super::group::Group;
use super::moves::{Action, Move, Setting, Stage};
use crate::protocol::Role;

/// The reason why a move is not possible now.
pub struct Obstacle {
    /// The kind by which a game chooses a remedy.
    pub refusal: Option<Refusal>,
    /// The end of the sentence "The move is not possible: ...".
    pub why: String,
}

impl Obstacle {
    /// Creates an obstacle that has no remedy, or whose sentence names it.
    pub fn new(why: impl Into<String>) -> Self {
        Obstacle { refusal: None, why: why.into() }
    }

    /// Creates an obstacle of a kind that has a remedy.
    pub fn of_kind(refusal: Refusal, why: impl Into<String>) -> Self {
        Obstacle { refusal: Some(refusal), why: why.into() }
    }

    /// Refuses this line of a script.
    pub fn refuse(self, line: &str) -> Stop {
        let mut stop = Stop::wrong(format!("`{line}` is not possible: {}", self.why));
        stop.refusal = self.refusal;
        stop
    }
}

impl Group<'_> {
    /// Returns the sentence of [`Group::find_obstacle`].
    pub fn obstacle(&self, next: &Move) -> Option<String> {
        self.find_obstacle(next).map(|obstacle| obstacle.why)
    }

    /// Returns the reason why a move is not possible now.
    pub fn find_obstacle(&self, next: &Move) -> Option<Obstacle> {
        if let Some(id) = next.nodes().iter().find(|id| !self.nodes.contains_key(id)) {
            let last = self.nodes.len();
            return Some(Obstacle::new(format!("there is no n{id}; the nodes are n1 to n{last}")));
        }
        match next {
            Move::Set(_) if self.has_begun => {
                Some(Obstacle::new("it must come before all other moves"))
            }
            Move::Set(Setting::Log(id, log)) => self.obstacle_to_log(*id, log),
            Move::At(id, action) => self.obstacle_at(*id, *action),
            // A write needs the same as a read: a leader, and the code of the log.
            Move::Propose(id, _) => self.obstacle_at(*id, Action::Read),
            Move::Message(_, pick) if self.find(*pick).is_none() => {
                let why =
                    format!("no such message is in flight from n{} to n{}", pick.from, pick.to);
                Some(Obstacle::of_kind(Refusal::NoSuchMessage, why))
            }
            _ => None,
        }
    }

    /// Refuses a first log that no run of Raft could have left beside those of the other nodes.
    fn obstacle_to_log(&self, id: u64, log: &[u64]) -> Option<Obstacle> {
        let clashes = |other: &[u64]| {
            let mut after_common_start = log.iter().zip(other).skip_while(|(a, b)| a == b);
            after_common_start.any(|(a, b)| a == b)
        };
        let (other, _) = self.start.logs.iter().find(|(n, log)| **n != id && clashes(log))?;
        Some(Obstacle::new(format!(
            "n{other} has one of these entries after different ones, which Log Matching rules out"
        )))
    }

    fn obstacle_at(&self, id: u64, action: Action) -> Option<Obstacle> {
        let needed = match action {
            Action::Restart => return None,
            Action::Read => Stage::Log,
            Action::Compact => Stage::Snapshots,
            _ => Stage::Elections,
        };
        if self.start.stage < needed {
            let stage = self.start.stage.word();
            let needed = needed.word();
            return Some(Obstacle::new(format!(
                "this game uses your code up to stage {stage}; write stage {needed}, \
                 or begin the script with `stage {needed}`"
            )));
        }
        let of_kind = |refusal, state: &str| Obstacle::of_kind(refusal, format!("n{id} {state}"));
        let Some(status) = self.statuses.get(&id) else {
            return Some(of_kind(Refusal::Down, "is down"));
        };
        let leads = status.role == Role::Leader;
        let driver = &self.drivers[&id];
        let (compacted, _) = self.nodes[&id].disk.durable().truncated;
        Some(match action {
            Action::Timeout if leads => {
                of_kind(Refusal::IsLeader, "is a leader, and has no election timeout")
            }
            Action::Heartbeat | Action::Read if !leads => {
                of_kind(Refusal::NotLeader, "is not a leader")
            }
            Action::Hold if driver.is_held => Obstacle::new(format!("n{id} is already held")),
            Action::Release if !driver.is_held => Obstacle::new(format!("n{id} is not held")),
            Action::Finish if driver.writes.is_empty() => {
                of_kind(Refusal::UnfinishedWrite, "has no unfinished write")
            }
            Action::Compact if !driver.writes.is_empty() => {
                of_kind(Refusal::UnfinishedWrite, "has unfinished writes")
            }
            Action::Compact if status.applied <= compacted => {
                of_kind(Refusal::NothingApplied, "has no applied entry in its log")
            }
            _ => return None,
        })
    }
}
