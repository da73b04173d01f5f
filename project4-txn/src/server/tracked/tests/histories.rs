//! On seeded histories with all kinds of records, the service answers as the plain handlers do.

use proto::kvrpcpb::{CommitRequest, PessimisticRollbackRequest};
use sim::rng::Rng;

use super::*;
use crate::api::respond;
use crate::{Caller, Workarounds};

const SEEDS: u64 = 20;
const CALLS: usize = 300;

/// All timestamps are below this one, so that calls often meet a record at their own.
const END_TS: u64 = 600;

/// Two stores with the same history. Calls go to the service of one and the handlers of the other.
struct Twins {
    skipping: TestStore,
    plain: TestStore,
    rng: Rng,
}

/// Makes a call at both twins, and compares the responses.
macro_rules! compare {
    ($twins:ident, $call:ident, $request:expr) => {
        compare!($twins, $call, $twins.plain.txn, $request)
    };
    ($twins:ident, $call:ident, $handlers:expr, $request:expr) => {{
        let request = $request;
        let response = $twins.skipping.service.$call(Request::new(request.clone())).await;
        let expected = respond($handlers.$call(request.clone()).await);
        assert_eq!(response.unwrap().into_inner(), expected.unwrap(), "{request:?}");
    }};
}

impl Twins {
    fn timestamp(&mut self) -> u64 {
        10 + self.rng.below(usize::try_from(END_TS).unwrap() - 10) as u64
    }

    async fn write(&self, modify: Modify) {
        write(&*self.skipping.tracked, vec![modify.clone()]).await;
        write(&*self.plain.tracked, vec![modify]).await;
    }

    /// Writes a record at this timestamp, unless there is one. Few records change the value.
    async fn add_record(&mut self, ts: u64, lock_percent: u32) {
        let reader = self.plain.disk.data.reader(&Context::default()).await.unwrap();
        if reader.get_cf(CF_WRITE, &key::version_key(KEY, ts.into())).unwrap().is_some() {
            return;
        }
        let start_ts = TimeStamp::new(ts - 1 - self.rng.below(5) as u64);
        let mut new = match self.rng.below(200) {
            0 => Write::new(WriteKind::Delete, start_ts, None),
            1 | 2 => Write::new(WriteKind::Put, start_ts, Some(ts.to_string().into())),
            _ if self.rng.chance(lock_percent) => Write::new(WriteKind::Lock, start_ts, None),
            _ => Write::rollback(ts.into(), true),
        };
        new.has_overlapped_rollback = new.kind != WriteKind::Rollback && self.rng.chance(20);
        self.write(record(ts, &new)).await;
    }

    async fn read(&mut self) {
        let version = self.timestamp();
        compare!(self, kv_get, GetRequest { key: KEY.into(), version, ..Default::default() });
        let reverse = self.rng.chance(50);
        compare!(self, kv_scan, ScanRequest { limit: 9, version, reverse, ..Default::default() });
    }

    /// Runs a transaction that may start at any time, and leaves no lock.
    async fn transact(&mut self) {
        let (start_version, keys) = (self.timestamp(), vec![KEY.into()]);
        let is_pessimistic = self.rng.chance(50);
        let for_update_ts = if is_pessimistic { self.timestamp() } else { 0 };
        if is_pessimistic {
            compare!(self, kv_pessimistic_lock, pessimistic_lock(start_version, for_update_ts));
        }
        let op = *self.rng.pick(&[Op::Put, Op::Del, Op::Insert, Op::Lock, Op::Lock, Op::Lock]);
        let value = start_version.to_string().into();
        let mutation = Mutation { op: op.into(), key: KEY.into(), value, ..Default::default() };
        let prewrite = PrewriteRequest {
            mutations: vec![mutation],
            primary_lock: KEY.into(),
            start_version,
            for_update_ts,
            pessimistic_actions: if is_pessimistic { vec![1] } else { Vec::new() },
            ..Default::default()
        };
        let handlers = Workarounds::default().handlers(self.plain.txn.clone(), Caller::Other);
        compare!(self, kv_prewrite, handlers, prewrite);
        if self.rng.chance(10) {
            let commit_version = start_version.max(for_update_ts) + 1;
            let keys = keys.clone();
            let commit =
                CommitRequest { start_version, commit_version, keys, ..Default::default() };
            compare!(self, kv_commit, commit);
        }
        let rollback = BatchRollbackRequest { start_version, keys: keys.clone(), context: None };
        compare!(self, kv_batch_rollback, rollback);
        let unlock =
            PessimisticRollbackRequest { start_version, for_update_ts, keys, ..Default::default() };
        compare!(self, kv_pessimistic_rollback, unlock);
    }
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn skipping_changes_no_answer() {
    for seed in 0..SEEDS {
        let (skipping, plain) =
            (TestStore::with_rollbacks(0).await, TestStore::with_rollbacks(0).await);
        let mut twins = Twins { skipping, plain, rng: Rng::new(seed) };
        let lock_percent = *twins.rng.pick(&[1, 50, 99]);
        // The newest timestamps stay free, so that some transactions have no conflict.
        for ts in (10..END_TS * 3 / 4).step_by(2) {
            twins.add_record(ts, lock_percent).await;
        }
        for _ in 0..CALLS {
            let ts = twins.timestamp();
            match twins.rng.below(10) {
                0 | 1 => twins.add_record(ts, lock_percent).await,
                2 => {
                    let key = key::version_key(KEY, ts.into());
                    twins.write(Modify::Delete { cf: CF_WRITE, key }).await;
                }
                3..6 => twins.transact().await,
                _ => twins.read().await,
            }
        }
        let (skipping_moves, plain_moves) =
            (twins.skipping.disk.moves.load(Relaxed), twins.plain.disk.moves.load(Relaxed));
        assert!(skipping_moves < plain_moves, "seed {seed} has skipped no run");
    }
}
