//! The single operations of a run.

use std::sync::atomic::Ordering;

use proto::kvrpcpb::{KvPair, RawGetRequest, RawPutRequest, RawScanRequest};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use super::records::{key, latest, value, zipfian};
use super::run::{Kind, Load, OperationError};
use super::{Mix, Workload};
use crate::client::Client;
use crate::client::transaction::{Failed, Txn};

/// The maximum number of records in a scan.
const MAX_SCAN_RECORDS: u32 = 100;

impl Load {
    pub(super) async fn begin(&self) -> Result<Txn, Failed> {
        Txn::begin(self.client.clone(), self.protocol).await
    }

    /// Executes one operation for this client, and returns its kind.
    pub(super) async fn operation(
        &self,
        client: u32,
        rng: &mut ChaCha8Rng,
    ) -> Result<Kind, OperationError> {
        let mix = match self.workload {
            Workload::Raw(mix) | Workload::Txn(mix) => mix,
            Workload::Bank => return self.bank_operation(rng).await,
            Workload::ReadBack => return self.read_back_operation(client, rng).await,
        };
        let dice = rng.random_range(0..100);
        let kind = match (mix, dice) {
            (Mix::A | Mix::F, ..50) | (Mix::B | Mix::D, ..95) | (Mix::C, _) => Kind::Read,
            (Mix::E, ..95) => Kind::Scan,
            (Mix::A | Mix::B, _) => Kind::Update,
            (Mix::D | Mix::E, _) => Kind::Insert,
            (Mix::F, _) => Kind::ReadModifyWrite,
        };
        let rows = self.current_records.load(Ordering::Relaxed);
        let n = match kind {
            Kind::Insert => self.current_records.fetch_add(1, Ordering::Relaxed),
            _ if mix == Mix::D => latest(rng, rows),
            _ => zipfian(rng, rows),
        };
        let done = match self.workload {
            Workload::Raw(_) => self.raw(kind, key(n), rng).await,
            _ => self.transaction(kind, key(n), rng).await.map_err(|failed| failed.to_string()),
        };
        done.map(|()| kind).map_err(OperationError::Error)
    }

    async fn raw(&self, kind: Kind, key: Vec<u8>, rng: &mut ChaCha8Rng) -> Result<(), String> {
        match kind {
            Kind::Scan => {
                self.raw_scan(key, b"", rng.random_range(1..=MAX_SCAN_RECORDS)).await.map(drop)
            }
            Kind::Update | Kind::Insert => {
                raw_put(&self.client, key, value(rng, self.value_size)).await
            }
            Kind::ReadModifyWrite => {
                raw_get(&self.client, &key).await?;
                raw_put(&self.client, key, value(rng, self.value_size)).await
            }
            _ => raw_get(&self.client, &key).await,
        }
    }

    /// Scans region by region. An empty `end` means no bound.
    pub(super) async fn raw_scan(
        &self,
        start: Vec<u8>,
        end: &[u8],
        limit: u32,
    ) -> Result<Vec<KvPair>, String> {
        let (mut from, mut left) = (start, limit);
        let mut pairs = Vec::new();
        loop {
            let ask = RawScanRequest {
                start_key: from.clone().into(),
                end_key: end.to_vec().into(),
                limit: left,
                ..Default::default()
            };
            let answered = self.client.ask_region(&from, ask).await;
            let (answer, region) = answered.map_err(|e| e.to_string())?;
            left = left.saturating_sub(u32::try_from(answer.kvs.len()).unwrap_or(u32::MAX));
            pairs.extend(answer.kvs);
            let ends_here = !end.is_empty() && end <= &region.end_key[..];
            if left == 0 || ends_here || region.end_key.is_empty() {
                return Ok(pairs);
            }
            from = region.end_key.to_vec();
        }
    }

    /// Executes one operation as a transaction, and repeats it after a conflict.
    async fn transaction(
        &self,
        kind: Kind,
        key: Vec<u8>,
        rng: &mut ChaCha8Rng,
    ) -> Result<(), Failed> {
        let limit = rng.random_range(1..=MAX_SCAN_RECORDS);
        let value = value(rng, self.value_size);
        loop {
            let mut txn = self.begin().await?;
            match kind {
                Kind::Scan => return txn.scan(&key, b"", limit).await.map(drop),
                Kind::Read => return txn.get(&key).await.map(drop),
                Kind::ReadModifyWrite => drop(txn.get(&key).await?),
                _ => {}
            }
            txn.put(key.clone(), value.clone());
            match txn.commit().await {
                Err(Failed::Conflict(_)) => {
                    self.conflicts.fetch_add(1, Ordering::Relaxed);
                }
                done => return done.map(drop),
            }
        }
    }
}

async fn raw_get(client: &Client, key: &[u8]) -> Result<(), String> {
    let ask = RawGetRequest { key: key.to_vec().into(), ..Default::default() };
    let answer = client.ask(key, ask).await.map_err(|e| e.to_string())?;
    if answer.error.is_empty() { Ok(()) } else { Err(answer.error) }
}

pub(super) async fn raw_put(client: &Client, key: Vec<u8>, value: Vec<u8>) -> Result<(), String> {
    let ask = RawPutRequest { key: key.clone().into(), value: value.into(), ..Default::default() };
    let answer = client.ask(&key, ask).await.map_err(|e| e.to_string())?;
    if answer.error.is_empty() { Ok(()) } else { Err(answer.error) }
}
