//! Tests `cargo grade start` on the toy. `.ci/run starter.start` tries its reuse of builds.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use sim_base::skip::skip;

use crate::real::LargeCopy;
use crate::support::{Course, Ran, ran, scratch};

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
        return skip("there is no git");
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

#[test]
fn a_course_that_starts_at_a_checkpoint_tests_the_solved_stages_on_request() {
    let clone = Course::toy("start-anywhere");
    let (started, mine) = start(&clone, "", |command| {
        command.args(["--checkpoint", "2"]);
    });
    started.ends(0).says("Solved: 1.").says("if you name it: cargo grade 1").omits("neither");
    mine.grade(&[]).ends(1).omits("A map").says("total 0/1 0.0/4").says("first hole 2.scan");
    mine.grade(&["1"]).ends(0).says("3/3").omits("is done");
    crate::support::write_stage_2(&mine);
    mine.grade(&[])
        .ends(0)
        .says("Stage 2 is done: 4 points.")
        .says("All stages that did not come solved are done.");
    mine.grade(&["pack"]).ends(0);

    // The same command makes the starter for an upgrade.
    let newer = Course::toy("start-anywhere-newer");
    newer.replace("grader/course.toml", "0.0.1", "0.0.2");
    let (_, next) = start(&newer, "", |command| {
        command.args(["--checkpoint", "2"]);
    });
    mine.grade(&["upgrade", next.root.to_str().unwrap()]).ends(0);
    mine.grade(&[]).ends(0).omits("A map").says("4.0/4").omits("is done");
}

#[test]
fn a_reader_of_raft_or_transactions_gets_no_earlier_stage_to_grade() {
    let trees = crate::real::trees();
    for (name, (reference, _), checkpoint, graded) in [
        ("raft", &trees.track, "2aa", "0 2AA 2AB 2AC 2B 2CA 2CB 3A 3B 3C 4A 4B 4C 2X 3X 4D"),
        ("transactions", &trees.holes, "4a", "0 4A 4B 4C 4D"),
    ] {
        let clone = Course { root: reference.root.clone() };
        let mine = LargeCopy::empty(name);
        let started =
            clone.grade(&["start", mine.root.to_str().unwrap(), "--checkpoint", checkpoint]);
        started.ends(0).omits("neither");
        let list = mine.grade(&["list"]).out;
        let ids = list.lines().filter_map(|line| line.strip_prefix("stage ")?.split(' ').next());
        assert_eq!(ids.collect::<Vec<_>>().join(" "), graded);
        mine.grade(&["list", "1"]).ends(0).says("hole 1.read came solved");
        mine.grade(&["list", "0"]).ends(0).says("hole 0.outbox not written yet");
    }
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

#[test]
fn the_commands_after_a_failed_signature_make_the_first_commit() {
    if Command::new("git").arg("--version").output().is_err() {
        return skip("there is no git");
    }
    let clone = Course::toy("start-signing");
    let settings = "[user]\nname = A\nemail = a@example.org\n\
                    [commit]\ngpgsign = yes\n[gpg]\nprogram = no-such-program\n";
    let (started, mine) = start(&clone, settings, |_| {});
    started.ends(0).says("git may lack a key").says("Next: cd");

    let printed = started.out.lines().filter_map(|line| line.strip_prefix("  git "));
    for line in printed.chain(["rev-parse HEAD"]) {
        let mut git = Command::new("git");
        git.args(line.split(' ')).current_dir(&mine.root);
        git.env("GIT_CONFIG_GLOBAL", clone.root.join("gitconfig")).env("GIT_CONFIG_NOSYSTEM", "1");
        ran(&git.output().unwrap()).ends(0);
    }
}

#[test]
fn any_other_failed_commit_also_has_a_next_step() {
    if Command::new("git").arg("--version").output().is_err() {
        return skip("there is no git");
    }
    let clone = Course::toy("start-failed-commit");
    let settings = "[user]\nname = A\nemail = a@example.org\n[commit]\ncleanup = nonsense\n";
    let (started, _) = start(&clone, settings, |_| {});
    started.ends(0).says("nonsense").says("git commit -m Start").omits("sign");
}

const LIBRARY: &str = "debug/deps/libgrader-0123456789abcdef.rlib";

/// A clone with one build of the grader. Cargo builds each workspace into `../builds`, so the
/// starter's build folder outlives the starter.
struct BuiltClone {
    clone: Course,
    starter: PathBuf,
    /// The starter's build folder.
    builds: PathBuf,
}

impl BuiltClone {
    fn new(name: &str) -> Self {
        let top = scratch().join(name);
        let _ = fs::remove_dir_all(&top);
        fs::create_dir_all(top.join("mine")).unwrap();
        let clone = Course::toy(&format!("{name}/clone"));
        clone.write("../builds/debug/.fingerprint/grader-0123456789abcdef/lib", "fingerprint");
        clone.write(&format!("../builds/{LIBRARY}"), "library");
        BuiltClone { clone, starter: top.join("mine/starter"), builds: top.join("mine/builds") }
    }

    fn start(&self) {
        let mut command = self.clone.command(&["start", self.starter.to_str().unwrap()]);
        command.env("CARGO_TARGET_DIR", "../builds").env("CARGO_BUILD_BUILD_DIR", "../builds");
        ran(&command.output().unwrap()).ends(0);
        assert_eq!(self.clone.read(&format!("../builds/{LIBRARY}")), "library");
    }
}

#[test]
fn a_second_start_keeps_the_libraries_that_the_first_one_has_shared() {
    let built = BuiltClone::new("start-twice");
    for _ in 0..2 {
        built.start();
        assert_eq!(fs::read_to_string(built.builds.join(LIBRARY)).unwrap(), "library");
        fs::remove_dir_all(&built.starter).unwrap();
    }
}

#[cfg(unix)]
#[test]
fn start_keeps_the_libraries_in_a_linked_build_folder() {
    let built = BuiltClone::new("start-linked");
    std::os::unix::fs::symlink("../builds", &built.builds).unwrap();
    built.start();
}

#[test]
fn start_leaves_the_build_folder_of_other_projects_alone() {
    let built = BuiltClone::new("start-shared");
    // No library can be copied into this file.
    let foreign = built.builds.join("debug/deps");
    fs::create_dir_all(built.builds.join("debug")).unwrap();
    fs::write(&foreign, "another project's").unwrap();
    built.start();
    assert_eq!(fs::read_to_string(foreign).unwrap(), "another project's");
    assert_eq!(fs::read_dir(built.builds.join("debug")).unwrap().count(), 1);
}
