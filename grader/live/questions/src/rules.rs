//! Which missing rule explains a run? The reference plays it, with one of the puzzles' mistakes or none.
//!
//! A run has a scene for three of the four rules. So its shape does not tell which one is missing.

use serde_json::json;
use sim::failure::Outcome;

use crate::versions::answers;
use crate::{Dice, Part, Question, switch};

/// A rule, and scenes for the clients `a` and `b` and the key `k`. Each has the reason for its last answer.
struct Rule {
    bug: &'static str,
    text: &'static str,
    /// Only the first scene needs the rule. The others look like it.
    scenes: &'static [(&'static str, &'static str)],
}

const RULES: [Rule; 4] = [
    Rule {
        bug: "4B-01",
        text: "A prewrite fails if its key has a commit after the start of the transaction.",
        scenes: &[
            (
                "b begin;a begin;b prewrite k;b commit k;a prewrite k",
                "b has committed k after a began",
            ),
            (
                "b begin;b prewrite k;b commit k;a begin;a prewrite k",
                "b has committed k before a began",
            ),
            ("b begin;a begin;b prewrite k;b rollback;a prewrite k", "b has only rolled back"),
        ],
    },
    Rule {
        bug: "4B-77",
        text: "A prewrite never overwrites another transaction's lock, not even an expired one.",
        scenes: &[
            (
                "a begin;a prewrite k;wait;b begin;b prewrite k",
                "the lock of a has expired, but it is still there",
            ),
            (
                "a begin;a prewrite k;wait;b begin;b get k;b resolve;b prewrite k",
                "b has removed the lock of a first",
            ),
        ],
    },
    Rule {
        bug: "4C-65",
        text: "A scan also reports the lock of a key that has no versions yet.",
        scenes: &[
            (
                "a begin;b begin;a prewrite k;b scan k",
                "a began before b, so it may commit k into the snapshot of b",
            ),
            (
                "b begin;a begin;a prewrite k;b scan k",
                "a began after b, so its lock does not block the scan",
            ),
        ],
    },
    Rule {
        bug: "4C-23",
        text: "Rolling back an expired primary leaves a rollback record.",
        scenes: &[
            (
                "a begin;a prewrite k;wait;b begin;b get k;b resolve;a prewrite k",
                "a was rolled back, and must never lock k again",
            ),
            (
                "a begin;a prewrite k;b begin;b get k;b resolve;a prewrite k",
                "a still has its lock, and only repeats its request",
            ),
        ],
    },
];

const NONE: &str = "None: a store with all rules gives the same answers.";

/// Returns the answers of the store with this mistake to the moves of a run.
fn run(moves: &[String], bug: Option<&str>) -> Vec<String> {
    let mut script = vec!["clients t1 t2 t3 t4 t5 t6".to_owned()];
    let mut places = Vec::new();
    for (at, line) in moves.iter().enumerate() {
        if line.contains("prewrite") && !moves[..at].contains(line) {
            script.push(line.replace("prewrite", "put") + " red");
        }
        places.push(script.len());
        script.push(line.clone());
    }
    switch::select(bug);
    let all = answers(&script.join("\n"));
    switch::select(None);
    // Designs differ in the error for a prewrite after a rollback.
    places.into_iter().map(|at| all[at].replace("conflict", "failed")).collect()
}

pub(crate) fn missing(dice: &mut Dice<'_>) -> Outcome<Option<Question>> {
    let wanted = RULES.get(dice.case % 5);
    let (mut moves, mut ends) = (Vec::new(), Vec::new());
    for (place, rule) in dice.some(3, &RULES).into_iter().enumerate() {
        let (scene, why) = dice.rng.pick(rule.scenes);
        // The numbers rise with the start timestamps.
        let names = if scene.starts_with('a') { [1, 2] } else { [2, 1] }
            .map(|number| format!("t{}", 2 * place + number));
        let cast = |text: &str| {
            let word = |word| match word {
                "a" => names[0].clone(),
                "b" => names[1].clone(),
                "b," => names[1].clone() + ",",
                "k" => ["x", "y", "z"][place].into(),
                _ => String::from(word),
            };
            text.split(' ').map(word).collect::<Vec<_>>().join(" ")
        };
        moves.extend(scene.split(';').map(cast));
        ends.push((moves.len(), cast(why)));
    }
    let (right, seen) = (run(&moves, None), run(&moves, wanted.map(|rule| rule.bug)));
    let explains = |rule: &&Rule| run(&moves, Some(rule.bug)) == seen;
    let is_proof = seen != right && RULES.iter().filter(explains).count() == 1;
    if !(15..=18).contains(&moves.len()) || wanted.is_some() && !is_proof {
        return Ok(None);
    }
    let reason = |(line, why): &(usize, String)| match (&right[line - 1], &seen[line - 1]) {
        (right, seen) if right == seen => format!("Line {line} is right: {why}."),
        (right, _) => format!("In line {line}, a correct store answers \"{right}\": {why}."),
    };
    let choices: Vec<&str> = RULES.iter().map(|rule| rule.text).chain([NONE]).collect();
    let answer = wanted.map_or(NONE, |rule| rule.text);
    let why = ends.iter().map(reason).collect::<Vec<_>>().join(" ");
    let part = Part::one("Which rule does this run prove to be missing?", &choices, answer, why);

    let row = |((line, text), answer): ((usize, &String), &String)| match text.split_once(' ') {
        Some((client, request)) => [
            line.to_string(),
            client.into(),
            request.into(),
            if request == "begin" { String::new() } else { answer.clone() },
        ],
        None => [line.to_string(), String::new(), "all locks expire".into(), String::new()],
    };
    let rows: Vec<_> = (1..).zip(&moves).zip(&seen).map(row).collect();
    let text = "A store lacks at most one rule. It is empty at first, and gives these answers in this order. Each transaction writes at most one key, and takes its timestamps at begin and at commit. \"scan x\" scans a range with only x in it. \"resolve\" checks the primary of the lock just met, and acts on the answer. A second prewrite is a late copy of the first.";
    Ok(Some(Question::new(text, json!({ "form": "run", "rows": rows }), [part])))
}
