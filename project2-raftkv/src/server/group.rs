//! The driver of a store in a fixed group: it identifies the other members, and carries out the
//! store's effects.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use standalone::clock::{Clock as _, UnixSeconds};
use standalone::server::SystemClock;
use standalone::server::workarounds::Probes;
use tonic::Status;
use tonic::metadata::MetadataMap;

use super::driver::{Driven, TIMEOUT};
use super::executor::Executor;
use super::inputs::{Input, Inputs};
use super::service::{check_receiver, number};
use super::stages;
use super::transport::Neighbours;
use super::workers::Done;
use crate::callback::{Callback, callback};
use crate::error::Error;
use crate::node::RaftNode as _;
use crate::peer::Micros;
use crate::region::{FIRST_REGION, not_leader};
use crate::store::{Effect, JobDone, RegionJob, Request};
use crate::{Result, Store};

/// The members' messages about their disks, and the start of a shutdown.
#[derive(Debug)]
pub(super) enum Word {
    /// Another store asks whether we accept its disk; see [`Store::meet`].
    Meet { store: u64, disk: u64, callback: Callback<bool> },
    /// Another store has accepted our disk.
    Accepted(u64),
    /// Another store has seen us with a different disk, and rejects this one.
    Rejected(String),
    /// Refuse new requests, and complete the callback when all accepted ones are answered.
    Drain(Callback<()>),
}

const STORE_ID_METADATA_KEY: &str = "raftkv-store";
const DISK_ID_METADATA_KEY: &str = "raftkv-disk";
const CLOCK_METADATA_KEY: &str = "raftkv-clock";

/// The other members: their addresses, and the disks with which they are known.
#[derive(Clone)]
pub(super) struct Members {
    pub(super) addresses: Arc<BTreeMap<u64, String>>,
    pub(super) own_store_id: u64,
    pub(super) own_disk_id: u64,
    pub(super) inputs: Inputs<Word>,
    pub(super) probes: Probes,
    /// The time that both our clock and a member's had reached when that member connected last, and
    /// the moment of that connection.
    pub(super) last_member_clock: Arc<Mutex<Option<(UnixSeconds, Instant)>>>,
}

impl Neighbours for Members {
    type Word = Word;

    async fn address_of(&self, store: u64) -> Result<String, Status> {
        let known = self.addresses.get(&store).cloned();
        known.ok_or_else(|| Status::not_found("it is not a member"))
    }

    fn introduce(&self, metadata: &mut MetadataMap) {
        metadata.insert(STORE_ID_METADATA_KEY, self.own_store_id.into());
        metadata.insert(DISK_ID_METADATA_KEY, self.own_disk_id.into());
        metadata.insert(CLOCK_METADATA_KEY, SystemClock.now().into());
    }

    async fn admit(&self, metadata: &MetadataMap) -> Result<u64, Status> {
        let (Some(store), Some(disk)) =
            (number(metadata, STORE_ID_METADATA_KEY), number(metadata, DISK_ID_METADATA_KEY))
        else {
            return Err(Status::unauthenticated(
                "the metadata lacks the sending store's id or disk id",
            ));
        };
        check_receiver(metadata, self.own_store_id)?;
        // The member's clock may be ahead now and corrected later, without a new connection.
        let clock = number(metadata, CLOCK_METADATA_KEY);
        let clock = clock.map(|theirs| (theirs.min(SystemClock.now()), Instant::now()));
        let (callback, welcome) = callback();
        self.inputs.put(Input::Word(Word::Meet { store, disk, callback })).await;
        match welcome.await {
            Some(true) => {
                *self.last_member_clock.lock() = clock;
                Ok(store)
            }
            Some(false) => Err(Status::failed_precondition(format!(
                "store {store} is not a member, or its disk is not the one that this group knows: a voter that has lost its \
                 disk must not vote again under the same id. The group continues without this store"
            ))),
            None => Err(Status::unavailable("the store is going down")),
        }
    }

    fn heard(&self, store: u64) {
        if let Some(address) = self.addresses.get(&store) {
            self.probes.heard(address);
        }
    }

    fn admitted(&self, store: u64) -> Option<Word> {
        Some(Word::Accepted(store))
    }

    fn rejected(&self, why: &str) -> Option<Word> {
        Some(Word::Rejected(why.to_owned()))
    }

    fn confirmed_time(&self) -> UnixSeconds {
        match *self.last_member_clock.lock() {
            Some((clock, at)) => clock.saturating_add(at.elapsed().as_secs()),
            None if self.addresses.len() == 1 => UnixSeconds::MAX,
            None => 0,
        }
    }
}

/// The store, with its workers and its transport.
pub(super) struct Driver {
    pub(super) store: Store,
    pub(super) executor: Executor<RegionJob, Members>,
    /// All other members, and those of them that have accepted our disk.
    pub(super) other_members: BTreeSet<u64>,
    pub(super) accepting_members: BTreeSet<u64>,
    /// The last state that `log_replica` has logged.
    pub(super) last_logged_state: [u64; 5],
    /// True after [`Word::Drain`], and its callback until that is completed.
    pub(super) is_draining: bool,
    pub(super) drained: Option<Callback<()>>,
}

