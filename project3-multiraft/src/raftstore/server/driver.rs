//! The driver of a store: it passes inputs to the store and carries out the effects.

use std::sync::Arc;
use std::time::Instant;

use proto::metapb::{Peer, Region};
use proto::pdpb::{RegionHeartbeatResponse, SplitId, StoreReport};
use proto::raft_serverpb::RaftMessage;
use raftkv::log_store::LogStore;
use raftkv::node::RaftNode as _;
use raftkv::peer::Micros;
use raftkv::pipeline::Action;
use raftkv::server::{self, Done, Driven, Executor, Input, TIMEOUT, Transport};
use raftkv::storage::Shortage;
use raftkv::store::Request;
use raftkv::{Error, Result};
use standalone::engine::{Durability, Engine};
use standalone::server::CancellationToken;
use tokio::sync::{mpsc, oneshot, watch};

use super::commits::Commits;
use super::intake::{Intake, Progress};
use super::lags::Lags;
use super::links::Links;
use super::neighbours::Stores;
use super::pace::{Pace, Tick, work_time};
use super::pd_client::Reports;
use super::space::Space;
use super::status::Metrics;
use crate::failpoints;
use crate::raftstore::split_check::measure_raw;
use crate::raftstore::{Effect, Job, JobDone, PeerReport, Store};

/// Ticks between two updates of the counts, and between two checks of the invariants.
const COUNTS_INTERVAL_TICKS: u64 = 10;

/// The free space that a store needs for large commits and rare syncs, in bytes. Two such commits
/// may be under way when the disk is measured, and each of their keys may copy a page.
const MIN_BYTES_FOR_BULK: u64 = 1 << 30;

/// The inputs that only a store with many regions has.
#[derive(Debug)]
pub enum Order {
    /// An operator from the scheduler.
    Operator(Box<RegionHeartbeatResponse>),
    /// Ids from the scheduler for a split of this region, as the region was at the time of the
    /// request.
    SplitIds(Box<Region>, Vec<SplitId>),
    /// A request for reports about the peers.
    Look(oneshot::Sender<Vec<PeerReport>>),
    /// The scheduler's request for all peers.
    Report(oneshot::Sender<StoreReport>),
    /// End at once, without answering any request.
    Die,
}

/// The input queue of the store's loop. Clones share the queue.
pub type Inputs = server::Inputs<Order>;

/// Counts for the status pages and for heartbeats.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Counts {
    pub(super) regions: usize,
    pub(super) leaders: usize,
    pub(super) sleeping_regions: usize,
    pub(super) waiting_requests: usize,
    /// The snapshots that are being sent.
    pub(super) sending_snapshots: usize,
    pub(super) is_stuck: bool,
    pub(super) is_overloaded: bool,
    pub(super) shortage: Option<Shortage>,
    /// The reserve of disk space, in bytes.
    pub(super) reserve_bytes: u64,
    /// A region that is too large but has no key to split at.
    pub(super) unsplittable_region_id: Option<u64>,
    /// A store that this one cannot reach.
    pub(super) unreached_store_id: Option<u64>,
    /// A store whose copy of a region stays behind its leader here.
    pub(super) lagging_store_id: Option<u64>,
    /// Once the store is stopping: the regions that still need it.
    pub(super) dependent_regions: Option<usize>,
}

/// The state of the store's loop.
pub(super) struct Driver {
    pub(super) store: Store,
    pub(super) executor: Executor<Job, Stores>,
    pub(super) reports: Reports,
    pub(super) metrics: Metrics,
    pub(super) commits: Commits,
    pub(super) space: Space,
    pub(super) intake: Intake,
    /// True if a scan or a count kept old pages of a nearly full disk at the last tick.
    pub(super) had_reader: bool,
    pub(super) counts: watch::Sender<Counts>,
    pub(super) links: Links,
    pub(super) lags: Lags,
    pub(super) pace: Pace,
    /// True if a step of a transaction has arrived since the last early commit.
    pub(super) expects_reader: bool,
    /// Signals that the store must hand over its leaderships.
    pub(super) stopping: CancellationToken,
}

