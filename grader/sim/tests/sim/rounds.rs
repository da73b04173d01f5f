//! Tests of rounds with several events, and of the events in a monitor's failure.

use sim::cluster::faults::{Fault, Who};
use sim::cluster::protocol::{Cluster, Effect, Input};
use sim::cluster::setup::{MS, SECOND};
use sim::failure::Outcome;
use sim::harness::Run;
use sim::link::InProcess;
use sim::scenario::Scenario;
use sim::seam::Subject;
use sim::world::World;

use crate::toy::{Bug, Toy, dialect, setup};

/// A toy store that shows a wrong applied index after a round with several events.
#[derive(Default)]
struct FailsInLongRounds {
    toy: Toy,
    gathered: bool,
}

impl Subject<Cluster> for FailsInLongRounds {
    fn handle(&mut self, input: Input) -> Vec<Effect> {
        self.gathered |= input.look.is_none();
        let mut effects = self.toy.handle(input);
        if self.gathered
            && let Some(Effect::Inspected(shown)) = effects.last_mut()
        {
            shown.regions[0].applied = u64::MAX;
        }
        effects
    }
}

pub fn a_pause_gathers_events_and_a_failure_names_them() {
    let pause = |gather: bool| -> Outcome<(u64, u64, Outcome)> {
        let launch = InProcess(FailsInLongRounds::default);
        let mut run = Run::new(1, "rounds", &launch);
        let mut world = World::new(&mut run, setup(3, Bug::None), dialect())?;
        let leader = world.await_leader(5 * SECOND)?;
        world.run_for(SECOND)?;
        if gather {
            world.gather_events(0);
        }
        let follower = leader % 3 + 1;
        let paused = world.fault(Fault::Pause(Who::Node(follower)), None)?;
        world.run_for(200 * MS)?;
        Ok((leader, follower, world.heal(paused)))
    };
    assert_eq!(pause(false).unwrap().2, Ok(()));
    let (leader, follower, resumed) = pause(true).unwrap();
    let text = resumed.unwrap_err().to_string();
    let (_, events) = text.split_once(&format!("n{follower} had just handled: ")).unwrap();
    assert!(events.contains(&format!("n{leader} -> n{follower} Append")), "{text}");
    assert_eq!(events.matches("a tick").count(), 1, "{text}");
}

pub fn stalls_gather_events_and_do_no_harm() {
    let plain = Scenario::new(setup(3, Bug::None), dialect).length(2 * SECOND);
    let stalling = plain.clone().gather_events(30 * MS);
    let (correct, faulty) = (InProcess(Toy::default), InProcess(FailsInLongRounds::default));
    stalling.expect_deterministic(&mut Run::new(1, "rounds", &correct)).unwrap();
    plain.run(&mut Run::new(1, "rounds", &faulty)).unwrap();
    stalling.run(&mut Run::new(1, "rounds", &faulty)).unwrap_err();
}
