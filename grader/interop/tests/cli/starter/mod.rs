//! Runs the servers that a student has: one starter, solved step by step, without extra credit.
//!
//! All other tests run the reference, which has no holes. The test takes minutes, because it builds
//! the servers at each step. `.ci/run walks` runs the steps after 2B, 3C and 4C.
//! `.ci/platforms try` sets `STARTER_STEPS=all`, which adds the others.

mod calls;
mod checkpoint;
mod rewards;
mod solving;
mod track;

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};

use interop::refusal::refusal;
use interop::wait::block_until;

use crate::cli::playground::running::Playground;
use crate::clients::languages;
use solving::{Starter, said};

const NO_EXTRAS: &str = "PreVote off, CheckQuorum off, leases off";

#[test]
#[ignore = "builds a starter several times; see .ci/run walks"]
fn a_starter_runs_its_servers_without_extra_credit() {
    let all = std::env::var_os("STARTER_STEPS").is_some_and(|steps| steps == "all");
    let starter = Starter::new();
    if all {
        let refused = starter.cargo(&["grade", "try"]).output().unwrap();
        assert_eq!(refused.status.code(), Some(1), "{}", said(&refused));
        has(&said(&refused), &["finish stage 1 first"]);
        refuses(&starter, "standalone", &[], "1");
        refuses(&starter, "tinykv", &["playground", "--stores", "1"], "1");

        starter.solve("1");
        let graded = starter.cargo(&["grade", "1"]).output().unwrap();
        has(&said(&graded), &["Stage 1 is done: 8 points.", "To see it: cargo grade try"]);
        stays(&starter, &["one store"]);
        refuses(&starter, "raftkv", &["--id", "1", "--peers", "1=127.0.0.1:0"], "2AA");
    }

    plays_an_election(&starter);

    starter.solve("2B");
    // This makes a filled hole panic. The next run must remove the logs of this one.
    let broken = starter.cargo(&["grade", "try"]).env("TINYKV_CUT", "2B.read").output().unwrap();
    assert_eq!(broken.status.code(), Some(1), "{}", said(&broken));
    has(&said(&broken), &["failed: store ", " panicked:", "peer/read.rs", "The logs are in"]);
    println!("{}", String::from_utf8_lossy(&broken.stdout));
    stays(&starter, &["three replicas (", NO_EXTRAS, "is the new leader", "applied index"]);
    refuses(&starter, "tinykv", &["playground"], "2CA");
    refuses(&starter, "tinykv", &["store"], "2CA");
    refuses(&starter, "tinykv", &["scheduler"], "3C");
    calls::a_member_meets_a_newer_build(&starter.build("raftkv"));

    if all {
        starter.solve("2CB");
        tries(&starter, &["with snapshots", NO_EXTRAS, "caught up with a snapshot"]);
    }

    starter.solve("3C");
    if all {
        stays(&starter, &["many regions", NO_EXTRAS, "regions have become", "dashboard: http"]);
    }
    calls::without_project_4(&playground(&starter));

    if all {
        starter.solve("4B");
        calls::without_stage_4c(&playground(&starter));
    }

    starter.solve("4C");
    tries(&starter, &["with transactions", NO_EXTRAS, "and commits it", "rolls them back"]);
    for hole in ["4C.check_txn_status", "4C.resolve_lock", "4C.rollback"] {
        let broken = starter.cargo(&["grade", "try"]).env("TINYKV_CUT", hole).output().unwrap();
        assert_eq!(broken.status.code(), Some(1), "{}", said(&broken));
        has(&said(&broken), &[" panicked:", &format!("hole {hole} ")]);
    }
    calls::without_stage_4d(&playground(&starter));
    if all {
        stays(&starter, &["txn put"]);
    }
    tidies(&starter);
}

/// With all required holes written, the lints come back, and the extra credit causes no warning.
fn tidies(starter: &Starter) {
    let tidied = said(&starter.cargo(&["grade", "tidy"]).output().unwrap());
    for package in ["standalone", "raftcore", "raftkv", "multiraft", "txn"] {
        has(&tidied, &[&format!("{package}: its lints are on again")]);
    }
    has(&tidied, &["warmup: its lints stay off"]);
    let built = starter.cargo(&["build", "--profile", "test", "--bin", "tinykv"]).output().unwrap();
    assert!(built.status.success() && !said(&built).contains("warning"), "{}", said(&built));
}

