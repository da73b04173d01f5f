//! Room for a new peer and for its snapshot, while other regions may have its range.

use proto::eraftpb::Message;
use proto::eraftpb::MessageType::{MsgAppend, MsgHeartbeatResponse, MsgRequestVoteResponse};
use proto::metapb::Region;
use proto::raft_serverpb::RaftMessage;
use sim::cluster::protocol::{Cluster, Lane};
use sim::failure::Outcome;
use sim::harness::Run;

use crate::harness::store::bench::{Bench, Followers, SentSnapshot, arrival, config, ensure};
use crate::harness::store::member_steps::learner;
use crate::harness::store::script::{
    CHILD, LEADER, ME, PARENT, child, heartbeat, parent, parent_with_learner, raft, right_half,
    vote_request, voter,
};

holes::graded_tests!(Cluster);

/// Returns an append for the child's peer. Like a leader's, it names no range.
fn append() -> RaftMessage {
    let unnamed = Region { end_key: "".into(), ..child() };
    let log = Message { index: 5, log_term: 5, ..Default::default() };
    raft(&unnamed, voter(21, 1), voter(22, 2), MsgAppend, log)
}

// graded: 3B after 3B.birth, chapter-3b.md#room, since 0.1.16
/// A leader's message creates no peer while another region has a part of its range.
///
/// The leader would send a snapshot, for which there is no room.
///
/// Hint: `RegionMap::overlapping`.
fn a_leader_creates_no_peer_in_a_range_that_is_taken(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.deliver(&heartbeat(&child(), voter(21, 1), voter(22, 2)))?;
    let fact = "r7 has all keys on this store; a heartbeat of r8, which ends at k, arrived";
    bench.expect_peer(CHILD, None, "a peer is created although it has no room", fact)
}

// graded: 3B after 3B.birth, chapter-3b.md#room, since 0.1.16
/// A candidate gets its vote, even if another region has its range on this store.
///
/// Right after a split, most stores have not applied it yet. A vote needs no data.
///
/// Hint: `asks_for_vote`.
fn a_vote_needs_no_room(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.deliver(&vote_request(&child(), voter(21, 1), voter(22, 2)))?;
    ensure(
        bench.has_sent(MsgRequestVoteResponse),
        "an election waits for a range",
        "r7 has all keys on this store; a vote request of r8, which ends at k, arrived",
        format!("it got no vote, and for r8 {}", bench.shown(CHILD)),
    )
}

// graded: 3B after 3B.birth, chapter-3b.md#room, since 0.1.16
/// A peer without data has room if the range of its latest first message is free.
///
/// The region may be split before the peer gets its data. Other messages name no range, and an
/// empty start and end would mean all keys.
///
/// Hint: `remember_range` and `remembered_range`.
fn the_latest_range_of_a_new_peer_counts(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, right_half(parent()))?;
    let whole = Region { end_key: "".into(), ..child() };
    bench.deliver(&vote_request(&whole, voter(21, 1), voter(22, 2)))?;
    bench.deliver(&append())?;
    let fact = "r7 starts at k; a vote request with all keys created a peer of r8";
    let what = "a peer without data answers its leader, although it has no room";
    ensure(bench.sent.is_empty(), what, fact, "that peer answered an append")?;

    bench.deliver(&heartbeat(&child(), voter(21, 1), voter(22, 2)))?;
    let fact = format!("{fact}; then a heartbeat said that r8 ends at k");
    let what = "a peer without data does not answer a heartbeat whose range is free";
    ensure(bench.has_sent(MsgHeartbeatResponse), what, &fact, "the heartbeat got no response")?;
    bench.deliver(&append())?;
    let what = "a peer without data does not answer an append, although it has room";
    ensure(!bench.sent.is_empty(), what, fact, "the next append got no response")
}

// graded: 3B after 3B.birth, chapter-3b.md#room, since 0.1.16
/// A peer without a leader asks whether it is still a member if another region wants its range.
///
/// It may have been removed, and would block the range until it finds out.
///
/// Hint: `suspect`.
fn a_peer_in_the_way_asks_whether_it_is_a_member(run: &mut Run<'_, Cluster>) -> Outcome {
    expect_suspected(run, &[parent()], &child())
}

