//! The bootstrap of the cluster, and its stores.

use proto::metapb::{Store, StoreLabel, StoreState};
use proto::pdpb::{
    BootstrapRequest, ErrorType, GetAllStoresRequest, GetStoreRequest, IsBootstrappedRequest,
    PutStoreRequest, StoreHeartbeatRequest, StoreStats, UpdateGcSafePointRequest,
    UpdateServiceGcSafePointRequest,
};
use sim::failure::{Failure, Outcome, expect_eq};

use crate::harness::scheduler::protocol::{Scheduler, Settings};
use crate::harness::scheduler::world::{Pd, Shape, World, store};

holes::graded_tests!(Scheduler);

fn put(pd: &mut Pd, store: Store) -> Outcome {
    pd.done(PutStoreRequest { store: Some(store), ..Default::default() }).map(drop)
}

fn get(pd: &mut Pd, store_id: u64) -> Outcome<Store> {
    let answer = pd.done(GetStoreRequest { store_id, ..Default::default() })?;
    Ok(answer.store.unwrap_or_default())
}

fn expect_kind(what: &str, wanted: ErrorType, seen: &proto::pdpb::Error) -> Outcome {
    expect_eq(|| format!("wrong error for {what}"), &wanted, &seen.r#type())
}

// graded: 3C after 3C.region_map, chapter-3c.md#stores
/// Exactly one store can bootstrap the cluster, with a region that covers all keys.
///
/// A second attempt gets an error and changes nothing. Before the bootstrap, other stores are
/// refused. A first region that does not cover all keys is refused, too.
fn a_cluster_is_bootstrapped_once(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let early = pd.refused(PutStoreRequest { store: Some(store(1)), ..Default::default() })?;
    expect_kind("a store before the bootstrap", ErrorType::NotBootstrapped, &early)?;
    let half = Shape::new(1, "", "m").on(&[1]).region();
    let two = Shape::new(1, "", "").on(&[1, 2]).region();
    for region in [half, two] {
        let (store, region) = (Some(store(1)), Some(region));
        pd.refused(BootstrapRequest { store, region, ..Default::default() })?;
    }
    pd.open_cluster(1)?;
    let region = Some(Shape::new(4, "", "").on(&[3]).region());
    let late =
        pd.refused(BootstrapRequest { store: Some(store(3)), region, ..Default::default() })?;
    expect_kind("the second bootstrap", ErrorType::AlreadyBootstrapped, &late)?;
    pd.crash()?;
    let open = pd.done(IsBootstrappedRequest::default())?.bootstrapped;
    expect_eq(|| "wrong answer to IsBootstrapped after a crash".into(), &true, &open)?;
    pd.refused(GetStoreRequest { store_id: 3, ..Default::default() }).map(drop)
}

// graded: 3C after 3C.announce, chapter-3c.md#stores
/// A store is known, with state `Up`, after it has announced itself.
///
/// The scheduler keeps all fields of the announcement. An announcement with id 0 is refused, and so
/// is a heartbeat of an unknown store.
fn a_store_is_known_when_it_has_announced_itself(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_cluster(1)?;
    let refused = pd.refused(PutStoreRequest { store: Some(store(0)), ..Default::default() })?;
    expect_kind("a store without an id", ErrorType::InvalidValue, &refused)?;
    let stats = Some(StoreStats { store_id: 2, ..Default::default() });
    pd.refused(StoreHeartbeatRequest { stats, ..Default::default() })?;
    let label = StoreLabel { key: "zone".into(), value: "z1".into() };
    let announced = Store { labels: vec![label], version: "1.0".into(), ..store(2) };
    put(&mut pd, announced.clone())?;
    pd.store_beats(&[2])?;
    expect_eq(|| "a store differs from its announcement".into(), &announced, &get(&mut pd, 2)?)?;
    let all = pd.done(GetAllStoresRequest::default())?.stores;
    let ids: Vec<u64> = all.iter().map(|store| store.id).collect();
    expect_eq(|| "wrong list of all stores".into(), &vec![1, 2], &ids)
}

// graded: 3C after 3C.announce, chapter-3c.md#stores, since 0.1.16
/// A known store may change its address, its labels and its version.
///
/// Hint: take all of the announcement, except for the state.
fn a_new_announcement_replaces_the_old_one(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_cluster(2)?;
    let labels = vec![StoreLabel { key: "zone".into(), value: "z2".into() }];
    let new = Store { address: "127.0.0.1:9".into(), labels, version: "2.0".into(), ..store(2) };
    put(&mut pd, new.clone())?;
    expect_eq(|| "a store differs from its second announcement".into(), &new, &get(&mut pd, 2)?)
}

// graded: 3C after 3C.announce, chapter-3c.md#stores, since 0.1.16
/// A new store is `Up`, whatever state it announces.
///
/// Hint: the state is the scheduler's decision.
fn a_new_store_is_up(run: &mut World) -> Outcome {
    expect_up(run, 1, "new")
}

// graded: 3C after 3C.announce, chapter-3c.md#stores, since 0.1.17
/// A store that is `Up` stays `Up`, whatever state it announces.
///
/// Hint: the state is the scheduler's decision, in both directions.
fn a_store_cannot_announce_its_own_removal(run: &mut World) -> Outcome {
    expect_up(run, 2, "known")
}

/// Lets store 2 announce itself as `Offline` to a cluster of the stores 1 to `stores`.
fn expect_up(run: &mut World, stores: u64, kind: &str) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_cluster(stores)?;
    put(&mut pd, Store { state: StoreState::Offline.into(), ..store(2) })?;
    let what = || format!("wrong state of a {kind} store that has announced itself as Offline");
    expect_eq(what, &StoreState::Up, &get(&mut pd, 2)?.state())
}

