//! Tests of reads that meet no locks.

use std::collections::BTreeMap;

use proto::kvrpcpb::{BatchGetResponse, KeyError, KvPair};
use sim::failure::Outcome as Verdict;

use crate::harness::unit::client::{ClientUnderTest, SETTINGS, StoreRequest, World, wrong};
use crate::harness::unit::protocol::{Coordinator, Outcome, What};
use crate::harness::world::Brief;

holes::graded_tests!(Coordinator);

/// A response with these pairs.
pub fn pairs(pairs: &[(&[u8], &[u8])]) -> BatchGetResponse {
    let pair = |(key, value): &(&[u8], &[u8])| KvPair {
        key: key.to_vec().into(),
        value: value.to_vec().into(),
        ..Default::default()
    };
    BatchGetResponse { pairs: pairs.iter().map(pair).collect(), ..Default::default() }
}

/// The result of a read.
pub fn read(pairs: &[(&[u8], Option<&[u8]>)]) -> Outcome {
    let pair = |(key, value): &(&[u8], Option<&[u8]>)| (key.to_vec(), value.map(<[u8]>::to_vec));
    Outcome::Read(pairs.iter().map(pair).collect::<BTreeMap<_, _>>())
}

// graded: 4D after 4D.read, chapter-4d.md#reads
/// A read returns the values of all its keys, in whatever order the regions answer.
///
/// The read ends when all parts have arrived. A key that no response contains is absent. A key with
/// an empty value is not absent.
fn a_read_is_put_together_from_its_parts(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.get(&[b"a", b"b", b"n", b"o"])?;
    let sent = client.sent();
    let [left, right] = &sent[..] else {
        return Err(wrong(
            "a read in two regions",
            "two requests",
            crate::harness::unit::client::show(&sent),
        ));
    };
    client.answer(right, &pairs(&[(b"o", b"4")]))?;
    client.expect_open("one of two parts has arrived")?;
    client.answer(left, &pairs(&[(b"a", b""), (b"b", b"2")]))?;
    let all: [(&[u8], Option<&[u8]>); 4] =
        [(b"a", Some(b"")), (b"b", Some(b"2")), (b"n", None), (b"o", Some(b"4"))];
    client.expect("both parts have arrived", &read(&all))
}

// graded: 4D after 4D.read, chapter-4d.md#reads
/// Every read of a transaction uses its start timestamp, however late it is.
fn a_read_uses_the_start_timestamp(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let start = client.begin()?;
    for key in [b"a", b"z"] {
        client.pass(1_000)?;
        client.get(&[key])?;
        let sent = client.one("a key is read")?;
        match &sent.asked {
            StoreRequest::BatchGet(get) if get.version == start => {}
            _ => return Err(wrong("a read's timestamp", start, sent.brief())),
        }
        client.answer(&sent, &pairs(&[]))?;
        client.expect("the key is absent", &read(&[(key, None)]))?;
    }
    Ok(())
}

// graded: 4D after 4D.read, chapter-4d.md#reads
/// A read fails if a store refuses it.
///
/// A store refuses to read below the GC safe point, because versions may be missing there. It would
/// be wrong to report the keys as absent.
fn a_refused_read_fails(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.get(&[b"a", b"z"])?;
    let error = KeyError { abort: "below the GC safe point".into(), ..Default::default() };
    let refused = BatchGetResponse { error: Some(error), ..Default::default() };
    for sent in client.sent() {
        client.answer(&sent, &refused)?;
    }
    match client.done() {
        Some(Outcome::Failed(_)) => Ok(()),
        other => Err(wrong("the stores refuse to read", "Failed", other.brief())),
    }
}

// graded: 4D after 4D.read, chapter-4d.md#reads
/// A transaction reads its own writes and deletions before they are committed.
fn own_writes_are_seen(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.put(&[b"a"])?;
    client.say(What::Delete(b"b".to_vec()))?;
    client.get(&[b"a", b"b", b"c"])?;
    for sent in client.sent() {
        let all: Vec<(&[u8], &[u8])> = vec![(b"a", b"old"), (b"b", b"old"), (b"c", b"old")];
        let asked = sent.keys();
        let there: Vec<_> =
            all.into_iter().filter(|(key, _)| asked.iter().any(|k| k == key)).collect();
        client.answer(&sent, &pairs(&there))?;
    }
    let all: [(&[u8], Option<&[u8]>); 3] =
        [(b"a", Some(b"new a")), (b"b", None), (b"c", Some(b"old"))];
    client.expect("the transaction has written a and deleted b", &read(&all))
}
