//! Mutants: small changes that a tool makes automatically, such as a different operator or a
//! default value instead of a result.
//!
//! [cargo-mutants](https://mutants.rs) lists them, each with a diff. Mutants in the body of a hole
//! become bugs of that hole's stage and are planted like the bugs of the zoo. The zoo contains
//! mistakes that people make. Mutants answer another question: is there a line in the students'
//! code that no test needs?
//!
//! If no test catches a mutant, either a test is missing or the mutant behaves like the original.
//! [`REASONS`] explains the mutants of the second kind.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use grader::model::course::{Course, Stage};
use grader::model::markers;
use grader::model::plural::count;
use grader::model::tree::Files;
use grader::model::workspace::Workspace;
use serde::Deserialize;

use super::{Bug, Finding, HuntResult, Patch};

use grader::generate::bugs::REASONS;

/// An entry in the output of `cargo mutants --list --json --diff`.
#[derive(Debug, Deserialize)]
struct Listed {
    /// The name, such as `src/lib.rs:7:5: replace + with - in f`.
    name: String,
    file: String,
    span: Span,
    diff: String,
}

#[derive(Debug, Deserialize)]
struct Span {
    start: Position,
}

#[derive(Debug, Deserialize)]
struct Position {
    line: usize,
}

/// The reason why a mutant may survive.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Reason {
    file: String,
    /// The change, as the tool names it: `replace + with - in f`.
    change: String,
    /// The line that the mutant changes, without indentation. Only needed if several mutants have
    /// the same change.
    code: Option<String>,
    /// The reason why no test can catch the mutant, or needs to.
    why: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Reasons {
    #[serde(default)]
    survivor: Vec<Reason>,
}

impl Reasons {
    fn load(workspace: &Workspace) -> Result<Self> {
        match workspace.root.join(REASONS).is_file() {
            true => toml_edit::de::from_str(&workspace.read(REASONS)?).context(REASONS),
            false => Ok(Reasons::default()),
        }
    }

    fn why(&self, bug: &Bug) -> Option<&str> {
        let fits = |r: &&Reason| {
            (&r.file, &r.change) == (&bug.file, &bug.mistake)
                && r.code.as_ref().is_none_or(|code| *code == bug.users)
        };
        self.survivor.iter().find(fits).map(|r| r.why.as_str())
    }
}

/// Reads the output of cargo-mutants. Returns the mutants in the bodies of holes, in the order of
/// the stages, and the number of all others.
///
/// # Errors
/// The text is not such a list, or it is about other sources.
pub fn read(json: &str, files: &Files, course: &Course) -> Result<(Vec<Bug>, usize)> {
    let listed: Vec<Listed> = serde_json::from_str(json)
        .context("this is not the output of `cargo mutants --list --json --diff`")?;
    let total = listed.len();
    let mut found: Vec<(usize, Bug)> = Vec::new();
    let mut numbers: BTreeMap<String, usize> = BTreeMap::new();
    for mutant in listed {
        let Some(text) = files.get(&mutant.file).and_then(|c| std::str::from_utf8(c).ok()) else {
            continue;
        };
        let blocks = markers::blocks(text).unwrap_or_default();
        let line = mutant.span.start.line;
        // A mutant that replaces a whole body covers more lines than the hole. But its first
        // changed line is in the hole.
        let of_body = |block: &markers::Block| {
            let first = changed_line(&mutant.diff, line);
            block.begin <= first && first <= block.end
        };
        let Some(block) = blocks.iter().find(|block| of_body(block)) else { continue };
        let Ok((stage, _)) = course.hole(&block.id) else { continue };
        let at = course.stages.iter().position(|s| s.id == stage.id).unwrap_or(0);
        let number = numbers.entry(stage.id.clone()).or_default();
        *number += 1;
        let code = text.lines().nth(line.saturating_sub(1)).unwrap_or_default().trim();
        let change = mutant.name.splitn(4, ':').last().unwrap_or(&mutant.name).trim();
        // The diff's header contains the change instead of the new file's name.
        let (file, hunks) = (&mutant.file, mutant.diff.find("@@ ").unwrap_or(0));
        let diff = format!("--- a/{file}\n+++ b/{file}\n{}", &mutant.diff[hunks..]);
        let patch = Patch::parse(&diff, 1)
            .map_err(|e| anyhow::anyhow!("the diff of {}: {e}", mutant.name))?;
        found.push((
            at,
            Bug {
                id: format!("{}-m{number}", stage.id),
                stage: stage.id.clone(),
                is_mutant: true,
                mistake: change.to_owned(),
                users: code.to_owned(),
                source: block.id.clone(),
                file: mutant.file,
                patch,
            },
        ));
    }
    if found.is_empty() {
        bail!("none of {} touches the body of a hole", count(total, "mutant"));
    }
    found.sort_by_key(|(at, _)| *at);
    let rest = total - found.len();
    Ok((found.into_iter().map(|(_, bug)| bug).collect(), rest))
}

