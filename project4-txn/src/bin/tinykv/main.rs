//! `tinykv`: the complete server, and the tools to inspect, control and measure it.

mod bench;
mod client;
mod ctl;
mod dashboard;
mod dying_client;
mod gc;
mod greeting;
mod http;
mod launcher;
mod playground;
mod process;
mod show;

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use multiraft::process::{AnyError, exit_code, log_to_stderr};
use multiraft::raftstore::server as store;
use multiraft::scheduler::server as scheduler;
use raftkv::server::{Allocator, block_on};

/// A transactional key-value database that official TiKV clients can use.
#[derive(Parser)]
#[command(name = "tinykv", version)]
struct Cli {
    /// The command to run [default: playground]
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand)]
enum Command {
    /// Run a whole cluster in this process, to try it out
    Playground(playground::Args),
    /// Run the scheduler of a cluster (PD, in TiKV's words)
    Scheduler {
        #[command(flatten)]
        flags: scheduler::Flags,
        #[command(flatten)]
        gc: gc::GcFlags,
    },
    /// Run a store of a cluster
    Store {
        #[command(flatten)]
        flags: store::Flags,
    },
    /// Rebuild a lost scheduler directory from the directories of stores
    RecoverScheduler {
        /// The scheduler's new data directory
        #[arg(long, value_name = "DIR")]
        data: PathBuf,
        /// The data directories of one or more stores, which may be running
        #[arg(long, value_name = "DIR", required = true, num_args = 1..)]
        from: Vec<PathBuf>,
    },
    /// Inspect and change a running cluster
    Ctl(ctl::Args),
    /// Measure a running cluster
    Bench(bench::Args),
    /// Leave a transaction unfinished, for `cargo grade try`
    #[command(hide = true)]
    DyingClient(dying_client::Args),
}

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

fn main() -> ExitCode {
    let command = Cli::parse().command;
    #[cfg(unix)]
    allow_more_files();
    let playground = || Command::Playground(playground::Args::usual());
    match run(command.unwrap_or_else(playground)) {
        // The reader has closed the pipe, as in `tinykv ctl scan | head -1`.
        Err(error) if is_hung_up(&error) => ExitCode::SUCCESS,
        Err(error) if error.is::<ctl::Degraded>() => {
            let _ = writeln!(io::stderr(), "{error}");
            ExitCode::from(ctl::Degraded::EXIT_CODE)
        }
        result => exit_code(result),
    }
}

fn run(command: Command) -> Result<(), AnyError> {
    let runtime = || tokio::runtime::Builder::new_multi_thread().enable_all().build();
    match command {
        Command::Playground(args) => {
            log_to_stderr(&args.log)?;
            playground::run(&args, runtime()?)
        }
        Command::Scheduler { flags, gc } => {
            let settings = scheduler::Settings::read(flags)?;
            let collector = gc::Collector::new(&gc, &settings.gc)?;
            log_to_stderr(&settings.log)?;
            // On two cores, a second worker would be woken for each timestamp and find no work.
            raftkv::server::runtime()?.block_on(process::scheduler(&settings, collector))
        }
        Command::Store { flags } => {
            let settings = store::Settings::read(flags)?;
            log_to_stderr(&settings.log)?;
            block_on(process::store(&settings))?
        }
        Command::RecoverScheduler { data, from } => process::recover_scheduler(&data, &from),
        Command::Ctl(args) => runtime()?.block_on(ctl::run(args)),
        // Like a store, the bench passes many small messages between tasks.
        Command::Bench(args) => block_on(bench::command(args))?,
        Command::DyingClient(args) => runtime()?.block_on(dying_client::run(args)),
    }
}

/// Raises the soft limit of open files, which is only 256 on macOS.
#[cfg(unix)]
fn allow_more_files() {
    use rustix::process::{Resource, getrlimit, setrlimit};
    let mut limit = getrlimit(Resource::Nofile);
    // macOS reports no hard limit, but may refuse more than this.
    limit.current = limit.current.map(|current| current.max(limit.maximum.unwrap_or(10_240)));
    // A server that runs out of descriptors says so.
    let _ = setrlimit(Resource::Nofile, limit);
}

fn is_hung_up(error: &AnyError) -> bool {
    let io = error.downcast_ref::<io::Error>();
    io.is_some_and(|error| error.kind() == io::ErrorKind::BrokenPipe)
}
