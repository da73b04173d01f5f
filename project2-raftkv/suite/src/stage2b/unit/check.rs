//! Tests of the checks before a request is served, and of their errors.

use sim::failure::Outcome;

use crate::harness::unit::bench::{Bench, Tester, must, same};
use crate::harness::unit::messages::{header, heartbeat, kind, read, region_error};
use crate::harness::unit::protocol::{Header, Input, Parts};

holes::graded_tests!(Parts);

fn verdict(bench: &mut Bench<'_, '_>, header: Header) -> Outcome<&'static str> {
    Ok(bench.taken(read(1, header))?.map_or_else(|refused| kind(&refused), |()| "taken"))
}

fn table(bench: &mut Bench<'_, '_>, cases: &[(Header, &'static str)]) -> Outcome {
    for (header, wanted) in cases {
        let told = verdict(bench, header.clone())?;
        same(
            "a request got the wrong answer",
            format!("peer 1 of region 1 (store 1, epoch 1:1) gets the header {header}"),
            wanted,
            &told,
        )?;
    }
    Ok(())
}

// graded: 2B after 2B.check, since 0.1.16, chapter-2b.md#who-is-served
/// A leader serves a request whose header is right. The peer, the epoch and the term are optional.
///
/// Here, peer 1 leads term 6.
///
/// Hint: the error names the check that was too strict.
fn a_leader_serves_a_matching_request(run: &mut Tester<'_>) -> Outcome {
    let full = Header { term: 6, ..header() };
    let cases = [
        full.clone(),
        Header { term: 0, ..full.clone() },
        Header { peer: None, ..full.clone() },
        Header { epoch: None, ..full },
    ];
    table(&mut Bench::elected(run, 3)?, &cases.map(|header| (header, "taken")))
}

// graded: 2B after 2B.check, chapter-2b.md#who-is-served
/// Only a leader serves requests; followers and candidates answer `NotLeader`.
///
/// The error is definite, so the client tries another store.
///
/// Hint: `status().is_leader()`.
fn a_non_leader_answers_not_leader(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    same("a follower served", "it must answer", &"NotLeader", &verdict(&mut bench, header())?)?;
    bench.done(Input::Campaign)?;
    same("a candidate served", "it must answer", &"NotLeader", &verdict(&mut bench, header())?)?;
    let mut leader = Bench::elected(run, 3)?;
    same("a leader refused a request", "it must be", &"taken", &verdict(&mut leader, header())?)
}

// graded: 2B after 2B.check, chapter-2b.md#who-is-served
/// `NotLeader` names a leader only if the peer has recently received a message from that leader.
///
/// Clients go to the named store without a pause, so a wrong name costs them time. A candidate
/// names no leader.
///
/// Hint: `certain_leader`.
fn a_leader_hint_needs_recent_contact_with_the_leader(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    let hint = |bench: &mut Bench<'_, '_>| -> Outcome<Option<u64>> {
        let refused = bench.taken(read(1, header()))?.err();
        let error = refused.as_ref().map(region_error).unwrap_or_default();
        Ok(error.not_leader.and_then(|not| not.leader).map(|peer| peer.store_id))
    };
    same("NotLeader has a false hint", "no peer leads; the hint is", &None, &hint(&mut bench)?)?;
    bench.done(heartbeat(2, 6, 5))?;
    same(
        "NotLeader does not name the known leader",
        "peer 2 has sent a heartbeat as leader; the hint is",
        &Some(2),
        &hint(&mut bench)?,
    )
}

// graded: 2B after 2B.check, chapter-2b.md#who-is-served
/// A request for a region that is not on this store gets `RegionNotFound`.
///
/// The empty tail after the first region is a region, too. The same peer serves it.
///
/// Hint: `region::TAIL_REGION`, `region::tail_of`.
fn a_region_that_is_not_here_is_not_found(run: &mut Tester<'_>) -> Outcome {
    let at = |region| Header { region, peer: None, epoch: None, term: 0 };
    let mut bench = Bench::elected(run, 1)?;
    table(
        &mut bench,
        &[(at(1), "taken"), (at(2), "taken"), (at(3), "RegionNotFound"), (at(0), "RegionNotFound")],
    )
}

// graded: 2B after 2B.check, chapter-2b.md#who-is-served
/// A request for another peer on this store gets `MismatchPeerId`.
///
/// Its client has an old region map.
///
/// Hint: refuse only if the named peer is on this store and has another id.
fn a_request_for_another_peer_is_refused(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::elected(run, 1)?;
    let to = |peer| Header { peer, ..header() };
    table(
        &mut bench,
        &[(to(Some((1, 1))), "taken"), (to(None), "taken"), (to(Some((7, 1))), "MismatchPeerId")],
    )
}

// graded: 2B after 2B.check, chapter-2b.md#who-is-served
/// A request that names a term other than the current one gets `StaleCommand`.
///
/// A handler that reads before it writes names the term of its read. If the leader has changed
/// since, another client may have written. `StaleCommand` is definite.
///
/// Hint: 0 means any term.
fn a_request_for_another_term_is_refused(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::elected(run, 1)?;
    let of = |term| Header { term, ..header() };
    table(
        &mut bench,
        &[(of(0), "taken"), (of(6), "taken"), (of(5), "StaleCommand"), (of(7), "StaleCommand")],
    )
}

// graded: 2B after 2B.check, chapter-2b.md#who-is-served
/// A request with another epoch gets `EpochNotMatch`, with the current region.
///
/// The client then need not ask PD.
///
/// Hint: `region::check_epoch`.
fn an_old_epoch_is_answered_with_the_region(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::elected(run, 1)?;
    let of = |epoch| Header { epoch, ..header() };
    table(
        &mut bench,
        &[(of(Some((1, 1))), "taken"), (of(None), "taken"), (of(Some((1, 0))), "EpochNotMatch")],
    )?;
    let refused = bench.taken(read(2, of(Some((0, 0)))))?.err();
    let error = refused.as_ref().map(region_error).unwrap_or_default();
    let regions = error.epoch_not_match.map(|e| e.current_regions).unwrap_or_default();
    must(
        regions.iter().any(|region| region.id == 1),
        "EpochNotMatch does not have the current region",
        "clients retry without a pause after an empty list: it must name region 1",
        format!("it names {} regions", regions.len()),
    )
}

// graded: 2B after 2B.check, since 0.1.17, chapter-2b.md#who-is-served
/// A request with a newer version gets `EpochNotMatch`, too.
///
/// Its client knows of a split that this peer has not applied, so the two mean different ranges.
///
/// Hint: `region::check_epoch`.
fn a_newer_version_is_refused(run: &mut Tester<'_>) -> Outcome {
    let newer = Header { epoch: Some((1, 2)), ..header() };
    table(&mut Bench::elected(run, 1)?, &[(newer, "EpochNotMatch")])
}

// graded: 2B after 2B.check, chapter-2b.md#who-is-served
/// A request with several mistakes gets the error of the first check that fails.
///
/// The order of the checks is: region, peer, leader, term, epoch. So the client learns first where
/// the region is, then which peer leads it, and then its current range.
///
/// Hint: the doc comment of the function has the order.
fn the_first_failed_check_decides_the_error(run: &mut Tester<'_>) -> Outcome {
    let all_wrong = Header { region: 9, peer: Some((7, 1)), epoch: Some((0, 0)), term: 3 };
    let wrong_peer = Header { region: 1, ..all_wrong.clone() };
    let wrong_term = Header { peer: Some((1, 1)), ..wrong_peer.clone() };
    let wrong_epoch = Header { term: 0, ..wrong_term.clone() };
    let mut bench = Bench::peer(run, 3)?;
    table(
        &mut bench,
        &[
            (all_wrong.clone(), "RegionNotFound"),
            (wrong_peer.clone(), "MismatchPeerId"),
            (wrong_term.clone(), "NotLeader"),
            (wrong_epoch.clone(), "NotLeader"),
        ],
    )?;
    let mut leader = Bench::elected(run, 3)?;
    table(
        &mut leader,
        &[
            (all_wrong, "RegionNotFound"),
            (wrong_peer, "MismatchPeerId"),
            (wrong_term, "StaleCommand"),
            (wrong_epoch, "EpochNotMatch"),
        ],
    )
}

// graded: 2B after 2B.check, since 0.1.4, chapter-2b.md#who-is-served
/// A request is served if only the `conf_ver` of its epoch differs from the region's.
///
/// A membership change does not move keys, so it must not disturb clients.
///
/// Hint: `region::check_epoch` compares only one of the two numbers.
fn only_the_version_of_an_epoch_counts(run: &mut Tester<'_>) -> Outcome {
    expect_served_with_conf_ver(run, 0)
}

// graded: 2B after 2B.check, since 0.1.17, chapter-2b.md#who-is-served
/// A request is served even if its `conf_ver` is newer than the region's.
///
/// A client may hear of a change of members before this peer has applied it.
///
/// Hint: `region::check_epoch` compares only one of the two numbers.
fn a_newer_conf_ver_is_served(run: &mut Tester<'_>) -> Outcome {
    expect_served_with_conf_ver(run, 2)
}

fn expect_served_with_conf_ver(run: &mut Tester<'_>, conf_ver: u64) -> Outcome {
    let mut bench = Bench::elected(run, 1)?;
    same(
        "a request that differs only in its `conf_ver` was refused",
        format!("the region has conf_ver=1 version=1, the header conf_ver={conf_ver} version=1"),
        &"taken",
        &verdict(&mut bench, Header { epoch: Some((conf_ver, 1)), ..header() })?,
    )
}

// graded: 2B after 2B.check, since 0.1.4, chapter-2b.md#who-is-served
/// `NotLeader` does not name a leader whose messages have stopped.
///
/// Hint: the node remembers its leader until the next election. `certain_leader` does not.
fn a_silent_leader_is_not_named(run: &mut Tester<'_>) -> Outcome {
    let mut bench = Bench::peer(run, 3)?;
    bench.done(heartbeat(2, 6, 5))?;
    bench.round(Input::Tick(4, 0))?;
    let refused = bench.taken(read(1, header()))?.err();
    let error = refused.as_ref().map(region_error).unwrap_or_default();
    same(
        "NotLeader names a leader that is no longer certain",
        "the last heartbeat of peer 2 came 4 ticks ago, and a hint lasts 3; the hint",
        &None,
        &error.not_leader.and_then(|not| not.leader).map(|peer| peer.id),
    )
}
