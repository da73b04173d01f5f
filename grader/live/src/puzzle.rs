//! Judges a script that plays without a puzzle's rule.
//!
//! Breaking the promise of the goal earns one star, and wronging a client earns two. Neither counts if
//! it also happens with the rule.

use serde::{Deserialize, Serialize};
use sim::play::{Played, Request};

use crate::play;

/// The parts of a puzzle that decide. `puzzles.toml` describes them.
#[derive(Deserialize)]
pub(crate) struct Puzzle {
    bug: String,
    breaks: String,
    explanation: String,
}

#[derive(Serialize)]
pub(crate) struct Verdict {
    won: bool,
    stars: u8,
    text: String,
    fork: Option<Fork>,
}

/// The first move that goes differently with the rule.
#[derive(Serialize)]
struct Fork {
    line: usize,
    /// The effects of that move and of the later ones, with the rule. They end at a move that is not
    /// possible there.
    with_rule: Vec<String>,
}

impl Puzzle {
    pub fn play(&self, mut request: Request) -> (Played, Option<Verdict>) {
        request.goes_on = true;
        let played = play(&request, Some(&self.bug));
        request.trace = false;
        let verdict = self.judge(&request, &played);
        (played, Some(verdict))
    }

    fn stars(&self, played: &Played) -> u8 {
        let reaches_goal = played.broken.iter().any(|stop| stop.what.contains(&self.breaks));
        if played.harm.is_some() { 2 } else { reaches_goal.into() }
    }

    fn judge(&self, request: &Request, played: &Played) -> Verdict {
        let stars = self.stars(played);
        let why = match stars {
            0 if !played.broken.is_empty() => "something broke, but the goal is different",
            0 if played.stop.is_some() => "the script stops before the goal",
            0 => "no promise is broken yet",
            _ if self.stars(&play(request, None)) > 0 => "the same happens with the rule",
            _ => {
                let text = format!("Solved. {}", self.explanation);
                return Verdict { won: true, stars, text, fork: self.fork(request, played) };
            }
        };
        Verdict { won: false, stars: 0, text: format!("Not solved: {why}."), fork: None }
    }

    fn fork(&self, request: &Request, without: &Played) -> Option<Fork> {
        let text = request.script.replace("\r\n", "\n");
        let lines: Vec<&str> = text.split(['\n', '\r']).collect();
        // The state can differ before any sentence does. It differs at the latest where a rule breaks.
        let first = without.broken.iter().chain(&without.harm).map(|stop| stop.line).min()?;
        let at = without.steps[..without.steps.partition_point(|step| step.line < first)]
            .partition_point(|step| {
                let mut part = Request::new(&lines[..step.line].join("\n"));
                part.goes_on = true;
                play(&part, None).to_string() == play(&part, Some(&self.bug)).to_string()
            });
        let (step, with) = (without.steps.get(at)?, play(request, None));
        let mut with_rule: Vec<String> =
            with.steps.into_iter().skip(at).map(|step| step.said).collect();
        if let (Some(stop), Some(last)) = (with.stop, with_rule.last_mut()) {
            *last = stop.what;
        }
        Some(Fork { line: step.line, with_rule })
    }
}
