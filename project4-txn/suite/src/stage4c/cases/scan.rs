//! A scan depends on the lock and the records of a key, on those of the keys beside it, and on its
//! direction and range.

use std::collections::BTreeSet;

use proto::kvrpcpb::{KvPair, ScanRequest, ScanResponse};
use sim::contract::{Check, Checks};
use sim::failure::Outcome;

use crate::harness::cases::keys::{ANY_COMMIT, COMMIT, Intent, KEY, NEIGHBOUR, START};
use crate::harness::cases::{
    self, Case, Choices, Contract, Expected, Group, describes, locked_error, try_all,
};
use crate::harness::model::{Key, Model};
use crate::harness::protocol::Txn;
use crate::harness::rows::{Lock, Ts};
use crate::harness::world::{Store, World, scan};

holes::graded_tests!(Txn);

type Call = cases::Call<ScanRequest>;

/// Returns the keys with rows in the range of the scan, in its direction.
fn keys_in_range(call: &Call) -> Vec<&[u8]> {
    let ScanRequest { start_key, end_key, reverse, .. } = &call.request;
    let (low, high) = if *reverse { (end_key, start_key) } else { (start_key, end_key) };
    let is_inside = |name: &&[u8]| **name >= low[..] && (high.is_empty() || **name < high[..]);
    let mut names: Vec<&[u8]> = call.before.names().filter(is_inside).collect();
    if *reverse {
        names.reverse();
    }
    names
}

/// Judges a key by its blocking lock, its visible value and its pair in the response.
type Rule = fn(Option<&Lock>, Option<&[u8]>, Option<&KvPair>) -> Option<bool>;

/// Applies a rule to each key of the range.
fn all_keys(call: &Call, rule: Rule) -> Option<bool> {
    call.all_keys(&keys_in_range(call), |name, key, _| {
        let pair = call.response.pairs.iter().find(|pair| pair.key == name);
        rule(key.blocking_lock(call.request.version), key.value(call.request.version), pair)
    })
}

const CHECKS: [Check<Call>; 5] = [
    // A scan that repeats a key reaches its limit before the other keys, so this check comes first.
    Check::new("4C.scan", "Afterwards, both cursors are past the returned key.", |call| {
        let mut returned = BTreeSet::new();
        Some(call.response.pairs.iter().all(|pair| returned.insert(&pair.key)))
    }),
    Check::new(
        "4C.scan",
        "A lock that blocks the read (`Lock::blocks`) is returned in place of the value.",
        |call| {
            all_keys(call, |lock, _, pair| {
                let info = pair.and_then(|pair| pair.error.as_ref()?.locked.as_ref());
                lock.map(|lock| info.is_some_and(|info| describes(info, &info.key, lock)))
            })
        },
    ),
    Check::new("4C.scan", "Returns the next key with a visible value or a blocking lock", |call| {
        all_keys(call, |lock, value, pair| {
            let value = value.filter(|_| lock.is_none())?;
            Some(pair.is_some_and(|pair| pair.error.is_none() && pair.value == value))
        })
    }),
    Check::new(
        "4C.scan",
        "A key with neither such a lock nor a visible value is skipped.",
        |call| {
            all_keys(call, |lock, value, pair| {
                (lock.is_none() && value.is_none()).then_some(pair.is_none())
            })
        },
    ),
    Check::new(
        "4C.scan",
        "Returns whichever of the two cursors' keys comes first in the direction of the scan.",
        |call| {
            let mut names = keys_in_range(call).into_iter();
            Some(call.response.pairs.iter().all(|pair| names.any(|name| pair.key == name)))
        },
    ),
];

fn expected(call: &Call) -> Expected<ScanRequest> {
    let mut response = ScanResponse::default();
    for name in keys_in_range(call) {
        let (key, at) = (call.before.at(name), call.request.version);
        let mut pair = KvPair { key: name.to_vec().into(), ..Default::default() };
        match (key.blocking_lock(at), key.value(at)) {
            (Some(lock), _) => pair.error = Some(locked_error(name, lock)),
            (None, Some(value)) => pair.value = value.to_vec().into(),
            (None, None) => continue,
        }
        response.pairs.push(pair);
    }
    (response, Model::default())
}

/// Adds no lock, one that blocks a read at [`COMMIT`], or one that does not.
fn add_any_lock(choices: &mut Choices, key: &mut Key) {
    let locks = [
        None,
        Some((START, Intent::Put, 0)),
        Some((START, Intent::Delete, 0)),
        Some((START, Intent::Pessimistic, 0)),
        Some((START, Intent::LongPut, COMMIT + 1)),
        Some((60, Intent::Put, 0)),
    ];
    if let Some((start, intent, min_commit)) = choices.of(&locks) {
        key.add_lock(start, intent).min_commit = min_commit;
    }
}

