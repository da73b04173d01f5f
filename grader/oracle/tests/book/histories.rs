//! Gives each history in "What a client may assume" to the linearizability checker.
//!
//! A history is a code block of the language `history`, in which a column is a moment. The first
//! bold text after the block is the book's verdict.

use sim::failure::Failure;
use sim::history::{History, Op, OpResult};
use sim::linear;

const CHAPTER: &str = include_str!("../../../../docs/src/linearizability.md");

fn parse(drawing: &str) -> History {
    let mut bars = Vec::new();
    for (client, line) in (1..).zip(drawing.lines()) {
        bars.extend(line.match_indices('[').map(|(called, _)| (called, client, &line[called..])));
    }
    bars.sort_unstable();
    let mut history = History::default();
    for (called, client, bar) in bars {
        let len = bar.find([']', '?', '!']).expect("a bar ends with `]`, `?` or `!`");
        let (op, result) = match bar[1..len].trim_end_matches('-').split_once(' ') {
            Some(("put", value)) => (Op::Put("k".into(), value.into()), OpResult::Written),
            Some(("get", value)) => (Op::Get("k".into()), OpResult::Value(Some(value.into()))),
            _ => panic!("`{bar}` is neither a put nor a get"),
        };
        let (id, ended) = (history.begin(client, 1, op, called as u64), (called + len) as u64);
        match &bar[len..=len] {
            "]" => history.returned(id, ended, result),
            "!" => history.never_happened(id, ended, "refused"),
            _ => {}
        }
    }
    history
}

#[test]
fn each_history_has_the_verdict_of_the_checker() {
    let examples: Vec<&str> = CHAPTER.split("```history").skip(1).collect();
    assert!(!examples.is_empty(), "the chapter has no histories");
    for example in examples {
        let (drawing, text) = example.split_once("```").expect("a code block ends");
        let verdict = match linear::expect_linearizable(&parse(drawing)) {
            Ok(()) => "linearizable",
            Err(Failure::Undecided { why }) => panic!("{why}:{drawing}"),
            Err(_) => "not linearizable",
        };
        let stated = text.split("**").nth(1).unwrap_or_default().replace('\n', " ");
        assert_eq!(stated, verdict, "the book and the checker disagree about{drawing}");
    }
}
