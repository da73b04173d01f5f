//! Tells a milestone of the [track] that is not begun from one that is wrong.
//!
//! A hole's tests reach a call of `hole`. A milestone's tests often cannot: one `step` handles all
//! messages, and ignores those of later milestones. So a student who has just finished a milestone
//! would read "failed". Instead, the next milestone counts as not written while one of its functions
//! is a hole. One without a function counts so if its first test fails, and at least half of all,
//! but only until the student's next edit.
//!
//! This changes no points. It hides nothing either, because the task shows the facts of its test.

use crate::grading::last_call;
use crate::grading::report::{StageReport, TestReport};
use crate::grading::results::Results;
use crate::grading::verdict::Status;
use crate::model::base::Base;
use crate::model::course::{Course, Stage};
use crate::model::holes::{Holes, State};
use crate::model::track;
use crate::model::workspace::Workspace;

/// If the first open milestone of a stage is not begun, marks the failed tests as not written, and
/// returns true.
pub(crate) fn mark_unwritten(
    workspace: &Workspace,
    (course, stage): (&Course, &Stage),
    holes: &Holes,
    found: &mut StageReport,
) -> bool {
    let is_open = |test: &TestReport| test.earned_weight() == 0;
    let Some(first) = found.tests.iter().find(|test| is_open(test)) else { return false };
    let id = first.after.clone();
    let rules: Vec<_> = stage.holes.iter().skip_while(|rule| rule.id != id).collect();
    // A student who selects tests wants to read their failures.
    if !rules.iter().any(|rule| track::is_rule(rule)) || found.tests.len() < stage.tests.len() {
        return false;
    }
    let Ok(base) = Base::read(workspace) else { return false };
    let has_code = |id: &str| match holes.state(id) {
        State::Unwritten => false,
        State::Written => !base.bodies(id).is_empty(),
        State::Reference => true,
    };
    let own: Vec<bool> = found.tests.iter().filter(|t| t.after == id).map(is_open).collect();
    let mostly_fails = own[0] && 2 * own.iter().filter(|open| **open).count() >= own.len();
    let is_begun =
        !mostly_fails || Results::load(workspace, course).is_ok_and(|r| r.has_worked_on(&id));
    if rules.iter().any(|rule| has_code(&rule.id))
        || holes.state(&id) != State::Unwritten && is_begun
    {
        return false;
    }
    for test in found.tests.iter_mut().filter(|test| is_open(test)) {
        let outcome = &mut test.outcome;
        let panicked = outcome.broke.starts_with("your code panicked");
        let has_crashed = last_call::never_returned(outcome) || panicked && test.after == id;
        if outcome.status == Status::Fail && !has_crashed {
            outcome.status = Status::NotWritten;
        }
    }
    true
}

/// Returns true for a test that [`mark_unwritten`] has marked.
pub(crate) fn is_marked(test: &TestReport) -> bool {
    test.outcome.status == Status::NotWritten && test.outcome.hole.is_none()
}
