//! Reads a question, and writes its answer.

use serde::{Deserialize, Serialize};
use sim::play::{Played, Request, Script};

use crate::play;
use crate::puzzle::{Puzzle, Verdict};

#[derive(Deserialize)]
struct Question {
    request: Request,
    puzzle: Option<Puzzle>,
    /// Plays a puzzle's script on the unchanged code, without a verdict.
    #[serde(default)]
    with_rule: bool,
}

#[derive(Serialize)]
struct Answer {
    #[serde(flatten)]
    played: Played,
    verdict: Option<Verdict>,
}

/// Plays the script of a question. The question and the answer are JSON.
///
/// # Panics
/// The question is malformed, or this build lacks the puzzle's mistake.
pub fn answer(question: &[u8]) -> Vec<u8> {
    let Question { mut request, puzzle, with_rule } =
        serde_json::from_slice(question).expect("a question");
    // In a puzzle, a `stage` line still counts, because it can decide which messages there are.
    if puzzle.is_none() {
        request.script = without_stages(&request.script);
    }
    let (played, verdict) = match puzzle.filter(|_| !with_rule) {
        Some(puzzle) => puzzle.play(request),
        None => (play(&request, None), None),
    };
    serde_json::to_vec(&Answer { played, verdict }).expect("an answer is plain data")
}

/// Raises each `stage` line to the last stage. The reference is complete, and its reader has no code.
fn without_stages(script: &str) -> String {
    let text = script.replace("\r\n", "\n");
    let mut lines: Vec<&str> = text.split(['\n', '\r']).collect();
    for step in Script::parse(script).unwrap_or_default().steps {
        if ["stage 2aa", "stage 2ab", "stage 2ac"].contains(&&*step.text) {
            lines[step.line - 1] = "stage 2ca";
        }
    }
    lines.join("\n")
}
