//! Notices each change of the flags of `class` and `exam`, which are promised to keep working.

#[path = "../../../tests/grader/support/help.rs"]
mod help;

use std::process::Command;

#[test]
fn each_command_has_the_flags_of_its_snapshot() {
    let program = || Command::new(env!("CARGO_BIN_EXE_grade-class"));
    let texts = [help::texts(&program, &[]), help::texts(&program, &["--exam"])];
    insta::assert_snapshot!(help::joined(&texts.concat()));
}
