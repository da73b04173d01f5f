//! Notices each change of the commands and flags of `cargo grade`, which are promised to keep working.

use crate::support::{Course, help};

/// Other programs print the help of these commands, and have snapshots of their own.
const ELSEWHERE: [&str; 4] = ["book", "class", "exam", "play"];

#[test]
fn each_command_has_the_flags_of_its_snapshot() {
    let course = Course::toy("help");
    let program = || course.command(&[]);
    let mut texts = vec![course.grade(&["--help"]).ends(0).out.clone()];
    for command in grader::cli::commands() {
        if !ELSEWHERE.contains(&command.as_str()) {
            texts.extend(help::texts(&program, &[&command]));
        }
    }
    insta::assert_snapshot!(help::joined(&texts));
}
