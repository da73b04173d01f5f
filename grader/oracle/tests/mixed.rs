//! Runs clusters with nodes of both kinds, `raftcore` and raft-rs, which must agree on every entry.
//!
//! The two share only the encoding of `eraftpb`. So this test shows that our messages mean the same
//! as raft-rs's, even in *storms*: long random runs with lost messages, crashes and other faults.
//! The seed decides the kind of each node, and the next seed swaps the kinds. So each kind can be
//! leader and follower.
//!
//! The usual monitors check the runs: one leader per term, equal entries at equal index and term,
//! no committed entry lost, and no different entries applied at one index.

/// The parts of project 2's test adapter that run a whole node.
#[path = "../../../project2-raftkv/raft/tests/adapters"]
mod support {
    mod by_hand;
    pub mod subject;
    mod whole;
}

use std::process::ExitCode;

use oracle::Oracle;
use raft_harness::protocol::{Effect, Input, Level, RaftNode};
use raft_harness::world::World;
use raft_harness::world::chaos::{self, Plan};
use sim::failure::Outcome;
use sim::harness::Test;
use sim::seam::Subject;
use support::subject::Node;

/// A node of either kind. The start message decides which.
#[derive(Default)]
enum Either {
    #[default]
    Nobody,
    Ours(Node),
    RaftRs(Box<Oracle>),
}

impl Subject<RaftNode> for Either {
    fn handle(&mut self, mut input: Input) -> Vec<Effect> {
        if let Input::Start(config, _) = &mut input {
            // raft-rs is always a complete `RawNode`, so our node must be one, too.
            config.level = Level::Node;
            // A node's seed is the run's seed times a thousand, plus the node's id.
            let ours = (config.id + config.seed / 1000).is_multiple_of(2);
            *self =
                if ours { Either::Ours(Node::default()) } else { Either::RaftRs(Box::default()) };
        }
        match self {
            Either::Ours(node) => node.handle(input),
            Either::RaftRs(node) => node.handle(input),
            Either::Nobody => unreachable!("a world starts a node before it sends other inputs"),
        }
    }
}

fn main() -> ExitCode {
    let mut tests: Vec<Test<RaftNode>> =
        sim::tests!("mixed.rs": three_nodes_in_a_storm, five_nodes_in_a_storm);
    // Tests of whole groups also work with nodes of both kinds.
    let groups = ["stage2aa::group::", "stage2ab::group::", "::storm::"];
    let of_groups = |test: &Test<RaftNode>| groups.iter().any(|part| test.name.contains(part));
    tests.extend(raft_suite::tests().into_iter().filter(of_groups));
    sim::harness::run_tests(tests, Either::default)
}

/// Three nodes of both kinds agree in storms with every kind of fault.
fn three_nodes_in_a_storm(run: &mut World) -> Outcome {
    storms(run, 3)
}

/// Five nodes of both kinds agree in storms with every kind of fault.
fn five_nodes_in_a_storm(run: &mut World) -> Outcome {
    storms(run, 5)
}

const STORMS: u64 = 10;

fn storms(run: &mut World, nodes: u64) -> Outcome {
    let plan =
        Plan { faults: 8, reads: 4, proposals: 2, crash_at_persist: 3, ..Plan::stormy(nodes, 600) };
    let first = run.seed * STORMS;
    for seed in first..first + STORMS {
        run.seed = seed;
        chaos::run(run, plan.clone())?;
    }
    Ok(())
}
