//! *What would users see?* Describes a mistake of the zoo in a function that the student wrote.

use anyhow::{Context, Result, anyhow};
use diffy::{DiffOptions, Line};
use grader::generate::bugs;
use grader::model::tree::{self, Files};
use grader::model::{cut, markers};

use super::{Asked, Exam, Question};
use crate::zoo;

/// Asks about a mistake that is not `asked` yet, and records it there.
pub(super) fn ask(exam: &Exam<'_>, asked: &mut Asked) -> Result<Question> {
    let mut fitting = Vec::new();
    for bug in bugs::load(exam.workspace)?.0.into_iter().filter(|bug| !asked.bugs.contains(&bug.id))
    {
        for own in exam.own.iter().filter(|own| own.stage.id == bug.stage) {
            let Ok(text) = exam.workspace.read(&own.hole.file) else { continue };
            let there = bug.patch.lines_in(&own.hole.file, &text);
            let functions = cut::functions(&text).unwrap_or_default();
            let of = functions.iter().find(|f| f.path == own.function.path);
            if of.is_some_and(|f| there.iter().any(|line| (f.open..=f.close).contains(line))) {
                fitting.push((bug.clone(), own));
            }
        }
    }
    let choices = asked.prefer_new(fitting.iter().map(|(_, own)| *own));
    let at = choices.get(exam.draw(3 + ((asked.bugs.len() as u64) << 8), choices.len()));
    let (bug, own) =
        &fitting[*at.context("the zoo has no further mistake in the written functions")?];
    asked.bugs.push(bug.id.clone());
    asked.functions.push(own.function.path.clone());
    let mut answer =
        vec![format!("This is bug {} of the zoo. It changes the reference like this:", bug.id)];
    answer.extend(changed_lines(exam, bug)?);
    answer.push(format!("The harm: {}", bug.users));
    let first = zoo::FirstFailures::read(exam.workspace)?;
    let tests = own.stage.tests.iter().filter(|test| first.leads_to(&bug.id, &test.name));
    answer.extend(tests.map(|test| format!("One rule that it breaks: {}", test.rule)));
    Ok(Question {
        ask: format!(
            "Look at your {}. Suppose that it had this mistake: \"{}\" Which of your lines would differ, and how? Describe a run in which the mistake harms a user, or the calling code.",
            own.place(),
            bug.mistake
        ),
        show: own.lines(exam.text(own)),
        answer,
    })
}

/// Returns the lines of the reference that a bug removes and adds, with one line around each change.
fn changed_lines(exam: &Exam<'_>, bug: &bugs::Bug) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    let read = |path: &str| Ok((path.to_owned(), exam.workspace.read(path)?.into()));
    let before: Files = bug.patch.paths().map(read).collect::<Result<_>>()?;
    let after = bug.patch.apply(&before).map_err(|why| anyhow!("bug {}: {why}", bug.id))?;
    for path in after.keys() {
        let (old, new) = (tree::text(&before, path)?, tree::text(&after, path)?);
        let patch = DiffOptions::new().set_context_len(1).create_patch(old, new);
        for hunk in patch.hunks() {
            lines.push(format!("  {path}:{}", hunk.old_range().start()));
            lines.extend(hunk.lines().iter().filter_map(|line| {
                let (sign, text) = match line {
                    Line::Context(text) => (' ', text),
                    Line::Delete(text) => ('-', text),
                    Line::Insert(text) => ('+', text),
                };
                let is_code = markers::begin(text).is_none() && !markers::end(text);
                is_code.then(|| format!("  {sign} {}", text.trim_end()))
            }));
        }
    }
    Ok(lines)
}
