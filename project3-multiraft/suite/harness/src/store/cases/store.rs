//! The store of a group of cases. It collects their inputs, and gives them in one round.

use prost::Message as _;
use proto::eraftpb::{Message, MessageType};
use proto::metapb::Region;
use proto::pdpb::{RegionHeartbeatRequest, ReportBatchSplitRequest};
use proto::raft_cmdpb::RaftCmdRequest;
use proto::raft_serverpb::RaftMessage;
use sim::cluster::protocol::{Channel, Cluster, Event, Lane, RegionView, Role};
use sim::failure::Outcome;
use sim::harness::Run;
use sim::notation::list;

use super::{Call, Case, Checks, Seen, Slot, slots, snapshot};
use crate::notation;
use crate::store::bench::{Bench, Followers, MAX_STEPS, arrival, config};
use crate::store::describe;
use crate::store::messages::{FromScheduler, SCHEDULER, ToScheduler};
use crate::store::script::{self, LEADER, ME};
use crate::store::test_cluster::broke;

/// The largest number of jobs that a failure shows.
const MAX_JOBS: usize = 6;

/// A job that has run.
#[derive(Clone, Copy)]
pub struct FinishedJob {
    pub lane: Lane,
    pub has_synced: bool,
}

/// The store of [`ME`]. The other members are silent until [`SharedStore::elect`].
pub struct SharedStore<'w, 'a> {
    bench: Bench<'w, 'a>,
    /// The inputs for the next round.
    inputs: Vec<Event>,
    /// The region and the id of each request.
    requests: Vec<(u64, u64)>,
    heartbeats: Vec<RegionHeartbeatRequest>,
    splits: Vec<Vec<Region>>,
    jobs: Vec<FinishedJob>,
    /// The lines for a failure. They are written only when a failed case runs again.
    story: Option<&'w mut Vec<String>>,
}

impl<'w, 'a> SharedStore<'w, 'a> {
    pub(super) fn start(
        run: &'w mut Run<'a, Cluster>,
        regions: &[Region],
        story: Option<&'w mut Vec<String>>,
    ) -> Outcome<Self> {
        let mut bench = Bench::with(run, ME.store_id, config(regions))?;
        bench.followers = Followers::Silent;
        let mut store = SharedStore {
            bench,
            inputs: Vec::new(),
            requests: Vec::new(),
            heartbeats: Vec::new(),
            splits: Vec::new(),
            jobs: Vec::new(),
            story,
        };
        store.note("start:", &|| format!("s2 has {}", notation::regions(regions)));
        Ok(store)
    }

    fn note(&mut self, label: &str, text: &dyn Fn() -> String) {
        if let Some(story) = &mut self.story {
            story.push(format!("{label:10}{}", text()));
        }
    }

    /// Adds a message to the next round.
    pub fn send(&mut self, message: &RaftMessage) {
        self.note("call:", &|| describe::envelope(message));
        self.inputs.push(arrival(message));
    }

    /// Adds many messages, which a failure shows as this summary.
    pub fn send_all(&mut self, summary: &str, messages: &[RaftMessage]) {
        self.note("call:", &|| summary.into());
        self.inputs.extend(messages.iter().map(arrival));
    }

    /// Adds a message of the scheduler, which a failure shows as this summary.
    pub fn send_from_scheduler(&mut self, summary: &str, message: &FromScheduler) {
        self.note("call:", &|| summary.into());
        let bytes = message.encode().into();
        self.inputs.push(Event::Message { from: SCHEDULER, channel: Channel::Scheduler, bytes });
    }

    /// Adds a snapshot from the region's first member to its member on this store.
    pub fn send_snapshot(&mut self, region: &Region) {
        self.note("call:", &|| format!("a snapshot of {}", notation::regions([region])));
        let from = region.peers[0];
        let to = region.peers.iter().find(|peer| peer.store_id == ME.store_id);
        let chunk = snapshot::chunk(region, from, to.copied().unwrap_or_default());
        let bytes = chunk.encode_to_vec().into();
        self.inputs.push(Event::Message { from: from.store_id, channel: Channel::Snapshot, bytes });
    }

    /// Adds a client's request.
    pub fn request(&mut self, command: &RaftCmdRequest) {
        self.request_as(&|| format!("a request for {}", describe::command(command)), command);
    }

    /// Adds a client's request, which a failure shows as this summary.
    pub fn request_as(&mut self, summary: &dyn Fn() -> String, command: &RaftCmdRequest) {
        self.note("call:", summary);
        let (id, event) = self.bench.request(command);
        self.requests.push((command.header.unwrap_or_default().region_id, id));
        self.inputs.push(event);
    }

    /// Adds the message in which [`LEADER`] appends a command to the region's log and commits it.
    pub fn append(&mut self, region: &Region, command: &RaftCmdRequest) {
        self.append_all(region, std::slice::from_ref(command));
    }