/// Stage 2AA is enough for an election, and a script that needs more names the hole.
fn plays_an_election(starter: &Starter) {
    starter.solve("2AA");
    let play =
        |words: &str| starter.cargo(&["grade", "play"]).args(words.split(' ')).output().unwrap();
    std::fs::write(starter.root.join("mine.play"), "timeout n2\nrun\nexpect leader n2").unwrap();
    for argument in [
        "mine.play",
        "docs/scripts/election.play",
        "docs/scripts/split-vote.play",
        "--explore --walks 50",
    ] {
        let played = play(argument);
        assert!(played.status.success(), "{}", said(&played));
    }
    has(
        &said(&play("docs/scripts/figure-8.play")),
        &["not written yet: line", "cargo grade hint 2AB."],
    );
}

fn has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "`{part}` is missing in:\n{text}");
    }
}

fn playground(starter: &Starter) -> Playground {
    Playground::start_program(starter.build("tinykv"), &["--memory"])
}

/// Checks that a server names the stage that it needs, before it creates its data directory.
fn refuses(starter: &Starter, program: &str, words: &[&str], stage: &str) {
    let folder = tempfile::tempdir().unwrap();
    let (data, mut server) = (folder.path().join("data"), Command::new(starter.build(program)));
    has(&refusal(server.args(words).arg("--data").arg(&data)), &[&format!("needs stage {stage},")]);
    assert!(!data.exists(), "{program} {words:?} has refused, but has created its directory");
}

/// Runs `cargo grade try`.
fn tries(starter: &Starter, parts: &[&str]) {
    starter.take_entered();
    let done = starter.cargo(&["grade", "try"]).output().unwrap();
    assert!(done.status.success(), "{}", said(&done));
    check_run(starter, &String::from_utf8(done.stdout).unwrap(), parts);
}

/// Runs `cargo grade try --stay`, and the commands that it prints.
fn stays(starter: &Starter, parts: &[&str]) {
    starter.take_entered();
    let mut command = starter.cargo(&["grade", "try", "--stay"]);
    let mut grader = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(grader.stdout.take().unwrap()).lines().map(Result::unwrap);
    let text: String = lines.take_while(|l| !l.starts_with("Enter")).map(|l| l + "\n").collect();
    // A failed check must not leave the servers running.
    let checked = std::panic::catch_unwind(|| run_printed_commands(&starter.root, &text));
    // The grader may have ended by itself.
    let _ = grader.stdin.take().unwrap().write_all(b"\n");
    assert!(grader.wait().unwrap().success() && checked.is_ok(), "{text}");
    check_run(starter, &text, parts);
}

fn run_printed_commands(root: &Path, text: &str) {
    let (_, commands) = text.split_once("In another terminal").expect("it prints commands");
    let python = languages::python_interpreter();
    let mut answers = String::new();
    for line in commands.lines().filter(|line| line.starts_with("  ")) {
        let mut shell = Command::new("sh");
        shell.args(["-c", line]).current_dir(root);
        if line.contains("uv run") {
            let Some(python) = &python else { continue };
            let path = std::env::var("PATH").unwrap();
            shell.env("PATH", format!("{}:{path}", python.parent().unwrap().display()));
        }
        let done = shell.output().unwrap();
        assert!(done.status.success(), "{line}\n{}", said(&done));
        answers += &said(&done);
    }
    has(&answers, &["blue\n", if python.is_some() { "b'hello" } else { "" }]);
}

/// Checks the report of a run that has ended, and that the run has left nothing behind.
fn check_run(starter: &Starter, text: &str, parts: &[&str]) {
    println!("{text}");
    has(text, parts);
    let entered = starter.take_entered();
    let named = text.lines().filter_map(|line| line.split_once("your code: "));
    let named: Vec<&str> = named.flat_map(|(_, holes)| holes.split(", ")).collect();
    let idle: Vec<_> = named.iter().filter(|hole| !entered.contains(**hole)).collect();
    assert!(!named.is_empty() && idle.is_empty(), "these holes did no work: {idle:?}");

    let runs = starter.target().join("grade/try");
    assert_eq!(
        std::fs::read_dir(&runs).unwrap().count(),
        0,
        "a folder is left in {}",
        runs.display()
    );
    block_until("the end of all servers", || {
        let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        let mut lines = processes.filter_map(|p| std::fs::read(p.path().join("cmdline")).ok());
        !lines.any(|line| String::from_utf8_lossy(&line).contains(runs.to_str().unwrap()))
    });
}
