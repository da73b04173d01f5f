//! Compares the consensus core with raft-rs on the same work: `cargo bench -p oracle`.
//!
//! Three nodes run in memory. The leader gets a batch of proposals of 128 bytes. Then the driver
//! handles Readys and delivers messages until all three nodes have applied the batch. Both cores
//! have the same driver. It passes messages as values, completes disk writes at once, and sometimes
//! compacts the logs.
//!
//! For raft-rs, `batch_append` is on. That is not the default, but it makes raft-rs up to twice as
//! fast with many proposals.
//!
//! Each core uses its own `MemStorage`. The one of raft-rs takes a lock and clones the entries that
//! it stores, and these costs are part of its time.
//!
//! Within a run, the cores take short turns, so that other load on the machine slows both alike.
//! The table shows the median of each core's runs.

use std::collections::VecDeque;
use std::mem::take;
use std::time::{Duration, Instant};

use proto::eraftpb::Message;
use raft::eraftpb::Message as TheirMessage;

/// The numbers of proposals in a batch, one for each row of the table.
const BATCHES: [usize; 3] = [1, 64, 1024];
/// The number of runs for each row.
const RUNS: usize = 5;
/// The number of proposals that each core replicates in a run. Even with the largest batches, a run
/// has a whole number of compactions.
const PER_RUN: u32 = 1 << 16;
/// The number of proposals in a turn: a multiple of each batch size.
const PER_TURN: u32 = 1 << 13;
/// The data of a proposal.
const DATA: [u8; 128] = [7; 128];
/// The number of batches between two compactions.
const COMPACT_EVERY: usize = 64;

/// Three nodes of either core. Node 1 leads.
struct Group<N, M> {
    nodes: [N; 3],
    network: VecDeque<M>,
    applied: [u64; 3],
    batches: usize,
}

/// The calls that differ between the cores. `M` is the type of their messages.
trait Core<M>: Sized {
    /// Creates the nodes, and starts the first one's campaign.
    fn start() -> [Self; 3];
    fn offer(&mut self, data: Vec<u8>);
    fn compact(&mut self, applied: u64);
    fn deliver(nodes: &mut [Self; 3], message: M);
    /// Handles all Readys, and raises `applied` to the last committed entry.
    fn handle_readys(&mut self, network: &mut VecDeque<M>, applied: &mut u64);
}

impl<N: Core<M>, M> Group<N, M> {
    fn new() -> Self {
        let network = VecDeque::new();
        let mut group = Group { nodes: N::start(), network, applied: [0; 3], batches: 0 };
        group.settle();
        group
    }

    fn replicate(&mut self, batch: usize) {
        let due = self.applied.map(|applied| applied + batch as u64);
        (0..batch).for_each(|_| self.nodes[0].offer(DATA.to_vec()));
        self.settle();
        assert_eq!(self.applied, due);
        self.batches += 1;
        if self.batches.is_multiple_of(COMPACT_EVERY) {
            self.nodes.iter_mut().zip(due).for_each(|(node, applied)| node.compact(applied));
        }
    }

    fn settle(&mut self) {
        loop {
            for (node, applied) in self.nodes.iter_mut().zip(&mut self.applied) {
                node.handle_readys(&mut self.network, applied);
            }
            if self.network.is_empty() {
                return;
            }
            self.network.drain(..).for_each(|message| N::deliver(&mut self.nodes, message));
        }
    }
}

fn receiver<N>(nodes: &mut [N; 3], id: u64) -> &mut N {
    &mut nodes[usize::try_from(id - 1).expect("three nodes")]
}

type Ours = raftcore::RawNode<raftcore::MemStorage>;

impl Core<Message> for Ours {
    fn start() -> [Self; 3] {
        let node = |id| Self::new(raftcore::Config::new(id), raftcore::MemStorage::new(&[1, 2, 3]));
        let mut nodes = [1, 2, 3].map(|id| node(id).expect("it starts"));
        nodes[0].campaign().expect("it campaigns");
        nodes
    }

    fn offer(&mut self, data: Vec<u8>) {
        self.propose(bytes::Bytes::new(), data.into()).expect("it leads");
    }

    fn compact(&mut self, applied: u64) {
        self.mut_store().compact(applied).expect("it is applied");
    }

