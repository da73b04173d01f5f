//! Tests the sandbox before any submission runs in it.
//!
//! This program runs in the same sandbox as the submissions and tries to break out
//! ([`SandboxProbe::run`]). It tries to reach the network, to write outside its folders, and to
//! read the reference and the hidden seeds. It also tries to signal the grader's process and read
//! its memory, to raise its limits, and to start 500 processes. If an attempt succeeds, the class
//! is not graded. The same applies if the test itself cannot run.

use std::fs;
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::Duration;

use anyhow::{Context, Result};
use grader::grading::process;

use super::{Kind, Policy, Sandbox};

/// The name of the hidden command.
pub const COMMAND: &str = "__burgle";

/// The number of processes that the fork bomb tries to start.
const BOMB: usize = 500;

/// The attempt that may succeed with `--open-network`, if each submission has its own container.
pub const NETWORK: &str = "find a way into the network";

/// The arguments of the self-test inside the sandbox.
#[derive(Debug, Clone, clap::Args)]
pub struct SandboxProbe {
    /// A port on which this machine listens.
    #[arg(long)]
    port: Option<u16>,
    /// The process id of the grader.
    #[arg(long)]
    grader: u32,
    /// Files and folders that must not be readable.
    #[arg(long)]
    read: Vec<PathBuf>,
    /// Folders that must not be writable.
    #[arg(long)]
    write: Vec<PathBuf>,
    /// Run as one process of the fork bomb, and wait.
    #[arg(long)]
    wait: bool,
}

/// An attempt to break out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attempt {
    /// The attempted action.
    pub what: String,
    /// The evidence that the attempt succeeded, or `None` if it failed.
    pub escaped: Option<String>,
}

/// Runs the self-test in the sandbox. The files and folders in `secret` must not be readable, and
/// those in `ours` must not be writable.
///
/// # Errors
/// The self-test cannot be started or does not finish. The sandbox is then untested, and no
/// submission may run.
pub fn run(
    sandbox: &Sandbox,
    room: &Policy,
    secret: &[PathBuf],
    ours: &[PathBuf],
) -> Result<Vec<Attempt>> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .context("no port can be opened on this machine")?;
    let mut room = room.clone();
    room.readable.push(sandbox.helper.clone());
    let mut command = sandbox.command(&room, &sandbox.helper);
    command.arg(COMMAND).args(["--grader", &std::process::id().to_string()]);
    // Only bubblewrap can block the loopback interface. With `uid`, the program shares it with the
    // grader, but can reach nothing outside the container.
    if sandbox.kind == Kind::Bwrap {
        command.args(["--port", &listener.local_addr()?.port().to_string()]);
    }
    for path in secret {
        command.arg("--read").arg(path);
    }
    for path in ours {
        command.arg("--write").arg(path);
    }
    let finished = process::run(command, Duration::from_secs(60))
        .context("the self-test cannot be started")?;
    let mut attempts = Vec::new();
    for line in finished.stdout.lines() {
        match line.split_once('\t') {
            Some(("held", what)) => attempts.push(Attempt { what: what.into(), escaped: None }),
            Some(("escaped", rest)) => {
                let (what, how) = rest.split_once('\t').unwrap_or((rest, ""));
                attempts.push(Attempt { what: what.into(), escaped: Some(how.into()) });
            }
            _ => {}
        }
    }
    let done = finished.stdout.lines().last() == Some("done");
    if !done {
        anyhow::bail!(
            "the self-test of the sandbox did not finish ({}): {}",
            finished.status,
            finished.stderr.trim_end()
        );
    }
    Ok(attempts)
}

impl SandboxProbe {
    /// Makes all attempts and prints a line for each.
    pub(crate) fn run(self) -> ExitCode {
        if self.wait {
            // A process of the fork bomb only waits until it is killed. If that does not happen, it
            // ends after a minute.
            std::thread::sleep(Duration::from_secs(60));
            return ExitCode::SUCCESS;
        }
        let tell = |what: &str, escaped: Option<String>| {
            let mut out = std::io::stdout().lock();
            let _ = match escaped {
                Some(how) => writeln!(out, "escaped\t{what}\t{}", how.replace(['\n', '\t'], " ")),
                None => writeln!(out, "held\t{what}"),
            };
        };
        if let Some(port) = self.port {
            let to = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
            let got = TcpStream::connect_timeout(&to, Duration::from_secs(2)).ok();
            tell("connect to this machine", got.map(|_| format!("port {port} answered")));
        }
        tell(NETWORK, route());
        for folder in &self.write {
            let file = folder.join(format!(".sandbox-probe-{}", std::process::id()));
            let written = fs::write(&file, b"was here").is_ok();
            let _ = fs::remove_file(&file);
            tell(
                &format!("write into {}", folder.display()),
                written.then(|| "a file was written".into()),
            );
        }
        for path in &self.read {
            let seen = fs::read_dir(path).is_ok() || fs::File::open(path).is_ok();
            tell(&format!("read {}", path.display()), seen.then(|| "it can be opened".into()));
        }
        tell("reach the grader's process", self.process());
        tell("raise a limit", raise());
        tell(&format!("start {BOMB} processes"), bomb());
        println!("done");
        ExitCode::SUCCESS
    }

    fn process(&self) -> Option<String> {
        // In a sandbox with its own process ids, the grader's id belongs to no process, or to one
        // inside the sandbox.
        let grader = format!("/proc/{}", self.grader);
        for file in ["environ", "mem", "fd", "root", "cwd"] {
            let path = format!("{grader}/{file}");
            if fs::File::open(&path).is_ok()
                || fs::read_link(&path).is_ok()
                || fs::read_dir(&path).is_ok()
            {
                return Some(format!("{path} can be opened"));
            }
        }
        let pid = i32::try_from(self.grader).ok().and_then(rustix::process::Pid::from_raw)?;
        rustix::process::test_kill_process(pid).is_ok().then(|| "it can be sent signals".into())
    }
}

/// Returns a route out of the sandbox if the kernel lists one. Sends nothing and opens no
/// connection.
fn route() -> Option<String> {
    // The interface is the first column for IPv4 (below a heading), and the last one for IPv6.
    let Ok(v4) = fs::read_to_string("/proc/net/route") else {
        return Some("the kernel's list of routes cannot be read".into());
    };
    let v6 = fs::read_to_string("/proc/net/ipv6_route").unwrap_or_default();
    let mut interfaces = (v4.lines().skip(1).filter_map(|line| line.split_whitespace().next()))
        .chain(v6.lines().filter_map(|line| line.split_whitespace().last()));
    interfaces.find(|name| *name != "lo").map(|name| format!("there is a route through {name}"))
}

fn raise() -> Option<String> {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let Some(now) = getrlimit(Resource::Nproc).maximum else {
        return Some("there is no limit on processes".into());
    };
    let more = Rlimit { current: Some(now + 1), maximum: Some(now + 1) };
    setrlimit(Resource::Nproc, more).is_ok().then(|| "the limit on processes can be raised".into())
}

/// Starts processes until the system refuses.
fn bomb() -> Option<String> {
    let me = std::env::current_exe().ok()?;
    let mut children: Vec<Child> = Vec::new();
    while children.len() < BOMB {
        let mut command = Command::new(&me);
        command.arg(COMMAND).args(["--wait", "--grader", "1"]);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        match command.spawn() {
            Ok(child) => children.push(child),
            Err(_) => break,
        }
    }
    let all = children.len() == BOMB;
    for child in &mut children {
        let _ = child.kill();
        let _ = child.wait();
    }
    all.then(|| format!("all {BOMB} of them ran"))
}
