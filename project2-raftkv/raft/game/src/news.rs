//! Finds what a move has changed that deserves the reader's attention.
//!
//! Most moves of a group that plays by itself are routine: a heartbeat, or the answer to one. The
//! page passes over those quickly. It stops at an election's result, a commit, an answer to a
//! client, a crash and a broken rule.

use std::collections::{BTreeMap, BTreeSet};

use proto::eraftpb::MessageType;
use raft_harness::protocol::{Role, Status};
use story::Turn;

use crate::scene::Raft;

/// The news of one move.
#[derive(Default)]
pub(crate) struct News {
    /// True if the move was more than routine.
    pub matters: bool,
    /// The nodes that it has made leaders.
    pub elected: BTreeSet<u64>,
    /// The newest leader whose match and next indexes it has changed or used.
    pub tracker: Option<u64>,
}

impl News {
    /// Compares a group with the state of its running nodes `before` the move of this `turn`.
    pub fn of_move(raft: &Raft<'_>, before: &BTreeMap<u64, Status>, turn: &Turn) -> Self {
        let after = &raft.group.statuses;
        let witness = raft.witness.borrow();
        let mut leaders: Vec<_> =
            after.iter().filter(|(_, now)| now.role == Role::Leader).collect();
        leaders.sort_by_key(|(_, now)| now.term);

        let mut news = News::default();
        for (&id, now) in leaders {
            let same_reign = |old: &&Status| old.role == Role::Leader && old.term == now.term;
            let Some(old) = before.get(&id).filter(same_reign) else {
                news.matters = true;
                news.elected.insert(id);
                news.tracker = Some(id);
                continue;
            };
            news.matters |= old.committed < now.committed;
            let is_answered = witness.has_received(id, MessageType::MsgAppendResponse);
            if is_answered || old.progress != now.progress {
                news.tracker = Some(id);
            }
        }
        let has_crash = before.keys().any(|id| !after.contains_key(id));
        let has_fault = !turn.broken.is_empty() || turn.harm.is_some() || turn.failure.is_some();
        news.matters |= has_crash || has_fault || raft.clients.has_new_answer();
        news
    }
}
