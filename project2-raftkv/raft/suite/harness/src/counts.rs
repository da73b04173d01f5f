//! Counts what a Raft spends: ticks and messages. `cargo grade counts` prints them. They earn no
//! points.
//!
//! Three nodes run without faults, except where a line says so. Each message takes one tick, and
//! each disk is instant. A heartbeat is due every 5 ticks, and election timeouts are 20 to 39
//! ticks. Each figure is the median of [`SEEDS`] runs, and is the same on every machine.

use std::process::ExitCode;

use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::link::InProcess;
use sim::seam::Subject;

use crate::messages::Packet;
use crate::protocol::RaftNode;
use crate::world::{Lab, Node, Setup};

const SEEDS: u64 = 101;

/// The longest wait for anything, in ticks.
const PATIENCE: u64 = 1_000;

/// Prints the counts of the nodes that `subject` creates, if the only argument is `--counts`.
pub fn print_if_asked<S: Subject<RaftNode> + 'static>(subject: fn() -> S) -> Option<ExitCode> {
    if !std::env::args().skip(1).eq(["--counts"]) {
        return None;
    }
    let launch = InProcess(subject);
    let one = |seed| count(&Lab::new(&mut Run::new(seed, "counts", &launch)));
    let runs = (1..=SEEDS).map(one).collect::<Outcome<Vec<_>>>();
    // The grader leaves out what the nodes have printed.
    sim::harness::output::next_run();
    let runs = match runs {
        Ok(runs) => runs,
        Err(failure) => {
            eprintln!(
                "The counts need a Raft that passes stages 2AA to 2AC. This run failed:\n{failure}"
            );
            return Some(ExitCode::FAILURE);
        }
    };
    for (line, (what, _)) in runs[0].iter().enumerate() {
        let mut values: Vec<u64> = runs.iter().map(|run| run[line].1).collect();
        values.sort_unstable();
        println!("{:>6}  {what}", values[values.len() / 2]);
    }
    Some(ExitCode::SUCCESS)
}

fn count(lab: &Lab) -> Outcome<Vec<(&'static str, u64)>> {
    let setup = |id| Setup::new(id, 3).with(|c| (c.heartbeat_tick, c.election_tick) = (5, 20));
    let nodes = (1..=3).map(|id| lab.node(setup(id))).collect::<Outcome<_>>()?;
    let mut group = Group { nodes, in_flight: Vec::new(), spent: Spent::default(), away: None };

    let election = group.until("a leader", |group| Ok(group.leader()?.is_some()))?;
    let leader = group.leader()?.unwrap_or_default();
    group.wait(20)?;
    let idle = group.wait(100)?;
    let one = group.commit(leader, 1)?;
    group.wait(20)?;
    let burst = group.commit(leader, 100)?;
    group.wait(20)?;

    let follower = (leader + 1) % 3;
    group.away = Some(follower);
    for _ in 0..5 {
        group.commit(leader, 20)?;
    }
    group.away = None;
    let last = group.nodes[leader].status()?.last_index;
    let catch_up = group.until("a follower to catch up", |g| g.has_committed(follower, last))?;

    group.away = Some(leader);
    let failover = group.until("a new leader", |group| Ok(group.leader()?.is_some()))?;
    Ok(vec![
        ("ticks to the first leader", election.ticks),
        ("messages to the first leader", election.messages),
        ("messages in 100 idle ticks", idle.messages),
        ("ticks to commit one write", one.ticks),
        ("messages to commit one write", one.messages),
        ("ticks to commit 100 writes at once", burst.ticks),
        ("messages to commit 100 writes at once", burst.messages),
        ("entries sent to commit 100 writes at once", burst.entries),
        ("ticks for a follower to catch up on 100 entries", catch_up.ticks),
        ("entries sent for a follower to catch up on 100 entries", catch_up.entries),
        ("ticks to a new leader after the old one stops", failover.ticks),
    ])
}

#[derive(Default)]
struct Spent {
    ticks: u64,
    messages: u64,
    entries: u64,
}

/// Three nodes, by their position, and the messages that arrive at the next tick.
struct Group<'l> {
    nodes: Vec<Node<'l>>,
    in_flight: Vec<Packet>,
    spent: Spent,
    /// A node that is paused. Messages to it are lost.
    away: Option<usize>,
}

impl Group<'_> {
    /// Gives each node its messages, and then a tick.
    fn tick(&mut self) -> Outcome {
        let arriving = std::mem::take(&mut self.in_flight);
        for at in 0..self.nodes.len() {
            if self.away == Some(at) {
                continue;
            }
            let node = &mut self.nodes[at];
            for packet in arriving.iter().filter(|packet| packet.msg.to == at as u64 + 1) {
                node.deliver(packet)?;
            }
            let sent = node.ticks(1)?;
            self.send(sent);
        }
        self.spent.ticks += 1;
        Ok(())
    }

    fn send(&mut self, packets: Vec<Packet>) {
        self.spent.messages += packets.len() as u64;
        self.spent.entries += packets.iter().map(|p| p.msg.entries.len() as u64).sum::<u64>();
        self.in_flight.extend(packets);
    }

    /// Ticks until `done`. Returns what was spent since the last such call.
    fn until(&mut self, what: &str, done: impl Fn(&mut Self) -> Outcome<bool>) -> Outcome<Spent> {
        while !done(self)? {
            if self.spent.ticks == PATIENCE {
                let waited = format!("the run waited {PATIENCE} ticks for {what}");
                return Err(Failure::broke("a group makes no progress", "a majority runs", waited));
            }
            self.tick()?;
        }
        Ok(std::mem::take(&mut self.spent))
    }

    fn wait(&mut self, ticks: u64) -> Outcome<Spent> {
        self.until("time to pass", |group| Ok(group.spent.ticks == ticks))
    }

    /// Proposes `writes` entries before one Ready, and waits until the leader has committed them.
    fn commit(&mut self, leader: usize, writes: u64) -> Outcome<Spent> {
        let node = &mut self.nodes[leader];
        for _ in 1..writes {
            let _ = node.propose(b"a write")?;
        }
        let sent = node.offer(b"a write")?;
        let last = node.status()?.last_index;
        self.send(sent);
        self.until("a commit", |group| group.has_committed(leader, last))
    }

    fn has_committed(&mut self, at: usize, index: u64) -> Outcome<bool> {
        Ok(self.nodes[at].status()?.committed >= index)
    }

    fn leader(&mut self) -> Outcome<Option<usize>> {
        for at in 0..self.nodes.len() {
            if self.away != Some(at) && self.nodes[at].leads()? {
                return Ok(Some(at));
            }
        }
        Ok(None)
    }
}
