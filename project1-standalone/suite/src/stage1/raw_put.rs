//! Tests of RawPut. They check the data in the storage, and the answers of RawGet.

use proto::kvrpcpb::{RawGetRequest, RawPutRequest, RawPutResponse};
use sim::failure::{Failure, Outcome, show};

use crate::harness::describe::Brief;
use crate::harness::protocol::{Cf, Standalone};
use crate::harness::world::{Kv, World, raw_key, raw_pair, raw_value, show_value};

holes::graded_tests!(Standalone);

fn put(kv: &mut Kv, request: RawPutRequest) -> Outcome {
    let text = request.brief();
    let seen = kv.call(request)?;
    if seen == RawPutResponse::default() {
        return Ok(());
    }
    Err(Failure::broke(
        "a valid RawPut was not accepted",
        format!("asked: {text}"),
        format!("answered: {}, where every field should be empty", seen.brief()),
    ))
}

fn request(cf: &str, key: &[u8], value: &[u8]) -> RawPutRequest {
    RawPutRequest {
        key: key.to_vec().into(),
        value: value.to_vec().into(),
        cf: cf.into(),
        ..Default::default()
    }
}

fn expect_stored(kv: &mut Kv, cf: Cf, key: &[u8], expected: Option<Vec<u8>>) -> Outcome {
    let seen = kv.get_now(cf, &raw_key(key))?;
    if seen == expected {
        return Ok(());
    }
    Err(Failure::broke(
        format!("RawPut was answered, but the storage does not hold {}", show(key)),
        format!(
            "under the engine key {} there must be {}",
            show(&raw_key(key)),
            show_value(expected.as_ref())
        ),
        format!("there is {}", show_value(seen.as_ref())),
    ))
}

// graded: 1 after 1.raw_put, chapter-1.md#puts-and-deletes
/// An acknowledged put is in the storage.
///
/// The storage has the value and its expiry (`stored_value`) under the engine key
/// (`keys::raw_key`).
///
/// Hint: await the write before you answer.
fn a_put_is_stored(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    put(&mut kv, request("default", b"k", b"v"))?;
    expect_stored(&mut kv, Cf::Default, b"k", Some(raw_value(b"v", 0)))?;
    put(&mut kv, request("", b"", b""))?;
    expect_stored(&mut kv, Cf::Default, b"", Some(raw_value(b"", 0)))
}

// graded: 1 after 1.raw_put, chapter-1.md#puts-and-deletes
/// A put of a present key replaces its value, and leaves all other keys unchanged.
fn a_put_replaces(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    kv.write(vec![raw_pair(Cf::Default, b"k", b"old"), raw_pair(Cf::Default, b"kk", b"old")])?;
    put(&mut kv, request("default", b"k", b"new"))?;
    expect_stored(&mut kv, Cf::Default, b"k", Some(raw_value(b"new", 0)))?;
    expect_stored(&mut kv, Cf::Default, b"kk", Some(raw_value(b"old", 0)))
}

// graded: 1 after 1.raw_put, chapter-1.md#puts-and-deletes
/// A put writes to the column family that it names, and to no other.
fn a_put_goes_to_its_column_family(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    put(&mut kv, request("write", b"k", b"v"))?;
    expect_stored(&mut kv, Cf::Write, b"k", Some(raw_value(b"v", 0)))?;
    expect_stored(&mut kv, Cf::Default, b"k", None)?;
    expect_stored(&mut kv, Cf::Lock, b"k", None)
}

// graded: 1 after 1.raw_put, chapter-1.md#expiry
/// A value with a ttl is stored with the second at which it expires.
///
/// The ttl itself would be wrong: a replica may apply the write later, and must get the same
/// second. A ttl of 0 means that the value never expires.
///
/// Hint: pass the request's `ttl` to `stored_value`.
fn an_expiry_is_stored_as_a_point_in_time(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    kv.set_clock(1000)?;
    put(&mut kv, RawPutRequest { ttl: 60, ..request("default", b"k", b"v") })?;
    expect_stored(&mut kv, Cf::Default, b"k", Some(raw_value(b"v", 1060)))?;
    put(&mut kv, RawPutRequest { ttl: u64::MAX, ..request("default", b"far", b"v") })?;
    expect_stored(&mut kv, Cf::Default, b"far", Some(raw_value(b"v", u64::MAX)))
}

// graded: 1 after 1.raw_put, seeds 4, chapter-1.md#puts-and-deletes
/// A get returns exactly the value that the last put stored, for any key and any bytes.
fn a_get_after_a_put_returns_it(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    for _ in 0..30 {
        let (key_len, value_len) = (kv.rng().below(20), kv.rng().below(200));
        let (key, value) = (kv.rng().bytes(key_len), kv.rng().bytes(value_len));
        put(&mut kv, request("lock", &key, &value))?;
        let ask =
            RawGetRequest { key: key.clone().into(), cf: "lock".into(), ..Default::default() };
        let seen = kv.call(ask)?;
        if seen.value != value || seen.not_found {
            return Err(Failure::broke(
                "RawGet does not return what RawPut was told to store",
                format!("put {}={}", show(&key), show(&value)),
                format!("got {}", seen.brief()),
            ));
        }
    }
    Ok(())
}