    pub fn append_all(&mut self, region: &Region, commands: &[RaftCmdRequest]) {
        let peer = self.peer(region.id);
        let index = |offset| peer.last.saturating_add(offset);
        let entries = (1..).zip(commands).map(|(offset, c)| script::entry(index(offset), c));
        let rest = Message {
            index: peer.last,
            log_term: peer.entries.last().map_or(peer.before, |entry| entry.term),
            commit: index(commands.len() as u64),
            entries: entries.collect(),
            ..Default::default()
        };
        self.inputs.push(arrival(&script::raft(region, LEADER, ME, MessageType::MsgAppend, rest)));
        for command in commands {
            self.note("call:", &|| {
                format!("n11 commits an entry for {}", describe::command(command))
            });
        }
    }

    /// Adds a command as a request if this store leads its region, and otherwise as an entry.
    pub fn commit(&mut self, region: &Region, command: &RaftCmdRequest) {
        match self.peer(region.id).role {
            Role::Leader => self.request(command),
            _ => self.append(region, command),
        }
    }

    /// Gives the store the inputs that were added. The jobs that it requests do not run yet.
    pub fn round(&mut self) -> Outcome {
        self.bench.round(std::mem::take(&mut self.inputs)).map(drop)
    }

    /// Runs one round with the waiting jobs and responses. Returns false if there are none.
    fn work(&mut self) -> Outcome<bool> {
        let (jobs, responses) = self.bench.take_work();
        let runs = jobs.iter().map(|&(id, _)| Event::RunJob { id });
        let have_synced = self.bench.round(runs.chain(responses.iter().map(arrival)).collect())?;
        for (&(_, lane), &has_synced) in jobs.iter().zip(&have_synced) {
            self.jobs.push(FinishedJob { lane, has_synced });
        }
        Ok(!have_synced.is_empty())
    }

    /// Gives the store the inputs that were added, and all work that follows and is not stalled.
    pub fn settle(&mut self) -> Outcome {
        self.round()?;
        for _ in 0..MAX_STEPS {
            if !self.work()? {
                self.read_reports();
                return Ok(());
            }
        }
        let seen = format!("it still has work after {MAX_STEPS} rounds");
        broke("the store never comes to rest", "no time has passed since its last event", seen)
    }

    fn read_reports(&mut self) {
        for report in self.bench.reports.drain(..) {
            match report {
                ToScheduler::Region(bytes) => {
                    self.heartbeats.extend(RegionHeartbeatRequest::decode(&bytes[..]));
                }
                ToScheduler::ReportSplit(bytes) => {
                    let report = ReportBatchSplitRequest::decode(&bytes[..]);
                    self.splits.push(report.unwrap_or_default().regions);
                }
                ToScheduler::AskSplit(_) => {}
            }
        }
    }

    /// Keeps the jobs of one lane from running, and releases those of the others.
    pub fn stall(&mut self, lane: Option<Lane>) {
        let before = std::mem::replace(&mut self.bench.stalled, lane);
        if let Some(before) = before {
            self.note("then:", &|| format!("{} continues", worker(before)));
        }
        if let Some(lane) = lane {
            self.note("then:", &|| format!("{} pauses", worker(lane)));
        }
    }

    /// Gives the store the inputs that were added and this many rounds of work, and cuts the power.
    pub fn power_cut_after(&mut self, rounds: usize) -> Outcome {
        self.work_for(rounds)?;
        self.power_cut()
    }

    /// Gives the store the inputs that were added and this many rounds of work.
    pub fn work_for(&mut self, rounds: usize) -> Outcome {
        self.round()?;
        let earlier = self.jobs.len();
        for _ in 0..rounds {
            self.work()?;
        }
        let jobs = self.jobs.split_off(earlier);
        if !jobs.is_empty() {
            self.note("then:", &|| show_jobs(&jobs));
        }
        Ok(())
    }

    /// Restarts the store with only its synced writes.
    pub fn power_cut(&mut self) -> Outcome {
        self.note("then:", &|| "a power cut and a restart".into());
        self.bench.power_cut()
    }

    pub fn tick(&mut self, ticks: u64) -> Outcome {
        self.note("then:", &|| if ticks == 1 { "a tick".into() } else { format!("{ticks} ticks") });
        (0..ticks).try_for_each(|_| self.tick_once())
    }

    fn tick_once(&mut self) -> Outcome {
        self.inputs.push(self.bench.next_tick());
        self.settle()
    }

    /// Lets time pass until the store leads all its regions. From now on, the other members agree.
    pub fn elect(&mut self) -> Outcome {
        const MAX_TICKS: u64 = 20;
        self.note("then:", &|| "s2 is elected, and the other members accept its entries".into());
        self.bench.followers = Followers::Agree;
        for _ in 0..MAX_TICKS {
            self.tick_once()?;
            if self.bench.views().iter().all(|peer| peer.role == Role::Leader) {
                return Ok(());
            }
        }
        let fact = format!("{MAX_TICKS} ticks have passed, and every vote request was granted");
        broke("a peer does not become leader", fact, describe::peers(self.bench.views()))
    }

