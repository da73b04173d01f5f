//! Collects the `--help` of a program and of all its commands. A snapshot of these texts notices each
//! change of a flag. The tests of `class`, `play` and `interop` include this file, too.

use std::process::Command;

/// Returns the help of the command `words`, and then that of each command below it.
pub fn texts(program: &dyn Fn() -> Command, words: &[&str]) -> Vec<String> {
    let output = program().args(words).arg("--help").output().expect("the program starts");
    assert!(output.status.success(), "{words:?} has no help: {output:?}");
    let help = String::from_utf8(output.stdout).expect("it is text");
    let commands = help.split_once("\nCommands:\n").map_or("", |(_, list)| list);
    let rows = commands.lines().take_while(|row| !row.is_empty());
    // A description that takes several lines has a deeper indent.
    let names = rows.filter_map(|row| row.strip_prefix("  ")?.split(' ').next());
    let mut found = vec![help.clone()];
    for name in names.filter(|name| !["", "help"].contains(name)) {
        found.extend(texts(program, &[words, &[name]].concat()));
    }
    found
}

/// Joins texts for a snapshot.
pub fn joined(texts: &[String]) -> String {
    texts.join("\n----------\n\n")
}
