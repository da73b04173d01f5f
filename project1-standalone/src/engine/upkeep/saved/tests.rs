use std::io::{Seek as _, SeekFrom};

use sim::rng::Draw;
use tempfile::{TempDir, tempdir};

use super::*;
use crate::engine::{CF_DEFAULT, Durability, Engine, Options, WriteBatch};
use crate::{Error, Result};

const KEYS: u64 = 300;

/// A change to the files in a directory.
type Change<'a> = &'a dyn Fn(&Path);

/// A key whose page is neither read at the start, nor shared with the keys of [`put`].
const COLD: &str = "cold-150";

fn open(dir: &Path) -> Result<Engine> {
    Engine::open_saving_from(0, dir, "kv.redb", &Options { cache_bytes: 0, ..Options::default() })
}

fn put(engine: &Engine, prefix: &str, keys: impl Iterator<Item = u64>, byte: u8, how: Durability) {
    let mut batch = WriteBatch::new();
    keys.for_each(|n| batch.put(CF_DEFAULT, format!("{prefix}-{n:03}"), [byte; 500]));
    engine.write(&batch, how).unwrap();
}

fn filled() -> (TempDir, Engine) {
    let dir = tempdir().unwrap();
    let engine = open(dir.path()).unwrap();
    put(&engine, "cold", 0..KEYS, 0, Durability::None);
    put(&engine, "key", 0..KEYS, 0, Durability::Immediate);
    (dir, engine)
}

fn get(engine: &Engine, key: &str) -> Result<u8> {
    Ok(engine.snapshot()?.get(CF_DEFAULT, key.as_bytes())?.expect("it was written")[0])
}

fn values(engine: &Engine) -> Vec<u8> {
    (0..KEYS).map(|n| get(engine, &format!("key-{n:03}")).unwrap()).collect()
}

/// Copies the files as a `kill -9` would leave them.
fn crash(dir: &TempDir) -> TempDir {
    let copy = tempdir().unwrap();
    for file in fs::read_dir(dir).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), copy.path().join(file.file_name())).unwrap();
    }
    copy
}

/// Changes the value of [`COLD`] in the file, and returns true if the start does not notice it.
fn starts_lazily(dir: TempDir) -> bool {
    let path = dir.path().join("kv.redb");
    let (bytes, mut file) =
        (fs::read(&path).unwrap(), File::options().write(true).open(path).unwrap());
    for at in (0..bytes.len()).step_by(4096) {
        let page = &bytes[at..at + 4096];
        // 1 marks a leaf.
        if page[0] == 1 && page.windows(COLD.len()).any(|key| key == COLD.as_bytes()) {
            file.seek(SeekFrom::Start(at as u64 + 1000)).unwrap();
            file.write_all(b"damage").unwrap();
        }
    }
    let is_corrupt = |error: Option<Error>| matches!(error, Some(Error::Corrupt { .. }));
    let started = open(dir.path()).map(|engine| assert!(is_corrupt(get(&engine, COLD).err())));
    assert!(is_corrupt(open(dir.path()).err()), "known damage is refused at the start");
    started.is_ok()
}

#[test]
#[cfg_attr(windows, ignore = "the open file is locked")]
fn a_start_reads_no_data_after_a_crash_a_stop_or_a_shrink() {
    let (mut dice, (mut dir, mut engine)) = (Draw::new(43), filled());
    let (mut durable, mut visible) = (values(&engine), values(&engine));
    for step in 1..=40 {
        let keys: Vec<_> = (0..=dice.number() % 60).map(|_| dice.number() % KEYS).collect();
        for &n in &keys {
            visible[usize::try_from(n).unwrap()] = step;
        }
        let event = dice.number() % 6;
        let how = if event < 2 { Durability::Immediate } else { Durability::None };
        put(&engine, "key", keys.into_iter(), step, how);
        match event {
            2 => engine.shrink(|| true).unwrap(),
            3 => {
                drop(engine);
                assert!(starts_lazily(crash(&dir)), "a stop at step {step}");
                engine = open(dir.path()).unwrap();
            }
            4 => {
                let crashed = crash(&dir);
                (engine, dir) = (open(crashed.path()).unwrap(), crashed);
                visible.clone_from(&durable);
            }
            _ => {}
        }
        if event < 4 {
            durable.clone_from(&visible);
        }
        assert_eq!(values(&open(crash(&dir).path()).unwrap()), durable, "step {step}");
        assert!(starts_lazily(crash(&dir)), "event {event} at step {step}");
    }
}

