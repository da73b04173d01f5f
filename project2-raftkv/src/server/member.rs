//! One complete member of the group.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use standalone::engine::MIN_LONG_VALUE_BYTES;
use standalone::latches::Latches;
use standalone::pd::for_pd;
use standalone::raw::RawApi;
use standalone::server::net::{GRACE, Listener};
use standalone::server::workarounds::{Probes, Remote, with_checked_hints, with_stand_in};
use standalone::server::{
    CancellationToken, DataDir, Layout, ServiceRouter, SystemClock, TikvService, task,
};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::disk::{Opened, STORE, draw, open};
use super::driver::spawn;
use super::executor::Executor;
use super::group::{Driver, Members, Word};
use super::inputs::{Input, Inputs, TICK};
use super::pd::{self, PeerTopology, ViewForwarder};
use super::service::{StoreService, between_stores};
use super::stages::{self, Extras};
use super::transport::Transport;
use crate::callback::callback;
use crate::error::Error;
use crate::peer::GcLimits;
use crate::store::RegionJob;
use crate::{RaftStorage, Result, Store, store};

/// Format 3 keeps long values in a table of their own.
const LAYOUT: Layout = Layout { holds: "raftkv", format: 3, files: &[STORE] };

/// The options of a [`Member`].
#[derive(Debug, Clone)]
pub struct Config {
    /// The id of this member in `peers`.
    pub id: u64,
    /// All members, with their addresses for clients and for each other, as `host:port`.
    pub peers: BTreeMap<u64, String>,
    /// An additional address of this member's solo PD, which always listens on the member's own
    /// address, too.
    pub pd_addr: Option<String>,
    /// The data directory.
    pub data: PathBuf,
    /// Memory for cached pages of the data, in bytes.
    pub cache_bytes: usize,
    /// The number of entries at which the log is truncated.
    pub log_entries: u64,
    /// Turns on PreVote: before an election, a member asks whether a majority would vote for it.
    pub pre_vote: bool,
    /// Turns on CheckQuorum: a leader that hears from no majority steps down, and members that hear
    /// from a leader do not vote for another one.
    pub check_quorum: bool,
    /// Turns on lease reads: a leader serves reads without asking a majority, as long as no other
    /// leader can have been elected. All members must have `check_quorum`.
    pub lease_read: bool,
}

/// A running member.
pub struct Member {
    addr: SocketAddr,
    pd_addr: SocketAddr,
    extras: Extras,
    stop: CancellationToken,
    serving: JoinSet<()>,
    /// The ticks outlast the calls, because held requests need them.
    _ticking: JoinSet<()>,
    inputs: Inputs<Word>,
    ended: oneshot::Receiver<Result<()>>,
    _data: DataDir,
}

