//! Executes the steps of the tables in "Isolation" on the real commands.

use proto::kvrpcpb::{KeyError, LockInfo, Mutation, Op};
use txn_suite::harness::world::{
    TTL, check, commit, get, ms, mutation, prewrite, prewrite_under, put, resolve, rollback, scan,
};

use crate::store::{self, Store, answer};

/// The data before each table.
pub const ACCOUNTS: [(&str, &str); 2] = [("alice", "100"), ("bob", "100")];

/// A timestamp oracle that issues 10, 20, 30 and so on.
struct Oracle(u64);

impl Oracle {
    fn take(&mut self) -> u64 {
        self.0 += 10;
        self.0
    }
}

/// The client of one transaction. It takes each timestamp when it first needs it.
#[derive(Default)]
struct Client {
    start_ts: Option<u64>,
    commit_ts: Option<u64>,
    /// The first key is the primary.
    writes: Vec<Mutation>,
    /// The lock that has blocked a read.
    blocker: LockInfo,
    /// The commit timestamp of that lock's owner, or 0 for a rollback.
    decision: Option<u64>,
}

/// A store with two clients.
pub struct Transactions {
    store: Store,
    oracle: Oracle,
    clients: [Client; 2],
}

impl Transactions {
    pub fn new() -> Self {
        let store = store::empty();
        for (key, value) in ACCOUNTS {
            answer(store.kv_prewrite(prewrite(1, &[put(key.as_bytes(), value.as_bytes())])));
            assert_eq!(answer(store.kv_commit(commit(1, 2, &[key.as_bytes()]))).error, None);
        }
        Transactions { store, oracle: Oracle(0), clients: Default::default() }
    }

    /// Executes a step of client 0 or 1, and returns the answer in the words of the book.
    pub fn step(&mut self, client: usize, words: &[&str]) -> String {
        let (store, oracle, client) = (&self.store, &mut self.oracle, &mut self.clients[client]);
        let start_ts = *client.start_ts.get_or_insert_with(|| oracle.take());
        let mut commit_ts = || *client.commit_ts.get_or_insert_with(|| oracle.take());
        let keys: Vec<&[u8]> = client.writes.iter().map(|write| &write.key[..]).collect();
        match *words {
            ["take", "start_ts"] => start_ts.to_string(),
            ["take", "commit_ts"] => commit_ts().to_string(),
            ["get", key] => {
                let response = answer(store.kv_get(get(key.as_bytes(), start_ts)));
                let Some(error) = response.error else { return text(&response.value) };
                client.blocker = error.locked.expect("only a lock stops a read");
                "locked".into()
            }
            ["scan", from] => {
                let response = answer(store.kv_scan(scan(from.as_bytes(), 1, start_ts)));
                assert_eq!(response.error, None);
                response.pairs.first().map_or("nothing".into(), |pair| text(&pair.key))
            }
            ["put", key, value] => {
                client.writes.push(put(key.as_bytes(), value.as_bytes()));
                String::new()
            }
            ["lock", key] => {
                client.writes.push(mutation(Op::Lock, key.as_bytes(), b""));
                String::new()
            }
            ["prewrite", key, value] => {
                let write = put(key.as_bytes(), value.as_bytes());
                client.writes.push(write.clone());
                let request = prewrite_under(&client.writes[0].key, start_ts, &[write]);
                outcome(answer(store.kv_prewrite(request)).errors.pop())
            }
            ["commit", key] => {
                let request = commit(start_ts, commit_ts(), &[key.as_bytes()]);
                outcome(answer(store.kv_commit(request)).error)
            }
            ["commit"] => {
                let mut locked = answer(store.kv_prewrite(prewrite(start_ts, &client.writes)));
                let finish = || answer(store.kv_commit(commit(start_ts, commit_ts(), &keys))).error;
                outcome(locked.errors.pop().or_else(finish))
            }
            ["roll", "back"] => {
                assert_eq!(answer(store.kv_batch_rollback(rollback(start_ts, &keys))).error, None);
                String::new()
            }
            ["wait"] => {
                oracle.0 += ms(TTL + 1);
                String::new()
            }
            ["check", primary] => {
                assert_eq!(client.blocker.primary_lock, primary);
                let request = check(primary.as_bytes(), client.blocker.lock_version, oracle.take());
                let status = answer(store.kv_check_txn_status(request));
                assert_eq!(status.error, None);
                client.decision = status.lock_info.is_none().then_some(status.commit_version);
                match client.decision {
                    None => "alive".into(),
                    Some(0) => "rolled back".into(),
                    Some(at) => format!("committed at {at}"),
                }
            }
            ["resolve", key] => {
                assert_eq!(client.blocker.key, key);
                let decision = client.decision.expect("a check comes before a resolve");
                let request = resolve(client.blocker.lock_version, decision);
                outcome(answer(store.kv_resolve_lock(request)).error)
            }
            _ => panic!("{words:?} is not a known step"),
        }
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into()
}

fn outcome(error: Option<KeyError>) -> String {
    error.map_or("ok", |error| if error.conflict.is_some() { "conflict" } else { "refused" }).into()
}
