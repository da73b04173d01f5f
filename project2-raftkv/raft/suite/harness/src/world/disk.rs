//! The data that a node asked to store, and the part of it that is durable.
//!
//! The data of a Ready goes into a queue when the Ready is advanced. The test decides when it
//! becomes durable, in order. A crash before that loses it. So a [`Disk`] has two images:
//! [`Disk::durable`], which a restart finds, and [`Disk::written`], which the running node can
//! read.

use std::collections::VecDeque;

use prost::Message as _;
use proto::eraftpb::{ConfState, Entry, HardState, Snapshot};

use crate::protocol::Durable;

/// The contents of a disk at one moment.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Image {
    /// Term, vote and commit index.
    pub hard: HardState,
    pub conf: ConfState,
    /// The index of the last entry that changed the members, or 0 if no entry has changed them.
    pub conf_index: u64,
    /// Index and term of the last entry that exists only in a snapshot.
    pub truncated: (u64, u64),
    /// The data of that snapshot.
    pub snapshot_data: Vec<u8>,
    /// The log after the snapshot.
    pub entries: Vec<Entry>,
}

impl Image {
    /// Returns the index and term of the last entry.
    pub fn last(&self) -> (u64, u64) {
        self.entries.last().map_or(self.truncated, |entry| (entry.index, entry.term))
    }

    /// Returns the term of the entry at `index`. Returns `None` after the end of the log and before
    /// the last entry of the snapshot.
    pub fn term(&self, index: u64) -> Option<u64> {
        if index == self.truncated.0 {
            return Some(self.truncated.1);
        }
        self.entry(index).map(|entry| entry.term)
    }

    /// Returns the entry at `index`.
    pub fn entry(&self, index: u64) -> Option<&Entry> {
        let offset = index.checked_sub(self.truncated.0 + 1)?;
        self.entries.get(usize::try_from(offset).ok()?)
    }

    /// Returns whether the entry `index@term` is in the log or covered by the snapshot.
    pub fn holds(&self, index: u64, term: u64) -> bool {
        index <= self.truncated.0 || self.term(index) == Some(term)
    }

    /// Returns the terms of all entries, from the first one on.
    pub fn terms(&self) -> Vec<u64> {
        self.entries.iter().map(|entry| entry.term).collect()
    }

    fn write(&mut self, write: &Write) {
        if let Some(snapshot) = &write.snapshot {
            let metadata = snapshot.metadata.clone().unwrap_or_default();
            self.truncated = (metadata.index, metadata.term);
            self.conf = metadata.conf_state.unwrap_or_default();
            self.conf_index = metadata.index;
            self.snapshot_data = snapshot.data.to_vec();
            self.entries.clear();
            self.hard.commit = self.hard.commit.max(metadata.index);
        }
        if let Some(first) = write.entries.first() {
            let keep = first.index.saturating_sub(self.truncated.0 + 1);
            self.entries.truncate(usize::try_from(keep).unwrap_or(usize::MAX));
            self.entries.extend_from_slice(&write.entries);
        }
        if let Some(hard) = write.hard_state {
            self.hard = hard;
        }
    }

    fn compact(&mut self, index: u64, data: Vec<u8>) {
        if let Some(term) = self.term(index)
            && index > self.truncated.0
        {
            self.entries.retain(|entry| entry.index > index);
            self.truncated = (index, term);
            self.snapshot_data = data;
        }
    }

    /// Returns the contents in the form that a node receives when it starts.
    pub fn to_durable(&self) -> Durable {
        Durable {
            hard_state: self.hard.encode_to_vec().into(),
            conf_state: self.conf.encode_to_vec().into(),
            truncated: self.truncated,
            snapshot_data: self.snapshot_data.clone().into(),
            entries: self.entries.iter().map(|entry| entry.encode_to_vec().into()).collect(),
        }
    }
}

/// The data that one Ready asks to store.
#[derive(Debug, Clone, Default)]
pub struct Write {
    /// The new hard state.
    pub hard_state: Option<HardState>,
    /// The new entries. They replace the log from the index of the first one on.
    pub entries: Vec<Entry>,
    /// A snapshot to install before the entries.
    pub snapshot: Option<Snapshot>,
}

/// A disk with a queue of writes.
#[derive(Debug, Clone, Default)]
pub struct Disk {
    durable: Image,
    written: Image,
    queue: VecDeque<(u64, Write)>,
}

impl Disk {
    /// Creates a disk with these durable contents.
    pub fn new(image: Image) -> Self {
        Disk { durable: image.clone(), written: image, queue: VecDeque::new() }
    }

    /// Returns the contents that certainly survive a crash.
    pub fn durable(&self) -> &Image {
        &self.durable
    }

    /// Returns the contents after all queued writes.
    pub fn written(&self) -> &Image {
        &self.written
    }

    /// Returns the number of Readys in the queue.
    pub(crate) fn waiting(&self) -> usize {
        self.queue.len()
    }

    /// Returns the number of the first queued Ready whose write removes this entry. A crash right
    /// after that write loses the entry.
    pub(crate) fn removed_by(&self, entry: &Entry) -> Option<u64> {
        let removes = |write: &Write| {
            let place =
                write.entries.first().and_then(|first| entry.index.checked_sub(first.index));
            place.is_some_and(|place| {
                let place = usize::try_from(place).unwrap_or(usize::MAX);
                write.entries.get(place) != Some(entry)
            })
        };
        self.queue.iter().find(|(_, write)| removes(write)).map(|(number, _)| *number)
    }

    /// Adds the data of Ready `number` to the queue.
    pub fn write(&mut self, number: u64, write: Write) {
        self.written.write(&write);
        self.queue.push_back((number, write));
    }

    /// Makes Ready `number` and all earlier ones durable.
    pub(crate) fn persist(&mut self, number: u64) {
        while self.queue.front().is_some_and(|(first, _)| *first <= number) {
            if let Some((_, write)) = self.queue.pop_front() {
                self.durable.write(&write);
            }
        }
    }

    /// Simulates a power failure. The first `lucky` queued Readys have just become durable; the
    /// others are lost.
    pub fn crash(&mut self, lucky: usize) {
        for (_, write) in std::mem::take(&mut self.queue).iter().take(lucky) {
            self.durable.write(write);
        }
        self.written = self.durable.clone();
    }

    /// Compacts the log up to `index`, which is covered by a snapshot with this data.
    pub fn compact(&mut self, index: u64, data: &[u8]) {
        self.durable.compact(index, data.to_vec());
        self.written.compact(index, data.to_vec());
    }

    /// Records that the entry at `index` was applied and changed the members. This is durable at
    /// once, like the applied index.
    pub fn change(&mut self, index: u64, conf: &ConfState) {
        for image in [&mut self.durable, &mut self.written] {
            image.conf = conf.clone();
            image.conf_index = index;
        }
        self.know_committed(index);
    }

    /// Records that `index` was applied and is therefore committed. The applied index is on the
    /// same disk.
    pub(crate) fn know_committed(&mut self, index: u64) {
        for image in [&mut self.durable, &mut self.written] {
            image.hard.commit = image.hard.commit.max(index);
        }
    }
}
