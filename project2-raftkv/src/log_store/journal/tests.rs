//! Tests of the journal on a disk that loses power, and on one that damages bytes.
//!
//! Between two syncs, a disk may write sectors in any order, and each of them several times. So
//! after a power failure, each sector has any one of its contents since the last sync,
//! independently of the other sectors.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use proto::eraftpb::Entry;
use redb::BackendError;

use super::*;

/// Space for a few records, so that most cases fill the journal.
const LEN: usize = 8 << 10;

#[derive(Debug, Default)]
struct Sectors {
    /// The content that the program reads.
    bytes: Vec<u8>,
    /// The earlier contents of each sector since the last sync, the oldest first. All other sectors
    /// are durable.
    unsynced: BTreeMap<usize, Vec<Vec<u8>>>,
    fails_next_sync: bool,
}

#[derive(Debug, Clone, Default)]
struct Disk(Arc<Mutex<Sectors>>);

impl Disk {
    fn of(bytes: Vec<u8>) -> Disk {
        Disk(Arc::new(Mutex::new(Sectors { bytes, ..Sectors::default() })))
    }

    fn lock(&self) -> MutexGuard<'_, Sectors> {
        self.0.lock().expect("no test panics in here")
    }

    /// Returns the content after a kill -9.
    fn killed(&self) -> Vec<u8> {
        self.lock().bytes.clone()
    }

    /// Returns a possible content after a power failure. `choices` select the content of each
    /// sector.
    fn cut(&self, choices: &[prop::sample::Index]) -> Vec<u8> {
        let sectors = self.lock();
        let mut bytes = sectors.bytes.clone();
        for ((sector, contents), choice) in sectors.unsynced.iter().zip(choices.iter().cycle()) {
            let at = sector * SECTOR_BYTES;
            // The newest content is already there.
            if let Some(old) = contents.get(choice.index(contents.len() + 1)) {
                bytes[at..at + old.len()].copy_from_slice(old);
            }
        }
        bytes
    }
}

impl StorageBackend for Disk {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.lock().bytes.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let at = usize::try_from(offset).map_err(io::Error::other)?;
        out.copy_from_slice(&self.lock().bytes[at..at + out.len()]);
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.lock().bytes.resize(usize::try_from(len).map_err(io::Error::other)?, 0);
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        if std::mem::take(&mut self.lock().fails_next_sync) {
            return Err(io::Error::other("a failed sync").into());
        }
        self.lock().unsynced.clear();
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let at = usize::try_from(offset).map_err(io::Error::other)?;
        let sectors = &mut *self.lock();
        for sector in at / SECTOR_BYTES..(at + data.len()).div_ceil(SECTOR_BYTES) {
            let old =
                sectors.bytes[sector * SECTOR_BYTES..].iter().take(SECTOR_BYTES).copied().collect();
            sectors.unsynced.entry(sector).or_default().push(old);
        }
        sectors.bytes[at..at + data.len()].copy_from_slice(data);
        Ok(())
    }
}

/// Creates a batch with one entry of this many bytes.
fn batch(n: u64, bytes: usize) -> LogBatch {
    let entry = Entry { index: n, data: vec![0x5a; bytes].into(), ..Default::default() };
    LogBatch { ops: vec![LogOp::Append { region: 1, entries: vec![entry] }], sync: false }
}

/// The shrinker's thread folds, too, so the log writer may not have seen the failure.
#[test]
fn a_journal_accepts_nothing_after_a_failed_sync() {
    let disk = Disk::default();
    let mut journal = Journal::create(disk.clone(), LEN).unwrap();
    let record = journal.record(&batch(1, 10));
    disk.lock().fails_next_sync = true;
    assert!(journal.prepare_next().is_err());
    assert!(journal.append(&record, true).is_err());
    assert!(journal.prepare_next().is_err());
}

/// A journal after some writes, with its expected content.
struct Work {
    disk: Disk,
    /// The epoch that the table names.
    epoch: u64,
    written: Vec<LogOp>,
    /// The number of operations that are durable now, and that were durable before the last sync.
    synced: usize,
    synced_before: usize,
}

/// Writes records with these lengths, each with or without a sync. Length 0 folds the journal. With
/// `preparing`, the work ends in the middle of a fold.
fn work(steps: &[(usize, bool)], preparing: bool) -> Work {
    let disk = Disk::default();
    let mut journal = Journal::create(disk.clone(), LEN).unwrap();
    journal.prepare_next().unwrap();
    journal.begin_next();
    let (mut written, mut synced, mut synced_before) = (Vec::new(), 0, 0);
    for (n, &(bytes, sync)) in (1..).zip(steps) {
        let batch = batch(n, bytes);
        let record = journal.record(&batch);
        if bytes == 0 || journal.end + record.len() > journal.len {
            journal.prepare_next().unwrap();
            journal.begin_next();
            (written, synced, synced_before) = (Vec::new(), 0, 0);
            continue;
        }
        journal.append(&record, sync).unwrap();
        written.extend(batch.ops);
        if sync {
            (synced_before, synced) = (synced, written.len());
        }
    }
    if preparing {
        journal.prepare_next().unwrap();
        (synced_before, synced) = (written.len(), written.len());
    }
    Work { disk, epoch: journal.epoch, written, synced, synced_before }
}

impl Work {
    fn open(&self, bytes: Vec<u8>, marked: bool) -> Result<Vec<LogOp>> {
        let epoch = Epoch { number: self.epoch, marked };
        Journal::open(Disk::of(bytes), LEN, epoch).map(|(_, batch)| batch.ops)
    }

