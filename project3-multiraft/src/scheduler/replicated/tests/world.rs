//! Members on the simulator's disks, with a network that loses, repeats and delays envelopes.

use std::collections::{BTreeMap, BTreeSet};

use proto::pdpb::{AllocIdRequest, RequestHeader, TsoRequest};
use proto::schedulerpb::Envelope;
use proto::schedulerpb::envelope::Content;
use raftkv::log_store::{LogBatch, LogStore as _, RedbLog};
use sim::disk::{DiskImage, RecordingDisk};
use sim::rng::Rng;
use standalone::engine::{CF_DEFAULT, Engine, Options};

use super::super::{Member, Needs, Pairs, Setup, Ticket};
use crate::scheduler::{Cluster, Config};

/// The length of a step, which is one tick, in milliseconds.
const STEP: u64 = 50;

/// A number that a client has asked for.
enum Number {
    Id(u64),
    /// A timestamp, and the largest one that any client had when it asked.
    Timestamp(u64, u64),
}

pub(super) struct Process {
    pub(super) member: Member,
    log: RedbLog,
    disk: RecordingDisk,
    waiting: BTreeMap<Ticket, Number>,
    /// The write in progress, and the step at which it began. A crash loses it.
    saving: Option<(LogBatch, u64)>,
}

#[derive(Default)]
pub(super) struct Machine {
    pub(super) process: Option<Process>,
    pub(super) is_paused: bool,
    /// Only machines on the same side exchange envelopes.
    pub(super) side: usize,
    /// The clock's distance from the true time, in milliseconds.
    pub(super) skew: u64,
    /// The data of a single scheduler.
    pub(super) data: Pairs,
    pub(super) image: DiskImage,
    /// The duration of a sync, in steps.
    pub(super) sync_steps: u64,
    /// Its `--members` and `--max-replicas`, unless they are the usual ones.
    pub(super) members: Option<Vec<String>>,
    pub(super) max_replicas: Option<usize>,
}

pub(super) struct World {
    pub(super) machines: Vec<Machine>,
    pub(super) rng: Rng,
    /// The share of envelopes that are lost, repeated and delayed, in percent.
    pub(super) loss: u32,
    /// True if large envelopes are lost: heartbeats arrive, but entries do not.
    pub(super) loses_entries: bool,
    /// The largest timestamp that a client has, and the number of all.
    pub(super) latest: u64,
    pub(super) answered: u64,
    pub(super) ids: BTreeSet<u64>,
    cluster: Option<u64>,
    seed: u64,
    step: u64,
    /// Envelopes with their step of arrival, sender and receiver.
    network: Vec<(u64, usize, usize, Envelope)>,
}

pub(super) fn address(machine: usize) -> String {
    machine.to_string()
}

impl World {
    pub(super) fn new(seed: u64, size: usize) -> World {
        World {
            machines: (0..size).map(|_| Machine::default()).collect(),
            rng: Rng::new(seed),
            loss: 0,
            loses_entries: false,
            latest: 0,
            answered: 0,
            ids: BTreeSet::new(),
            cluster: None,
            seed,
            step: 0,
            network: Vec::new(),
        }
    }

    /// Starts a machine's process, unless it runs. Odd seeds have no extra credit.
    pub(super) fn start(&mut self, n: usize) {
        let (id, extras) = (self.rng.next_u64().max(1), self.seed.is_multiple_of(2));
        let members = (0..self.machines.len()).map(address).collect();
        let machine = &mut self.machines[n];
        if machine.process.is_some() {
            return;
        }
        let disk = RecordingDisk::new(machine.image.synced().to_vec());
        let options = Options { cfs: vec![CF_DEFAULT], ..Options::default() };
        let log = RedbLog::new(Engine::with_backend(disk.clone(), &options).expect("it opens"));
        let mut raft = raftcore::Config { seed: id, ..raftcore::Config::new(id) };
        (raft.pre_vote, raft.check_quorum) = (extras, extras);
        raftkv::server::Extras::keep_written(&mut raft);
        let is_member = super::super::has_member(&log).expect("it can be read");
        let data = if is_member { Vec::new() } else { machine.data.clone() };
        let schedule = Config {
            seed: id,
            max_replicas: machine.max_replicas.unwrap_or(3),
            ..Config::default()
        };
        let setup = Setup {
            address: address(n),
            members: machine.members.clone().unwrap_or(members),
            data,
            raw_only: false,
            raft,
            schedule,
            snapshot_entries: 8,
        };
        let member = Member::open(setup, &log).expect("a crash damages nothing");
        machine.process =
            Some(Process { member, log, disk, waiting: BTreeMap::new(), saving: None });
    }

    pub(super) fn start_all(&mut self) {
        (0..self.machines.len()).for_each(|n| self.start(n));
    }

    /// Cuts a machine's power.
    pub(super) fn crash(&mut self, n: usize) {
        let machine = &mut self.machines[n];
        let Some(process) = machine.process.take() else { return };
        process.disk.take_ops().into_iter().for_each(|op| machine.image.apply(op));
        machine.image.crash(&mut self.rng);
    }

    pub(super) fn lose_disk(&mut self, n: usize) {
        self.machines[n] = Machine::default();
    }

    /// Returns a running machine whose member serves.
    pub(super) fn leader(&self) -> Option<usize> {
        let serves = |m: &Machine| m.process.as_ref().is_some_and(|p| p.member.serves());
        self.machines.iter().position(|machine| serves(machine) && !machine.is_paused)
    }

