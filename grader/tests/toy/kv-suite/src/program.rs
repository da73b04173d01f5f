//! The part of the test program that needs no store. An edit of `kv` does not compile it again.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;

use crate::{TESTS, Test};

/// Runs a test with a seed. A failure has two facts.
pub type Check = fn(u64) -> Result<(), [String; 2]>;

/// Runs the command line. `answer` gets the words of each question of the judge.
pub fn main(check: fn(&Test) -> Check, answer: &mut dyn FnMut(&[&str]) -> String) -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match arguments[..] {
        ["tests"] => {
            for test in TESTS {
                println!(r#"{{"name":"{}","doc":"{}"}}"#, test.name, test.doc);
            }
            ExitCode::SUCCESS
        }
        // The toy writes no trace.
        ["grade", name, "--seeds", seeds]
        | ["grade", name, "--seeds", seeds, "--brief"]
        | ["grade", name, "--seeds", seeds, "--trace", _] => match TESTS.iter().find(|t| t.name == name) {
            Some(test) => grade(test, check(test), seeds),
            None => ExitCode::from(3),
        },
        ["subject"] => subject(answer),
        _ => ExitCode::from(3),
    }
}

/// Answers the judge's questions: one line per question, one line per answer.
fn subject(answer: &mut dyn FnMut(&[&str]) -> String) -> ExitCode {
    for question in std::io::stdin().lines().map_while(Result::ok) {
        let words: Vec<&str> = question.split(' ').collect();
        match catch_unwind(AssertUnwindSafe(|| answer(&words))) {
            Ok(text) => println!("{text}"),
            Err(panic) => println!("panic {}", message_of(&*panic).replace('\n', " ")),
        }
    }
    ExitCode::SUCCESS
}

fn message_of(panic: &(dyn Any + Send)) -> String {
    let message = panic.downcast_ref::<String>().cloned();
    message.or(panic.downcast_ref::<&str>().map(|s| s.to_string())).unwrap_or_default()
}

fn grade(test: &Test, check: Check, seeds: &str) -> ExitCode {
    let (mut run, mut seed, mut verdict) = (0, 1, Ok(()));
    for text in seeds.split(',') {
        seed = text.parse().unwrap();
        run += 1;
        verdict = std::panic::catch_unwind(|| check(seed)).unwrap_or_else(|panic| {
            Err(["panic".to_owned(), message_of(&*panic)])
        });
        if verdict.is_err() {
            break;
        }
    }
    let (word, code, broke, facts, hole) = match verdict {
        Ok(()) => ("pass", 0, String::new(), String::new(), "null".to_owned()),
        Err([kind, message]) if kind == "panic" => {
            let hole = message.strip_prefix("hole ").and_then(|m| m.split_once(" is not written"));
            let hole = hole.map_or("null".to_owned(), |(id, _)| format!("{id:?}"));
            ("fail", 1, format!("your code panicked: {message}"), String::new(), hole)
        }
        Err([a, b]) => {
            let facts = format!("{a:?},{b:?}");
            ("fail", 1, "two values differ that have to be equal".into(), facts, "null".to_owned())
        }
    };
    println!(
        "\n{{\"tinykv_verdict\":1,\"test\":{:?},\"verdict\":{word:?},\"seed\":{seed},\"seeds_run\":{run},\"broke\":{broke:?},\"facts\":[{facts}],\"hole\":{hole},\"inputs\":{run},\"virtual_ms\":12}}",
        test.name
    );
    ExitCode::from(code)
}
