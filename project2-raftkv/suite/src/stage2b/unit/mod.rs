//! Stage 2B, one part at a time. Each hole has its own tests, which pass before a whole store runs.

mod apply;
mod cases;
mod check;
mod log;
mod outcome;
mod persist;
mod propose;
mod read;
mod ready;
mod restart;
mod several;

use sim::harness::Test;

use crate::harness::unit::protocol::Parts;

/// Returns the tests, in course order.
pub fn tests() -> Vec<Test<Parts>> {
    [
        restart::tests(),
        log::tests(),
        persist::tests(),
        check::tests(),
        propose::tests(),
        ready::tests(),
        several::tests(),
        apply::tests(),
        outcome::tests(),
        read::tests(),
        cases::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
