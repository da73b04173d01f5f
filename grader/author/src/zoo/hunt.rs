//! Plants each bug and runs the tests until one fails.

use std::collections::BTreeMap;
use std::fs;
use std::time::Instant;

use anyhow::Result;
use grader::grading::grade::{Options, first_failure};
use grader::grading::report::progress::Progress;
use grader::grading::verdict::{Outcome, Status};
use grader::model::course::{Course, Stage, Test};
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;
use serde::{Deserialize, Serialize};

use super::planter::Planter;
use super::{Bug, FirstFailures};

/// The result for a bug.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "fate", rename_all = "snake_case")]
pub enum HuntResult {
    /// A test failed.
    Caught {
        /// The name of the test.
        test: String,
        /// Its failure text.
        broke: String,
        /// The seed with which it failed.
        seed: u64,
    },
    /// No test failed.
    Survived {
        /// The number of tests that ran.
        tests: usize,
        /// The number of tests without a verdict. The most likely reason is an endless loop.
        undecided: usize,
    },
    /// The code that the bug changes no longer exists.
    DoesNotApply {
        /// The place and the reason.
        why: String,
    },
    /// The code with the bug does not compile.
    DoesNotCompile {
        /// The first error of the compiler.
        error: String,
    },
    /// A test does not pass without the bug either, so its failure would prove nothing.
    ReferenceIsRed {
        /// The name of that test.
        test: String,
    },
    /// The stage of the bug is not in the course yet.
    Waits,
}

/// The result for one bug, with details.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Finding {
    pub bug: String,
    /// The stage that must catch the bug.
    pub stage: String,
    #[serde(flatten)]
    pub result: HuntResult,
    /// The duration of the hunt for this bug, in seconds.
    pub seconds: f64,
    /// True if the result comes from an earlier run with the same sources.
    #[serde(default, skip_deserializing)]
    pub remembered: bool,
}

impl Finding {
    /// Returns true if the suite caught the bug or need not catch it yet.
    pub(crate) fn is_good(&self) -> bool {
        matches!(self.result, HuntResult::Caught { .. } | HuntResult::Waits)
    }
}

/// The results that are saved between runs.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Memory {
    #[serde(default)]
    caught: BTreeMap<String, Remembered>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Remembered {
    /// The fingerprint of the sources and the bug.
    fingerprint: u64,
    finding: Finding,
}

/// Plants each of these bugs and runs the tests.
///
/// # Errors
/// The copy cannot be created, or cargo cannot build the reference.
pub fn hunt(
    workspace: &Workspace,
    course: &Course,
    bugs: &[&Bug],
    options: &Options,
    fresh: bool,
    progress: &Progress,
) -> Result<Vec<Finding>> {
    let mut fingerprints = BTreeMap::new();
    for package in course.packages() {
        fingerprints.insert(package, tree::fingerprint(&workspace.sources(package)?));
    }
    let state = workspace.scratch().join("zoo.json");
    let memory = fs::read(&state).ok().and_then(|text| serde_json::from_slice(&text).ok());
    let mut hunter = Hunter {
        course,
        planter: Planter::new(workspace, course, options, progress)?,
        options,
        reference: BTreeMap::new(),
        first: FirstFailures::read(workspace)?,
    };
    let mut memory: Memory = memory.unwrap_or_default();
    let mut findings = Vec::new();
    for (at, bug) in bugs.iter().enumerate() {
        let fingerprint = match course.stages.iter().find(|s| s.id == bug.stage) {
            Some(stage) => fingerprints[&*stage.package] ^ bug_fingerprint(bug, stage),
            None => 0,
        };
        // A finding from before the bug named its tests may have any test.
        let fingerprint = fingerprint ^ u64::from(hunter.first.has(&bug.id));
        let known = memory.caught.get(&bug.id);
        if let Some(known) = known.filter(|k| !fresh && k.fingerprint == fingerprint) {
            findings.push(Finding { remembered: true, ..known.finding.clone() });
            continue;
        }
        let started = Instant::now();
        let what = format!("{} ({} of {})", bug.id, at + 1, bugs.len());
        let result = hunter.one(bug, &what)?;
        let seconds = started.elapsed().as_secs_f64();
        let (id, stage) = (bug.id.clone(), bug.stage.clone());
        let finding = Finding { bug: id, stage, result, seconds, remembered: false };
        if let HuntResult::Caught { .. } = finding.result {
            let remembered = Remembered { fingerprint, finding: finding.clone() };
            memory.caught.insert(bug.id.clone(), remembered);
            // Ignore errors: a result that cannot be saved is recomputed in the next run.
            let _ = fs::write(&state, serde_json::to_vec_pretty(&memory).unwrap_or_default());
        }
        findings.push(finding);
    }
    hunter.planter.plant(&Files::new())?;
    Ok(findings)
}

