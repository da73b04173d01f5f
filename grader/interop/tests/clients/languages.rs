//! Downloads and builds the programs in `grader/interop/clients`, in cargo's target folder.
//!
//! A language is [skipped](skip) if its tools are missing or its packages cannot be downloaded.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;

use interop::skip::skip;

/// Prepares a program in this folder and returns its command. The error is the reason to skip the
/// language.
type Prepare = fn(&Path) -> Result<Command, String>;

const LANGUAGES: [(&str, Prepare); 3] = [("Go", go), ("Python", python), ("Java", java)];

/// Turns off Java's optimizing compiler. In runs this short, it uses more time than it saves.
const QUICK_JAVA: &str = "-XX:TieredStopAtLevel=1";

/// Returns the folder with the source of a program.
fn source(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("clients").join(name)
}

/// Runs a command to completion. The error contains the end of its output.
fn finish(command: &mut Command) -> Result<(), String> {
    let name = command.get_program().to_string_lossy().into_owned();
    let output = command.stdin(Stdio::null()).output();
    let output = output.map_err(|error| format!("{name} cannot be started: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let said = [output.stdout, output.stderr].concat();
    Err(format!("{name} failed ({}): {}", output.status, end(&said)))
}

/// Returns the last lines of an output. The clients may log a lot.
pub fn end(said: &[u8]) -> String {
    let said = String::from_utf8_lossy(said);
    let lines: Vec<&str> = said.lines().collect();
    lines[lines.len().saturating_sub(40)..].join("\n")
}

/// Returns a call of Go's tool in a program's module, with its downloads in this folder.
fn go_tool(folder: &Path, module: &str, args: &[&str]) -> Command {
    let mut go = Command::new("go");
    go.args(args)
        .current_dir(source(module))
        .env("GOPATH", folder.join("path"))
        .env("GOMODCACHE", folder.join("modules"))
        .env("GOCACHE", folder.join("cache"))
        // Without the first flag, `cargo clean` could not delete the modules.
        .env("GOFLAGS", "-modcacherw -buildvcs=false")
        // The compiler is faster if it collects garbage less often.
        .env("GOGC", "300")
        // An older Go is a reason to skip, not to download a compiler.
        .env("GOTOOLCHAIN", "local");
    go
}

/// The client has many dependencies. They compile faster without optimizations and without debug
/// information.
const QUICK_GO: &str = "-gcflags=all=-N -l -dwarf=false";

/// A version of the Go client.
#[derive(Clone, Copy)]
pub enum GoClient {
    /// The newest tagged release, which `clients/go-calls/go.mod` names.
    Tagged,
    /// The later commit in `clients/go/go.mod`.
    Later,
}

/// The flags that build `clients/go-calls` with [`GoClient::Later`].
pub const LATER_GO: [&str; 2] = ["-modfile=../go/go.mod", "-tags=later"];

/// Builds a module with these flags, as the program `name`.
fn build_go(folder: &Path, module: &str, flags: &[&str], name: &str) -> Result<Command, String> {
    let program = folder.join(name).with_extension(std::env::consts::EXE_EXTENSION);
    finish(&mut go_tool(folder, module, &["mod", "download"]))?;
    finish(go_tool(folder, module, &["build", QUICK_GO]).args(flags).arg("-o").arg(&program))
        .unwrap_or_else(|error| panic!("the Go program {name} does not build: {error}"));
    Ok(Command::new(program))
}

fn go(folder: &Path) -> Result<Command, String> {
    build_go(folder, "go", &[], "clients")
}

/// Returns the command of the Go program that makes single calls, or `None` if the language is
/// skipped.
pub fn go_calls(client: GoClient) -> Option<Command> {
    prepare_one("Go", |folder| match client {
        GoClient::Tagged => build_go(folder, "go-calls", &[], "tagged-calls"),
        GoClient::Later => {
            go(folder).and_then(|_| build_go(folder, "go-calls", &LATER_GO, "calls"))
        }
    })
}

/// Returns the command of the Go program, or `None` if the language is skipped.
pub fn go_program() -> Option<Command> {
    prepare_one("Go", go)
}

/// Returns the command of the Java program, or `None` if the language is skipped.
pub fn java_program() -> Option<Command> {
    prepare_one("Java", java)
}

/// Returns the command of the Python program, or `None` if the language is skipped.
pub fn python_program() -> Option<Command> {
    prepare_one("Python", python)
}

/// Builds the Go program, runs Go's tool in a module, and returns its output. Returns `None` if the
/// language is skipped.
pub fn go_says(module: &str, args: &[&str]) -> Option<String> {
    let folder = prepare_one("Go", |folder| go(folder).map(|_| folder.to_owned()))?;
    let output = go_tool(&folder, module, &[&args[..1], &[QUICK_GO], &args[1..]].concat()).output();
    let output = output.expect("it has just built the program");
    assert!(output.status.success(), "go {args:?} failed: {}", end(&output.stderr));
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Installs the Python clients in a virtual environment, and returns its interpreter.
fn environment(folder: &Path) -> Result<PathBuf, String> {
    let python = std::env::var("PYTHON").unwrap_or_else(|_| "python3".into());
    finish(Command::new(python).args(["-m", "venv"]).arg(folder))?;
    let python = folder.join(if cfg!(windows) { "Scripts/python.exe" } else { "bin/python" });
    let mut pip = Command::new(&python);
    pip.args(["-m", "pip", "install", "--no-cache-dir", "--only-binary", ":all:", "-r"]);
    finish(pip.arg(source("python").join("requirements.txt")))?;
    Ok(python)
}

/// Returns a Python that has the official clients, or `None` if the language is skipped.
pub fn python_interpreter() -> Option<PathBuf> {
    prepare_one("Python", environment)
}

fn python(folder: &Path) -> Result<Command, String> {
    let mut program = Command::new(environment(folder)?);
    program.arg(source("python").join("clients.py"));
    Ok(program)
}

fn java(folder: &Path) -> Result<Command, String> {
    let (jars, classes) = (folder.join("jars"), folder.join("classes"));
    let mut maven = Command::new("mvn");
    let options = std::env::var("MAVEN_OPTS").unwrap_or_default();
    maven
        .env("MAVEN_OPTS", format!("{QUICK_JAVA} {options}"))
        .args(["--batch-mode", "--quiet", "--file"])
        .arg(source("java").join("pom.xml"))
        .arg(format!("-Dmaven.repo.local={}", folder.join("repository").display()))
        .arg(format!("-DoutputDirectory={}", jars.display()))
        .arg("org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies");
    finish(&mut maven)?;
    finish(Command::new("javac").arg("-version"))?;
    let path = std::env::join_paths([jars.join("*"), classes.clone()]);
    let path = path.map_err(|error| format!("the target folder has an unusual name: {error}"))?;
    let mut compiler = Command::new("javac");
    compiler.arg(format!("-J{QUICK_JAVA}")).arg("--release=25");
    compiler.arg("-cp").arg(&path).arg("-d").arg(classes).arg(source("java").join("Clients.java"));
    finish(&mut compiler)
        .unwrap_or_else(|error| panic!("the Java program does not compile: {error}"));
    let mut program = Command::new("java");
    program
        .arg(QUICK_JAVA)
        .arg("-Dorg.slf4j.simpleLogger.defaultLogLevel=warn")
        .arg("-cp")
        .arg(path)
        .arg("Clients");
    Ok(program)
}

/// Prepares a language in its folder. Returns `None` if it is skipped.
fn prepare_one<T>(name: &str, prepare: impl FnOnce(&Path) -> Result<T, String>) -> Option<T> {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("official-clients").join(name);
    fs::create_dir_all(&folder).expect("the target folder can be written");
    // Several tests use one language.
    let lock = File::create(folder.with_extension("lock")).expect("the folder was just made");
    lock.lock().expect("a file of ours can be locked");
    prepare(&folder).map_err(|why| skip(&format!("the official {name} client: {why}"))).ok()
}

/// Prepares the programs of all languages at the same time, and leaves out the skipped ones.
pub fn prepare() -> Vec<(&'static str, Command)> {
    thread::scope(|scope| {
        let threads = LANGUAGES
            .map(|(name, prepare)| scope.spawn(move || Some((name, prepare_one(name, prepare)?))));
        threads.into_iter().filter_map(|thread| thread.join().expect("it can be built")).collect()
    })
}
