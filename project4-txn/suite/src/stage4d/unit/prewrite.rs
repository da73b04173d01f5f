//! Tests of phase one: prewrites.

use proto::kvrpcpb::{
    CheckTxnStatusResponse, Mutation, Op, PrewriteRequest, PrewriteResponse, ResolveLockResponse,
};
use sim::failure::Outcome as Verdict;

use crate::harness::rows::text;
use crate::harness::unit::client::{
    ClientUnderTest, SETTINGS, Sent, StoreRequest, World, locked, show, wrong,
};
use crate::harness::unit::protocol::{Coordinator, Outcome, Settings, What};

holes::graded_tests!(Coordinator);

fn prewrites(sent: &[Sent]) -> Vec<&PrewriteRequest> {
    sent.iter()
        .filter_map(|sent| match &sent.asked {
            StoreRequest::Prewrite(prewrite) => Some(prewrite),
            _ => None,
        })
        .collect()
}

// graded: 4D after 4D.prewrite, chapter-4d.md#phase-one
/// The client sends no write to a store before the commit.
fn nothing_is_sent_before_the_commit(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.put(&[b"a", b"n"])?;
    client.say(What::Delete(b"z".to_vec()))?;
    client.silent("the transaction has writes, but commit was not called")?;
    client.say(What::Commit)?;
    let sent = client.sent();
    if prewrites(&sent).len() == 3 {
        return Ok(());
    }
    Err(wrong("a commit of writes in three regions", "three prewrites", show(&sent)))
}

// graded: 4D after 4D.prewrite, chapter-4d.md#phase-one
/// The prewrites contain the last write of each key, and all name the same primary key.
///
/// The client sends them to all regions at once. The primary must be one of the written keys. A
/// client that meets one of the locks checks the status of the transaction there.
fn all_keys_are_locked_and_name_one_primary(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let start = client.begin()?;
    client.say(What::Put(b"n".to_vec(), b"first".to_vec()))?;
    client.put(&[b"n", b"a", b"z", b"b"])?;
    client.say(What::Delete(b"b".to_vec()))?;
    client.say(What::Commit)?;
    let sent = client.sent();
    let all = prewrites(&sent);
    let mut writes: Vec<(Vec<u8>, bool, Vec<u8>)> = all
        .iter()
        .flat_map(|prewrite| &prewrite.mutations)
        .map(|m| (m.key.to_vec(), m.op() == Op::Del, m.value.to_vec()))
        .collect();
    writes.sort();
    let put = |key: &[u8]| (key.to_vec(), false, [b"new ", key].concat());
    let right = [put(b"a"), (b"b".to_vec(), true, Vec::new()), put(b"n"), put(b"z")];
    if writes != right || all.len() != 3 {
        let mutations = all.iter().flat_map(|prewrite| &prewrite.mutations);
        let seen: Vec<String> = mutations
            .map(|m| format!("{:?} {}={}", m.op(), text(&m.key), text(&m.value)))
            .collect();
        return Err(wrong(
            "prewrites in three regions",
            "one prewrite each; in all: put a, delete b, put n, put z",
            format!("{}: {}", show(&sent), seen.join(", ")),
        ));
    }
    let primary = all[0].primary_lock.to_vec();
    let one = all.iter().all(|prewrite| prewrite.primary_lock[..] == primary[..]);
    if !one || !right.iter().any(|(key, ..)| *key == primary) {
        let names: Vec<String> = all.iter().map(|prewrite| text(&prewrite.primary_lock)).collect();
        return Err(wrong(
            "all locks name one primary",
            "the same one of the four keys",
            names.join(", "),
        ));
    }
    match all.iter().find(|prewrite| prewrite.start_version != start) {
        None => Ok(()),
        Some(other) => Err(wrong("the start_version of a prewrite", start, other.start_version)),
    }
}

