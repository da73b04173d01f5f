//! Sends hostile Raft messages to a store, as a faulty or malicious member would. The store must
//! not panic or stop, and its applied index must not go back.
//!
//! Raft trusts its members: a member that lies about its log can convince a follower, and no check
//! prevents that. So this test does not check the data.
//!
//! Three stores in memory talk to each other. The test takes each message and each snapshot part,
//! changes some fields or bytes, and sends the result to the same store as well. By default, it
//! sends a few thousand messages. This command sends a million:
//!
//! ```text
//! HOSTILE_CASES=1000000 cargo test --release -p interop --test main -- hostile_peer --nocapture
//! ```

use raftkv::store::{Config, Effect, Request, answer};
use raftkv::{Result, Store};

use super::Noise;
use super::damage::{flip_bit, hostile};
use super::world::{Member, Packet, Subject, World, run_with_damage};

impl Subject for Store {
    type Scheduler = ();

    fn poll_once(world: &mut World<Self>, at: usize) -> Result<bool> {
        let Member { store, kv, log } = &mut world.members[at];
        let effects = store.poll()?;
        let busy = !effects.is_empty();
        for effect in effects {
            match effect {
                Effect::Send(message) => world.packets.push_back(Packet::Message(*message)),
                Effect::WriteLog(write) => {
                    log.commit(&write.batch)?;
                    store.log_written(write.id)?;
                }
                Effect::WriteKv(write) => {
                    write.run(kv)?;
                    store.kv_written()?;
                }
                Effect::Answer(given) => answer(given, kv)?,
                Effect::Met(callback, welcome) => callback.complete(welcome),
                Effect::Region(job) => store.region_done(job.run(kv))?,
                Effect::Stream(stream) => world.packets.extend(Packet::parts(&stream)?),
            }
        }
        Ok(busy)
    }

    fn receive(&mut self, packet: Packet) -> Result<()> {
        match packet {
            Packet::Message(message) => self.message(message),
            Packet::Part(message, part) => self.snapshot_part(message, &part),
        }
    }

    fn tick_at(&mut self, now: u64) -> Result<()> {
        self.tick(now)
    }

    fn submit(&mut self, request: Request, now: u64, deadline: u64) -> Result<()> {
        self.request(request, now, deadline)
    }

    fn applied_index(&self) -> Option<u64> {
        Some(self.peer().applied())
    }
}

pub fn create(seed: u64) -> World<Store> {
    let mut world = World::open(|id, kv, log| {
        let mut config = Config::new(id, vec![1, 2, 3]);
        (config.new_disk, config.raft.seed, config.hold) = (id, seed + id, 0);
        (config.gc.entries, config.part_bytes) = (20, 64);
        let mut store = Store::open(kv, log, config, 0).expect("it opens");
        store.join();
        store
    });
    world.members[0].store.campaign().expect("it campaigns");
    world
}

fn damage(noise: &mut Noise, packet: &Packet) -> Option<Packet> {
    Some(match packet {
        Packet::Message(message) => Packet::Message(hostile(noise, message)?),
        Packet::Part(message, part) => {
            let part = flip_bit(noise, part);
            Packet::Part(hostile(noise, message)?, part)
        }
    })
}

#[test]
fn no_message_from_a_member_makes_a_store_panic() {
    run_with_damage(Noise(42), create, damage, |_, _| {});
}