    pub(super) fn member(&mut self, n: usize) -> &mut Member {
        &mut self.machines[n].process.as_mut().expect("it runs").member
    }

    /// Returns true if all members run, know each other, and have a vote.
    pub(super) fn is_whole(&self) -> bool {
        let members = || self.machines.iter().filter_map(|m| Some(&m.process.as_ref()?.member));
        let ids: BTreeSet<u64> = members().map(|member| member.state.member_id).collect();
        let knows_all = |member: &Member| member.voters().map(|(id, _)| id).eq(ids.iter().copied());
        ids.len() == self.machines.len() && members().all(knows_all)
    }

    pub(super) fn run(&mut self, steps: u64) {
        (0..steps).for_each(|_| self.step());
    }

    /// Runs until `done`, for at most a minute.
    pub(super) fn run_until(&mut self, what: &str, done: impl Fn(&World) -> bool) {
        let end = self.step + 60_000 / STEP;
        while !done(self) {
            assert!(self.step < end, "seed {}: still waiting for {what}", self.seed);
            self.step();
        }
    }

    fn step(&mut self) {
        self.step += 1;
        for n in 0..self.machines.len() {
            if self.machines[n].is_paused || self.machines[n].process.is_none() {
                continue;
            }
            // Clients come first, so a leader that was paused does not know of its successor yet.
            self.ask(n);
            self.member(n).tick().expect("the member works");
            self.finish_round(n);
            let now = self.step;
            let due = self.network.extract_if(.., |(at, _, to, _)| *at <= now && *to == n);
            for (_, from, _, envelope) in due.collect::<Vec<_>>() {
                if self.machines[from].side == self.machines[n].side {
                    self.member(n).receive(envelope).expect("the member works");
                }
            }
            self.finish_round(n);
            self.member(n).node.check_invariants();
            if self.member(n).is_removed() {
                self.lose_disk(n);
            }
        }
        self.network.retain(|(_, _, to, _)| self.machines[*to].process.is_some());
    }

    /// Asks a member for a timestamp or an id.
    fn ask(&mut self, n: usize) {
        let wall = 1_000_000 + self.step * STEP + self.machines[n].skew;
        let (wants_id, latest) = (self.rng.chance(30), self.latest);
        let process = self.machines[n].process.as_mut().expect("it runs");
        let ask = |cluster: &mut Cluster| {
            let header = Some(RequestHeader { cluster_id: cluster.id(), ..Default::default() });
            if wants_id {
                let id = cluster.alloc_id(&AllocIdRequest { header }).id;
                return (id != 0).then_some(Number::Id(id));
            }
            let answer = cluster.tso(&TsoRequest { header, count: 1, ..Default::default() }, wall);
            let ts = answer.ok()?.timestamp?;
            Some(Number::Timestamp(((ts.physical << 18) + ts.logical).cast_unsigned(), latest))
        };
        let needs = if wants_id { Needs::AllWrites } else { Needs::TimestampBound };
        if let Some(Some(number)) = process.member.call(ask)
            && let Some(ticket) = process.member.ticket(needs)
        {
            process.waiting.insert(ticket, number);
        }
    }

    fn finish_round(&mut self, n: usize) {
        loop {
            self.take_round(n);
            let Machine { process, sync_steps, .. } = &mut self.machines[n];
            let process = process.as_mut().expect("it runs");
            let is_done =
                |(log, since): &mut (LogBatch, u64)| !log.sync || self.step - *since >= *sync_steps;
            let Some((log, _)) = process.saving.take_if(is_done) else { return };
            process.log.commit(&log).expect("the disk works");
            process.member.on_saved().expect("the member works");
        }
    }

    fn take_round(&mut self, n: usize) {
        let seed = self.seed;
        let process = self.machines[n].process.as_mut().expect("it runs");
        let round = process.member.take_round(self.step * STEP).expect("the member works");
        if !round.log.is_empty() {
            assert!(process.saving.replace((round.log, self.step)).is_none(), "two writes at once");
        }
        for ticket in round.released {
            let id =
                process.member.saved(crate::scheduler::saved::CLUSTER_ID).expect("it is saved");
            let id = u64::from_be_bytes(id[..].try_into().expect("it is a number"));
            assert_eq!(*self.cluster.get_or_insert(id), id, "seed {seed}: there are two clusters");
            match process.waiting.remove(&ticket) {
                Some(Number::Id(id)) => {
                    assert!(self.ids.insert(id), "seed {seed}: id {id} repeats");
                }
                Some(Number::Timestamp(ts, before)) => {
                    assert!(
                        ts > before && ts != self.latest,
                        "seed {seed}: {ts} came after {before}"
                    );
                    (self.latest, self.answered) = (self.latest.max(ts), self.answered + 1);
                }
                None => {}
            }
        }
        for (receiver, envelope) in round.envelopes {
            if self.loses_entries
                && matches!(&envelope.content, Some(Content::Raft(m)) if !m.entries.is_empty())
            {
                continue;
            }
            let to = receiver.parse().expect("it is a machine");
            let copies =
                usize::from(!self.rng.chance(self.loss)) + usize::from(self.rng.chance(self.loss));
            for _ in 0..copies {
                let delay = if self.rng.chance(self.loss) { self.rng.below(12) } else { 0 };
                self.network.push((self.step + delay as u64, n, to, envelope.clone()));
            }
        }
    }
}
