//! The contracts of this stage on every small case; see [`crate::harness::cases`].

mod async_commit;
mod resolve;
mod rollback;
mod scan;
mod status;

use sim::harness::Test;

use crate::harness::protocol::Txn;

/// Returns the tests in the order of their holes.
pub(super) fn tests() -> Vec<Test<Txn>> {
    [scan::tests(), rollback::tests(), status::tests(), resolve::tests(), async_commit::tests()]
        .into_iter()
        .flatten()
        .collect()
}
