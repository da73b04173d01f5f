//! The processes of one run: servers with their logs and data in a temporary folder, and clients.
//!
//! The servers run a student's code, so they may panic or hang at any time. Every wait has a time
//! limit, and looks for a panic while it waits. The processes end when the [`Rig`] is dropped or
//! the grader ends. A folder that remains after ctrl-c or a failure is removed by the next run.

use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail};

use crate::grading::cargo_build::Built;
use crate::grading::process::{self, ProcessTree};
use crate::grading::report::paint::Paint;
use crate::model::workspace::Workspace;

/// The time limit for each step. The reference needs a few seconds.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

/// The pause between two attempts.
const PAUSE: Duration = Duration::from_millis(100);

/// The file that a run keeps locked, so that other runs leave its folder alone.
const LOCK: &str = "lock";

/// The number of lines of a log that a failure shows.
const SHOWN: usize = 6;

/// The servers of a run, and their folder.
pub(super) struct Rig {
    built: Built,
    servers: Vec<Server>,
    folder: PathBuf,
    /// `None` once the folder must stay.
    lock: Option<File>,
}

struct Server {
    name: String,
    command: Command,
    /// Both output streams of the current process.
    log: PathBuf,
    /// `None` after a kill.
    process: Option<ProcessTree>,
}

impl Rig {
    /// Creates an empty folder for the run.
    pub(super) fn new(workspace: &Workspace, built: Built) -> Result<Rig> {
        let all = workspace.scratch().join("try");
        for old in fs::read_dir(&all).into_iter().flatten().flatten() {
            if File::open(old.path().join(LOCK)).is_ok_and(|lock| lock.try_lock().is_ok()) {
                // A folder that cannot be removed only takes space.
                let _ = fs::remove_dir_all(old.path());
            }
        }
        let folder = all.join(std::process::id().to_string());
        let lock = fs::create_dir_all(&folder)
            .and_then(|()| File::create(folder.join(LOCK)))
            .and_then(|lock| lock.lock().map(|()| lock))
            .with_context(|| format!("cannot make {}", folder.display()))?;
        Ok(Rig { built, servers: Vec::new(), folder, lock: Some(lock) })
    }

    /// Returns the path of a program, if it was built.
    pub(super) fn program(&self, name: &str) -> Option<&Path> {
        self.built.program(name)
    }

    /// Creates a command from the name of a program and its arguments.
    fn command(&self, words: &[&str]) -> Result<Command> {
        let program = self.program(words[0]).with_context(|| format!("{} is missing", words[0]))?;
        let mut command = Command::new(program);
        command.args(&words[1..]).env("NO_COLOR", "1").env_remove("RUST_BACKTRACE");
        Ok(command)
    }

    /// Starts a server with a data directory of its own. Returns its number when it is ready.
    pub(super) fn start(&mut self, name: &str, words: &[&str]) -> Result<usize> {
        let data = self.folder.join(name.replace(' ', "-"));
        let mut command = self.command(words)?;
        command.arg("--data").arg(&data).stdin(Stdio::null());
        let log = data.with_extension("log");
        self.servers.push(Server { name: name.into(), command, log, process: None });
        self.restart(self.servers.len() - 1)?;
        Ok(self.servers.len() - 1)
    }

    /// Starts a killed server on its old data, and waits until it is ready.
    pub(super) fn restart(&mut self, number: usize) -> Result<()> {
        let Server { name, command, log, process } = &mut self.servers[number];
        if log.exists() {
            fs::copy(&log, log.with_extension("killed.log")).context("cannot keep a log")?;
        }
        let output = File::create(&log).context("cannot write a log")?;
        command.stdout(output.try_clone()?).stderr(output);
        *process = Some(ProcessTree::spawn(command).with_context(|| format!("cannot run {name}"))?);
        let what = format!("{name} did not start");
        self.until(&what, |rig| rig.last_line(number, "ready ").map(drop))
    }

    /// Kills a server without warning, and returns the id of its process.
    pub(super) fn kill(&mut self, number: usize) -> Result<u32> {
        let mut process = self.servers[number].process.take().context("the server is down")?;
        process.kill().context("cannot kill a server")?;
        Ok(process.child.id())
    }