// graded: 4D after 4D.prewrite, chapter-4d.md#phase-one
/// The time to live of a lock includes the age of its transaction.
///
/// Other clients count the time to live *from the start timestamp*. So a transaction that prewrites
/// after five seconds must add these five seconds. Otherwise, its locks may have expired before
/// they are written.
fn the_ttl_of_a_lock_counts_from_the_transaction_start(run: &mut World) -> Verdict {
    for age in [0, 5_000] {
        let mut client = ClientUnderTest::new(run, SETTINGS)?;
        client.begin()?;
        client.pass(age)?;
        client.put(&[b"a"])?;
        client.say(What::Commit)?;
        let sent = client.sent();
        let ttl = prewrites(&sent).first().map_or(0, |prewrite| prewrite.lock_ttl);
        let (low, high) = (SETTINGS.lock_ttl + age, 2 * SETTINGS.lock_ttl + age);
        if !(low..=high).contains(&ttl) {
            return Err(wrong(
                format!("the transaction is {age} ms old when it prewrites"),
                format!("a lock_ttl of {low} ms"),
                format!("{ttl} ms"),
            ));
        }
    }
    Ok(())
}

// graded: 4D after 4D.prewrite, chapter-4d.md#phase-one
/// If a lock blocks a prewrite, the client resolves it and sends the prewrite again.
///
/// The owner has committed and died. The client resolves its lock in the same way as a reader does.
/// A lock is no reason to abort the transaction.
fn a_lock_in_the_way_of_a_prewrite_is_cleared(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (_, sent) = client.committing(&[b"a", b"b"])?;
    let [first] = &sent[..] else {
        return Err(wrong("two keys of one region", "one prewrite", show(&sent)));
    };
    let errors = vec![locked(b"b", b"z", 77)];
    client.answer(first, &PrewriteResponse { errors, ..Default::default() })?;
    let question = client.one("a lock is in the way")?;
    if !matches!(question.asked, StoreRequest::CheckTxnStatus(_)) {
        return Err(wrong("a lock blocks the prewrite", "KvCheckTxnStatus [z]", question.show()));
    }
    let response = CheckTxnStatusResponse { commit_version: 99, ..Default::default() };
    client.answer(&question, &response)?;
    let order = client.one("its owner has committed")?;
    client.answer(&order, &ResolveLockResponse::default())?;
    let again = client.one("the lock is gone")?;
    if prewrites(std::slice::from_ref(&again)).is_empty() || again.keys() != first.keys() {
        return Err(wrong("the lock is gone", first.show(), again.show()));
    }
    client.expect_open("the prewrite is on its way")
}

// graded: 4D after 4D.prewrite, chapter-4d.md#phase-one
/// The client asks for the commit timestamp only after *all* keys are locked.
///
/// An earlier timestamp could be below the start timestamp of a reader. This reader may have found
/// a key without a lock and read the old value, although its snapshot contains the new one.
fn the_commit_timestamp_comes_after_all_locks(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (_, sent) = client.committing(&[b"a", b"n", b"z"])?;
    client.keeps_timestamps = true;
    for (done, part) in sent.iter().enumerate() {
        if !client.kept.is_empty() {
            return Err(wrong(
                format!("the keys of {done} of 3 regions are locked"),
                "no request for a commit timestamp",
                "the oracle was asked",
            ));
        }
        client.answer(part, &PrewriteResponse::default())?;
    }
    if client.kept.is_empty() {
        return Err(wrong("all keys are locked", "a request for a timestamp", "none"));
    }
    client.silent("the commit timestamp is on its way")
}

pub(super) const ONE_PC: Settings = Settings { one_pc: true, ..SETTINGS };

// graded: 4D after 4D.prewrite, chapter-4d.md#one-phase
/// The client asks for a one-phase commit only if all keys of the transaction are in one request.
///
/// With `try_one_pc`, the store writes commit records instead of locks. So the request must never
/// contain only a part of the transaction. The client does this only if its settings allow it.
fn one_phase_commit_needs_all_keys_in_one_request(run: &mut World) -> Verdict {
    let cases: [(Settings, &[&[u8]], bool); 3] = [
        (ONE_PC, &[b"a", b"b"], true),
        (ONE_PC, &[b"a", b"b", b"n"], false),
        (SETTINGS, &[b"a", b"b"], false),
    ];
    for (settings, keys, expected) in cases {
        let mut client = ClientUnderTest::new(run, settings)?;
        let (_, sent) = client.committing(keys)?;
        let tried: Vec<bool> =
            prewrites(&sent).iter().map(|prewrite| prewrite.try_one_pc).collect();
        if tried.is_empty() || tried.iter().any(|tried| *tried != expected) {
            return Err(wrong(
                format!("{} with one_pc = {}", show(&sent), settings.one_pc),
                format!("try_one_pc is {expected}"),
                format!("{tried:?}"),
            ));
        }
    }
    Ok(())
}

