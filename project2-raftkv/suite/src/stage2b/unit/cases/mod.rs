//! The contracts of this stage on every small case; see [`crate::harness::cases`].

mod apply;
mod headers;
mod log;
mod persist;
mod ready;
mod restart;
mod waiting;

use sim::harness::Test;

use crate::harness::unit::protocol::Parts;

pub(super) fn tests() -> Vec<Test<Parts>> {
    [
        log::tests(),
        restart::tests(),
        persist::tests(),
        headers::tests(),
        ready::tests(),
        apply::tests(),
        waiting::tests(),
    ]
    .into_iter()
    .flatten()
    .collect()
}
