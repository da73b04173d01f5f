//! The raw API: TiKV's key-value calls without transactions.
//!
//! Each handler is a plain `async` function from a request to a response, over a [`Storage`]. All
//! handlers have the same steps:
//!
//! 1. Refuse an invalid request (an unknown column family, a key or a value over the limit) before
//!    any read or write.
//! 2. Convert the user's keys to engine keys ([`keys`]).
//! 3. Read through one reader, so that the request sees one state, or write one batch, so that it
//!    takes effect as a whole.
//! 4. Fill the response.
//!
//! # Errors
//!
//! A handler returns a `Result` and uses `?` for every error. [`respond`] then moves most errors
//! into the response. A wrong region goes into `region_error`. A bad request goes into `error`, or
//! into the `error` of the first pair if the response has no such field. Only two kinds of errors
//! stay an `Err`: local failures, and an answer that is too large. The server turns them into a
//! gRPC status. A status would be wrong for the other errors, because clients treat it like a
//! broken connection and try again ten times.
//!
//! An absent key is not an error: the response has `not_found`. An empty value is a value.
//!
//! # Expiry
//!
//! Every stored value has the second at which it expires ([`value`]). Handlers treat an expired
//! value as absent. A server removes it from the disk later
//! ([`ExpiryCheck`](crate::engine::ExpiryCheck)).
//!
//! # Atomicity
//!
//! Compare-and-swap and all writes with `for_cas` hold the latches of their keys. So they are
//! linearizable with each other. A write without `for_cas` is not. That is TiKV's contract: the
//! client chooses the guarantee that it needs.

mod batch;
mod cas;
mod checksum;
mod point;
mod range;
mod respond;
mod scan;
pub mod value;

use std::sync::Arc;

use proto::kvrpcpb::Context;

pub use respond::{Response, respond};

use crate::clock::Clock;
use crate::engine::{CF_LOCK, CF_WRITE, CfName};
use crate::keys::{self, TAIL_START};
use crate::latches::{LatchGuard, Latches};
use crate::storage::{MAX_BATCH_LEN, StorageReader};
use crate::{Error, Result, Storage};

/// The longest accepted key, in bytes (8 KiB, TiKV's default).
pub const MAX_KEY_LEN: usize = 8 << 10;

/// The largest message that a client accepts by default, in bytes. This is gRPC's default. Answers
/// that share a message, or that may be cut short, must stay below it.
pub const CLIENT_MESSAGE_LEN: usize = 4 << 20;

/// The longest accepted value, in bytes (8 MiB less 64 KiB). As in TiKV, a log entry may have 8
/// MiB. The difference is room for the key and for a transaction's lock.
///
/// To read a value over [`CLIENT_MESSAGE_LEN`], a client must raise its own limit.
pub const MAX_VALUE_LEN: usize = (8 << 20) - (64 << 10);

// A prewrite stores its key up to three times, in a longer encoding, and the primary key once.
const _: () = assert!(MAX_VALUE_LEN + 5 * MAX_KEY_LEN <= MAX_BATCH_LEN, "every pair fits a batch");

/// The largest answer to a scan or a batch get, in bytes (64 MiB). Without this limit, one request
/// could use up the server's memory.
pub const MAX_ANSWER_LEN: usize = 64 << 20;

/// The handlers of the raw API over a storage. Clones share everything.
pub struct RawApi<S> {
    storage: Arc<S>,
    latches: Latches,
    clock: Arc<dyn Clock>,
}

impl<S> Clone for RawApi<S> {
    fn clone(&self) -> Self {
        RawApi {
            storage: self.storage.clone(),
            latches: self.latches.clone(),
            clock: self.clock.clone(),
        }
    }
}

impl<S: Storage> RawApi<S> {
    /// Creates handlers over `storage`. All handlers of one store must share `latches`.
    pub fn new(storage: Arc<S>, latches: Latches, clock: Arc<dyn Clock>) -> Self {
        RawApi { storage, latches, clock }
    }

    /// Returns the value of a user's key and the second at which it expires (0 means never).
    /// Returns `None` if the key is absent or its value has expired.
    fn read_live(
        &self,
        reader: &S::Reader,
        cf: CfName,
        key: &[u8],
    ) -> Result<Option<(Vec<u8>, u64)>> {
        let Some(stored) = reader.get_cf(cf, &keys::raw_key(key))? else { return Ok(None) };
        let (value, expires_at) = value::decode(&stored)?;
        Ok(value::is_live(expires_at, self.clock.now()).then(|| (value.to_vec(), expires_at)))
    }

    /// Returns the bytes to store for a value that lives for `ttl` seconds (0 means that it never
    /// expires).
    ///
    /// The expiry time is computed here, before the write. If each replica computed it while
    /// applying the write, the replicas would get different times.
    fn stored_value(&self, value: &[u8], ttl: u64) -> Result<Vec<u8>> {
        check_value(value)?;
        let expires_at = if ttl == 0 { 0 } else { self.clock.now().saturating_add(ttl) };
        Ok(value::encode(value, expires_at))
    }

    /// Waits for the latches of `keys` if the client wants to be linearizable with
    /// compare-and-swap.
    async fn latch_for_cas(
        &self,
        for_cas: bool,
        cf: CfName,
        keys: impl IntoIterator<Item = &[u8]>,
    ) -> Option<LatchGuard> {
        if !for_cas {
            return None;
        }
        let keys: Vec<Vec<u8>> = keys.into_iter().map(|key| latch_key(cf, key)).collect();
        Some(self.latches.acquire(keys.iter().map(Vec::as_slice)).await)
    }
}

/// Returns the name of a key's latch. A user key has a separate value in each column family, and so
/// a separate latch: the name contains a letter for the column family. It begins with `r` like all
/// raw keys, so it never equals the latch of a transaction, which begins with `x`.
fn latch_key(cf: CfName, key: &[u8]) -> Vec<u8> {
    let mut latch = keys::raw_key(key);
    latch.insert(
        1,
        match cf {
            CF_LOCK => b'l',
            CF_WRITE => b'w',
            _ => b'd',
        },
    );
    latch
}

/// Refuses a key that is too long, or that lies in the tail region, which never holds data.
///
/// # Errors
/// [`Error::KeyTooLarge`] or [`Error::Refused`].
fn check_key(key: &[u8]) -> Result<()> {
    if key.len() > MAX_KEY_LEN {
        return Err(Error::KeyTooLarge { len: key.len(), limit: MAX_KEY_LEN });
    }
    if key >= &TAIL_START[..] {
        return Err(Error::Refused(
            "keys from nine ff bytes on are reserved for the empty last region: use a lower key"
                .into(),
        ));
    }
    Ok(())
}

/// Refuses a value that is too long.
fn check_value(value: &[u8]) -> Result<()> {
    if value.len() > MAX_VALUE_LEN {
        return Err(Error::ValueTooLarge { len: value.len(), limit: MAX_VALUE_LEN });
    }
    Ok(())
}

/// Returns the context of a request. As always in protobuf, an absent one has the default values.
fn context(context: Option<&Context>) -> Context {
    context.cloned().unwrap_or_default()
}
