//! Shortens a failing run: finds the fewest faults and requests after which the same rule still
//! breaks.
//!
//! All events of a run are drawn from random numbers as it goes, so a run cannot be shortened like
//! a list. But each disturbance (a fault, a proposal, a read, a change of members or of the leader)
//! has a number. A run that leaves some of them out is still deterministic. [`minimise`] finds
//! those that can be left out, with a limited number of runs.

use std::collections::BTreeSet;
use std::fmt::Write;

use sim::failure::{Failure, Outcome};
use sim::shrink::{class, minimise};

use super::{Blame, Chaos, Coverage, Plan, TICK};
use crate::world::{Lab, World};

/// The maximum number of runs for one failure.
const RUNS: u32 = 80;

/// A fault, or a request to the group.
#[derive(Debug, Clone)]
pub(super) struct Disturbance {
    pub number: u64,
    pub at: u64,
    pub what: String,
}

/// The result of a run that left some disturbances out.
struct Run {
    outcome: Outcome<Coverage>,
    told: Vec<Disturbance>,
    ended: u64,
    blame: Blame,
}

/// Executes a plan without the disturbances of these numbers, at most until `stop`.
fn play(world: &mut World, plan: &Plan, skip: &BTreeSet<u64>, stop: u64) -> Run {
    let lab = Lab::new(world);
    match Chaos::new(&lab, plan.clone()) {
        Ok(mut chaos) => {
            chaos.skip.clone_from(skip);
            chaos.stop = stop;
            Run { outcome: chaos.run(), told: chaos.told, ended: chaos.now, blame: chaos.blame }
        }
        Err(failure) => {
            Run { outcome: Err(failure), told: Vec::new(), ended: 0, blame: Blame::default() }
        }
    }
}

/// Returns the failure of the shortest run, if one was found. Its plan and its trace are added to
/// the findings. `ended` is the time at which the rule was broken.
pub(super) fn shorter(
    world: &mut World,
    plan: &Plan,
    failure: &Failure,
    ended: u64,
) -> Option<Failure> {
    let name = class(&failure.what());
    let same = |failed: &Failure| class(&failed.what()) == name;
    let (mut runs, mut ended) = (0, ended);
    // Returns whether the rule still breaks, and not later than before. Returns `None` when the
    // runs are used up.
    let mut fails = |world: &mut World, plan: &Plan, skip: &BTreeSet<u64>| {
        runs += 1;
        if runs > RUNS {
            return None;
        }
        let (run, _) = world.aside(false, |world| play(world, plan, skip, ended));
        let broken = matches!(&run.outcome, Err(failed) if same(failed));
        if broken {
            ended = run.ended;
        }
        Some((broken, run.told))
    };
    // First turn off the network noise, one kind after the other. That helps a reader most.
    let mut plan = plan.clone();
    let none = BTreeSet::new();
    let quieter: [fn(&mut Plan); 5] = [
        |plan| plan.loss = 0,
        |plan| plan.duplicate = 0,
        |plan| plan.straggle = 0,
        |plan| plan.lazy = 0,
        |plan| plan.crash_at_persist = 0,
    ];
    for quiet in quieter {
        let mut candidate = plan.clone();
        quiet(&mut candidate);
        if matches!(fails(world, &candidate, &none), Some((true, _))) {
            plan = candidate;
        }
    }
    let Some((true, told)) = fails(world, &plan, &none) else { return None };
    let all: BTreeSet<u64> = told.iter().map(|one| one.number).collect();
    let without = |kept: &[u64]| -> BTreeSet<u64> {
        all.iter().copied().filter(|number| !kept.contains(number)).collect()
    };
    let kept = minimise(all.iter().copied().collect(), |kept| {
        fails(world, &plan, &without(kept)).map(|(broken, _)| broken)
    });
    let (run, found) = world.aside(true, |world| play(world, &plan, &without(&kept), ended));
    match run.outcome {
        Err(shown) if same(&shown) => {
            world.shrunk(text(&plan, &run.told), found);
            Some(run.blame.explain(shown))
        }
        _ => None,
    }
}

fn text(plan: &Plan, told: &[Disturbance]) -> String {
    let noise =
        [(plan.loss, "are lost"), (plan.duplicate, "arrive twice"), (plan.straggle, "come late")];
    let noise: Vec<String> = noise
        .iter()
        .filter(|(percent, _)| *percent > 0)
        .map(|(percent, what)| format!("{percent} % {what}"))
        .collect();
    let noise = if noise.is_empty() { "none is lost".to_owned() } else { noise.join(", ") };
    let mut text = format!("{} nodes; of the messages {noise}", plan.nodes);
    // Disturbances without an effect have no description, such as a request while there was no
    // leader.
    for one in told.iter().filter(|one| !one.what.is_empty()) {
        let (tick, part) = (one.at / TICK, one.at % TICK);
        // Writing to a String cannot fail.
        let _ = write!(text, "\ntick {tick}.{part:02}  {}", one.what);
    }
    text
}