    /// Returns true if the found operations are the first written ones, and at least `least` of
    /// them.
    fn has(&self, found: &[LogOp], least: usize) -> bool {
        found.len() >= least && self.written.starts_with(found)
    }
}

fn steps() -> impl Strategy<Value = Vec<(usize, bool)>> {
    // Most records are smaller than a sector, and some are larger than two.
    let bytes = prop_oneof![1 => Just(0_usize), 12 => 1..300_usize, 3 => 300..1500_usize];
    vec((bytes, any::<bool>()), 0..40)
}

/// Runs the test with the same cases every time.
fn check<S: Strategy>(strategy: S, test: impl Fn(S::Value) -> Result<(), TestCaseError>) {
    let config = Config { cases: 400, failure_persistence: None, ..Config::default() };
    let rng = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    TestRunner::new_with_rng(config, rng).run(&strategy, test).unwrap_or_else(|e| panic!("{e}"));
}

#[test]
fn a_power_cut_loses_unsynced_records_alone_and_is_never_refused() {
    let choices = vec(any::<prop::sample::Index>(), 1..64);
    check((steps(), any::<bool>(), choices), |(steps, preparing, choices)| {
        let work = work(&steps, preparing);
        let found = work.open(work.disk.cut(&choices), true);
        let found = found.map_err(|e| TestCaseError::fail(format!("refused: {e}")))?;
        prop_assert!(work.has(&found, work.synced), "{} of {}", found.len(), work.synced);
        Ok(())
    });
}

#[test]
fn a_damaged_byte_is_refused_or_loses_no_synced_record() {
    let place = (any::<prop::sample::Index>(), 1..=255_u8);
    check((steps(), place, any::<bool>()), |(steps, (at, flip), cut)| {
        let work = work(&steps, false);
        // A power failure may lose the last mark, which is the only record of the last sync.
        let (mut bytes, least) = if cut {
            (work.disk.cut(&[at]), work.synced_before)
        } else {
            (work.disk.killed(), work.synced)
        };
        // Half of the damaged bytes are in records, and half anywhere in the file.
        let used = if flip % 2 == 0 { bytes.len() } else { LEN / 2 };
        bytes[at.index(used)] ^= flip;
        match work.open(bytes, true) {
            Ok(found) => prop_assert!(work.has(&found, least), "{} of {least}", found.len()),
            Err(Error::Corrupt(_)) => {}
            Err(other) => return Err(TestCaseError::fail(other.to_string())),
        }
        Ok(())
    });
}

#[test]
fn a_journal_that_was_cut_or_emptied_is_refused() {
    check((steps(), any::<prop::sample::Index>()), |(steps, at)| {
        let work = work(&steps, false);
        let mut bytes = work.disk.killed();
        bytes.truncate(at.index(bytes.len()));
        prop_assert!(matches!(work.open(bytes, true), Err(Error::Corrupt(_))));
        prop_assert!(matches!(
            work.open(vec![0; LEN + 2 * SECTOR_BYTES], true),
            Err(Error::Corrupt(_))
        ));
        Ok(())
    });
}

#[test]
fn any_bytes_can_be_read() {
    check((steps(), vec(any::<u8>(), 64), any::<prop::sample::Index>()), |(steps, noise, at)| {
        let work = work(&steps, false);
        let mut bytes = work.disk.killed();
        let at = at.index(bytes.len() - noise.len());
        bytes[at..at + noise.len()].copy_from_slice(&noise);
        for marked in [false, true] {
            if let Ok(found) = work.open(bytes.clone(), marked) {
                prop_assert!(work.has(&found, 0));
            }
        }
        Ok(())
    });
}

#[test]
fn a_record_in_the_middle_is_named_by_its_offset() {
    let work = work(&[(100, true), (100, true), (100, true)], false);
    let mut bytes = work.disk.killed();
    let journal =
        Journal { file: Box::new(Disk::default()), len: LEN, epoch: 1, end: 0, sync_error: None };
    let second = journal.record(&batch(1, 100)).len();
    bytes[second + 50] ^= 1;
    let said = work.open(bytes, true).unwrap_err().to_string();
    assert!(said.contains(&format!("raft.wal: the record at byte {second} is damaged")), "{said}");
}

#[test]
fn a_journal_of_the_first_release_ends_at_its_first_broken_record() {
    let work = work(&[(100, true), (100, true), (100, true)], false);
    let mut bytes = work.disk.killed();
    bytes.truncate(LEN);
    assert_eq!(work.open(bytes.clone(), false).unwrap(), work.written);
    bytes[200] ^= 1;
    assert_eq!(work.open(bytes, false).unwrap(), work.written[..1]);
}

#[test]
fn a_journal_and_a_table_of_different_copies_are_refused() {
    let open = |work: &Work, number| {
        let epoch = Epoch { number, marked: true };
        Journal::open(Disk::of(work.disk.killed()), LEN, epoch).map(|(_, batch)| batch.ops.len())
    };
    // Epoch 3 has a durable record.
    let work = work(&[(0, false), (0, false), (9, true)], false);
    assert_eq!(work.epoch, 3);
    assert_eq!(open(&work, 3).unwrap(), 1);
    for table in [1, 2, 4, 5, 6] {
        let said = open(&work, table).unwrap_err().to_string();
        assert!(said.contains("not from the same copy"), "the table names epoch {table}: {said}");
    }
}