// graded: 3C after 3C.announce, chapter-3c.md#stores
/// A store keeps its state when it announces itself again.
///
/// A store that is being emptied does not know that, and announces itself as `Up` after each
/// restart. If the scheduler accepted this state, every restart would undo the removal. It does
/// accept a new address.
///
/// Hint: the state is the scheduler's decision.
fn a_store_keeps_its_state_when_it_announces_itself_again(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_cluster(3)?;
    pd.remove_store(2)?;
    put(&mut pd, Store { address: "127.0.0.1:9".into(), ..store(2) })?;
    let seen = get(&mut pd, 2)?;
    expect_eq(
        || "wrong address after a new announcement".into(),
        &"127.0.0.1:9".to_owned(),
        &seen.address,
    )?;
    expect_eq(
        || "wrong state of a store that is being emptied".into(),
        &StoreState::Offline,
        &seen.state(),
    )
}

// graded: 3C after 3C.announce, chapter-3c.md#stores
/// A store is refused if another store already has its address, unless that one is a tombstone.
///
/// A store may announce its own address again.
fn an_address_belongs_to_one_store(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_cluster(2)?;
    put(&mut pd, store(2))?;
    let twin = Store { address: store(2).address, ..store(5) };
    expect_duplicate(&mut pd, twin.clone(), "a second store with the same address")?;
    pd.remove_store(2)?;
    pd.wait(1000)?;
    put(&mut pd, twin)
}

// graded: 3C after 3C.announce, chapter-3c.md#stores, since 0.1.17
/// A store keeps its address while it is being emptied.
///
/// It still has peers, and messages for them go to this address.
///
/// Hint: only a tombstone has given up its address.
fn a_leaving_store_keeps_its_address(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_cluster(2)?;
    pd.remove_store(1)?;
    let twin = Store { address: store(1).address, ..store(5) };
    expect_duplicate(&mut pd, twin, "a store with the address of one that is being emptied")
}

// graded: 3C after 3C.announce, chapter-3c.md#stores, since 0.1.17
/// A known store cannot move to the address of another store.
///
/// Hint: the check of the address is not only for new stores.
fn a_known_store_cannot_take_the_address_of_another(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_cluster(2)?;
    let twin = Store { address: store(1).address, ..store(2) };
    expect_duplicate(&mut pd, twin, "a known store that announces the address of another")
}

