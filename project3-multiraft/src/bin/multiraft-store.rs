//! `multiraft-store`: one store of a cluster of many regions.

use std::process::ExitCode;
use std::sync::Arc;

use clap::Parser;
use multiraft::process::{self, AnyError};
use multiraft::raftstore::server::{Clients, Flags, Handles, Served, Settings, StoreServer};
use raftkv::server::{Allocator, block_on};
use standalone::latches::Latches;
use standalone::raw::RawApi;
use standalone::server::TikvService;
use standalone::server::workarounds::Remote;

/// Runs one store of a cluster.
///
/// The store holds replicas of many regions and serves TiKV's raw API. It needs a running
/// scheduler: start `multiraft-scheduler` first.
#[derive(Parser)]
#[command(name = "multiraft-store", version)]
struct Args {
    #[command(flatten)]
    flags: Flags,
}

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// Runs the program. `multiraft-store-failpoints` calls this, too.
pub fn main() -> ExitCode {
    process::exit_code(run(Args::parse()))
}

fn run(Args { flags }: Args) -> Result<(), AnyError> {
    let settings = Settings::read(flags)?;
    process::log_to_stderr(&settings.log)?;
    let start = StoreServer::start(&settings, Vec::new(), raw_calls);
    block_on(process::run_store(&settings.data, Box::pin(start)))?
}

/// Serves project 1's raw API from the replicated storage.
fn raw_calls(handles: Handles) -> Served<impl Clients> {
    let api = RawApi::new(handles.storage, Latches::new(), Arc::new(handles.clock));
    let service = TikvService::new(api).with_remote(Remote::new(handles.pd));
    let clients = service.with_stop(handles.stop).into_service();
    Served { clients, pages: axum::Router::new() }
}
