//! Tests of compare-and-swap, and of the writes that must not come between its read and its write.

use prost::Message;
use proto::kvrpcpb::{RawCasRequest, RawDeleteRequest, RawGetRequest, RawPutRequest};
use sim::failure::{Failure, Outcome, show};

use crate::harness::describe::{self, Brief};
use crate::harness::protocol::{Cf, Effect, Input, Standalone};
use crate::harness::world::{Call, Kv, World, cf_name, raw_key, raw_pair};

holes::graded_tests!(Standalone);

fn cas(key: &[u8], expected: Option<&[u8]>, value: &[u8]) -> RawCasRequest {
    RawCasRequest {
        key: key.to_vec().into(),
        value: value.to_vec().into(),
        previous_not_exist: expected.is_none(),
        previous_value: expected.unwrap_or_default().to_vec().into(),
        ..Default::default()
    }
}

// graded: 1 after 1.raw_get, chapter-1.md#compare-and-swap
/// With `delete`, RawCompareAndSwap removes the key if it has the expected value.
///
/// An absent key is not the same as an empty value.
fn a_swap_can_delete_the_key(run: &mut World) -> Outcome {
    let mut kv = Kv::on_disk(run)?;
    let delete = |expected| RawCasRequest { delete: true, ..cas(b"k", expected, b"ignored") };
    kv.call(cas(b"k", None, b"a"))?;
    for (expected, swapped, left) in [(&b"x"[..], false, Some(&b"a"[..])), (b"a", true, None)] {
        let seen = kv.call(delete(Some(expected)))?;
        let there = kv.call(RawGetRequest { key: b"k".to_vec().into(), ..Default::default() })?;
        let found = (!there.not_found).then_some(&there.value[..]);
        if seen.succeed != swapped || seen.previous_value != b"a"[..] || found != left {
            return Err(Failure::broke(
                "a compare-and-swap with `delete` is wrong",
                format!("k held \"a\", and was to be deleted if it held {}", show(expected)),
                format!("the answer was `{}`, and k is {} now", seen.brief(), there.brief()),
            ));
        }
    }
    Ok(())
}

// graded: 1 after 1.write, chapter-1.md#compare-and-swap
/// RawCompareAndSwap writes only if the key has the expected value.
///
/// The answer has the value that was found, whether or not the swap happened.
fn a_swap_happens_only_if_the_value_is_the_expected_one(run: &mut World) -> Outcome {
    let mut kv = Kv::on_disk(run)?;
    // expected, new value, found, swapped
    let rows = [
        (Some(&b"x"[..]), &b"a"[..], None, false),
        (None, b"a", None, true),
        (None, b"b", Some(&b"a"[..]), false),
        (Some(b"x"), b"b", Some(b"a"), false),
        (Some(b"a"), b"", Some(b"a"), true),
        (None, b"c", Some(b""), false),
        (Some(b""), b"c", Some(b""), true),
    ];
    for (expected, new, found, swapped) in rows {
        let seen = kv.call(cas(b"k", expected, new))?;
        let right = seen.succeed == swapped
            && seen.previous_not_exist == found.is_none()
            && seen.previous_value == found.unwrap_or_default();
        if !right {
            return Err(Failure::broke(
                "a compare-and-swap answers wrongly",
                format!(
                    "the key was {}, the client expected {}, so swapped must be {swapped}",
                    describe::value(found),
                    describe::value(expected)
                ),
                format!("it answered {}", seen.brief()),
            ));
        }
    }
    Ok(())
}

// graded: 1 after 1.write, seeds 4, chapter-1.md#compare-and-swap
/// Of several concurrent swaps that expect the same value, exactly one succeeds.
///
/// This holds for every order in which they run. The handler reads and then writes, and its latch
/// excludes the other calls in between.
fn only_one_concurrent_swap_wins(run: &mut World) -> Outcome {
    let mut kv = Kv::on_disk(run)?;
    let mut present: Option<Vec<u8>> = None;
    for round in 0..8 {
        let requests: Vec<_> = (0..4)
            .map(|client| cas(b"k", present.as_deref(), format!("{round}-{client}").as_bytes()))
            .collect();
        let seed = kv.rng().next_u64();
        let mut winners = Vec::new();
        for (client, answer) in kv.calls(seed, requests)?.into_iter().enumerate() {
            if answer.is_ok_and(|response| response.succeed) {
                winners.push(client);
            }
        }
        let [winner] = winners[..] else {
            return Err(Failure::broke(
                "two clients swapped the same value, or none did",
                format!("4 clients expected {} at once", describe::value(present.as_deref())),
                format!("{} of them got the answer that the swap succeeded", winners.len()),
            ));
        };
        present = Some(format!("{round}-{winner}").into_bytes());
    }
    Ok(())
}

