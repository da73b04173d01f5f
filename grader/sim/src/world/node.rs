//! The state of one store in the world: its life, its disks, its clock, and the effects that are
//! not released yet.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde_bytes::ByteBuf;

use super::rounds::Handled;
use crate::cluster::digest::Hasher;
use crate::cluster::faults::{Cut, Point};
use crate::cluster::protocol::{Cluster, Effect, Event, Lane, Look, Micros, NodeId};
use crate::disk::{DiskCall, DiskImage, DiskOp};
use crate::link::Link;
use crate::rng::{Draw, Rng};

/// A clock with any initial value and a small error in its rate.
#[derive(Debug, Clone, Copy)]
pub(super) struct Clock {
    shown: Micros,
    since: Micros,
    ppm: i32,
}

const MILLION: i128 = 1_000_000;

impl Clock {
    pub fn new(shown: Micros, ppm: i32) -> Self {
        Clock { shown, since: 0, ppm }
    }

    /// Returns the clock's value at the world's time `now`.
    pub fn at(&self, now: Micros) -> Micros {
        let passed = i128::from(now.saturating_sub(self.since));
        let shown = passed * (MILLION + i128::from(self.ppm)) / MILLION;
        self.shown + Micros::try_from(shown).unwrap_or_default()
    }

    /// Changes the clock's drift from now on.
    pub fn set(&mut self, now: Micros, ppm: i32) {
        *self = Clock { shown: self.at(now), since: now, ppm };
    }

    /// Moves the clock's value forward or back at once.
    pub fn step(&mut self, now: Micros, by: i64) {
        (self.shown, self.since) = (self.at(now).saturating_add_signed(by), now);
    }

    /// Returns the time that passes in the world while this clock advances by `span`.
    pub fn world(&self, span: Micros) -> Micros {
        let world = i128::from(span) * MILLION / (MILLION + i128::from(self.ppm)).max(1);
        Micros::try_from(world).unwrap_or(span).max(1)
    }
}

/// A file of a store.
#[derive(Debug, Clone, Default)]
pub(super) struct File {
    pub image: DiskImage,
    /// The number of writes since the last sync.
    pub writes: u64,
    pub bytes: u64,
    sum: u64,
}

impl File {
    /// Applies an operation. For a sync, returns the hash of the operations that it made durable.
    /// The hash does not depend on their order.
    pub fn apply(&mut self, op: DiskOp) -> Option<u64> {
        let mut hash = Hasher::default();
        match &op {
            DiskOp::Write { offset, data } => {
                hash.number(*offset);
                hash.bytes(data);
                self.bytes += data.len() as u64;
            }
            DiskOp::SetLen(len) => hash.number(*len),
            DiskOp::Sync | DiskOp::Failed(_) => {}
        }
        let synced = matches!(op, DiskOp::Sync).then_some(self.sum);
        self.image.apply(op);
        if synced.is_some() {
            (self.writes, self.bytes, self.sum) = (0, 0, 0);
        } else {
            self.writes += 1;
            self.sum = self.sum.wrapping_add(hash.finish());
        }
        synced
    }
}

/// A crash at a later [`Point`].
#[derive(Debug, Clone, Copy)]
pub(super) struct Trap {
    pub point: Point,
    pub left: u64,
    pub cut: Cut,
    pub down_for: Micros,
}

/// A request that the store has not answered yet.
#[derive(Debug, Clone)]
pub(super) struct OpenRequest {
    pub at: Micros,
    /// The deadline on the store's clock, or `None` if the store has not received the request yet.
    pub due: Option<Micros>,
    pub what: String,
}

/// The input whose effects are being released.
#[derive(Debug, Default)]
pub(super) struct Current {
    /// The [`Look`] of the input, or `None` if more events of the same round follow.
    pub asked: Option<Look>,
    /// True while the first remaining effect is a sync in progress.
    pub syncing: bool,
    /// True if the input is a job. The job's duration has already passed.
    pub in_job: bool,
    /// True if at least one sync of this input was released.
    pub synced: bool,
}

/// A store with its disks and its clock.
pub(super) struct Node {
    pub id: NodeId,
    pub config: Vec<u8>,
    pub life: u64,
    pub link: Option<Box<dyn Link<Cluster>>>,
    pub files: BTreeMap<String, File>,
    /// The files as they were before a test damaged them, until the store has started or refused.
    pub intact: Option<BTreeMap<String, File>>,
    /// The store's reason for refusing damaged files.
    pub refusal: Option<String>,
    pub clock: Clock,
    /// The last clock value that the store has received in this life.
    pub told: Micros,
    pub inbox: VecDeque<Event>,
    pub effects: VecDeque<Effect>,
    /// The input that the effects belong to.
    pub input: Current,
    /// The events of the current round so far.
    pub round: Vec<Handled>,
    pub paused: u32,
    pub stalled: bool,
    pub slow: u64,
    pub lanes: BTreeMap<Lane, Micros>,
    pub jobs: BTreeMap<u64, Lane>,
    /// The jobs whose time has come, until the store runs them.
    pub due_jobs: BTreeMap<u64, Lane>,
    /// While the disk hangs: the life and the id of each job whose time has come.
    pub hung_jobs: Option<Vec<(u64, u64)>>,
    pub requests: BTreeMap<u64, OpenRequest>,
    pub answered: BTreeSet<u64>,
    pub traps: Vec<Trap>,
    /// The number of times that it has passed each point, over all lives. A crash sweep uses it.
    pub passed: BTreeMap<Point, u64>,
    /// The number of ticks since its disk failed.
    pub failing: Option<u32>,
    /// True if a disk error was requested for this life.
    pub doomed: bool,
    /// The number of faults that keep the store down.
    pub held_down: u32,
    pub sent_in_second: (Micros, u64),
    /// The seed of the world.
    pub seed: u64,
}

