//! `cargo grade demo`: figure 8 of the Raft paper, with a deliberate mistake.
//!
//! The leader commits every entry that a majority has, even one of an earlier term. So it loses
//! acknowledged writes. First, [`story`] shows the scenario step by step, with five nodes of the
//! simulator's toy Raft and a network that the example controls. Then [`search`] finds the same
//! mistake without knowing the scenario: the simulator draws faults from seeds until a rule breaks.
//! The mistake is a switch of the toy (`Bug::Figure8`), so the student's code is not needed.

mod search;
mod story;
#[path = "../../tests/sim/toy/mod.rs"]
#[allow(dead_code, reason = "the toy has more than this story needs")]
mod toy;

use std::process::ExitCode;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let seed = match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] => None,
        ["--seed", seed] => match seed.parse() {
            Ok(seed) => Some(seed),
            Err(_) => return usage(),
        },
        _ => return usage(),
    };
    if seed.is_none() {
        story::tell();
    }
    if search::show(seed) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn usage() -> ExitCode {
    eprintln!("usage: cargo grade demo [--seed N]");
    ExitCode::from(2)
}
