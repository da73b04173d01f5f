//! The Raft game of `cargo grade play`. You can skip this crate.
//!
//! Its engine is [`raft_harness::play`]: real nodes, their disks and their messages, under
//! the monitors of the graded tests. This crate adds what a person needs in order to follow them.
//! It only observes. The nodes get the same inputs as they would from the engine alone.
//!
//! Take the line `deliver n1 n2 vote`:
//!
//! 1. [`line`](mod@line) reads it. This one is a move of the engine. Others are the requests of
//!    [`clients`], or the orders of [`members`].
//! 2. [`scene`] has the engine make the move, which calls the real code of n2.
//! 3. Meanwhile, the [`witness`] sees n2 before and after the message. From the difference,
//!    [`arrivals`] says what n2 did and why: "n2 votes for n1: it has not voted in term 1, ...".
//! 4. The [`timers`] restart n2's election timeout, and the [`clients`] look for their answers.
//! 5. [`actions`] picks the sentences that tell the whole move, in the [`words`] that all share.
//! 6. [`news`] decides whether the move was more than routine.
//! 7. After the last line, [`picture`] shows the state, and offers the next moves.

mod actions;
mod arrivals;
mod clients;
mod line;
mod members;
mod news;
mod picture;
mod scene;
mod timers;
mod witness;
mod words;

use std::cell::RefCell;

use raft_harness::play as engine;
use raft_harness::play::group::Group;
use raft_harness::play::moves::{Move, Stage};
use raft_harness::protocol::RaftNode;
use raft_harness::world::Lab;
use sim::harness::Run;
use sim::link::Launch;
use sim::play::{Played, Request, Watch};

use scene::Raft;

/// Plays a script on the nodes that `launch` starts.
///
/// If the request asks for random walks and one of them fails, the result is that of its script.
pub fn play(launch: &dyn Launch<RaftNode>, request: &Request, watch: &mut dyn Watch) -> Played {
    let mut run = Run::new(1, "play", launch);
    if request.trace {
        run = run.thorough();
    }
    let lab = Lab::new(&mut run);
    let made = RefCell::default();
    let start = || {
        let group = Group::new(&lab, last_stage(request))?;
        Ok(Raft::new(group, request, &made))
    };
    let played = story::replay(request, watch, start);
    drop(lab);

    let searches = request.walks > 0 && played.stop.is_none();
    if searches && let Some(failing) = search(launch, request, &made.take(), watch) {
        // The engine has no sentences and no picture, so its script is played here once more.
        return play(launch, &failing, watch);
    }
    played.with_trace(run.findings().trace.clone())
}

/// Returns the last required stage whose code is used. A request names it before the optional ones.
fn last_stage(request: &Request) -> Stage {
    let first_word = request.stage.split(' ').next().unwrap_or_default();
    Stage::parse(first_word).unwrap_or(Stage::Snapshots)
}

/// Continues a game with random moves. If one fails, it returns a request for that script.
///
/// The search knows only the engine's own moves. So it begins with `made`, and not with the script.
fn search(
    launch: &dyn Launch<RaftNode>,
    request: &Request,
    made: &[Move],
    watch: &mut dyn Watch,
) -> Option<Request> {
    let lines: Vec<String> = made.iter().map(Move::to_string).collect();
    let mut request = request.clone();
    request.stage = last_stage(&request).word().into();
    request.script = lines.join("\n");
    let found = engine::play(launch, &request, watch);
    found.stop.as_ref()?;

    request.script = found.steps.into_iter().map(|step| step.text + "\n").collect();
    request.walks = 0;
    Some(request)
}
