//! `multiraft-store`: one store of a cluster of many regions.

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::sync::Arc;

use clap::Parser;
use multiraft::raftstore::server::{
    Clients, Flags, Handles, Options, Served, Settings, StoreServer,
};
use raftkv::server::runtime;
use standalone::latches::Latches;
use standalone::raw::RawApi;
use standalone::server::{SystemClock, TikvService, interrupted};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::prelude::*;

/// Runs one store of a cluster.
///
/// The store holds replicas of many regions and serves TiKV's raw API. It needs a running
/// scheduler: start `multiraft-scheduler` first.
#[derive(Parser)]
#[command(name = "multiraft-store", version)]
struct Args {
    #[command(flatten)]
    flags: Flags,
    #[command(flatten)]
    options: Options,
}

/// Runs the program. `multiraft-store-failpoints` calls this, too.
pub fn main() -> ExitCode {
    let Args { flags, options } = Args::parse();
    let options = options.read(&flags);
    let done = Settings::read(flags).map_err(Into::into).and_then(|settings| {
        let filter = settings.log.parse::<Targets>();
        let filter = filter.map_err(|e| format!("`log` is \"{}\": {e}", settings.log))?;
        let log = tracing_subscriber::fmt::layer().with_writer(io::stderr).with_filter(filter);
        tracing_subscriber::registry().with(log).init();
        runtime()?.block_on(run(&settings, &options?))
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
    tokio::pin!(interrupted);
    // Startup waits for the scheduler indefinitely. A signal may cut it short, like a crash.
    let starting =
        Box::pin(StoreServer::start_with_options(settings, options, Vec::new(), raw_calls));
    let mut store = tokio::select! {
        started = starting => started?,
        () = &mut interrupted => return Ok(()),
    };
    let (id, addr, status_addr) = (store.id(), store.addr(), store.status_addr());
    // Programs that start the store read this line from stdout; the log goes to stderr. If the
    // reader has closed the pipe, ignore the error.
    let data = settings.data.display();
    let _ =
        writeln!(io::stdout(), "ready id={id} addr={addr} status-addr={status_addr} data={data}");
    tokio::select! {
        ended = store.ended() => ended,
        () = interrupted => {
            store.shutdown().await;
            Ok(())
        }
    }
}

/// Serves project 1's raw API from the replicated storage.
fn raw_calls(handles: Handles) -> Served<impl Clients> {
    let api = RawApi::new(handles.storage, Latches::new(), Arc::new(SystemClock));
    let clients = TikvService::new(api).with_stop(handles.stop).into_server();
    Served { clients, pages: axum::Router::new() }
}
