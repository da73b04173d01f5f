//! Compares an engine that keeps long values apart with a map.

use std::fs;
use std::path::Path;

use sim::rng::Rng;

use super::*;
use crate::engine::{
    CF_DEFAULT, CF_LOCK, CfName, Direction, Durability, Engine, ExpiryCheck, Options, Snapshot,
    WriteBatch,
};
use crate::keys::{KeyRange, RAW_PREFIX};
use crate::raw::value;

const KEYS: usize = 1_500;
const FILE: &str = "kv.redb";

type Model = BTreeMap<(CfName, Vec<u8>), Vec<u8>>;

fn key(n: usize) -> Vec<u8> {
    [&[RAW_PREFIX][..], &n.to_be_bytes()].concat()
}

fn keys(start: usize, end: usize) -> KeyRange {
    KeyRange { start: key(start), end: key(end) }
}

fn open_plain(dir: &Path) -> Engine {
    Engine::open(dir, FILE, &Options { cache_bytes: 256 << 10, ..Options::default() }).unwrap()
}

fn open(dir: &Path) -> Engine {
    let engine = open_plain(dir);
    engine.separate_long_values(MIN_LONG_VALUE_BYTES).unwrap();
    engine
}

/// Returns a value that has the form of a reference to the first long value.
fn lookalike() -> Vec<u8> {
    Reference { number: to_number(1), len: 1_000, tail: [0; TAIL_BYTES] }.to_bytes()
}

fn rows(engine: &Engine, table: &'static str) -> u64 {
    engine.snapshot().unwrap().long_table(table).unwrap().unwrap().len().unwrap()
}

fn put_all(engine: &Engine, numbers: impl Iterator<Item = usize>, value: &[u8]) {
    let mut batch = WriteBatch::new();
    numbers.for_each(|n| batch.put(CF_DEFAULT, key(n), value));
    engine.write(&batch, Durability::Immediate).unwrap();
}

/// Reads a snapshot in every way, and compares the results with the model.
fn assert_shows(view: &Snapshot, model: &Model, when: &str) {
    for cf in [CF_DEFAULT, CF_LOCK] {
        let in_family = model.iter().filter(|((of, _), _)| *of == cf);
        let mut expected: Vec<_> = in_family.map(|((_, key), value)| (key, value)).collect();
        for direction in [Direction::Forward, Direction::Reverse] {
            let mut cursor = view.cursor(cf, keys(0, usize::MAX), direction).unwrap();
            for &(key, value) in &expected {
                assert!(cursor.advance().unwrap(), "{when}: a key is missing");
                assert!(cursor.key() == key && cursor.value() == value, "{when}: {key:?} differs");
            }
            assert!(!cursor.advance().unwrap(), "{when}: there is an extra key");
            expected.reverse();
        }
        for &(key, value) in expected.iter().step_by(7) {
            assert!(view.get(cf, key).unwrap().as_ref() == Some(value), "{when}: get of {key:?}");
        }
        let bytes: usize = expected.iter().map(|(key, value)| key.len() + value.len()).sum();
        let measured = view.measure(cf, keys(0, usize::MAX), u64::MAX).unwrap();
        assert_eq!(measured.bytes, bytes as u64, "{when}");
    }
}

/// Returns a raw value of any kind. Some expire at second 1.
fn random_value(rng: &mut Rng) -> Vec<u8> {
    let edge = MIN_LONG_VALUE_BYTES - TAIL_BYTES;
    let len = *rng.pick(&[0, 20, edge - 1, edge, 1_000, 1_000, 5_000]);
    let bytes = vec![rng.bytes(1)[0]; len];
    if rng.chance(5) { lookalike() } else { value::encode(&bytes, rng.chance(10).into()) }
}

/// Returns a random batch, and applies it to the model.
fn random_batch(rng: &mut Rng, model: &mut Model) -> WriteBatch {
    let mut batch = WriteBatch::new();
    // In a narrow batch, later writes meet the earlier ones.
    let (base, width) = (rng.below(KEYS), *rng.pick(&[4, KEYS]));
    for _ in 0..rng.below(12) {
        let cf = if rng.chance(90) { CF_DEFAULT } else { CF_LOCK };
        let first = (base + rng.below(width)) % KEYS;
        let end = first + *rng.pick(&[1, 1, 3, 70, 600]);
        if rng.chance(15) {
            batch.delete_range(cf, keys(first, end));
            model.retain(|(of, found), _| *of != cf || !(key(first)..key(end)).contains(found));
        } else if rng.chance(20) {
            batch.delete(cf, key(first));
            model.remove(&(cf, key(first)));
        } else {
            for n in first..end {
                let value = random_value(rng);
                batch.put(cf, key(n), value.clone());
                model.insert((cf, key(n)), value);
            }
        }
    }
    if rng.chance(50) {
        batch.simplify();
    }
    batch
}

/// Returns a directory with the files as a crash of the process would leave them.
fn crash(dir: &Path) -> tempfile::TempDir {
    let crashed = tempfile::tempdir().unwrap();
    for file in fs::read_dir(dir).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), crashed.path().join(file.file_name())).unwrap();
    }
    crashed
}

