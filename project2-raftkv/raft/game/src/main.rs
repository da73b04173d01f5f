//! The program through which `cargo grade play` reaches your Raft.

#[allow(dead_code, reason = "a game needs only one of the subjects")]
#[path = "../../tests/adapters/mod.rs"]
mod adapters;

use std::process::ExitCode;

use sim::link::InProcess;
use sim::play::process::answer_if_asked;

fn main() -> ExitCode {
    let node = InProcess(adapters::subject::Node::default);
    answer_if_asked(&|request, watch| raft_game::play(&node, request, watch)).unwrap_or_else(|| {
        eprintln!("this program is a part of `cargo grade play`; run that command");
        ExitCode::FAILURE
    })
}
