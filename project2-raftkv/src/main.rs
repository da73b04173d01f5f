//! `raftkv`: one member of a replicated store, with a built-in PD for official clients.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use raftkv::server::{Allocator, Config, Member, block_on};
use standalone::server::{exit_on_panic, interrupted, log_filter, start_log};
use tracing_subscriber::filter::Targets;

/// One member of a group that replicates a key-value store and speaks TiKV's raw API.
///
/// Three members on one machine, each in a terminal of its own:
///
///   cargo run -p raftkv -- --id 1 --data target/raftkv/1 --peers 1=127.0.0.1:20161,2=127.0.0.1:20162,3=127.0.0.1:20163
///   cargo run -p raftkv -- --id 2 --data target/raftkv/2 --peers 1=127.0.0.1:20161,2=127.0.0.1:20162,3=127.0.0.1:20163
///   cargo run -p raftkv -- --id 3 --data target/raftkv/3 --peers 1=127.0.0.1:20161,2=127.0.0.1:20162,3=127.0.0.1:20163
///
/// Each address is also a PD address for clients:
///
///   cargo run -p standalone -- put greeting hello --pd-addr 127.0.0.1:20161
#[derive(Parser)]
#[command(version, verbatim_doc_comment)]
struct Args {
    /// Id of this member
    #[arg(long, value_name = "N")]
    id: u64,

    /// All members, with the address on which each one serves clients and the other members. Give
    /// the same list to all members, and never change it
    #[arg(long, value_name = "ID=HOST:PORT,...", value_delimiter = ',', value_parser = member, required = true)]
    peers: Vec<(u64, String)>,

    /// Additional address for this member's PD, which always listens on the member's own address,
    /// too
    #[arg(long, value_name = "HOST:PORT")]
    pd_addr: Option<String>,

    /// Data directory, created if missing
    #[arg(long, value_name = "DIR")]
    data: PathBuf,

    /// Memory for cached pages, in MiB
    #[arg(long, value_name = "N", default_value_t = 64, value_parser = clap::value_parser!(u16).range(1..))]
    cache_mib: u16,

    /// Truncate the log at this many entries (or at 64 MiB). A member that needs truncated entries
    /// gets a snapshot
    #[arg(long, value_name = "N", default_value_t = 50_000, value_parser = clap::value_parser!(u64).range(1..))]
    log_entries: u64,

    /// Start elections without a pre-vote, which first asks whether a majority would vote for this
    /// member
    #[arg(long)]
    no_pre_vote: bool,

    /// Stay leader without a majority, until another leader sends a message. Also disables leases.
    /// Must be the same on all members
    #[arg(long)]
    no_check_quorum: bool,

    /// Ask a majority before each read, instead of relying on clocks that run at about the same
    /// speed
    #[arg(long)]
    no_leases: bool,

    /// Log level for standard error: error, warn, info, debug, trace, or a filter such as
    /// `raftkv=debug`. `replica=debug` shows the leader and the indexes of the log
    #[arg(long, value_name = "FILTER", default_value = "info", value_parser = log_filter)]
    log: Targets,
}

fn member(text: &str) -> Result<(u64, String), String> {
    let (id, address) = text.split_once('=').ok_or("a member is ID=HOST:PORT")?;
    let id = id.parse().ok().filter(|&id| id > 0).ok_or("an id is a number above 0")?;
    Ok((id, address.to_owned()))
}

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

fn main() -> ExitCode {
    let args = Args::parse();
    exit_on_panic();
    start_log(args.log);
    let config = Config {
        id: args.id,
        peers: args.peers.into_iter().collect::<BTreeMap<_, _>>(),
        pd_addr: args.pd_addr,
        data: args.data,
        cache_bytes: usize::from(args.cache_mib) << 20,
        log_entries: args.log_entries,
        pre_vote: !args.no_pre_vote,
        check_quorum: !args.no_check_quorum,
        lease_read: !args.no_check_quorum && !args.no_leases,
    };
    let done = block_on(run(&config)).unwrap_or_else(|error| Err(error.into()));
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(config: &Config) -> Result<(), Box<dyn std::error::Error>> {
    let interrupted = interrupted()?;
    let mut member = Member::start(config).await?;
    let (addr, pd_addr, extras) = (member.addr(), member.pd_addr(), member.extras());
    let _ = writeln!(
        io::stdout(),
        "ready id={} addr={addr} pd-addr={pd_addr} {extras} data={}",
        config.id,
        config.data.display()
    );
    tokio::select! {
        ended = member.ended() => Ok(ended?),
        () = interrupted => {
            member.shutdown().await;
            Ok(())
        }
    }
}
