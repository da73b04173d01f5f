//! Runs the real command line on the toy course, with recorded verdicts in place of builds and tests.

use std::cell::RefCell;
use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::{Mutex, OnceLock};

use anyhow::Result;
use author::handout;
use clap::Parser;
use grader::grading::verdict::Status;
use grader::model::base::BASE;
use grader::model::course::{Course, Stage};
use grader::model::tree::{self, Files};
use grader::model::workspace::{COURSE, Workspace};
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

/// The instructor's changes to the toy course.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Edition {
    /// True if the second test has the weight 0.
    pub has_dropped_test: bool,
    /// True if the version is newer than that of the students' starter.
    pub is_raised: bool,
}

impl Edition {
    pub(crate) fn version(self) -> &'static str {
        if self.is_raised { "0.0.2" } else { "0.0.1" }
    }
}

/// The program `grade-class`, with a folder of its own.
pub struct Program {
    home: TempDir,
    courses: HashMap<Edition, OnceLock<Recorded>>,
    /// The results so far. Many sequences run the same command on the same files.
    known: Mutex<HashMap<(Edition, String, Files), Ran>>,
}

impl Program {
    pub(crate) fn new() -> Self {
        let editions = [false, true].into_iter().flat_map(|has_dropped_test| {
            [false, true].map(|is_raised| Edition { has_dropped_test, is_raised })
        });
        let courses = editions.map(|edition| (edition, OnceLock::new())).collect();
        Program { home: TempDir::new().unwrap(), courses, known: Mutex::default() }
    }

    fn course(&self, edition: Edition) -> &Recorded {
        self.courses[&edition].get_or_init(|| Recorded::new(self.home.path(), edition))
    }

    /// Returns the file in which a submission names the starter that it was written for.
    pub(crate) fn record(&self) -> Files {
        Files::from([(BASE.into(), self.course(Edition::default()).starter[BASE].clone())])
    }

    /// Runs a command in a folder with these files. `./` stands for that folder.
    pub(crate) fn run(&self, command: String, files: Files) -> Ran {
        self.run_on(Edition::default(), command, files)
    }

    /// Works like [`Program::run`], with a changed course.
    pub(crate) fn run_on(&self, edition: Edition, command: String, files: Files) -> Ran {
        let key = (edition, command, files);
        if let Some(ran) = self.known.lock().unwrap().get(&key) {
            return ran.clone();
        }
        let ran = self.execute(self.course(edition), &key.1, &key.2);
        self.known.lock().unwrap().insert(key, ran.clone());
        ran
    }

    fn execute(&self, backend: &Recorded, command: &str, files: &Files) -> Ran {
        let folder = TempDir::new_in(&self.home).unwrap();
        tree::write(folder.path(), files).unwrap();
        let words = command.split_whitespace().map(|word| match word.strip_prefix("./") {
            Some(name) => folder.path().join(name),
            None => word.into(),
        });
        let Cli { command, class, .. } = Cli::try_parse_from(words).unwrap();
        let said = RefCell::new(String::new());
        let say = |text: &str| said.borrow_mut().push_str(text);
        let here = backend.root.clone();
        let end = match command {
            Some(Command::Merge { out, shards }) => cli::merge(&out, &shards, &say),
            _ => cli::grade(class, true, &Context { here, backend, say: &say }),
        };
        let place = folder.path().canonicalize().unwrap().display().to_string();
        let end = end.map_err(|e| format!("{e:#}").replace(&place, "."));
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
    root: PathBuf,
    edition: Edition,
    course: Course,
    starter: Files,
}

impl Recorded {
    fn new(home: &Path, edition: Edition) -> Self {
        const TEST: &str = "after = \"1.get\"\nweight = ";
        let toy = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/toy");
        let mut files = tree::read_course(&toy).unwrap();
        let mut text = tree::text(&files, COURSE).unwrap().replace("0.0.1", edition.version());
        if edition.has_dropped_test {
            text = text.replace(&format!("{TEST}1"), &format!("{TEST}0"));
        }
        files.insert(COURSE.into(), text.into());
        let root = home.join(format!("course-{}-{}", edition.version(), edition.has_dropped_test));
        tree::sync(&root, &files).unwrap();
        let reference = Workspace::find(&root).unwrap();
        let course = reference.course().unwrap();
        let starter = handout::starter(&reference, &course, &handout::Scope::default()).unwrap();
        Recorded { root, edition, course, starter }
    }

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
            rules: format!("tests-{}", self.edition.has_dropped_test),
            rustc: "none".into(),
            sandbox: "none".into(),
            stages: self.stages().iter().map(|stage| stage.id.clone()).collect(),
            hidden_seeds: running.plan.hidden.clone(),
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
    let (passed, flag): (&[usize], _) = match source.lines().next() {
        Some("// Broken" | "// BrokenAgain") => (&[0], Some("kv does not compile".to_owned())),
        Some("// Partial") => (&[0, 2], None),
        Some("// Full") => (&[0, 1, 2, 3], None),
        other => panic!("no verdicts are recorded for {other:?}"),
    };
    let tests = score.stages.iter_mut().flat_map(|stage| &mut stage.tests);
    for (_, test) in tests.enumerate().filter(|(at, _)| passed.contains(at)) {
        test.ours.verdict = Status::Pass;
    }
    score.flags.extend(flag.into_iter().chain(accepted.flags.clone()));
    sum::settle(&mut score);
    score
}
