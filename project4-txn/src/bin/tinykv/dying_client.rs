//! `tinykv dying-client`: a client that leaves its transaction unfinished, for `cargo grade try`.
//!
//! It sends the requests itself, so it works without the client of stage 4D. The next reader of its
//! keys must resolve their locks. The command is hidden, because an operator has no use for it.

use multiraft::raftstore::keys;
use proto::kvrpcpb::{CommitRequest, Mutation, PrewriteRequest};
use standalone::server::Security;

use crate::AnyError;
use crate::client::Client;

/// The time to live of the locks, in milliseconds. A reader waits so long before it rolls them back.
const LOCK_TTL_MS: u64 = 1_000;

/// The options of `tinykv dying-client`.
#[derive(clap::Args)]
pub struct Args {
    /// The address of PD
    #[arg(long, value_name = "HOST:PORT")]
    pd: String,
    /// The moment at which the client dies
    dies: Moment,
    /// The primary key
    primary: String,
    /// Its new value
    primary_value: String,
    /// The secondary key
    secondary: String,
    /// Its new value
    secondary_value: String,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Moment {
    /// Both keys stay locked
    BeforeCommit,
    /// The primary is committed, and the secondary stays locked
    AfterCommit,
}

/// Prewrites both keys, and commits at most the primary.
///
/// # Errors
/// A store does not answer, or refuses a key.
pub async fn run(args: Args) -> Result<(), AnyError> {
    let client = Client::connect(&args.pd, &Security::default()).await?;
    client.require_transactions()?;
    let start_version = client.timestamp().await?.get();
    let primary = args.primary.as_bytes();
    let writes = [(&args.primary, &args.primary_value), (&args.secondary, &args.secondary_value)];
    for (key, value) in writes {
        let mutation =
            Mutation { key: key.clone().into(), value: value.clone().into(), ..Default::default() };
        let prewrite = PrewriteRequest {
            mutations: vec![mutation],
            primary_lock: primary.to_vec().into(),
            start_version,
            lock_ttl: LOCK_TTL_MS,
            ..Default::default()
        };
        if !client.ask(&keys::encode(key.as_bytes()), prewrite).await?.errors.is_empty() {
            return Err(refused("prewrite", key));
        }
    }
    if args.dies == Moment::AfterCommit {
        let commit = CommitRequest {
            start_version,
            keys: vec![primary.to_vec().into()],
            commit_version: client.timestamp().await?.get(),
            ..Default::default()
        };
        if client.ask(&keys::encode(primary), commit).await?.error.is_some() {
            return Err(refused("commit", &args.primary));
        }
    }
    Ok(())
}

fn refused(request: &str, key: &str) -> AnyError {
    format!("the {request} of `{key}` was refused. `tinykv ctl mvcc {key}` shows the key").into()
}
