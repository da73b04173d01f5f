//! A real starter, whose holes are filled from the reference step by step.
//!
//! A filled hole has no markers, like a student's. Its first line records that it was entered.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::{Mutex, MutexGuard, PoisonError};

use grader::grading::cargo_build;
use grader::model::course::{Course, Stage};
use grader::model::cut::{Cut, cut_some};
use grader::model::markers;
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;
use grader::model::{holes, manifest};

/// The function that a filled hole calls first.
const GATE: &str = include_str!("../../../../src/generate/templates/gate.rs");

/// All starters use one folder, one after the other, so cargo builds only their differences.
/// `.ci/run` fills its target folder first.
static FOLDER: Mutex<()> = Mutex::new(());

/// A starter with a target folder of its own.
pub struct Starter {
    pub root: PathBuf,
    course: Course,
    /// The reference's sources with holes.
    solutions: Files,
    _alone: MutexGuard<'static, ()>,
}

impl Starter {
    /// Hands out a starter. Builds of dependencies stay in the target folder for the next run.
    pub fn new() -> Starter {
        Starter::of(&reference())
    }

    /// Hands out a starter of this reference.
    pub fn of(reference: &Workspace) -> Starter {
        let course = reference.course().unwrap();
        let scope = author::handout::Scope::default();
        let mut files = author::handout::starter(reference, &course, &scope).unwrap();
        for (_, text) in files.iter_mut().filter(|(path, _)| path.ends_with("/src/hole.rs")) {
            text.extend(GATE.replace("//!", "//").bytes());
        }
        Starter::with_files(reference, &files)
    }

    /// Takes the files of a starter that was made from this reference.
    pub fn with_files(reference: &Workspace, files: &Files) -> Starter {
        let alone = FOLDER.lock().unwrap_or_else(PoisonError::into_inner);
        let course = reference.course().unwrap();
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("starter");
        let root = folder.join("course");
        tree::sync(&root, files).unwrap();
        // The grader must not remember the last student. A new folder has no such records.
        let _ = fs::remove_dir_all(folder.join("target/grade"));
        tree::write(&folder, &[(".cargo/config.toml".into(), settings(files).into())].into())
            .unwrap();

        let mut solutions = tree::read_course(&reference.root).unwrap();
        solutions.retain(|path, text| {
            let has_hole = |line: &str| markers::begin(line).is_some();
            path.starts_with("project") && String::from_utf8_lossy(text).lines().any(has_hole)
        });
        Starter { root, course, solutions, _alone: alone }
    }

    /// Fills the holes of all required stages up to this one, and no others.
    pub fn solve(&self, last: &str) {
        let end = self.course.stages.iter().position(|stage| stage.id == last).expect("a stage");
        self.fill(self.course.stages[..=end].iter().filter(|stage| !stage.extra));
    }

    /// Fills all holes, also those of the extra credit.
    pub fn solve_all(&self) {
        self.fill(self.course.stages.iter());
    }

    fn fill<'s>(&self, stages: impl Iterator<Item = &'s Stage>) {
        let solved: BTreeSet<&str> = stages.flat_map(|s| &s.holes).map(|h| &h.id[..]).collect();
        for path in self.solutions.keys() {
            let text = tree::text(&self.solutions, path).unwrap();
            if !text.lines().filter_map(markers::begin).any(|id| solved.contains(id)) {
                continue;
            }
            let text = cut_some(text, Cut::Starter, &|id| !solved.contains(id)).unwrap();
            let text = cut_some(&text, Cut::Gate, &|_| true).unwrap();
            // An unchanged file keeps its time, so that cargo does not build its crate again.
            if fs::read_to_string(self.root.join(path)).unwrap() != text {
                fs::write(self.root.join(path), text).unwrap();
            }
        }
    }

    /// Fills the holes of one stage, and leaves all others as they are. They record no calls, so a
    /// class can grade them.
    pub fn write(&self, stage: &str) {
        let is_filled = |id: &str| id.split('.').next() == Some(stage);
        for path in self.solutions.keys() {
            let solved = tree::text(&self.solutions, path).unwrap();
            let Ok(mine) = fs::read_to_string(self.root.join(path)) else { continue };
            let open: Vec<String> = holes::calls(&mine).into_iter().map(|(id, _)| id).collect();
            if !open.iter().any(|id| is_filled(id)) {
                continue;
            }
            let stays_open = |id: &str| !is_filled(id) && open.iter().any(|open| open == id);
            let text = cut_some(solved, Cut::Starter, &stays_open).unwrap();
            let given: Vec<&str> = mine.lines().filter_map(markers::begin).collect();
            let text = cut_some(&text, Cut::Gate, &|id| !given.contains(&id)).unwrap();
            let lines = text.split_inclusive('\n').filter(|line| !line.contains("hole::gate("));
            fs::write(self.root.join(path), lines.collect::<String>()).unwrap();
        }
    }

    /// Creates the command `cargo` with these arguments, as the student types it.
    pub fn cargo(&self, words: &[&str]) -> Command {
        let mut cargo = cargo_build::command(&self.root);
        cargo.args(words).env("TINYKV_REACHED", self.root.with_file_name("entered.txt"));
        cargo.env("TINYKV_LANG", "en");
        cargo.env_remove("CARGO_TARGET_DIR").env_remove("CARGO_BUILD_BUILD_DIR");
        cargo
    }

    /// Returns the holes that were entered since the last call of [`Starter::take_entered`].
    pub fn entered(&self) -> BTreeSet<String> {
        let entered = fs::read_to_string(self.root.with_file_name("entered.txt"));
        entered.unwrap_or_default().lines().map(str::to_owned).collect()
    }

    /// Returns the holes that were entered, and forgets them.
    pub fn take_entered(&self) -> BTreeSet<String> {
        let entered = self.entered();
        fs::write(self.root.with_file_name("entered.txt"), "").unwrap();
        entered
    }

    /// Builds a server as `cargo grade try` does, and returns its path.
    pub fn build(&self, name: &str) -> PathBuf {
        let built = self.cargo(&["build", "--profile", "test", "--bin", name]).output().unwrap();
        assert!(built.status.success(), "{name} does not build: {}", said(&built));
        self.target().join("debug").join(name)
    }

    /// Returns the only target folder.
    pub fn target(&self) -> PathBuf {
        self.root.with_file_name("target")
    }
}

/// Returns this clone of the course.
pub fn reference() -> Workspace {
    Workspace::find(Path::new(env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// Returns cargo's settings for the starter: its target folder, and no optimization of its own
/// packages. The dependencies keep their settings, so that the reference's builds of them fit.
fn settings(files: &Files) -> String {
    let manifests = files.keys().filter(|path| path.ends_with("/Cargo.toml"));
    let packages =
        manifests.filter_map(|path| manifest::package_name(tree::text(files, path).ok()?));
    let plain = packages.map(|name| format!("[profile.dev.package.{name}]\nopt-level = 0\n"));
    plain.chain(["[build]\ntarget-dir = \"target\"\n".to_owned()]).collect()
}

/// Returns both output streams of a program.
pub fn said(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}
