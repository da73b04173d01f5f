//! *Which rule breaks?* Negates a condition in a hole that the student wrote, and runs the tests of
//! the stage.

use anyhow::{Result, bail};
use grader::grading::grade::seeds;
use grader::grading::run::{Job, Runner};
use grader::grading::verdict::{Outcome, Status};
use grader::model::tree::Files;
use syn::spanned::Spanned;
use syn::visit::Visit;

use super::{Exam, Own, Question};

/// The number of conditions to try. Some changes have no effect that a test can see.
const TRIES: usize = 6;

/// Conditions that no question has used.
pub(super) struct Places<'e, 'a>(Vec<(&'e Own<'a>, Condition)>);

pub(super) fn conditions_of<'e, 'a>(exam: &'e Exam<'a>) -> Places<'e, 'a> {
    let of = |own: &'e Own<'a>| conditions(exam.text(own), own).into_iter().map(move |c| (own, c));
    Places(exam.own.iter().flat_map(of).collect())
}

pub(super) fn ask(exam: &Exam<'_>, Places(places): &mut Places<'_, '_>) -> Result<Question> {
    if places.is_empty() {
        bail!("none of the written holes has a condition");
    }
    for attempt in 0..TRIES.min(places.len()) as u64 {
        let (own, condition) = places.swap_remove(exam.draw(2 + (attempt << 8), places.len()));
        if let Some(outcome) = try_out(exam, own, &condition)? {
            return Ok(question(exam, own, &condition, &outcome));
        }
    }
    bail!("up to {TRIES} conditions were negated, and no test failed");
}

/// A test that fails with a negated condition.
struct Red {
    test: String,
    rule: String,
    outcome: Outcome,
}

/// An `if` whose condition is an expression, not a pattern.
#[derive(Debug, Clone)]
struct Condition {
    line: usize,
    text: String,
    bytes: std::ops::Range<usize>,
}

fn conditions(text: &str, own: &Own<'_>) -> Vec<Condition> {
    struct Finder<'a> {
        own: &'a Own<'a>,
        text: &'a str,
        found: Vec<Condition>,
    }
    impl<'ast> Visit<'ast> for Finder<'_> {
        fn visit_expr_if(&mut self, node: &'ast syn::ExprIf) {
            let span = node.cond.span();
            let line = span.start().line;
            let inside = self.own.function.open <= line && line <= self.own.function.close;
            let bytes = span.byte_range();
            let source = self.text.get(bytes.clone()).unwrap_or_default();
            let has_pattern = source.split_whitespace().any(|word| word == "let");
            if inside && !has_pattern && !source.is_empty() {
                self.found.push(Condition { line, text: source.to_owned(), bytes });
            }
            syn::visit::visit_expr_if(self, node);
        }
    }
    let Ok(file) = syn::parse_file(text) else { return Vec::new() };
    let mut finder = Finder { own, text, found: Vec::new() };
    finder.visit_file(&file);
    finder.found
}

/// Returns the first test of the stage that fails with the negated condition. Returns `None` if no
/// test fails or the code does not build.
fn try_out(exam: &Exam<'_>, own: &Own<'_>, condition: &Condition) -> Result<Option<Red>> {
    let text = exam.text(own);
    let turned = format!(
        "{}!({}){}",
        &text[..condition.bytes.start],
        condition.text,
        &text[condition.bytes.end..]
    );
    let mut sources = exam.sources.clone();
    sources.insert(own.file.clone(), turned.into());
    first_red(exam, own, &sources)
}

fn first_red(exam: &Exam<'_>, own: &Own<'_>, sources: &Files) -> Result<Option<Red>> {
    let stage = own.stage;
    let Some(programs) = (exam.build)(stage, sources)? else { return Ok(None) };
    exam.progress.phase("with a negated condition", stage.tests.len());
    let runner = Runner { stop_at_red: true, ..exam.runner.clone() };
    let job = |test: &grader::model::course::Test| Job {
        brief: true,
        ..programs.job(&test.name, seeds(test, None))
    };
    let jobs: Vec<Job> = stage.tests.iter().map(job).collect();
    let outcomes = runner.run(&jobs, exam.progress);
    let red = stage.tests.iter().zip(outcomes).find(|(_, o)| o.status == Status::Fail);
    Ok(red.map(|(test, outcome)| Red { test: test.name.clone(), rule: test.rule.clone(), outcome }))
}

fn question(exam: &Exam<'_>, own: &Own<'_>, condition: &Condition, red: &Red) -> Question {
    let Red { test, rule, outcome } = red;
    let mut answer = vec![
        format!("Rule: {rule}"),
        format!(
            "This was tested. {test} (seed {}) then fails with: {}",
            outcome.seed.unwrap_or(1),
            outcome.broke
        ),
    ];
    answer.extend(outcome.facts.iter().map(|fact| format!("- {fact}")));
    Question {
        ask: format!(
            "Line {} of your {} checks `{}`. What would go wrong if it checked the opposite, and who would notice first?",
            condition.line,
            own.place(),
            condition.text.split_whitespace().collect::<Vec<_>>().join(" ")
        ),
        show: own.lines(exam.text(own)),
        answer,
    }
}
