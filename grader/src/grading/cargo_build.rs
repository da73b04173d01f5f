//! Builds the programs with cargo, and separates cargo's output into programs, compiler errors and
//! progress.
//!
//! Graded programs are built without default features. Those features are the servers, gRPC and the
//! command lines, which take longer to compile than all graded code.
//!
//! One call can build several packages. With `--keep-going`, a package that does not compile only
//! affects the stages that depend on it. Those stages fail with the compiler's text, first error
//! first. [`freshness`] checks that the programs come from the sources on the disk.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use serde::Deserialize;

use crate::grading::build_progress::BuildProgress;
use crate::grading::freshness;
use crate::grading::process::{self, ProcessTree};
use crate::grading::report::progress::Progress;
use crate::model::build_folders::BuildFolders;
use crate::model::workspace::Workspace;

pub use crate::model::cargo::command;

/// The programs to build.
#[derive(Debug, Default, Clone)]
pub struct Wanted {
    /// Packages whose test program `main` is needed.
    pub tests: BTreeSet<String>,
    /// Judges, as package and binary.
    pub judges: BTreeSet<(String, String)>,
    /// Packages to build with variable names, for a debugger.
    pub debug: BTreeSet<String>,
}

/// The result of a build.
#[derive(Debug, Default)]
pub struct Built {
    tests: BTreeMap<PathBuf, PathBuf>,
    binaries: BTreeMap<String, PathBuf>,
    /// The compiler's errors, in the order of cargo's output.
    pub errors: Vec<Diagnostic>,
    /// The compiler's warnings.
    pub warnings: Vec<Diagnostic>,
    /// True if the build was ended early, because it took too long or was killed.
    pub cut_short: bool,
    blames_sources: bool,
}

/// A message of the compiler, as readable text.
#[derive(Debug, Clone)]
pub struct Diagnostic {
    /// The manifest of the package that the message is about.
    pub manifest: PathBuf,
    /// The full text.
    pub text: String,
    /// The message in one line, with its file and line.
    pub brief: String,
}

#[derive(Deserialize)]
#[serde(tag = "reason")]
enum Message {
    #[serde(rename = "compiler-artifact")]
    Artifact {
        #[serde(default)]
        package_id: String,
        manifest_path: PathBuf,
        target: Target,
        executable: Option<PathBuf>,
        #[serde(default)]
        fresh: bool,
    },
    #[serde(rename = "compiler-message")]
    Diagnostic { manifest_path: PathBuf, message: CompilerMessage },
    #[serde(other)]
    Other,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
}

#[derive(Deserialize)]
struct CompilerMessage {
    level: String,
    rendered: Option<String>,
    spans: Vec<Span>,
    code: Option<serde::de::IgnoredAny>,
    message: String,
}

#[derive(Deserialize)]
struct Span {
    file_name: String,
    line_start: usize,
    is_primary: bool,
}

impl CompilerMessage {
    fn brief(&self) -> String {
        match self.spans.iter().find(|span| span.is_primary) {
            Some(span) => format!("{}:{}: {}", span.file_name, span.line_start, self.message),
            None => self.message.clone(),
        }
    }
}

impl Built {
    /// Returns true if the build failed, but no error has a place in the sources or an error code.
    /// For example, cargo, the compiler or the linker could not start, or was killed.
    pub fn is_undecided(&self) -> bool {
        (self.cut_short || !self.errors.is_empty()) && !self.blames_sources
    }

    /// Returns the test program of the package in this folder.
    pub fn test_program(&self, folder: &Path) -> Option<&Path> {
        self.tests.get(&folder.join("Cargo.toml")).map(PathBuf::as_path)
    }

    /// Returns the program of a judge.
    pub fn judge(&self, binary: &str) -> Option<&Path> {
        self.binaries.get(binary).map(PathBuf::as_path)
    }

    /// Returns the program of a server.
    pub(crate) fn program(&self, name: &str) -> Option<&Path> {
        self.judge(name)
    }

    /// The compiler's text for a package that did not build. If the package has no errors of its
    /// own, the text shows the errors of its dependencies.
    pub fn errors_for(&self, folder: &Path) -> String {
        let manifest = folder.join("Cargo.toml");
        let own: Vec<_> = self.errors.iter().filter(|e| e.manifest == manifest).collect();
        let errors = if own.is_empty() { self.errors.iter().collect() } else { own };
        let Some(first) = errors.first() else {
            if self.cut_short {
                return "the build took too long and was ended\n".into();
            }
            return "cargo did not build this package and gave no reason\n".into();
        };
        let mut text = first.text.trim_end().to_owned() + "\n";
        match errors.len() - 1 {
            0 => {}
            1 => text += "\n(1 more error after this one)\n",
            more => text += &format!("\n({more} more errors after this one)\n"),
        }
        text
    }
}

