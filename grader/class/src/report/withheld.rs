//! Removes the private tests and the hidden seeds from a score. Its points stay the same.
//!
//! The texts of these failures go as well. They describe the test, and a submission can put its
//! inputs there with a panic.

use grader::model::private_tests::is_private;

use crate::record::{GradingResult, Score, Verdict};

const NAME: &str = "a private test";

/// Returns the score that a student may see while others are still working.
pub(crate) fn of(score: &Score) -> Score {
    let mut score = score.clone();
    let mut has_secrets = !std::mem::take(&mut score.conditions.hidden_seeds).is_empty();
    for test in score.stages.iter_mut().flat_map(|stage| &mut stage.tests) {
        test.hidden.iter_mut().for_each(blank);
        if is_private(&test.name) {
            (test.name, test.rule, test.reading) =
                (NAME.into(), "Its rule is withheld.".into(), String::new());
            [&mut test.ours].into_iter().chain(&mut test.own).for_each(blank);
            has_secrets = true;
        }
    }
    let why = if let GradingResult::Void { why } = &mut score.result { Some(why) } else { None };
    for text in score.flags.iter_mut().chain(&mut score.notes).chain(why) {
        let words = text.split(' ').map(|word| if is_private(word) { NAME } else { word });
        *text = words.collect::<Vec<_>>().join(" ");
    }
    if has_secrets {
        score.notes.push(
            "hidden seeds or private tests count in these points, and their details are withheld"
                .into(),
        );
    }
    score
}

fn blank(one: &mut Verdict) {
    *one = Verdict {
        verdict: one.verdict,
        broke: String::new(),
        facts: Vec::new(),
        seed: None,
        hole: None,
    };
}
