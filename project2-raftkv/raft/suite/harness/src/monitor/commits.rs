//! Leader Completeness and State Machine Safety (figure 3), and the definition of "committed": when
//! a node considers an entry committed, a majority has it on disk.

use std::collections::{BTreeMap, BTreeSet};

use proto::eraftpb::Entry;
use sim::failure::{Failure, Outcome, show};
use sim::monitors::rules::{self, Applied, Commit, Witness};

use super::Nodes;
use crate::members;
use crate::notation::{self, at};
use crate::protocol::Status;
use crate::world::{Taken, When};

/// All commits of all nodes.
#[derive(Debug, Default)]
pub struct Commits {
    history: rules::Commits,
    applied: Applied<Entry>,
    // node -> the commit index up to which it was checked.
    seen: BTreeMap<u64, u64>,
    // The (node, term) of every leader so far.
    leaders: BTreeSet<(u64, u64)>,
    /// The number of committed entries that were handed out, over all nodes.
    pub handed_out: u64,
}

impl Commits {
    /// Returns the highest index that any node knows to be committed.
    pub(crate) fn highest(&self) -> u64 {
        self.history.highest()
    }

    /// Returns the entry that was applied at this index, if there was one.
    pub fn entry(&self, index: u64) -> Option<&Entry> {
        self.applied.history().get(&index).map(|(entry, _)| entry)
    }

    pub(super) fn on_crash(&mut self, id: u64) {
        self.seen.remove(&id);
    }

    pub(super) fn on_apply(&mut self, when: When, id: u64, taken: &Taken) -> Outcome {
        for entry in &taken.committed {
            self.handed_out += 1;
            if let Err((first, by)) = self.applied.record(entry.index, entry, Witness::untimed(id))
            {
                let tell =
                    |e: &Entry| format!("{} with data {}", at(e.index, e.term), show(&e.data));
                return Err(Failure::broke(
                    "two nodes apply different entries at one index: State Machine Safety is broken",
                    format!("n{} applied {}", by.node, tell(first)),
                    format!("{when}n{id} applies {}", tell(entry)),
                ));
            }
        }
        Ok(())
    }

    pub(super) fn on_leader(
        &mut self,
        when: When,
        nodes: &Nodes<'_>,
        id: u64,
        term: u64,
    ) -> Outcome {
        if !self.leaders.insert((id, term)) {
            return Ok(());
        }
        let log = nodes[&id].disk.written();
        let mut missing = self.history.missing(term, log.truncated.0 + 1, |index| log.term(index));
        if let Some(commit) = missing.next_back() {
            let index = commit.index;
            let there = log.term(index).map_or("nothing".into(), |t| at(index, t));
            return Err(Failure::broke(
                "a leader lacks an entry that was committed in an earlier term: Leader Completeness is broken",
                describe(commit),
                format!("{when}n{id} leads term {term}, and its log has {there} at that index"),
            ));
        }
        Ok(())
    }

    pub(super) fn on_commit(
        &mut self,
        when: When,
        nodes: &Nodes<'_>,
        id: u64,
        status: &Status,
    ) -> Outcome {
        let log = nodes[&id].disk.written();
        // Entries that have not come in a Ready yet are checked later, because they cannot be on
        // disk.
        let upto = status.committed.min(log.last().0);
        let from = self.seen.insert(id, upto).unwrap_or(0).max(log.truncated.0) + 1;
        for index in from..=upto {
            let Some(term) = log.term(index) else { continue };
            let commit = Commit { index, term, in_term: status.term, by: Witness::untimed(id) };
            match self.history.record(commit) {
                Ok(Some(_)) => {}
                Ok(None) => has_majority(when, nodes, (id, status), (index, term))?,
                Err(known) => {
                    return Err(Failure::broke(
                        "two nodes consider different entries at one index committed: State Machine Safety is broken",
                        describe(known),
                        format!(
                            "{when}{} considers {} committed",
                            notation::status(id, status),
                            at(index, term)
                        ),
                    ));
                }
            }
        }
        Ok(())
    }
}

fn describe(Commit { index, term, in_term, by }: Commit) -> String {
    format!("n{}, in term {in_term}, considered {} committed", by.node, at(index, term))
}

fn has_majority(
    when: When,
    nodes: &Nodes<'_>,
    (id, status): (u64, &Status),
    (index, term): (u64, u64),
) -> Outcome {
    let conf = nodes[&id].conf();
    let holds = |voter: &u64| nodes.get(voter).is_some_and(|n| n.disk.durable().holds(index, term));
    let Some(minority) = rules::minority([&conf.voters, &conf.voters_outgoing], holds) else {
        return Ok(());
    };
    let holders: Vec<String> = minority.holders.into_iter().map(notation::node).collect();
    Err(Failure::broke(
        "a node considers an entry committed, but no majority has it on disk",
        format!("{when}{} considers {} committed", notation::status(id, status), at(index, term)),
        format!(
            "of {} voters{}, only these have it on disk: {}",
            minority.voters,
            if members::is_joint(conf) { " of one half" } else { "" },
            if holders.is_empty() { "none".into() } else { holders.join(", ") }
        ),
    ))
}
