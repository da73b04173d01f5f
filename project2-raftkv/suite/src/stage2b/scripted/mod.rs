//! Stage 2B: the work that its parts pass on, and that later stages rely on.

mod cases;
mod errors;
mod peer;
mod reads;
mod store;

use sim::harness::Test;

use crate::harness::scripted::Handoff;

/// Returns the tests, in course order.
pub fn tests() -> Vec<Test<Handoff>> {
    [peer::tests(), reads::tests(), store::tests(), errors::tests(), cases::tests()]
        .into_iter()
        .flatten()
        .collect()
}