// graded: 3B after 3B.birth, chapter-3b.md#room, since 0.1.17
/// If several regions are in the way of a new peer, each of them asks whether it is still a member.
///
/// Any of them may be the obsolete one.
///
/// Hint: `suspect` each region that overlaps.
fn every_peer_in_the_way_asks_whether_it_is_a_member(run: &mut Run<'_, Cluster>) -> Outcome {
    let whole = Region { id: 9, end_key: "".into(), ..child() };
    expect_suspected(run, &[child(), right_half(parent())], &whole)
}

/// Checks that the peer of each of the store's `regions` asks, while a leader of `new` wants room.
fn expect_suspected(run: &mut Run<'_, Cluster>, regions: &[Region], new: &Region) -> Outcome {
    let config = config(regions);
    let timeout = config.election_tick;
    let mut bench = Bench::with(run, ME.store_id, config)?;
    bench.followers = Followers::Silent;
    let mut have_asked = Vec::new();
    for _ in 0..2 * timeout {
        bench.tick(1)?;
        bench.deliver(&heartbeat(new, voter(21, 1), voter(22, 2)))?;
        let questions = bench.sent.iter().filter(|sent| sent.extra_msg.is_some());
        have_asked.extend(questions.map(|sent| sent.region_id));
    }
    for Region { id, .. } in regions {
        ensure(
            have_asked.contains(id),
            "a peer that is in another region's way does not ask whether it is still a member",
            format!(
                "r{id} had no leader for two election timeouts, while heartbeats of r{} asked for \
                 its range",
                new.id
            ),
            "its peer has not asked the other members",
        )?;
    }
    Ok(())
}

// graded: 3B after 3B.birth, chapter-3b.md#room, since 0.1.16
/// The messages of one store create a limited number of peers without data.
///
/// Hint: `is_crowded`.
fn a_crowded_store_creates_no_further_peer(run: &mut Run<'_, Cluster>) -> Outcome {
    // A quarter of the store's `max_blanks`.
    const LIMIT: u64 = 1_024;
    let mut bench = Bench::with(run, ME.store_id, config(&[]))?;
    let first = |id| arrival(&heartbeat(&Region { id, ..child() }, voter(21, 1), voter(22, 2)));
    bench.together((1..=LIMIT + 1).map(first).collect())?;
    let fact =
        format!("store 1 sent heartbeats for {} new regions; the limit is {LIMIT}", LIMIT + 1);
    bench.expect_peer(LIMIT + 1, None, "there is no limit for peers without data", &fact)
}

// graded: 3B after 3B.gate, chapter-3b.md#a-range-is-claimed, since 0.1.16
/// A snapshot is refused if another region has a part of its range, or is being installed there.
///
/// The region may have been split while its snapshot was on the way. Its later messages name a
/// free range, but the snapshot has the old one.
///
/// Hint: a range is not in the map until its installation ends. See `is_claimed_by_another`.
fn a_snapshot_needs_room_of_its_own(run: &mut Run<'_, Cluster>) -> Outcome {
    for (state, stalled) in [("installed", None), ("being installed", Some(Lane::Region))] {
        let half = Region { peers: vec![voter(21, 1), learner(22, 2)], ..child() };
        let of_half = SentSnapshot::of(run, &half, b"a")?;
        let of_whole = SentSnapshot::of(run, &parent_with_learner(), b"x")?;
        let mut bench = Bench::with(run, ME.store_id, config(&[]))?;
        bench.stalled = stalled;
        bench.receive(of_half)?;
        let mut first = heartbeat(&right_half(parent()), LEADER, ME);
        // The old snapshot must not come from an earlier term.
        first.message.get_or_insert_default().term = 1;
        bench.deliver(&first)?;
        bench.receive_parts(of_whole)?;
        bench.stalled = None;
        bench.settle()?;
        ensure(
            bench.view(PARENT).is_none_or(|view| view.range.is_none()),
            "two regions of one store have the same keys",
            format!("r8, which ends at k, was {state} when a snapshot of r7 with all keys arrived"),
            bench.shown(PARENT),
        )?;
    }
    Ok(())
}