impl Driver {
    fn word(&mut self, word: Word) -> Result<()> {
        match word {
            Word::Meet { store, disk, callback } => self.store.meet(store, disk, callback),
            Word::Rejected(why) => return Err(Error::Config(why)),
            // A single member needs no other store to finish its requests.
            Word::Drain(callback) if self.other_members.is_empty() => callback.complete(()),
            Word::Drain(callback) => (self.is_draining, self.drained) = (true, Some(callback)),
            Word::Accepted(store) => {
                self.accepting_members.insert(store);
                if !self.store.has_joined() && self.other_members.is_subset(&self.accepting_members)
                {
                    tracing::info!("accepted by all members");
                    self.store.join();
                }
            }
        }
        Ok(())
    }

    /// Logs the state of the replica if it has changed. `--log replica=debug` shows these lines,
    /// and `cargo grade try` reads them.
    fn log_replica(&mut self) {
        let peer = self.store.peer();
        let (status, truncated) = (peer.status(), peer.node().storage().truncated().index);
        let state = [status.leader_id, status.term, truncated, peer.applied(), status.last_index];
        if std::mem::replace(&mut self.last_logged_state, state) != state {
            let [leader, term, truncated, applied, last] = state;
            tracing::debug!(target: "replica", leader, term, truncated, applied, last);
        }
    }

    /// Carries out an effect. Returns true if it was a write of the data and is already complete.
    fn carry_out(&mut self, effect: Effect, idle: bool) -> Result<bool> {
        effect.into_action().map_or(Ok(false), |action| self.executor.carry_out(action, idle))
    }
}

impl Driven for Driver {
    type Word = Word;
    type JobDone = JobDone;

    fn input(&mut self, input: Input<Word>, now: Micros) -> Result<()> {
        match input {
            Input::Word(word) => self.word(word),
            // A disk that was not accepted yet must not send messages or vote. A request is
            // dropped, and its caller gets an unknown outcome.
            _ if !self.store.has_joined() => Ok(()),
            Input::Tick => {
                self.log_replica();
                for to in self.executor.tick()? {
                    self.store.snapshot_progress(to);
                }
                self.store.check_invariants();
                self.store.tick(now)
            }
            Input::Message(message) | Input::Part(message, ..)
                if !stages::has_snapshots() && stages::needs_snapshots(&message) =>
            {
                stages::require_snapshots()
            }
            Input::Message(message) => self.store.message(*message),
            Input::Part(message, part, _room) => self.store.snapshot_part(*message, &part),
            Input::Unreachable(store) => {
                self.store.unreachable(store);
                Ok(())
            }
            Input::SnapshotSent { to, arrived, .. } => {
                self.store.snapshot_sent(to, arrived);
                Ok(())
            }
            Input::Request(Request::Write(_, callback), _) if self.is_draining => {
                callback.complete(Err(not_leader(FIRST_REGION, None)));
                Ok(())
            }
            Input::Request(Request::Read(_, callback), _) if self.is_draining => {
                callback.complete(Err(not_leader(FIRST_REGION, None)));
                Ok(())
            }
            Input::Request(request, _) => self.store.request(request, now, now + TIMEOUT),
            Input::Stop => Ok(()),
        }
    }

    fn done(&mut self, done: Done<JobDone>) -> Result<()> {
        self.executor.done(&done)?;
        match done {
            Done::Log(result) => self.store.log_written(result?),
            Done::Kv(result) => {
                self.store.kv_measured(result?);
                self.store.kv_written()
            }
            Done::Job(done) => self.store.region_done(done),
        }
    }

    fn round(&mut self, now: Micros, idle: bool) -> Result<()> {
        self.store.set_now(now);
        loop {
            let mut written = false;
            for effect in self.store.poll()? {
                written |= self.carry_out(effect, idle)?;
            }
            if !written {
                if let Some(callback) = self.drained.take_if(|_| self.store.waiting() == 0) {
                    callback.complete(());
                }
                return Ok(());
            }
            self.store.kv_written()?;
        }
    }

    fn is_behind(&self) -> bool {
        self.store.is_behind() || self.executor.is_behind()
    }

    fn is_stuck(&self) -> bool {
        self.executor.is_stuck()
    }

    fn close(&mut self) -> Result<()> {
        for effect in self.store.close() {
            self.carry_out(effect, false)?;
        }
        Ok(())
    }
}

#[tokio::test]
async fn a_member_that_connects_with_a_fast_clock_confirms_no_future_time() {
    const YEAR: u64 = 365 * 24 * 3_600;
    let (inputs, mut words) = Inputs::new();
    tokio::spawn(async move {
        while let Some(Input::Word(Word::Meet { callback, .. })) = words.recv().await {
            callback.complete(true);
        }
    });
    let members = |own_store_id| Members {
        addresses: Arc::default(),
        own_store_id,
        own_disk_id: 1,
        inputs: inputs.clone(),
        last_member_clock: Arc::default(),
        probes: Probes::default(),
    };
    let (ours, start) = (members(1), SystemClock.now());
    let mut metadata = MetadataMap::new();
    members(2).introduce(&mut metadata);
    for (theirs, confirmed) in [(start + YEAR, start), (start - YEAR, start - YEAR)] {
        metadata.insert(CLOCK_METADATA_KEY, theirs.into());
        ours.admit(&metadata).await.unwrap();
        assert!(ours.confirmed_time().abs_diff(confirmed) < YEAR / 2);
    }
}
