//! Tests `cargo grade start` on the toy. `.ci/run starter.start` tries its reuse of builds.

use std::fs;
use std::process::Command;

use crate::support::{Course, Ran, ran};

/// Runs `start` with these settings of git, and no others.
fn start(clone: &Course, settings: &str, change: impl Fn(&mut Command)) -> (Ran, Course) {
    let root = clone.root.with_extension("mine");
    let _ = fs::remove_dir_all(&root);
    clone.write("gitconfig", settings);
    let mut command = clone.command(&["start", root.to_str().unwrap()]);
    command.env("GIT_CONFIG_GLOBAL", clone.root.join("gitconfig")).env("GIT_CONFIG_NOSYSTEM", "1");
    for name in ["GIT_COMMITTER_NAME", "GIT_COMMITTER_EMAIL", "EMAIL"] {
        command.env_remove(name);
    }
    change(&mut command);
    (ran(&command.output().unwrap()), Course { root })
}

#[test]
fn a_started_course_has_one_commit_and_can_be_the_source_of_an_upgrade() {
    if Command::new("git").arg("--version").output().is_err() {
        return crate::skip::skip("there is no git");
    }
    let clone = Course::toy("start");
    let lib = clone.read("kv/src/lib.rs").replacen("\n\n", "\n\n#![forbid(unsafe_code)]\n\n", 1);
    clone.write("kv/src/lib.rs", &lib);
    start(&clone, "", |_| {}).0.ends(0).says("git does not know your name").says("Next: cd");

    let (started, mine) = start(&clone, "[user]\nname = A\nemail = a@example.org\n", |_| {});
    started.ends(0).says("with one commit");
    let git = |words: &[&str]| {
        ran(&Command::new("git").args(words).current_dir(&mine.root).output().unwrap())
    };
    git(&["log", "--name-only"]).says("Start the course").says("kv/src/lib.rs").says(".ignore");
    assert!(mine.read("kv/src/lib.rs").contains("#![forbid(unsafe_code)]\n#![allow"));
    mine.grade(&[]).ends(1).says("Start here").omits("note:");

    let older = Course::toy_starter("start-older");
    older.grade(&["upgrade", mine.root.to_str().unwrap()]).ends(0);
}

#[cfg(unix)]
#[test]
fn a_course_starts_without_git() {
    let clone = Course::toy("start-without-git");
    // Cargo and the compiler are still found, through these variables.
    let rustc = std::path::Path::new(env!("CARGO")).with_file_name("rustc");
    let without_git = |command: &mut Command| {
        command.env("PATH", "").env("CARGO", env!("CARGO")).env("RUSTC", &rustc);
    };
    let (started, mine) = start(&clone, "", without_git);
    started.ends(0).says("git is not installed").says("Next: cd");
    mine.grade(&["list"]).ends(0);
}
