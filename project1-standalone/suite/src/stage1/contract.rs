//! The error contract (`docs/src/errors.md`): which field of the response reports which error.

use proto::errorpb;
use proto::kvrpcpb::{
    RawBatchDeleteRequest, RawBatchGetRequest, RawBatchPutRequest, RawBatchScanRequest,
    RawBatchScanResponse, RawCasRequest, RawDeleteRangeRequest, RawDeleteRequest,
    RawGetKeyTtlRequest, RawGetRequest, RawPutRequest, RawScanRequest, RawScanResponse,
};
use sim::disk::UNREADABLE;
use sim::failure::{Failure, Outcome};

use crate::harness::describe::Brief;
use crate::harness::protocol::{Cf, Change, Fault, Standalone};
use crate::harness::world::{Call, Kv, World, raw_key, raw_pair};

holes::graded_tests!(Standalone);

/// The maximum length of a key in bytes.
const MAX_KEY: usize = 8 << 10;
/// The maximum length of a value in bytes.
const MAX_VALUE: usize = (8 << 20) - (64 << 10);

/// Responses that can report errors.
trait Answered {
    fn region_error(&self) -> Option<&errorpb::Error>;
    fn text(&self) -> String;
}

macro_rules! answered {
    ($($response:ident),+) => {
        $(impl Answered for proto::kvrpcpb::$response {
            fn region_error(&self) -> Option<&errorpb::Error> {
                self.region_error.as_ref()
            }

            fn text(&self) -> String {
                self.error.clone()
            }
        })+
    };
}

answered!(
    RawGetResponse,
    RawPutResponse,
    RawDeleteResponse,
    RawGetKeyTtlResponse,
    RawBatchPutResponse,
    RawBatchDeleteResponse,
    RawDeleteRangeResponse,
    RawCasResponse
);

macro_rules! answered_in_pairs {
    ($($response:path: $pairs:ident),+) => {
        $(impl Answered for $response {
            fn region_error(&self) -> Option<&errorpb::Error> {
                self.region_error.as_ref()
            }

            fn text(&self) -> String {
                let error = self.$pairs.first().and_then(|pair| pair.error.as_ref());
                error.map(|error| error.abort.clone()).unwrap_or_default()
            }
        })+
    };
}

answered_in_pairs!(
    RawScanResponse: kvs,
    RawBatchScanResponse: kvs,
    proto::kvrpcpb::RawBatchGetResponse: pairs
);

/// Fails unless the request is refused in the response, with a text that contains all `words`.
fn refused<C: Call>(kv: &mut Kv, request: C, why: &str, words: &[&str]) -> Outcome
where
    C::Response: Answered,
{
    let response = kv.call(request)?;
    let text = response.text();
    if !text.is_empty() && words.iter().all(|word| text.contains(word)) {
        return Ok(());
    }
    Err(Failure::broke(
        format!("{} does not refuse {why} as the error contract says", C::METHOD),
        format!("its error text must name {}", words.join(" and ")),
        format!("its error text is {:?}", text.chars().take(300).collect::<String>()),
    ))
}

fn long_key() -> prost::bytes::Bytes {
    vec![b'k'; MAX_KEY + 1].into()
}

const KEY_WORDS: [&str; 2] = ["8193", "8192"];
const VALUE_WORDS: [&str; 2] = ["8323073", "8323072"];

// graded: 1 after 1.raw_get, chapter-1.md#the-error-contract
/// An invalid RawGet is refused in the response's `error`.
///
/// This applies to an unknown column family, a key over 8 KiB, and a key in the reserved tail. The
/// text names the column family, or the key's length and the limit. A gRPC status would be wrong:
/// clients treat it as a broken connection and retry ten times.
///
/// Hint: call `parse_cf` and `check_key` with `?`. `respond` does the rest.
fn raw_get_refuses_in_its_error_field(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    let cf = "nonsense".to_owned();
    refused(
        &mut kv,
        RawGetRequest { cf, ..Default::default() },
        "an unknown family",
        &["nonsense"],
    )?;
    refused(
        &mut kv,
        RawGetRequest { key: long_key(), ..Default::default() },
        "a long key",
        &KEY_WORDS,
    )?;
    let reserved = RawGetRequest { key: vec![0xff; 40].into(), ..Default::default() };
    refused(&mut kv, reserved, "a key in the reserved tail", &["reserved"])?;
    let longest = RawGetRequest { key: vec![b'k'; MAX_KEY].into(), ..Default::default() };
    let response = kv.call(longest)?;
    if response.error.is_empty() && response.not_found {
        return Ok(());
    }
    Err(Failure::broke(
        "RawGet refuses a key of the longest allowed length",
        format!("a key may have {MAX_KEY} bytes"),
        format!("the answer is {}", response.brief()),
    ))
}

