//! Random work on three stores at their limit, and then the way out that the refusal prints.
//! `SMALL_DISKS_SEED` chooses other work.

use std::collections::BTreeMap;

use interop::wait::until;
use proto::kvrpcpb::GetRequest;
use sim::rng::Rng;

use super::disks::{RESERVE, SmallDisks, Written, call, keys};

/// The number of keys of each kind, and of those that one write changes.
const KEYS: usize = 2_000;
const BATCH: usize = 10;

/// Long keys make the records of deletes and rollbacks large.
const KEY_BYTES: usize = 2_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Raw,
    Txn,
}

/// The cluster, and the values that it has acknowledged.
struct Run {
    disks: SmallDisks,
    model: BTreeMap<(Kind, Vec<u8>), Option<Vec<u8>>>,
}

impl Run {
    async fn write(&mut self, kind: Kind, keys: &[Vec<u8>], value: Option<&[u8]>) -> Written {
        let written = match kind {
            Kind::Raw => self.disks.raw(keys, value).await,
            Kind::Txn => self.disks.txn(keys, value).await,
        };
        // An earlier attempt of a refused raw write may have succeeded, with a lost answer.
        let is_done = written.is_ok()
            || (kind == Kind::Raw && self.disks.raw_get(&keys[0]).await.as_deref() == value);
        for key in keys {
            let known = self.model.entry((kind, key.clone())).or_default();
            if is_done {
                *known = value.map(<[u8]>::to_vec);
            }
        }
        self.disks.assert_running();
        written
    }

    /// Reads one key of each batch, because a batch is written as a whole.
    async fn verify(&self) {
        for ((kind, key), value) in self.model.iter().step_by(BATCH) {
            let found = if *kind == Kind::Raw {
                self.disks.raw_get(key).await
            } else {
                let (key, version) = (key.clone().into(), self.disks.now().await);
                let get = GetRequest { key, version, ..Default::default() };
                let answer = call!(self.disks, kv_get, get);
                assert_eq!(answer.error, None);
                (!answer.not_found).then(|| answer.value.to_vec())
            };
            let name = String::from_utf8_lossy(&key[..7]);
            assert!(found == *value, "{kind:?} key {name} does not have its acknowledged value");
        }
    }
}

#[tokio::test]
async fn no_acknowledged_write_is_lost_at_the_limit_and_the_way_out_works() {
    let Some(disks) = SmallDisks::start(3, &[]).await else { return };
    let seed = std::env::var("SMALL_DISKS_SEED").map_or(1, |seed| seed.parse().unwrap());
    let (mut rng, all) = (Rng::new(seed), keys(0..KEYS, KEY_BYTES));
    let batches: Vec<_> = all.chunks(BATCH).collect();
    let mut run = Run { disks, model: BTreeMap::new() };
    for store in 0..3 {
        run.disks.leave(store, RESERVE + 56 + rng.below(4) as u64);
    }

    let (mut refusals, mut advice) = (0, String::new());
    while refusals < 100 {
        let (kind, batch) = (*rng.pick(&[Kind::Raw, Kind::Txn]), *rng.pick(&batches));
        let value = rng.chance(80).then(|| rng.bytes(100).repeat(1 + rng.below(400)));
        if let Err(refusal) = run.write(kind, batch, value.as_deref()).await {
            refusals += 1;
            // A store may be full until its log is truncated. Its advice then names no deletes.
            if !refusal.contains("takes no writes") {
                advice = refusal;
            }
            if refusals % 25 == 0 {
                run.disks.restart(rng.below(3));
            }
        }
    }
    run.verify().await;

    let collect = advice.split('`').nth(1).and_then(|words| words.strip_prefix("tinykv ctl "));
    let collect = collect.expect("the refusal names a command");
    let stored = run.model.iter().step_by(BATCH).filter(|(_, value)| value.is_some());
    let stored: Vec<_> = stored.map(|(key, _)| key.clone()).collect();
    // Some data stays, so that the last check has values to find.
    for (kind, first) in stored.into_iter().filter(|_| rng.chance(90)) {
        let batch = *batches.iter().find(|batch| batch[0] == first).unwrap();
        until("a delete", async || {
            let deleted = run.write(kind, batch, None).await;
            deleted.map_err(|_| run.disks.ctl(collect)).ok()
        })
        .await;
    }
    assert!(run.disks.ctl(collect).contains("regions collected"));
    until("health", async || run.disks.ctl("health").contains("healthy").then_some(())).await;
    for kind in [Kind::Raw, Kind::Txn] {
        until("a put", async || run.write(kind, batches[0], Some(b"v")).await.ok()).await;
    }
    run.verify().await;
}