/// Builds the programs.
///
/// # Errors
/// Cargo cannot be started, or it fails before it runs the compiler, for example because of a
/// manifest, the lock file or the network. Code that does not compile is not an error here: its
/// programs are missing from the result.
pub fn build(
    workspace: &Workspace,
    wanted: &Wanted,
    colours: bool,
    progress: &Progress,
) -> Result<Built> {
    build_from(command(&workspace.root), workspace, wanted, colours, progress)
}

/// Works like [`build`], with a [`command`] that has further settings.
///
/// # Errors
/// As for [`build`].
pub fn build_from(
    mut command: Command,
    workspace: &Workspace,
    wanted: &Wanted,
    colours: bool,
    progress: &Progress,
) -> Result<Built> {
    if workspace.shared_target.is_some() {
        workspace.build_folders().set(&mut command);
    }
    select(&mut command, wanted);
    run_current(workspace, command, colours, progress)
}

/// Builds with the given command instead of cargo, for example one that runs in a sandbox. A build
/// that takes longer than `backstop` is ended, with all its processes.
///
/// Unlike [`build`], this trusts cargo's times, so no other workspace may share the target folder.
pub fn build_with(
    mut command: Command,
    wanted: &Wanted,
    colours: bool,
    backstop: Option<Duration>,
    progress: &Progress,
) -> Result<Built> {
    select(&mut command, wanted);
    add_options(&mut command, colours);
    run(&mut command, backstop, progress, &mut |_| {})
}

fn select(command: &mut Command, wanted: &Wanted) {
    command.args(["build", "--no-default-features"]);
    for package in &wanted.debug {
        command.args(["--config", &format!("profile.dev.package.{package}.debug=true")]);
        command.args(["--config", &format!("profile.dev.package.{package}.opt-level=0")]);
    }
    for package in &wanted.tests {
        command.args(["--package", package]);
    }
    if !wanted.tests.is_empty() {
        command.args(["--test", "main"]);
    }
    for (package, binary) in &wanted.judges {
        command.args(["--package", package, "--bin", binary]);
    }
}

/// Builds these server programs. The profile `test` does not optimize them, which saves minutes.
/// No package is named, so the dependencies get the same features for all servers, and are built
/// once.
pub(crate) fn servers(
    workspace: &Workspace,
    names: &[&str],
    colours: bool,
    progress: &Progress,
) -> Result<Built> {
    let mut command = command(&workspace.root);
    if workspace.shared_target.is_some() {
        // A copy shares the compiled dependencies. Its finished programs need another folder,
        // because they have the same names as the original's.
        let target = workspace.root.join("target");
        BuildFolders { target, ..workspace.build_folders().clone() }.set(&mut command);
    }
    command.args(["build", "--profile", "test"]);
    command.args(names.iter().flat_map(|name| ["--bin", name]));
    run_current(workspace, command, colours, progress)
}

fn add_options(command: &mut Command, colours: bool) {
    command.args(["--keep-going", "--color", "never", "--message-format"]);
    command.arg(if colours { "json-diagnostic-rendered-ansi" } else { "json" });
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
}

/// Builds programs that have the code on the disk, and that no other workspace can replace.
fn run_current(
    workspace: &Workspace,
    mut command: Command,
    colours: bool,
    progress: &Progress,
) -> Result<Built> {
    add_options(&mut command, colours);
    // Only cargo's progress bar says how much is left.
    command.env("CARGO_TERM_PROGRESS_WHEN", "always").env("CARGO_TERM_PROGRESS_WIDTH", "80");
    let mut built =
        freshness::repeat(|build| run(&mut command, None, progress, &mut |line| build.read(line)))?;
    if workspace.shared_target.is_none() {
        let programs = built.tests.values_mut().chain(built.binaries.values_mut());
        for program in programs.filter(|program| !program.starts_with(&workspace.root)) {
            *program = own_link(workspace, program).unwrap_or_else(|| program.clone());
        }
    }
    Ok(built)
}

/// Returns a hard link to a program in a shared target folder. Another workspace's build may replace
/// the program while our tests run, but the link keeps ours.
fn own_link(workspace: &Workspace, program: &Path) -> Option<PathBuf> {
    let folder = workspace.scratch().join("programs").join(workspace.id());
    let (new, link) =
        (folder.join(std::process::id().to_string()), folder.join(program.file_name()?));
    // Another grader may be using the link, so it must never be missing.
    let made = fs::create_dir_all(&folder)
        .and_then(|()| fs::hard_link(program, &new))
        .and_then(|()| fs::rename(&new, &link));
    let _ = fs::remove_file(new);
    made.ok().map(|()| link)
}

/// Takes each line of cargo's JSON messages.
type Observer<'a> = &'a mut (dyn FnMut(&[u8]) + Send);

