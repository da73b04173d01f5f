//! Stage 2C, one part at a time.

mod build;
mod cases;
mod compact;
mod gc;
mod install;

use sim::harness::Test;

use crate::harness::unit::protocol::Parts;

/// Returns the tests, in course order.
pub fn tests() -> Vec<Test<Parts>> {
    [compact::tests(), gc::tests(), build::tests(), install::tests(), cases::tests()]
        .into_iter()
        .flatten()
        .collect()
}
