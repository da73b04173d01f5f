//! `tinykv playground`: a whole cluster in one process.

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use multiraft::raftstore::server::Links;
use multiraft::scheduler::server::GcTimes;
use standalone::server::Config;
use standalone::server::net::through_loopback;
use standalone::server::{Security, exit_on_panic, interrupted};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use tokio::time::timeout;
use txn::server::{Pages, Playground, PlaygroundConfig, start_solo};

use crate::ctl::{DEFAULT_PD, DEFAULT_STATUS};
use crate::dashboard::control::{Control, PlaygroundCommand};
use crate::gc::{Collector, GcFlags};
use crate::launcher::reword;
use crate::{AnyError, dashboard, greeting};

/// The longest wait for the copies of the data. A student's scheduler may never make them.
const COPIES_TIMEOUT: Duration = Duration::from_secs(15);

/// The options of the playground.
#[derive(clap::Args)]
pub struct Args {
    /// The number of stores; one or two keep only one copy, and a single store has no scheduler
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    stores: u16,

    /// The number of the scheduler's members: 1, 3 or 5
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = members)]
    schedulers: u16,

    /// Create a cluster that holds only raw keys: they split anywhere, and transactions are refused
    #[arg(long)]
    raw_only: bool,

    /// The address of PD; give this address to clients. Further members are ten ports apart
    #[arg(long, value_name = "HOST:PORT", default_value = DEFAULT_PD)]
    pd_addr: String,

    /// The address of the first store; the others use the next ports, and port 0 picks free ones
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:20160")]
    addr: String,

    /// The address of the scheduler's status pages and the dashboard
    #[arg(long, value_name = "HOST:PORT", default_value = DEFAULT_STATUS)]
    status_addr: String,

    /// The address of the first store's status pages; the others use the next ports
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:0")]
    store_status_addr: String,

    /// The data directory, created if missing
    #[arg(long, value_name = "DIR", default_value = "./tinykv-data")]
    data: PathBuf,

    /// Keep the data in a temporary directory, which is deleted at the end
    #[arg(long, conflicts_with = "data")]
    memory: bool,

    /// Memory for cached pages in each store, in MiB
    #[arg(long, value_name = "N", default_value_t = 64, value_parser = clap::value_parser!(u16).range(1..))]
    cache_mib: u16,

    #[command(flatten)]
    gc: GcFlags,

    /// The log output on standard error: error, warn, info, debug, trace, or a filter like
    /// `txn=debug`
    #[arg(long, value_name = "FILTER", default_value = "warn")]
    pub log: String,
}

fn members(text: &str) -> Result<u16, &'static str> {
    text.parse().ok().filter(|count| [1, 3, 5].contains(count)).ok_or("use 1, 3 or 5")
}

impl Args {
    /// Returns the default options, for `tinykv` without a command.
    pub fn usual() -> Args {
        #[derive(clap::Parser)]
        struct Usual {
            #[command(flatten)]
            args: Args,
        }
        <Usual as clap::Parser>::parse_from(["tinykv"]).args
    }
}

/// Runs a playground until it is interrupted.
pub fn run(args: &Args, runtime: Runtime) -> Result<(), AnyError> {
    let mut scratch = None;
    let done = runtime.block_on(serve(args, &mut scratch));
    // An interrupted store may still be saving a file, which must not appear during the removal.
    drop(runtime);
    drop(scratch);
    done
}

/// Starts a playground and serves. With `--memory`, it leaves its directory in `scratch`.
async fn serve(args: &Args, scratch: &mut Option<TempDir>) -> Result<(), AnyError> {
    exit_on_panic();
    // Watch for signals before anything is open, so that none leaves a temporary directory behind.
    let interrupted = interrupted()?;
    tokio::pin!(interrupted);
    let collector = Collector::new(&args.gc, &GcTimes::default())?;
    if args.stores == 1 {
        if args.schedulers > 1 || args.raw_only {
            return Err(
                "--schedulers and --raw-only need a cluster: give --stores 2 or more".into()
            );
        }
        return solo(args, collector, interrupted).await;
    }
    *scratch = args.memory.then(temporary_directory).transpose()?;
    let data = scratch.as_ref().map_or(args.data.as_path(), TempDir::path);
    let links = Links::default();
    // The members of an earlier run are needed for a majority.
    let earlier = [5, 3].into_iter().find(|n| data.join(format!("scheduler-{n}")).exists());
    let members = 0..args.schedulers.max(earlier.unwrap_or(1));
    let members = members.map(|n| behind("pd-addr", &args.pd_addr, 10 * n));
    let of_stores = |flag, first| (0..args.stores).map(move |n| behind(flag, first, n));
    let config = PlaygroundConfig {
        pd_addrs: members.collect::<Result<_, _>>()?,
        status_addr: args.status_addr.clone(),
        addrs: of_stores("addr", &args.addr).collect::<Result<_, _>>()?,
        store_status_addrs: of_stores("store-status-addr", &args.store_status_addr)
            .collect::<Result<_, _>>()?,
        raw_only: args.raw_only,
        data: data.to_owned(),
        cache_bytes: usize::from(args.cache_mib) << 20,
        links: links.clone(),
    };
    let (control, mut commands) = Control::new(links)?;
    let (served, shown) = (control.clone(), collector.clone());
    let of_scheduler =
        move |driver| dashboard::of_playground(driver, served.clone(), shown.clone());
    let pages = Pages { scheduler: Box::new(of_scheduler), store: dashboard::of_store };
    let start = Playground::start(config, pages, &mut interrupted);
    let Some(mut playground) = start.await? else { return Ok(()) };
    let pd = playground.schedulers().addrs();
    control.told(&pd, playground.slots());
    let has_copies = tokio::select! {
        waited = timeout(COPIES_TIMEOUT, playground.wait_for_copies()) => waited.is_ok(),
        () = &mut interrupted => {
            playground.shutdown().await;
            return Ok(());
        }
    };
    if !has_copies {
        warn(&greeting::missing_copies(&mut playground, COPIES_TIMEOUT));
    }
    let what = if args.memory { "memory".into() } else { data.display().to_string() };
    warn_of_losses(&mut playground);
    tell(&reword(&greeting::welcome(&mut playground, &what, args.raw_only)));
    let collecting = collector.start(pd.clone(), Security::default());
    let mut beats = tokio::time::interval(Duration::from_millis(500));
    let done = loop {
        tokio::select! {
            ended = playground.ended() => break ended,
            () = &mut interrupted => break Ok(()),
            _ = beats.tick() => match playground.finish_removals().await {
                Ok(()) => control.told(&pd, playground.slots()),
                failed => break failed,
            },
            Some((command, answer)) = commands.recv() => {
                // The start of a store may wait for the scheduler, too.
                let done = tokio::select! {
                    done = obey(&mut playground, command) => done,
                    () = &mut interrupted => break Ok(()),
                };
                control.told(&pd, playground.slots());
                // The client may have disconnected.
                let _ = answer.send(done);
            }
        }
        warn_of_losses(&mut playground);
    };
    drop(collecting);
    playground.shutdown().await;
    done
}

