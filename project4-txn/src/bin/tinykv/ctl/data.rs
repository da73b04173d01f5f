//! The commands for keys and values, raw and in transactions.

use proto::kvrpcpb::{RawDeleteRequest, RawGetRequest, RawPutRequest, RawScanRequest};

use super::{Range, Session, TxnCommand};
use crate::AnyError;
use crate::client::single_key;
use crate::client::transaction::{Committed, Protocol, Txn};
use crate::show::{say, show};

impl Session {
    pub(super) async fn get(&self, key: Vec<u8>) -> Result<(), AnyError> {
        let ask = RawGetRequest { key: key.clone().into(), ..Default::default() };
        let answer = self.client.ask(&key, ask).await?;
        said(&answer.error)?;
        say_value((!answer.not_found).then_some(&answer.value[..]))
    }

    pub(super) async fn put(&self, key: Vec<u8>, value: Vec<u8>) -> Result<(), AnyError> {
        let ask =
            RawPutRequest { key: key.clone().into(), value: value.into(), ..Default::default() };
        said(&self.client.ask(&key, ask).await?.error)
    }

    pub(super) async fn delete(&self, key: Vec<u8>) -> Result<(), AnyError> {
        let ask = RawDeleteRequest { key: key.clone().into(), ..Default::default() };
        said(&self.client.ask(&key, ask).await?.error)
    }

    /// Scans region by region.
    pub(super) async fn scan(&self, range: Range) -> Result<(), AnyError> {
        let (mut from, end, mut left) = (range.start.0, range.end.0, range.limit);
        loop {
            let ask = RawScanRequest {
                start_key: from.clone().into(),
                end_key: end.clone().into(),
                limit: left.saturating_add(1),
                ..Default::default()
            };
            let (answer, region) = self.client.ask_region(&from, ask).await?;
            for pair in &answer.kvs {
                if !say_pair(&pair.key, &pair.value, &mut left)? {
                    return Ok(());
                }
            }
            from = region.end_key.to_vec();
            if from.is_empty() || (!end.is_empty() && from >= end) {
                return Ok(());
            }
        }
    }

    pub(super) async fn txn(&mut self, command: TxnCommand) -> Result<(), AnyError> {
        self.client.require_transactions()?;
        match command {
            TxnCommand::Begin if !self.expects_more_commands => {
                Err("a transaction ends with the command that began it. \
                 Start `tinykv ctl` without a command for a prompt, or pipe the commands into it"
                    .into())
            }
            TxnCommand::Begin if self.txn.is_some() => {
                Err("a transaction is open: use `txn commit` or `txn rollback` first".into())
            }
            TxnCommand::Begin => {
                let txn = Txn::begin(self.client.clone(), Protocol::TwoPhases).await?;
                self.client.holds().hold_now(txn.start()).await;
                say(format_args!("begun at {}", txn.start()))?;
                self.txn = Some(txn);
                Ok(())
            }
            TxnCommand::Get { key } => {
                let value = match &mut self.txn {
                    Some(txn) => txn.get(&key.0).await?,
                    None => single_key::get(&self.client, &key.0).await?,
                };
                say_value(value.as_deref())
            }
            TxnCommand::Scan(Range { start, end, limit: mut left }) => {
                let mut now;
                let txn = if let Some(txn) = &mut self.txn {
                    txn
                } else {
                    now = Txn::begin(self.client.clone(), Protocol::TwoPhases).await?;
                    &mut now
                };
                for (key, value) in txn.scan(&start.0, &end.0, left.saturating_add(1)).await? {
                    say_pair(&key, &value, &mut left)?;
                }
                Ok(())
            }
            TxnCommand::Put { key, value } => self.write(key.0, Some(value.0)).await,
            TxnCommand::Delete { key } => self.write(key.0, None).await,
            TxnCommand::Commit => {
                let txn = self.txn.take().ok_or("no transaction is open: `txn begin` opens one")?;
                say_commit(txn.commit().await?)
            }
            TxnCommand::Rollback => {
                let txn = self.txn.take().ok_or("no transaction is open: `txn begin` opens one")?;
                say(format_args!("rolled back: {} writes discarded", txn.len()))?;
                Ok(())
            }
        }
    }

    /// Writes or deletes a key in the open transaction, or in a new one that is committed at once.
    async fn write(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) -> Result<(), AnyError> {
        match (&mut self.txn, value) {
            (Some(txn), Some(value)) => txn.put(key, value),
            (Some(txn), None) => txn.delete(key),
            (None, value) => say_commit(Some(single_key::write(&self.client, &key, value).await?))?,
        }
        Ok(())
    }
}

/// Prints a pair of a scan if any are `left` of its limit, and returns whether it did. Scans read one
/// pair more than their limit, which becomes a note on standard error.
fn say_pair(key: &[u8], value: &[u8], left: &mut u32) -> Result<bool, AnyError> {
    let key = show(key);
    let Some(rest) = left.checked_sub(1) else {
        eprintln!(
            "note: more keys follow, and the next is {key}: scan from there, or raise --limit"
        );
        return Ok(false);
    };
    *left = rest;
    say(format_args!("{key} = {}", show(value)))?;
    Ok(true)
}

fn say_commit(done: Option<Committed>) -> Result<(), AnyError> {
    match done {
        Some(done) => say(format_args!("started at {}, committed at {}", done.start, done.commit))?,
        None => say("nothing was written, so there is nothing to commit")?,
    }
    Ok(())
}

fn say_value(value: Option<&[u8]>) -> Result<(), AnyError> {
    Ok(say(value.map_or("(nothing)".into(), show))?)
}

fn said(error: &str) -> Result<(), AnyError> {
    if error.is_empty() { Ok(()) } else { Err(error.into()) }
}