    /// Returns the name of a server.
    pub(super) fn name(&self, number: usize) -> &str {
        &self.servers[number].name
    }

    /// Changes the name in messages. A store of a cluster learns its id only when it starts.
    pub(super) fn rename(&mut self, number: usize, name: String) {
        self.servers[number].name = name;
    }

    /// Returns the last complete line with this mark in the log of a server.
    pub(super) fn last_line(&self, number: usize, mark: &str) -> Result<String> {
        let log = self.servers[number].said();
        let complete = log.rsplit_once('\n').map_or("", |(complete, _)| complete);
        let line = complete.lines().rfind(|line| line.contains(mark));
        line.map(str::to_owned).with_context(|| format!("it has not printed `{}`", mark.trim()))
    }

    /// Runs a client once, and returns its output.
    pub(super) fn call(&self, words: &[&str]) -> Result<String> {
        let done = process::run(self.command(words)?, TIMEOUT).context("cannot run a client")?;
        if !done.status.success() {
            bail!("{}", done.stderr.trim().trim_start_matches("error: "));
        }
        Ok(done.stdout.trim().to_owned())
    }

    /// Repeats an attempt until it succeeds. `failure` says what has not happened otherwise.
    pub(super) fn until<T>(
        &mut self,
        failure: &str,
        mut attempt: impl FnMut(&Rig) -> Result<T>,
    ) -> Result<T> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let result = attempt(self);
            self.check()?;
            match result {
                Ok(value) => return Ok(value),
                Err(why) if Instant::now() >= deadline => {
                    bail!("{failure} within {} seconds: {why:#}", TIMEOUT.as_secs());
                }
                Err(_) => thread::sleep(PAUSE),
            }
        }
    }

    /// Fails if a server has panicked, or has ended without being killed.
    pub(super) fn check(&mut self) -> Result<()> {
        for server in &mut self.servers {
            let Some(process) = &mut server.process else { continue };
            let ended = process.child.try_wait().context("cannot wait for a server")?;
            let log = server.said();
            let lines: Vec<&str> = log.lines().collect();
            let (what, from) = match (lines.iter().position(|l| l.contains("panicked at")), ended) {
                (Some(panic), _) => ("panicked".to_owned(), panic),
                (None, Some(status)) => {
                    (format!("ended ({status})"), lines.len().saturating_sub(SHOWN))
                }
                (None, None) => continue,
            };
            let shown = lines[from..].iter().take(SHOWN).copied().collect::<Vec<_>>();
            return Err(anyhow!("{} {what}:\n\n    {}", server.name, shown.join("\n    ")));
        }
        Ok(())
    }

    /// Lists the running servers with their processes and logs, and the folder.
    pub(super) fn describe(&self) -> String {
        let line = |server: &Server| {
            let (process, log) = (server.process.as_ref()?.child.id(), server.log.file_name()?);
            Some(format!("  {}: process {process}, {}\n", server.name, log.display()))
        };
        let servers: String = self.servers.iter().filter_map(line).collect();
        servers + &Paint::detect(true).line_with_path("  logs and data: ", &self.folder, "")
    }

    /// Keeps the folder after the run, and returns it.
    pub(super) fn keep_folder(&mut self) -> &Path {
        self.lock = None;
        &self.folder
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        // Windows cannot remove files that are open.
        self.servers.clear();
        if self.lock.take().is_some() {
            let _ = fs::remove_dir_all(&self.folder);
        }
    }
}

impl Server {
    fn said(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap_or_default()).into_owned()
    }
}

/// Returns different addresses of this machine, whose ports are free at the moment.
pub(super) fn free_addresses(count: usize) -> Result<Vec<String>> {
    let listeners: Result<Vec<_>, _> =
        (0..count).map(|_| TcpListener::bind("127.0.0.1:0")).collect();
    let listeners = listeners.context("cannot listen on 127.0.0.1")?;
    listeners.iter().map(|listener| Ok(listener.local_addr()?.to_string())).collect()
}

/// Returns the value of `name=value` in a line.
pub(super) fn field<'a>(line: &'a str, name: &str) -> Result<&'a str> {
    let found = line.split_whitespace().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    found.with_context(|| format!("`{name}` is missing in the line `{line}`"))
}
