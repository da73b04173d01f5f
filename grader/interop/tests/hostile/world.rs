//! Three stores in memory, and a queue of the packets between them. Tests decide when a packet
//! arrives and when time passes.
//!
//! The stores of projects 2 and 3 are different types with different effects. [`Subject`] hides
//! this difference.

use std::collections::VecDeque;
use std::sync::Arc;

use proto::raft_cmdpb::RaftRequestHeader;
use proto::raft_serverpb::RaftMessage;
use raftkv::callback::callback;
use raftkv::log_store::{LogStore, RedbLog};
use raftkv::pipeline::SnapStream;
use raftkv::store::Request;
use raftkv::{Result, cmd};
use standalone::Modify;
use standalone::engine::{CF_DEFAULT, Engine, Options};
use tonic::codegen::Bytes;

use super::{Noise, wanted_cases};

/// The region that all three stores have from the start.
pub const REGION: u64 = 1;

/// The number of hostile messages to a world before a new world replaces it.
const LIFE: u64 = 400;

pub enum Packet {
    Message(RaftMessage),
    Part(RaftMessage, Bytes),
}

impl Packet {
    /// Returns a packet for each part of a snapshot.
    pub fn parts(stream: &SnapStream) -> Result<Vec<Packet>> {
        let mut parts = stream.source.parts();
        let mut packets = Vec::new();
        while let Some(part) = parts.next_part()? {
            packets.push(Packet::Part(stream.message.clone(), part.encode().into()));
        }
        Ok(packets)
    }

    pub fn message(&self) -> &RaftMessage {
        match self {
            Packet::Message(message) | Packet::Part(message, _) => message,
        }
    }
}

/// A kind of store that can run in a [`World`]. An error from a store fails the test.
pub trait Subject: Sized {
    /// The state of the scheduler that the test plays for these stores.
    type Scheduler: Default;

    /// Polls a store once and carries out its effects. Returns whether there were any.
    fn poll_once(world: &mut World<Self>, at: usize) -> Result<bool>;

    /// Gives the store a packet from another store.
    fn receive(&mut self, packet: Packet) -> Result<()>;

    /// Gives the store a tick at this time, in microseconds.
    fn tick_at(&mut self, now: u64) -> Result<()>;

    /// Gives the store a client's request, with the current time and a deadline.
    fn submit(&mut self, request: Request, now: u64, deadline: u64) -> Result<()>;

    /// Returns the applied index, which must never go back. Returns `None` if a message may
    /// destroy the store's peer.
    fn applied_index(&self) -> Option<u64>;
}

pub struct Member<S> {
    pub store: S,
    pub kv: Engine,
    pub log: Arc<dyn LogStore>,
}

pub struct World<S: Subject> {
    /// The stores with the ids 1, 2 and 3.
    pub members: Vec<Member<S>>,
    pub packets: VecDeque<Packet>,
    pub scheduler: S::Scheduler,
    now: u64,
}

impl<S: Subject> World<S> {
    /// Creates three empty stores. `open` gets the id, the data and the log of each.
    pub fn open(open: impl Fn(u64, Engine, Arc<dyn LogStore>) -> S) -> Self {
        let options = Options { cache_bytes: 1 << 20, ..Options::default() };
        let member = |id| {
            let kv = Engine::in_memory(&options).expect("memory");
            let logs = Options { cfs: vec![CF_DEFAULT], ..options.clone() };
            let log: Arc<dyn LogStore> =
                Arc::new(RedbLog::new(Engine::in_memory(&logs).expect("memory")));
            Member { store: open(id, kv.clone(), log.clone()), kv, log }
        };
        let members = (1..=3).map(member).collect();
        World { members, packets: VecDeque::new(), scheduler: S::Scheduler::default(), now: 0 }
    }

    /// Runs a store until it has nothing to do.
    pub fn go_on(&mut self, at: usize) {
        // No message needs that many rounds. A store that is still busy then has a bug.
        for _ in 0..10_000 {
            if !S::poll_once(self, at).expect("a message must not stop a store") {
                return;
            }
        }
        panic!("a store never becomes idle");
    }

    pub fn deliver(&mut self, packet: Packet) {
        let to = packet.message().to_peer.map_or(0, |peer| peer.store_id);
        // The transport has no connection to any other store.
        let Some(at) = (1..=3).position(|id| id == to) else { return };
        let store = &mut self.members[at].store;
        let before = store.applied_index();
        store.receive(packet).expect("a message must not stop a store");
        self.go_on(at);
        assert!(self.members[at].store.applied_index() >= before, "the applied index went back");
    }

    pub fn tick(&mut self) {
        self.now += 50_000;
        for at in 0..3 {
            self.members[at].store.tick_at(self.now).expect("a tick must not fail");
            self.go_on(at);
        }
    }

    /// Sends a write to all stores, whichever is the leader.
    pub fn write(&mut self, number: u64) {
        let key = format!("rk{}", number % 50).into_bytes();
        let batch = vec![Modify::Put { cf: CF_DEFAULT, key, value: number.to_be_bytes().to_vec() }];
        for at in 0..3 {
            let header = RaftRequestHeader { region_id: REGION, ..Default::default() };
            let (callback, _) = callback();
            let request = Request::Write(cmd::write_request(header, batch.clone()), callback);
            let (store, now) = (&mut self.members[at].store, self.now);
            store.submit(request, now, now + 1_000_000).expect("a request must not fail");
            self.go_on(at);
        }
    }
}

/// Runs worlds under a load of writes. Before each packet, its receiver gets damaged copies of it.
///
/// `create` gets the seed for a world. `damage` returns `None` if the copy no longer decodes.
/// `meddle` is called in every twentieth step.
pub fn run_with_damage<S: Subject>(
    mut noise: Noise,
    create: impl Fn(u64) -> World<S>,
    damage: impl Fn(&mut Noise, &Packet) -> Option<Packet>,
    meddle: impl Fn(&mut World<S>, &mut Noise),
) {
    let (wanted, mut cases, mut life) = (wanted_cases(), 0, 0);
    while cases < wanted {
        life += 1;
        let mut world = create(life);
        world.go_on(0);
        let (end, mut step) = (cases + LIFE, 0);
        // The hostile messages can drive a group's terms to the maximum, and then the group may
        // stay silent. So the number of steps is limited, and a new world replaces it.
        while cases < end && step < 10 * LIFE {
            step += 1;
            match world.packets.pop_front() {
                Some(packet) => {
                    for _ in 0..=noise.draw(2) {
                        cases += 1;
                        if let Some(damaged) = damage(&mut noise, &packet) {
                            world.deliver(damaged);
                        }
                    }
                    world.deliver(packet);
                }
                None => world.tick(),
            }
            if step % 8 == 0 {
                world.write(step);
            }
            if step % 20 == 0 {
                meddle(&mut world, &mut noise);
            }
            if step % 40 == 0 {
                world.tick();
            }
        }
    }
    println!("{cases} hostile messages to {life} worlds");
}