// graded: 1 after 1.raw_get, chapter-1.md#the-error-contract, since 0.1.12
/// RawGet passes on every error of the storage. A failed read is not an absent key.
///
/// Hint: both opening the reader and reading from it can fail. Use `?`.
fn raw_get_passes_on_storage_errors(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    let request = RawGetRequest { key: "apple".into(), ..Default::default() };
    misplaced(&mut kv, request.clone())?;
    unwell(&mut kv, request.clone())?;
    kv.write(vec![Change::Put(Cf::Default, raw_key(b"apple"), UNREADABLE.to_vec())])?;
    expect_disk_error(&mut kv, request)
}

// graded: 1 after 1.raw_put, chapter-1.md#the-error-contract
/// An invalid RawPut is refused in the response's `error`, and writes nothing.
///
/// This applies to an unknown column family, a key over 8 KiB, and a value over `MAX_VALUE_LEN`.
///
/// Hint: check before you write. `stored_value` checks the value.
fn raw_put_refuses_in_its_error_field(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    let put = RawPutRequest { key: b"k".to_vec().into(), ..Default::default() };
    let cf = "nonsense".to_owned();
    refused(&mut kv, RawPutRequest { cf, ..put.clone() }, "an unknown family", &["nonsense"])?;
    refused(&mut kv, RawPutRequest { key: long_key(), ..put.clone() }, "a long key", &KEY_WORDS)?;
    let value = vec![0; MAX_VALUE + 1].into();
    refused(&mut kv, RawPutRequest { value, ..put.clone() }, "a long value", &VALUE_WORDS)?;
    let seen = kv.call(RawGetRequest { key: b"k".to_vec().into(), ..Default::default() })?;
    if !seen.not_found {
        return Err(Failure::broke(
            "a refused RawPut was written anyway",
            "its column family is unknown, or its value too long",
            "RawGet finds the key",
        ));
    }
    let value: prost::bytes::Bytes = vec![7; MAX_VALUE].into();
    kv.call(RawPutRequest { value: value.clone(), ..put.clone() })?;
    let seen = kv.call(RawGetRequest { key: put.key, ..Default::default() })?;
    if seen.value == value {
        return Ok(());
    }
    Err(Failure::broke(
        "a value of the longest allowed length is not stored",
        format!("a value may have {MAX_VALUE} bytes"),
        format!("RawGet returns {} bytes", seen.value.len()),
    ))
}

// graded: 1 after 1.raw_put, chapter-1.md#the-error-contract, since 0.1.12
/// RawPut succeeds only if its write has succeeded.
///
/// Hint: what do you do with the result of `Storage::write`?
fn raw_put_passes_on_storage_errors(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    unwell(&mut kv, RawPutRequest::default())?;
    misplaced(&mut kv, RawPutRequest::default())
}

// graded: 1 after 1.raw_delete, chapter-1.md#the-error-contract
/// An invalid RawDelete is refused in the response's `error`.
///
/// This applies to an unknown column family and to a key over 8 KiB.
fn raw_delete_refuses_in_its_error_field(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    let cf = "nonsense".to_owned();
    refused(
        &mut kv,
        RawDeleteRequest { cf, ..Default::default() },
        "an unknown family",
        &["nonsense"],
    )?;
    let long = RawDeleteRequest { key: long_key(), ..Default::default() };
    refused(&mut kv, long, "a long key", &KEY_WORDS)
}

// graded: 1 after 1.raw_delete, chapter-1.md#the-error-contract, since 0.1.12
/// RawDelete succeeds only if its write has succeeded.
///
/// Hint: what do you do with the result of `Storage::write`?
fn raw_delete_passes_on_storage_errors(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    unwell(&mut kv, RawDeleteRequest::default())?;
    misplaced(&mut kv, RawDeleteRequest::default())
}

// graded: 1 after 1.raw_scan, chapter-1.md#the-error-contract
/// An invalid RawScan is refused in the `error` of the response's only pair.
///
/// As in TiKV, the response of RawScan has no `error` field. The answer to a valid scan has no such
/// pair.
fn raw_scan_refuses_in_its_first_pair(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    kv.write(vec![raw_pair(Cf::Default, b"k", b"v")])?;
    let request = RawScanRequest { limit: 3, ..Default::default() };
    let seen = kv.call(request.clone())?;
    if seen.kvs.len() != 1 || seen.kvs.iter().any(|pair| pair.error.is_some()) {
        return Err(Failure::broke(
            "a valid RawScan is not answered with the pairs of its range",
            "the range holds k=v, and nothing is wrong with the request",
            format!("the answer is {}", seen.brief()),
        ));
    }
    let request = RawScanRequest { cf: "nonsense".into(), ..request };
    refused(&mut kv, request, "an unknown family", &["nonsense"])
}

