//! Splits a call's keys into portions, because a call may have any number of keys. Each portion is
//! latched, decided and written separately.
//!
//! Portions are only for commands that handle each key separately and may stop after any of them.
//! If the client repeats the call, the remaining keys are processed. For the sizes, see
//! `commands/portion.rs`.

use proto::kvrpcpb::{Context, ResolveLockRequest};
use standalone::Storage;

use super::TxnApi;
use crate::Result;
use crate::commands::{self, Decided, PORTION_BYTES, PORTION_KEYS};
use crate::mvcc::MvccReader;

impl<S: Storage> TxnApi<S> {
    /// Runs `decide` over the keys of `search` or, if it has none, over all keys of the region that
    /// its transactions have locked. It first searches for the locks, and then latches and decides
    /// them, one portion at a time.
    ///
    /// # Errors
    /// The errors of [`TxnApi::execute_in_portions`].
    pub(crate) async fn execute_on_locks<R: Default + Send>(
        &self,
        context: &Context,
        search: &ResolveLockRequest,
        decide: impl Fn(&MvccReader, &[Vec<u8>]) -> Result<Decided<R>> + Send + Sync,
    ) -> Result<R> {
        let mut from = Some(Vec::new());
        while let Some(start) = from {
            let reader = self.open(context).await?;
            let found = commands::locks_from(&MvccReader::new(&reader), search, &start)?;
            drop(reader);
            if !found.keys.is_empty() {
                self.execute_in_portions(context, &found.keys, &decide).await?;
            }
            from = found.next;
        }
        Ok(R::default())
    }

    /// Runs `decide` over all keys, one portion at a time, and returns the last response. Without
    /// keys, it runs once, because the storage must still check the region.
    ///
    /// # Errors
    /// The errors of `execute`, for the first portion that fails. Earlier portions stay written.
    pub(super) async fn execute_in_portions<K: AsRef<[u8]> + Sync, R: Send>(
        &self,
        context: &Context,
        keys: &[K],
        decide: impl Fn(&MvccReader, &[K]) -> Result<Decided<R>> + Send + Sync,
    ) -> Result<R> {
        let (mut rest, mut most) = (keys, PORTION_KEYS);
        loop {
            let (portion, later) = rest.split_at(most.min(rest.len()));
            let attempt = self.run_command(context, portion, |reader| {
                let decided = decide(reader, portion)?;
                if portion.len() > 1 && commands::entry_len(&decided.modifies) > PORTION_BYTES {
                    return Ok(Decided::only(None));
                }
                Ok(Decided::new(decided.modifies, Some(decided.response)))
            });
            match attempt.await? {
                Some(response) if later.is_empty() => return Ok(response),
                Some(_) => rest = later,
                // The changes are too large, so use smaller portions from now on.
                None => most = portion.len() / 2,
            }
        }
    }
}

#[cfg(all(test, feature = "server"))]
mod tests;
