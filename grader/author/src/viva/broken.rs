//! *Which rule breaks?* Negates a condition in a hole that the student wrote, and runs the tests of
//! the stage that have passed before.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use grader::grading::grade::seeds;
use grader::grading::run::{Job, Runner};
use grader::grading::verdict::{Outcome, Status};
use grader::model::course::{Stage, Test};
use grader::model::tree::Files;
use syn::spanned::Spanned;
use syn::visit::Visit;

use super::{Asked, Exam, Own, Question};

/// The number of conditions to try. Some changes have no effect that a test can see.
const TRIES: usize = 6;

/// The material for questions of this kind.
pub(super) struct Places<'e, 'a> {
    /// The conditions that no question has used.
    unused: Vec<(&'e Own<'a>, Condition)>,
    /// The tests that the unchanged code passes, by stage. Another failure is not the negation's.
    passing: BTreeMap<&'a str, Vec<&'a Test>>,
}

pub(super) fn conditions_of<'e, 'a>(exam: &'e Exam<'a>) -> Places<'e, 'a> {
    let mut by_file = BTreeMap::new();
    let mut unused = Vec::new();
    for own in &exam.own {
        let all = by_file.entry(&own.file).or_insert_with(|| conditions(exam.text(own)));
        let first = all.partition_point(|condition| condition.bytes.start < own.function.body);
        let inside = all[first..].iter().take_while(|c| c.bytes.start < own.function.end);
        unused.extend(inside.map(|condition| (own, condition.clone())));
    }
    Places { unused, passing: BTreeMap::new() }
}

pub(super) fn ask(
    exam: &Exam<'_>,
    places: &mut Places<'_, '_>,
    asked: &mut Asked,
) -> Result<Question> {
    let Places { unused, passing } = places;
    if unused.is_empty() {
        bail!("none of the written holes has a condition");
    }
    for attempt in 0..TRIES.min(unused.len()) as u64 {
        let choices = asked.prefer_new(unused.iter().map(|(own, _)| *own));
        let at = choices[exam.draw(2 + (attempt << 8), choices.len())];
        let (own, condition) = unused.swap_remove(at);
        let stage = own.stage;
        if !passing.contains_key(&*stage.id) {
            let all: Vec<&Test> = stage.tests.iter().collect();
            let outcomes = all.iter().zip(run(exam, stage, exam.sources, &all, false)?);
            let passed = outcomes.filter(|(_, outcome)| outcome.status == Status::Pass);
            passing.insert(&stage.id, passed.map(|(test, _)| *test).collect());
        }
        if let Some(red) = try_out(exam, own, &condition, &passing[&*stage.id])? {
            asked.functions.push(own.function.path.clone());
            return Ok(question(exam, own, &condition, &red));
        }
    }
    bail!("up to {TRIES} conditions were negated, and no passing test began to fail");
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

/// Returns the conditions of a file, in the order of their first bytes.
fn conditions(text: &str) -> Vec<Condition> {
    struct Finder<'a> {
        text: &'a str,
        found: Vec<Condition>,
    }
    impl<'ast> Visit<'ast> for Finder<'_> {
        fn visit_expr_if(&mut self, node: &'ast syn::ExprIf) {
            let span = node.cond.span();
            let line = span.start().line;
            let bytes = span.byte_range();
            let source = self.text.get(bytes.clone()).unwrap_or_default();
            let has_pattern = source.split_whitespace().any(|word| word == "let");
            if !has_pattern && !source.is_empty() {
                self.found.push(Condition { line, text: source.to_owned(), bytes });
            }
            syn::visit::visit_expr_if(self, node);
        }
    }
    let Ok(file) = syn::parse_file(text) else { return Vec::new() };
    let mut finder = Finder { text, found: Vec::new() };
    finder.visit_file(&file);
    finder.found
}

/// Returns the first of these tests that fails with the negated condition. Returns `None` if no
/// test fails or the code does not build.
fn try_out(
    exam: &Exam<'_>,
    own: &Own<'_>,
    condition: &Condition,
    tests: &[&Test],
) -> Result<Option<Red>> {
    let text = exam.text(own);
    let turned = format!(
        "{}!({}){}",
        &text[..condition.bytes.start],
        condition.text,
        &text[condition.bytes.end..]
    );
    let mut sources = exam.sources.clone();
    sources.insert(own.file.clone(), turned.into());
    let outcomes = run(exam, own.stage, &sources, tests, true)?;
    let red = tests.iter().zip(outcomes).find(|(_, outcome)| outcome.status == Status::Fail);
    Ok(red.map(|(test, outcome)| Red { test: test.name.clone(), rule: test.rule.clone(), outcome }))
}

/// Returns the outcome of each test, or none if the sources do not build.
fn run(
    exam: &Exam<'_>,
    stage: &Stage,
    sources: &Files,
    tests: &[&Test],
    is_negated: bool,
) -> Result<Vec<Outcome>> {
    let Some(programs) = (exam.build)(stage, sources)? else { return Ok(Vec::new()) };
    let phase = if is_negated { "with a negated condition" } else { "with the unchanged code" };
    exam.progress.phase(phase, tests.len());
    let runner = Runner { stop_at_red: is_negated, ..exam.runner.clone() };
    let job = |test: &&Test| Job { brief: true, ..programs.job(&test.name, seeds(test, None)) };
    Ok(runner.run(&tests.iter().map(job).collect::<Vec<_>>(), exam.progress))
}

fn question(exam: &Exam<'_>, own: &Own<'_>, condition: &Condition, red: &Red) -> Question {
    let Red { test, rule, outcome } = red;
    let mut answer = vec![
        format!("One rule that breaks: {rule}"),
        format!(
            "This was tested. {test} (seed {}) then fails with: {}",
            outcome.seed.unwrap_or(1),
            outcome.broke
        ),
    ];
    answer.extend(outcome.facts.iter().map(|fact| format!("- {fact}")));
    answer.push(
        "That test may show only a side effect. A full answer says which cases now take the wrong \
         branch, and what follows from that."
            .into(),
    );
    Question {
        ask: format!(
            "Line {} of your {} checks `{}`. What would go wrong if it checked the opposite? Describe a run that shows it.",
            condition.line,
            own.place(),
            condition.text.split_whitespace().collect::<Vec<_>>().join(" ")
        ),
        show: own.lines(exam.text(own)),
        answer,
    }
}