// graded: 1 after 1.raw_scan, chapter-1.md#the-error-contract, since 0.1.12
/// A failed move of the cursor fails the scan. It is not the end of the range.
///
/// The client would take the pairs so far for all of them.
///
/// Hint: `while let Ok(true) = cursor.advance()` drops the error.
fn a_failed_read_fails_the_scan(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    kv.write(vec![
        raw_pair(Cf::Default, b"apple", b"red"),
        Change::Put(Cf::Default, raw_key(b"banana"), UNREADABLE.to_vec()),
        raw_pair(Cf::Default, b"cherry", b"red"),
    ])?;
    for reverse in [false, true] {
        expect_disk_error(&mut kv, RawScanRequest { limit: 9, reverse, ..Default::default() })?;
    }
    Ok(())
}

// graded: 1 after 1.write, chapter-1.md#the-error-contract
/// Every other invalid raw call is refused in its response, and changes nothing.
///
/// This applies to an unknown column family and to a key over 8 KiB.
fn the_other_calls_refuse_in_the_response(run: &mut World) -> Outcome {
    let mut kv = Kv::on_disk(run)?;
    kv.write(vec![raw_pair(Cf::Default, b"k", b"v")])?;
    let why = "an unknown family";
    let words = ["nonsense"];
    let cf = || "nonsense".to_owned();
    refused(&mut kv, RawGetKeyTtlRequest { cf: cf(), ..Default::default() }, why, &words)?;
    refused(&mut kv, RawBatchGetRequest { cf: cf(), ..Default::default() }, why, &words)?;
    refused(&mut kv, RawBatchPutRequest { cf: cf(), ..Default::default() }, why, &words)?;
    refused(&mut kv, RawBatchDeleteRequest { cf: cf(), ..Default::default() }, why, &words)?;
    refused(&mut kv, RawBatchScanRequest { cf: cf(), ..Default::default() }, why, &words)?;
    refused(&mut kv, RawDeleteRangeRequest { cf: cf(), ..Default::default() }, why, &words)?;
    refused(&mut kv, RawCasRequest { cf: cf(), ..Default::default() }, why, &words)?;
    let why = "a long key";
    refused(
        &mut kv,
        RawGetKeyTtlRequest { key: long_key(), ..Default::default() },
        why,
        &KEY_WORDS,
    )?;
    let keys = vec![b"k".to_vec().into(), long_key()];
    refused(
        &mut kv,
        RawBatchGetRequest { keys: keys.clone(), ..Default::default() },
        why,
        &KEY_WORDS,
    )?;
    refused(&mut kv, RawBatchDeleteRequest { keys, ..Default::default() }, why, &KEY_WORDS)?;
    refused(&mut kv, RawCasRequest { key: long_key(), ..Default::default() }, why, &KEY_WORDS)?;
    match kv.get_now(Cf::Default, &raw_key(b"k"))? {
        Some(_) => Ok(()),
        None => Err(Failure::broke(
            "a refused request changed the data",
            "every request was refused, a batch delete of \"k\" among them",
            "\"k\" is gone",
        )),
    }
}

// graded: 1 after 1.raw_scan, chapter-1.md#the-error-contract
/// A region error of the storage goes unchanged into the response's `region_error`.
///
/// The response has no other result. The region error contains details from the storage, such as
/// the new leader, so the client can find the right store.
fn a_region_error_goes_into_its_field(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    misplaced(&mut kv, RawGetRequest::default())?;
    misplaced(&mut kv, RawPutRequest::default())?;
    misplaced(&mut kv, RawDeleteRequest::default())?;
    misplaced(&mut kv, RawScanRequest { limit: 1, ..Default::default() })?;
    misplaced(&mut kv, RawBatchGetRequest::default())?;
    misplaced(&mut kv, RawBatchPutRequest::default())?;
    misplaced(&mut kv, RawDeleteRangeRequest::default())?;
    misplaced(&mut kv, RawCasRequest::default())
}

