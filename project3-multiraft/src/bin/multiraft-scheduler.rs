//! `multiraft-scheduler`: the scheduler of a cluster, PD in TiKV's words.

use std::process::ExitCode;

use clap::Parser;
use multiraft::process::{self, AnyError};
use multiraft::scheduler::server::{Flags, Settings};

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
}

fn main() -> ExitCode {
    process::exit_code(run(Args::parse()))
}

fn run(Args { flags }: Args) -> Result<(), AnyError> {
    let settings = Settings::read(flags)?;
    process::log_to_stderr(&settings.log)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(process::run_scheduler(&settings, |_| axum::Router::new(), |_| ()))
}
