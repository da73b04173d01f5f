//! Engine keys. The tests compare every byte, because the files on disk have TiKV's format.

use sim::failure::{Failure, Outcome, show};

use crate::harness::protocol::Txn;
use crate::harness::rows::{self, text};
use crate::harness::world::{Store, World, wrong};

holes::graded_tests!(Txn);

// graded: 4A after 4A.key, chapter-4a.md#engine-keys
/// The encoding of a key is TiKV's, byte for byte.
///
/// After the letter `x` come groups of eight bytes. Each full group is followed by the marker `ff`.
/// The last group holds zero to seven bytes, padded with zeros, and is followed by `f7` plus the
/// number of real bytes.
///
/// Hint: `lock_key` does all this. A version adds eight bytes for its timestamp.
fn the_key_encoding_matches_tikv_byte_for_byte(run: &mut World) -> Outcome {
    let full = [b'x', 1, 2, 3, 4, 5, 6, 7, 8, 255, 0, 0, 0, 0, 0, 0, 0, 0, 247];
    let nine = [b'x', 1, 2, 3, 4, 5, 6, 7, 8, 255, 9, 0, 0, 0, 0, 0, 0, 0, 248];
    let cases: [(&[u8], &[u8]); 6] = [
        (b"", &[b'x', 0, 0, 0, 0, 0, 0, 0, 0, 247]),
        (b"abc", &[b'x', 97, 98, 99, 0, 0, 0, 0, 0, 250]),
        (&[1, 2, 3, 4, 5, 6, 7], &[b'x', 1, 2, 3, 4, 5, 6, 7, 0, 254]),
        (&[1, 2, 3, 4, 5, 6, 7, 8], &full),
        (&[1, 2, 3, 4, 5, 6, 7, 8, 9], &nine),
        (&[0, 255, 0], &[b'x', 0, 255, 0, 0, 0, 0, 0, 0, 250]),
    ];
    expect_encodings(run, &cases)
}

// graded: 4A after 4A.key, since 0.1.17, chapter-4a.md#engine-keys
/// Each full group of a long key is followed by its own marker.
///
/// Hint: the rule for the first eight bytes also holds for the next eight.
fn every_group_of_a_long_key_has_its_marker(run: &mut World) -> Outcome {
    let cases: [(&[u8], &[u8]); 2] = [
        (b"aaaaaaaabbbbbbbb", b"xaaaaaaaa\xffbbbbbbbb\xff\0\0\0\0\0\0\0\0\xf7"),
        (b"aaaaaaaabbbbbbbbccccccccd", b"xaaaaaaaa\xffbbbbbbbb\xffcccccccc\xffd\0\0\0\0\0\0\0\xf8"),
    ];
    expect_encodings(run, &cases)
}

/// Checks the engine keys of a lock and of a version. Each case has a key and that of its lock.
fn expect_encodings(run: &mut World, cases: &[(&[u8], &[u8])]) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for &(key, right) in cases {
        let seen = store.keys(key, 7)?;
        if seen.lock != right {
            let what = format!("the engine key of the lock of {} is wrong", show(key));
            return Err(wrong(what, show(right), show(&seen.lock)));
        }
        let right = [right, &[255, 255, 255, 255, 255, 255, 255, 248]].concat();
        if seen.version != right {
            let what = format!("the engine key of version 7 of {} is wrong", show(key));
            return Err(wrong(what, show(&right), show(&seen.version)));
        }
    }
    Ok(())
}

fn draw(store: &mut Store) -> (Vec<u8>, u64) {
    let len = store.rng().below(10);
    let key = (0..len).map(|_| *store.rng().pick(&[0, 1, b'a', 254, 255])).collect();
    let ts = *store.rng().pick(&[0, 1, 2, 1 << 18, u64::MAX - 1, u64::MAX]);
    (key, ts)
}

// graded: 4A after 4A.key, seeds 4, chapter-4a.md#engine-keys
/// Engine keys sort by key, and the *newest* version of a key comes first.
///
/// So one step forward from (key, timestamp) leads to the newest version that a reader at that
/// timestamp may see.
///
/// Hint: bytes compare from the left. Invert the timestamp (`!ts`) and write its highest byte
/// first.
fn versions_sort_by_key_and_then_the_newest_first(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for _ in 0..150 {
        let (a, b) = (draw(&mut store), draw(&mut store));
        let (key_a, key_b) = (store.keys(&a.0, a.1)?.version, store.keys(&b.0, b.1)?.version);
        let right = (&a.0, !a.1).cmp(&(&b.0, !b.1));
        if key_a.cmp(&key_b) != right {
            return Err(Failure::broke(
                "two engine keys are in the wrong order",
                format!(
                    "{}@{} must be {right:?} compared with {}@{}",
                    text(&a.0),
                    a.1,
                    text(&b.0),
                    b.1
                ),
                format!("their engine keys are {} and {}", show(&key_a), show(&key_b)),
            ));
        }
    }
    Ok(())
}

// graded: 4A after 4A.key, chapter-4a.md#engine-keys
/// No version of another key lies between two versions of a key.
///
/// This also holds if one key is a prefix of the other. Otherwise a reader that walks over the
/// versions of `a` would take a version of `a\xff` for one of `a`.
///
/// Hint: start from `lock_key`, not from the plain key.
fn no_key_gets_between_the_versions_of_another(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    let keys: [&[u8]; 6] = [b"a", b"a\x00", b"a\xff", b"a\xff\xff\xff\xff\xff\xff\xff", b"", b"ab"];
    for one in keys {
        let low = store.keys(one, u64::MAX)?.version;
        let high = store.keys(one, 0)?.version;
        for other in keys.into_iter().filter(|other| *other != one) {
            for ts in [0, 1, 1 << 40, u64::MAX] {
                let stranger = store.keys(other, ts)?.version;
                if low <= stranger && stranger <= high {
                    return Err(Failure::broke(
                        format!("a version of {} lies among those of {}", text(other), text(one)),
                        format!("those of {} are {} to {}", text(one), show(&low), show(&high)),
                        format!("{}@{ts} is {}", text(other), show(&stranger)),
                    ));
                }
            }
        }
    }
    Ok(())
}

// graded: 4A after 4A.key, seeds 2, chapter-4a.md#engine-keys
/// Decoding an engine key returns the original key and timestamp.
///
/// A scan needs this, because it must return the keys as the client wrote them.
fn an_engine_key_decodes_to_its_key_and_timestamp(run: &mut World) -> Outcome {
    let mut store = Store::in_memory(run)?;
    for _ in 0..60 {
        let (key, ts) = draw(&mut store);
        let seen = store.keys(&key, ts)?;
        if seen.version != rows::version_key(&key, ts) {
            let what = format!("the engine key of {}@{ts} is wrong", text(&key));
            return Err(wrong(what, show(&rows::version_key(&key, ts)), show(&seen.version)));
        }
        if seen.decoded != Ok((key.clone(), ts)) {
            let what = format!("the engine key of {}@{ts} decodes to something else", text(&key));
            let version = |(key, ts): (Vec<u8>, u64)| format!("{}@{ts}", text(&key));
            return Err(wrong(what, version((key, ts)), seen.decoded.map_or_else(|e| e, version)));
        }
    }
    Ok(())
}
