//! `tinykv bench`: measures a cluster with the workloads of YCSB (Cooper et al., 2010), and with two
//! workloads that check their own results.
//!
//! A workload has two phases. The *load* phase writes all records. In the *run* phase, each client
//! executes one operation after the other (a closed loop). So the number of clients is also the
//! number of concurrent operations. Throughput and latency are therefore two views of the same
//! result, and a slower server gets fewer requests.
//!
//! | workload | operations | records |
//! |---|---|---|
//! | A | 50% read, 50% update | zipfian: a few are used very often |
//! | B | 95% read, 5% update | zipfian |
//! | C | read | zipfian |
//! | D | 95% read, 5% insert | latest: newer ones more often |
//! | E | 95% scan of 1 to 100 records, 5% insert | zipfian |
//! | F | 50% read, 50% read-modify-write | zipfian |
//! | bank | transfers between two accounts, 10% sums over all of them | uniform |
//! | read-back | inserts, 10% scans that look for the acknowledged ones | each one in turn |
//!
//! `raw-a` to `raw-f` use the raw calls. `txn-a` to `txn-f` use one transaction per operation. In
//! `raw-f`, another client may write between the read and the write, as in YCSB. In a transaction,
//! including those of the bank workload, such a write is a conflict, and the operation starts
//! again. Conflicts are counted, and the time of an operation includes all its attempts.
//!
//! - [`records`]: keys, values, and the choice of the next record.
//! - [`mod@run`]: the clients and their statistics.
//! - [`bank`]: accounts, transfers and sums. A wrong sum ends the run without a result.
//! - [`read_back`]: new keys, and the check that none is lost. A lost one ends the run, too.
//! - [`report`]: the progress line and the final table.

mod bank;
mod fill;
mod operations;
mod read_back;
mod records;
mod report;
mod run;

use std::str::FromStr;
use std::sync::Arc;

use standalone::server::SecurityFlags;
use txn::server::Part;

use crate::AnyError;
use crate::client::Client;
use crate::client::transaction::Protocol;
use crate::show::say;

pub use read_back::MIN_PAUSE;
pub use run::{Load, Outcome, Progress, run};

/// The default number of accounts.
const DEFAULT_ACCOUNTS: u64 = 1_000;

/// The default size of a value, in bytes.
const DEFAULT_VALUE_BYTES: u32 = 100;

/// The options of `tinykv bench`.
#[derive(Debug, Clone, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct Args {
    /// The workload: raw-a to raw-f, txn-a to txn-f, bank, or read-back
    workload: Workload,

    /// The PD address of any cluster that supports TiKV's protocol
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:2379")]
    pd: String,

    /// The certificates for encrypted connections.
    #[command(flatten)]
    security: SecurityFlags,

    /// The number of concurrent clients
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=4096))]
    clients: u32,

    /// Stop after this many seconds
    #[arg(long, value_name = "S", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    seconds: u64,

    /// Stop after this many operations, if that comes first
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,

    /// The initial number of records or accounts [default: 10000, for the bank 1000]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(2..=1_000_000_000))]
    keys: Option<u64>,

    /// The size of a value, in bytes
    #[arg(long, value_name = "BYTES", default_value_t = DEFAULT_VALUE_BYTES)]
    #[arg(value_parser = clap::value_parser!(u32).range(0..=1_048_576))]
    value_size: u32,

    /// Use the records of an earlier run with the same number of records
    #[arg(long)]
    skip_load: bool,

    /// Let a store commit at once if it has all keys of a transaction (TiKV's 1PC)
    #[arg(long)]
    one_pc: bool,

    /// Commit in two phases, as in the Percolator paper [default: async commit]
    #[arg(long, conflicts_with = "one_pc")]
    two_pc: bool,

    /// The seed for random choices; the same seed selects the same records
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,

    /// Print the result as JSON
    #[arg(long)]
    json: bool,
}

/// The workload to run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Workload {
    /// A YCSB workload with raw calls.
    Raw(Mix),
    /// A YCSB workload with one transaction per operation.
    Txn(Mix),
    /// Transfers between accounts.
    Bank,
    /// Raw writes of new keys, which are all read back.
    ReadBack,
}