impl Node {
    pub fn new(id: NodeId, config: Vec<u8>, clock: Clock, seed: u64) -> Self {
        Node {
            id,
            config,
            life: 0,
            link: None,
            files: BTreeMap::new(),
            intact: None,
            refusal: None,
            clock,
            told: 0,
            inbox: VecDeque::new(),
            effects: VecDeque::new(),
            input: Current::default(),
            round: Vec::new(),
            paused: 0,
            stalled: false,
            slow: 1,
            lanes: BTreeMap::new(),
            jobs: BTreeMap::new(),
            due_jobs: BTreeMap::new(),
            hung_jobs: None,
            requests: BTreeMap::new(),
            answered: BTreeSet::new(),
            traps: Vec::new(),
            passed: BTreeMap::new(),
            failing: None,
            doomed: false,
            held_down: 0,
            sent_in_second: (0, 0),
            seed,
        }
    }

    /// Returns the random numbers for an event of this store at this time.
    pub fn luck(&self, what: &str, now: Micros) -> Draw {
        Draw::of(self.seed, what, &[self.id, now])
    }

    pub fn up(&self) -> bool {
        self.link.is_some()
    }

    /// Returns true if the store cannot handle an input now.
    pub fn busy(&self) -> bool {
        self.paused > 0 || self.stalled || !self.effects.is_empty()
    }

    /// Returns the files that the store finds when it starts.
    pub fn disk(&self) -> Vec<(String, ByteBuf)> {
        let bytes = |file: &File| ByteBuf::from(file.image.synced().to_vec());
        self.files.iter().map(|(name, file)| (name.clone(), bytes(file))).collect()
    }

    /// Ends the store's life, and reduces its files to the part that survives.
    pub fn cut(&mut self, cut: Cut) {
        self.link = None;
        let mut rng = Rng::fork(self.seed, &format!("crash {} {}", self.id, self.life));
        for file in self.files.values_mut() {
            let left = match cut {
                Cut::Kill => file.image.all(),
                Cut::Power => file.image.crash(&mut rng),
            };
            *file = File { image: DiskImage::of(left), ..File::default() };
        }
        self.inbox.clear();
        self.effects.clear();
        self.lanes.clear();
        self.jobs.clear();
        self.due_jobs.clear();
        self.round.clear();
        self.answered.clear();
        self.traps.clear();
        self.input = Current::default();
        (self.failing, self.doomed, self.stalled) = (None, false, false);
    }

    pub fn unsynced(&self) -> bool {
        self.files.values().any(|file| file.image.unsynced() > 0)
    }

    /// Counts one pass of `point`. Returns the crash that is due there, if any.
    pub fn passes(&mut self, point: Point) -> Option<Trap> {
        *self.passed.entry(point).or_default() += 1;
        for trap in self.traps.iter_mut().filter(|trap| trap.point == point) {
            trap.left = trap.left.saturating_sub(1);
        }
        self.traps.iter().copied().find(|trap| trap.left == 0)
    }
}

/// The points before and after an effect.
pub(super) fn points(effect: &Effect) -> Option<(Point, Point)> {
    match effect {
        Effect::Disk { op: DiskOp::Sync, .. } => Some((Point::BeforeSync, Point::AfterSync)),
        Effect::Send { .. } => Some((Point::BeforeSend, Point::AfterSend)),
        Effect::Reply { .. } => Some((Point::BeforeReply, Point::AfterReply)),
        _ => None,
    }
}

/// Describes an effect that was lost in a crash.
pub(super) fn lost(effect: &Effect) -> Option<String> {
    match effect {
        Effect::Disk { file, op: DiskOp::Sync } => Some(format!("sync {file}")),
        Effect::Disk { op: DiskOp::Failed(DiskCall::Sync | DiskCall::Write), .. }
        | Effect::Disk { .. }
        | Effect::Inspected(_) => None,
        Effect::Remove { file } => Some(format!("remove {file}")),
        Effect::Send { to, channel, bytes } => {
            Some(format!("{channel} to n{to} ({} bytes)", bytes.len()))
        }
        Effect::Reply { id, .. } => Some(format!("answer to request {id}")),
        Effect::Job { lane, .. } => Some(format!("job for the {lane}")),
        Effect::Stopped { .. } => Some("stop".into()),
    }
}
