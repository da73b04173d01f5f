//! The program through which `cargo grade play` reaches your transactions.

#[allow(dead_code, reason = "a game needs only one of the subjects")]
#[path = "../../tests/adapters"]
mod adapters {
    mod other_regions;
    pub mod subject;
    mod time;
    mod tricky;
}

use std::process::ExitCode;

use sim::link::InProcess;
use sim::play::process::answer_if_asked;

fn main() -> ExitCode {
    let store = InProcess(adapters::subject::Store::default);
    answer_if_asked(&|request, watch| txn_game::play(&store, request, watch)).unwrap_or_else(|| {
        eprintln!("this program is a part of `cargo grade play`; run that command");
        ExitCode::FAILURE
    })
}
