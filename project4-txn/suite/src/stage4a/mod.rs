//! Stage 4A: engine keys, the changes that a transaction collects, and the reader.

mod cases;
mod errors;
mod key;
mod model;
mod read;
mod record;
mod txn;

use sim::harness::Test;

use crate::harness::protocol::Txn;

/// Returns the tests in course order.
pub fn tests() -> Vec<Test<Txn>> {
    [
        key::tests(),
        txn::tests(),
        read::tests(),
        record::tests(),
        errors::tests(),
        model::tests(),
        cases::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