impl Workload {
    /// Checks that the stages are written that this workload's client needs.
    ///
    /// # Errors
    /// A text that names the missing stage.
    pub fn require_stages(self) -> Result<(), String> {
        if self.has_transactions() { Part::Client.require() } else { Ok(()) }
    }

    fn has_transactions(self) -> bool {
        matches!(self, Workload::Txn(_) | Workload::Bank)
    }

    /// Returns the initial number of records, if the user has asked for `wanted`.
    fn records(self, wanted: Option<u64>) -> u64 {
        match self {
            Workload::Raw(_) | Workload::Txn(_) => wanted.unwrap_or(10_000),
            Workload::Bank => wanted.unwrap_or(DEFAULT_ACCOUNTS),
            Workload::ReadBack => 0,
        }
    }
}

/// The workloads of YCSB.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mix {
    A,
    B,
    C,
    D,
    E,
    F,
}

impl FromStr for Workload {
    type Err = String;

    fn from_str(text: &str) -> Result<Workload, String> {
        let mix = |letter| match letter {
            "a" => Some(Mix::A),
            "b" => Some(Mix::B),
            "c" => Some(Mix::C),
            "d" => Some(Mix::D),
            "e" => Some(Mix::E),
            "f" => Some(Mix::F),
            _ => None,
        };
        let found = match text.split_once('-') {
            Some(("raw", letter)) => mix(letter).map(Workload::Raw),
            Some(("txn", letter)) => mix(letter).map(Workload::Txn),
            _ if text == "bank" => Some(Workload::Bank),
            _ if text == "read-back" => Some(Workload::ReadBack),
            _ => None,
        };
        found.ok_or_else(|| "it may be raw-a to raw-f, txn-a to txn-f, bank, or read-back".into())
    }
}

impl Args {
    fn protocol(&self) -> Protocol {
        match (self.one_pc, self.two_pc) {
            (true, _) => Protocol::OnePhase,
            (_, true) => Protocol::TwoPhases,
            _ => Protocol::Async,
        }
    }

    /// Returns the initial number of records.
    fn records(&self) -> u64 {
        self.workload.records(self.keys)
    }
}

/// Loads the records, runs the workload, and prints the result.
///
/// # Errors
/// The workload needs stage 4D, the cluster cannot be reached, no operation succeeded, the bank's
/// total has changed, or a write is lost.
pub async fn command(args: Args) -> Result<(), AnyError> {
    args.workload.require_stages()?;
    let client = Arc::new(Client::connect(&args.pd, &args.security.read()?).await?.with_streams());
    if cfg!(debug_assertions) {
        eprintln!(
            "note: this program is not optimized, so its figures are too low. To measure, run \
             `cargo build --release -p txn`, and use target/release/tinykv for the cluster and the bench"
        );
    }
    let load = Arc::new(Load::new(client.clone(), &args));
    let rows = args.records();
    if !args.skip_load && rows > 0 {
        report::tell(&format!("loading {rows} records"));
        load.fill(report::line).await?;
        report::end_of_line();
    }
    let outcome = run(&load, report::line).await;
    client.finish_background_work().await;
    let outcome = outcome?;
    if args.json {
        say(report::json(&args, &outcome))?;
    } else {
        say(report::table(&args, &outcome).trim_end())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn workloads_are_named_by_kind_and_letter() {
        assert_eq!("raw-a".parse(), Ok(Workload::Raw(Mix::A)));
        assert_eq!("txn-f".parse(), Ok(Workload::Txn(Mix::F)));
        assert_eq!("bank".parse(), Ok(Workload::Bank));
        assert_eq!("read-back".parse(), Ok(Workload::ReadBack));
        for wrong in ["raw", "raw-g", "bank-a", "txn-", "RAW-A"] {
            let said = wrong.parse::<Workload>().expect_err(wrong);
            assert!(said.contains("raw-a to raw-f"), "{said}");
        }
    }
}
