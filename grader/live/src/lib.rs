//! Plays scripts on the reference, and judges the puzzles of the chapter "Break it".
//!
//! [`answer`] is the whole interface. The book calls it as WebAssembly, and `cargo grade play
//! --puzzle` as a program, so both give the same verdict. [`story::wire`] has its questions, and
//! the story of `grader/play/src/main.rs` follows a click to this crate and back.
//!
//! `grader/play` builds this crate in a scratch copy of the course. Only that copy has the
//! puzzles' mistakes, each behind a switch.
//!
//! The crate in `regions` does the same for project 3, with the modules of this one. It is a second
//! module, which the book loads only for those games.

mod exports;
mod puzzle;
mod question;
mod switch;

#[allow(dead_code, reason = "a game needs only one of the subjects")]
#[path = "../../../project2-raftkv/raft/tests/adapters/mod.rs"]
mod project2;
#[allow(dead_code, reason = "a game needs only one of the subjects")]
#[path = "../../../project4-txn/tests/adapters"]
mod project4 {
    mod other_regions;
    pub mod subject;
    mod time;
    mod tricky;
}

use sim::link::InProcess;
use sim::play::{Played, Request};
use story::Kind;

pub use question::answer;

/// Plays a script on the reference, with this mistake of the zoo or with none.
fn play(request: &Request, bug: Option<&str>) -> Played {
    switch::select(bug);
    if Kind::of(&request.script) == Kind::Transactions {
        txn_game::play(&InProcess(project4::subject::Store::default), request, &mut ())
    } else {
        raft_game::play(&InProcess(project2::subject::Node::default), request, &mut ())
    }
}
