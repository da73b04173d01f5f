//! Runs the example commands in the `--help` texts of the servers, as they are printed.
//!
//! A shell gets each line. Only `cargo run -p PACKAGE --` is replaced, by the program that cargo
//! has already built. The examples have fixed ports, and no other test uses those.

#[path = "../../../tests/grader/support/help.rs"]
pub mod collected;

use std::path::Path;
use std::process::Command;

use interop::binary;
use interop::process::Process;
use interop::wait::block_until;

pub const PROGRAMS: [(&str, &str); 5] = [
    ("standalone", "standalone"),
    ("raftkv", "raftkv"),
    ("multiraft", "multiraft-scheduler"),
    ("multiraft", "multiraft-store"),
    ("txn", "tinykv"),
];

/// A shell function that stands for cargo.
const CARGO: &str = r#"cargo() {
    [ "$1 $2 $4" = 'run -p --' ] || { echo "this test cannot run: cargo $*" >&2; exit 127; }
    program=$PROGRAMS/$3; shift 4; exec "$program" "$@"
}"#;

/// Returns the indented lines of the description, for a command and for all its subcommands.
fn examples(program: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for help in collected::texts(&|| Command::new(program), &[]) {
        let (description, _) = help.split_once("Usage:").expect("clap prints it");
        found.extend(description.lines().filter(|line| line.starts_with(' ')).map(str::to_owned));
    }
    found
}

#[test]
fn the_examples_in_help_texts_run_as_they_are_printed() {
    let programs = PROGRAMS.map(|(package, name)| binary::build_of(package, name));
    let lines: Vec<String> = programs.iter().flat_map(|program| examples(program)).collect();
    assert!(!lines.is_empty(), "`raftkv --help` has examples, but none was found");
    let folder = tempfile::tempdir().expect("there is room");
    let mut servers = Vec::new();
    for line in lines {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("{CARGO}\n{line}")]).current_dir(&folder);
        shell.env("PROGRAMS", programs[0].parent().expect("it is in a folder"));
        let mut process = Process::default();
        block_until(&format!("a success of `{line}`"), || {
            process.spawn(&mut shell).expect("there is a shell");
            if process.read_line().is_some_and(|first| first.starts_with("ready ")) {
                return true;
            }
            let (status, said) = (process.wait(), process.said());
            // A client may come before the first election.
            let is_early = said.trim_end().ends_with("try again in a moment");
            assert!(status.success() || is_early, "`{line}` ended with {status}: {said}");
            status.success()
        });
        servers.push(process);
    }
}
