//! Reads the puzzles of a clone of the course, and builds the crates in `live` with their mistakes.

use std::io::{Seek, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use anyhow::{Context, Result, bail, ensure};
use grader::generate::bugs;
use grader::grading::cargo_build::{self, Wanted};
use grader::grading::report::progress::Progress;
use grader::model::build_folders::BuildFolders;
use grader::model::workspace::Workspace;
use grader::model::{manifest, tree};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sim::play::Request;
use story::Kind;

use crate::engine::Answer;
use crate::switches;

const LIVE: &str = "grader/live";

/// The crates that play on the reference: the package, its folder, and its program in the copy. That
/// name differs from the clone's, so that a build of the clone cannot replace the program.
const CRATES: [(&str, &str, &str); 3] = [
    ("live", LIVE, "grade-puzzles"),
    ("live-regions", "grader/live/regions", "grade-puzzles-regions"),
    ("questions", "grader/live/questions", "grade-puzzles-questions"),
];

/// The target of the book's module.
pub const WASM: &str = "wasm32-unknown-unknown";

/// The module is small, and has the same checks as the program.
const PROFILE: &str = r#"
[profile.live]
inherits = "release"
opt-level = "z"
lto = true
strip = true
debug-assertions = true
overflow-checks = true
package."*".debug-assertions = false
package.redb.opt-level = 2
"#;

/// One table of `grader/live/puzzles.toml`.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Puzzle {
    pub name: String,
    bug: String,
    #[serde(default)]
    pub opening: String,
    pub rule: String,
    pub goal: String,
    pub harm: String,
    breaks: String,
    explanation: String,
    /// The title and the text of each hint. They come from the book.
    #[serde(default)]
    hints: Vec<(String, String)>,
}

/// A clone of the course.
pub struct Reference {
    workspace: Workspace,
    pub puzzles: Vec<Puzzle>,
}

/// A puzzle with the program that plays it.
pub struct Judge {
    pub puzzle: Puzzle,
    program: PathBuf,
}

impl Puzzle {
    /// Returns the place of its crate in [`CRATES`].
    fn place(&self) -> usize {
        matches!(Kind::of(&self.opening), Kind::Members | Kind::Cluster).into()
    }
}

impl Reference {
    /// Opens the clone that contains this folder.
    pub fn find(folder: &Path) -> Result<Self> {
        #[derive(Deserialize)]
        struct File {
            puzzle: Vec<Puzzle>,
        }
        let (workspace, path) = (Workspace::find(folder)?, format!("{LIVE}/puzzles.toml"));
        ensure!(
            workspace.root.join(&path).exists(),
            "{} does not have the finished code with its puzzles\nName a current clone of the course with `--reference DIR`, or play in the book of a release.",
            workspace.root.display()
        );
        let mut file: File = toml::from_str(&workspace.read(&path)?).context(path)?;
        let page = workspace.read("docs/src/break-it.md")?.replace("\r\n", "\n");
        for puzzle in &mut file.puzzle {
            puzzle.hints = hints(&page, &puzzle.name);
        }
        Ok(Reference { workspace, puzzles: file.puzzle })
    }

    /// Builds the program for a puzzle.
    pub fn judge(&self, name: &str, progress: &Progress) -> Result<Judge> {
        let is_asked = |puzzle: &&Puzzle| puzzle.name == name.to_lowercase().replace(' ', "-");
        let Some(puzzle) = self.puzzles.iter().find(is_asked).cloned() else {
            let names: Vec<&str> = self.puzzles.iter().map(|puzzle| &*puzzle.name).collect();
            bail!("there is no puzzle `{name}`; the puzzles are {}", names.join(", "));
        };
        Ok(Judge { program: self.program(puzzle.place(), progress)?, puzzle })
    }

    /// Builds the program that draws questions.
    pub fn questions(&self, progress: &Progress) -> Result<PathBuf> {
        self.program(2, progress)
    }

    fn program(&self, place: usize, progress: &Progress) -> Result<PathBuf> {
        let (package, _, program) = CRATES[place];
        let wanted =
            Wanted { judges: [(package.into(), program.into())].into(), ..Wanted::default() };
        let copy = self.copy()?;
        let built = cargo_build::build(&copy, &wanted, false, progress)?;
        let errors =
            || format!("the finished code does not compile:\n\n{}", built.errors_for(&copy.root));
        Ok(built.judge(program).with_context(errors)?.into())
    }

