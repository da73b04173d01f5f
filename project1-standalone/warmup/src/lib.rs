//! A notice board: twenty minutes of Rust before the course begins.
//!
//! Clients ask the board to pin a notice, to read one, or to take one down. Notices expire. The
//! board uses neither disk nor network, and no later project uses its code. Later projects do use
//! its *design*:
//!
//! - [`Board`] makes decisions and never waits. A request comes in, the board changes its state,
//!   and its replies go into an *outbox* until the caller collects them.
//! - Time is an argument ([`Board::tick`]). The board never reads a clock, so a test can let years
//!   pass.
//! - All data is in a `BTreeMap`, which has the same order in every run. The order of a `HashMap`
//!   differs from process to process.
//!
//! There are three holes. Each one practises something that often surprises newcomers from other
//! languages:
//!
//! - the outbox: moving a value out of a borrowed struct;
//! - requests: a `match` over an enum whose variants have fields;
//! - expiry: changing a map after a loop over it (the borrow checker).
//!
//! The chapter is `docs/src/chapter-0.md`. If you write Rust every day, you can skip this project.

#![forbid(unsafe_code)]

mod board;

pub use board::{Board, ClientId, Letter, Reply, Request};
