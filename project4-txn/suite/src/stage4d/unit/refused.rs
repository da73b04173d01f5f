//! Tests of region errors: the client's knowledge of the regions is out of date.

use proto::errorpb::{EpochNotMatch, Error, NotLeader, RegionNotFound, StaleCommand};
use sim::failure::Outcome as Verdict;

use crate::harness::unit::client::{ClientUnderTest, SETTINGS, World, show, wrong};
use crate::harness::unit::protocol::{Coordinator, Outcome};

holes::graded_tests!(Coordinator);

fn not_leader(client: &ClientUnderTest, region: u64, store: Option<u64>) -> Error {
    let peers = client.region(region).0.peers;
    let leader = store.and_then(|store| peers.into_iter().find(|peer| peer.store_id == store));
    let not_leader = Some(NotLeader { region_id: region, leader });
    Error { message: "not the leader".into(), not_leader, ..Default::default() }
}

// graded: 4D after 4D.refused, chapter-4d.md#regions
/// If a `NotLeader` error names another leader, the client sends the request there at once.
///
/// It does not pause, and does not ask the scheduler.
fn a_hint_is_followed_at_once(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.get(&[b"a"])?;
    let first = client.one("one key is read")?;
    let asks = client.region_asks;
    let hint = not_leader(&client, 1, Some(2));
    client.refuse(&first, hint)?;
    let second = client.one("the store names another as the leader")?;
    if second.store != 2 || second.keys() != first.keys() || client.region_asks != asks {
        return Err(wrong(
            "the error names store 2 as the leader",
            "the same read, to store 2, and no question to the scheduler",
            format!("{}; {} requests to the scheduler", second.show(), client.region_asks - asks),
        ));
    }
    Ok(())
}

// graded: 4D after 4D.refused, chapter-4d.md#regions
/// After a region error without a new leader, the client pauses and then asks the scheduler.
///
/// The error may name no leader, or the store that has just refused. An election takes a moment,
/// and so does the report to the scheduler. An immediate retry would find the same state. After the
/// pause, the client sends the request to the store that the scheduler names.
fn without_a_hint_the_scheduler_is_asked_after_a_pause(run: &mut World) -> Verdict {
    let plain = |message: &str| Error { message: message.into(), ..Default::default() };
    let nobody = Some(NotLeader { region_id: 1, leader: None });
    let itself = not_leader(&ClientUnderTest::new(run, SETTINGS)?, 1, Some(1));
    let errors = [
        Error { message: "not the leader, store 1 is, said by store 1".into(), ..itself },
        Error { not_leader: nobody, ..plain("not the leader") },
        Error { region_not_found: Some(RegionNotFound { region_id: 1 }), ..plain("not here") },
        Error { stale_command: Some(StaleCommand {}), ..plain("another term") },
    ];
    for (round, error) in (0..).zip(errors) {
        let mut client = ClientUnderTest::new(run, SETTINGS)?;
        client.begin()?;
        client.get(&[b"a"])?;
        let first = client.one("one key is read")?;
        let (asks, before) = (client.region_asks, client.now());
        let store = 1 + (round + 1) % 3;
        client.lead(1, store);
        client.refuse(&first, error.clone())?;
        client.silent("a store has refused, and named no leader")?;
        client.wait("a store has refused, and named no leader")?;
        let again = client.one("the pause is over")?;
        if again.store != store || client.region_asks != asks + 1 || client.now() == before {
            return Err(wrong(
                format!("the scheduler is asked after the error {:?}", error.message),
                format!("a pause, one request to the scheduler, and the read to store {store}"),
                format!(
                    "{} after {} ms and {} requests to the scheduler",
                    again.show(),
                    client.now() - before,
                    client.region_asks - asks
                ),
            ));
        }
    }
    Ok(())
}

