//! Runs the official clients of other languages against a cluster, all at the same time, while
//! each store in turn is killed and restarted.
//!
//! `grader/interop/clients/` has one program per language. Each program writes for longer than its
//! client's own timers, which are up to 100 seconds long, and checks every acknowledged value. So
//! this test takes two minutes, and up to two more when it runs for the first time: it downloads
//! the clients, and compiles the Go client.
//!
//! A language is skipped if its tools are missing or its packages cannot be downloaded. The test
//! then prints a line that begins with `SKIPPED`, even without `--nocapture`. All downloads and
//! programs are in cargo's target folder.
//!
//! `.ci/run` runs the test in a step of its own. `OFFICIAL_CLIENTS_SECONDS=20` makes it shorter:
//!
//! ```text
//! cargo test -p interop --test main -- official_clients --ignored --nocapture
//! ```

use std::ffi::OsStr;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use tempfile::NamedTempFile;
use tokio::time::{sleep, timeout};

use crate::txn_cluster::cluster::{Cluster, STORES};

/// The key prefixes of the programs. Python has two clients.
const PREFIXES: [&str; 4] = ["go", "py", "pp", "ja"];

/// The time limit for changes that the cluster makes by itself.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The time that a program may need in addition to the time for which it writes. Clients repeat a
/// call for up to 30 seconds.
const GRACE: Duration = Duration::from_secs(45);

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
fn end(said: &[u8]) -> String {
    let said = String::from_utf8_lossy(said);
    let lines: Vec<&str> = said.lines().collect();
    lines[lines.len().saturating_sub(40)..].join("\n")
}

fn go(folder: &Path) -> Result<Command, String> {
    let program = folder.join("clients").with_extension(std::env::consts::EXE_EXTENSION);
    let go = |args: &[&OsStr]| {
        let mut go = Command::new("go");
        go.args(args)
            .current_dir(source("go"))
            .env("GOPATH", folder.join("path"))
            .env("GOMODCACHE", folder.join("modules"))
            .env("GOCACHE", folder.join("cache"))
            // Without the first flag, `cargo clean` could not delete the modules.
            .env("GOFLAGS", "-modcacherw -buildvcs=false")
            // The compiler is faster if it collects garbage less often.
            .env("GOGC", "300")
            // An older Go is a reason to skip, not to download a compiler.
            .env("GOTOOLCHAIN", "local");
        finish(&mut go)
    };
    go(&["mod".as_ref(), "download".as_ref()])?;
    // The client has many dependencies. They compile faster without optimizations and without
    // debug information.
    let flags = OsStr::new("-gcflags=all=-N -l -dwarf=false");
    go(&["build".as_ref(), flags, "-o".as_ref(), program.as_ref(), ".".as_ref()])
        .unwrap_or_else(|error| panic!("the Go program does not build: {error}"));
    Ok(Command::new(program))
}

