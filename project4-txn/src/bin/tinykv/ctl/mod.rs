//! `tinykv ctl`: inspects and changes a running cluster.
//!
//! With a command, as in `tinykv ctl get greeting`, the program runs just this command. Without
//! one, it opens a prompt with history and completion ([`repl`]). If standard input is not a
//! terminal, the program reads a script from it, with one command per line, and stops at the first
//! error.
//!
//! Keys and values are text. Escapes such as `\xff` stand for bytes, in the input and in the
//! output.

mod cluster;
mod data;
mod gc;
mod health;
mod mvcc;
mod observe;
mod pages;
mod play;
mod repl;
mod schedulers;
mod stores;

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use clap::Subcommand;
use standalone::server::SecurityFlags;

use crate::AnyError;
use crate::client::Client;
use crate::client::pd::Scheduler;
use crate::client::transaction::Txn;
use crate::show;
pub use health::Degraded;
use pages::NamedPd;
use schedulers::Address;

/// The addresses of a playground with the default options.
pub const DEFAULT_PD: &str = "127.0.0.1:2379";
pub const DEFAULT_STATUS: &str = "127.0.0.1:2381";

/// The options of `tinykv ctl`.
#[derive(clap::Args)]
pub struct Args {
    /// The address of PD, or those of its members, separated by commas [default: 127.0.0.1:2379]
    #[arg(long, value_name = "HOST:PORT")]
    pd: Option<String>,

    /// The address of the scheduler's status pages, or those of its members, for commands that PD
    /// does not support
    #[arg(long, value_name = "HOST:PORT", default_value = DEFAULT_STATUS)]
    status: String,

    /// The certificates of encrypted connections.
    #[command(flatten)]
    security: SecurityFlags,

    /// The command to run [default: a prompt, or a script from standard input]
    #[command(subcommand)]
    command: Option<Command>,
}

/// A key or a value. Escapes such as `\xff` stand for bytes.
#[derive(Debug, Clone, Default)]
struct Bytes(Vec<u8>);

impl FromStr for Bytes {
    type Err = String;

    fn from_str(text: &str) -> Result<Bytes, String> {
        show::bytes(text).map(Bytes)
    }
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Read a raw key
    Get { key: Bytes },
    /// Write a raw key
    Put { key: Bytes, value: Bytes },
    /// Delete a raw key
    Delete { key: Bytes },
    /// Show raw keys and values from START (included) to END (excluded)
    Scan(Range),
    /// Work with transactional keys
    #[command(subcommand)]
    Txn(TxnCommand),
    /// Show all versions of a transactional key, and its lock
    Mvcc { key: Bytes },
    /// Show the region with this id or of this transactional key, or all regions
    Region {
        #[arg(value_name = "ID|KEY")]
        key_or_id: Option<String>,
        /// Treat KEY as a raw key
        #[arg(long, requires = "key_or_id")]
        raw: bool,
    },
    /// Show all stores, whether they answer, and the number of their regions and leaders
    Store,
    /// Check all stores, and wake and read all regions. Exit code 0: healthy, 3: degraded, 1: unavailable
    Health,
    /// Move all peers of a store to other stores, and then remove it permanently
    RemoveStore { store: u64 },
    /// Cancel the removal of a store that still has peers
    KeepStore { store: u64 },
    /// Show the members of the scheduler, and whether they answer
    Scheduler,
    /// Remove a stopped member of the scheduler permanently
    RemoveScheduler { address: Address },
    /// Split a region at this key, which is transactional unless the cluster holds only raw keys
    Split { key: Bytes },
    /// Make the peer on another store the leader of a region
    TransferLeader { region: u64, store: u64 },
    /// Add a peer on this store to a region
    AddPeer { region: u64, store: u64 },
    /// Remove the peer on this store from a region
    RemovePeer { region: u64, store: u64 },
    /// Get a timestamp
    Tso,
    /// Delete old versions of transactional keys now
    Gc {
        /// Keep versions readable for this time, such as 0 or 10m [default: the scheduler's]
        #[arg(long, value_name = "TIME", value_parser = crate::gc::time)]
        life_time: Option<Duration>,
    },
    #[command(flatten)]
    Play(play::PlaygroundCommand),
}

