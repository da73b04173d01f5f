//! The simulator: it connects a test suite with the code that the suite judges.
//!
//! The suite holds the seed, the clock, the disk's bytes, the expected values and the verdict. The
//! *subject* is the code under test: the student's, the reference, or another implementation. The
//! two exchange only plain, serializable values: an input goes in, and a list of effects comes out
//! ([`seam`]). A suite holds no reference into the subject's memory, never calls the subject's
//! `PartialEq`, and does not trust its output.
//!
//! So the same test runs in two ways, and cannot tell the difference:
//!
//! - **In one process** ([`link::InProcess`]): fast, and suitable for a debugger. Students use
//!   this.
//! - **Judge and subject** ([`link::Process`]): two processes and a pipe. The judge links no
//!   student code. So a subject cannot turn a failure into a pass, whatever it does to its memory,
//!   its panic hook or its exit code.
//!
//! Every suite uses these parts, which come from the crate [`sim_base`] in the folder `base`:
//!
//! - [`disk`]: a disk that knows which writes were synced. A crash loses some of the others.
//! - [`executor`]: polls futures on one thread, in an order that a seed decides.
//! - [`rng`]: the only random number generator. The same seed gives the same run on every machine.
//! - [`failure`]: the three verdicts, and failures that state the broken rule with two
//!   contradicting facts.
//! - [`harness`]: the command line that `cargo test`, `cargo grade` and the judge share.
//!
//! Tests of clusters, from project 2 on, also use:
//!
//! - [`cluster`]: the protocol of one store, and setups, faults and plans as plain data.
//! - [`world`]: the loop that drives stores, network, disks, clocks and clients.
//! - [`scenario`]: a random test in ten lines. [`shrink`] shortens its failing plan.
//! - [`monitors`]: check the properties of Raft after every event.
//! - [`contract`]: the sentences of a hole's contract, as checks of one call.
//! - [`history`] and [`linear`]: the results that clients got, and whether a single copy of the
//!   data explains them. [`isolation`] does the same for transactions.
//! - [`play`]: runs that a person drives by hand, as scripts.
//! - [`trace`]: the events of a run as JSON lines and as a hash. [`coverage`]: counters of the
//!   situations that a run has exercised.
//!
//! # Invariants
//!
//! - A run depends only on its seed and on the subject's code. No clock, thread or random number of
//!   the operating system influences it. The only wall-clock limit is a backstop against a subject
//!   that never answers. Its verdict is *undecided*, never *fail*.
//! - The judge does not trust the subject's data. Frames have a maximum size. Data that does not
//!   decode ends the run with a message, not with a panic.
//!
//! The simulator leaves out disks that report a false sync, files that change under a running
//! store, and bytes that change in transit. It also leaves out threads inside a store; their work
//! runs as jobs that the world schedules. The idea of driving the real code from one seeded loop is
//! FoundationDB's. TigerBeetle's VOPR and `turmoil` use it, too.

pub mod cluster;
pub mod contract;
pub mod history;
pub mod isolation;
pub mod linear;
pub mod monitors;
pub mod play;
pub mod scenario;
pub mod shrink;
pub mod world;

pub use sim_base::{
    coverage, disk, executor, failure, harness, link, notation, rng, seam, tests, trace,
};