fn python(folder: &Path) -> Result<Command, String> {
    let python = std::env::var("PYTHON").unwrap_or_else(|_| "python3".into());
    finish(Command::new(python).args(["-m", "venv"]).arg(folder))?;
    let python = folder.join(if cfg!(windows) { "Scripts/python.exe" } else { "bin/python" });
    let mut pip = Command::new(&python);
    pip.args(["-m", "pip", "install", "--no-cache-dir", "--only-binary", ":all:", "-r"]);
    finish(pip.arg(source("python").join("requirements.txt")))?;
    let mut program = Command::new(python);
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
        .arg("org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies");
    finish(&mut maven)?;
    finish(Command::new("javac").arg("-version"))?;
    let path = std::env::join_paths([jars.join("*"), classes.clone()]);
    let path = path.map_err(|error| format!("the target folder has an unusual name: {error}"))?;
    let mut compiler = Command::new("javac");
    compiler.arg(format!("-J{QUICK_JAVA}"));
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

/// Prepares all programs at the same time, and says which languages are skipped.
fn prepare() -> Vec<(&'static str, Command)> {
    let prepared = thread::scope(|scope| {
        let threads = LANGUAGES.map(|(name, prepare)| {
            let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("official-clients").join(name);
            fs::create_dir_all(&folder).expect("the target folder can be written");
            (name, scope.spawn(move || prepare(&folder)))
        });
        threads.map(|(name, thread)| (name, thread.join().expect("the program can be built")))
    });
    let mut commands = Vec::new();
    for (name, command) in prepared {
        match command {
            Ok(command) => commands.push((name, command)),
            // The test runner hides the output of `eprintln!` when a test passes.
            Err(reason) => {
                let _ = writeln!(io::stderr(), "SKIPPED: the official {name} client: {reason}");
            }
        }
    }
    commands
}

/// A running program.
struct Program {
    name: &'static str,
    child: Child,
    said: NamedTempFile,
}

impl Program {
    fn start(name: &'static str, mut command: Command, seconds: u64, pd: &str) -> Program {
        let said = NamedTempFile::new().expect("the log file can be created");
        let output = said.reopen().expect("the log was just made");
        let child = command
            .args(["--seconds", &seconds.to_string(), pd])
            .stdin(Stdio::null())
            .stdout(output.try_clone().expect("the log is open"))
            .stderr(output)
            .spawn()
            .expect("the program was just built");
        Program { name, child, said }
    }

    /// Waits until the program ends. Returns `None` if it is still running at the deadline.
    async fn ended(&mut self, deadline: Instant) -> Option<ExitStatus> {
        loop {
            let ended = self.child.try_wait().expect("it is our child");
            if ended.is_some() || Instant::now() > deadline {
                return ended;
            }
            sleep(Duration::from_millis(100)).await;
        }
    }

    fn said(&self) -> String {
        end(&fs::read(self.said.path()).expect("the log can be read"))
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // The program may have ended by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn seconds() -> u64 {
    let wanted = std::env::var("OFFICIAL_CLIENTS_SECONDS").ok();
    wanted.map_or(110, |text| text.parse().expect("a number of seconds"))
}

/// Returns whether two keys are in different regions, or `None` if PD does not answer.
async fn are_apart(cluster: &Cluster, one: &str, other: &str) -> Option<bool> {
    let one = cluster.region(one).await?.region?;
    let other = cluster.region(other).await?.region?;
    Some(one.id != other.id)
}

/// Splits between the keys of a program, so that its scans and transactions need several regions.
async fn split(cluster: &Cluster, range: &str) {
    let (first, middle) = (format!("{range}/0"), format!("{range}/5"));
    let splitting = async {
        while are_apart(cluster, &first, &middle).await != Some(true) {
            cluster.split(&middle).await;
            sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(TIMEOUT, splitting).await.unwrap_or_else(|_| panic!("no region begins at {middle}"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes and downloads the clients; .ci/run has a step for it"]
async fn official_clients_work_through_a_rolling_restart() {
    let commands = prepare();
    if commands.is_empty() {
        return;
    }
    let mut cluster = Cluster::start().await;
    for prefix in PREFIXES {
        split(&cluster, &format!("{prefix}/raw")).await;
        split(&cluster, &format!("{prefix}/txn")).await;
    }

    let (began, seconds) = (Instant::now(), seconds());
    let start = |(name, command)| Program::start(name, command, seconds, cluster.pd_addr());
    let mut programs: Vec<Program> = commands.into_iter().map(start).collect();
    // The cluster is healthy during the first and the last part of the programs' run.
    let tenth = Duration::from_secs(seconds) / 10;
    sleep(2 * tenth).await;
    for store in 1..=STORES {
        cluster.kill(store);
        sleep(tenth / 2).await;
        cluster.revive(store);
        sleep(tenth * 3 / 2).await;
    }

    let deadline = began + Duration::from_secs(seconds) + GRACE;
    let mut failures = Vec::new();
    for program in &mut programs {
        let status = program.ended(deadline).await;
        let (name, said) = (program.name, program.said());
        match status {
            Some(status) if status.success() => println!("{name}: {said}"),
            Some(status) => failures.push(format!("{name} ended with {status}:\n{said}")),
            None => failures.push(format!("{name} did not end {GRACE:?} after its time:\n{said}")),
        }
    }
    assert!(failures.is_empty(), "each store was killed once.\n{}", failures.join("\n"));
}
