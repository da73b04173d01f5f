//! Checks a bug hunt: whether the bug is fixed, and whether the student knows which rule it broke.

use anyhow::{Result, bail};
use sim_base::harness::former_names;

use super::Sealed;
use crate::grading::grade::{self, Options};
use crate::grading::report::fit::wrap;
use crate::grading::report::paint::Paint;
use crate::grading::report::progress::Progress;
use crate::grading::verdict::Status;
use crate::model::course::Course;
use crate::model::plural::count;
use crate::model::workspace::Workspace;

/// The result of a check.
#[derive(Debug)]
pub struct Checked {
    /// The message for the student.
    pub text: String,
    /// True if the bug is fixed and the right rule was named.
    pub done: bool,
}

/// Runs the stage of the hunt and compares the named rule, which is given as a test that checks it.
///
/// # Errors
/// This is not the workspace of a hunt, the test is unknown, or cargo cannot build the workspace.
pub fn check(
    workspace: &Workspace,
    course: &Course,
    rule: Option<&str>,
    progress: Progress,
) -> Result<Checked> {
    let (sealed, answer) = Sealed::read(workspace)?;
    let named = rule.map(|rule| course.test(rule)).transpose()?.map(|(_, test)| test);
    let options =
        Options { stages: vec![sealed.stage.clone()], no_fail_fast: true, ..Options::default() };
    let graded = grade::grade(workspace, course, &options, &progress)?;
    drop(progress);
    let Some(stage) = graded.report.stages.first() else {
        bail!("the course no longer has stage {}", sealed.stage)
    };
    let lower = sealed.stage.to_lowercase();
    if stage.build_error.is_some() {
        let text =
            format!("The workspace does not compile. To see the error, run cargo grade {lower}.\n");
        return Ok(Checked { text, done: false });
    }
    let green = stage.count(Status::Pass);
    if green < stage.tests.len() {
        let red = count(stage.tests.len() - green, "test");
        let text = format!(
            "The bug is still there: {red} of stage {} not green. To see the first one, run cargo grade {lower}.\n",
            sealed.stage
        );
        return Ok(Checked { text, done: false });
    }
    let Some(test) = named else {
        let text = "All tests are green, so the bug is fixed. Which rule did it break? Name a test that checks this rule:\n  cargo grade bughunt check --rule TEST\n".to_owned();
        return Ok(Checked { text, done: false });
    };
    if !answer.red.iter().any(|red| former_names::current(red) == test.name) {
        let text = format!(
            "The bug is fixed, but it broke another rule: {} was also green with the bug.\n  its rule: {}\n",
            test.name, test.rule
        );
        return Ok(Checked { text, done: false });
    }
    let mut text = format!("You fixed the bug and named the right rule: {}\n\n", test.rule);
    for (label, what) in [("it was", &answer.mistake), ("effect", &answer.users)] {
        for (at, line) in wrap(what, Paint::detect(true).room(10).min(86)).iter().enumerate() {
            text += &format!("  {:<6}  {line}\n", if at == 0 { label } else { "" });
        }
    }
    text += &format!("  in      {}\n", answer.files.join(", "));
    text += &format!(
        "  failed  {} of stage {} with the bug\n",
        count(answer.red.len(), "test"),
        sealed.stage
    );
    Ok(Checked { text, done: true })
}
