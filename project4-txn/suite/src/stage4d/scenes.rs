//! Directed scenarios: a few transactions and one fault.

use std::cell::RefCell;
use std::rc::Rc;

use multiraft_harness::store::pd::{Goal, Pd};
use sim::cluster::faults::{Cut, Fault, Point, Who};
use sim::cluster::protocol::{Cluster, NodeId, Role};
use sim::cluster::setup::{MS, NetworkModel, SECOND, Setup};
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::history::{Bytes, Micro, Op, OpResult, number};
use sim::world::{CallEnd, World};

use crate::harness::cluster::config::{ClusterConfig, ENTRY_NODE};
use crate::harness::cluster::oracle::Oracle;
use crate::harness::world::wrong;

holes::graded_tests!(Cluster);

/// The second entry node.
const OTHER: NodeId = ENTRY_NODE + 1;

/// Creates a world with two regions, split at the key `m`.
fn two_regions<'w, 'a>(
    run: &'w mut Run<'a, Cluster>,
    cluster: &ClusterConfig,
) -> Outcome<World<'w, 'a>> {
    cut_in_two(run, cluster.setup(), &Rc::new(RefCell::new(Pd::new())))
}

fn cut_in_two<'w, 'a>(
    run: &'w mut Run<'a, Cluster>,
    setup: Setup,
    pd: &Rc<RefCell<Pd>>,
) -> Outcome<World<'w, 'a>> {
    pd.borrow_mut().add_goal(b"", Goal::Split(b"m".to_vec()));
    let dialect = Box::new(Oracle::beside(pd.clone()));
    let mut world = World::new(run, setup, dialect)?;
    let led = |world: &World<'_, '_>, key: &[u8]| {
        pd.borrow().find(key).is_some_and(|(region, leader)| {
            world.view(leader.store_id, region.id).is_some_and(|view| view.role == Role::Leader)
        })
    };
    let cut =
        |world: &World<'_, '_>| pd.borrow().regions() == 2 && led(world, b"") && led(world, b"z");
    if !world.run_until(20 * SECOND, cut)? {
        return Err(Failure::broke(
            "a region was not split in a world without faults",
            "there are 20 s for a split and the election of both leaders",
            format!("the scheduler knows {} regions", pd.borrow().regions()),
        ));
    }
    Ok(world)
}

fn add(key: &[u8], amount: i64) -> Micro {
    Micro::Add(key.to_vec(), amount)
}

fn read(keys: &[&[u8]]) -> Op {
    Op::Txn(keys.iter().map(|key| Micro::Read(key.to_vec())).collect())
}

fn committed(end: &CallEnd) -> Option<&[Option<Bytes>]> {
    match end.result() {
        Some(OpResult::Txn(values)) => Some(values),
        _ => None,
    }
}

/// Reads the numbers of these keys in one transaction. Tries up to five times.
fn look(world: &mut World<'_, '_>, keys: &[&[u8]]) -> Outcome<Vec<i64>> {
    let mut last = None;
    for _ in 0..5 {
        let end = world.call(2, read(keys), OTHER)?;
        if let Some(values) = committed(&end) {
            return Ok(values.iter().map(|v| v.as_deref().map_or(0, number)).collect());
        }
        last = Some(end);
    }
    Err(wrong(
        "a read after the fault is over",
        "an answer after at most five tries",
        format!("{last:?}"),
    ))
}

// graded: 4D after 4D.rollback, chapter-4d.md#in-a-world
/// A transaction over two regions is visible completely or not at all.
///
/// The test transfers an amount between two regions. There are no faults.
fn a_transaction_over_two_regions_is_seen_as_a_whole(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = two_regions(run, &ClusterConfig::small())?;
    for round in 1..=3 {
        let end = world.call(1, Op::Txn(vec![add(b"a", -1), add(b"z", 1)]), ENTRY_NODE)?;
        if committed(&end).is_none() {
            return Err(wrong("a transfer without faults", "it commits", format!("{end:?}")));
        }
        let seen = look(&mut world, &[b"a", b"z"])?;
        if seen != [-round, round] {
            return Err(wrong(
                format!("{round} transfers of 1 have committed"),
                format!("a reader sees {:?}", [-round, round]),
                format!("{seen:?}"),
            ));
        }
    }
    world.finish()
}

// graded: 4D after 4D.rollback, chapter-4d.md#in-a-world
/// A transaction is visible completely or not at all, even if its coordinator crashes.
///
/// The coordinator crashes after a given number of messages, between 1 and 14. So it may crash
/// between two prewrites, before the commit of the primary, or before the commit of the secondary
/// key. A later reader must see the whole transfer or nothing, and must not wait longer than a
/// lock's time to live. A transfer that was reported as committed must be visible.
fn a_coordinator_may_die_after_any_message(run: &mut Run<'_, Cluster>) -> Outcome {
    let offset = run.rng.below(2) as u64;
    for nth in (1 + offset..=14).step_by(2) {
        let mut world = two_regions(run, &ClusterConfig::small())?;
        let crash = Fault::CrashAt(Who::Node(ENTRY_NODE), Point::AfterSend, nth, Cut::Kill);
        world.fault(crash, Some(SECOND))?;
        let end = world.call(1, Op::Txn(vec![add(b"a", -1), add(b"z", 1)]), ENTRY_NODE)?;
        let seen = look(&mut world, &[b"a", b"z"])?;
        let whole = seen == [-1, 1] || (seen == [0, 0] && committed(&end).is_none());
        if !whole || (end.never_happened() && seen != [0, 0]) {
            return Err(Failure::broke(
                "a transfer is visible only in part, or does not have its reported outcome",
                format!(
                    "the coordinator crashed after its message number {nth}; its client got {end:?}"
                ),
                format!("a reader sees a={} and z={}", seen[0], seen[1]),
            ));
        }
        world.finish()?;
    }
    Ok(())
}

