//! Runs the real binaries as child processes.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use interop::binary;
use tempfile::{NamedTempFile, TempDir};

/// Adds an address to the arguments if they have none. Each server gets its own IP address.
/// Otherwise the system could give it the port of a server that was just killed, and the clients of
/// that server would connect to it. [`interop::group`] uses no addresses in 127.0.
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
    child: Child,
    said: NamedTempFile,
    /// The store's address.
    pub addr: String,
    /// PD's address.
    pub pd_addr: String,
}

impl Server {
    /// Starts a server that keeps its data in memory.
    pub fn in_memory() -> Server {
        Self::start(&[]).unwrap_or_else(|(_, said)| panic!("the server did not start: {said}"))
    }

    /// Starts a server with a data directory.
    pub fn on(data: &TempDir) -> Server {
        let data = data.path().to_str().expect("paths of tests are text");
        Self::start(&["--data", data])
            .unwrap_or_else(|(_, said)| panic!("the server did not start: {said}"))
    }

    /// Starts a server with these arguments. If it ends instead, returns its exit status and what
    /// it wrote to standard error.
    pub fn start(args: &[&str]) -> Result<Server, (ExitStatus, String)> {
        Self::run(binary::build("standalone"), args)
    }

    /// Starts a `tinykv playground` with one store, in memory or with a data directory.
    pub fn playground(data: Option<&TempDir>) -> Server {
        let mut args = vec!["playground", "--stores", "1"];
        match data {
            Some(data) => {
                args.extend(["--data", data.path().to_str().expect("paths of tests are text")]);
            }
            None => args.push("--memory"),
        }
        Self::run(binary::build_of("txn", "tinykv"), &args)
            .unwrap_or_else(|(_, said)| panic!("the server did not start: {said}"))
    }

    /// Starts a `tinykv playground` with a scheduler and three stores, in memory.
    pub fn cluster() -> Server {
        let args = ["playground", "--memory", "--status-addr", "127.0.0.1:0"];
        Self::run(binary::build_of("txn", "tinykv"), &args)
            .unwrap_or_else(|(_, said)| panic!("the server did not start: {said}"))
    }

    /// Starts a `tinykv playground` with a scheduler and three stores, with a data directory.
    pub fn cluster_on(data: &TempDir) -> Server {
        let data = data.path().to_str().expect("paths of tests are text");
        let args = ["playground", "--data", data, "--status-addr", "127.0.0.1:0"];
        Self::run(binary::build_of("txn", "tinykv"), &args)
            .unwrap_or_else(|(_, said)| panic!("the server did not start: {said}"))
    }

    fn run(
        program: impl AsRef<std::ffi::OsStr>,
        args: &[&str],
    ) -> Result<Server, (ExitStatus, String)> {
        let said = NamedTempFile::new().expect("the log file can be created");
        let mut child = Command::new(program)
            .args(on_own_address(args))
            .args(["--log", "warn"])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(said.reopen().expect("the log was just made"))
            .spawn()
            .expect("the server starts");
        let mut banner = String::new();
        let stdout = child.stdout.take().expect("it is piped");
        BufReader::new(stdout).read_line(&mut banner).expect("the banner is text");
        let word = |name: &str| {
            let found = banner.split_whitespace().find_map(|word| word.strip_prefix(name));
            found.unwrap_or_default().to_owned()
        };
        let (addr, pd_addr) = (word("addr="), word("pd-addr="));
        let server = Server { child, said, addr, pd_addr };
        if banner.is_empty() { Err(server.end()) } else { Ok(server) }
    }

    /// Returns what the server has written to standard error so far.
    pub fn said(&self) -> String {
        fs::read_to_string(self.said.path()).expect("the log is text")
    }

    /// Returns the memory that the server uses, in bytes, or `None` if the operating system does
    /// not report it.
    pub fn resident(&self) -> Option<u64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.child.id())).ok()?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
        let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
        Some(kib << 10)
    }

    /// Kills the server with SIGKILL: no handler runs, nothing is flushed.
    pub fn kill(mut self) {
        self.child.kill().expect("it runs");
        // Dropping `self` waits for the process.
    }

    /// Ends the server with SIGTERM, as a service manager does, and returns its exit status.
    pub fn terminate(self) -> ExitStatus {
        let pid = rustix::process::Pid::from_child(&self.child);
        rustix::process::kill_process(pid, rustix::process::Signal::TERM).expect("it runs");
        self.end().0
    }

    fn end(mut self) -> (ExitStatus, String) {
        let status = self.child.wait().expect("it is our child");
        (status, self.said())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // The server may have ended by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
        let said = self.said();
        if !std::thread::panicking() {
            assert!(!said.contains("panicked"), "the server panicked: {said}");
        }
    }
}
