//! Tests on a disk that fails one sync as Linux does: it drops the pages, and later calls succeed.

use std::mem;

use sim::disk::{DiskCall, DiskOp, RecordingDisk};

use super::*;
use crate::Result;
use crate::engine::upkeep::checksums::Damage;
use crate::engine::{CF_DEFAULT, Durability, Engine, MIN_LONG_VALUE_BYTES, Options, WriteBatch};

const KEYS: u32 = 100;

#[derive(Debug, Default)]
struct Medium {
    bytes: Vec<u8>,
    syncs: u32,
    /// The number of the sync that fails, or 0.
    failing: u32,
    /// True if the next read fails.
    has_bad_sector: bool,
}

#[derive(Debug, Clone, Default)]
struct Disk {
    cache: RecordingDisk,
    medium: Arc<Mutex<Medium>>,
}

impl Disk {
    fn syncs(&self) -> u32 {
        lock(&self.medium).syncs
    }
}

impl StorageBackend for Disk {
    fn len(&self) -> Result<u64, BackendError> {
        self.cache.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        if mem::take(&mut lock(&self.medium).has_bad_sector) {
            return Err(io::Error::other("a bad sector").into());
        }
        self.cache.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.cache.set_len(len)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.cache.write(offset, data)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut medium = lock(&self.medium);
        medium.syncs += 1;
        let fails = medium.syncs == medium.failing;
        for op in self.cache.take_ops() {
            match op {
                DiskOp::SetLen(len) => medium.bytes.resize(len.try_into().unwrap(), 0),
                DiskOp::Write { offset, data } if !fails => {
                    let at = usize::try_from(offset).unwrap();
                    medium.bytes[at..at + data.len()].copy_from_slice(&data);
                }
                _ => {}
            }
        }
        if fails { Err(io::Error::other("a failed sync").into()) } else { Ok(()) }
    }
}

/// Opens an engine whose cache holds about a third of one round.
fn open(disk: impl StorageBackend) -> Engine {
    let options = Options { cache_bytes: 128 << 10, ..Options::default() };
    let engine = Engine::with_checked_backend(disk, &options).unwrap();
    engine.separate_long_values(MIN_LONG_VALUE_BYTES).unwrap();
    engine
}

fn put(engine: &Engine, round: u8, how: Durability) -> Result<()> {
    let mut batch = WriteBatch::new();
    (0..KEYS).for_each(|n| batch.put(CF_DEFAULT, format!("{round}-{n}"), [round; 3_000]));
    engine.write(&batch, how)
}

fn read(engine: &Engine, round: u8) -> Result<()> {
    for n in 0..KEYS {
        let found = engine.snapshot()?.get(CF_DEFAULT, format!("{round}-{n}").as_bytes())?;
        assert!(found == Some(vec![round; 3_000]), "key {n} of round {round} is lost");
    }
    Ok(())
}

#[test]
fn a_failed_sync_is_final_and_loses_no_durable_commit() {
    for nth in 1.. {
        let disk = Disk::default();
        let engine = open(disk.clone());
        let failing = disk.syncs() + nth;
        lock(&disk.medium).failing = failing;
        let mut durable = 0;
        for round in [1, 3, 5] {
            // Like a server, this goes on after the error of a single call.
            let _ = put(&engine, round, Durability::None).and_then(|()| read(&engine, round));
            if put(&engine, round + 1, Durability::Immediate).is_ok() {
                durable = round + 1;
            }
        }
        if disk.syncs() < failing {
            assert!(nth > 3 && durable == 6);
            break;
        }
        let refusals = [engine.check(), read(&engine, 1), put(&engine, 9, Durability::None)];
        drop(engine);
        let restarted = open(RecordingDisk::new(mem::take(&mut lock(&disk.medium).bytes)));
        (1..=durable).try_for_each(|round| read(&restarted, round)).unwrap();
        assert_eq!(disk.syncs(), failing, "no sync may follow the failed one");
        for refusal in refusals {
            assert!(refusal.is_err_and(|e| e.to_string().contains("a failed sync")), "sync {nth}");
        }
    }
}

