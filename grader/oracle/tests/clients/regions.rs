//! The regions of a run, their leaders, and the data that all replicas share.
//!
//! Clients group their keys by the first letter, and the network finds the region of that letter. So a
//! region may have several letters until it splits. A request goes to the leader that the region had
//! when it was sent, and is refused if the region has changed since.

use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::FutureExt;
use proto::errorpb::{self, NotLeader};
use proto::kvrpcpb::Context;
use proto::metapb::{self, RegionEpoch};
use standalone::engine::{CF_LOCK, CF_WRITE, CfName, Direction};
use standalone::keys::KeyRange;
use standalone::pd::SoloRegions;
use standalone::storage::DynCursor;
use standalone::{Error, MemStorage, Modify, Result, Storage, StorageReader};
use txn_suite::harness::protocol::Cf;
use txn_suite::harness::rows::{Row, encode};

use crate::cluster::{LETTERS, region_of};
use crate::project4::tricky::{Inner, Tricky};

#[derive(Clone)]
pub(crate) struct Region {
    pub letters: RangeInclusive<u8>,
    /// The id of the store that leads it.
    pub leader: u64,
    /// It rises with each split.
    pub version: u64,
    pub term: u64,
}

impl Region {
    pub fn id(&self) -> u64 {
        region_of(&[*self.letters.start()])
    }

    /// Returns the key at which the next region starts.
    pub fn end(&self) -> Vec<u8> {
        vec![self.letters.end() + 1]
    }

    pub fn epoch(&self) -> RegionEpoch {
        RegionEpoch { conf_ver: 1, version: self.version }
    }
}

/// Clones share the regions and the data.
#[derive(Clone)]
pub(crate) struct Regions {
    all: Arc<Mutex<Vec<Region>>>,
    data: Arc<Tricky>,
}

impl Regions {
    /// Creates one region for each letter, each on its own store, or one region for all.
    pub fn new(is_split: bool) -> Self {
        let region = |first: u8, last: u8| Region {
            letters: first..=last,
            leader: region_of(&[first]),
            version: 1,
            term: 1,
        };
        let all = if is_split {
            LETTERS.map(|letter| region(letter, letter)).into()
        } else {
            vec![region(LETTERS[0], LETTERS[2])]
        };
        Regions {
            all: Arc::new(Mutex::new(all)),
            data: Arc::new(Tricky::new(Inner::Memory(MemStorage::new()))),
        }
    }

    fn all(&self) -> MutexGuard<'_, Vec<Region>> {
        self.all.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change<T>(&self, letter: u8, change: impl FnOnce(&mut Region) -> T) -> T {
        let mut all = self.all();
        let region = all.iter_mut().find(|region| region.letters.contains(&letter));
        change(region.expect("each letter has a region"))
    }

    pub fn of(&self, letter: u8) -> Region {
        self.change(letter, |region| region.clone())
    }

    /// Makes `letter` the start of a region, if it is not one yet.
    pub fn split(&self, letter: u8) {
        let right = self.change(letter, |left| {
            let (first, last) = left.letters.clone().into_inner();
            (first < letter).then(|| {
                left.letters = first..=letter - 1;
                left.version += 1;
                Region { letters: letter..=last, ..left.clone() }
            })
        });
        self.all().extend(right);
    }

    pub fn elect(&self, letter: u8, store: u64) {
        self.change(letter, |region| {
            region.leader = store;
            region.term += 1;
        });
    }

    /// Returns the locks and records of all regions.
    pub fn rows(&self) -> Vec<Row> {
        let opened = self.data.peek().now_or_never();
        let reader = opened.and_then(Result::ok).expect("memory neither waits nor fails");
        let mut rows = Vec::new();
        for (cf, name) in [(Cf::Lock, CF_LOCK), (Cf::Write, CF_WRITE)] {
            let range = KeyRange { start: b"x".to_vec(), end: b"y".to_vec() };
            let mut cursor = reader.iter_cf(name, range, Direction::Forward).expect("as above");
            while cursor.advance().expect("as above") {
                rows.push(Row::parse(cf, cursor.key(), cursor.value()));
            }
        }
        rows
    }
}

/// The storage of one store, which serves the regions that the store leads.
pub(crate) struct Replicas {
    pub store: u64,
    pub regions: Regions,
    /// True if the next step of a request fails, as if the store had lost its leadership.
    pub refuses_once: AtomicBool,
}

impl Replicas {
    /// Returns the data of the request's region, and the region's term.
    fn led(&self, context: &Context) -> Result<(SoloRegions<Tricky>, u64)> {
        let is_meant = |region: &&Region| {
            region.id() == context.region_id
                && region.leader == self.store
                && Some(region.epoch()) == context.region_epoch
        };
        let region = self.regions.all().iter().find(is_meant).cloned();
        let Some(region) = region.filter(|_| !self.refuses_once.swap(false, Ordering::Relaxed))
        else {
            return Err(Error::Region(Box::new(errorpb::Error {
                message: "the region has split, or has another leader".into(),
                not_leader: Some(NotLeader { region_id: context.region_id, leader: None }),
                ..Default::default()
            })));
        };
        let bounds = metapb::Region {
            id: region.id(),
            start_key: encode(&[*region.letters.start()]).into(),
            end_key: encode(&region.end()).into(),
            region_epoch: Some(region.epoch()),
            peers: Vec::new(),
        };
        Ok((SoloRegions::new(self.regions.data.clone(), vec![bounds]), region.term))
    }
}

impl Storage for Replicas {
    type Reader = InTerm<<SoloRegions<Tricky> as Storage>::Reader>;

    /// Regions change only between two ticks, so no command begins in one term and writes in another.
    async fn write(&self, context: &Context, batch: Vec<Modify>) -> Result<()> {
        self.led(context)?.0.write(context, batch).await
    }

    async fn reader(&self, context: &Context) -> Result<Self::Reader> {
        let (data, term) = self.led(context)?;
        Ok(InTerm { reader: data.reader(context).await?, term })
    }
}

pub(crate) struct InTerm<R> {
    reader: R,
    term: u64,
}

impl<R: StorageReader> StorageReader for InTerm<R> {
    fn get_cf(&self, cf: CfName, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.reader.get_cf(cf, key)
    }

    fn iter_cf(&self, cf: CfName, range: KeyRange, direction: Direction) -> Result<DynCursor> {
        self.reader.iter_cf(cf, range, direction)
    }

    fn check_start(&self, range: &KeyRange, direction: Direction) -> Result<()> {
        self.reader.check_start(range, direction)
    }

    fn term(&self) -> u64 {
        self.term
    }
}