/// Runs one swap and another write together, in many orders. Fails if the other write is answered
/// but lost: the swap expected the old value and overwrote the new one.
fn race<C: Call>(run: &mut World, cf: Cf, name: &str, other: &C) -> Outcome {
    let mut kv = Kv::in_memory(run)?;
    for _ in 0..20 {
        kv.write(vec![raw_pair(cf, b"k", b"old")])?;
        let seed = kv.rng().next_u64();
        let swap = RawCasRequest { cf: cf_name(cf).into(), ..cas(b"k", Some(b"old"), b"swapped") };
        let calls = vec![
            ("RawCompareAndSwap".to_owned(), swap.encode_to_vec().into()),
            (C::METHOD.to_owned(), other.encode_to_vec().into()),
        ];
        let mut swapped = false;
        for effect in kv.say(Input::Calls { seed, calls })? {
            if let Effect::Answer(0, Ok(bytes)) = effect {
                let answer = proto::kvrpcpb::RawCasResponse::decode(&bytes[..]).unwrap_or_default();
                swapped = answer.succeed;
            }
        }
        let left = kv.get_now(cf, &raw_key(b"k"))?;
        let is_swap = left.as_ref().is_some_and(|value| value.starts_with(b"swapped"));
        // Both orders are correct. If the swap is first, the other write is the last one. If the
        // other write is first, the swap finds another value and fails.
        if swapped && is_swap {
            return Err(Failure::broke(
                format!(
                    "a {name} with for_cas took effect between the read and the write of a compare-and-swap"
                ),
                format!("the swap found \"old\", so it happened before the {name}; both succeeded"),
                format!(
                    "but the {name} is lost: it did not hold the latch of the user's key {} in {}",
                    show(b"k"),
                    show(cf_name(cf).as_bytes())
                ),
            ));
        }
    }
    Ok(())
}

// graded: 1 after 1.raw_put, seeds 4, chapter-1.md#compare-and-swap
/// A put with `for_cas` is linearizable with compare-and-swap on its key.
///
/// It happens before the swap's read or after the swap's write.
///
/// Hint: keep the guard of `latch_for_cas` in a variable until the write is done. `let _latch =
/// ...` keeps it, but `let _ = ...` drops it at once. The latch belongs to the user's key, without
/// a prefix.
fn an_atomic_put_does_not_interleave_with_a_swap(run: &mut World) -> Outcome {
    let put = RawPutRequest {
        key: b"k".to_vec().into(),
        value: b"put".to_vec().into(),
        for_cas: true,
        ..Default::default()
    };
    race(run, Cf::Default, "RawPut", &put)
}

// graded: 1 after 1.raw_delete, seeds 4, chapter-1.md#compare-and-swap
/// A delete with `for_cas` is linearizable with compare-and-swap on its key.
///
/// It happens before the swap's read or after the swap's write.
///
/// Hint: use the same guard as in `raw_put`.
fn an_atomic_delete_does_not_interleave_with_a_swap(run: &mut World) -> Outcome {
    let delete =
        RawDeleteRequest { key: b"k".to_vec().into(), for_cas: true, ..Default::default() };
    race(run, Cf::Default, "RawDelete", &delete)
}

// graded: 1 after 1.write, chapter-1.md#what-a-latch-protects
/// A write that was computed from a read is refused if the storage's term has changed.
///
/// The handler copies the reader's term into the context of its write, and the storage compares it.
/// Otherwise a swap could read under one leader and write under the next, and undo a write that it
/// never saw.
fn a_swap_computed_in_an_older_term_is_refused(run: &mut World) -> Outcome {
    let mut kv = Kv::on_disk(run)?;
    kv.set_term(7)?;
    let answer = kv.call(cas(b"k", None, b"v"))?;
    let wrong = kv.call(RawCasRequest {
        context: Some(proto::kvrpcpb::Context { term: 0, ..Default::default() }),
        ..cas(b"k", Some(b"v"), b"w")
    })?;
    if answer.succeed && wrong.succeed {
        return Ok(());
    }
    Err(Failure::broke(
        "a compare-and-swap does not pass on the term of its reader",
        "the storage is in term 7 and refuses writes that were computed in another",
        format!("the swap was answered `{}`, then `{}`", answer.brief(), wrong.brief()),
    ))
}

// graded: 1 after 1.raw_put, seeds 4, chapter-1.md#compare-and-swap, since 0.1.4
/// A put with `for_cas` holds the latch of its key in the request's column family.
///
/// Hint: pass the parsed column family to `latch_for_cas`.
fn an_atomic_put_latches_its_own_column_family(run: &mut World) -> Outcome {
    let put = RawPutRequest {
        key: b"k".to_vec().into(),
        cf: "write".into(),
        for_cas: true,
        ..Default::default()
    };
    race(run, Cf::Write, "RawPut", &put)
}

// graded: 1 after 1.raw_delete, seeds 4, chapter-1.md#compare-and-swap, since 0.1.4
/// A delete with `for_cas` holds the latch of its key in the request's column family.
///
/// Hint: pass the parsed column family to `latch_for_cas`.
fn an_atomic_delete_latches_its_own_column_family(run: &mut World) -> Outcome {
    let delete = RawDeleteRequest {
        key: b"k".to_vec().into(),
        cf: "write".into(),
        for_cas: true,
        ..Default::default()
    };
    race(run, Cf::Write, "RawDelete", &delete)
}