impl Member {
    /// Opens the data, listens, and joins the group. Clients can connect as soon as this returns.
    ///
    /// # Errors
    /// A refusal if a necessary stage is not written, [`Error::System`], and the errors of
    /// [`DataDir::open`], [`Store::open`] and the engine. Each text names the next step.
    pub async fn start(config: &Config) -> Result<Member> {
        stages::require_replication()?;
        let own = config.peers.get(&config.id).ok_or_else(|| {
            let ids: Vec<&u64> = config.peers.keys().collect();
            Error::Config(format!("--id {} is not in --peers, which has {ids:?}", config.id))
        })?;
        let mut data = DataDir::open(&config.data, &LAYOUT)?;
        // Only check the address for now, so that no client waits there while the files are opened.
        drop(Listener::bind("--peers", own).await?);

        let members: Vec<u64> = config.peers.keys().copied().collect();
        let mut setup = store::Config::new(config.id, members);
        setup.new_disk = draw(config.id);
        setup.raft.seed = setup.new_disk;
        setup.gc.entries = config.log_entries;
        setup.tick = TICK;
        setup.raft.pre_vote = config.pre_vote;
        setup.raft.check_quorum = config.check_quorum;
        setup.raft.lease_read = config.lease_read;
        let extras = Extras::keep_written(&mut setup.raft);
        if !stages::has_snapshots() {
            tracing::info!("stage 2C is not written, so the log is never truncated");
            setup.gc = GcLimits { entries: u64::MAX, bytes: u64::MAX };
        }
        let Opened { kv, log, mut store } = open(&config.data, config.cache_bytes, |kv, log| {
            Store::open_as_server(kv.clone(), log.clone(), setup.clone(), 0)
        })?;
        // Older releases must refuse the directory before they could misread it.
        data.complete()?;
        kv.separate_long_values(MIN_LONG_VALUE_BYTES)?;
        let listener = Listener::bind("--peers", own).await?;
        let addr = listener.addr();
        let extra = match &config.pd_addr {
            Some(pd_addr) => Some(Listener::bind("--pd-addr", pd_addr).await?),
            None => None,
        };
        let pd_addr = extra.as_ref().map_or(addr, Listener::addr);

        let (views, watched) = watch::channel(None);
        store.observe(Box::new(ViewForwarder(views)));
        let (inputs, incoming) = Inputs::new();
        let (done, dones) = mpsc::unbounded_channel();
        let addresses = Arc::new(config.peers.clone());
        let probes = Probes::default();
        let neighbours = Members {
            addresses: addresses.clone(),
            own_store_id: config.id,
            own_disk_id: store.disk(),
            inputs: inputs.clone(),
            probes: probes.clone(),
            last_member_clock: Arc::default(),
        };
        let others: BTreeSet<u64> =
            config.peers.keys().copied().filter(|&id| id != config.id).collect();
        let mut transport = Transport::new(neighbours.clone(), inputs.clone(), setup.raft.held);
        for &other in &others {
            // Connect at once: the other members must accept a new disk before it can send
            // messages.
            transport.link(other);
        }
        let executor = Executor::start(kv, log, transport, done, RegionJob::run, |_, _| ())?;
        let driver = Driver {
            store,
            executor,
            other_members: others,
            accepting_members: BTreeSet::new(),
            last_logged_state: [0; 5],
            is_draining: false,
            drained: None,
        };
        let ended = spawn(driver, incoming, dones)?;

        let stop = CancellationToken::new();
        let topology = PeerTopology {
            cluster_id: store::group_id(&config.peers.keys().copied().collect::<Vec<_>>()),
            addresses,
            own_store_id: config.id,
            views: watched,
        };
        let storage = RaftStorage::new(inputs.clone()).in_cluster(topology.cluster_id);
        let storage = Arc::new(storage.on_store(config.id));
        let remote = Remote::new(topology.clone());
        let pd = pd::start(topology, inputs.clone(), stop.clone());
        let pd = with_stand_in(pd, own, probes.clone());
        let raw = RawApi::new(storage, Latches::new(), Arc::new(SystemClock));
        let raw = TikvService::new(raw).with_stop(stop.clone()).with_remote(remote.clone());
        let raw = with_checked_hints(raw.into_service(), remote, probes);
        let stores = StoreService::new(neighbours, inputs.clone(), stop.clone()).into_server();
        let clients = ServiceRouter { takes: for_pd, first: pd.clone(), second: raw };
        let all = ServiceRouter { takes: between_stores, first: stores, second: clients };

        let mut serving = JoinSet::new();
        serving.spawn(task(listener.serve(all, stop.clone())));
        if let Some(extra) = extra {
            serving.spawn(task(extra.serve(pd, stop.clone())));
        }
        let mut ticking = JoinSet::new();
        ticking.spawn(task(inputs.clone().tick(CancellationToken::new())));
        tracing::info!(%addr, %pd_addr, id = config.id, data = ?config.data, "serving");
        Ok(Member {
            addr,
            pd_addr,
            extras,
            stop,
            serving,
            _ticking: ticking,
            inputs,
            ended,
            _data: data,
        })
    }

    /// Returns the actual address of the store and its PD.
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Returns the additional address of its PD, or the store's address if there is none.
    pub fn pd_addr(&self) -> SocketAddr {
        self.pd_addr
    }

    /// Returns the options of stage 2X that are on: those of the [`Config`] whose holes are
    /// written.
    pub fn extras(&self) -> Extras {
        self.extras
    }

    /// Completes when the member has stopped by itself, because its disk failed or the others do
    /// not accept it.
    ///
    /// # Errors
    /// The reason why it stopped.
    pub async fn ended(&mut self) -> Result<()> {
        (&mut self.ended).await.unwrap_or_else(|_| {
            Err(Error::System { doing: "go on", what: "the loop has panicked".into() })
        })
    }

    /// Shuts down gracefully: all accepted calls are answered first. The other members elect a new
    /// leader afterwards, because handing over is part of project 3.
    pub async fn shutdown(mut self) {
        tracing::info!("shutting down");
        // Accepted writes need the streams from the other members, which end with the stop.
        let (drain, drained) = callback();
        self.inputs.put(Input::Word(Word::Drain(drain))).await;
        let _ = timeout(GRACE, drained).await;
        self.stop.cancel();
        while self.serving.join_next().await.is_some() {}
        self.inputs.put(Input::Stop).await;
        // The loop may have ended before. Its error was then already reported.
        let _ = self.ended.await;
        tracing::info!("stopped");
    }
}