/// Returns a key that neither cursor meets, or one of them, or both.
fn beside(choices: &mut Choices) -> Key {
    let (put, delete, lock) = (Some(Intent::Put), Some(Intent::Delete), Some(Intent::Lock));
    let (committed, locked) = choices.of(&[
        (None, None),
        (put, None),
        (None, put),
        (put, put),
        (delete, None),
        (None, lock),
        (put, lock),
    ]);
    let mut key = Key::default();
    key.add_commit((10, 15), committed);
    if let Some(intent) = locked {
        key.add_lock(START, intent);
    }
    key
}

/// Returns a scan in either direction. A bound may be at the key in the middle, or just after it.
fn any_request(choices: &mut Choices) -> ScanRequest {
    let (low, high) = choices.of::<(&[u8], &[u8])>(&[(b"", b""), (KEY, b""), (b"", NEIGHBOUR)]);
    let reverse = choices.flag();
    let (from, to) = if reverse { (high, low) } else { (low, high) };
    ScanRequest { reverse, end_key: to.into(), ..scan(from, 10, choices.of(&[COMMIT, Ts::MAX])) }
}

fn two_keys(choices: &mut Choices) -> Case<ScanRequest> {
    let (key, neighbour) = (beside(choices), beside(choices));
    let request = ScanRequest { reverse: choices.flag(), ..scan(b"", 10, COMMIT) };
    Case::new(key, request).with(NEIGHBOUR, neighbour)
}

fn three_keys(choices: &mut Choices) -> Case<ScanRequest> {
    let mut key = Key::default();
    key.add_commit((5, 8), choices.of(&[None, Some(Intent::Put), Some(Intent::EmptyPut)]));
    key.add_commit(choices.of(&[(10, 15), (25, COMMIT)]), choices.of(&ANY_COMMIT));
    key.add_commit((28, 45), choices.of(&[None, Some(Intent::Put), Some(Intent::Delete)]));
    key.dead.extend(choices.of(&[None, Some(COMMIT), Some(50)]));
    add_any_lock(choices, &mut key);
    let first = choices.of::<&[u8]>(&[b"j", b""]);
    Case::new(key, any_request(choices))
        .with(first, beside(choices))
        .with(NEIGHBOUR, beside(choices))
}

/// The number of versions of a key with a long history.
const VERSIONS: u64 = 80;

/// The number of storage reads of a scan over such a key.
struct Reads(u64);

const COST: [Check<Reads>; 1] = [Check::new(
    "4C.scan",
    "Moves the record cursor past all versions of `key`, without reading them.",
    |reads| Some(reads.0 < VERSIONS / 2),
)];

/// Returns a scan of a key with many versions, which are all old or all too new for the reader.
fn long_history(choices: &mut Choices) -> Case<ScanRequest> {
    let (mut key, first) = (Key::default(), choices.of(&[100, 2_000]));
    let newest = choices.of(&[Intent::Put, Intent::Delete, Intent::Lock]);
    for number in 1..=VERSIONS {
        let (start, intent) =
            (first + 2 * number, if number < VERSIONS { Intent::Put } else { newest });
        key.add_commit((start, start + 1), Some(intent));
    }
    if let Some(intent) = choices.of(&[None, Some(Intent::Put), Some(Intent::Lock)]) {
        key.add_lock(500, intent);
    }
    Case::new(key, ScanRequest { reverse: choices.flag(), ..scan(b"", 10, 1_000) })
}

// graded: 4C after 4C.scan, chapter-4c.md#scans, since 0.1.18
/// Every scan keeps the contracts of the scanner, in every small case.
///
/// The test goes through three keys in both directions. Each may have a lock, records, both or
/// neither. In the last cases, a key has many versions, and the scan must not read them all.
///
/// Hint: follow both cursors through the rows of the failing case. Where are they after each key?
/// The reads of `seek_write` and `seek_change` from stage 4A count, too.
fn every_small_scan_keeps_the_contracts(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let (mut contract, mut cost) = (Contract::new(&CHECKS, expected), Checks::new(&COST));
    let groups = [Group::Triples(two_keys), Group::Triples(three_keys)];
    let short = try_all(&groups, &mut |case| contract.check(&mut store, case))?;
    let long = try_all(&[Group::Pairs(long_history)], &mut |case| {
        let rows = case.before.rows();
        contract.check(&mut store, case)?;
        store.show_before(rows);
        let reads = Reads(store.count_reads()?);
        let result = || {
            let most = VERSIONS / 2 - 1;
            format!("{} reads of the storage for {VERSIONS} versions, not at most {most}", reads.0)
        };
        cost.judge(&reads, result)
    })?;
    contract.finish(short + long)?;
    cost.finish(long)
}