impl Driver {
    /// Starts the workers, with metrics for their work.
    pub(super) fn executor(
        kv: Engine,
        log: Arc<dyn LogStore>,
        transport: Transport<Stores>,
        done: mpsc::UnboundedSender<Done<JobDone>>,
        metrics: &Metrics,
        is_raw_only: bool,
    ) -> Result<Executor<Job, Stores>> {
        let commit_seconds = metrics.data_commit_seconds.clone();
        let sync_seconds = metrics.data_sync_seconds.clone();
        let metrics = metrics.clone();
        let run = move |job: &Job, kv: &Engine| match job {
            Job::SplitCheck { region, split_bytes } if is_raw_only => {
                JobDone::Measured(region.clone(), measure_raw(kv, region, *split_bytes))
            }
            _ => Driver::run(job, kv, &metrics),
        };
        Executor::start(kv, log, transport, done, run, move |took, durability| {
            commit_seconds.observe(took.as_secs_f64());
            if durability == Durability::Immediate {
                sync_seconds.observe(took.as_secs_f64());
                failpoints::reached("raft_between_save");
            }
        })
    }

    /// Runs a job, on the thread of the region worker.
    fn run(job: &Job, kv: &Engine, metrics: &Metrics) -> JobDone {
        match job {
            Job::Build { .. } => {
                let timer = metrics.snapshot_build_seconds.start_timer();
                let done = job.run(kv);
                timer.observe_duration();
                failpoints::reached("region_gen_snap");
                done
            }
            Job::Install(install) => {
                metrics.snapshot("applying", 1);
                failpoints::reached("region_apply_snap");
                let done = job.run(kv);
                #[expect(clippy::cast_precision_loss)] // far below 2^52 bytes
                metrics.snapshot_bytes.observe(install.bytes as f64);
                metrics.snapshot("applying", -1);
                done
            }
            Job::Destroy(_) | Job::Sweep(_) | Job::SplitCheck { .. } => job.run(kv),
        }
    }

    fn tick(&mut self, now: Micros) -> Result<()> {
        let receivers = self.executor.tick()?;
        let sending = receivers.len();
        self.store.tick_clock(now);
        self.pace.tick_clock(now, work_time());
        if self.pace.is_due(now) {
            self.tick_regions(receivers, now)?;
        }
        self.tick_space();
        let duties = self.stopping.is_cancelled().then(|| self.store.hand_over_all());
        if duties.is_some() || self.store.upkeep.clock.ticks.is_multiple_of(COUNTS_INTERVAL_TICKS) {
            self.count(sending, duties);
        }
        Ok(())
    }

    /// Ticks the regions, and lets the pace know the cost. `receivers` get snapshots.
    fn tick_regions(&mut self, mut receivers: Vec<u64>, now: Micros) -> Result<()> {
        receivers.dedup();
        for to in receivers {
            self.store.snapshot_progress(to);
        }
        let began = work_time();
        self.store.tick_regions()?;
        let took = work_time().saturating_sub(began).as_micros().try_into().unwrap_or(0);
        // A tick leaves each awake region busy.
        let (regions, awake) = (self.store.replicas.len(), self.store.busy.len());
        self.pace.record(Tick { began: now, took, regions, awake_regions: awake });
        if self.store.ticks.is_multiple_of(COUNTS_INTERVAL_TICKS) {
            self.store.check_invariants();
        }
        Ok(())
    }

    /// Measures the disk, and decides whether waiting writes may go on; see [`Intake`].
    fn tick_space(&mut self) {
        self.space.check(self.store.peers().map(|(_, peer)| peer.log_bytes()).sum());
        let room = self.space.room;
        self.store.set_space_scarce(room.is_tight || room.bytes_above_margin < MIN_BYTES_FOR_BULK);
        let is_scanning = room.is_tight && self.store.is_scanning();
        let has_reader = is_scanning || self.space.is_counting();
        if std::mem::replace(&mut self.had_reader, has_reader) && !has_reader {
            self.store.sync_again();
        }
        let mut progress = Progress::NOTHING_PENDING;
        if room.is_tight {
            self.store.save_space(self.space.log_budget());
            let is_writing = self.store.is_writing_data() || self.store.logging().next().is_some();
            progress = Progress {
                // Writes wait for a whole scan, but not for a whole count, which reads all regions.
                is_busy: is_scanning || is_writing,
                has_unlogged_proposal: self.store.logging().any(|status| status.is_leader()),
                is_synced: !has_reader && self.store.is_synced(),
                awaits_majority: self.store.awaits_majority(),
            };
        }
        self.intake.tick(room, progress);
        // Each scan, count and truncation costs the waiting writes another sync. On a slow disk, the
        // next one would be due before that sync has ended, and the writes would wait forever.
        if self.intake.delays_writes() {
            self.store.postpone_idle_logs();
            self.store.postpone_patrol();
        } else {
            self.space.count_pages();
            self.had_reader |= self.space.is_counting();
        }
    }