// graded: 4D after 4D.refused, chapter-4d.md#regions
/// If a region was split, the client groups the keys of the refused request again.
///
/// The keys are now in two regions, on two stores. No key may be lost.
fn keys_are_regrouped_after_a_split(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.get(&[b"a", b"b", b"k"])?;
    let first = client.one("three keys of one region are read")?;
    client.split_first_region(b"b");
    let regions = vec![client.region(4).0, client.region(1).0];
    let error = Error {
        message: "another epoch".into(),
        epoch_not_match: Some(EpochNotMatch { current_regions: regions }),
        ..Default::default()
    };
    client.refuse(&first, error)?;
    let mut sent = client.sent();
    if sent.is_empty() {
        client.wait("the region has another epoch")?;
        sent = client.sent();
    }
    let keys: Vec<(u64, Vec<Vec<u8>>)> =
        sent.iter().map(|sent| (sent.store, sent.keys())).collect();
    let right = [(1, vec![b"b".to_vec(), b"k".to_vec()]), (3, vec![b"a".to_vec()])];
    if keys != right {
        return Err(wrong(
            "the region was cut at b; the left part is led by store 3",
            "KvBatchGet [b k] to store 1, KvBatchGet [a] to store 3",
            show(&sent),
        ));
    }
    Ok(())
}

// graded: 4D after 4D.refused, chapter-4d.md#regions
/// The pauses between tries double, and the number of tries is limited.
///
/// Here the region has no leader. After the configured number of tries, the read fails. It must not
/// wait forever.
fn pauses_double_and_tries_are_limited(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.get(&[b"a"])?;
    let mut pauses = Vec::new();
    for _ in 0..SETTINGS.tries {
        let sent = client.one("a region without a leader")?;
        let error = not_leader(&client, 1, None);
        client.refuse(&sent, error)?;
        if let Some(outcome) = client.done() {
            if matches!(outcome, Outcome::Failed(_)) && pauses == [2, 4, 8, 16] {
                return Ok(());
            }
            return Err(wrong(
                "five tries without a leader",
                "pauses of 2, 4, 8 and 16 ms, and Failed",
                format!("pauses of {pauses:?} ms, and {outcome:?}"),
            ));
        }
        let before = client.now();
        client.wait("a region without a leader")?;
        pauses.push(client.now() - before);
    }
    Err(wrong("five tries without a leader", "Failed", format!("pauses of {pauses:?} ms")))
}

// graded: 4D after 4D.refused, since 0.1.4, chapter-4d.md#regions
/// A `NotLeader` error replaces the whole peer of the leader, in the region that has refused.
///
/// A request names the peer's id as well as its store. Other regions keep their leaders.
fn a_hint_replaces_the_leader_of_its_own_region(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.lead(1, 2);
    client.begin()?;
    client.get(&[b"a", b"n"])?;
    for sent in client.sent().iter().filter(|sent| sent.context().region_id == 2) {
        let hint = not_leader(&client, 2, Some(3));
        client.refuse(sent, hint)?;
    }
    let what = "peer 12 leads region 1, and region 2 has named peer 23 on store 3 as its leader";
    let retry = client.one(what)?;
    client.begin()?;
    client.get(&[b"a"])?;
    for (sent, right) in [(retry, (23, 3)), (client.one(what)?, (12, 2))] {
        let seen = (sent.context().peer.unwrap_or_default().id, sent.store);
        if seen != right {
            let to = |(peer, store)| format!("a request to peer {peer} on store {store}");
            return Err(wrong(what, to(right), to(seen)));
        }
    }
    Ok(())
}

// graded: 4D after 4D.resolve, since 0.1.4, chapter-4d.md#regions
/// A region error may arrive after the client has forgotten the region.
///
/// Two requests are on their way to one region. The first error removes the region from the cache.
///
/// Hint: what does `Regions::refused` do if it does not find the region?
fn a_late_error_for_a_forgotten_region_is_retried(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.get(&[b"a", b"n"])?;
    for (sent, key) in client.sent().iter().zip([b"a", b"n"]) {
        client.answer(sent, &super::resolve::met(&[key]))?;
    }
    for (check, leader) in client.sent().iter().zip([None, Some(1)]) {
        let error = not_leader(&client, 3, leader);
        client.refuse(check, error)?;
    }
    let what = "region 3 has refused two status checks";
    client.wait(what)?;
    let sent = client.sent();
    if sent.len() == 2 { Ok(()) } else { Err(wrong(what, "two retries", show(&sent))) }
}
