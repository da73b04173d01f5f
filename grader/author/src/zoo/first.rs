//! The failure that a student must read first for a planted bug.
//!
//! Each line of [`FILE`] has the id of a bug, and the tests whose text leads to it. The names are
//! not in the bugs' own files, because released graders refuse unknown keys there.

use std::collections::BTreeMap;

use anyhow::Result;
use grader::model::course::Course;
use grader::model::holes::{Complaint, Spot};
use grader::model::suggest::did_you_mean;
use grader::model::track;
use grader::model::workspace::Workspace;

use super::{Bug, Finding, HuntResult};

const FILE: &str = "grader/zoo/first-failures.txt";

/// The line and the test names of each bug that has some.
#[derive(Debug, Default)]
pub(crate) struct FirstFailures(BTreeMap<String, (usize, Vec<String>)>);

/// Returns true if `name` is the test's full name, or its last parts.
fn names(name: &str, test: &str) -> bool {
    test.strip_suffix(name).is_some_and(|rest| rest.is_empty() || rest.ends_with("::"))
}

impl FirstFailures {
    /// Returns true if the text of this test is known to lead to the bug.
    pub(crate) fn leads_to(&self, bug: &str, test: &str) -> bool {
        self.0.get(bug).is_some_and(|(_, tests)| tests.iter().any(|name| names(name, test)))
    }

    /// Reads the file. It does not apply to the track, which has other bugs and fewer tests.
    pub(crate) fn read(workspace: &Workspace) -> Result<Self> {
        let mut bugs = Self::default();
        if track::is_on(workspace) || !workspace.root.join(FILE).is_file() {
            return Ok(bugs);
        }
        for (number, line) in (1..).zip(workspace.read(FILE)?.lines()) {
            let mut words = line.split_whitespace().map(str::to_owned);
            if let Some(id) = words.next().filter(|word| !word.starts_with('#')) {
                bugs.0.entry(id).or_insert((number, Vec::new())).1.extend(words);
            }
        }
        Ok(bugs)
    }

    /// Returns true if the file names tests for this bug.
    pub(super) fn has(&self, bug: &str) -> bool {
        self.0.contains_key(bug)
    }

    /// Returns true if this test may be shown first for this bug.
    pub(super) fn allows(&self, bug: &str, test: &str) -> bool {
        self.0.get(bug).is_none_or(|(_, wanted)| wanted.iter().any(|name| names(name, test)))
    }

    /// Finds unknown bugs and tests in the file.
    pub(crate) fn check(&self, course: &Course, bugs: &[Bug]) -> Vec<Complaint> {
        let tests = || course.stages.iter().flat_map(|s| &s.tests).map(|test| test.name.as_str());
        let mut complaints = Vec::new();
        for (id, (line, wanted)) in &self.0 {
            let mut complain = |what| {
                let spot = Spot { file: FILE.into(), line: *line };
                complaints.push(Complaint { spot, what, mend: "correct this line".into() });
            };
            if !bugs.iter().any(|bug| bug.id == *id) {
                complain(format!("the zoo has no bug {id}"));
            } else if wanted.is_empty() {
                complain(format!("bug {id} names no test"));
            }
            for name in wanted.iter().filter(|name| !tests().any(|test| names(name, test))) {
                let functions = tests().filter_map(|test| test.rsplit("::").next());
                complain(format!("there is no test `{name}`{}", did_you_mean(name, functions)));
            }
        }
        complaints
    }

    /// Finds the bugs for which the grader shows another failure first.
    pub(crate) fn misleading(&self, findings: &[Finding]) -> Vec<Complaint> {
        let complaint = |finding: &Finding| {
            let (line, wanted) = self.0.get(&finding.bug)?;
            let HuntResult::Caught { test, broke, .. } = &finding.result else { return None };
            (!self.allows(&finding.bug, test)).then(|| Complaint {
                spot: Spot { file: FILE.into(), line: *line },
                what: format!(
                    "{} shows {test} first instead of {}: {broke}",
                    finding.bug,
                    wanted.join(" or ")
                ),
                mend: "move the basic rule before the special case, or test it in an earlier hole"
                    .into(),
            })
        };
        findings.iter().filter_map(complaint).collect()
    }
}