fn compare_with_a_map(seed: u64) {
    let (mut rng, mut model) = (Rng::new(seed), Model::new());
    let mut dir = tempfile::tempdir().unwrap();
    let old_release = open_plain(dir.path());
    for _ in 0..3 {
        old_release.write(&random_batch(&mut rng, &mut model), Durability::Immediate).unwrap();
    }
    drop(old_release);
    let mut engine = open(dir.path());
    for step in 0..25 {
        let when = format!("seed {seed}, step {step}");
        let (old_view, old_model) = (engine.snapshot().unwrap(), model.clone());
        engine.write(&random_batch(&mut rng, &mut model), Durability::Immediate).unwrap();
        assert_shows(&old_view, &old_model, &when);
        drop(old_view);
        match rng.below(8) {
            0 => {
                engine
                    .write(&random_batch(&mut rng, &mut model.clone()), Durability::None)
                    .unwrap();
                let crashed = crash(dir.path());
                engine = open(crashed.path());
                dir = crashed;
            }
            1 => {
                let mut batches = 0..2;
                let write = || {
                    let batch = batches.next().map(|_| random_batch(&mut rng, &mut model));
                    engine.write(&batch.unwrap_or_default(), Durability::Immediate).is_ok()
                };
                engine.shrink(write).unwrap();
            }
            2 => {
                ExpiryCheck::default().run(&engine, 1, || true).unwrap();
                model.retain(|_, stored| value::decode(stored).unwrap().1 == 0);
            }
            3 => engine.remove_unused_values(|| rng.chance(50)).unwrap(),
            _ => {}
        }
        assert_shows(&engine.snapshot().unwrap(), &model, &when);
    }
    let mut batch = WriteBatch::new();
    batch.delete_range(CF_DEFAULT, keys(0, usize::MAX));
    engine.write(&batch, Durability::None).unwrap();
    engine.remove_unused_values(|| true).unwrap();
    assert_eq!([VALUES, UNUSED].map(|table| rows(&engine, table)), [0, 0], "seed {seed}");
}

#[test]
#[cfg_attr(windows, ignore = "the open file is locked")]
fn random_batches_equal_a_map_across_crashes_shrinks_and_expiry() {
    (1..=3).for_each(compare_with_a_map);
}

#[test]
fn no_value_of_an_older_release_is_taken_for_a_reference() {
    let dir = tempfile::tempdir().unwrap();
    put_all(&open_plain(dir.path()), 0..1, &lookalike());
    let engine = open(dir.path());
    put_all(&engine, 1..3, &[7; 1_000]);
    let found = engine.snapshot().unwrap().get(CF_DEFAULT, &key(0)).unwrap();
    assert_eq!(found, Some(lookalike()));
}

#[test]
fn a_value_that_one_batch_adds_and_deletes_does_not_take_a_later_one_along() {
    let dir = tempfile::tempdir().unwrap();
    let (engine, count) = (open(dir.path()), 4 * MAX_REMOVED_PER_COMMIT);
    put_all(&engine, 1..count, &[1; 1_000]);
    let mut batch = WriteBatch::new();
    batch.put(CF_DEFAULT, key(0), [2; 1_000]);
    batch.delete_range(CF_DEFAULT, keys(0, count));
    engine.write(&batch, Durability::None).unwrap();
    put_all(&engine, 0..1, &[3; 1_000]);
    engine.remove_unused_values(|| true).unwrap();
    assert_eq!(engine.snapshot().unwrap().get(CF_DEFAULT, &key(0)).unwrap(), Some(vec![3; 1_000]));
    assert_eq!(rows(&engine, VALUES), 1);
}

#[test]
fn deleting_a_range_copies_few_pages_and_overwrites_do_not_grow_the_table_meanwhile() {
    let dir = tempfile::tempdir().unwrap();
    let (engine, count) = (open(dir.path()), 8_000);
    // Each leaf of values gets one value from each quarter of the keys.
    put_all(&engine, (0..count).map(|n| n % 4 * (count / 4) + n / 4), &[7; 1_000]);
    let mut batch = WriteBatch::new();
    batch.delete_range(CF_DEFAULT, keys(0, count / 4));
    engine.write(&batch, Durability::None).unwrap();
    assert!(engine.unsynced_page_bytes() < 2 << 20, "{} bytes", engine.unsynced_page_bytes());

    for _ in 0..3 {
        put_all(&engine, count / 4..count, &[8; 1_000]);
    }
    assert!(rows(&engine, VALUES) <= count as u64, "{} values", rows(&engine, VALUES));
}

#[test]
fn a_run_of_new_keys_fills_its_leaves() {
    let engine = Engine::in_memory(&Options::default()).unwrap();
    put_all(&engine, [0, 9_000].into_iter(), b"old");
    put_all(&engine, 1..4_000, &[7; 100]);
    let stats = engine.snapshot().unwrap().table(CF_DEFAULT).unwrap().stats().unwrap();
    assert!(stats.fragmented_bytes() < stats.stored_bytes() / 4, "{stats:?}");
}

#[test]
#[cfg_attr(windows, ignore = "the open file is locked")]
fn a_damaged_long_value_is_an_error_and_measuring_does_not_read_it() {
    let dir = tempfile::tempdir().unwrap();
    let engine = Engine::open(dir.path(), FILE, &Options { cache_bytes: 0, ..Options::default() });
    let (engine, path) = (engine.unwrap(), dir.path().join(FILE));
    engine.separate_long_values(MIN_LONG_VALUE_BYTES).unwrap();
    // Opening a table reads its root, so that must not be the damaged leaf.
    put_all(&engine, 1..50, &[6; 1_000]);
    put_all(&engine, 0..1, &[7; 1_000]);
    let mut bytes = fs::read(&path).unwrap();
    let at = bytes.windows(100).position(|window| window == [7; 100]).unwrap();
    bytes[at] = 8;
    fs::write(&path, bytes).unwrap();

    let view = engine.snapshot().unwrap();
    assert_eq!(view.measure(CF_DEFAULT, keys(0, 1), 9).unwrap().bytes, 1_009);
    let mut cursor = view.cursor(CF_DEFAULT, keys(0, 1), Direction::Forward).unwrap();
    assert!(matches!(cursor.advance(), Err(Error::Corrupt { .. })));
    assert!(view.get(CF_DEFAULT, &key(0)).is_err());
}
