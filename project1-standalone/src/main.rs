//! `standalone`: the server of project 1, with a solo PD, and a small client.

mod client;

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use standalone::server::{Config, Standalone, exit_on_panic, interrupted, log_filter, start_log};
use tracing_subscriber::filter::Targets;

/// A key-value store that speaks TiKV's raw API. It includes a solo PD, so that official clients
/// can connect
#[derive(Parser)]
#[command(version)]
struct Args {
    /// A call to a running server [default: run the server]
    #[command(subcommand)]
    call: Option<client::Call>,

    /// Address on which the store listens; port 0 picks a free port
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:20160")]
    addr: String,

    /// Address on which PD listens. Give this address to clients; port 0 picks a free port
    #[arg(long, global = true, value_name = "HOST:PORT", default_value = "127.0.0.1:2379")]
    pd_addr: String,

    /// Data directory, created if missing. Without this option, data is kept in memory and lost on
    /// exit
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,

    /// Memory for cached pages, in MiB
    #[arg(long, value_name = "N", default_value_t = 64, value_parser = clap::value_parser!(u16).range(1..))]
    cache_mib: u16,

    /// What to log to standard error: error, warn, info, debug, trace, or a filter such as
    /// `standalone=debug`
    #[arg(long, value_name = "FILTER", default_value = "info", value_parser = log_filter)]
    log: Targets,
}

fn main() -> ExitCode {
    let args = Args::parse();
    start_log(args.log);
    let config = Config {
        addr: args.addr,
        pd_addr: args.pd_addr,
        data: args.data,
        cache_bytes: usize::from(args.cache_mib) << 20,
    };
    let done = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(Into::into)
        .and_then(|runtime| runtime.block_on(run(args.call, &config)));
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(
    call: Option<client::Call>,
    config: &Config,
) -> Result<(), Box<dyn std::error::Error>> {
    if let Some(call) = call {
        let line = call.send(&config.pd_addr).await?;
        return Ok(writeln!(io::stdout(), "{line}")?);
    }
    exit_on_panic();
    // Installed before anything is open, so that a signal during the start also leads to an orderly
    // shutdown.
    let interrupted = interrupted()?;
    let server = Standalone::start(config).await?;
    // One line for programs that start this server; everything else goes to the log. If the reader
    // of standard output has gone, the server still runs.
    let data = config.data.as_ref().map_or("memory".into(), |dir| dir.display().to_string());
    let (addr, pd_addr) = (server.addr(), server.pd_addr());
    let _ = writeln!(io::stdout(), "ready addr={addr} pd-addr={pd_addr} data={data}");
    let ended = tokio::select! {
        why = server.ended() => Err(why.into()),
        () = interrupted => Ok(()),
    };
    server.shutdown().await;
    ended
}