/// Checks that an announcement is refused because of its address.
fn expect_duplicate(pd: &mut Pd, twin: Store, what: &str) -> Outcome {
    let header = pd.call(PutStoreRequest { store: Some(twin), ..Default::default() })?.header;
    let seen = header.and_then(|header| header.error).map(|error| error.r#type());
    expect_eq(|| format!("wrong error for {what}"), &Some(ErrorType::DuplicatedEntry), &seen)
}

// graded: 3C after 3C.announce, chapter-3c.md#stores
/// A store that was removed becomes a tombstone when it has no peers left, and never comes back.
///
/// Its heartbeats and announcements are refused, and lists can leave it out. A removed store that
/// still has peers is not a tombstone yet.
fn an_emptied_store_is_gone_for_good(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_cluster(3)?;
    pd.remove_store(2)?;
    pd.remove_store(1)?;
    pd.wait(1000)?;
    expect_eq(
        || "wrong state of store 1, which was removed but still has peers".into(),
        &StoreState::Offline,
        &get(&mut pd, 1)?.state(),
    )?;
    expect_eq(
        || "wrong state of store 2, which was removed and is empty".into(),
        &StoreState::Tombstone,
        &get(&mut pd, 2)?.state(),
    )?;
    pd.crash()?;
    let stats = Some(StoreStats { store_id: 2, ..Default::default() });
    let refused = pd.refused(StoreHeartbeatRequest { stats, ..Default::default() })?;
    expect_kind("the heartbeat of a tombstone", ErrorType::StoreTombstone, &refused)?;
    let refused = pd.refused(PutStoreRequest { store: Some(store(2)), ..Default::default() })?;
    expect_kind("the announcement of a tombstone", ErrorType::StoreTombstone, &refused)?;
    let request = GetAllStoresRequest { exclude_tombstone_stores: true, ..Default::default() };
    let ids: Vec<u64> = pd.done(request)?.stores.iter().map(|store| store.id).collect();
    expect_eq(|| "wrong list of the stores that are not tombstones".into(), &vec![1, 3], &ids)
}

// graded: 3C after 3C.announce, chapter-3c.md#stores
/// An announced store is still known after a crash, with its address and state.
///
/// So the scheduler must save it before it answers.
fn stores_survive_a_crash(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_cluster(4)?;
    pd.remove_store(1)?;
    put(&mut pd, Store { address: "127.0.0.1:8".into(), ..store(4) })?;
    pd.crash()?;
    let all = pd.done(GetAllStoresRequest::default())?.stores;
    let seen: Vec<(u64, String, StoreState)> =
        all.into_iter().map(|store| (store.id, store.address.clone(), store.state())).collect();
    let wanted: Vec<(u64, String, StoreState)> = (1..=4)
        .map(|id| match id {
            1 => (1, store(1).address, StoreState::Offline),
            4 => (4, "127.0.0.1:8".into(), StoreState::Up),
            id => (id, store(id).address, StoreState::Up),
        })
        .collect();
    expect_eq(|| "wrong stores after a crash".into(), &wanted, &seen)
}

// graded: 3C after 3C.region_map, chapter-3c.md#stores
/// The safe point of garbage collection never goes back, not even after a crash.
///
/// A service can hold it for a while.
fn the_safe_point_only_grows(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    pd.open_cluster(1)?;
    let hold = |pd: &mut Pd, safe_point, ttl| {
        let service_id = b"backup".to_vec().into();
        let request =
            UpdateServiceGcSafePointRequest { service_id, ttl, safe_point, ..Default::default() };
        Ok::<_, Failure>(pd.done(request)?.min_safe_point)
    };
    let raise = |pd: &mut Pd, safe_point| {
        let request = UpdateGcSafePointRequest { safe_point, ..Default::default() };
        Ok::<_, Failure>(pd.done(request)?.new_safe_point)
    };
    let what = |what: &str| {
        let what = what.to_owned();
        move || what
    };
    expect_eq(what("wrong answer to the first safe point"), &100, &raise(&mut pd, 100)?)?;
    expect_eq(what("wrong answer to a request below the safe point"), &100, &raise(&mut pd, 50)?)?;
    // A safe point that the scheduler cannot have allocated as a timestamp is refused. Otherwise no
    // transaction could write until that time.
    for safe_point in [u64::MAX, u64::MAX - 1, (pd.now.wall + 3_600_000) << 18] {
        pd.refused(UpdateGcSafePointRequest { safe_point, ..Default::default() })?;
        expect_eq(
            what("the safe point has changed after a request from the future"),
            &100,
            &raise(&mut pd, 100)?,
        )?;
    }
    pd.crash()?;
    expect_eq(
        what("wrong answer to a request below the safe point, after a crash"),
        &100,
        &raise(&mut pd, 60)?,
    )?;
    expect_eq(what("wrong answer to a hold above the safe point"), &150, &hold(&mut pd, 150, 60)?)?;
    pd.crash()?;
    expect_eq(what("wrong answer to a request above the hold"), &150, &raise(&mut pd, 200)?)?;
    pd.now.wall += 61_000;
    expect_eq(
        what("wrong answer to the same request after the end of the hold"),
        &200,
        &raise(&mut pd, 200)?,
    )?;
    let late = hold(&mut pd, 120, 60)?;
    if late > 120 {
        return Ok(());
    }
    Err(Failure::broke(
        "the answer to a late hold does not show that it is too late",
        "the safe point is 200, and the request is for a hold at 120",
        format!("`min_safe_point` is {late}, so the service thinks that its versions are safe"),
    ))
}
