//! The contracts of this stage's handoffs on every small case; see [`crate::harness::cases`].
//!
//! These subjects cannot start again without a launch. So each case ends with all work done, and
//! the next one continues from there.

mod results;
mod rounds;
mod snapshots;

use sim::harness::Test;

use crate::harness::scripted::Handoff;

pub(super) fn tests() -> Vec<Test<Handoff>> {
    [snapshots::tests(), results::tests(), rounds::tests()].into_iter().flatten().collect()
}
