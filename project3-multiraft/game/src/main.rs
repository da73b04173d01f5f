//! The program through which `cargo grade play` reaches your project 3.

use std::process::ExitCode;

fn main() -> ExitCode {
    sim::play::process::answer_if_asked(&multiraft_game::play).unwrap_or_else(|| {
        eprintln!("this program is a part of `cargo grade play`; run that command");
        ExitCode::FAILURE
    })
}