// graded: 4D after 4D.rollback, seeds 2, chapter-4d.md#in-a-world
/// No update of a committed transaction is lost.
///
/// Two clients repeatedly add 1 to the same number, at the same time and through two entry nodes.
/// If the number is too small, two transactions have read the same value, and one has overwritten
/// the other.
fn no_update_is_lost_over_raft(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = two_regions(run, &ClusterConfig::small())?;
    let mut done = 0;
    for _ in 0..6 {
        let calls =
            [ENTRY_NODE, OTHER].map(|node| world.begin(node, Op::Txn(vec![add(b"a", 1)]), node));
        let over = |world: &World<'_, '_>| calls.iter().all(|call| world.ended(*call).is_some());
        world.run_until(10 * SECOND, over)?;
        for call in calls {
            done += i64::from(world.ended(call).is_some_and(|end| committed(end).is_some()));
        }
    }
    let seen = look(&mut world, &[b"a"])?[0];
    if seen != done || done == 0 {
        return Err(Failure::broke(
            "an update is lost",
            format!("{done} transactions added 1 to 0, and were reported as committed"),
            format!("the number is {seen}"),
        ));
    }
    world.finish()
}

// graded: 4D after 4D.rollback, chapter-4d.md#in-a-world
/// Two concurrent transactions that write different keys both commit, even if each reads the
/// other's key.
///
/// Each transaction reads two numbers and writes one of them. Neither sees the write of the other.
/// No serial order of the two gives this result, but snapshot isolation allows it: this is write
/// skew. A client that must prevent it also writes the keys that it has read.
fn write_skew_is_allowed_over_raft(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut world = two_regions(run, &ClusterConfig::small())?;
    let mut skewed = false;
    for round in 0..6_u8 {
        let keys: [Bytes; 2] = [format!("apple{round}").into(), format!("zebra{round}").into()];
        let both = |mine: &Bytes| {
            let reads = keys.iter().cloned().map(Micro::Read);
            Op::Txn(reads.chain([add(mine, 1)]).collect())
        };
        let calls = [(ENTRY_NODE, &keys[0]), (OTHER, &keys[1])];
        let calls = calls.map(|(node, mine)| world.begin(node, both(mine), node));
        let over = |world: &World<'_, '_>| calls.iter().all(|call| world.ended(*call).is_some());
        world.run_until(10 * SECOND, over)?;
        let mut blind = 0;
        for call in calls {
            let end = world.ended(call).cloned();
            match end.as_ref().and_then(committed) {
                Some(values) => blind += u32::from(values[..2] == [None, None]),
                None => {
                    return Err(wrong(
                        "two transactions that write different keys",
                        "both commit",
                        format!("{end:?}"),
                    ));
                }
            }
        }
        skewed |= blind == 2;
    }
    if skewed {
        return world.finish();
    }
    Err(wrong(
        "six pairs of concurrent transactions, each of which reads the key that the other writes",
        "some pair in which neither saw the other: write skew",
        "in each pair, one has seen the other's write, as if reads took locks",
    ))
}

// graded: 4D after 4D.rollback, seeds 3, chapter-4d.md#in-a-world
/// A new leader never chooses a commit timestamp below an earlier read.
///
/// A reader finds `a` empty on the region's current leader. Then the leader changes. An older
/// transaction appends to `a` and `b` in one phase, and the new leader chooses its timestamp. This
/// leader does not know of the read. If it chooses a timestamp below the reader's, the reader sees
/// the new `b` together with the old `a`.
///
/// Hint: a new leader must first get a timestamp from the oracle, and choose its own above that.
fn a_new_leader_commits_nothing_in_the_past(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = ClusterConfig::small();
    cluster.coordinators.one_pc = true;
    let mut setup = cluster.setup();
    // Slow messages, so that leaders change during transactions.
    setup.network = NetworkModel { latency: (5 * MS, 15 * MS), ..NetworkModel::CALM };
    let pd = Rc::new(RefCell::new(Pd::new()));
    let mut world = cut_in_two(run, setup, &pd)?;
    let leads = |key: &[u8]| pd.borrow().find(key).map_or(0, |(_, leader)| leader.store_id);
    for round in 0..4_u64 {
        let append = |key: &[u8], who: &str| {
            Micro::Append(key.to_vec(), format!("{who}{round}").into_bytes())
        };
        // The reads in the other region take time, one key after the other. All writes are in the
        // first region, so that one phase is possible.
        let slow = |steps: u8| (0..steps).map(|step| Micro::Read(format!("zebra{step:02}").into()));
        let writer = slow(25).chain([append(b"a", "w"), append(b"b", "w")]).collect();
        let first = [Micro::Read(b"a".to_vec())].into_iter();
        let last = [Micro::Read(b"b".to_vec()), append(b"c", "r")];
        let reader = first.chain(slow(50)).chain(last).collect();
        let older = world.begin(1, Op::Txn(writer), ENTRY_NODE);
        world.run_for(20 * MS)?;
        let younger = world.begin(2, Op::Txn(reader), OTHER);
        world.run_for(200 * MS)?;
        // The new leader must not be the leader of the other region. That store also serves the
        // reader's other reads, so it would know the reader's timestamp.
        let (now, other) = (leads(b""), leads(b"z"));
        let next = (1..=3).find(|store| *store != now && *store != other).unwrap_or(1);
        pd.borrow_mut().add_goal(b"", Goal::Lead(next));
        let over = |world: &World<'_, '_>| {
            world.ended(older).is_some()
                && world.ended(younger).is_some()
                && pd.borrow().is_content()
        };
        world.run_until(10 * SECOND, over)?;
    }
    world.finish()
}