/// Runs a `cargo build` and collects its messages.
fn run(
    command: &mut Command,
    backstop: Option<Duration>,
    progress: &Progress,
    observe: Observer<'_>,
) -> Result<Built> {
    let building = BuildProgress::start(progress);
    let no_cargo = "cargo cannot be started; is it on the PATH?";
    let (mut built, told, ended) = thread::scope(|scope| {
        let read = |child: &mut Child| {
            let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
            let observe = { observe };
            let built = scope
                .spawn(|| stdout.map(|s| read_messages(s, &building, observe)).unwrap_or_default());
            (built, scope.spawn(|| stderr.map(|s| follow(s, &building)).unwrap_or_default()))
        };
        let ((built, told), ended) = if let Some(backstop) = backstop {
            let mut tree = ProcessTree::spawn(command).context(no_cargo)?;
            let end = Instant::now() + backstop;
            let is_over = || Instant::now() >= end || progress.is_cancelled();
            (read(&mut tree.child), process::wait_until(&mut tree.child, is_over))
        } else {
            // A compiler cache may start a server, which must outlive the build.
            let mut child = command.spawn().context(no_cargo)?;
            (read(&mut child), child.wait().map(Some))
        };
        anyhow::Ok((built.join().unwrap_or_default(), told.join().unwrap_or_default(), ended))
    })?;
    progress.done();
    let Some(status) = ended.context("cannot wait for cargo")? else {
        built.cut_short = true;
        return Ok(built);
    };
    if !status.success() && built.errors.is_empty() && backstop.is_some() {
        // A submission can make the compiler exceed its limits. That must not end the grading of
        // the class.
        let text = format!("the build ended with {status}:\n{}", told.trim_end());
        let brief = text.lines().next().unwrap_or_default().to_owned();
        built.errors.push(Diagnostic { manifest: PathBuf::new(), text, brief });
        built.cut_short = true;
    }
    if !status.success() && built.errors.is_empty() {
        bail!("cargo could not build ({status}):\n{}", told.trim_end());
    }
    Ok(built)
}

/// The compiler's version, for reports.
pub fn rustc_version(root: &Path) -> String {
    let rustc = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let output = Command::new(rustc).arg("--version").current_dir(root).output();
    output.map(|o| String::from_utf8_lossy(&o.stdout).trim().to_owned()).unwrap_or_default()
}

fn read_messages(stdout: impl Read, building: &BuildProgress<'_>, observe: Observer<'_>) -> Built {
    let mut built = Built::default();
    for line in BufReader::new(stdout).split(b'\n').map_while(Result::ok) {
        observe(&line);
        // Lines that are not JSON come from a build script or a macro.
        let Ok(message) = serde_json::from_slice::<Message>(&line) else { continue };
        match message {
            Message::Artifact { package_id, manifest_path, target, executable, fresh } => {
                building.artifact(&package_id, fresh);
                let Some(program) = executable else { continue };
                if target.kind.iter().any(|k| k == "test") {
                    built.tests.insert(manifest_path, program);
                } else {
                    built.binaries.insert(target.name, program);
                }
            }
            Message::Diagnostic { manifest_path, message } => {
                built.blames_sources |= message.level == "error"
                    && (!message.spans.is_empty() || message.code.is_some());
                let brief = message.brief();
                let text = message.rendered.unwrap_or(message.message);
                let diagnostic = Diagnostic { manifest: manifest_path, text, brief };
                // A message without a source location is a summary: "aborting due to 3 errors", "2
                // warnings emitted".
                match message.level.as_str() {
                    "error" if !message.spans.is_empty() => built.errors.push(diagnostic),
                    "error" if !diagnostic.text.contains("aborting due to") => {
                        built.errors.push(diagnostic);
                    }
                    "warning" if !message.spans.is_empty() => built.warnings.push(diagnostic),
                    _ => {}
                }
            }
            Message::Other => {}
        }
    }
    built
}

/// Shows which crates cargo compiles, and returns the last lines of its other output. These explain
/// why cargo failed before it ran the compiler.
fn follow(stderr: impl Read, building: &BuildProgress<'_>) -> String {
    const KEPT: usize = 60;
    let mut told = Vec::new();
    // Cargo ends its progress bar with a carriage return.
    let mut bytes = BufReader::new(stderr).bytes().map_while(Result::ok).peekable();
    while bytes.peek().is_some() {
        let line = Vec::from_iter(bytes.by_ref().take_while(|byte| !b"\r\n".contains(byte)));
        let line = String::from_utf8_lossy(&line).replace("\x1b[K", "");
        if !line.trim().is_empty() && !building.status(&line) {
            told.push(line);
            if told.len() > KEPT {
                told.remove(0);
            }
        }
    }
    told.join("\n")
}