fn caught(test: &str, outcome: &Outcome) -> HuntResult {
    let (broke, seed) = (outcome.broke.clone(), outcome.seed.unwrap_or(1));
    HuntResult::Caught { test: test.to_owned(), broke, seed }
}

fn bug_fingerprint(bug: &Bug, stage: &Stage) -> u64 {
    let tests: Vec<_> = stage.tests.iter().map(|t| (&t.name, t.seeds)).collect();
    let text = format!("{}{}{tests:?}", bug.stage, bug.patch.identity());
    tree::fingerprint(&[(bug.id.clone(), text.into_bytes())].into())
}

struct Hunter<'a> {
    course: &'a Course,
    planter: Planter<'a>,
    options: &'a Options,
    /// The stages that ran without a bug, each with the first test that did not pass.
    reference: BTreeMap<String, Option<String>>,
    first: FirstFailures,
}

impl Hunter<'_> {
    fn one(&mut self, bug: &Bug, what: &str) -> Result<HuntResult> {
        let course = self.course;
        let Some(at) = course.stages.iter().position(|s| s.id == bug.stage) else {
            return Ok(HuntResult::Waits);
        };
        let changed = match bug.patch.apply(&self.planter.files) {
            Ok(changed) => changed,
            Err(e) => {
                let why = format!("{}:{}: {}; {}", bug.file, e.line, e.what, e.mend);
                return Ok(HuntResult::DoesNotApply { why });
            }
        };
        let package = &course.stages[at].package;
        // Run the bug's own stage first, then the earlier ones, nearest first.
        let earlier = course.stages[..=at].iter().rev();
        let later = course.stages[at + 1..].iter().filter(|_| bug.is_mutant);
        let stages: Vec<&Stage> = earlier.chain(later).filter(|s| s.package == *package).collect();
        if let Some(test) = self.red_without(&stages)? {
            return Ok(HuntResult::ReferenceIsRed { test });
        }
        self.planter.plant(&changed)?;
        let programs = match self.planter.build(stages[0], what)? {
            Ok(programs) => programs,
            Err(error) => return Ok(HuntResult::DoesNotCompile { error }),
        };
        let tests: Vec<&Test> = stages.iter().flat_map(|s| &s.tests).collect();
        let outcomes = self.planter.run(&tests, &programs, what);
        let red = tests.iter().zip(&outcomes).find(|(_, o)| o.status == Status::Fail);
        if let Some((test, outcome)) = red.filter(|_| !bug.is_mutant)
            && (outcome.is_of_a_storm(&test.name) || !self.first.allows(&bug.id, &test.name))
        {
            let options = Options { stages: vec![bug.stage.clone()], ..self.options.clone() };
            let shown = first_failure(&self.planter.copy, course, &options)?;
            if let Some(test) = shown.filter(|test| test.outcome.status == Status::Fail) {
                return Ok(caught(&test.name, &test.outcome));
            }
        }
        Ok(match red {
            Some((test, outcome)) => caught(&test.name, outcome),
            None => HuntResult::Survived {
                tests: tests.len(),
                undecided: outcomes.iter().filter(|o| o.status == Status::Undecided).count(),
            },
        })
    }

    /// Returns a test in these stages that does not pass even when no bug is planted.
    fn red_without(&mut self, stages: &[&Stage]) -> Result<Option<String>> {
        let new: Vec<&Stage> =
            stages.iter().copied().filter(|s| !self.reference.contains_key(&s.id)).collect();
        if !new.is_empty() {
            self.planter.plant(&Files::new())?;
            let programs =
                self.planter.build(stages[0], "without a bug")?.map_err(anyhow::Error::msg)?;
            for stage in new {
                let tests: Vec<&Test> = stage.tests.iter().collect();
                let what = format!("stage {} without a bug", stage.id);
                let outcomes = self.planter.run(&tests, &programs, &what);
                let red = tests.iter().zip(outcomes).find(|(_, o)| o.status != Status::Pass);
                self.reference.insert(stage.id.clone(), red.map(|(test, _)| test.name.clone()));
            }
        }
        Ok(stages.iter().find_map(|s| self.reference.get(&s.id).cloned().flatten()))
    }
}
