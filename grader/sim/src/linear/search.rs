//! The search for an order: the algorithm of Wing and Gong, with Lowe's memoization of earlier
//! attempts.
//!
//! A list holds all calls and returns, ordered by time. The search executes calls from the front of
//! the list, up to the first return of an operation that is not executed yet. This operation must
//! come before all later calls. Each executed call changes the state. If an operation's result is
//! impossible in the current state, the search skips it. If no operation is left, the search goes
//! back one step. It remembers each pair of executed operations and state, because the same pair
//! fails again on another path. Operations without a return may remain unexecuted.
//!
//! Wing, Gong: "Testing and Verifying Concurrent Objects" (1993); Lowe: "Testing for
//! Linearizability" (2017).

use std::collections::HashSet;
use std::hash::Hash;

use crate::cluster::protocol::Micros;

/// The result of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// An order explains all results.
    Linearizable,
    /// No order explains all results.
    Impossible,
    /// The search reached its limit. This does not mean that the history is linearizable.
    Unknown,
}

/// The times of an operation's call and return. The return is `None` for an open operation.
pub(super) type Interval = (Micros, Option<Micros>);

const NONE: usize = usize::MAX;

struct Node {
    op: usize,
    call: bool,
    prev: usize,
    next: usize,
}

// Node 0 is the head of the list. `calls[i]` and `returns[i]` are the nodes of operation i.
struct List {
    nodes: Vec<Node>,
    calls: Vec<usize>,
    returns: Vec<usize>,
}

impl List {
    fn new(intervals: &[Interval]) -> Self {
        let mut points = Vec::new();
        for (op, (called, returned)) in intervals.iter().enumerate() {
            points.push((*called, 0, op));
            points.extend(returned.map(|at| (at, 1, op)));
        }
        // At equal times, calls come before returns. So operations that touch count as concurrent,
        // and every reported violation is real.
        points.sort_unstable();
        let mut list = List {
            nodes: vec![Node { op: NONE, call: false, prev: NONE, next: NONE }],
            calls: vec![NONE; intervals.len()],
            returns: vec![NONE; intervals.len()],
        };
        for (i, (_, kind, op)) in points.into_iter().enumerate() {
            list.nodes[i].next = i + 1;
            list.nodes.push(Node { op, call: kind == 0, prev: i, next: NONE });
            let place = if kind == 0 { &mut list.calls } else { &mut list.returns };
            place[op] = i + 1;
        }
        list
    }

    fn unlink(&mut self, at: usize) {
        let (prev, next) = (self.nodes[at].prev, self.nodes[at].next);
        self.nodes[prev].next = next;
        if next != NONE {
            self.nodes[next].prev = prev;
        }
    }

    fn relink(&mut self, at: usize) {
        let (prev, next) = (self.nodes[at].prev, self.nodes[at].next);
        self.nodes[prev].next = at;
        if next != NONE {
            self.nodes[next].prev = at;
        }
    }

    fn lift(&mut self, op: usize) {
        self.unlink(self.calls[op]);
        if self.returns[op] != NONE {
            self.unlink(self.returns[op]);
        }
    }

    // Must reverse the order of `lift`. Otherwise, the links between neighbours are wrong.
    fn unlift(&mut self, op: usize) {
        if self.returns[op] != NONE {
            self.relink(self.returns[op]);
        }
        self.relink(self.calls[op]);
    }
}

/// Searches for an order of `intervals` in which `step` accepts each operation. Reduces `budget` by
/// one for each step of the search.
pub(super) fn search<S: Clone + Eq + Hash>(
    intervals: &[Interval],
    initial: S,
    mut step: impl FnMut(&S, usize) -> Option<S>,
    budget: &mut u64,
) -> Verdict {
    let mut list = List::new(intervals);
    let mut waiting = intervals.iter().filter(|(_, returned)| returned.is_some()).count();
    let mut taken = vec![0_u64; intervals.len().div_ceil(64)];
    let mut tried: HashSet<(Vec<u64>, S)> = HashSet::new();
    let mut path: Vec<(usize, S)> = Vec::new();
    let mut state = initial;
    let mut at = list.nodes[0].next;
    while waiting > 0 {
        if *budget == 0 {
            return Verdict::Unknown;
        }
        *budget -= 1;
        if at != NONE && list.nodes[at].call {
            let op = list.nodes[at].op;
            if let Some(next) = step(&state, op) {
                taken[op / 64] |= 1 << (op % 64);
                if tried.insert((taken.clone(), next.clone())) {
                    path.push((op, std::mem::replace(&mut state, next)));
                    waiting -= usize::from(list.returns[op] != NONE);
                    list.lift(op);
                    at = list.nodes[0].next;
                    continue;
                }
                taken[op / 64] &= !(1 << (op % 64));
            }
            at = list.nodes[at].next;
        } else {
            let Some((op, before)) = path.pop() else { return Verdict::Impossible };
            state = before;
            taken[op / 64] &= !(1 << (op % 64));
            waiting += usize::from(list.returns[op] != NONE);
            list.unlift(op);
            at = list.nodes[list.calls[op]].next;
        }
    }
    Verdict::Linearizable
}
