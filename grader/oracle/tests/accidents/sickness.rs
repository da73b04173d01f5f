//! Machines that half work: hung disks, slow links, a scheduler that is away or belongs to another
//! cluster, and a store that stays down.

use multiraft_harness::store::messages::SCHEDULER;
use multiraft_harness::store::pd::Goal;
use sim::cluster::faults::{Cut, Fault, Who};
use sim::cluster::protocol::{Cluster, Micros, NodeId};
use sim::cluster::setup::SECOND;
use sim::coverage::DELIVERED;
use sim::failure::{Failure, Outcome};
use sim::harness::{Run, Test};
use sim::world::World;

use crate::group::Group;
use crate::list;

/// Returns the tests for the store of this project.
pub fn tests<const PROJECT: u8>() -> Vec<Test<Cluster>> {
    let mut tests = list!("sickness.rs", PROJECT:
        a_leader_with_a_hung_disk_steps_aside,
        hung_disks_keep_the_group_linearizable,
        a_snapshot_crosses_a_slow_link_once,
    );
    if PROJECT == 3 {
        tests.extend(list!("sickness.rs", PROJECT:
            the_orders_of_a_foreign_scheduler_have_no_effect,
            splits_catch_up_when_the_scheduler_is_back,
            regions_sleep_while_a_store_is_away,
            a_peer_that_sleeps_through_its_removal_is_destroyed,
        ));
    }
    tests
}

/// Runs the world until `goal` is reached, and fails if that takes longer than `span`.
pub fn reach(
    world: &mut World<'_, '_>,
    span: Micros,
    goal: &str,
    is_reached: impl FnMut(&World<'_, '_>) -> bool,
) -> Outcome {
    if world.run_until(span, is_reached)? {
        return Ok(());
    }
    Err(Failure::broke(
        format!("missing: {goal}"),
        format!("{} s have passed", span / SECOND),
        goal,
    ))
}

/// Returns true if a store has applied everything that the leaders of all regions have.
fn has_caught_up(world: &World<'_, '_>, store: NodeId) -> bool {
    let applied = |store, region| world.view(store, region).map(|view| view.applied);
    world.monitors().regions().into_iter().all(|region| {
        world.leader(region).is_some_and(|leader| applied(store, region) >= applied(leader, region))
    })
}

/// A store whose commit hangs loses all its leaderships, and catches up when the commit ends.
fn a_leader_with_a_hung_disk_steps_aside(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    let mut group = Group::start(run, project)?;
    let victim = group.world.await_leader(10 * SECOND)?;
    group.world.hang_disk(victim, 20 * SECOND);
    group.load()?;
    reach(&mut group.world, 9 * SECOND, "leaders on other stores", |world| {
        let regions = world.monitors().regions();
        regions.iter().all(|&region| world.leader(region).is_some_and(|leader| leader != victim))
    })?;
    group.put(b"meanwhile")?;
    reach(&mut group.world, 25 * SECOND, "the return of the store", |w| has_caught_up(w, victim))?;
    group.finish()
}

/// No write is lost and no read is stale, whichever disks hang and for how long.
fn hung_disks_keep_the_group_linearizable(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    let mut group = Group::start(run, project)?;
    for _ in 0..6 {
        let rng = group.world.rng();
        let (store, lasts, next) = (*rng.pick(&[1, 2, 3]), 4 + rng.below(5), rng.below(6));
        group.world.hang_disk(store, lasts as u64 * SECOND);
        group.load()?;
        group.world.run_for(next as u64 * SECOND)?;
    }
    group.world.run_for(8 * SECOND)?;
    group.finish()
}

/// A snapshot that takes many times `snapshot_patience` is not sent again while it moves.
fn a_snapshot_crosses_a_slow_link_once(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    const VALUES: u8 = 40;
    const VALUE_BYTES: usize = 2_000;
    let mut group = Group::start(run, project)?;
    let (victim, crash) = (group.victim, group.crash(Cut::Power)?);
    for n in 0..VALUES {
        group.put_at(&[b'v', n], &[n; VALUE_BYTES])?;
    }
    group.world.run_for(3 * SECOND)?;
    let others = [victim % 3 + 1, (victim + 1) % 3 + 1];
    for other in others {
        group.world.limit_link(other, victim, 20_000);
    }
    group.restart(crash)?;
    reach(&mut group.world, 30 * SECOND, "the return of the store", |w| has_caught_up(w, victim))?;
    let carried: u64 = others.iter().map(|&other| group.world.carried(other, victim)).sum();
    let data = u64::from(VALUES) * VALUE_BYTES as u64;
    // With odd-numbered seeds, the store gets entries instead.
    if group.world.coverage().count(sim::coverage::COMPACTIONS) > 0 && carried > 2 * data {
        let (has, sent) = (format!("the data has {data} bytes"), format!("{carried} were sent"));
        return Err(Failure::broke("a snapshot is repeated while it is on its way", has, sent));
    }
    group.finish()
}

