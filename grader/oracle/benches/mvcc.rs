//! The costs of MVCC on the real engine: a get, a scan and a prewrite, by the number of versions.
//!
//! The commands only decide, so nothing is written while they are measured. All data is in the
//! engine's cache.

use criterion::{BenchmarkId, Criterion};
use futures_util::FutureExt as _;
use proto::kvrpcpb::{CommitRequest, Context, Mutation, PrewriteRequest, ScanRequest};
use standalone::engine::{Engine, Options};
use standalone::{Modify, StandaloneStorage, Storage};
use txn::commands;
use txn::mvcc::{MvccReader, Reading};

const KEYS: u64 = 10_000;

fn key(n: u64) -> Vec<u8> {
    format!("user{n:08}").into_bytes()
}

fn prewrite(keys: impl Iterator<Item = u64>, start_version: u64) -> PrewriteRequest {
    let put =
        |n| Mutation { key: key(n).into(), value: vec![b'v'; 100].into(), ..Default::default() };
    let mutations: Vec<Mutation> = keys.map(put).collect();
    let primary_lock = mutations[0].key.clone();
    PrewriteRequest { mutations, primary_lock, start_version, ..Default::default() }
}

/// Runs a command on the current data. This storage never waits.
fn read<T>(storage: &StandaloneStorage, command: impl FnOnce(MvccReader) -> T) -> T {
    let reader = storage.reader(&Context::default()).now_or_never().unwrap().unwrap();
    command(MvccReader::new(&reader))
}

/// Commits one more version of every key.
fn add_version(storage: &StandaloneStorage, start_version: u64) {
    let write = |batch: Vec<Modify>| {
        storage.write(&Context::default(), batch).now_or_never().unwrap().unwrap();
    };
    let request = prewrite(0..KEYS, start_version);
    write(read(storage, |reader| commands::prewrite(&reader, &request, None)).unwrap().modifies);
    let keys = request.mutations.into_iter().map(|mutation| mutation.key).collect();
    let commit_version = start_version + 1;
    let request = CommitRequest { keys, start_version, commit_version, ..Default::default() };
    write(read(storage, |reader| commands::commit(&reader, &request)).unwrap().modifies);
}

fn main() {
    let mut criterion = Criterion::default().configure_from_args();
    for versions in [1, 20] {
        let dir = tempfile::tempdir().unwrap();
        let engine = Engine::open(dir.path(), "kv.redb", &Options::default()).unwrap();
        let storage = StandaloneStorage::new(engine);
        (1..=versions).for_each(|version| add_version(&storage, version * 10));
        let now = Reading::at(1_000.into());
        // The step has no common factor with the number of keys, so the order looks random.
        let mut order = (0..u64::MAX).map(|n| n * 6_181 % (KEYS - 100));
        let mut measure = |name: &str, command: &dyn Fn(MvccReader, u64)| {
            criterion.bench_with_input(BenchmarkId::new(name, versions), &(), |bench, ()| {
                bench.iter(|| read(&storage, |reader| command(reader, order.next().unwrap())));
            });
        };
        measure("get", &|reader, n| {
            assert!(!commands::get(&reader, &key(n), &now).unwrap().not_found);
        });
        measure("scan of 100", &|reader, n| {
            let (start_key, version) = (key(n).into(), now.ts.get());
            let request = ScanRequest { start_key, version, limit: 100, ..Default::default() };
            assert_eq!(commands::scan(reader, &request, now.clone()).unwrap().pairs.len(), 100);
        });
        measure("prewrite of 10", &|reader, n| {
            let decided = commands::prewrite(&reader, &prewrite(n..n + 10, 1_000), None).unwrap();
            assert_eq!(decided.modifies.len(), 10);
        });
    }
    criterion.final_summary();
}
