//! An engine key depends on the length of its key, on the bytes that look like padding or like a
//! marker, and on the timestamp.

use sim::contract::{Check, Checks};
use sim::failure::{Outcome, show};

use crate::harness::cases::{Choices, Group, try_all};
use crate::harness::protocol::Txn;
use crate::harness::rows::{Ts, lock_key, version_key};
use crate::harness::world::{EngineKeys, Store, World, ms};

holes::graded_tests!(Txn);

struct Call {
    key: Vec<u8>,
    ts: Ts,
    seen: EngineKeys,
}

const CHECKS: [Check<Call>; 2] = [
    Check::new(
        "4A.key",
        "Returns the memcomparable encoding of a key: groups of eight bytes, each with its marker.",
        |call| Some(call.seen.lock == lock_key(&call.key)),
    ),
    Check::new(
        "4A.key",
        "Returns the engine key of one version of a key. ... The newest version of a key sorts \
         first.",
        |call| Some(call.seen.version == version_key(&call.key, call.ts)),
    ),
];

fn version(choices: &mut Choices) -> (Vec<u8>, Ts) {
    let len = choices.of(&[0, 1, 7, 8, 9, 15, 16, 17, 24, 64, 257]);
    let filler = choices.of(&[None, Some(0), Some(0xff)]);
    let mut key: Vec<u8> =
        (b'a'..=b'z').cycle().take(len).map(|letter| filler.unwrap_or(letter)).collect();
    let (first, last) = (choices.of(&[b'a', b'x', 0]), choices.of(&[b'z', 0, 0xf7, 0xff]));
    if let [head, ..] = &mut key[..] {
        *head = first;
    }
    if let [.., tail] = &mut key[..] {
        *tail = last;
    }
    (key, choices.of(&[7, 0, ms(1 << 40) + 1, 1 << 63, Ts::MAX]))
}

// graded: 4A after 4A.key, chapter-4a.md#engine-keys, since 0.1.18
/// Every engine key keeps the contracts of `encode` and `version_key`, in every small case.
///
/// The test goes through lengths around each multiple of eight, bytes that look like padding or
/// like a marker, and extreme timestamps.
///
/// Hint: the encoding depends only on the length of a key, and never on its bytes.
fn every_small_key_keeps_the_contracts(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let mut checks = Checks::new(&CHECKS);
    let count = try_all(&[Group::Triples(version)], &mut |(key, ts)| {
        store.clear_trace();
        let call = Call { seen: store.keys(&key, ts)?, key, ts };
        checks.judge(&call, || {
            let (key, seen) = (show(&call.key), show(&call.seen.version));
            format!("version {ts} of {key} is {seen}, not {}", show(&version_key(&call.key, ts)))
        })
    })?;
    checks.finish(count)
}
