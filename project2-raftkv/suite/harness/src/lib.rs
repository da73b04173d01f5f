//! The parts that the tests stand on: protocols, benches and settings.
//!
//! You can skip this crate. The graded tests are in `../src`, where its name is `crate::harness`.
//! It is a crate of its own, so that later projects use it without building those tests.

pub mod call_log;
pub mod cases;
pub mod config;
pub mod dialect;
pub mod scripted;
mod scripted_calls;
pub mod unit;

/// Returns true if the tests of projects 2 and 3 include the extra credit of stage 2X. All stores then
/// use PreVote and `CheckQuorum`, as the binaries do, and the tests of leases run, too. Graded runs do
/// not include it. To include it, run `TINYKV_EXTRA=1 cargo test -p raftkv`, or `-p multiraft`.
pub fn with_extras() -> bool {
    std::env::var_os("TINYKV_EXTRA").is_some()
}