    fn count(&mut self, sending: usize, duties: Option<usize>) {
        let (waiting, is_stuck) = (self.store.waiting(), self.executor.is_stuck());
        self.metrics.is_stuck.set(is_stuck.into());
        let snapshots = self.metrics.snapshots_in_transit.with_label_values(&["sending"]);
        snapshots.set(i64::try_from(sending).unwrap_or(i64::MAX));
        let mut counts = Counts {
            waiting_requests: waiting,
            sending_snapshots: sending,
            is_stuck,
            dependent_regions: duties,
            ..Counts::default()
        };
        counts.is_overloaded = self.pace.is_overloaded();
        self.metrics.has_slow_ticks.set(counts.is_overloaded.into());
        counts.shortage = self.space.room.shortage;
        counts.reserve_bytes = self.space.reserve_bytes;
        self.metrics.is_short_of_space.set(counts.shortage.is_some().into());
        if let Some(available) = self.space.available_bytes {
            self.metrics.disk_bytes.with_label_values(&["available"]).set(available.cast_signed());
        }
        counts.unsplittable_region_id = self.store.unsplittable();
        counts.unreached_store_id = self.executor.unreached_store();
        counts.lagging_store_id = self.lags.check(&self.store, counts.unreached_store_id);
        let held = self.store.peers().filter(|(_, peer)| peer.node().storage().holds_snapshot());
        self.metrics.built_snapshots.set(i64::try_from(held.count()).unwrap_or(i64::MAX));
        for (region, peer) in self.store.peers() {
            counts.regions += 1;
            counts.leaders += usize::from(peer.status().is_leader());
            counts.sleeping_regions += usize::from(self.store.sleeps(region));
        }
        self.counts.send_replace(counts);
    }

    /// Carries out an effect. Returns true if the effect was a write of the data and is complete.
    fn carry_out(&mut self, effect: Effect, idle: bool) -> Result<bool> {
        if let Some(kind) = kind(&effect) {
            self.metrics.effects_by_kind.with_label_values(&[kind]).inc();
        }
        let Some(action) = effect.into_action(|message| self.reports.tell(message)) else {
            return Ok(false);
        };
        let is_cut =
            |m: &RaftMessage| self.links.are_cut(store_of(m.from_peer), store_of(m.to_peer));
        match action {
            Action::Send(message) if is_cut(&message) => return Ok(false),
            Action::Stream(stream) if is_cut(&stream.message) => {
                self.store.snapshot_sent(stream.message.region_id, stream.to_store(), false);
                return Ok(false);
            }
            // Snapshots repair regions, so they must not wait behind many scans.
            Action::Job(job) if matches!(*job, Job::SplitCheck { .. }) => {
                return self.executor.add_chore(job).map(|()| false);
            }
            Action::WriteKv(_) => {
                failpoints::reached("on_handle_apply");
                // This is outside the core, so the metrics may read the clock.
                let began = Instant::now();
                let done = self.executor.carry_out(action, idle)?;
                if done {
                    self.metrics.data_commit_seconds.observe(began.elapsed().as_secs_f64());
                }
                return Ok(done);
            }
            _ => {}
        }
        self.executor.carry_out(action, idle)
    }
}

/// Returns TiKV's name for the kind of a request, and the request's region.
fn about(request: &Request) -> (&'static str, u64) {
    match request {
        Request::Write(command, _) => {
            let kind = if command.admin_request.is_some() { "admin" } else { "normal" };
            (kind, command.header.as_ref().map_or(0, |header| header.region_id))
        }
        Request::Read(header, _) => ("read_index", header.region_id),
    }
}

/// Returns true for a write that was decided from a read. Such a write carries the reader's term.
fn depends_on_read(request: &Request) -> bool {
    matches!(request, Request::Write(write, _) if write.header.as_ref().is_some_and(|h| h.term > 0))
}

