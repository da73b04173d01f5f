//! A random test in a few lines: the stores, the clients, the faults and the duration.
//!
//! ```no_run
//! # use sim::cluster::{dialect::Dialect, faults::Chaos, plan::Mix, protocol::Cluster, setup::*};
//! # use sim::{failure::Outcome, harness::Run, scenario::Scenario};
//! # fn my_config(node: u64) -> Vec<u8> { vec![] }
//! fn writes_survive_crashes(run: &mut Run<Cluster>, my_dialect: fn() -> Box<dyn Dialect>) -> Outcome {
//!     Scenario::new(Setup::new(5, my_config), my_dialect)
//!         .clients(4, 50)
//!         .mix(Mix::KV)
//!         .chaos(Chaos::CRASHES)
//!         .length(20 * SECOND)
//!         .run(run)
//! }
//! ```
//!
//! [`Scenario::run`] draws a [`Plan`] from the seed, executes it, lets the cluster recover and runs
//! the checkers. If a rule is broken and the failure will be shown ([`Run::shrinking`]), it first
//! shortens the plan. [`Scenario::sweep`] is systematic: it repeats the run without other faults,
//! each time with one power cut at a different point between two effects.
//! [`Scenario::expect_deterministic`] runs a seed twice.

use crate::cluster::dialect::Dialect;
use crate::cluster::faults::{Chaos, Cut, Fault, TimedFault, Who};
use crate::cluster::plan::{Mix, Plan};
use crate::cluster::protocol::{Cluster, Micros};
use crate::cluster::setup::{SECOND, Setup};
use crate::failure::{Failure, Outcome};
use crate::harness::Run;
use crate::shrink::{class, minimise};
use crate::trace::first_difference;
use crate::world::World;

// Limits for shortening a failing plan: the number of inputs, as a multiple of those of the failing
// run, and the number of runs.
const SHRINK_INPUTS: u64 = 100;
const SHRINK_RUNS: u32 = 400;

/// The configuration of a random test.
#[derive(Clone)]
pub struct Scenario {
    setup: Setup,
    dialect: fn() -> Box<dyn Dialect>,
    clients: u64,
    ops: usize,
    mix: Mix,
    chaos: Chaos,
    length: Micros,
    longest_stall: Option<Micros>,
    probe: Option<fn(&mut World<'_, '_>) -> Outcome>,
}

impl Scenario {
    /// Creates a test of these stores: two clients with 30 operations each, for ten virtual seconds
    /// without faults.
    pub fn new(setup: Setup, dialect: fn() -> Box<dyn Dialect>) -> Self {
        Scenario {
            setup,
            dialect,
            clients: 2,
            ops: 30,
            mix: Mix::KV,
            chaos: Chaos::NONE,
            length: 10 * SECOND,
            longest_stall: None,
            probe: None,
        }
    }

    /// Sets the number of clients, and the number of operations per client.
    #[must_use]
    pub fn clients(self, clients: u64, ops: usize) -> Self {
        Scenario { clients, ops, ..self }
    }

    /// Sets the types of operations.
    #[must_use]
    pub fn mix(self, mix: Mix) -> Self {
        Scenario { mix, ..self }
    }

    /// Sets the types of faults.
    #[must_use]
    pub fn chaos(self, chaos: Chaos) -> Self {
        Scenario { chaos, ..self }
    }

    /// Sets the duration.
    #[must_use]
    pub fn length(self, length: Micros) -> Self {
        Scenario { length, ..self }
    }

    /// Makes stores stall at random for up to `longest_stall`, and then handle all waiting events
    /// in one round. See [`World::gather_events`].
    #[must_use]
    pub fn gather_events(self, longest_stall: Micros) -> Self {
        Scenario { longest_stall: Some(longest_stall), ..self }
    }

    /// Adds a check of the recovered world, such as the size of the logs, or regions without gaps.
    #[must_use]
    pub fn probe(self, probe: fn(&mut World<'_, '_>) -> Outcome) -> Self {
        Scenario { probe: Some(probe), ..self }
    }

    /// Returns the plan of a seed.
    pub fn plan(&self, seed: u64) -> Plan {
        Plan::draw(seed, &self.setup, self.clients, self.ops, &self.mix, &self.chaos, self.length)
    }

    /// Draws the seed's plan and executes it.
    ///
    /// # Errors
    /// The first broken rule. With [`Run::shrinking`], the facts are those of the shortest plan
    /// found that breaks it.
    pub fn run(&self, run: &mut Run<'_, Cluster>) -> Outcome {
        let plan = self.plan(run.seed);
        self.run_plan(run, &plan)
    }