/// A store obeys only the scheduler of its own cluster.
fn the_orders_of_a_foreign_scheduler_have_no_effect(
    run: &mut Run<'_, Cluster>,
    project: u8,
) -> Outcome {
    let mut group = Group::start(run, project)?;
    let pd = group.pd.clone();
    reach(&mut group.world, 10 * SECOND, "the first split", |_| pd.borrow().is_content())?;
    pd.borrow_mut().answer_as(2);
    pd.borrow_mut().add_goal(b"q", Goal::Split(b"q".to_vec()));
    group.load()?;
    if group.world.run_until(3 * SECOND, |_| pd.borrow().is_content())? {
        let (ours, theirs) = ("the stores belong to cluster 1", "cluster 2 has ordered the split");
        return Err(Failure::broke("a store obeys a foreign scheduler", ours, theirs));
    }
    pd.borrow_mut().answer_as(1);
    reach(&mut group.world, 3 * SECOND, "the second split", |_| pd.borrow().is_content())?;
    group.finish()
}

/// A region that has outgrown its limit several times is split without further writes.
fn splits_catch_up_when_the_scheduler_is_back(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    let mut group = Group::start_with(run, project, |config| config.split_bytes = 4_000)?;
    let away = [1, 2, 3].map(|store| group.world.fault(Fault::OneWay(SCHEDULER, store), None));
    for n in 0..20 {
        group.put_at(&[b'v', n], &[n; 1_000])?;
    }
    group.world.run_for(12 * SECOND)?;
    for cut in away {
        group.world.heal(cut?)?;
    }
    let is_split = |world: &World<'_, '_>| world.monitors().regions().len() >= 7;
    reach(&mut group.world, 15 * SECOND, "seven regions for five times the limit", is_split)?;
    group.finish()
}

/// Regions sleep without a store that is down or suspended. It catches up when it is back, without
/// a request.
fn regions_sleep_while_a_store_is_away(run: &mut Run<'_, Cluster>, project: u8) -> Outcome {
    let mut group = Group::start_with(run, project, |config| {
        (config.sleep_ticks, config.heartbeat_ticks) = (10, 40);
    })?;
    group.world.run_for(3 * SECOND)?;
    let (victim, who) = (group.victim, Who::Node(group.victim));
    let fault = group.world.rng().pick(&[Fault::Crash(who, Cut::Power), Fault::Pause(who)]).clone();
    // Without the isolation, messages would wait for a suspended store and wake it later.
    let away = [Fault::Isolate(who), fault].map(|fault| group.world.fault(fault, None));
    group.put(b"missed")?;
    group.world.run_for(15 * SECOND)?;
    let before = group.world.coverage().count(DELIVERED);
    group.world.run_for(5 * SECOND)?;
    let sent = group.world.coverage().count(DELIVERED) - before;
    if sent > 100 {
        let (idle, sent) =
            (format!("n{victim} has been away for 15 s"), format!("{sent} messages"));
        return Err(Failure::broke("idle regions stay awake while a store is away", idle, sent));
    }
    if group.pd.borrow().down(b"missed").iter().all(|(store, _)| *store != victim) {
        let away = format!("n{victim} has been away for 20 s");
        return Err(Failure::broke(
            "sleep hides a member that is down",
            away,
            "it is not reported",
        ));
    }
    for fault in away {
        group.world.heal(fault?)?;
    }
    reach(&mut group.world, 7 * SECOND, "the return of the store", |w| has_caught_up(w, victim))?;
    group.finish()
}

/// A removed peer gives up its data and its range, although no message about its region wakes it.
fn a_peer_that_sleeps_through_its_removal_is_destroyed(
    run: &mut Run<'_, Cluster>,
    project: u8,
) -> Outcome {
    let mut group = Group::start_with(run, project, |config| config.sleep_ticks = 10)?;
    group.world.run_for(3 * SECOND)?;
    let (victim, who) = (group.victim, Who::Node(group.victim));
    let away = [Fault::Isolate(who), Fault::Pause(who)].map(|fault| group.world.fault(fault, None));
    let pd = group.pd.clone();
    // After the split, region 1 has the last keys.
    pd.borrow_mut().add_goal(b"z", Goal::Remove(victim));
    reach(&mut group.world, 10 * SECOND, "the removal", |_| pd.borrow().is_content())?;
    group.world.run_for(SECOND)?;
    for fault in away {
        group.world.heal(fault?)?;
    }
    let is_gone = |world: &World<'_, '_>| world.view(victim, 1).is_none();
    reach(&mut group.world, 15 * SECOND, "the end of the removed peer", is_gone)?;
    group.finish()
}
