//! Compares the consensus core with raft-rs on the same work: `cargo bench -p oracle`.
//!
//! Three nodes run in memory. The leader gets a batch of proposals of 128 bytes. Then the driver
//! handles Readys and delivers messages until all three nodes have applied the batch. Both cores
//! have the same driver, written twice. It passes messages as values, completes disk writes at
//! once, and sometimes compacts the logs.
//!
//! For raft-rs, `batch_append` is on. That is not the default, but it makes raft-rs up to twice as
//! fast with many proposals.
//!
//! Each core uses its own `MemStorage`. The one of raft-rs takes a lock and clones the entries that
//! it stores, and these costs are part of its time.
//!
//! Within a run, the cores take short turns, so that other load on the machine slows both alike.
//! The table shows the median of each core's runs.

use std::time::{Duration, Instant};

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

/// Our core.
mod ours {
    use std::collections::VecDeque;
    use std::mem::take;

    use proto::eraftpb::Message;
    use raftcore::{Config, MemStorage, RawNode};

    use super::{COMPACT_EVERY, DATA};

    pub struct Group {
        nodes: Vec<RawNode<MemStorage>>,
        network: VecDeque<Message>,
        applied: [u64; 3],
        batches: usize,
    }

    impl Group {
        pub fn new() -> Self {
            let node = |id| RawNode::new(Config::new(id), MemStorage::new(&[1, 2, 3]));
            let nodes = (1..=3).map(|id| node(id).expect("it starts")).collect();
            let mut group = Group { nodes, network: VecDeque::new(), applied: [0; 3], batches: 0 };
            group.nodes[0].campaign().expect("it campaigns");
            group.settle();
            group
        }

        pub fn replicate(&mut self, batch: usize) {
            let due = self.applied.map(|applied| applied + batch as u64);
            for _ in 0..batch {
                let data = DATA.to_vec().into();
                self.nodes[0].propose(bytes::Bytes::new(), data).expect("it leads");
            }
            self.settle();
            assert_eq!(self.applied, due);
            self.batches += 1;
            if self.batches.is_multiple_of(COMPACT_EVERY) {
                for (node, applied) in self.nodes.iter_mut().zip(self.applied) {
                    node.mut_store().compact(applied).expect("it is applied");
                }
            }
        }

        fn settle(&mut self) {
            loop {
                for i in 0..self.nodes.len() {
                    while self.nodes[i].has_ready() {
                        self.handle_ready(i);
                    }
                }
                if self.network.is_empty() {
                    return;
                }
                while let Some(m) = self.network.pop_front() {
                    let to = usize::try_from(m.to).expect("three nodes");
                    self.nodes[to - 1].step(m).expect("it is well-formed");
                }
            }
        }

        fn handle_ready(&mut self, i: usize) {
            let node = &mut self.nodes[i];
            let mut ready = node.ready().expect("memory does not fail");
            self.network.extend(take(&mut ready.messages));
            node.mut_store().append(take(&mut ready.entries)).expect("they follow");
            if let Some(hard_state) = ready.hard_state {
                node.mut_store().set_hard_state(hard_state);
            }
            if let Some(last) = ready.committed_entries.last() {
                self.applied[i] = last.index;
            }
            let after = take(&mut ready.persisted_messages);
            node.advance(ready).expect("memory does not fail");
            self.network.extend(after);
        }
    }
}

/// raft-rs.
mod theirs {
    use std::collections::VecDeque;

    use raft::eraftpb::{ConfState, Message};
    use raft::storage::MemStorage;
    use raft::{Config, RawNode};

    use super::{COMPACT_EVERY, DATA};

    pub struct Group {
        nodes: Vec<RawNode<MemStorage>>,
        network: VecDeque<Message>,
        applied: [u64; 3],
        batches: usize,
    }

    impl Group {
        pub fn new() -> Self {
            let logger = slog::Logger::root(slog::Discard, slog::o!());
            let node = |id| {
                let members = ConfState::from((vec![1, 2, 3], vec![]));
                let storage = MemStorage::new_with_conf_state(members);
                let config = Config {
                    id,
                    election_tick: 10,
                    heartbeat_tick: 1,
                    max_size_per_msg: 1 << 20,
                    ..Config::default()
                };
                let mut node = RawNode::new(&config, storage, &logger).expect("it starts");
                node.set_batch_append(true);
                node
            };
            let nodes = (1..=3).map(node).collect();
            let mut group = Group { nodes, network: VecDeque::new(), applied: [0; 3], batches: 0 };
            group.nodes[0].campaign().expect("it campaigns");
            group.settle();
            group
        }

        pub fn replicate(&mut self, batch: usize) {
            let due = self.applied.map(|applied| applied + batch as u64);
            for _ in 0..batch {
                self.nodes[0].propose(Vec::new(), DATA.to_vec()).expect("it leads");
            }
            self.settle();
            assert_eq!(self.applied, due);
            self.batches += 1;
            if self.batches.is_multiple_of(COMPACT_EVERY) {
                for (node, applied) in self.nodes.iter_mut().zip(self.applied) {
                    node.mut_store().wl().compact(applied).expect("it is applied");
                }
            }
        }

        fn settle(&mut self) {
            loop {
                for i in 0..self.nodes.len() {
                    while self.nodes[i].has_ready() {
                        self.handle_ready(i);
                    }
                }
                if self.network.is_empty() {
                    return;
                }
                while let Some(m) = self.network.pop_front() {
                    let to = usize::try_from(m.to).expect("three nodes");
                    self.nodes[to - 1].step(m).expect("it is well-formed");
                }
            }
        }

        fn handle_ready(&mut self, i: usize) {
            let node = &mut self.nodes[i];
            let mut ready = node.ready();
            self.network.extend(ready.take_messages());
            node.store().wl().append(ready.entries()).expect("they follow");
            if let Some(hard_state) = ready.hs() {
                node.store().wl().set_hardstate(hard_state.clone());
            }
            if let Some(last) = ready.committed_entries().last() {
                self.applied[i] = last.index;
            }
            let after = ready.take_persisted_messages();
            let mut light = node.advance(ready);
            self.network.extend(after);
            if let Some(commit) = light.commit_index() {
                node.store().wl().mut_hard_state().set_commit(commit);
            }
            self.network.extend(light.take_messages());
            if let Some(last) = light.committed_entries().last() {
                self.applied[i] = last.index;
            }
            node.advance_apply();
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
    let (mut our_group, mut their_group) = (ours::Group::new(), theirs::Group::new());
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
