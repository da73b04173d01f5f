//! Checks whether snapshots explain the results of all transactions.
//!
//! Under *snapshot isolation*, a transaction reads the database as of one moment, its start, and
//! takes effect at another, its commit. If two transactions write the same key, one commits before
//! the other starts. So a history is correct if every transaction can have two such moments that
//! explain all results. The checker uses lists that only grow, with elements that are written once.
//! A read of such a list shows which transactions wrote it, and in which order. A transaction that
//! reads `[1,2]` has seen the writers of 1 and 2 in this order, and no others (Kingsbury and
//! Alvaro: "Elle", 2020). There are four kinds of facts, named after reads (r), writes (w) and real
//! time (rt). Each states that one moment is before another:
//!
//! | | observation | conclusion |
//! |---|---|---|
//! | wr | B read an element of A | A committed before B started |
//! | ww | B's element follows A's | A committed before B started |
//! | rw | A did not read an element of B | A started before B committed |
//! | rt | A was answered before B was requested | A committed before B started |
//!
//! In addition, each transaction starts before it commits. If these facts form a cycle, the history
//! is not correct. Otherwise, every order of the moments that respects the facts explains the
//! results. The type of the cycle has a name in Adya's "Weak Consistency" (1999). Two rw facts over
//! different keys do not form a cycle here. That is *write skew*, which snapshot isolation allows.
//!
//! If no later read has seen an append, its place in the list is unknown. It must follow all seen
//! elements. For two such appends, the checker tries both orders. This search has a limit. If the
//! search reaches the limit, the verdict is *unknown*, which does not count as a pass.
//!
//! The checker does not support predicates and ranges, so it cannot find phantoms. Lists must not
//! shrink.

mod explain;
mod graph;
mod lists;

use crate::failure::Failure;
use crate::history::History;
use crate::linear::Violation;
use graph::Graph;
use lists::{Lists, Txn};

/// The largest number of orders that one check tries.
pub const BUDGET: u64 = 10_000;

/// Checks the transactions of a history, to the extent that they read lists and append to them. It
/// ignores keys that contain numbers.
///
/// # Errors
/// A [`Violation`] with the transactions. Its failure is [`Failure::Undecided`] if the search
/// reached its limit.
pub fn check(history: &History, budget: u64) -> Result<(), Violation> {
    let txns = Txn::all(history);
    let lists = Lists::of(&txns)?;
    let (mut graph, undecided) = Graph::of(&txns, &lists);
    if let Some(circle) = graph.circle() {
        return Err(explain::circle(&txns, &circle));
    }
    let mut left = budget;
    match graph.orient(&undecided, &mut left) {
        Some(true) => Ok(()),
        Some(false) => Err(explain::no_order(&txns, &undecided)),
        None => {
            let why = format!("the isolation checker reached its limit of {budget} orders");
            Err(Violation { failure: Failure::Undecided { why }, ops: Vec::new() })
        }
    }
}
