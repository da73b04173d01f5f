//! Runs a playground as a process, and runs commands against it.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use interop::binary;
use interop::process::Signal;
use interop::server::Server;
use interop::wait::block_until;

/// The time limit for changes that the cluster makes by itself.
pub const TIMEOUT: Duration = Duration::from_secs(90);

/// A playground with three stores.
pub struct Playground {
    program: PathBuf,
    pub server: Server,
    pub pd: String,
    pub status: String,
    /// The address of the first store's pages.
    pub store_pages: String,
}

impl Playground {
    /// Starts a playground in memory, on ports that the system chooses.
    pub fn start() -> Playground {
        Playground::start_with(&["--memory"])
    }

    /// Starts a playground with these flags.
    pub fn start_with(flags: &[&str]) -> Playground {
        Playground::start_program(binary::build_of("txn", "tinykv"), flags)
    }

    /// Starts the playground of this build of `tinykv`. The commands use that build, too.
    pub fn start_program(program: PathBuf, flags: &[&str]) -> Playground {
        let status = ["--status-addr", "127.0.0.1:0"];
        let status = if flags.contains(&status[0]) { &[][..] } else { &status };
        let mut server = Server::playground_of(program.clone(), &[flags, status].concat());
        let mut lines = std::iter::from_fn(|| server.process_mut().read_line());
        // Example: "store 1 at 127.0.0.1:20160:  http://127.0.0.1:20180/".
        let store = lines.find(|line| line.starts_with("store ")).expect("it names its stores");
        let pages = store.rsplit("http://").next().expect("a URL").trim_end_matches('/');
        let status = server.process().field("status-addr").expect("it prints it").to_owned();
        Playground {
            pd: server.pd_addr.clone(),
            status,
            store_pages: pages.into(),
            program,
            server,
        }
    }

    /// Returns this command of `tinykv`, for this playground.
    pub fn command(&self, command: &str) -> Command {
        let mut tinykv = Command::new(&self.program);
        tinykv.env("NO_COLOR", "1").args([command, "--pd", &self.pd]);
        tinykv
    }

    /// Runs `tinykv ctl` with these arguments.
    pub fn ctl(&self, words: &[&str]) -> Output {
        let mut ctl = self.command("ctl");
        ctl.args(["--status", &self.status]).args(words).output().expect("it runs")
    }

    /// Runs `tinykv ctl`, which must succeed, and returns its output.
    pub fn says(&self, words: &[&str]) -> String {
        let output = self.ctl(words);
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "ctl {words:?} failed: {error}");
        String::from_utf8(output.stdout).expect("it is text")
    }

    /// Repeats `tinykv ctl` until it succeeds, and returns its output.
    pub fn insist(&self, words: &[&str]) -> String {
        let mut said = String::new();
        block_until(&format!("a successful {words:?}"), || {
            let output = self.ctl(words);
            said = String::from_utf8_lossy(&output.stdout).into_owned();
            print!("{words:?}: {said}{}", String::from_utf8_lossy(&output.stderr));
            output.status.success()
        });
        said
    }

    /// Runs `tinykv ctl`, which must fail, and returns its error.
    pub fn complains(&self, words: &[&str]) -> String {
        let output = self.ctl(words);
        assert!(!output.status.success(), "ctl {words:?} succeeded: {output:?}");
        String::from_utf8(output.stderr).expect("it is text")
    }

    /// Runs `tinykv ctl` with a script on standard input.
    pub fn script(&self, lines: &str) -> Output {
        self.script_with(&[], lines)
    }

    /// Works like [`Playground::script`], with these options.
    pub fn script_with(&self, options: &[&str], lines: &str) -> Output {
        let mut ctl = self.command("ctl");
        ctl.args(options);
        ctl.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut running = ctl.spawn().expect("it starts");
        let mut stdin = running.stdin.take().expect("it is piped");
        // A command that ends early does not read the rest.
        let _ = stdin.write_all(lines.as_bytes());
        drop(stdin);
        running.wait_with_output().expect("it ends")
    }

    /// Runs `tinykv bench --json` with these arguments and returns the results.
    pub fn bench(&self, words: &[&str]) -> serde_json::Value {
        let output = self.command("bench").args(words).arg("--json").output().expect("it runs");
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "bench {words:?} failed: {error}");
        serde_json::from_slice(&output.stdout).expect("it is JSON")
    }

    /// Waits until the first region has three voters. With only two, a single failure would stop
    /// it.
    pub fn wait_for_copies(&self) {
        block_until("a region with three voters", || {
            let regions = self.says(&["region"]);
            let first = regions.lines().next().unwrap_or_default();
            first.matches(" on store ").count() == 3 && !first.contains(" learns")
        });
    }

    /// Sends a request to the status pages. Returns the first line of the response and its body.
    pub fn http(&self, head: &str) -> (String, String) {
        http(&self.status, head)
    }

    /// Sends ctrl-c, and returns whether the playground ended successfully.
    pub fn interrupt(mut self) -> bool {
        let (process, mut status) = (self.server.process_mut(), None);
        process.signal(Signal::INT);
        block_until("the end of the playground", || {
            status = process.try_wait();
            status.is_some()
        });
        status.is_some_and(|status| status.success())
    }
}

/// Sends a request with this head and an empty body. Returns the first line of the response and its
/// body.
pub fn http(addr: &str, head: &str) -> (String, String) {
    let mut stream = TcpStream::connect(addr).expect("a server listens there");
    stream.set_read_timeout(Some(TIMEOUT)).expect("a time that is not 0");
    let request = format!("{head}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
    stream.write_all(request.as_bytes()).expect("it is read");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("the answer is text");
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or((&answer, ""));
    (head.lines().next().unwrap_or_default().to_owned(), body.to_owned())
}

/// Returns the first of 25 free ports. They are below those that the system picks for port 0.
pub fn free_ports() -> u32 {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    let next = |_| 21_000 + (std::process::id() + TAKEN.fetch_add(1, Ordering::Relaxed)) % 400 * 25;
    let is_free = |port| TcpListener::bind(format!("127.0.0.1:{port}")).is_ok();
    (0..400).map(next).find(|&first| (first..first + 25).all(is_free)).expect("ports are free")
}

/// Returns the command `tinykv`.
pub fn tinykv() -> Command {
    let mut command = Command::new(binary::build_of("txn", "tinykv"));
    command.env("NO_COLOR", "1");
    command
}
