//! Starts a group of `raftkv` members, each as a separate process.
//!
//! Members must know each other's addresses before any of them listens, and must keep them when
//! they restart. Ports that the system chooses do not work: while a member is down, any outgoing
//! connection could take its port. But all addresses in `127.0.0.0/8` belong to this machine. So
//! each group has its own addresses there, with a fixed port.

use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicU32, Ordering};

use tempfile::TempDir;

use crate::binary;
use crate::process::Process;

const PORT: u16 = 20160;

/// The members of a group, with their data.
pub struct Group {
    /// The members come before `dir`, so that they end before their data is deleted.
    members: Vec<Process>,
    dir: TempDir,
    addresses: Vec<String>,
    flags: Vec<String>,
}

/// Returns `size` addresses that no other group uses, neither in this process nor in another one.
pub fn addresses(size: usize, port: u16) -> Vec<String> {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    let (process, group) = (std::process::id(), TAKEN.fetch_add(1, Ordering::Relaxed) % 31);
    let (high, low) = (1 + (process >> 8) % 254, process & 0xff);
    (1..=u32::try_from(size).expect("a few"))
        .map(|member| format!("127.{high}.{low}.{}:{port}", group * 8 + member))
        .collect()
}

impl Group {
    /// Starts `size` members (at most 7) with empty data directories. `flags` are passed to each
    /// member, in addition to its id and the addresses. The group serves as soon as it has elected
    /// a leader.
    pub fn start(size: usize, flags: &[&str]) -> Group {
        let dir = TempDir::new().expect("a temporary directory can be created");
        let member = |id| Process::with_log(dir.path().join(format!("member-{id}.log")));
        let members = (1..=size).map(member).collect();
        let flags = flags.iter().map(|&flag| flag.to_owned()).collect();
        let mut group = Group { members, dir, addresses: addresses(size, PORT), flags };
        for member in 0..size {
            group.revive(member);
        }
        group
    }

    /// Returns the addresses for clients. Each member has one, for its store and its PD.
    pub fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// Returns a member's data directory.
    pub fn disk(&self, member: usize) -> PathBuf {
        self.dir.path().join(format!("member-{}", member + 1))
    }

    /// Returns the memory that a running member uses, in bytes. Returns `None` if the member is
    /// down or the operating system does not report it.
    pub fn resident(&self, member: usize) -> Option<u64> {
        self.members[member].resident()
    }

    /// Kills a member with SIGKILL: no handler runs, nothing is flushed.
    pub fn kill(&mut self, member: usize) {
        self.members[member].kill();
    }

    /// Restarts a member that is down, with its old data. Returns when the member listens or has
    /// ended; for the second case, see [`Group::ended`].
    pub fn revive(&mut self, member: usize) {
        let peers: Vec<String> =
            self.addresses.iter().zip(1..).map(|(address, id)| format!("{id}={address}")).collect();
        let mut command = Command::new(binary::build("raftkv"));
        command.args(["--id", &(member + 1).to_string(), "--peers", &peers.join(",")]);
        command.arg("--data").arg(self.disk(member)).args(&self.flags);
        self.members[member].try_start(&mut command);
    }

    /// Waits until a member ends by itself.
    pub fn ended(&mut self, member: usize) -> ExitStatus {
        self.members[member].wait()
    }

    /// Returns everything that a member has written to standard error, including earlier runs.
    pub fn said(&self, member: usize) -> String {
        self.members[member].said()
    }
}
