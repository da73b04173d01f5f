//! The bank of `tinykv bench bank`, with etcd's transactions.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::task::JoinSet;
use tokio::time::sleep;

use super::etcd::EtcdConnection;
use super::etcd::wire::PutRequest;
use super::measure::{Dice, Turn};

pub const ACCOUNTS: u64 = 1_000;
const BALANCE: i64 = 100;

/// The parts of etcd's API for transactions, written by hand as in `etcd`.
mod wire {
    #[derive(Clone, PartialEq, prost::Message)]
    pub struct Range {
        #[prost(bytes = "vec", tag = "1")]
        pub key: Vec<u8>,
        #[prost(bytes = "vec", tag = "2")]
        pub range_end: Vec<u8>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct KeyValue {
        #[prost(int64, tag = "3")]
        pub mod_revision: i64,
        #[prost(bytes = "vec", tag = "5")]
        pub value: Vec<u8>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct Ranged {
        #[prost(message, repeated, tag = "2")]
        pub kvs: Vec<KeyValue>,
    }

    /// One of the two operations.
    #[derive(Clone, PartialEq, prost::Message)]
    pub struct Op {
        #[prost(message, optional, tag = "1")]
        pub range: Option<Range>,
        #[prost(message, optional, tag = "2")]
        pub put: Option<super::PutRequest>,
    }

    /// With `target` 2, requires that a key was last changed at this revision (`result` 0: equal).
    #[derive(Clone, PartialEq, prost::Message)]
    pub struct Compare {
        #[prost(int32, tag = "2")]
        pub target: i32,
        #[prost(bytes = "vec", tag = "3")]
        pub key: Vec<u8>,
        #[prost(int64, optional, tag = "6")]
        pub mod_revision: Option<i64>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct Txn {
        #[prost(message, repeated, tag = "1")]
        pub compare: Vec<Compare>,
        #[prost(message, repeated, tag = "2")]
        pub success: Vec<Op>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct OpDone {
        #[prost(message, optional, tag = "1")]
        pub range: Option<Ranged>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct TxnDone {
        #[prost(bool, tag = "2")]
        pub succeeded: bool,
        #[prost(message, repeated, tag = "3")]
        pub responses: Vec<OpDone>,
    }
}

/// The bank with etcd's transactions.
#[derive(Clone)]
pub struct EtcdBank(pub EtcdConnection);

impl EtcdBank {
    async fn txn(&mut self, txn: wire::Txn) -> wire::TxnDone {
        let done = self.0.call(txn, "/etcdserverpb.KV/Txn").await;
        done.expect("etcd answers")
    }

    pub async fn open(&mut self) {
        let accounts: Vec<u64> = (0..ACCOUNTS).collect();
        for accounts in accounts.chunks(100) {
            let success = accounts.iter().map(|n| put(*n, BALANCE)).collect();
            self.txn(wire::Txn { success, ..Default::default() }).await;
        }
    }

    /// Transfers money, and returns the number of conflicts.
    async fn transfer(&mut self, from: u64, to: u64, amount: i64) -> u64 {
        for overtaken in 0.. {
            let success = [from, to].map(|n| get(account(n), Vec::new())).to_vec();
            let read = self.txn(wire::Txn { success, ..Default::default() }).await;
            let held: Vec<wire::KeyValue> = read.responses.into_iter().flat_map(pairs).collect();
            let (poorer, richer) = (number(&held[0].value), number(&held[1].value));
            let amount = amount.min(poorer);
            let compare = [from, to].into_iter().zip(&held).map(|(n, held)| wire::Compare {
                target: 2,
                key: account(n),
                mod_revision: Some(held.mod_revision),
            });
            let compare = compare.collect();
            let success = vec![put(from, poorer - amount), put(to, richer + amount)];
            if self.txn(wire::Txn { compare, success }).await.succeeded {
                return overtaken;
            }
        }
        unreachable!("the loop ends only with a success")
    }

    async fn sum(&mut self) {
        let success = vec![get(b"bank/".to_vec(), b"bank0".to_vec())];
        let read = self.txn(wire::Txn { success, ..Default::default() }).await;
        let held: Vec<wire::KeyValue> = read.responses.into_iter().flat_map(pairs).collect();
        let sum: i64 = held.iter().map(|held| number(&held.value)).sum();
        let (accounts, expected) = (held.len() as u64, ACCOUNTS.cast_signed() * BALANCE);
        assert_eq!((accounts, sum), (ACCOUNTS, expected), "etcd's bank is wrong");
    }
}

fn account(n: u64) -> Vec<u8> {
    format!("bank/{n:010}").into_bytes()
}

fn number(value: &[u8]) -> i64 {
    std::str::from_utf8(value).ok().and_then(|text| text.parse().ok()).expect("a balance")
}

fn get(key: Vec<u8>, range_end: Vec<u8>) -> wire::Op {
    wire::Op { range: Some(wire::Range { key, range_end }), put: None }
}

fn put(n: u64, balance: i64) -> wire::Op {
    let put = PutRequest { key: account(n), value: balance.to_string().into_bytes() };
    wire::Op { put: Some(put), range: None }
}

fn pairs(done: wire::OpDone) -> Vec<wire::KeyValue> {
    done.range.map(|range| range.kvs).unwrap_or_default()
}

/// Runs one turn of etcd's bank and returns the results of its transfers.
pub async fn etcd_turn(
    connections: &[EtcdConnection],
    clients: usize,
    seconds: u64,
    seed: u64,
) -> Turn {
    let stop = Arc::new(AtomicBool::new(false));
    let conflicts = Arc::new(AtomicU64::new(0));
    let began = Instant::now();
    let mut tasks = JoinSet::new();
    for client in 0..clients {
        let mut bank = EtcdBank(connections[client % connections.len()].clone());
        let (stop, conflicts) = (stop.clone(), conflicts.clone());
        let mut dice = Dice::new(seed << 32 | client as u64);
        tasks.spawn(async move {
            let mut micros = Vec::new();
            while !stop.load(Ordering::Relaxed) {
                if dice.below(100) < 10 {
                    bank.sum().await;
                    continue;
                }
                let from = dice.below(ACCOUNTS);
                let to = (from + 1 + dice.below(ACCOUNTS - 1)) % ACCOUNTS;
                let amount = 1 + dice.below(10).cast_signed();
                let began = Instant::now();
                let overtaken = bank.transfer(from, to, amount).await;
                conflicts.fetch_add(overtaken, Ordering::Relaxed);
                micros.push(u64::try_from(began.elapsed().as_micros()).expect("not so long"));
            }
            micros
        });
    }
    sleep(Duration::from_secs(seconds)).await;
    stop.store(true, Ordering::Relaxed);
    let micros = tasks.join_all().await.into_iter().flatten().collect();
    Turn::measured(micros, began.elapsed(), conflicts.load(Ordering::Relaxed))
}