#[test]
#[cfg_attr(windows, ignore = "the open file is locked")]
fn a_start_verifies_every_page_if_the_saved_file_does_not_fit() {
    let (dir, engine) = filled();
    let older = fs::read(dir.path().join("kv.sums")).unwrap();
    put(&engine, "key", 0..KEYS, 1, Durability::Immediate);
    let sums = |dir: &Path| dir.join("kv.sums");
    let cases: [(&str, Change<'_>); 4] = [
        ("missing", &|dir| fs::remove_file(sums(dir)).unwrap()),
        ("older", &|dir| fs::write(sums(dir), &older).unwrap()),
        ("damaged", &|dir| {
            let mut bytes = fs::read(sums(dir)).unwrap();
            bytes[16] ^= 1;
            fs::write(sums(dir), bytes).unwrap();
        }),
        ("written by an engine that saves nothing", &|dir| {
            let engine = Engine::open(dir, "kv.redb", &Options::default()).unwrap();
            put(&engine, "key", 0..KEYS, 1, Durability::Immediate);
        }),
    ];
    for (case, change) in cases {
        let [intact, damaged] = [(); 2].map(|()| crash(&dir));
        change(intact.path());
        assert_eq!(values(&open(intact.path()).unwrap()), [1; 300], "{case}");
        assert!(starts_lazily(intact), "{case}: that start has saved the checksums again");
        change(damaged.path());
        assert!(!starts_lazily(damaged), "{case}");
    }
}

#[test]
#[cfg_attr(windows, ignore = "the open file is locked")]
fn a_truncated_file_is_refused_or_complete() {
    let (dir, _engine) = filled();
    let len = dir.path().join("kv.redb").metadata().unwrap().len();
    for len in (4096..len).step_by(5 * 4096) {
        let cut = crash(&dir);
        File::options().write(true).open(cut.path().join("kv.redb")).unwrap().set_len(len).unwrap();
        match open(cut.path()) {
            Ok(engine) => assert_eq!(values(&engine), [0; 300], "{len} bytes"),
            Err(error) => assert!(matches!(error, Error::Corrupt { .. }), "{len} bytes: {error}"),
        }
    }
}

#[test]
fn the_saved_file_stays_short_and_a_small_database_has_none() {
    let (dir, engine) = filled();
    let len = |name| dir.path().join(name).metadata().unwrap().len();
    (0..150).for_each(|byte| put(&engine, "key", 0..KEYS, byte, Durability::Immediate));
    assert!(len("kv.sums") < len("kv.redb") / 50, "{} bytes", len("kv.sums"));
    drop(engine);
    drop(Engine::open_lazily(dir.path(), "kv.redb", &Options::default()).unwrap());
    assert!(!dir.path().join("kv.sums").exists());
}

#[test]
fn commits_go_on_if_the_checksums_cannot_be_saved() {
    let dir = tempdir().unwrap();
    fs::create_dir(dir.path().join("kv.sums")).unwrap();
    put(&open(dir.path()).unwrap(), "key", 0..KEYS, 1, Durability::Immediate);
    assert_eq!(values(&open(dir.path()).unwrap()), [1; 300]);
}

#[test]
fn a_replay_ends_at_its_header_and_never_passes_damage() {
    for seed in 0..500 {
        let mut dice = Draw::new(seed);
        let mut below = |n: usize| usize::try_from(dice.number() % n as u64).unwrap();
        let (mut bytes, mut entries, mut ends) = (Vec::new(), Vec::new(), Vec::new());
        for header in 0..4 {
            let mut word = || u32::try_from(below(1 << 31)).unwrap();
            let changed: Vec<_> = (0..word() % 4).map(|_| (word(), word())).collect();
            bytes.extend(frame(header, &changed));
            entries.extend(changed);
            ends.push((header, bytes.len(), entries.clone()));
        }
        let (at, mut flipped) = (below(bytes.len()), bytes.clone());
        flipped[at] ^= 1 << below(8);
        for (header, end, entries) in ends {
            assert_eq!(replay(&bytes, header).as_ref(), Some(&entries), "seed {seed}");
            let intact = (end <= at).then_some(entries);
            assert_eq!(replay(&bytes[..at], header), intact, "seed {seed}");
            assert_eq!(replay(&flipped, header), intact, "seed {seed}");
        }
    }
}
