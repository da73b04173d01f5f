//! Checks the tables in "Isolation", on the real commands and with the isolation checker.
//!
//! The first two columns have the steps of two transactions, and the others have answers. The
//! checker must reject the column "no isolation" and the tables of a "faulty T1", and accept the
//! rest. It knows no ranges, so only the real commands check the scans.

use sim::failure::Failure;
use sim::history::{History, Micro, Op, OpResult};
use sim::isolation;

use crate::scripts::play;

/// The data before each table.
const ACCOUNTS: [(&str, &str); 2] = [("alice", "100"), ("bob", "100")];

const CHAPTER: &str = include_str!("../../../../docs/src/isolation.md");

struct Step {
    /// 0 for T1, 1 for T2.
    client: usize,
    words: Vec<&'static str>,
    answer: &'static str,
}

fn cells(row: &str) -> Vec<&str> {
    row.split('|').skip(1).map(str::trim).collect()
}

/// Returns each table that has this column, and its steps with the answers in that column.
fn schedules(column: &str) -> Vec<(&'static str, Vec<Step>)> {
    let parse = |table: &'static str| {
        let at = cells(table.lines().next()?).iter().position(|title| *title == column)?;
        let steps = table.lines().skip(2).map(cells).map(|row| {
            let client = usize::from(row[0].is_empty());
            Step { client, words: row[client].split(' ').collect(), answer: row[at] }
        });
        Some((table, steps.collect()))
    };
    let found: Vec<_> = CHAPTER.split("\n\n").filter_map(parse).collect();
    assert!(!found.is_empty(), "no table has the column `{column}`");
    found
}

/// Translates a schedule into the checker's lists. The initial value of a key is the empty list.
/// Each write in the chapter replaces an initial value, so it makes a list of one element.
fn history(steps: &[Step]) -> History {
    let mut history = History::default();
    for client in [steps[0].client, 1 - steps[0].client] {
        let own: Vec<(u64, &Step)> = (0..).zip(steps).filter(|(_, s)| s.client == client).collect();
        let (mut micros, mut values) = (Vec::new(), Vec::new());
        for (_, step) in &own {
            match step.words[..] {
                ["get", key] if step.answer != "locked" => {
                    micros.push(Micro::Read(key.into()));
                    let is_initial = ACCOUNTS.contains(&(key, step.answer));
                    values.push((!is_initial).then(|| step.answer.into()));
                }
                ["put" | "prewrite", key, value] => {
                    micros.push(Micro::Append(key.into(), value.into()));
                    values.push(Some(value.into()));
                }
                _ => {}
            }
        }
        let id = history.begin(client as u64, 1, Op::Txn(micros), own[0].0);
        let (ended, last) = own[own.len() - 1];
        match (last.words[0], last.answer) {
            ("roll", _) | (_, "conflict" | "refused") => history.never_happened(id, ended, "abort"),
            ("prewrite", _) => {}
            _ => history.returned(id, ended, OpResult::Txn(values)),
        }
    }
    history
}

fn is_isolated(steps: &[Step]) -> bool {
    match isolation::expect_snapshot_isolation(&history(steps)) {
        Err(Failure::Undecided { why }) => panic!("{why}"),
        verdict => verdict.is_ok(),
    }
}

#[test]
fn the_real_commands_give_the_answers_of_the_book() {
    for (table, steps) in schedules("our store") {
        let mut script = vec!["clients t0 t1".to_owned()];
        script.extend(ACCOUNTS.map(|(key, value)| format!("data {key} {value}")));
        for Step { client, words, answer } in steps {
            script.push(match words[..] {
                ["wait"] => "wait".into(),
                ["take", "start_ts"] => format!("t{client} begin"),
                ["take", "commit_ts"] => format!("t{client} timestamp"),
                ["prewrite", key, value] => {
                    format!("t{client} put {key} {value}\nt{client} prewrite {key}")
                }
                [verb @ ("check" | "resolve"), _] => format!("t{client} {verb}"),
                _ => format!("t{client} {}", words.join(" ")),
            });
            // The game stops by itself unless resolving succeeds.
            if !answer.is_empty() && words[0] != "resolve" {
                script.push(format!("expect {answer}"));
            }
        }
        assert_eq!(play(&script.join("\n")).stop, None, "in\n{table}");
    }
}

#[test]
fn the_checker_rejects_each_anomaly() {
    for (table, steps) in schedules("no isolation") {
        assert!(!is_isolated(&steps), "the checker finds no anomaly in\n{table}");
    }
}

#[test]
fn the_checker_accepts_our_store_unless_a_client_is_faulty() {
    for (table, steps) in schedules("our store") {
        assert_eq!(is_isolated(&steps), !table.starts_with("| faulty"), "the verdict on\n{table}");
    }
}
