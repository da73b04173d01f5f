//! Starts one process that has a PD and its stores: `standalone` or `tinykv playground`.

use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicU32, Ordering};

use tempfile::TempDir;

use crate::binary;
use crate::process::{Process, Signal};

/// Adds an address to the arguments if they have none. Each server gets its own IP address.
/// Otherwise the system could give it the port of a server that was just killed, and the clients of
/// that server would connect to it. [`crate::group`] uses no addresses in 127.0.
fn on_own_address(args: &[&str]) -> Vec<String> {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    let host = 2 + TAKEN.fetch_add(1, Ordering::Relaxed) % 250;
    let own = format!("127.0.{}.{host}:0", std::process::id() & 0xff);
    let mut args: Vec<String> = args.iter().map(|&arg| arg.to_owned()).collect();
    for flag in ["--addr", "--pd-addr"] {
        if !args.iter().any(|arg| arg == flag) {
            args.extend([flag.to_owned(), own.clone()]);
        }
    }
    args
}

/// A server in a separate process, with its own address.
pub struct Server {
    process: Process,
    /// The store's address. It is empty if the process runs several stores.
    pub addr: String,
    /// PD's address.
    pub pd_addr: String,
}

impl Server {
    /// Starts a server that keeps its data in memory.
    pub fn in_memory() -> Server {
        ready(Self::start(&[]))
    }

    /// Starts a server with a data directory.
    pub fn on(data: &TempDir) -> Server {
        ready(Self::start(&storage(Some(data))))
    }

    /// Starts a server with these arguments.
    ///
    /// # Errors
    /// The server has ended instead. The error has its exit status and its standard error.
    pub fn start(args: &[&str]) -> Result<Server, (ExitStatus, String)> {
        Self::run(binary::build("standalone"), args)
    }

    /// Starts a `tinykv playground` with one store, in memory or with a data directory.
    pub fn playground(data: Option<&TempDir>) -> Server {
        Self::tinykv(&["--stores", "1"], data)
    }

    /// Starts a `tinykv playground` with a scheduler and three stores, in memory.
    pub fn cluster() -> Server {
        Self::tinykv(&["--status-addr", "127.0.0.1:0"], None)
    }

    /// Starts a `tinykv playground` with a scheduler and three stores, with a data directory.
    pub fn cluster_on(data: &TempDir) -> Server {
        Self::cluster_with(&[], data)
    }

    /// Works like [`Server::cluster_on`], with more flags.
    pub fn cluster_with(flags: &[&str], data: &TempDir) -> Server {
        Self::tinykv(&[&["--status-addr", "127.0.0.1:0"], flags].concat(), Some(data))
    }

    fn tinykv(flags: &[&str], data: Option<&TempDir>) -> Server {
        Self::playground_of(binary::build_of("txn", "tinykv"), &[flags, &storage(data)].concat())
    }

    /// Starts the playground of this build of `tinykv`, with these flags.
    pub fn playground_of(program: PathBuf, flags: &[&str]) -> Server {
        ready(Self::run(program, &[&["playground"], flags].concat()))
    }

    fn run(program: PathBuf, args: &[&str]) -> Result<Server, (ExitStatus, String)> {
        let (mut process, mut command) = (Process::default(), Command::new(program));
        if !process.try_start(command.args(on_own_address(args)).args(["--log", "warn"])) {
            return Err((process.wait(), process.said()));
        }
        let field = |name| process.field(name).unwrap_or_default().to_owned();
        Ok(Server { addr: field("addr"), pd_addr: field("pd-addr"), process })
    }

    /// Returns the server's process, for its log and its use of memory.
    pub fn process(&self) -> &Process {
        &self.process
    }

    /// Returns the server's process, for its further output and its end.
    pub fn process_mut(&mut self) -> &mut Process {
        &mut self.process
    }

    /// Kills the server with SIGKILL: no handler runs, nothing is flushed.
    pub fn kill(mut self) {
        self.process.kill();
    }

    /// Ends the server with SIGTERM, as a service manager does, and returns its exit status.
    pub fn terminate(mut self) -> ExitStatus {
        self.process.signal(Signal::TERM);
        self.process.wait()
    }
}

/// Returns the flags that choose a data directory, or memory.
fn storage(data: Option<&TempDir>) -> Vec<&str> {
    match data {
        Some(data) => vec!["--data", data.path().to_str().expect("paths of tests are text")],
        None => vec!["--memory"],
    }
}

fn ready(started: Result<Server, (ExitStatus, String)>) -> Server {
    started.unwrap_or_else(|(_, said)| panic!("the server did not start: {said}"))
}