/// Returns the label under which TiKV's metrics count an effect.
fn kind(effect: &Effect) -> Option<&'static str> {
    match effect {
        Effect::Send(_) => Some("message"),
        Effect::WriteLog(_) => Some("append"),
        Effect::WriteKv(_) => Some("commit"),
        Effect::Stream(_) => Some("snapshot"),
        Effect::Answer(_) | Effect::Job(_) | Effect::Scheduler(_) => None,
    }
}

fn store_of(peer: Option<Peer>) -> u64 {
    peer.map_or(0, |peer| peer.store_id)
}

impl Driven for Driver {
    type Word = Order;
    type JobDone = JobDone;

    fn input(&mut self, input: Input<Order>, now: Micros) -> Result<()> {
        match input {
            Input::Tick => self.tick(now)?,
            Input::Message(message) => {
                if self.intake.admits(&message) {
                    self.store.message(*message)?;
                }
            }
            Input::Part(message, part, _room) => {
                if self.intake.admits_part(&message) {
                    self.store.snapshot_part(*message, &part)?;
                }
            }
            Input::Unreachable(store) => self.store.unreachable(store),
            Input::SnapshotSent { region, to, arrived } => {
                self.store.snapshot_sent(region, to, arrived);
            }
            Input::Request(request, since) => {
                self.metrics.propose_wait_seconds.observe(since.elapsed().as_secs_f64());
                let (kind, region) = about(&request);
                if let Request::Write(write, _) = &request {
                    self.intake.propose(write);
                }
                self.expects_reader |= depends_on_read(&request);
                self.metrics.proposals.with_label_values(&[kind]).inc();
                self.store.request(request, now, now + TIMEOUT)?;
                self.commits.asked(&self.store, region);
            }
            Input::Word(Order::Operator(operator)) => self.store.operator(*operator),
            Input::Word(Order::SplitIds(asked, ids)) => self.store.split_ids(&asked, ids),
            // The receiver may have been dropped, so ignore errors.
            Input::Word(Order::Look(answer)) => drop(answer.send(self.store.look())),
            Input::Word(Order::Report(answer)) => drop(answer.send(self.store.store_report())),
            Input::Word(Order::Die) => {
                return Err(Error::System {
                    doing: "keep the store running",
                    what: "it was killed on request".into(),
                });
            }
            Input::Stop => {}
        }
        Ok(())
    }

    fn done(&mut self, done: Done<JobDone>) -> Result<()> {
        self.executor.done(&done)?;
        match done {
            Done::Log(result) => self.store.log_written(result?),
            Done::Kv(result) => {
                self.store.kv_measured(result?);
                self.store.kv_written()
            }
            Done::Job(done) => self.store.job_done(done),
        }
    }

    fn round(&mut self, now: Micros, idle: bool) -> Result<()> {
        self.store.set_now(now);
        if idle && self.has_idle_work() {
            self.expects_reader = false;
            self.store.commit_early();
        }
        loop {
            let effects = self.store.poll()?;
            if effects.is_empty() && !self.store.has_work() {
                self.commits.look(&self.store, &self.metrics.proposal_commit_seconds);
                return Ok(());
            }
            #[expect(clippy::cast_precision_loss)] // a round has less than 2^52 effects
            self.metrics.effects_per_round.observe(effects.len() as f64);
            let mut written = false;
            for effect in effects {
                written |= self.carry_out(effect, idle)?;
            }
            if written {
                self.store.kv_written()?;
            }
        }
    }

    fn is_behind(&self) -> bool {
        self.store.is_behind() || self.executor.is_behind() || self.intake.delays_entries()
    }

    fn holds_writes(&self) -> bool {
        self.intake.delays_writes()
    }

    fn is_stuck(&self) -> bool {
        self.executor.is_stuck()
    }

    /// Each step of a transaction reads the data of the step before it. So the store commits that
    /// data while the client is busy with the answer, and not when the next request waits for it.
    fn has_idle_work(&self) -> bool {
        self.expects_reader && self.store.postpones_commit()
    }

    fn close(&mut self) -> Result<()> {
        for effect in self.store.close() {
            self.carry_out(effect, false)?;
        }
        Ok(())
    }
}
