//! Sends bad input to our servers and stores. They must not panic or hang, and must go on serving.
//!
//! | tests | input |
//! |---|---|
//! | `network` | invalid requests and random bytes, to the server of project 1 |
//! | `connections` | silent connections and foreign host names, to a cluster |
//! | `startup` | unusable arguments and damaged files, to the server of project 1 |
//! | `calls` | random and damaged calls, to every method of a cluster |
//! | `peer` | damaged Raft messages, to the stores of project 2 |
//! | `store` | the same and random orders of the scheduler, to the stores of project 3 |
//! | `deposed` | writes to a leader that is cut off |
//! | `fuzz` | changed journals, snapshots and saved state with valid checksums, to their readers |
//!
//! The first four run real processes. Dropping a [`Server`] checks that it did not panic. The
//! others run stores in memory, most of them in a [`world`]. All random input comes from [`Noise`], so each run
//! sends the same cases. `HOSTILE_CASES` sets their number.

// The documented commands select these tests by the names of their modules.
#[path = "calls.rs"]
mod hostile_calls;
#[path = "peer.rs"]
mod hostile_peer;
#[path = "store.rs"]
mod hostile_store;

mod connections;
mod damage;
mod deposed;
mod fuzz;
mod generate;
pub mod grpc;
mod mutate;
mod network;
mod startup;
mod world;

use interop::server::Server;
use tikv_client::RawClient;

pub use hostile_store::TestCluster;
pub use world::REGION;

/// A pseudorandom generator with a fixed sequence per seed.
pub struct Noise(pub u64);

impl Noise {
    /// Returns a number below `below`.
    pub fn draw(&mut self, below: usize) -> usize {
        // Knuth's linear congruential generator. Only its high bits are random enough.
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(self.0 >> 33).expect("31 bits") % below
    }

    /// Returns `len` random bytes.
    pub fn bytes(&mut self, len: usize) -> Vec<u8> {
        (0..len).map(|_| self.draw(256).to_le_bytes()[0]).collect()
    }
}

/// Returns the number of hostile messages to send.
fn wanted_cases() -> u64 {
    let wanted = std::env::var("HOSTILE_CASES").ok();
    wanted.map_or(4_000, |text| text.parse().expect("a number"))
}

/// Checks that the server still answers the official client.
async fn lives_on(server: &Server) {
    let client = RawClient::new(vec![server.pd_addr.clone()]).await.expect("PD answers");
    client.put("alive".to_owned(), "yes").await.expect("the store writes");
    assert_eq!(client.get("alive".to_owned()).await.unwrap(), Some(b"yes".to_vec()));
}
