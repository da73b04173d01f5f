//! The graded tests of the raftstore: stages 2B and 2C. They do not link the student's code.
//!
//! There are two kinds of tests. The part tests call one part of a store at a time, in the order in
//! which students build the parts ([`parts`]). The other tests run whole stores in a simulated
//! world (`sim::world`). They see only the bytes that the stores send, write and answer. They
//! inject faults, and the world's checkers verify the results.
//!
//! - [`parts`]: the protocol and the tools of the part tests; [`parts2b`], [`parts2c`]: those
//!   tests.
//! - [`handoff`]: the protocol of the part tests that play a part's neighbours; [`handoff2b`],
//!   [`handoff2c`]: those tests.
//! - [`config`]: the settings with which a test starts a store; opaque to the world.
//! - [`dialect`]: the raw API and Raft's messages, for the world, which knows neither.
//! - [`stage2b`], [`stage2c`]: the tests of whole stores.
//!
//! The doc comment of a test begins with the rule that it checks. The rest explains a failure.

pub mod config;
pub mod dialect;
pub mod handoff;
pub mod handoff2b;
pub mod handoff2c;
pub mod parts;
pub mod parts2b;
pub mod parts2c;
pub mod stage2b;
pub mod stage2c;

use parts::protocol::Parts;
use sim::cluster::protocol::Cluster;
use sim::harness::Test;

/// Returns the graded tests of single parts.
pub fn part_tests() -> Vec<Test<Parts>> {
    [parts2b::tests(), parts2c::tests()].into_iter().flatten().collect()
}

/// Returns the graded tests of the work that one part passes to another.
pub fn handoff_tests() -> Vec<Test<handoff::Handoff>> {
    [handoff2b::tests(), handoff2c::tests()].into_iter().flatten().collect()
}

/// Returns true if the tests include the extra credit of stage 2X. All stores then use PreVote and
/// `CheckQuorum`, as the binary does, and the tests of leases run, too. Graded runs do not include
/// it. To include it, run `TINYKV_EXTRA=1 cargo test -p raftkv`.
pub fn with_extras() -> bool {
    std::env::var_os("TINYKV_EXTRA").is_some()
}

/// Returns the graded tests of whole stores.
pub fn tests() -> Vec<Test<Cluster>> {
    let extra = if with_extras() { stage2b::extra_tests() } else { Vec::new() };
    [stage2b::tests(), extra, stage2c::tests()].into_iter().flatten().collect()
}
