//! A storm in which faults meet snapshots, splits and removals, on real stores under the real
//! scheduler.
//!
//! It has several rounds. In each, an administrator moves peers while faults come at random, and at
//! the moments that the stores report. Then all faults end but one: a store stays down, often one
//! that has just led or has just been sending. The other stores must serve writes by themselves.
//! Sometimes the last dead store also misses a rolling replacement of peers. At the end all faults are
//! over, and nothing of them may stay.
//!
//! | file | job |
//! |---|---|
//! | `server` | a store that writes by itself, and tests the lease of a deposed leader |
//! | `board` | the state that the storm shares with its stores |
//! | `promises` | the monitor of promises |
//! | `faults` | commands and faults |
//! | `progress` | the checks after a round, and at the end |
//!
//! The world's own monitors compare the logs and the data of all replicas. There are no clients,
//! because each of these checks sees a cause long before a client could see its harm.

mod board;
mod faults;
mod progress;
mod promises;
mod server;

use std::cell::RefCell;
use std::rc::Rc;

use multiraft::scheduler::Config;
use sim::cluster::faults::{Cut, Fault, Who};
use sim::cluster::protocol::{Cluster, Micros, NodeId};
use sim::cluster::setup::{MS, SECOND, Setup};
use sim::failure::{Failure, Outcome};
use sim::harness::{Run, Test};
use sim::world::World;

use crate::list;
use crate::majority::scheduler::{Connected, Scheduler};
use board::{Board, board};
pub use server::Server;

pub fn tests<const PROJECT: u8>() -> Vec<Test<Cluster>> {
    list!("mod.rs", PROJECT: servers_keep_their_promises_when_faults_meet,)
}

const STORES: [NodeId; 7] = [1, 2, 3, 4, 5, 6, 7];

const ROUNDS: usize = 6;

/// The longest rolling replacement. A move takes a few seconds.
const MAX_REPLACING_SECONDS: usize = 20;

/// The longest time between two steps of the storm.
const STEP_INTERVAL: Micros = 50 * MS;

/// The mix of one round. Each number is a chance for each step, or for each moment.
struct Weather {
    length: Micros,
    write_percent: u32,
    command_percent: u32,
    fault_percent: u32,
    stall_percent: u32,
    aim_percent: u32,
}

struct Storm<'w, 'a> {
    world: World<'w, 'a>,
    scheduler: Rc<RefCell<Scheduler>>,
    /// The faults that end with the round.
    faults: Vec<usize>,
    /// The store that stays down, and its fault.
    dead: Option<(NodeId, usize)>,
}

/// Promises and leases hold, snapshots are whole, a majority is enough, and no fault leaves remains.
fn servers_keep_their_promises_when_faults_meet(run: &mut Run<'_, Cluster>, _: u8) -> Outcome {
    let again = format!(
        "\n  again: cargo test -p oracle --test accidents -- grade {} --seeds {}",
        tests::<3>()[0].name,
        run.seed
    );
    let mut outcome = storm(run);
    if let Err(Failure::Broke { facts: [_, text], .. } | Failure::Panicked { message: text, .. }) =
        &mut outcome
    {
        text.push_str(&again);
    }
    outcome
}

fn storm(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut storm = Storm::start(run)?;
    for _ in 0..ROUNDS {
        storm.round()?;
    }
    if storm.world.rng().chance(30) {
        storm.replace_peers()?;
    }
    board(|board| board.write_percent = 0);
    storm.revive()?;
    storm.wait(SECOND, |_| false)?;
    storm.world.finish()?;
    storm.expect_no_remains()
}

impl<'w, 'a> Storm<'w, 'a> {
    fn start(run: &'w mut Run<'a, Cluster>) -> Outcome<Self> {
        board(|board| *board = Board { write_percent: 100, ..Board::default() });
        // The administrator makes enough changes, and balancing would let no region sleep.
        let config = Config {
            seed: run.seed,
            leader_schedule_limit: 0,
            region_schedule_limit: 0,
            ..Config::default()
        };
        let scheduler = Rc::new(RefCell::new(Scheduler::new(config, &STORES)));
        let mut setup = Setup::new(STORES.len() as u64, |_| Vec::new()).with_busy_jobs();
        setup.limits.recovery = 90 * SECOND;
        let gathers = run.seed.is_multiple_of(2);
        let mut world = World::new(run, setup, Box::new(Connected(scheduler.clone())))?;
        if gathers {
            world.gather_events(5 * MS);
        }
        let mut storm = Storm { world, scheduler, faults: Vec::new(), dead: None };
        storm.wait(4 * SECOND, |_| false)?;
        Ok(storm)
    }

