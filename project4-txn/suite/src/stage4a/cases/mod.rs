//! The contracts of this stage on every small case; see [`crate::harness::cases`].

mod key;
mod reader;
mod txn;

use sim::harness::Test;

use crate::harness::protocol::Txn;

/// Returns the tests in the order of their holes.
pub(super) fn tests() -> Vec<Test<Txn>> {
    [key::tests(), txn::tests(), reader::tests()].into_iter().flatten().collect()
}
