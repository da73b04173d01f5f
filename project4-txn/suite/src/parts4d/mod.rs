//! Stage 4D in parts: tests of the transaction client, one hole at a time. The judge plays all
//! stores.
//!
//! - [`protocol`]: the messages between judge and client.
//! - `client`: the client under test, the requests that it has sent, and a map of three regions.
//! - `brief`: text forms for failure messages.
//! - `unanswered`: tests of a lost answer, which concerns several holes.
//! - the other modules: the tests, one module per hole. A test's doc comment is the long form of
//!   its failure message.

mod brief;
pub(crate) mod client;
mod commit;
mod group;
mod prewrite;
pub mod protocol;
mod read;
mod refused;
mod resolve;
mod rollback;
mod unanswered;

use sim::harness::Test;

use protocol::Coordinator;

/// Returns the tests in course order.
pub fn tests() -> Vec<Test<Coordinator>> {
    [
        group::tests(),
        refused::tests(),
        read::tests(),
        resolve::tests(),
        prewrite::tests(),
        commit::tests(),
        unanswered::tests(),
        rollback::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