    pub fn silence_followers(&mut self) {
        self.note("then:", &|| "the other members fall silent".into());
        self.bench.followers = Followers::Silent;
    }

    /// Makes the peers show the digests of their data, until the next round.
    pub fn read_data(&mut self) -> Outcome {
        self.bench.round(vec![Event::Look]).map(drop)
    }

    /// Returns the store's peer of a region. Without one, all its numbers are 0.
    pub fn peer(&self, region: u64) -> RegionView {
        self.bench.view(region).cloned().unwrap_or_default()
    }

    /// Returns the jobs of all slots since [`SharedStore::forget_effects`].
    pub fn jobs(&self) -> &[FinishedJob] {
        &self.jobs
    }

    /// Returns how many of these jobs the region worker has done.
    pub fn region_jobs(&self) -> usize {
        self.jobs.iter().filter(|job| job.lane == Lane::Region).count()
    }

    /// Begins a call: the checks will see only the effects from now on.
    pub fn forget_effects(&mut self) {
        self.bench.sent.clear();
        self.requests.clear();
        self.heartbeats.clear();
        self.splits.clear();
        self.jobs.clear();
    }

    /// Applies the checks to the state and the effects in one slot.
    pub fn judge<C: Case>(
        &mut self,
        checks: &mut Checks<C>,
        (slot, case): (Slot, C),
        moment: C::Moment,
    ) -> Outcome {
        let call = Call { case, slot, moment, seen: self.seen(slot) };
        let outcome = checks.judge(&call, || describe::peers(&call.seen.peers));
        outcome.inspect_err(|_| {
            self.note_effects(&call.seen);
            for remark in C::remarks(&call) {
                self.note("note:", &|| remark.clone());
            }
        })
    }

    /// Applies the checks to each case of a group.
    pub fn judge_all<C: Case>(
        &mut self,
        checks: &mut Checks<C>,
        group: &[C],
        moment: C::Moment,
    ) -> Outcome {
        slots(group).try_for_each(|case| self.judge(checks, case, moment))
    }

    fn seen(&self, slot: Slot) -> Seen {
        let is_own = |region: Option<&Region>| region.is_some_and(|region| slot.has(region.id));
        let requests = self.requests.iter().filter(|(region, _)| slot.has(*region));
        let heartbeats = self.heartbeats.iter().filter(|beat| is_own(beat.region.as_ref()));
        Seen {
            peers: self.bench.views().iter().filter(|p| slot.has(p.region)).cloned().collect(),
            sent: self.bench.sent.iter().filter(|m| slot.has(m.region_id)).cloned().collect(),
            answers: requests.map(|(_, id)| self.bench.outcome(*id)).collect(),
            heartbeats: heartbeats.cloned().collect(),
            splits: self.splits.iter().filter(|parts| is_own(parts.first())).cloned().collect(),
        }
    }

    fn note_effects(&mut self, seen: &Seen) {
        for answer in &seen.answers {
            self.note("answer:", &|| answer.to_string());
        }
        for parts in &seen.splits {
            self.note("report:", &|| format!("a split into {}", notation::regions(parts)));
        }
        for heartbeat in &seen.heartbeats {
            let (region, size) = (notation::regions(&heartbeat.region), heartbeat.approximate_size);
            self.note("report:", &|| format!("a heartbeat of {region} with {size} bytes"));
        }
        // A leader's many appends say nothing about its answers.
        if seen.answers.is_empty() {
            let sent = list(&seen.sent, ", ", describe::content);
            self.note("sent:", &|| if sent.is_empty() { "nothing".into() } else { sent.clone() });
        }
        for peer in seen.peers.iter().filter(|peer| ![0, peer.peer].contains(&peer.vote)) {
            self.note("vote:", &|| format!("peer {} has voted for {}", peer.peer, peer.vote));
        }
        let jobs = std::mem::take(&mut self.jobs);
        if !jobs.is_empty() {
            self.note("jobs:", &|| show_jobs(&jobs));
        }
    }
}

fn show_jobs(jobs: &[FinishedJob]) -> String {
    let one = |job: &FinishedJob| match (job.lane, job.has_synced) {
        (Lane::Region, _) => "a job of the region worker",
        (Lane::LogWrite, true) => "a synced write of the log",
        (Lane::LogWrite, false) => "an unsynced write of the log",
        (Lane::Apply, true) => "a synced commit",
        (Lane::Apply, false) => "an unsynced commit",
    };
    let last = &jobs[jobs.len().saturating_sub(MAX_JOBS)..];
    let earlier = (last.len() < jobs.len()).then_some("...");
    earlier.into_iter().chain(last.iter().map(one)).collect::<Vec<_>>().join(", ")
}

fn worker(lane: Lane) -> &'static str {
    match lane {
        Lane::LogWrite => "the log writer",
        Lane::Apply => "the writer of the data",
        Lane::Region => "the region worker",
    }
}