/// Executes a command of the dashboard or of `tinykv ctl`.
async fn obey(playground: &mut Playground, command: PlaygroundCommand) -> Result<String, String> {
    match command {
        PlaygroundCommand::Stop(id) => {
            playground.stop_store(id).await.map(|()| format!("store {id} is stopped"))
        }
        PlaygroundCommand::Kill(id) => {
            playground.kill_store(id).await.map(|()| format!("store {id} is killed"))
        }
        PlaygroundCommand::Start(id) => {
            playground.start_store(id).await.map(|()| format!("store {id} runs"))
        }
        PlaygroundCommand::Add => {
            playground.add_store().await.map(|id| format!("store {id} is new"))
        }
        PlaygroundCommand::KillScheduler(address) => {
            playground.schedulers().kill(&address).await.map_err(|why| why.to_string())?;
            Ok(format!("scheduler {address} is killed"))
        }
        PlaygroundCommand::StartScheduler(address) => {
            playground.schedulers().revive(&address).await.map_err(|why| why.to_string())?;
            Ok(format!("scheduler {address} runs"))
        }
    }
}

async fn solo(
    args: &Args,
    collector: Arc<Collector>,
    interrupted: impl Future<Output = ()>,
) -> Result<(), AnyError> {
    let data = (!args.memory).then(|| args.data.join("solo"));
    let what = data.as_ref().map_or("memory".into(), |dir| dir.display().to_string());
    let config = Config {
        addr: args.addr.clone(),
        pd_addr: args.pd_addr.clone(),
        data,
        cache_bytes: usize::from(args.cache_mib) << 20,
    };
    let server = start_solo(&config).await?;
    let (addr, pd_addr) = (server.addr(), server.pd_addr());
    tell(&format!("ready addr={addr} pd-addr={pd_addr} data={what}\n"));
    let collecting = collector.start(pd_addr.to_string(), Security::default());
    let ended = tokio::select! {
        why = server.ended() => Err(why.into()),
        () = interrupted => Ok(()),
    };
    drop(collecting);
    server.shutdown().await;
    ended
}

/// Returns the address with a port that is higher by `n`. Port 0 stays 0.
fn behind(flag: &str, addr: &str, n: u16) -> Result<String, String> {
    let wrong =
        || format!("`{flag}` is {addr}: it must be HOST:PORT, with {n} more ports after it");
    let (host, port) = addr.rsplit_once(':').ok_or_else(wrong)?;
    let port: u16 = port.parse().map_err(|_| wrong())?;
    if port == 0 && through_loopback(addr).is_some() {
        return Err(format!("`{flag}` is {addr}: on all interfaces, give --{flag} a fixed port"));
    }
    let port = if port == 0 { 0 } else { port.checked_add(n).ok_or_else(wrong)? };
    Ok(format!("{host}:{port}"))
}

/// Prints a warning for each store that was lost since the last call.
fn warn_of_losses(playground: &mut Playground) {
    warn(&greeting::warnings(playground));
}

/// Prints text to standard error. Ignores a closed pipe.
fn warn(text: &str) {
    let _ = io::stderr().write_all(reword(text).as_bytes());
}

/// Prints text to standard output. Ignores a closed pipe.
fn tell(text: &str) {
    let _ = io::stdout().write_all(text.as_bytes());
    let _ = io::stdout().flush();
}

/// Creates a temporary directory, which is removed at the end.
fn temporary_directory() -> Result<TempDir, AnyError> {
    let made = tempfile::Builder::new().prefix("tinykv-").tempdir();
    made.map_err(|error| {
        let here = std::env::temp_dir();
        let here = here.display();
        format!("cannot create a temporary directory in {here}: {error}; set TMPDIR or use --data")
            .into()
    })
}
