//! The contracts of this stage on every small case; see [`crate::harness::cases`].

mod commit;
mod execute;
mod get;
mod prewrite;

use sim::harness::Test;

use crate::harness::protocol::Txn;

/// Returns the tests in the order of their holes.
pub(super) fn tests() -> Vec<Test<Txn>> {
    [get::tests(), execute::tests(), prewrite::tests(), commit::tests()]
        .into_iter()
        .flatten()
        .collect()
}
