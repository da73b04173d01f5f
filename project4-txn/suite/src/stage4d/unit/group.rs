//! Tests of requests that are split by region.

use sim::failure::Outcome as Verdict;

use crate::harness::rows::text;
use crate::harness::unit::client::{ClientUnderTest, SETTINGS, World, show, wrong};
use crate::harness::unit::protocol::Coordinator;

holes::graded_tests!(Coordinator);

// graded: 4D after 4D.group, chapter-4d.md#regions
/// The client asks the leader of each region for exactly the keys of that region.
///
/// A read of keys in three regions needs three requests. The first key of a region belongs to this
/// region, not to the one before. The region of a key follows from the key's encoding, which
/// matters for keys of more than eight bytes. No key may be missing, and none may be sent twice.
fn each_region_is_asked_for_its_own_keys(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    let keys: [&[u8]; 8] = [b"z", b"a", b"m", b"lzzzzzzzzzzz", b"", b"t", b"szzzzzzzz", b"m\0"];
    client.get(&keys)?;
    // The client may look up the regions one by one. No store has answered yet, so all parts are
    // here.
    let sent = client.sent();
    let expected: [(u64, Vec<&[u8]>); 3] = [
        (1, vec![b"", b"a", b"lzzzzzzzzzzz"]),
        (2, vec![b"m", b"m\0", b"szzzzzzzz"]),
        (3, vec![b"t", b"z"]),
    ];
    for (store, wanted) in expected {
        let mut there: Vec<Vec<u8>> = sent
            .iter()
            .filter(|sent| sent.store == store)
            .flat_map(crate::harness::unit::client::Sent::keys)
            .collect();
        there.sort();
        if there != wanted {
            let names: Vec<String> = wanted.iter().map(|key| text(key)).collect();
            return Err(wrong(
                format!("store {store} must be asked once for each key that it leads"),
                format!("[{}] to store {store}", names.join(" ")),
                show(&sent),
            ));
        }
    }
    Ok(())
}

// graded: 4D after 4D.group, chapter-4d.md#regions
/// Every request names its region, the region's epoch and the peer that it is for.
///
/// If the region was split in the meantime, the store can refuse the request. Without the epoch, it
/// would answer for keys that no longer belong to the region.
fn a_request_names_its_region(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.get(&[b"n"])?;
    let sent = client.one("one key is read")?;
    let (region, leader) = client.region(2);
    let context = sent.context();
    if context.region_id != 2
        || context.region_epoch != region.region_epoch
        || context.peer != Some(leader)
    {
        return Err(wrong(
            "a request says which region it means",
            format!("region 2, version 2, peer {}", leader.id),
            format!(
                "region {}, version {}, peer {}",
                context.region_id,
                context.region_epoch.unwrap_or_default().version,
                context.peer.unwrap_or_default().id
            ),
        ));
    }
    Ok(())
}

// graded: 4D after 4D.group, chapter-4d.md#regions
/// The client does not ask the scheduler again for a region that it knows.
fn a_region_that_is_known_is_not_asked_for_again(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    for round in 0..3 {
        client.begin()?;
        client.get(&[b"a", b"n", b"b", b"o"])?;
        let sent = client.sent();
        if client.region_asks > 2 || sent.len() != 2 {
            return Err(wrong(
                format!("read {} of keys in the same two regions", round + 1),
                "two reads, and two requests to the scheduler in total",
                format!("{}; {} requests to the scheduler", show(&sent), client.region_asks),
            ));
        }
    }
    Ok(())
}

// graded: 4D after 4D.group, since 0.1.4, chapter-4d.md#regions
/// Each region gets its own request, even if one store leads several regions.
fn two_regions_of_one_store_get_two_requests(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.lead(1, 2);
    // In the second round, the client knows both regions from the beginning.
    for _ in 0..2 {
        client.begin()?;
        client.get(&[b"a", b"n"])?;
        let sent = client.sent();
        if sent.len() != 2 {
            let what = "a is in region 1, n is in region 2, and store 2 leads both";
            return Err(wrong(what, "two requests", show(&sent)));
        }
    }
    Ok(())
}
