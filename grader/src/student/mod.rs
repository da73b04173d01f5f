//! Helps a student between two runs.
//!
//! [`list`] shows the progress. [`hint`], [`solution`] and [`reset`] work on one hole, and [`tidy`]
//! on one crate. [`bughunt`] plants a bug in working code, and [`upgrade`] installs a newer release.
//! [`pack`] makes the archive to hand in, and [`take_raft`] installs the course's Raft.
//! [`tryout`] runs the written stages as real servers, and [`watch`] grades after each change.

pub mod bughunt;
pub mod hint;
mod kept;
pub mod list;
pub mod pack;
pub mod reset;
pub mod solution;
mod solved;
pub(crate) mod take_raft;
pub mod tidy;
pub(crate) mod tryout;
pub mod upgrade;
pub mod watch;