    /// Executes a plan.
    pub fn run_plan(&self, run: &mut Run<'_, Cluster>, plan: &Plan) -> Outcome {
        match self.play(run, plan) {
            (Err(failure @ (Failure::Broke { .. } | Failure::Panicked { .. })), ended)
                if run.shrinking() =>
            {
                Err(self.shorter(run, plan, failure, ended))
            }
            (outcome, _) => outcome,
        }
    }

    fn world<'w, 'a>(&self, run: &'w mut Run<'a, Cluster>) -> Outcome<World<'w, 'a>> {
        let mut world = World::new(run, self.setup.clone(), (self.dialect)())?;
        if let Some(longest_stall) = self.longest_stall {
            world.gather_events(longest_stall);
        }
        Ok(world)
    }

    fn play(&self, run: &mut Run<'_, Cluster>, plan: &Plan) -> (Outcome, Micros) {
        let mut world = match self.world(run) {
            Ok(world) => world,
            Err(failure) => return (Err(failure), 0),
        };
        let played = world.play(plan).and_then(|()| world.finish());
        let played = played.and_then(|()| self.probe.map_or(Ok(()), |probe| probe(&mut world)));
        (played, world.now())
    }

    // Returns the failure of the shortest plan found. The run's findings get this plan and its
    // trace.
    fn shorter(
        &self,
        run: &mut Run<'_, Cluster>,
        plan: &Plan,
        failure: Failure,
        ended: Micros,
    ) -> Failure {
        let name = class(&failure.what());
        let same = |outcome: &Outcome| matches!(outcome, Err(f) if class(&f.what()) == name);
        let mut plan = plan.clone();
        // Faults that had not begun cannot matter.
        plan.faults.retain(|fault| fault.at <= ended);
        let spent = run.findings().inputs;
        let most = spent + SHRINK_INPUTS * spent.max(10_000);
        let mut runs = 0;
        let mut fails = |run: &mut Run<'_, Cluster>, candidate: &Plan| {
            runs += 1;
            let go_on = runs <= SHRINK_RUNS && run.findings().inputs < most;
            go_on.then(|| same(&run.aside(false, |run| self.play(run, candidate).0).0))
        };
        // Remove operations first, because there are many. Make two passes, because a plan with
        // fewer operations may need fewer faults.
        for _ in 0..2 {
            plan.ops = minimise(plan.ops.clone(), |ops| {
                fails(run, &Plan { ops: ops.to_vec(), ..plan.clone() })
            });
            plan.faults = minimise(plan.faults.clone(), |faults| {
                fails(run, &Plan { faults: faults.to_vec(), ..plan.clone() })
            });
        }
        let ((outcome, _), found) = run.aside(true, |run| self.play(run, &plan));
        match outcome {
            Err(shown) if class(&shown.what()) == name => {
                run.shrunk(plan.text(), found);
                shown
            }
            _ => failure,
        }
    }

    /// Executes the seed's plan without its faults. Then repeats it with one power cut at a time,
    /// at up to `most` points between two effects of a store. These points are spread evenly over
    /// all the points that the first run passed.
    pub fn sweep(&self, run: &mut Run<'_, Cluster>, most: usize) -> Outcome {
        let calm = Plan { faults: Vec::new(), ..self.plan(run.seed) };
        let mut world = self.world(run)?;
        world.play(&calm)?;
        let passed = world.passed();
        world.finish()?;
        drop(world);
        let points: Vec<Fault> = passed
            .iter()
            .flat_map(|(node, point, times)| {
                (1..=*times).map(|nth| Fault::CrashAt(Who::Node(*node), *point, nth, Cut::Power))
            })
            .collect();
        let most = most.min(points.len());
        for visit in 0..most {
            // The seed selects a point in each section, so different seeds test different points.
            let (from, to) = (visit * points.len() / most, (visit + 1) * points.len() / most);
            let fault = points[from + run.rng.below(to - from)].clone();
            let faults = vec![TimedFault { at: 0, lasts: SECOND, fault }];
            self.run_plan(run, &Plan { faults, ..calm.clone() })?;
        }
        Ok(())
    }

    /// Executes the seed's plan twice and compares the runs.
    ///
    /// # Errors
    /// "your code is not deterministic", with the first line in which the traces differ. Otherwise,
    /// the same as for [`Scenario::run`].
    pub fn expect_deterministic(&self, run: &mut Run<'_, Cluster>) -> Outcome {
        let plan = self.plan(run.seed);
        let (first, one) = run.aside(true, |run| self.play(run, &plan).0);
        let (_, other) = run.aside(true, |run| self.play(run, &plan).0);
        let place = first_difference(&one.trace, &other.trace);
        run.show(other.trace);
        if one.hash == other.hash {
            return first;
        }
        Err(Failure::broke(
            "your code is not deterministic: the same seed gave two different runs",
            "both runs had the same seed, times, faults and operations",
            place.unwrap_or_else(|| {
                "the bytes of its messages, answers or disk writes differed".into()
            }),
        ))
    }
}
