//! Tests of RawGet. The test data is written directly to the storage, so mistakes in other handlers
//! do not make these tests fail.

use proto::kvrpcpb::{RawGetRequest, RawGetResponse};
use sim::failure::{Failure, Outcome, show};

use crate::harness::protocol::{CFS, Cf, Change, Standalone};
use crate::harness::world::{Kv, World, cf_name, raw_key, raw_pair, raw_value};

holes::graded_tests!(Standalone);

fn get(kv: &mut Kv, cf: &str, key: &[u8]) -> Outcome<RawGetResponse> {
    kv.call(RawGetRequest { key: key.to_vec().into(), cf: cf.into(), ..Default::default() })
}

fn expect(kv: &mut Kv, cf: &str, key: &[u8], expected: Option<&[u8]>, why: &str) -> Outcome {
    let seen = get(kv, cf, key)?;
    let right = RawGetResponse {
        not_found: expected.is_none(),
        value: expected.unwrap_or_default().to_vec().into(),
        ..Default::default()
    };
    if seen == right {
        return Ok(());
    }
    let text = |answer: &RawGetResponse| match &answer.region_error {
        Some(error) => format!("the region error {:?}", error.message),
        None if !answer.error.is_empty() => format!("the error {:?}", answer.error),
        None => format!("value={} not_found={}", show(&answer.value), answer.not_found),
    };
    Err(Failure::broke(
        format!("RawGet of {} in column family {cf:?} is wrong: {why}", show(key)),
        format!("expected: {}", text(&right)),
        format!("answered: {}", text(&seen)),
    ))
}

// graded: 1 after 1.raw_get, chapter-1.md#the-raw-handlers
/// RawGet returns the value of a present key, and leaves `not_found`, `error` and `region_error`
/// empty.
///
/// Hint: a user's key is stored under `keys::raw_key`. `read_live` adds that prefix and removes the
/// expiry from the value.
fn a_present_key_is_returned(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    kv.write(vec![
        raw_pair(Cf::Default, b"k", b"value"),
        raw_pair(Cf::Default, b"", b"empty key"),
    ])?;
    expect(&mut kv, "default", b"k", Some(b"value"), "the key is there")?;
    expect(&mut kv, "default", b"", Some(b"empty key"), "the empty key is a key, and it is there")
}

// graded: 1 after 1.raw_get, chapter-1.md#the-raw-handlers
/// For an absent key, RawGet answers only `not_found`, with no error and no value.
fn an_absent_key_is_not_found(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    kv.write(vec![raw_pair(Cf::Default, b"kk", b"value")])?;
    expect(&mut kv, "default", b"k", None, "this key is absent, only a longer one is there")?;
    expect(&mut kv, "default", b"kkk", None, "this key is absent, only a shorter one is there")
}

// graded: 1 after 1.raw_get, chapter-1.md#the-raw-handlers
/// An empty value is a value: `not_found` is false.
///
/// A client needs `not_found` to tell an empty value from an absent key. In protobuf, an absent
/// field and an empty one look the same.
fn an_empty_value_is_found(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    kv.write(vec![raw_pair(Cf::Default, b"k", b"")])?;
    expect(&mut kv, "default", b"k", Some(b""), "the key is there, with an empty value")
}

// graded: 1 after 1.raw_get, chapter-1.md#the-raw-handlers
/// RawGet reads the column family that the request names.
///
/// The empty name means `default`.
fn the_column_family_is_the_one_asked_for(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    kv.write(CFS.map(|cf| raw_pair(cf, b"k", cf_name(cf).as_bytes())).to_vec())?;
    kv.write(vec![raw_pair(Cf::Lock, b"only", b"v")])?;
    for cf in CFS.map(cf_name) {
        expect(&mut kv, cf, b"k", Some(cf.as_bytes()), "each family has a value of its own")?;
    }
    expect(&mut kv, "", b"k", Some(b"default"), "the empty name means default")?;
    expect(&mut kv, "write", b"only", None, "the key is in another column family")
}

// graded: 1 after 1.raw_get, chapter-1.md#expiry
/// An expired value is absent.
///
/// Its bytes are still in the storage, because a server removes them only later.
///
/// Hint: `read_live` checks the clock.
fn an_expired_value_is_not_found(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    kv.write(vec![Change::Put(Cf::Default, raw_key(b"k"), raw_value(b"v", 1000))])?;
    kv.set_clock(999)?;
    expect(&mut kv, "default", b"k", Some(b"v"), "it expires in a second")?;
    kv.set_clock(1000)?;
    expect(&mut kv, "default", b"k", None, "it expires now")
}

// graded: 1 after 1.raw_get, chapter-1.md#the-error-contract, since 0.1.4
/// A get that finds a damaged value fails.
///
/// A client would take a missing pair for a deleted one.
///
/// Hint: pass errors on with `?`.
fn a_get_reports_a_damaged_value(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    kv.write(vec![Change::Put(Cf::Default, raw_key(b"k"), b"cut".to_vec())])?;
    let request = RawGetRequest { key: b"k".to_vec().into(), ..Default::default() };
    if kv.try_call(request)?.is_ok_and(|answer| answer.error.is_empty()) {
        return Err(Failure::broke(
            "a get hides the error of a damaged value",
            "the stored value of \"k\" is too short to be decoded",
            "the answer has no error",
        ));
    }
    Ok(())
}
