//! The subject's journal. It records disk operations, messages, replies and jobs in the order in
//! which they happen.
//!
//! A store writes to its disk in one place, and puts messages into an outbox in another. Suppose
//! that its adapter returned all disk operations first, and then all messages. Then a message that
//! was sent too early would seem to have waited for the fsync, and no crash could reveal the
//! mistake. So both go into one [`Recorder`]. [`Recorder::disk`] returns the `redb::StorageBackend`
//! of a file. [`Recorder::note`] records every other effect *at the moment when it leaves the
//! store*. An adapter must therefore drain the outbox before and after each call that may write.
//!
//! Clones share the journal. The lock is needed because redb requires `Sync`; only one thread uses
//! it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_bytes::ByteBuf;

use super::protocol::Effect;
use crate::disk::{DiskCall, RecordingDisk};

/// A journal of effects, with the files of one store. It covers one run of the store, from a start
/// to a stop or a crash.
#[derive(Debug, Clone, Default)]
pub struct Recorder(Arc<Mutex<Journal>>);

#[derive(Debug, Default)]
struct Journal {
    effects: Vec<Effect>,
    files: BTreeMap<String, RecordingDisk>,
}

impl Recorder {
    /// Creates a journal with the files of [`Open`](super::protocol::Open).
    pub fn new(files: impl IntoIterator<Item = (String, ByteBuf)>) -> Self {
        let recorder = Recorder::default();
        for (name, bytes) in files {
            let disk = recorder.journalled(&name, bytes.into_vec());
            recorder.lock().files.insert(name, disk);
        }
        recorder
    }

    /// Returns the file with this name. Creates it if it does not exist.
    pub fn disk(&self, name: &str) -> RecordingDisk {
        if let Some(disk) = self.lock().files.get(name) {
            return disk.clone();
        }
        let disk = self.journalled(name, Vec::new());
        self.lock().files.insert(name.to_owned(), disk.clone());
        disk
    }

    /// Returns the names of all files.
    pub fn files(&self) -> Vec<String> {
        self.lock().files.keys().cloned().collect()
    }

    /// Removes a file.
    pub fn remove(&self, name: &str) {
        let mut journal = self.lock();
        if journal.files.remove(name).is_some() {
            journal.effects.push(Effect::Remove { file: name.to_owned() });
        }
    }

    /// Executes [`Event::FailDisk`](super::protocol::Event::FailDisk).
    pub fn fail(&self, name: &str, call: DiskCall, nth: u64) {
        self.disk(name).fail(call, nth);
    }

    /// Records an effect that happens now.
    pub fn note(&self, effect: Effect) {
        self.lock().effects.push(effect);
    }

    /// Returns the effects since the last call.
    pub fn take(&self) -> Vec<Effect> {
        std::mem::take(&mut self.lock().effects)
    }

    fn journalled(&self, name: &str, bytes: Vec<u8>) -> RecordingDisk {
        // A weak reference, because the journal owns the disks.
        let (journal, file) = (Arc::downgrade(&self.0), name.to_owned());
        RecordingDisk::watched(bytes, move |op| {
            if let Some(journal) = journal.upgrade() {
                let effect = Effect::Disk { file: file.clone(), op };
                journal.lock().unwrap_or_else(PoisonError::into_inner).effects.push(effect);
            }
        })
    }

    fn lock(&self) -> MutexGuard<'_, Journal> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
