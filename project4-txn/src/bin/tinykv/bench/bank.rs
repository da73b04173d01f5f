//! The bank workload: transfers between accounts, whose total balance never changes.
//!
//! This is the classic test of transactions. A sum is read in one snapshot while transfers are
//! running. If it differs from the initial total, a transfer was lost or only partly visible, and
//! the run ends with an error.
//!
//! Several runs may share the accounts. So opening a bank resets no balance, and each of its
//! transactions keeps the rule too: the total is the initial balance times the number of accounts.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use super::records::uniform;
use super::run::{Kind, Load, OperationError};
use crate::client::transaction::{Failed, Txn};

/// The initial balance of an account.
const INITIAL_BALANCE: i64 = 100;

/// The maximum amount of a transfer.
const MAX_TRANSFER_AMOUNT: i64 = 10;

/// The percentage of sums among the operations.
const SUM_OPERATIONS_PERCENT: u32 = 10;

/// The largest number of accounts that one transaction closes.
const MAX_CLOSED_ACCOUNTS: u32 = 1_000;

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

/// The keys and values of accounts.
type Accounts = Vec<(Vec<u8>, Vec<u8>)>;

/// Returns the money that these accounts have beyond their initial balances.
fn surplus(accounts: &Accounts) -> i64 {
    accounts.iter().map(|(_, value)| number(value).unwrap_or(0) - INITIAL_BALANCE).sum()
}

impl Load {
    /// Deletes all accounts if their total is wrong, so that a new run can succeed.
    pub(super) async fn close_wrong_bank(&self) -> Result<(), Failed> {
        let accounts = all_accounts(&mut self.begin().await?).await?;
        if surplus(&accounts) == 0 && accounts.iter().all(|(_, value)| number(value).is_some()) {
            return Ok(());
        }
        for batch in accounts.chunks(self.batch()) {
            let mut txn = self.begin().await?;
            for (key, _) in batch {
                txn.delete(key.clone());
            }
            txn.commit().await?;
        }
        Ok(())
    }

    /// Opens those of these accounts that do not exist.
    pub(super) async fn open_accounts(&self, first: u64, end: u64) -> Result<(), Failed> {
        let keys: Vec<_> = (first..end).map(account).collect();
        loop {
            let mut txn = self.begin().await?;
            for (key, _) in txn.read(&keys).await?.into_iter().filter(|(_, value)| value.is_none())
            {
                txn.put(key, INITIAL_BALANCE.to_string());
            }
            match txn.commit().await {
                Err(Failed::Conflict(_)) => {}
                Ok(_) if first == 0 => return self.close_further_accounts().await,
                done => return done.map(drop),
            }
        }
    }

    /// Deletes the further accounts of an earlier, larger bank. The first account gets their surplus.
    async fn close_further_accounts(&self) -> Result<(), Failed> {
        let mut start = account(self.initial_records);
        loop {
            let mut txn = self.begin().await?;
            let mut further = txn.scan(&start, ACCOUNT_KEY_RANGE.1, MAX_CLOSED_ACCOUNTS).await?;
            let Some((last, _)) = further.last() else { return Ok(()) };
            let next = [last, &[0][..]].concat();
            further.retain(|(key, _)| is_account(key));
            let first = account(0);
            let balance = balance(&txn.read(std::slice::from_ref(&first)).await?, &first)?;
            txn.put(first, (balance + surplus(&further)).to_string());
            for (key, _) in further {
                txn.delete(key);
            }
            match txn.commit().await {
                Err(Failed::Conflict(_)) => {}
                done => start = done.map(|_| next)?,
            }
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
        // No transfer overdraws an account, so the amount may be 0. This is still a transaction,
        // because it writes both accounts.
        let amount = amount.min(poorer.max(0));
        txn.put(from, (poorer - amount).to_string());
        txn.put(to, (richer + amount).to_string());
        txn.commit().await.map(drop)
    }

    async fn sum(&self) -> Result<(), OperationError> {
        let failed = |failed: Failed| OperationError::Error(failed.to_string());
        let mut txn = self.begin().await.map_err(failed)?;
        let accounts = all_accounts(&mut txn).await.map_err(failed)?;
        let (count, surplus) = (accounts.len(), surplus(&accounts));
        let (at, own) = (txn.start(), self.initial_records);
        if surplus != 0 {
            let expected = i64::try_from(count).unwrap_or(0) * INITIAL_BALANCE;
            let sum = expected + surplus;
            let why =
                format!("at {at}, its {count} accounts have {sum} in all, and not {expected}");
            return Err(OperationError::Wrong(format!("the bank is wrong: {why}")));
        }
        if (count as u64) < own {
            return Err(OperationError::Wrong(format!(
                "accounts are missing: at {at} there are {count} of {own}. Unless a smaller bank was opened meanwhile, they are lost"
            )));
        }
        Ok(())
    }
}

async fn all_accounts(txn: &mut Txn) -> Result<Accounts, Failed> {
    let mut accounts = txn.scan(ACCOUNT_KEY_RANGE.0, ACCOUNT_KEY_RANGE.1, u32::MAX).await?;
    accounts.retain(|(key, _)| is_account(key));
    Ok(accounts)
}

fn balance(found: &BTreeMap<Vec<u8>, Option<Vec<u8>>>, account: &[u8]) -> Result<i64, Failed> {
    let value = found.get(account).and_then(|value| value.as_deref());
    value.and_then(number).ok_or_else(|| {
        let account = String::from_utf8_lossy(account);
        Failed::Stuck(format!("`{account}` is not an account: run without --skip-load"))
    })
}
