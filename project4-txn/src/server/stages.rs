//! The stages that each part of `tinykv` needs.
//!
//! A cluster starts after stage 3C and serves raw calls. Until project 4 is written, it answers a
//! transactional call with an error that names the stage.

use standalone::server::Holes;

/// The unwritten holes of all projects.
const HOLES: Holes = Holes::new(holes::unwritten!(
    "../project1-standalone/src",
    "../project2-raftkv/raft/src",
    "../project2-raftkv/src",
    "../project3-multiraft/src",
    "src",
));

/// A part of `tinykv` that works only if its holes are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// One store without replication.
    SingleStore,
    /// A scheduler with several stores.
    Cluster,
    /// The calls that read keys, and lock and commit them.
    Transactions,
    /// The calls that scan, roll back, and resolve locks. The garbage collector uses them, too.
    Recovery,
    /// The client of stage 4D, for transactions of several keys.
    Client,
}

impl Part {
    /// Checks that the holes of this part are written.
    ///
    /// # Errors
    /// A text that names the first unfinished stage and the next step.
    pub fn require(self) -> Result<(), String> {
        let advise = |advice| move |why| format!("{why}. {advice}");
        match self {
            Part::SingleStore => HOLES.require("a store", &["1"]),
            Part::Cluster => HOLES
                .require("a cluster", &["1", "2A", "2B", "2C", "3A", "3B", "3C"])
                .map_err(advise("`cargo grade try` runs the largest system that you have")),
            Part::Transactions => HOLES.require("a transactional call", &["4A", "4B"]),
            Part::Recovery => {
                HOLES.require("a scan, a rollback or the resolution of a lock", &["4A", "4B", "4C"])
            }
            Part::Client => {
                HOLES.require("a transaction of several keys in `tinykv`", &["4D"]).map_err(advise(
                    "That stage is extra credit: the official clients (docs/src/clients.md) run \
                     such transactions without it",
                ))
            }
        }
    }
}
