//! Whole clusters of simulated stores.

use std::collections::BTreeMap;

use sim::failure::{Failure, Outcome};

use crate::harness::scheduler::fake::Fake;
use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, TAIL_START, World};

holes::graded_tests!(Scheduler);

fn settings(limit: u64) -> Settings {
    Settings {
        leader_schedule_limit: limit,
        region_schedule_limit: limit,
        replica_schedule_limit: limit,
        ..Settings::default()
    }
}

// Creates `many` neighbouring regions. Each has peers on three random stores among the first
// `filled` ones, and the first of them leads.
fn cluster(pd: &mut Pd, many: u64, filled: u64, stores: u64) -> Outcome<Fake> {
    pd.open_with_tail(stores)?;
    let key = |at: u64| format!("k{at:05}");
    let mut first = Shape::new(1, "", &key(0)).on(&[1, 2, 3]).at(3, 3);
    first.size = 10;
    let mut regions = vec![first, Shape::tail(&[1, 2, 3]).at(2, 3)];
    for at in 0..many {
        let mut on: Vec<u64> = Vec::new();
        while on.len() < 3 {
            let store = 1 + pd.rng().below(usize::try_from(filled).unwrap_or(3)) as u64;
            if !on.contains(&store) {
                on.push(store);
            }
        }
        let mut shape = Shape::new(10 + at, &key(at), &key(at + 1)).on(&on).at(3, 1);
        if at + 1 == many {
            shape.end = TAIL_START.to_vec();
        }
        regions.push(shape);
    }
    Ok(Fake::new(stores, regions))
}

fn expect_even(what: &str, spread: &BTreeMap<u64, usize>, at_most: usize) -> Outcome {
    let (most, least) = (spread.values().max().copied(), spread.values().min().copied());
    if most.zip(least).is_some_and(|(most, least)| most - least <= at_most) {
        return Ok(());
    }
    Err(Failure::broke(
        format!("the cluster came to rest, but its {what} are not even"),
        format!("the fullest and the emptiest store may differ by at most {at_most}"),
        format!("{what} by store: {spread:?}"),
    ))
}

fn expect_still(fake: &mut Fake, pd: &mut Pd, seconds: u32) -> Outcome {
    fake.report_all();
    for second in 0..seconds {
        let orders = fake.second(pd)?;
        if orders > 0 {
            return Err(Failure::broke(
                "a cluster that was at rest started to move again",
                "there was no change, and the leaders repeated their last reports",
                format!("there were {orders} orders {second} s later"),
            ));
        }
    }
    Ok(())
}

fn evens_out(run: &mut World, many: u64, filled: u64, stores: u64, calm: u32) -> Outcome {
    let mut pd = Pd::start(run, settings(many.min(1000)))?;
    let mut fake = cluster(&mut pd, many, filled, stores)?;
    fake.settle(&mut pd, calm, 400)?;
    expect_even("peers", &fake.peers(stores), 3)?;
    expect_even("leaders", &fake.leaders(stores), 3)?;
    // The necessary moves are the share of the empty stores, and some more because the random
    // placement is uneven. No peer should move twice.
    let most = many * 3 * (stores - filled) / stores * 5 / 4 + many / 10;
    if fake.added > most {
        return Err(Failure::broke(
            "the cluster moved more peers than necessary",
            format!("there were {} peers, on {filled} of {stores} stores", many * 3),
            format!("{} peers were added before the cluster came to rest", fake.added),
        ));
    }
    expect_still(&mut fake, &mut pd, calm)
}

// graded: 3C after 3C.balance_leader, seeds 3, chapter-3c.md#the-whole-cluster
/// Balancing spreads peers and leaders evenly with few moves, and then stops.
///
/// The test has 300 regions, which are all on 8 of 20 stores at first.
fn an_uneven_cluster_becomes_balanced_and_stable(run: &mut World) -> Outcome {
    evens_out(run, 300, 8, 20, 8)
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#the-whole-cluster
/// Balancing also works with 10,000 regions on 90 of 100 stores.
///
/// Each region reports many times, so code that looks at all regions for one report is too slow.
///
/// Hint: if the test runs out of time, check that `find` and `scan` go straight to their start key,
/// and that `scan` stops at its end key.
fn a_large_cluster_becomes_balanced_and_stable(run: &mut World) -> Outcome {
    evens_out(run, 10_000, 90, 100, 15)
}

// graded: 3C after 3C.balance_leader, seeds 2, chapter-3c.md#the-whole-cluster
/// A new, empty store gets its share of peers and leaders.
fn a_new_store_is_filled(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, settings(32))?;
    let mut fake = cluster(&mut pd, 60, 4, 5)?;
    fake.settle(&mut pd, 6, 400)?;
    expect_even("peers", &fake.peers(5), 3)?;
    expect_even("leaders", &fake.leaders(5), 3)
}

