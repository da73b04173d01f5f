//! The terminal, pipes and the shell's limits affect neither a server nor a verdict.

use std::io::{self, BufRead as _, BufReader};
use std::process::Command;

use interop::process::{Process, Signal};
use interop::wait::block_until;
use rustix::process::{Resource, getrlimit};
use tempfile::TempDir;

use super::playground::running::{Playground, free_ports, tinykv};

/// Starts a playground in memory through a shell. `line` runs it as `"$@"`. Returns the process
/// and PD's address when it serves.
fn in_shell(line: &str, temporary: &TempDir) -> (Process, String) {
    let (any, pd) = ("127.0.0.1:0", format!("127.0.0.1:{}", free_ports()));
    let mut shell = Command::new("sh");
    shell.args(["-c", line, "-"]).arg(tinykv().get_program()).env("TMPDIR", temporary.path());
    shell.args(["playground", "--memory", "--pd-addr", &pd, "--addr", any, "--status-addr", any]);
    let mut playground = Process::default();
    playground.spawn(&mut shell).unwrap();
    block_until("a playground that serves", || serves(&pd));
    (playground, pd)
}

fn serves(pd: &str) -> bool {
    let put = ["ctl", "--pd", pd, "txn", "put", "a", "1"];
    tinykv().args(put).output().unwrap().status.success()
}

#[test]
fn a_hangup_deletes_temporary_data_except_under_nohup() {
    let temporary = TempDir::new().unwrap();
    let (mut playground, _) = in_shell(r#"exec env --default-signal=HUP "$@""#, &temporary);
    playground.signal(Signal::HUP);
    assert!(playground.wait().success());
    assert_eq!(temporary.path().read_dir().unwrap().count(), 0);

    let (playground, pd) = in_shell(r#"exec nohup "$@""#, &temporary);
    playground.signal(Signal::HUP);
    assert!(serves(&pd));
}

#[test]
fn a_log_that_is_not_read_loses_lines_and_stops_nothing() {
    let temporary = TempDir::new().unwrap();
    let line = r#"mkfifo "$TMPDIR/log"; exec "$@" --log trace 2<>"$TMPDIR/log""#;
    let (_playground, pd) = in_shell(line, &temporary);
    assert!((0..5).all(|_| serves(&pd)));
    let log = BufReader::new(std::fs::File::open(temporary.path().join("log")).unwrap());
    assert!(log.lines().take(20_000).any(|line| line.unwrap().starts_with("dropped ")));
}

#[test]
fn the_soft_limit_of_open_files_is_raised() {
    let temporary = TempDir::new().unwrap();
    let (playground, _) = in_shell(r#"ulimit -Sn 256; exec "$@""#, &temporary);
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", playground.id().unwrap()));
    let limits = limits.unwrap();
    let soft = limits.split_once("open files").unwrap().1.split_whitespace().next().unwrap();
    assert_eq!(soft.parse().ok(), getrlimit(Resource::Nofile).maximum);
}

#[test]
fn health_keeps_its_verdict_in_a_closed_pipe() {
    let playground = Playground::start();
    playground.says(&["kill-store", "7"]);
    let (_, closed) = io::pipe().unwrap();
    let mut ctl = playground.command("ctl");
    ctl.arg("health").stdout(closed.try_clone().unwrap()).stderr(closed);
    assert!(matches!(ctl.status().unwrap().code(), Some(1 | 3)));
}
