//! Tests of expiry through the handlers. The judge sets the clock.

use proto::kvrpcpb::{
    KvPair, RawBatchPutRequest, RawCasRequest, RawGetKeyTtlRequest, RawPutRequest,
};
use sim::failure::{Failure, Outcome, show};

use crate::harness::describe::Brief;
use crate::harness::protocol::Standalone;
use crate::harness::world::{Kv, World};

holes::graded_tests!(Standalone);

fn expect_ttl(kv: &mut Kv, key: &[u8], expected: Option<u64>) -> Outcome {
    let seen = kv.call(RawGetKeyTtlRequest { key: key.to_vec().into(), ..Default::default() })?;
    if seen.not_found == expected.is_none() && seen.ttl == expected.unwrap_or_default() {
        return Ok(());
    }
    let reason = match expected {
        None => "it has expired or is missing, so the answer must be not_found".into(),
        Some(0) => "it never expires, so the answer must be ttl=0".into(),
        Some(ttl) => format!("it expires in {ttl} s, so the answer must be ttl={ttl}"),
    };
    Err(Failure::broke(
        format!("the remaining ttl of {} is wrong", show(key)),
        reason,
        format!("RawGetKeyTTL answers ttl={} not_found={}", seen.ttl, seen.not_found),
    ))
}

fn put(kv: &mut Kv, key: &[u8], ttl: u64) -> Outcome {
    let key = key.to_vec().into();
    kv.call(RawPutRequest { key, value: b"v".to_vec().into(), ttl, ..Default::default() })?;
    Ok(())
}

// graded: 1 after 1.raw_put, chapter-1.md#expiry
/// RawGetKeyTTL returns the seconds until the value expires, or `not_found` if it has expired.
///
/// For a value that never expires, it returns 0. A later put replaces the expiry.
fn a_ttl_counts_down_and_ends(run: &mut World) -> Outcome {
    let mut kv = Kv::on_disk(run)?;
    kv.set_clock(1000)?;
    put(&mut kv, b"k", 60)?;
    put(&mut kv, b"forever", 0)?;
    expect_ttl(&mut kv, b"k", Some(60))?;
    kv.set_clock(1059)?;
    expect_ttl(&mut kv, b"k", Some(1))?;
    expect_ttl(&mut kv, b"forever", Some(0))?;
    kv.set_clock(1060)?;
    expect_ttl(&mut kv, b"k", None)?;
    put(&mut kv, b"k", 0)?;
    expect_ttl(&mut kv, b"k", Some(0))
}

// graded: 1 after 1.write, chapter-1.md#batches-and-ranges
/// RawBatchPut accepts one ttl per pair, one ttl for all pairs, or none.
fn each_pair_of_a_batch_has_its_own_ttl(run: &mut World) -> Outcome {
    let mut kv = Kv::on_disk(run)?;
    kv.set_clock(50)?;
    let pair = |key: &'static [u8]| KvPair {
        key: key.into(),
        value: b"v"[..].into(),
        ..Default::default()
    };
    let pairs = vec![pair(b"a"), pair(b"b")];
    let put = RawBatchPutRequest { pairs, ttls: vec![10, 0], ..Default::default() };
    kv.call(put.clone())?;
    expect_ttl(&mut kv, b"a", Some(10))?;
    expect_ttl(&mut kv, b"b", Some(0))?;
    kv.call(RawBatchPutRequest { ttls: vec![30], ..put })?;
    expect_ttl(&mut kv, b"a", Some(30))?;
    expect_ttl(&mut kv, b"b", Some(30))
}

// graded: 1 after 1.raw_put, chapter-1.md#expiry
/// For compare-and-swap, an expired value is absent.
fn an_expired_value_can_be_swapped_as_absent(run: &mut World) -> Outcome {
    let mut kv = Kv::on_disk(run)?;
    kv.set_clock(100)?;
    put(&mut kv, b"k", 5)?;
    kv.set_clock(105)?;
    let request = RawCasRequest {
        key: b"k".to_vec().into(),
        value: b"new".to_vec().into(),
        previous_not_exist: true,
        ..Default::default()
    };
    let seen = kv.call(request)?;
    if seen.succeed && seen.previous_not_exist {
        return Ok(());
    }
    Err(Failure::broke(
        "an expired value is present for compare-and-swap",
        "the value expired in this second",
        format!("a swap that expects no value is answered {}", seen.brief()),
    ))
}
