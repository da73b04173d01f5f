//! Helpers for the tests: a scratch copy of a course, functions that change it, and the program
//! `grade`. The tests of the crate `author` use them, too, with their own program.

mod folders;
pub mod help;
mod solving;
pub mod steps;
#[cfg(target_os = "linux")]
pub mod terminal;
mod times;

use std::fs;
use std::path::{MAIN_SEPARATOR, Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use author::handout::{Scope, starter};
use grader::model::build_folders::BuildFolders;
use grader::model::cut;
use grader::model::tree;
use grader::model::workspace::Workspace;

pub use folders::scratch;
pub use solving::{split_off_stage_2, write_holes, write_put, write_stage_1, write_stage_2};
use times::timeless;

/// The limit of every wait. It only ends a hang, so it allows for a very busy machine.
pub const HANG_TIMEOUT: Duration = Duration::from_secs(600);

/// A scratch copy of a course.
pub struct Course {
    pub root: PathBuf,
}

/// The result of a run.
pub struct Ran {
    pub code: i32,
    pub out: String,
    pub err: String,
}

impl Course {
    /// Creates a copy of the toy course for one test.
    pub fn toy(name: &str) -> Self {
        let root = scratch().join(name);
        let files = tree::read_course(&grader_dir().join("tests/toy")).expect("the toy is there");
        tree::sync(&root, &files).expect("scratch can be written");
        forget(&root);
        Course { root }
    }

    /// Creates the starter of the toy course.
    pub fn toy_starter(name: &str) -> Self {
        Self::toy(&format!("{name}-reference")).handed_out(name, &Scope::default())
    }

    /// Creates a starter of this reference, in the test's folder `name`.
    pub fn handed_out(&self, name: &str, scope: &Scope) -> Self {
        let workspace = Workspace::find(&self.root).unwrap();
        let files = starter(&workspace, &workspace.course().unwrap(), scope).unwrap();
        let root = scratch().join(name);
        tree::sync(&root, &files).unwrap();
        forget(&root);
        Course { root }
    }

    /// Creates the checkpoint of this toy that has stage 1 solved.
    pub fn checkpoint(&self, name: &str) -> Self {
        self.handed_out(name, &Scope { checkpoint: Some("2".into()), ..Scope::default() })
    }

    /// Returns the folder, as an argument of a command.
    pub fn path(&self) -> &str {
        self.root.to_str().unwrap()
    }

    pub fn read(&self, file: &str) -> String {
        fs::read_to_string(self.root.join(file)).unwrap()
    }

    pub fn write(&self, file: &str, text: &str) {
        fs::create_dir_all(self.root.join(file).parent().unwrap()).unwrap();
        fs::write(self.root.join(file), text).unwrap();
    }

    pub fn replace(&self, file: &str, from: &str, to: &str) {
        let text = self.read(file);
        assert!(text.contains(from), "{file} does not contain {from:?}");
        self.write(file, &text.replace(from, to));
    }

    pub fn append(&self, file: &str, more: &str) {
        self.write(file, &(self.read(file) + more));
    }

    /// Inserts code at the start of a function's body.
    pub fn inject(&self, file: &str, function: &str, code: &str) {
        let text = inject(&self.read(file), function, code);
        self.write(file, &text);
    }

    /// Runs `grade`.
    pub fn grade(&self, arguments: &[&str]) -> Ran {
        ran(&self.command(arguments).output().expect("the program starts"))
    }

    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(crate::PROGRAM);
        command.args(arguments).current_dir(&self.root).stdin(Stdio::null());
        command.env("TINYKV_LANG", "en");
        self.build_folders().set(&mut command);
        command
    }

    /// Returns the toy's own `target` folder, whatever the user's cargo settings are.
    pub fn build_folders(&self) -> BuildFolders {
        let target = self.root.join("target");
        BuildFolders { build: target.clone(), target }
    }
}