/// A range of keys, and the maximum number of pairs.
#[derive(Debug, clap::Args)]
struct Range {
    #[arg(default_value = "")]
    start: Bytes,
    #[arg(default_value = "")]
    end: Bytes,
    /// The maximum number of pairs to show
    #[arg(long, value_name = "N", default_value_t = 100)]
    limit: u32,
}

#[derive(Debug, Subcommand)]
enum TxnCommand {
    /// Begin a transaction, which stays open until commit or rollback (only at the prompt or in a
    /// script)
    Begin,
    /// Read a key, in the open transaction or in a new one
    Get { key: Bytes },
    /// Write a key, in the open transaction or in a new one
    Put { key: Bytes, value: Bytes },
    /// Delete a key, in the open transaction or in a new one
    Delete { key: Bytes },
    /// Show keys and values from START (included) to END (excluded), in the open transaction or in
    /// a new one
    Scan(Range),
    /// Commit the open transaction
    Commit,
    /// Discard the open transaction; its writes were never sent
    Rollback,
}

/// The state that the commands share.
struct Session {
    client: Arc<Client>,
    status_addr: String,
    /// True if `--pd` was given. Only then does it say which playground an order is for.
    is_pd_typed: bool,
    txn: Option<Txn>,
    /// True if more commands may follow, so that a transaction can stay open.
    expects_more_commands: bool,
}

/// Runs the command, the prompt or the script, and prints the results.
pub async fn run(args: Args) -> Result<(), AnyError> {
    if let Some(Command::Play(order)) = &args.command {
        let Some(address) = &args.pd else { return order.send(&args.status, None).await };
        // The order may bring back a leader of PD, so it must also work without one.
        let pd = Scheduler::connect(address, &args.security.read()?).await;
        let named = pd.as_ref().map_or(NamedPd::Silent(address), NamedPd::Answers);
        return order.send(&args.status, Some(named)).await;
    }
    let pd = args.pd.as_deref().unwrap_or(DEFAULT_PD);
    let mut session = Session {
        client: Arc::new(Client::connect(pd, &args.security.read()?).await?),
        status_addr: args.status,
        is_pd_typed: args.pd.is_some(),
        txn: None,
        expects_more_commands: args.command.is_none(),
    };
    let done = match args.command {
        Some(command) => session.execute(command).await,
        None => Box::pin(repl::run(&mut session)).await,
    };
    // An open transaction would keep its hold on the safe point.
    drop(session.txn);
    session.client.finish_background_work().await;
    done
}

impl Session {
    async fn execute(&mut self, command: Command) -> Result<(), AnyError> {
        match command {
            Command::Get { key } => self.get(key.0).await,
            Command::Put { key, value } => self.put(key.0, value.0).await,
            Command::Delete { key } => self.delete(key.0).await,
            Command::Scan(range) => self.scan(range).await,
            Command::Txn(command) => self.txn(command).await,
            Command::Mvcc { key } => self.mvcc(key.0).await,
            Command::Region { key_or_id, raw } => self.region(key_or_id.as_deref(), raw).await,
            Command::Store => self.stores().await,
            Command::Health => self.health().await,
            Command::RemoveStore { store } => self.remove_store(store).await,
            Command::KeepStore { store } => self.keep_store(store).await,
            Command::Scheduler => self.schedulers().await,
            Command::RemoveScheduler { address } => self.remove_scheduler(&address).await,
            Command::Split { key } => self.split(key.0).await,
            Command::TransferLeader { region, store } => {
                self.plan("transfer-leader", region, store).await
            }
            Command::AddPeer { region, store } => self.plan("add-peer", region, store).await,
            Command::RemovePeer { region, store } => self.plan("remove-peer", region, store).await,
            Command::Tso => self.tso().await,
            Command::Gc { life_time } => self.gc(life_time).await,
            Command::Play(order) => {
                let named = self.is_pd_typed.then(|| NamedPd::Answers(self.client.pd()));
                order.send(&self.status_addr, named).await
            }
        }
    }
}
