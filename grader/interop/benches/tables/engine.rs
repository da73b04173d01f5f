//! Compares the engine with bare redb on the same work.
//!
//! Each side has a file with one table of a hundred thousand keys and the same cache. Both do the
//! same reads and writes in the same order. The engine should be at most a tenth slower. It adds
//! names of column families, batches that are collected first, and errors that say who must act.

use std::hint::black_box;

use criterion::measurement::WallTime;
use criterion::{BatchSize, BenchmarkGroup, Criterion, Throughput};
use redb::ReadableTable as _;
use standalone::engine::{CF_DEFAULT, Direction, Durability, Engine, Options, WriteBatch};
use standalone::keys::KeyRange;
use tempfile::TempDir;

use super::bare::{Bare, CACHE};

const KEYS: u64 = 100_000;
const BATCH: u64 = 1000;

fn key(n: u64) -> Vec<u8> {
    format!("rkey{n:012}").into_bytes()
}

fn value(n: u64) -> Vec<u8> {
    let mut value = format!("value of {n:020} ").into_bytes();
    value.resize(100, b'.');
    value
}

/// Returns all keys in an order that looks random. The step has no common factor with their number,
/// so each key has its turn.
fn shuffled() -> impl Iterator<Item = u64> {
    (0..u64::MAX).map(|n| n.wrapping_mul(61_803) % KEYS)
}

/// Returns endless batches of a thousand pairs to write.
fn batches() -> impl Iterator<Item = Vec<(Vec<u8>, Vec<u8>)>> {
    let (mut order, len) = (shuffled(), usize::try_from(BATCH).expect("a thousand"));
    std::iter::repeat_with(move || order.by_ref().take(len).map(|n| (key(n), value(n))).collect())
}

fn write(engine: &Engine, pairs: &[(Vec<u8>, Vec<u8>)], durability: Durability) {
    let mut batch = WriteBatch::new();
    for (key, value) in pairs {
        batch.put(CF_DEFAULT, &key[..], &value[..]);
    }
    engine.write(&batch, durability).unwrap();
}

/// Creates both sides with the same data.
fn filled(dir: &TempDir) -> (Engine, Bare) {
    let options = Options { cache_bytes: CACHE, ..Options::default() };
    let engine = Engine::open(dir.path(), "engine.redb", &options).unwrap();
    let bare = Bare::create(dir);
    for (_, pairs) in (0..KEYS / BATCH).zip(batches()) {
        write(&engine, &pairs, Durability::Immediate);
        bare.write(&pairs, redb::Durability::Immediate);
    }
    (engine, bare)
}

/// Measures one side. Creating the inputs is not part of the time.
fn side<I, O>(
    group: &mut BenchmarkGroup<WallTime>,
    name: &str,
    mut inputs: impl Iterator<Item = I>,
    mut work: impl FnMut(I) -> O,
) {
    group.bench_function(name, |b| {
        b.iter_batched(|| inputs.next().unwrap(), &mut work, BatchSize::SmallInput);
    });
}

pub fn run() {
    let mut criterion = Criterion::default().configure_from_args();
    let dir = TempDir::new().unwrap();
    let (engine, bare) = filled(&dir);
    let keys = || shuffled().map(key);

    // A `RawGet` also takes a snapshot and then reads one key.
    let mut group = criterion.benchmark_group("get");
    side(&mut group, "engine", keys(), |key| {
        engine.snapshot().unwrap().get(CF_DEFAULT, &key).unwrap().unwrap()
    });
    side(&mut group, "bare", keys(), |key| {
        bare.snapshot().get(&key[..]).unwrap().unwrap().value().to_vec()
    });
    group.finish();

    let mut group = criterion.benchmark_group("get in one snapshot");
    let snapshot = engine.snapshot().unwrap();
    side(&mut group, "engine", keys(), |key| snapshot.get(CF_DEFAULT, &key).unwrap().unwrap());
    let table = bare.snapshot();
    side(&mut group, "bare", keys(), |key| table.get(&key[..]).unwrap().unwrap().value().to_vec());
    group.finish();

    let mut group = criterion.benchmark_group("scan of 1000");
    group.throughput(Throughput::Elements(BATCH));
    let ranges = || shuffled().map(|n| n % (KEYS - BATCH)).map(|n| (key(n), key(n + BATCH)));
    side(&mut group, "engine", ranges(), |(start, end)| {
        let snapshot = engine.snapshot().unwrap();
        let range = KeyRange { start, end };
        let mut cursor = snapshot.cursor(CF_DEFAULT, range, Direction::Forward).unwrap();
        while cursor.advance().unwrap() {
            black_box((cursor.key(), cursor.value()));
        }
    });
    side(&mut group, "bare", ranges(), |(start, end)| {
        for pair in bare.snapshot().range(&start[..]..&end[..]).unwrap() {
            let (key, value) = pair.unwrap();
            black_box((key.value(), value.value()));
        }
    });
    group.finish();

    for (name, ours, theirs) in [
        ("write of 1000, not durable", Durability::None, redb::Durability::None),
        ("write of 1000, durable", Durability::Immediate, redb::Durability::Immediate),
    ] {
        let mut group = criterion.benchmark_group(name);
        group.throughput(Throughput::Elements(BATCH));
        side(&mut group, "engine", batches(), |pairs| write(&engine, &pairs, ours));
        side(&mut group, "bare", batches(), |pairs| bare.write(&pairs, theirs));
        group.finish();
    }
    criterion.final_summary();
}
