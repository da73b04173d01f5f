//! Runs the real command line on the toy course, with recorded verdicts in place of builds and tests.

use std::cell::RefCell;
use std::collections::HashMap;
use std::fs;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Mutex;

use anyhow::Result;
use author::handout;
use clap::Parser;
use grader::grading::verdict::Status;
use grader::model::course::{Course, Stage};
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;
use tempfile::TempDir;

use crate::cli::{self, Cli, Command, Context};
use crate::inbox::Entry;
use crate::intake::{Accepted, Intake};
use crate::record::{Conditions, Score, Times};
use crate::run::{Backend, Running};
use crate::{submission, sum};

/// The result of a command.
#[derive(Clone)]
pub struct Ran {
    /// The exit code, or the message with which the run stopped.
    pub end: Result<ExitCode, String>,
    pub said: String,
    /// The files of the folder `out` that a later run or the platform reads.
    pub out: Files,
}

/// The program `grade-class`, with a folder of its own.
pub struct Program {
    home: TempDir,
    backend: Recorded,
    /// The results so far. Many sequences run the same command on the same files.
    known: Mutex<HashMap<(String, Files), Ran>>,
}

impl Program {
    pub fn new() -> Self {
        let home = TempDir::new().unwrap();
        let toy = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/toy");
        let root = home.path().join("course");
        tree::sync(&root, &tree::read_course(&toy).unwrap()).unwrap();
        let reference = Workspace::find(&root).unwrap();
        let course = reference.course().unwrap();
        let starter = handout::starter(&reference, &course, &handout::Scope::default()).unwrap();
        Program { home, backend: Recorded { course, starter }, known: Mutex::default() }
    }

    /// Runs a command in a folder with these files. `./` stands for that folder.
    pub fn run(&self, command: String, files: Files) -> Ran {
        let key = (command, files);
        if let Some(ran) = self.known.lock().unwrap().get(&key) {
            return ran.clone();
        }
        let ran = self.execute(&key.0, &key.1);
        self.known.lock().unwrap().insert(key, ran.clone());
        ran
    }

    fn execute(&self, command: &str, files: &Files) -> Ran {
        let folder = TempDir::new_in(&self.home).unwrap();
        tree::write(folder.path(), files).unwrap();
        let words = command.split_whitespace().map(|word| match word.strip_prefix("./") {
            Some(name) => folder.path().join(name),
            None => word.into(),
        });
        let Cli { command, class, .. } = Cli::try_parse_from(words).unwrap();
        let said = RefCell::new(String::new());
        let say = |text: &str| said.borrow_mut().push_str(text);
        let here = self.home.path().join("course");
        let end = match command {
            Some(Command::Merge { out, shards }) => cli::merge(&out, &shards, &say),
            _ => cli::grade(class, true, &Context { here, backend: &self.backend, say: &say }),
        };
        let end = end.map_err(|e| format!("{e:#}"));
        Ran { end, said: said.take(), out: lasting(&folder.path().join("out")) }
    }
}

/// Reads a report folder without its pages and times, so that equal states are equal values.
fn lasting(out: &Path) -> Files {
    let records = fs::read_dir(out.join("submissions")).into_iter().flatten().flatten();
    let records =
        records.map(|entry| format!("submissions/{}/score.json", entry.file_name().display()));
    let others = ["gradebook.json", "published.json", "class.json", "roster.csv"].map(String::from);
    let read = |name: String| fs::read(out.join(&name)).ok().map(|content| (name, content));
    records.chain(others).filter_map(read).collect()
}

/// Looks up the verdicts of a submission by the name in its first line.
struct Recorded {
    course: Course,
    starter: Files,
}

impl Recorded {
    fn stages(&self) -> Vec<&Stage> {
        self.course.stages.iter().collect()
    }
}

impl Backend for Recorded {
    fn intake(&self, reference: &Workspace, _: &[String]) -> Result<Intake> {
        Intake::new(reference, &self.course, &self.stages(), &self.starter)
    }

    fn grade_track(
        &self,
        running: &mut Running<'_>,
        reference: Workspace,
        entries: &[&Entry],
    ) -> Result<Score> {
        let conditions = Conditions {
            course: self.course.version.clone(),
            rules: "tests-weights".into(),
            rustc: "none".into(),
            sandbox: "none".into(),
            stages: self.stages().iter().map(|stage| stage.id.clone()).collect(),
            hidden_seeds: Vec::new(),
        };
        let blank = submission::blank(&self.stages(), &conditions);
        let mut grade = |accepted| Ok((recorded(&accepted, blank.clone()), Times::default()));
        running.book.save(&running.plan.out)?;
        running.grade_entries(entries, &self.intake(&reference, &[])?, &blank, &mut grade)?;
        Ok(blank)
    }
}

fn recorded(accepted: &Accepted, mut score: Score) -> Score {
    let source = tree::text(&accepted.sources, "kv/src/lib.rs").unwrap();
    let (passed, flag) = match source.lines().next() {
        Some("// Broken") => (1, Some("kv does not compile".to_owned())),
        Some("// Partial") => (3, None),
        Some("// Full") => (4, None),
        other => panic!("no verdicts are recorded for {other:?}"),
    };
    for test in score.stages.iter_mut().flat_map(|stage| &mut stage.tests).take(passed) {
        test.ours.verdict = Status::Pass;
    }
    score.flags.extend(flag.into_iter().chain(accepted.flags.clone()));
    sum::settle(&mut score);
    score
}