// graded: 4D after 4D.prewrite, chapter-4d.md#one-phase
/// A one-phase commit ends the transaction: the client sends no commit request.
///
/// The response contains the commit timestamp. The store has already committed all keys.
fn a_one_phase_commit_ends_with_its_prewrite(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, ONE_PC)?;
    let (_, sent) = client.committing(&[b"a", b"b"])?;
    let [whole] = &sent[..] else {
        return Err(wrong("two keys of one region", "one prewrite", show(&sent)));
    };
    client.answer(whole, &PrewriteResponse { one_pc_commit_ts: 4_242, ..Default::default() })?;
    client.expect("the store has committed at 4242", &Outcome::Committed(4_242))?;
    client.silent("there is nothing to commit")
}

// graded: 4D after 4D.prewrite, since 0.1.4, chapter-4d.md#phase-one
/// An empty value is prewritten as a `Put`, not as a deletion.
fn an_empty_value_is_not_a_deletion(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    client.begin()?;
    client.say(What::Put(b"a".to_vec(), Vec::new()))?;
    client.say(What::Commit)?;
    let sent = client.sent();
    let ops: Vec<Op> =
        prewrites(&sent).iter().flat_map(|p| &p.mutations).map(Mutation::op).collect();
    if ops == [Op::Put] {
        return Ok(());
    }
    Err(wrong("a is set to the empty value", "[Put]", format!("{ops:?}")))
}

// graded: 4D after 4D.prewrite, since 0.1.4, chapter-4d.md#phase-one
/// The time to live of a lock is the configured one, plus the age by the client's own clock.
///
/// Timestamps come from the oracle's clock, which may differ by any amount.
fn the_ttl_depends_on_the_settings_and_the_clock_of_the_client(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, Settings { lock_ttl: 7_000, ..SETTINGS })?;
    client.oracle_ahead = 3_600_000;
    client.pass(60_000)?;
    client.begin()?;
    client.pass(500)?;
    client.put(&[b"a"])?;
    client.say(What::Commit)?;
    let ttl = prewrites(&client.sent()).first().map_or(0, |prewrite| prewrite.lock_ttl);
    if (7_500..=14_500).contains(&ttl) {
        return Ok(());
    }
    let what = "the setting is 7000 ms, the age is 500 ms, and the oracle is an hour ahead";
    Err(wrong(what, "a lock_ttl of 7500 ms", format!("{ttl} ms")))
}

// graded: 4D after 4D.prewrite, since 0.1.4, chapter-4d.md#phase-one
/// The keys of a prewrite that meets a lock do not count as locked.
///
/// Hint: when does `prewritten` remove keys from `left`?
fn phase_two_waits_for_a_blocked_prewrite(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, SETTINGS)?;
    let (_, sent) = client.committing(&[b"a", b"n"])?;
    let [blocked, free] = &sent[..] else {
        return Err(wrong("a commit in two regions", "two prewrites", show(&sent)));
    };
    let errors = vec![locked(b"a", b"z", 77)];
    client.answer(blocked, &PrewriteResponse { errors, ..Default::default() })?;
    client.keeps_timestamps = true;
    client.answer(free, &PrewriteResponse::default())?;
    if client.kept.is_empty() {
        return Ok(());
    }
    let what = "n is prewritten, but another transaction still holds a";
    Err(wrong(what, "no request for a commit timestamp", "the oracle was asked"))
}

// graded: 4D after 4D.prewrite, since 0.1.4, chapter-4d.md#one-phase
/// Without a `one_pc_commit_ts` in the response, a one-phase commit continues with phase two.
///
/// `try_one_pc` is only a request. The store may write ordinary locks instead.
fn a_store_may_decline_a_one_phase_commit(run: &mut World) -> Verdict {
    let mut client = ClientUnderTest::new(run, ONE_PC)?;
    let (_, sent) = client.committing(&[b"a", b"b"])?;
    client.keeps_timestamps = true;
    for part in &sent {
        client.answer(part, &PrewriteResponse::default())?;
    }
    let what = "the prewrite has succeeded, but its one_pc_commit_ts is 0";
    client.expect_open(what)?;
    if client.kept.is_empty() {
        return Err(wrong(what, "a request for a commit timestamp", "none"));
    }
    Ok(())
}
