//! Counts the tests that were skipped because others hung. They earn nothing, although they might
//! pass, so the instructor must know their number before accepting the score.

use grader::grading::verdict::Status;

use crate::record::{StageScore, TestScore, Verdict};

/// Returns the reason for a review, or `None` if no run of a test was skipped.
pub(super) fn review_reason(stages: &[StageScore]) -> Option<String> {
    let tests = || stages.iter().flat_map(|stage| &stage.tests);
    let total = tests().count();
    let not_run = tests().filter(|test| is_skipped(&test.ours)).count();
    let incomplete = tests().filter(|test| ran_in_part(test)).count();
    let counts = match (not_run, incomplete) {
        (0, 0) => return None,
        (_, 0) => format!("{not_run} of {total} tests did not run"),
        (0, _) => format!("{incomplete} of {total} tests ran only in part"),
        _ => format!("{not_run} of {total} tests did not run, and {incomplete} ran only in part"),
    };
    Some(format!("{counts}, so the grader's score is a lower bound"))
}

fn is_skipped(verdict: &Verdict) -> bool {
    verdict.verdict == Status::NotRun
}

/// Returns true if a test ran, but was skipped with the hidden seeds or on the student's own base.
fn ran_in_part(test: &TestScore) -> bool {
    !is_skipped(&test.ours) && test.hidden.iter().chain(&test.own).any(is_skipped)
}

#[cfg(test)]
mod tests {
    use grader::grading::verdict::Outcome;
    use grader::grading::verdict::Status::{Fail, NotRun, NotWritten, Pass, Undecided};

    use super::*;

    /// Returns a stage with one test, which has these verdicts on our base, with the hidden seeds,
    /// and on the student's own base.
    fn stage((ours, hidden, own): (Status, Option<Status>, Option<Status>)) -> StageScore {
        let verdict = |status| Verdict::of(&Outcome::without_line(status, ""));
        let test = TestScore {
            name: String::new(),
            rule: String::new(),
            reading: String::new(),
            weight: 1,
            ours: verdict(ours),
            hidden: hidden.map(verdict),
            own: own.map(verdict),
        };
        StageScore {
            id: String::new(),
            title: String::new(),
            worth: 1,
            extra: false,
            weight: 1,
            points: 0.0,
            tests: vec![test],
        }
    }

    #[test]
    fn a_test_with_any_verdict_has_run() {
        let stages = [Pass, Fail, Undecided, NotWritten].map(|it| stage((it, Some(it), Some(it))));
        assert_eq!(review_reason(&stages), None);
    }

    #[test]
    fn each_test_with_a_skipped_run_counts_once() {
        let stages = [
            (NotRun, None, Some(NotRun)),
            (Pass, Some(Pass), None),
            (Pass, Some(NotRun), Some(Pass)),
            (Pass, None, Some(NotRun)),
            (Pass, Some(NotRun), Some(NotRun)),
        ]
        .map(stage);
        for (stages, counts) in [
            (&stages[..2], "1 of 2 tests did not run, so "),
            (&stages[1..], "3 of 4 tests ran only in part, so "),
            (&stages[..], "1 of 5 tests did not run, and 3 ran only in part, so "),
        ] {
            let reason = review_reason(stages).unwrap();
            assert!(reason.starts_with(counts), "{reason}");
        }
    }
}
