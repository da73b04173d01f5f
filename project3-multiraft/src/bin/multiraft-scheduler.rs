//! `multiraft-scheduler`: the scheduler of a cluster, PD in TiKV's words.

use std::io::{self, Write as _};
use std::process::ExitCode;

use clap::Parser;
use multiraft::scheduler::server::{Flags, Options, Scheduler, Settings};
use standalone::server::interrupted;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::prelude::*;

/// Runs the scheduler of a cluster (TiKV's PD).
///
/// It assigns ids and timestamps, and tracks all stores and regions. It moves replicas between
/// stores to balance the load and to replace lost ones. Clients and stores reach it through TiKV's
/// `pdpb.PD` service.
#[derive(Parser)]
#[command(name = "multiraft-scheduler", version)]
struct Args {
    #[command(flatten)]
    flags: Flags,
    #[command(flatten)]
    options: Options,
}

fn main() -> ExitCode {
    let Args { flags, options } = Args::parse();
    let options = options.read(&flags);
    let done = Settings::read(flags).map_err(Into::into).and_then(|settings| {
        let filter = settings.log.parse::<Targets>();
        let filter = filter.map_err(|e| format!("`log` is \"{}\": {e}", settings.log))?;
        let log = tracing_subscriber::fmt::layer().with_writer(io::stderr).with_filter(filter);
        tracing_subscriber::registry().with(log).init();
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
        runtime.block_on(run(&settings, &options?))
    });
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(
    settings: &Settings,
    options: &Options,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let interrupted = interrupted()?;
    let scheduler =
        Scheduler::start_with_options(settings, options, |_| axum::Router::new()).await?;
    let (addr, status_addr) = (scheduler.addr(), scheduler.status_addr());
    // Programs that start the scheduler read this line from stdout; the log goes to stderr. If the
    // reader has closed the pipe, ignore the error.
    let data = settings.data.display();
    let _ = writeln!(io::stdout(), "ready addr={addr} status-addr={status_addr} data={data}");
    let failed = tokio::select! {
        () = scheduler.ended() => true,
        () = interrupted => false,
    };
    scheduler.shutdown().await;
    if failed {
        Err("the disk has failed: free some space or repair it, then start the scheduler again"
            .into())
    } else {
        Ok(())
    }
}