    /// Builds the WebAssembly module of each crate. Returns `None` if Rust lacks that target.
    pub fn modules(&self) -> Result<Option<[Vec<u8>; 3]>> {
        let rustc = env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
        let mut ask = Command::new(rustc);
        ask.args(["--print", "target-libdir", "--target", WASM]).current_dir(&self.workspace.root);
        let libraries = ask.output().context("rustc cannot be started; is it on the PATH?")?.stdout;
        if !Path::new(String::from_utf8_lossy(&libraries).trim()).is_dir() {
            return Ok(None);
        }
        let (copy, target) = (self.copy()?, self.workspace.scratch().join("wasm"));
        let build = |package: &str| {
            let mut cargo = cargo_build::command(&copy.root);
            // In a folder of its own, this long build does not block `cargo grade`.
            BuildFolders { build: target.clone(), target: target.clone() }.set(&mut cargo);
            cargo.args([
                "rustc",
                "--package",
                package,
                "--lib",
                "--crate-type=cdylib",
                "--profile=live",
            ]);
            // This also replaces the user's flags, which are meant for another target.
            let home = env::home_dir().unwrap_or_default();
            let flags = format!("--remap-path-prefix={}=~", home.display());
            cargo.args(["--target", WASM]).env("CARGO_ENCODED_RUSTFLAGS", flags);
            ensure!(cargo.status()?.success(), "the book's module does not compile; see above");
            Ok(fs::read(
                target.join(WASM).join(format!("live/{}.wasm", package.replace('-', "_"))),
            )?)
        };
        Ok(Some([build(CRATES[0].0)?, build(CRATES[1].0)?, build(CRATES[2].0)?]))
    }

    /// Writes the scratch copy with the switches.
    fn copy(&self) -> Result<Workspace> {
        let Reference { workspace, puzzles } = self;
        let mut files = tree::read_course(&workspace.root)?;
        let (zoo, _) = bugs::load(workspace)?;
        for path in tree::rust_files(&workspace.root, LIVE)? {
            files.insert(path.clone(), workspace.read(&path)?.into());
        }
        let mut changed = Vec::new();
        for (place, (_, folder, _)) in CRATES.iter().enumerate() {
            let own = puzzles.iter().filter(|puzzle| puzzle.place() == place);
            let ids: Vec<String> = own.map(|puzzle| puzzle.bug.clone()).collect();
            // The questions use the switches of the first crate.
            if !ids.is_empty() {
                let (folders, select) = switches::add(&mut files, &bugs::select(&zoo, &ids)?)?;
                changed.extend(folders);
                files.insert(format!("{folder}/src/switch.rs"), select.into());
            }
            let manifest = format!("{folder}/Cargo.toml");
            files.insert(
                manifest.clone(),
                workspace.read(&manifest)?.replace("grade-live", "grade-puzzles").into(),
            );
        }
        let is_absent = |member: &str| !member.starts_with(LIVE) && tree::authors_only(member);
        let root = manifest::without_members(tree::text(&files, "Cargo.toml")?, is_absent)?;
        files.insert("Cargo.toml".into(), (root + PROFILE).into());
        let changed: Vec<&str> =
            changed.iter().map(String::as_str).chain(CRATES.map(|(_, folder, _)| folder)).collect();
        workspace.linked_copy("puzzles", files, &changed)
    }
}

/// Returns the folded boxes of a puzzle's section, as plain text.
fn hints(page: &str, name: &str) -> Vec<(String, String)> {
    let section = page.split("\n##").find(|text| text.contains(&format!("--puzzle {name}\n")));
    let hint = |text: &str| {
        let (title, text) = text.split_once("</details>")?.0.split_once("</summary>")?;
        Some((title.into(), text.trim().replace('`', "")))
    };
    section.unwrap_or_default().split("<summary>").skip(1).filter_map(hint).collect()
}

impl Judge {
    /// Plays a script without the puzzle's rule, or with it and without a verdict.
    pub fn play(&self, request: &Request, with_rule: bool) -> Result<Answer> {
        let question = json!({ "request": request, "puzzle": self.puzzle, "with_rule": with_rule });
        ask(&self.program, &question)
    }
}

/// Runs one of the programs. Its input and its output are JSON.
pub fn ask<T: DeserializeOwned>(program: &Path, question: &Value) -> Result<T> {
    let mut input = tempfile::tempfile().context("cannot create a temporary file")?;
    input.write_all(question.to_string().as_bytes()).and_then(|()| input.rewind())?;
    let output = Command::new(program).stdin(input).stderr(Stdio::inherit()).output()?;
    ensure!(output.status.success(), "{} ended with {}", program.display(), output.status);
    Ok(serde_json::from_slice(&output.stdout)?)
}
