//! The contracts of this stage on every small case; see [`crate::harness::scheduler::cases`].

mod admit;
mod announce;
mod balance;
mod balance_leader;
mod balance_region;
mod heartbeat;
mod map;
mod numbers;
mod operator;
mod places;
mod plan;
mod replicas;
mod split;
mod steps;

use sim::harness::Test;

use crate::harness::scheduler::protocol::Scheduler;

pub(super) fn tests() -> Vec<Test<Scheduler>> {
    [
        numbers::tests(),
        map::tests(),
        announce::tests(),
        heartbeat::tests(),
        split::tests(),
        steps::tests(),
        plan::tests(),
        operator::tests(),
        admit::tests(),
        places::tests(),
        replicas::tests(),
        balance_region::tests(),
        balance_leader::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