/// Removes the files that the grader saved when a test used this folder before.
fn forget(root: &Path) {
    for state in [
        "results.json",
        "passed.json",
        "finishes.json",
        "given-up.json",
        "hints.json",
        "failures.json",
        "zoo.json",
        "zoo-right.json",
        "sweep.json",
    ] {
        let _ = fs::remove_file(root.join("target/grade").join(state));
    }
    let _ = fs::remove_dir_all(root.join(".grade"));
    for entry in fs::read_dir(root.join("target/grade")).into_iter().flatten().flatten() {
        if entry.path().file_stem().is_some_and(|name| name == "reset" || name == "upgrade") {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

/// Adds a bug to the end of the zoo's file for its stage.
pub fn bug(course: &Course, id: &str, edits: &str) {
    let stage = id.split('-').next().unwrap();
    let file = format!("grader/zoo/{stage}.toml");
    let before = fs::read_to_string(course.root.join(&file)).unwrap_or_default();
    course.write(
        &file,
        &format!(
            "{before}[[bug]]\nid = \"{id}\"\nmistake = \"It does something else.\"\nusers = \"They lose.\"\nsource = \"own\"\n{edits}"
        ),
    );
}

/// Adds a patch to the zoo that replaces one line of `kv/src/lib.rs`.
pub fn patch(course: &Course, id: &str, stage: &str, from: &str, to: &str) {
    const LIB: &str = "kv/src/lib.rs";
    let text = format!(
        "id: {id}\nstage: {stage}\nmistake: It does\n  something else.\nusers: They lose.\nsource: own\n\n--- a/{LIB}\n+++ b/{LIB}\n@@ -1 +1 @@\n-{from}\n+{to}\n"
    );
    course.write(&format!("grader/zoo/{id}-x.patch"), &text);
}

/// Inserts code at the start of a function's body.
pub fn inject(text: &str, function: &str, code: &str) -> String {
    let functions = cut::functions(text).expect("it is Rust");
    let found = functions.iter().find(|f| f.path == function);
    let at = found.unwrap_or_else(|| panic!("no function {function}")).body;
    format!("{}\n{code}\n{}", &text[..at], &text[at..])
}

pub fn ran(output: &Output) -> Ran {
    // The expected texts have slashes in their paths.
    let text = |bytes| String::from_utf8_lossy(bytes).replace(MAIN_SEPARATOR, "/");
    Ran {
        code: output.status.code().unwrap_or(-1),
        out: timeless(&text(&output.stdout)),
        err: text(&output.stderr),
    }
}

/// Writes a shell script that can be run as a program.
#[cfg(unix)]
pub fn write_script(path: &Path, body: &str) {
    use std::os::unix::fs::PermissionsExt;
    // If this process wrote the file, another test's new child could inherit it while it is open.
    // Running it would then fail with "Text file busy".
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", r#"printf '#!/bin/sh\n%s\n' "$1" >"$0""#]).arg(path).arg(body);
    assert!(shell.status().expect("there is a shell").success());
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// Waits until a condition holds.
#[track_caller]
pub fn eventually(event: &str, has_happened: impl Fn() -> bool) {
    let deadline = Instant::now() + HANG_TIMEOUT;
    while !has_happened() {
        assert!(Instant::now() < deadline, "{event} did not happen within {HANG_TIMEOUT:?}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// Returns the folder `grader` of this repository.
pub fn grader_dir() -> &'static Path {
    let mut folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    folders.find(|folder| folder.join("course.toml").is_file()).expect("the crate is in `grader`")
}

impl Ran {
    /// Returns the test program that `replay --debugger` has named in its `launch.json`.
    pub fn debugged_program(&self) -> String {
        let value = self.out.lines().find_map(|line| line.trim().strip_prefix("\"program\": "));
        serde_json::from_str(value.expect(&self.out).trim_end_matches(',')).unwrap()
    }

    #[track_caller]
    pub fn says(&self, part: &str) -> &Self {
        // Ignore line breaks. The snapshots check them.
        let flat = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        let found = flat(&self.out).contains(&flat(part));
        assert!(found, "no {part:?} in:\n{}\n{}", self.out, self.err);
        self
    }

    #[track_caller]
    pub fn omits(&self, part: &str) -> &Self {
        assert!(!self.out.contains(part), "{part:?} in:\n{}", self.out);
        self
    }

    #[track_caller]
    pub fn complains(&self, part: &str) -> &Self {
        assert!(self.err.contains(part), "no {part:?} in:\n{}\n{}", self.err, self.out);
        self
    }

    #[track_caller]
    pub fn ends(&self, code: i32) -> &Self {
        assert_eq!(self.code, code, "{}\n{}", self.out, self.err);
        self
    }
}
