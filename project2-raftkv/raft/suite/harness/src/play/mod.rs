//! A Raft group that a person drives by hand: the engine of the first game of `cargo grade play`.
//!
//! Nothing happens by itself here. No timer runs, and a message stays in flight until a move
//! delivers or drops it. The nodes and the monitors are those of the graded tests.
//!
//! - [`moves`]: the moves, and their words.
//! - [`group`]: the nodes, their disks and the network, which execute the moves.
//! - [`obstacles`]: the reasons why a move is not possible.
//! - [`board`]: the state, the effects of a move, and `expect`, all in words.
//! - [`explore`]: random moves, and the search for a short script that fails.
//!
//! A move names a message by its link and its kind, and not by a number. So most scripts work with
//! any design of Raft, and still work after a line is removed.
//!
//! The crate `raft-game` adds clients, timers, explanations and the picture. It stands apart, so that
//! `cargo grade` does not compile it. Two modules are public only for that crate, and may change.

mod board;
mod explore;
#[doc(hidden)]
pub mod group;
#[doc(hidden)]
pub mod moves;
mod obstacles;

use sim::harness::Run;
use sim::link::Launch;
use sim::play::{Played, Request, Watch, replay};

use crate::protocol::RaftNode;
use crate::world::Lab;
use group::Group;
use moves::Stage;

/// Plays a script on the nodes that `launch` starts.
pub fn play(launch: &dyn Launch<RaftNode>, request: &Request, watch: &mut dyn Watch) -> Played {
    let stage = Stage::parse(&request.stage).unwrap_or(Stage::Snapshots);
    let once = |script: &str, watch: &mut dyn Watch| {
        let run = Run::new(1, "play", launch);
        let mut run = if request.trace { run.thorough() } else { run };
        let lab = Lab::new(&mut run);
        let played = replay(script, watch, || Group::new(&lab, stage));
        drop(lab);
        played.with_trace(run.findings().trace.clone())
    };
    let played = once(&request.script, watch);
    if played.stop.is_some() {
        return played;
    }
    let found = explore::Search { launch, stage, watch }.run(&played.steps, request);
    found.map_or(played, |script| once(&script, watch))
}
