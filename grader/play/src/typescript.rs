//! Declares the data of the page in TypeScript, apart from the pictures and the exams' questions.
//!
//! [`story::typescript`] says how. `cargo grade` builds [`sim`], so that crate cannot use the
//! library that writes the declarations. Its types have a twin here instead, and a test sends a
//! value of each type through its twin. That test fails when a field is added, removed or renamed.

#![allow(dead_code, reason = "some types exist only to be declared")]

use std::fmt::Debug;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use story::Offer;
use story::script::Outline;
use story::wire::{Answer, OutlineQuestion, PlayQuestion};
use ts_rs::TS;

use crate::book::player::BookData;
use crate::web::ServerQuestion;

/// The data that the page sends and receives. Only the types of these fields are used.
#[derive(TS)]
struct PageData {
    book: BookData,
    outline_question: OutlineQuestion,
    outline: Outline,
    play_question: PlayQuestion,
    server_question: ServerQuestion,
    request: Request,
    answer: Answer,
    played: Played,
    offer: Offer,
}

#[derive(Serialize, Deserialize, TS)]
struct Request {
    script: String,
    stage: String,
    trace: bool,
    walks: u64,
    seed: u64,
    goes_on: bool,
}

#[derive(Serialize, Deserialize, TS)]
struct Played {
    steps: Vec<Step>,
    board: Board,
    stop: Option<Stop>,
    trace: String,
    broken: Vec<Stop>,
    harm: Option<Stop>,
}

#[derive(Serialize, Deserialize, TS)]
struct Step {
    line: usize,
    comments: Vec<String>,
    text: String,
    said: String,
}

#[derive(Serialize, Deserialize, TS)]
struct Stop {
    cause: Cause,
    line: usize,
    what: String,
    facts: Vec<String>,
}

#[derive(Serialize, Deserialize, TS)]
#[serde(rename_all = "lowercase")]
enum Cause {
    Wrong,
    Unexpected,
    Unwritten,
    Broke,
    Crashed,
}

#[derive(Serialize, Deserialize, TS)]
struct Board {
    panels: Vec<Panel>,
    moves: Vec<String>,
    help: Vec<(String, String)>,
    #[ts(type = "import('./raft').RaftPicture | import('./cluster').ClusterPicture \
                 | import('./transactions').TxnPicture | null")]
    picture: serde_json::Value,
}

#[derive(Serialize, Deserialize, TS)]
struct Panel {
    title: String,
    rows: Vec<Row>,
}

#[derive(Serialize, Deserialize, TS)]
struct Row {
    text: String,
    colour: String,
    log: Vec<Cell>,
    moves: Vec<String>,
}

#[derive(Serialize, Deserialize, TS)]
struct Cell {
    index: u64,
    term: u64,
    value: String,
    committed: bool,
    durable: bool,
}

#[track_caller]
fn assert_twin<Twin: Serialize + DeserializeOwned>(original: &(impl Serialize + Debug)) {
    let json = serde_json::to_value(original).unwrap();
    let twin: Twin = serde_json::from_value(json.clone())
        .unwrap_or_else(|e| panic!("the twin cannot read {original:?}: {e}"));
    assert_eq!(serde_json::to_value(twin).unwrap(), json, "the twin's fields differ");
}

#[test]
fn the_twins_have_the_fields_of_the_simulators_types() {
    use sim::play::Cause::{Broke, Crashed, Unexpected, Unwritten, Wrong};

    let mut row = sim::play::Row::new("n1".into(), "leader", vec!["crash n1".into()]);
    row.log.push(sim::play::Cell::default());
    let board = sim::play::Board::new(vec!["run".into()], &[]).panel("nodes", [row].into_iter());
    let mut played = sim::play::Played { board, ..Default::default() };
    played.steps.push(sim::play::Step::default());
    for cause in [Wrong, Unexpected, Unwritten, Broke, Crashed] {
        played.broken.push(sim::play::Stop::new(cause, "why"));
    }
    played.stop = played.broken.first().cloned();
    played.harm = played.broken.last().cloned();

    assert_twin::<Played>(&played);
    // An `Answer` has the fields of `Played` at its top level, where the page reads them.
    let answer = serde_json::to_value(Answer::new(played)).unwrap();
    assert!(serde_json::from_value::<Played>(answer).is_ok());
    assert_twin::<Request>(&sim::play::Request::default());
}

#[test]
fn the_page_has_these_types() {
    story::typescript::check::<PageData>("play");
}