    fn deliver(nodes: &mut [Self; 3], message: Message) {
        receiver(nodes, message.to).step(message).expect("it is well-formed");
    }

    fn handle_readys(&mut self, network: &mut VecDeque<Message>, applied: &mut u64) {
        while self.has_ready() {
            let mut ready = self.ready().expect("memory does not fail");
            network.extend(take(&mut ready.messages));
            self.mut_store().append(take(&mut ready.entries)).expect("they follow");
            if let Some(hard_state) = ready.hard_state {
                self.mut_store().set_hard_state(hard_state);
            }
            *applied = ready.committed_entries.last().map_or(*applied, |last| last.index);
            let after = take(&mut ready.persisted_messages);
            self.advance(ready).expect("memory does not fail");
            network.extend(after);
        }
    }
}

type Theirs = raft::RawNode<raft::storage::MemStorage>;

impl Core<TheirMessage> for Theirs {
    fn start() -> [Self; 3] {
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let mut nodes = [1, 2, 3].map(|id| {
            let storage = raft::storage::MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
            let mut config = raft::Config::new(id);
            (config.election_tick, config.heartbeat_tick, config.batch_append) = (10, 1, true);
            config.max_size_per_msg = 1 << 20;
            Self::new(&config, storage, &logger).expect("it starts")
        });
        nodes[0].campaign().expect("it campaigns");
        nodes
    }

    fn offer(&mut self, data: Vec<u8>) {
        self.propose(Vec::new(), data).expect("it leads");
    }

    fn compact(&mut self, applied: u64) {
        self.mut_store().wl().compact(applied).expect("it is applied");
    }

    fn deliver(nodes: &mut [Self; 3], message: TheirMessage) {
        receiver(nodes, message.to).step(message).expect("it is well-formed");
    }

    fn handle_readys(&mut self, network: &mut VecDeque<TheirMessage>, applied: &mut u64) {
        while self.has_ready() {
            let mut ready = self.ready();
            network.extend(ready.take_messages());
            self.store().wl().append(ready.entries()).expect("they follow");
            if let Some(hard_state) = ready.hs() {
                self.store().wl().set_hardstate(hard_state.clone());
            }
            *applied = ready.committed_entries().last().map_or(*applied, |last| last.index);
            let after = ready.take_persisted_messages();
            let mut light = self.advance(ready);
            network.extend(after);
            if let Some(commit) = light.commit_index() {
                self.store().wl().mut_hard_state().set_commit(commit);
            }
            network.extend(light.take_messages());
            *applied = light.committed_entries().last().map_or(*applied, |last| last.index);
            self.advance_apply();
        }
    }
}

/// Returns the time that a core needs for one turn.
fn turn(batch: usize, mut replicate: impl FnMut(usize)) -> Duration {
    let start = Instant::now();
    for _ in (0..PER_TURN).step_by(batch) {
        replicate(batch);
    }
    start.elapsed()
}

/// Returns the median time per proposal of our core, and that of raft-rs.
fn compare(batch: usize) -> (Duration, Duration) {
    let (mut our_group, mut their_group) = (Group::<Ours, _>::new(), Group::<Theirs, _>::new());
    let mut run = || {
        let (mut ours, mut theirs) = (Duration::ZERO, Duration::ZERO);
        for _ in 0..PER_RUN / PER_TURN {
            ours += turn(batch, |batch| our_group.replicate(batch));
            theirs += turn(batch, |batch| their_group.replicate(batch));
        }
        (ours / PER_RUN, theirs / PER_RUN)
    };
    // The first run does not count, because the logs and the heap still grow.
    run();
    let (ours, theirs) = (0..RUNS).map(|_| run()).unzip();
    (median(ours), median(theirs))
}

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort_unstable();
    times[times.len() / 2]
}

fn main() {
    println!("Three nodes in memory, time per entry, median of {RUNS} runs\n");
    println!("| entries in a batch | raftcore |  raft-rs | times as fast |");
    println!("|-------------------:|---------:|---------:|--------------:|");
    for batch in BATCHES {
        let (ours, theirs) = compare(batch);
        let ratio = theirs.div_duration_f64(ours);
        let (ours, theirs) = (ours.as_nanos(), theirs.as_nanos());
        println!("| {batch:>18} | {ours:>5} ns | {theirs:>5} ns | {ratio:>13.2} |");
    }
}
