//! The Raft game of `cargo grade play`. You can skip this crate.
//!
//! Its engine is [`raft_suite::harness::play`]: real nodes, their disks and their messages, under the
//! monitors of the graded tests. This crate adds what a person needs in order to follow them:
//!
//! - [`scene`]: reads a move, has the engine make it, and collects its effects.
//! - [`witness`] sees each message of a move. [`arrivals`] says what a receiver did and why, and
//!   [`actions`] does the same for all other moves.
//! - [`clients`]: writes and reads with their outcomes, judged by the linearizability checker.
//! - [`members`]: the moves of stage 3A. [`options`]: the sentences for those of stage 2X.
//! - [`timers`]: the next move of a group that plays by itself.
//! - [`picture`]: the state and the offered moves, in the form that the page draws.
//!
//! All of it only observes. The nodes get the same inputs as they would from the engine alone.

mod actions;
mod arrivals;
mod clients;
mod members;
mod options;
mod picture;
mod scene;
mod timers;
mod witness;

use std::cell::RefCell;

use raft_suite::harness::play::group::Group;
use raft_suite::harness::play::moves::Stage;
use raft_suite::harness::protocol::RaftNode;
use raft_suite::harness::world::Lab;
use sim::harness::Run;
use sim::link::Launch;
use sim::play::{Played, Request, Watch};

use scene::Raft;

/// Plays a script on the nodes that `launch` starts.
pub fn play(launch: &dyn Launch<RaftNode>, request: &Request, watch: &mut dyn Watch) -> Played {
    let (stage, made) = (
        Stage::parse(request.stage.split(' ').next().unwrap_or_default())
            .unwrap_or(Stage::Snapshots),
        RefCell::default(),
    );
    let run = Run::new(1, "play", launch);
    let mut run = if request.trace { run.thorough() } else { run };
    let lab = Lab::new(&mut run);
    let start = || Ok(Raft::new(Group::new(&lab, stage)?, request, &made));
    let played = story::replay(request, watch, start);
    drop(lab);
    if request.walks > 0 && played.stop.is_none() {
        // The search knows only the engine's own moves.
        let mut search = request.clone();
        search.stage = stage.word().into();
        search.script = made.take().join("\n");
        let found = raft_suite::harness::play::play(launch, &search, watch);
        if found.stop.is_some() {
            search.script = found.steps.into_iter().map(|step| step.text + "\n").collect();
            search.walks = 0;
            return play(launch, &search, watch);
        }
    }
    played.with_trace(run.findings().trace.clone())
}
