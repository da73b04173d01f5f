//! Runs the suites on raft-rs. The other ungraded simulations are in `tests`, and need no raft-rs.
//!
//! The suite must test the paper and not our design. To prove that, we need a Raft that we did not
//! write. raft-rs has run in TiKV for years. [`Oracle`] answers the suite with a `RawNode` of the
//! crate `raft`. It must pass every test with every seed, except for the tests that `tests/main.rs`
//! lists.
//!
//! The tests must also be able to fail. An [`InjectedFault`] changes the messages and answers of a
//! node, as a mistake in its Raft would. `tests/injected_faults.rs` lists the test that must find
//! each fault.
//!
//! - [`subject`]: the translation between the suite and raft-rs. Their message types are different
//!   Rust types with the same encoding, so messages are passed as bytes.
//! - [`storage`]: the `raft::Storage` that the node reads. raft-rs's own `MemStorage` does not fit.
//!   It contains no snapshot data, and forgets the term of the entry before its first one.
//! - [`peer`]: the checks that TiKV's peer makes before it lets raft-rs change members or transfer
//!   the leadership.
//! - [`node`]: raft-rs as the consensus node of our stores, for the suite of stage 3B.
//! - [`faults`]: the injected faults.
//!
//! raft-rs draws its election timeouts from the operating system's random numbers. The adapter
//! replaces each timeout with one from the seed. So the same seed gives the same run here, too.

pub mod faults;
pub mod node;
pub mod peer;
pub mod storage;
pub mod subject;

pub use faults::InjectedFault;
pub use subject::Oracle;
