//! The last step before the untrusted program starts. This program runs inside the sandbox, gives
//! up its remaining privileges, and then replaces itself with the untrusted program.
//!
//! Some limits apply to a *user*, such as the number of processes. They take effect only after the
//! change to that user, so this step must run inside, after the namespaces are set up. Every
//! setting here only removes rights, and the untrusted program cannot undo any of them.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

use clap::{Args, FromArgMatches};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The name of the hidden command.
pub const COMMAND: &str = "__inside";

/// The restrictions for the untrusted program.
#[derive(Debug, Clone, Args)]
pub struct Inside {
    /// The user to change to.
    #[arg(long)]
    uid: Option<u32>,
    /// The maximum number of processes and threads of this user.
    #[arg(long)]
    processes: Option<u64>,
    /// The maximum size of a file, in MiB.
    #[arg(long)]
    file_mib: Option<u64>,
    /// The address space, in MiB.
    #[arg(long)]
    memory_mib: Option<u64>,
    /// The processor time, in seconds.
    #[arg(long)]
    cpu_seconds: Option<u64>,
    /// The untrusted program and its arguments.
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

/// Runs this step if the command line asks for it. It runs thousands of times for each submission,
/// and describing the whole command line to the parser would take longer than the step itself.
pub fn run_if_asked() -> Option<ExitCode> {
    std::env::args_os().nth(1).filter(|word| word == COMMAND)?;
    let parser = Inside::augment_args(clap::Command::new(COMMAND));
    let matches = parser.try_get_matches_from(std::env::args_os().skip(1)).ok()?;
    Inside::from_arg_matches(&matches).ok().map(Inside::exec)
}

impl Inside {
    /// Applies the restrictions and replaces this process with the program. Returns only if that
    /// fails.
    pub(crate) fn exec(self) -> ExitCode {
        let Some((program, arguments)) = self.command.split_first() else {
            return ExitCode::from(3);
        };
        let mut command = Command::new(program);
        command.args(arguments);
        if let Some(uid) = self.uid
            && let Err(e) = change_user(uid, &mut command)
        {
            eprintln!("{COMMAND}: the user cannot be changed to {uid}: {e}");
            return ExitCode::from(3);
        }
        for (resource, limit) in [
            (Resource::Core, Some(0)),
            (Resource::Nproc, self.processes),
            (Resource::Fsize, self.file_mib.map(|mib| mib << 20)),
            (Resource::As, self.memory_mib.map(|mib| mib << 20)),
            (Resource::Cpu, self.cpu_seconds),
            (Resource::Nofile, Some(512)),
        ] {
            let Some(limit) = limit else { continue };
            // Never raise a limit above the current one.
            let limit = getrlimit(resource).maximum.map_or(limit, |max| limit.min(max));
            if let Err(e) =
                setrlimit(resource, Rlimit { current: Some(limit), maximum: Some(limit) })
            {
                eprintln!("{COMMAND}: a limit cannot be set: {e}");
                return ExitCode::from(3);
            }
        }
        let e = command.exec();
        eprintln!("{COMMAND}: {} cannot be run: {e}", program.display());
        ExitCode::from(3)
    }
}

/// Changes the user of this thread, which is the only one.
///
/// This must precede the limit on processes. Linux refuses the next `exec` if the new user was over
/// the limit at the change, and it counts that user's processes in all containers of the host.
#[cfg(target_os = "linux")]
fn change_user(id: u32, _: &mut Command) -> std::io::Result<()> {
    use rustix::thread::{Gid, Uid, set_thread_gid, set_thread_groups, set_thread_uid};
    match set_thread_groups(&[]) {
        // A user namespace may forbid this call. The standard library accepts that, too.
        Ok(()) | Err(rustix::io::Errno::PERM) => {}
        Err(e) => return Err(e.into()),
    }
    set_thread_gid(Gid::from_raw(id))?;
    Ok(set_thread_uid(Uid::from_raw(id))?)
}

#[cfg(not(target_os = "linux"))]
fn change_user(id: u32, command: &mut Command) -> std::io::Result<()> {
    // The standard library drops the supplementary groups as well.
    command.gid(id).uid(id);
    Ok(())
}
