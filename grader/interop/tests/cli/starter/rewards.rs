//! Runs the command that a student gets at the end of each stage, and records the holes that it
//! enters. One starter with all holes filled serves all stages, so each crate is built once.

use interop::process::Process;
use interop::wait::block_until;
use toml_edit::DocumentMut;

use super::has;
use super::solving::{Starter, reference, said};
use crate::cli::playground::dashboard::token_in;
use crate::cli::playground::running::http;

#[test]
#[ignore = "builds a starter; see .ci/run walks"]
fn each_reward_runs_a_hole_of_its_stage() {
    let starter = Starter::new();
    starter.solve_all();
    let texts: DocumentMut = reference().read("grader/finishes.toml").unwrap().parse().unwrap();
    let mut idle = Vec::new();
    for stage in reference().course().unwrap().stages {
        let command = texts["stage"][&stage.id]["see"].as_str().unwrap();
        let words: Vec<&str> = command.split(' ').skip(1).collect();
        starter.take_entered();
        match words[..] {
            ["playground"] => use_playground(&starter, &stage.id),
            // The student's largest system is the one of their stage. Its name has two characters.
            ["grade", "try"] => drop(run(&starter, &words, &[&format!("{:.2}", stage.id)])),
            ["grade", "view", _] => {
                let shown = run(&starter, &words, &["--text"]);
                if stage.id == "4A" {
                    has(&shown, &["of k at 51 => \"old\"", "of k at 52 => Nothing"]);
                }
            }
            _ => drop(run(&starter, &words, &[])),
        }
        let entered = starter.take_entered();
        if !stage.holes.iter().any(|hole| entered.contains(&hole.id)) {
            idle.push(format!("{}: {command}", stage.id));
        }
    }
    assert!(idle.is_empty(), "these commands run no hole of their stage: {idle:?}");
}

fn run(starter: &Starter, words: &[&str], more: &[&str]) -> String {
    let done = starter.cargo(words).args(more).output().unwrap();
    let text = String::from_utf8_lossy(&done.stdout).into_owned();
    println!(
        "$ cargo {}\n{}",
        words.join(" "),
        text.lines().take(40).collect::<Vec<_>>().join("\n")
    );
    assert!(done.status.success(), "cargo {words:?}: {}", said(&done));
    text
}

/// Starts `cargo playground`. After stage 4D, it also presses the dashboard's button for the bank.
fn use_playground(starter: &Starter, stage: &str) {
    // The wait for a server is too short for its build.
    run(starter, &["playground"], &["--help"]);
    let mut command = starter.cargo(&["playground", "--memory"]);
    for flag in ["--addr", "--pd-addr", "--status-addr"] {
        command.args([flag, "127.0.0.1:0"]);
    }
    let playground = Process::started(&mut command);
    if stage != "4D" {
        return;
    }
    let status = playground.field("status-addr").expect("it prints it");
    let (_, page) = http(status, &format!("GET / HTTP/1.1\r\nHost: {status}"));
    let headers = format!("HTTP/1.1\r\nHost: {status}\r\nx-tinykv-token: {}", token_in(&page));
    has(&http(status, &format!("POST /control/bank/run {headers}")).1, &["started a bank"]);
    block_until("a commit of the bank", || starter.entered().contains("4D.commit"));
}