// graded: 3C after 3C.balance_leader, seeds 3, chapter-3c.md#the-whole-cluster
/// After the loss of a store, every region has all its replicas on the other stores, and the
/// cluster is balanced.
///
/// One of six stores dies, and counts as lost after `max_store_down_time`.
fn all_replicas_of_a_lost_store_are_replaced(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings { max_store_down_time: 60_000, ..settings(16) })?;
    let mut fake = cluster(&mut pd, 40, 6, 6)?;
    fake.settle(&mut pd, 6, 400)?;
    let dead = 1 + pd.rng().below(6) as u64;
    fake.kill(dead);
    for _ in 0..62 {
        fake.second(&mut pd)?;
    }
    fake.settle(&mut pd, 6, 400)?;
    for shape in fake.regions.values() {
        if shape.peers.len() != 3 || shape.peer_on(dead).is_some() {
            return Err(Failure::broke(
                "a region lacks a replica after a store was lost",
                format!("store {dead} died, and the five others are alive"),
                format!("{shape}"),
            ));
        }
    }
    let mut peers = fake.peers(6);
    peers.remove(&dead);
    expect_even("peers", &peers, 3)
}

// graded: 3C after 3C.balance_leader, seeds 4, chapter-3c.md#the-whole-cluster
/// A scheduler that crashes again and again leaves no learners behind, and the cluster becomes
/// balanced.
///
/// A crash loses the operators, but not the ids. The scheduler must not use an id twice, and must
/// not base an order on an old map.
///
/// Hint: a crash can interrupt a move after any step. The replica checker must repair what is left.
fn a_restarted_scheduler_finishes_its_moves(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, settings(16))?;
    let mut fake = cluster(&mut pd, 60, 4, 8)?;
    for _ in 0..12 {
        let seconds = 1 + pd.rng().below(6);
        for _ in 0..seconds {
            fake.second(&mut pd)?;
        }
        pd.crash()?;
        // The stores' streams break, and each leader reports when it has connected again.
        fake.report_all();
    }
    fake.settle(&mut pd, 8, 400)?;
    let mut ids = std::collections::BTreeSet::new();
    for shape in fake.regions.values() {
        let whole = shape.peers.len() == 3 && shape.peers.iter().all(|peer| peer.role == 0);
        if !whole || !shape.peers.iter().all(|peer| ids.insert(peer.id)) {
            return Err(Failure::broke(
                "a region has the wrong peers after restarts of the scheduler",
                "each region should have three voters with unique ids",
                format!("{shape}: {:?}", shape.peers),
            ));
        }
    }
    expect_even("peers", &fake.peers(8), 3)
}

// graded: 3C after 3C.balance_leader, chapter-3c.md#the-whole-cluster
/// A store on which new peers never catch up does not stop balancing among the other stores.
///
/// For example, the store's disk is full. It gets at most `max_pending_peers` new peers, and the
/// moves there time out. No region is left without a majority.
fn a_peer_that_never_catches_up_does_not_block_the_rest(run: &mut World) -> Outcome {
    let timeout = Settings { region_operator_timeout: 20_000, ..settings(32) };
    let mut pd = Pd::start(run, timeout)?;
    let mut fake = cluster(&mut pd, 40, 4, 6)?;
    fake.stuck.insert(6);
    for _ in 0..150 {
        fake.second(&mut pd)?;
    }
    let mut peers = fake.peers(6);
    peers.remove(&6);
    let most = peers.values().max().copied().unwrap_or(0);
    if peers[&5] * 2 >= most {
        return Ok(());
    }
    Err(Failure::broke(
        "a new, healthy store has too few peers while another store is stuck",
        "stores 5 and 6 are new and empty; new peers catch up on 5, but never on 6",
        format!("after 150 s, the numbers of peers by store are {:?}", fake.peers(6)),
    ))
}
