//! Helpers for the tests: a toy course, a class of submissions, and the program that grades them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};

use class::record::Score;
use grader::model::build_folders::BuildFolders;
use grader::model::cut;
use grader::model::markers;
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;
use tempfile::TempDir;

/// The file that students of the toy course write.
pub const LIB: &str = "kv/src/lib.rs";

/// A course and a class in a temporary folder.
pub struct Class {
    home: TempDir,
    /// The files of the starter.
    pub starter: Files,
    /// The files of the reference, with its markers.
    pub reference: Files,
}

/// The result of a run.
pub struct Ran {
    pub code: i32,
    pub out: String,
    pub err: String,
}

impl Class {
    /// Creates a class without students.
    pub fn new() -> Self {
        // Do not use /tmp, because every sandbox has its own.
        let home = TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let course = home.path().join("course");
        let toy = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().join("tests/toy");
        let reference = tree::read_course(&toy).unwrap();
        tree::sync(&course, &reference).unwrap();
        let workspace = Workspace::find(&course).unwrap();
        let starter = author::handout::starter(
            &workspace,
            &workspace.course().unwrap(),
            &author::handout::Scope::default(),
        )
        .unwrap();
        fs::create_dir(home.path().join("in")).unwrap();
        Class { home, starter, reference }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), content).unwrap();
    }

    pub fn replace(&self, name: &str, from: &str, to: &str) {
        assert!(self.read(name).contains(from), "{name} has no {from}");
        self.write(name, self.read(name).replace(from, to));
    }

    /// Adds a folder to the submissions.
    pub fn hand_in(&self, id: &str, files: &Files) {
        tree::sync(&self.path("in").join(id), files).unwrap();
    }

    /// Returns the reference as a student would have written it, without markers.
    pub fn solution(&self) -> Files {
        without_markers(self.reference.clone())
    }

    /// Returns the solution with a little code at the start of `Store::get`.
    pub fn with_get(&self, code: &str) -> Files {
        let mut files = self.solution();
        let text = inject(tree::text(&files, LIB).unwrap(), "Store::get", code);
        files.insert(LIB.into(), text.into());
        files
    }

    pub fn grade(&self, more: &[&str]) -> Ran {
        let (folder, out) = (self.path("in"), self.path("out"));
        let mut arguments = vec![folder.to_str().unwrap(), "--out", out.to_str().unwrap()];
        arguments.extend(more);
        self.run(&arguments)
    }

    pub fn run(&self, arguments: &[&str]) -> Ran {
        Ran::of(&mut self.command(arguments))
    }

    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_grade-class"));
        command.args(arguments).current_dir(self.path("course")).stdin(Stdio::null());
        // The user's cargo settings must not change the folder in which the tests look for results.
        let target = self.path("course/target");
        BuildFolders { build: target.clone(), target }.set(&mut command);
        command
    }

    /// Reads a student's record.
    pub fn score(&self, id: &str) -> Score {
        let path = class::record::score_file(&self.path("out"), id);
        let text = fs::read(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
        serde_json::from_slice(&text).unwrap()
    }
}

/// Removes the markers from the sources. A class takes marked code for the course's.
pub fn without_markers(mut files: Files) -> Files {
    let is_code = |line: &&str| markers::begin(line).is_none() && !markers::end(line);
    for (_, content) in files.iter_mut().filter(|(path, _)| path.ends_with(".rs")) {
        let lines = str::from_utf8(content).unwrap().split_inclusive('\n');
        *content = lines.filter(is_code).collect::<String>().into();
    }
    files
}

/// Inserts code at the start of a function's body.
pub fn inject(text: &str, function: &str, code: &str) -> String {
    let functions = cut::functions(text).unwrap();
    let at = functions.iter().find(|f| f.path == function).unwrap().body;
    format!("{}\n{code}\n{}", &text[..at], &text[at..])
}

impl Ran {
    pub fn of(command: &mut Command) -> Self {
        let output = command.output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let code = output.status.code().unwrap_or(-1);
        Ran { code, out: text(&output.stdout), err: text(&output.stderr) }
    }

    #[track_caller]
    pub fn ends(&self, code: i32) -> &Self {
        assert_eq!(self.code, code, "{}\n{}", self.out, self.err);
        self
    }

    #[track_caller]
    pub fn says(&self, part: &str) -> &Self {
        assert!(self.out.contains(part), "no {part:?} in:\n{}\n{}", self.out, self.err);
        self
    }

    #[track_caller]
    pub fn complains(&self, part: &str) -> &Self {
        assert!(self.err.contains(part), "no {part:?} in:\n{}\n{}", self.err, self.out);
        self
    }
}

/// Returns every file in a folder with its content, except for the files with times.
pub fn whole(folder: &Path) -> Vec<(String, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        if path.is_dir() {
            found.extend(
                whole(&path).into_iter().map(|(below, text)| (format!("{name}/{below}"), text)),
            );
        } else if !name.starts_with("times.") {
            found.push((name, fs::read(&path).unwrap()));
        }
    }
    found.sort();
    found
}

/// Returns a lock if this machine can create sandboxes. Otherwise, the caller must skip its test.
/// The lock lets only one such test run at a time. The sandbox self-test starts as many processes
/// as a user may have. Meanwhile, the same user cannot create another sandbox.
pub fn can_make_rooms() -> Option<MutexGuard<'static, ()>> {
    static ALONE: Mutex<()> = Mutex::new(());
    let alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
    let works =
        Command::new("bwrap").args(["--ro-bind", "/", "/", "--unshare-all", "true"]).status();
    match works {
        Ok(status) if status.success() => return Some(alone),
        Ok(_) => crate::skip::skip("the kernel refuses bubblewrap; see docs/src/sandbox.md"),
        Err(_) => crate::skip::skip("there is no bwrap (Debian: apt-get install bubblewrap)"),
    }
    None
}
