//! Tests of proposing writes.

use sim::failure::Outcome;

use crate::harness::unit::bench::{Bench, Tester, all_wait, must, same};
use crate::harness::unit::messages::{header, kind, propose};
use crate::harness::unit::protocol::{Header, Input, Parts};

holes::graded_tests!(Parts);

// Zero ticks change nothing, and return the state of the peer.
fn last(bench: &mut Bench<'_, '_>) -> Outcome<u64> {
    Ok(bench.round(Input::Tick(0, 0))?.last)
}

// graded: 2B after 2B.propose, chapter-2b.md#proposals
/// Each accepted write becomes one entry at the end of the leader's log.
///
/// Hint: `node.propose` appends at `status().last_index`.
fn a_write_is_appended_to_the_leaders_log(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::elected(run, 3)?;
    let before = last(&mut bench)?;
    for number in 1..=3u32 {
        let taken = bench.taken(propose(number, header(), "k", "v"))?;
        must(
            taken.is_ok(),
            "a leader refused a write",
            "nothing is wrong with it",
            format!("{taken:?}"),
        )?;
        let wanted = before + u64::from(number);
        same(
            "a write did not become one entry",
            "the last index is now",
            &wanted,
            &last(&mut bench)?,
        )?;
    }
    Ok(())
}

// graded: 2B after 2B.propose, chapter-2b.md#proposals
/// A write is not answered when the leader has only appended it.
///
/// Another leader may still replace the entry. The client must wait until it is applied.
///
/// Hint: keep the callback under (index, term); `on_applied` completes it.
fn a_write_is_not_answered_when_it_is_only_appended(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::elected(run, 3)?;
    bench.taken(propose(1, header(), "k", "v"))?.ok();
    let told = bench.round(Input::Tick(1, 0))?.told;
    all_wait(
        &told,
        "a client was answered before its write was committed",
        "it was only appended to the leader's log",
    )
}

// graded: 2B after 2B.propose, chapter-2b.md#proposals
/// A refused write appends no entry, and its error is definite.
///
/// The client can then be sure that nothing has happened.
///
/// Hint: return the refusal of `check` unchanged, and make all checks before `node.propose`.
fn a_refused_write_appends_nothing(run: &mut Tester<'_>) -> Outcome {
    let cases = [
        (Header { region: 9, ..header() }, "RegionNotFound"),
        (Header { term: 4, ..header() }, "StaleCommand"),
        (Header { epoch: Some((0, 0)), ..header() }, "EpochNotMatch"),
    ];
    let mut bench = Bench::elected(run, 3)?;
    let before = last(&mut bench)?;
    for (number, (header, wanted)) in (1..).zip(cases) {
        let fact = format!("peer 1 leads region 1 (epoch 1:1) in term 6; the header is {header}");
        let refused = bench.taken(propose(number, header, "k", "v"))?.err();
        let told = refused.as_ref().map_or("taken", kind);
        same("an invalid write got the wrong answer", fact, &wanted, &told)?;
        must(
            refused.is_some_and(|refused| refused.definite),
            "a refusal is not definite",
            "nothing was appended",
            wanted,
        )?;
        same("a refused write was appended", "the last index stays", &before, &last(&mut bench)?)?;
    }
    let mut follower = Bench::peer(run, 3)?;
    let refused = follower.taken(propose(1, header(), "k", "v"))?.err();
    same(
        "a follower accepted a write",
        "it must answer",
        &"NotLeader",
        &refused.as_ref().map_or("taken", kind),
    )
}

// graded: 2B after 2B.propose, chapter-2b.md#proposals
/// A write to a key outside its region is refused with `KeyNotInRegion`.
///
/// Here, the header names the empty tail, which has no keys.
///
/// Hint: call `cmd::fit` with the region that `check` returned.
fn a_key_of_another_region_is_refused(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::elected(run, 3)?;
    let before = last(&mut bench)?;
    let refused = bench.taken(propose(1, Header { region: 2, ..header() }, "k", "v"))?.err();
    same(
        "a write to a key outside its region was accepted",
        "the tail has no key k; the answer must be",
        &"KeyNotInRegion",
        &refused.as_ref().map_or("taken", kind),
    )?;
    same("a refused write was appended", "the last index stays", &before, &last(&mut bench)?)
}

// graded: 2B after 2B.propose, chapter-2b.md#proposals
/// A write that is too large for one entry is refused.
///
/// It would delay all later entries, on every replica. The client must split it.
///
/// Hint: `cmd::encode` knows the limit.
fn a_write_that_is_too_large_is_refused(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::elected(run, 3)?;
    let before = last(&mut bench)?;
    let puts = vec![(b"k".to_vec(), vec![7u8; 9 << 20].into())];
    let huge = Input::Propose { number: 1, header: header(), puts, deadline: u64::MAX };
    let refused = bench.taken(huge)?.err();
    same(
        "a write of 9 MiB got the wrong answer",
        "it must be",
        &"Invalid",
        &refused.as_ref().map_or("taken", kind),
    )?;
    same("a refused write was appended", "the last index stays", &before, &last(&mut bench)?)
}

// graded: 2B after 2B.propose, chapter-2b.md#proposals
/// A write is refused with `Later` while the uncommitted entries exceed their limit.
///
/// If followers do not respond, uncommitted entries accumulate in the leader's memory. A write
/// beyond the limit is held and tried again a moment later. Its client gets no error.
///
/// Hint: return `Later` if the node refuses a proposal.
fn a_write_is_refused_while_too_much_is_uncommitted(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::region(run, 3)?;
    bench.open()?;
    bench.done(Input::StartPeer { me: 1, max_uncommitted: 1_000 })?;
    bench.done(Input::Campaign)?;
    bench.done(crate::harness::unit::messages::vote(2, 6))?;
    let value = "v".repeat(700);
    let first = bench.taken(propose(1, header(), "a", &value))?;
    must(
        first.is_ok(),
        "an idle leader refused a write",
        "no other write waits",
        format!("{first:?}"),
    )?;
    let before = last(&mut bench)?;
    let second = bench.taken(propose(2, header(), "b", &value))?.err();
    same(
        "a write over the limit got the wrong answer",
        "700 bytes are uncommitted, and the limit is 1000; it must be",
        &"Later",
        &second.as_ref().map_or("taken", kind),
    )?;
    same("a refused write was appended", "the last index stays", &before, &last(&mut bench)?)
}