#[test]
fn only_a_durable_commit_syncs_and_a_new_length_is_durable_before_its_header() {
    let disk = RecordingDisk::default();
    let engine = open(disk.clone());
    let (len, _) = (disk.len().unwrap(), disk.take_ops());
    for round in 0..8 {
        put(&engine, round, Durability::None).unwrap();
        assert!(!disk.take_ops().contains(&DiskOp::Sync), "a commit without durability has synced");
        read(&engine, round).unwrap();
        let ops = disk.take_ops();
        assert!(!ops.is_empty() && !ops.contains(&DiskOp::Sync), "a reader only writes: {ops:?}");
    }
    assert!(disk.len().unwrap() > len);
    put(&engine, 8, Durability::Immediate).unwrap();
    let mut ops = disk.take_ops();
    ops.retain(|op| matches!(op, DiskOp::Sync | DiskOp::Write { offset: 0, .. }));
    assert!(matches!(ops[..], [DiskOp::Sync, DiskOp::Write { .. }, DiskOp::Sync]), "{ops:?}");
}

#[test]
fn a_failed_write_is_final_even_in_a_reader_but_not_in_a_copy() {
    let disk = RecordingDisk::default();
    let engine = open(disk.clone());
    put(&engine, 1, Durability::None).unwrap();
    disk.fail(DiskCall::Write, 1);
    assert!(read(&engine, 1).is_err() && engine.check().is_err());

    let damage = Damage::default();
    let checksums = Checksums::new("kv.redb".into(), damage.clone(), u64::MAX).for_copy();
    let copy = CheckedFile::new(disk, checksums.clone());
    assert!(copy.write(4096, &[0; 4096]).is_err() && damage.get().is_none());
    checksums.start_saving();
    assert!(copy.write(4096, &[0; 4096]).is_err() && damage.get().is_some());
}

#[test]
fn one_failed_read_is_final() {
    let disk = Disk::default();
    let engine = open(disk.clone());
    put(&engine, 1, Durability::Immediate).unwrap();
    assert!(read(&engine, 1).is_ok() && engine.check().is_ok());
    lock(&disk.medium).has_bad_sector = true;
    assert!(read(&engine, 1).is_err());
    let error = engine.check().expect_err("redb refuses all work, so the server must stop");
    assert!(error.to_string().contains("a bad sector"), "{error}");
}

#[test]
fn a_failed_change_of_the_length_or_the_header_is_final() {
    type Call = fn(&CheckedFile<RecordingDisk>) -> Result<(), BackendError>;
    let calls: [Call; 2] = [
        |file| file.set_len(8192),
        |file| file.write(0, &[0; 320]).and_then(|()| file.sync_data()),
    ];
    for call in calls {
        let (disk, damage) = (RecordingDisk::default(), Damage::default());
        disk.fail(DiskCall::Write, 1);
        let file =
            CheckedFile::new(disk, Checksums::new("kv.redb".into(), damage.clone(), u64::MAX));
        assert!(call(&file).is_err() && damage.get().is_some());
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_start_reads_the_disk_and_not_the_cache() {
    let read_from_disk = || {
        let counts = std::fs::read_to_string("/proc/thread-self/io").unwrap_or_default();
        let bytes = counts.lines().find_map(|line| line.strip_prefix("read_bytes: "));
        bytes.map_or(0, |bytes| bytes.parse::<u64>().unwrap())
    };
    let reaches_disk = |work: &dyn Fn()| {
        let before = read_from_disk();
        work();
        read_from_disk() - before >= u64::from(KEYS) * 3_000
    };
    // The system's temporary folder is often in memory, and the folder of the builds rarely is.
    let dir = tempfile::tempdir_in(std::env::current_exe().unwrap().parent().unwrap()).unwrap();
    let open = || Engine::open(dir.path(), "kv.redb", &Options::default()).unwrap();
    put(&open(), 1, Durability::Immediate).unwrap();
    let has_disk = reaches_disk(&|| {
        let mut file = File::open(dir.path().join("kv.redb")).unwrap();
        rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed).unwrap();
        io::copy(&mut file, &mut io::sink()).unwrap();
    });
    if !has_disk {
        return sim::skip::skip("the system counts no reads from this disk");
    }
    assert!(reaches_disk(&|| drop(open())));
}
