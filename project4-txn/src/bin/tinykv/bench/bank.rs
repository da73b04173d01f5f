//! The bank workload: transfers between accounts, whose total balance never changes.
//!
//! This is the classic test of transactions. A sum is read in one snapshot while transfers are
//! running. If it differs from the initial total, a transfer was lost or only partly visible, and
//! the run ends with an error.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use super::records::uniform;
use super::run::{Kind, Load, OperationError};
use crate::client::transaction::Failed;

/// The initial balance of an account.
const INITIAL_BALANCE: i64 = 100;

/// The maximum amount of a transfer.
const MAX_TRANSFER_AMOUNT: i64 = 10;

/// The percentage of sums among the operations.
const SUM_OPERATIONS_PERCENT: u32 = 10;

/// The range of keys that contains all accounts. It may have other programs' keys, too.
const ACCOUNT_KEY_RANGE: (&[u8], &[u8]) = (b"bank/0", b"bank/:");

fn account(n: u64) -> Vec<u8> {
    format!("bank/{n:010}").into_bytes()
}

/// Returns true if a key has the form of [`account`].
fn is_account(key: &[u8]) -> bool {
    let digits = key.strip_prefix(b"bank/").unwrap_or_default();
    digits.len() == 10 && digits.iter().all(u8::is_ascii_digit)
}

fn number(value: &[u8]) -> Option<i64> {
    std::str::from_utf8(value).ok()?.parse().ok()
}

impl Load {
    pub(super) async fn open_accounts(&self, first: u64, end: u64) -> Result<(), Failed> {
        if first == 0 {
            self.close_accounts().await?;
        }
        let mut txn = self.begin().await?;
        for n in first..end {
            txn.put(account(n), INITIAL_BALANCE.to_string());
        }
        txn.commit().await.map(drop)
    }

    /// Deletes the additional accounts of an earlier, larger bank.
    async fn close_accounts(&self) -> Result<(), Failed> {
        let mut start = account(self.initial_records);
        loop {
            let mut txn = self.begin().await?;
            let old = txn.scan(&start, ACCOUNT_KEY_RANGE.1, 1_000).await?;
            let Some((last, _)) = old.last() else { return Ok(()) };
            start = [last, &[0][..]].concat();
            for (key, _) in old.into_iter().filter(|(key, _)| is_account(key)) {
                txn.delete(key);
            }
            txn.commit().await?;
        }
    }

    pub(super) async fn bank_operation(
        &self,
        rng: &mut ChaCha8Rng,
    ) -> Result<Kind, OperationError> {
        if rng.random_range(0..100) < SUM_OPERATIONS_PERCENT {
            return self.sum().await.map(|()| Kind::Sum);
        }
        let from = uniform(rng, self.initial_records);
        let to = (from + 1 + uniform(rng, self.initial_records - 1)) % self.initial_records;
        let amount = rng.random_range(1..=MAX_TRANSFER_AMOUNT);
        loop {
            match self.transfer(from, to, amount).await {
                Ok(()) => return Ok(Kind::Transfer),
                Err(Failed::Conflict(_)) => {
                    self.conflicts.fetch_add(1, Ordering::Relaxed);
                }
                Err(failed) => return Err(OperationError::Error(failed.to_string())),
            }
        }
    }

    async fn transfer(&self, from: u64, to: u64, amount: i64) -> Result<(), Failed> {
        let mut txn = self.begin().await?;
        let (from, to) = (account(from), account(to));
        let found = txn.read(&[from.clone(), to.clone()]).await?;
        let (poorer, richer) = (balance(&found, &from)?, balance(&found, &to)?);
        // Balances never become negative, so the amount may be 0. This is still a transaction,
        // because it writes both accounts.
        let amount = amount.min(poorer);
        txn.put(from, (poorer - amount).to_string());
        txn.put(to, (richer + amount).to_string());
        txn.commit().await.map(drop)
    }

    async fn sum(&self) -> Result<(), OperationError> {
        let failed = |failed: Failed| OperationError::Error(failed.to_string());
        let mut txn = self.begin().await.map_err(failed)?;
        let mut accounts =
            txn.scan(ACCOUNT_KEY_RANGE.0, ACCOUNT_KEY_RANGE.1, u32::MAX).await.map_err(failed)?;
        accounts.retain(|(key, _)| is_account(key));
        let sum: i64 = accounts.iter().filter_map(|(_, value)| number(value)).sum();
        let (count, expected) = (
            accounts.len() as u64,
            i64::try_from(self.initial_records).unwrap_or(0) * INITIAL_BALANCE,
        );
        if count == self.initial_records && sum == expected {
            return Ok(());
        }
        Err(OperationError::Wrong(format!(
            "the bank is wrong: at {} there are {count} accounts with {sum} in all; it began with {} accounts and {expected}",
            txn.start(),
            self.initial_records
        )))
    }
}

fn balance(found: &BTreeMap<Vec<u8>, Option<Vec<u8>>>, account: &[u8]) -> Result<i64, Failed> {
    let value = found.get(account).and_then(|value| value.as_deref());
    value.and_then(number).ok_or_else(|| {
        let account = String::from_utf8_lossy(account);
        Failed::Stuck(format!("`{account}` is not an account: run without --skip-load"))
    })
}