// graded: 1 after 1.raw_scan, chapter-1.md#the-raw-handlers
/// Each call passes the request's context to the storage.
///
/// The context names the region that the client expects. The storage of project 1 ignores it. The
/// storage of project 2 uses it, and refuses requests for other regions.
///
/// Hint: pass `context(request.context.as_ref())` when you open a reader and when you write.
fn the_storage_gets_the_request_context(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    kv.serve(7)?;
    let here = || Some(proto::kvrpcpb::Context { region_id: 7, ..Default::default() });
    placed(&mut kv, RawGetRequest { context: here(), ..Default::default() })?;
    placed(&mut kv, RawPutRequest { context: here(), ..Default::default() })?;
    placed(&mut kv, RawDeleteRequest { context: here(), ..Default::default() })?;
    placed(&mut kv, RawScanRequest { context: here(), limit: 1, ..Default::default() })
}

fn placed<C: Call>(kv: &mut Kv, request: C) -> Outcome
where
    C::Response: Answered,
{
    let response = kv.call(request)?;
    let Some(error) = response.region_error() else { return Ok(()) };
    let region = error.region_not_found.as_ref().map_or(0, |not_found| not_found.region_id);
    Err(Failure::broke(
        format!("{} does not tell the storage which region is meant", C::METHOD),
        "the request's context names region 7, which is here",
        format!("the storage was asked for region {region}"),
    ))
}

fn misplaced<C: Call>(kv: &mut Kv, request: C) -> Outcome
where
    C::Response: Answered,
{
    kv.fail_once(Fault::NotLeader)?;
    let response = kv.call(request)?;
    let leader = response
        .region_error()
        .and_then(|error| error.not_leader.as_ref())
        .and_then(|not_leader| not_leader.leader.as_ref());
    if leader.is_some_and(|peer| peer.store_id == 42) && response.text().is_empty() {
        return Ok(());
    }
    Err(Failure::broke(
        format!("{} does not pass on a region error", C::METHOD),
        "the storage said: not leader, the leader is on store 42",
        format!("the answer is {}", response.brief()),
    ))
}

// graded: 1 after 1.raw_scan, chapter-1.md#the-error-contract
/// A failed disk is reported as a gRPC status, and never as a response.
///
/// After a disk error, the outcome of a write is unknown. A response would claim that the write
/// happened or that it did not. The client treats a gRPC status as an unknown outcome.
fn a_failing_disk_is_never_a_success(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    unwell(&mut kv, RawGetRequest::default())?;
    unwell(&mut kv, RawPutRequest::default())?;
    unwell(&mut kv, RawDeleteRequest::default())?;
    unwell(&mut kv, RawScanRequest { limit: 1, ..Default::default() })
}

fn unwell<C: Call>(kv: &mut Kv, request: C) -> Outcome {
    kv.fail_once(Fault::Disk)?;
    expect_disk_error(kv, request)
}

fn expect_disk_error<C: Call>(kv: &mut Kv, request: C) -> Outcome {
    match kv.try_call(request)? {
        Err(status) if !status.definite => Ok(()),
        Err(status) => Err(Failure::broke(
            format!("{} calls a failed disk a definite error", C::METHOD),
            "the storage does not know whether it happened",
            format!("the error {:?} says that it surely did not", status.text),
        )),
        Ok(response) => Err(Failure::broke(
            format!("{} answers as if the disk worked", C::METHOD),
            "the storage reported a disk error",
            format!("the answer is {}", response.brief()),
        )),
    }
}

// graded: 1 after 1.raw_scan, chapter-1.md#the-error-contract
/// An answer over 64 MiB is refused with a gRPC status.
///
/// The refusal must come before the whole answer is in memory, so that one request cannot use up
/// the server's memory.
///
/// Hint: call `check_answer` after each pair, with the total size so far.
fn an_answer_that_is_too_large_is_refused(run: &mut World) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    let value = vec![b'v'; 14 << 20];
    for key in [b"a", b"b", b"c", b"d", b"e"] {
        kv.write(vec![raw_pair(Cf::Default, key, &value)])?;
    }
    let scan = |limit| RawScanRequest { limit, ..Default::default() };
    kv.call(RawScanRequest { key_only: true, ..scan(5) })?;
    let seen = kv.call(scan(2))?;
    if seen.kvs.len() != 2 {
        return Err(Failure::broke(
            "a scan of 28 MiB is not answered",
            "an answer may have 64 MiB",
            format!("it returned {} of 2 pairs", seen.kvs.len()),
        ));
    }
    match kv.try_call(scan(5))? {
        Err(status) if status.text.contains("67108864") => Ok(()),
        Err(status) => Err(Failure::broke(
            "the refusal of a large answer does not name the limit",
            "the limit is 67108864 bytes",
            format!("the text is {:?}", status.text),
        )),
        Ok(response) => Err(Failure::broke(
            "a scan of 70 MiB was answered",
            "an answer may have 64 MiB (67108864 bytes)",
            format!("it returned {} pairs", response.kvs.len()),
        )),
    }
}