    /// Draws the mix of a round. With everything at once, regions would never be quiet or get far.
    fn weather(&mut self) -> Weather {
        let rng = self.world.rng();
        Weather {
            length: *rng.pick(&[2, 6, 16]) * SECOND,
            write_percent: *rng.pick(&[0, 5, 50, 100]),
            command_percent: *rng.pick(&[1, 10, 30]),
            fault_percent: *rng.pick(&[0, 2, 8]),
            stall_percent: *rng.pick(&[0, 0, 5]),
            aim_percent: *rng.pick(&[0, 20, 70]),
        }
    }

    fn round(&mut self) -> Outcome {
        // Sometimes a store is away for several rounds, and misses many changes.
        if self.world.rng().chance(60) {
            self.revive()?;
        }
        let weather = self.weather();
        let victim = self.rage(&weather)?;
        if self.dead.as_ref().is_none_or(|&(dead, _)| victim.is_some_and(|it| it != dead)) {
            let victim = victim.unwrap_or_else(|| self.some_leader());
            let fault = self.world.fault(Fault::Crash(Who::Node(victim), Cut::Power), None)?;
            self.revive()?;
            self.dead = Some((victim, fault));
        }
        // The last faults still meet the messages that are on their way.
        self.wait(10 * MS, |_| false)?;
        for fault in std::mem::take(&mut self.faults) {
            self.world.heal(fault)?;
        }
        self.scheduler.borrow_mut().commands.clear();
        self.expect_writes(self.dead.expect("a store was killed").0)
    }

    /// Gives commands and begins faults. Returns a store if an aimed fault ends the round by its death.
    fn rage(&mut self, weather: &Weather) -> Outcome<Option<NodeId>> {
        board(|board| board.write_percent = weather.write_percent);
        let end = self.world.now() + weather.length;
        while self.world.now() < end {
            if self.world.rng().chance(weather.command_percent) {
                self.administer();
            }
            if self.world.rng().chance(weather.fault_percent) {
                self.strike()?;
            }
            if self.world.rng().chance(weather.stall_percent) {
                let leader = self.some_leader();
                self.stall_links(leader);
            }
            let next_step = self.world.now() + STEP_INTERVAL;
            while self.world.now() < next_step {
                self.run(next_step - self.world.now(), |board| !board.moments.is_empty())?;
                for moment in board(|board| std::mem::take(&mut board.moments)) {
                    if self.world.rng().chance(weather.aim_percent)
                        && let Some(victim) = self.aim(moment)?
                    {
                        return Ok(Some(victim));
                    }
                }
            }
        }
        Ok(None)
    }

    /// Replaces peers for a while. Under faults, a region would seldom get through several moves.
    fn replace_peers(&mut self) -> Outcome {
        board(|board| board.write_percent = 5);
        for _ in 0..self.world.rng().below(MAX_REPLACING_SECONDS) {
            self.move_oldest_peers();
            self.wait(SECOND, |_| false)?;
        }
        self.scheduler.borrow_mut().commands.clear();
        Ok(())
    }

    fn some_leader(&mut self) -> NodeId {
        let leaders: Vec<NodeId> =
            board(|board| board.leaderships.values().map(|it| it.1).collect());
        if self.world.rng().chance(70) {
            *self.world.rng().pick(&leaders)
        } else {
            self.some_store()
        }
    }

    fn revive(&mut self) -> Outcome {
        self.dead.take().map_or(Ok(()), |(_, fault)| self.world.heal(fault))
    }

    /// Runs the world for at most `span`, until `ends` returns true or a store reports a failure.
    fn run(&mut self, span: Micros, ends: impl Fn(&Board) -> bool) -> Outcome {
        let running = STORES.into_iter().filter(|&store| self.world.is_up(store));
        self.scheduler.borrow_mut().running = running.collect();
        self.scheduler.borrow_mut().sent.clear();
        self.world.run_until(span, |_| board(|board| board.failure.is_some() || ends(board)))?;
        board(|board| board.failure.take()).map_or(Ok(()), Err)
    }

    /// Runs the world without new faults for at most `span`, until `is_reached` returns true.
    fn wait(&mut self, span: Micros, is_reached: impl Fn(&World<'_, '_>) -> bool) -> Outcome {
        let end = self.world.now() + span;
        while self.world.now() < end && !is_reached(&self.world) {
            self.run(STEP_INTERVAL.min(end - self.world.now()), |_| false)?;
        }
        board(|board| board.moments.clear());
        Ok(())
    }
}