/// Returns the first line that a diff changes, or `otherwise` if it changes none.
fn changed_line(diff: &str, otherwise: usize) -> usize {
    let mut line = 0;
    for text in diff.lines() {
        if let Some(place) = text.strip_prefix("@@ -") {
            let digits: String = place.chars().take_while(char::is_ascii_digit).collect();
            line = digits.parse().unwrap_or(otherwise);
        } else if line > 0 {
            match text.as_bytes().first() {
                Some(b'-' | b'+') => return line,
                _ => line += 1,
            }
        }
    }
    otherwise
}

/// Returns the number of mutants that survive without a reason.
///
/// # Errors
/// The file with the reasons cannot be read.
pub fn open(workspace: &Workspace, findings: &[Finding], bugs: &[&Bug]) -> Result<usize> {
    let reasons = Reasons::load(workspace)?;
    Ok(survivors(findings, bugs).filter(|bug| reasons.why(bug).is_none()).count())
}

/// Returns the mutants that cause neither a failed test nor an undecided one.
fn survivors<'a>(findings: &'a [Finding], bugs: &'a [&'a Bug]) -> impl Iterator<Item = &'a Bug> {
    let survives = |f: &Finding| matches!(f.result, HuntResult::Survived { undecided: 0, .. });
    findings.iter().zip(bugs).filter(move |(f, _)| survives(f)).map(|(_, bug)| *bug)
}

/// Renders the page for the book. It shows the results for each stage, and each surviving mutant
/// with its reason.
///
/// # Errors
/// The file with the reasons cannot be read.
pub(crate) fn page(
    workspace: &Workspace,
    findings: &[Finding],
    bugs: &[&Bug],
    course: &Course,
) -> Result<String> {
    let reasons = Reasons::load(workspace)?;
    let mut table = String::new();
    let mut sum = Counts::default();
    for stage in &course.stages {
        let of_stage = findings.iter().filter(|f| f.stage == stage.id);
        let own = |test: &str| course.test(test).is_ok_and(|(by, _)| !is_later(course, by, stage));
        let counts = of_stage.fold(Counts::default(), |counts, f| counts.and(&f.result, own));
        if counts.all() > 0 {
            table += &format!("| {} {}", stage.id, counts.row());
            sum = sum.plus(&counts);
        }
    }
    let mut list = String::new();
    for bug in survivors(findings, bugs) {
        // Do not show the line itself. The book is part of the starter, and the line would reveal a
        // part of a solution.
        let change = bug.mistake.replace('|', "\\|");
        let why = reasons.why(bug).unwrap_or("**no reason is known**");
        list += &format!("| {} | `{change}` | {why} |\n", bug.source);
    }
    Ok(format!(
        "# Mutants\n\nThe zoo contains mistakes that people make. Mutants answer another question: is there a line in the students' code\n\
         that no test needs? [cargo-mutants](https://mutants.rs) makes one small change at a time in the bodies of holes,\n\
         such as a different operator, a missing arm of a `match`, or a default value instead of a result. The table shows all mutants of these stages, in\n\
         course {}. They were tested with the public seeds, by the tests of the hole's own stage and of earlier stages of its package.\n\
         Some are only caught by a later stage. *Hangs* means that a test did not end, which earns no points either. This page was made by\n\
         `cargo grade zoo --mutants`; see [the bug zoo](extending.md#mutants).\n\n\
         | stage | mutants | a test fails | a later stage's test fails | hangs | does not compile | survives |\n|---|---|---|---|---|---|---|\n{table}| **all** {}\n\
         ## Surviving mutants\n\n| hole | the change | why no test fails |\n|---|---|---|\n{list}",
        course.version,
        sum.row(),
    ))
}

/// Returns true if stage `a` comes after `b`.
fn is_later(course: &Course, a: &Stage, b: &Stage) -> bool {
    let place = |of: &Stage| course.stages.iter().position(|s| s.id == of.id);
    place(a) > place(b)
}

/// The number of mutants for each result.
#[derive(Debug, Default, Clone, Copy)]
struct Counts {
    caught: usize,
    later: usize,
    hang: usize,
    broken: usize,
    survive: usize,
}

impl Counts {
    fn and(mut self, result: &HuntResult, own: impl Fn(&str) -> bool) -> Self {
        match result {
            HuntResult::Caught { test, .. } if own(test) => self.caught += 1,
            HuntResult::Caught { .. } => self.later += 1,
            HuntResult::Survived { undecided: 0, .. } => self.survive += 1,
            HuntResult::Survived { .. } => self.hang += 1,
            HuntResult::DoesNotCompile { .. } => self.broken += 1,
            HuntResult::DoesNotApply { .. }
            | HuntResult::ReferenceIsRed { .. }
            | HuntResult::Waits => {}
        }
        self
    }

    fn plus(self, other: &Self) -> Self {
        Counts {
            caught: self.caught + other.caught,
            later: self.later + other.later,
            hang: self.hang + other.hang,
            broken: self.broken + other.broken,
            survive: self.survive + other.survive,
        }
    }

    fn all(&self) -> usize {
        self.caught + self.later + self.hang + self.broken + self.survive
    }

    fn row(&self) -> String {
        let Counts { caught, later, hang, broken, survive } = self;
        format!("| {} | {caught} | {later} | {hang} | {broken} | {survive} |\n", self.all())
    }
}
