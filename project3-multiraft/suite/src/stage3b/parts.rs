//! The parts of a split on a single store: their peers, votes, sizes and reports.

use prost::Message as _;
use proto::eraftpb::MessageType::{MsgRequestVote, MsgRequestVoteResponse};
use proto::metapb::Region;
use proto::pdpb::{AskBatchSplitResponse, ReportBatchSplitRequest, SplitId};
use proto::raft_cmdpb::RaftCmdRequest;
use sim::cluster::protocol::{Channel, Cluster, Event, Lane, RegionView};
use sim::failure::Outcome;
use sim::harness::Run;

use crate::harness::notation;
use crate::harness::store::bench::{Bench, Followers, arrival, config, ensure};
use crate::harness::store::config::StoreConfig;
use crate::harness::store::member_steps::learner;
use crate::harness::store::messages::{FromScheduler, SCHEDULER, ToScheduler};
use crate::harness::store::pd::boundary;
use crate::harness::store::script::{
    CHILD, LEADER, ME, OTHER, PARENT, at_conf_ver, child, header, heartbeat, parent, parent_of,
    split, tombstone, vote_request, voter,
};
use crate::harness::store::test_cluster::{epoch, put_command, split_command};

holes::graded_tests!(Cluster);

/// Returns a split of the parent at g and p, into the regions 8 and 9 and the rest.
pub(super) fn split_in_three(right_derive: bool) -> RaftCmdRequest {
    let cuts = [(boundary(b"g"), 8, vec![21, 22, 23]), (boundary(b"p"), 9, vec![31, 32, 33])];
    let mut command = split_command(header(&parent()), &cuts);
    command.admin_request.get_or_insert_default().splits.get_or_insert_default().right_derive =
        right_derive;
    command
}

// graded: 3B after 3B.split_ready, chapter-3b.md#after-a-split, since 0.1.12
/// After a split, the store has a peer for each part, and so it has after a restart.
///
/// Hint: `execute_split` writes both regions, and the first apply state of the new one. `born`
/// creates its peer.
fn a_split_leaves_two_regions(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[split()])?;
    let (what, fact) =
        ("a part of a split is missing or has the wrong range", "the log splits r7 at k");
    let is_unchanged = |view: &RegionView| view.epoch == (3, 9);
    ensure(
        bench.view(CHILD).is_some() || !bench.view(PARENT).is_some_and(is_unchanged),
        "a committed split has had no effect, as if `check_split` had refused it",
        fact,
        bench.shown(PARENT),
    )?;
    bench.expect_range(CHILD, [b"", b"k"], what, fact)?;
    bench.expect_range(PARENT, [b"k", b""], what, fact)?;
    bench.power_cut()?;
    let what = "after a restart, a part of a split is missing or has the wrong range";
    let fact = "the log splits r7 at k, and then the store restarted";
    bench.expect_range(CHILD, [b"", b"k"], what, fact)?;
    bench.expect_range(PARENT, [b"k", b""], what, fact)
}

// graded: 3B after 3B.split_ready, chapter-3b.md#restart, since 0.1.16
/// A restart finishes a split that is in the data, but not in the log.
///
/// Hint: `mend` is called for the new region. What does its log lack?
fn a_restart_finishes_a_split(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.stalled = Some(Lane::Apply);
    bench.apply(&[split()])?;
    bench.stalled = Some(Lane::LogWrite);
    bench.settle()?;
    let fact = "the log splits r7 at k, and the power failed before r8 had a raft state";
    bench.power_cut()?;
    bench.expect_range(CHILD, [b"", b"k"], "a restart does not finish a split", fact)
}

// graded: 3B after 3B.split_ready, chapter-3b.md#split, since 0.1.4
/// The n-th peer id of a split goes to the store of the region's n-th peer, with the same role.
///
/// Each store computes the new region on its own, and all must get the same members.
///
/// Hint: keep the order of `region.peers`. A hash map has another order on each store.
fn new_peers_follow_the_order_of_the_old_ones(run: &mut Run<'_, Cluster>) -> Outcome {
    let old = [OTHER, learner(16, 6), LEADER, voter(15, 5), ME, learner(14, 4)];
    let mut bench = Bench::new(run, parent_of(&old))?;
    let cut = (boundary(b"k"), CHILD, vec![25, 21, 26, 22, 24, 23]);
    bench.apply(&[split_command(header(&parent()), &[cut])])?;
    let peers = vec![
        voter(25, 3),
        learner(21, 6),
        voter(26, 1),
        voter(22, 5),
        voter(24, 2),
        learner(23, 4),
    ];
    bench.expect_members(
        &Region { peers, ..child() },
        "the new peers of a split do not have the order and the roles of the old peers",
        "r7 lists s3, s6 (learner), s1, s5, s2, s4 (learner); the ids are 25, 21, 26, 22, 24, 23",
    )
}

// graded: 3B after 3B.split_ready, chapter-3b.md#split, since 0.1.4
/// All parts of a split keep the old `conf_ver`, and continue from the old version.
///
/// Hint: start each part as a copy of the old region.
fn a_split_changes_only_the_version(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[split_in_three(true)])?;
    for region in [PARENT, 8, 9] {
        let epoch = bench.view(region).map(|view| view.epoch);
        let seen = epoch.map_or("no peer".into(), |(c, v)| format!("conf_ver {c} and version {v}"));
        ensure(
            epoch == Some((3, 11)),
            "a part of a split is missing or has the wrong epoch",
            "r7 had conf_ver 3 and version 9, and the log splits it at two keys: all parts have 3 and 11",
            format!("r{region} has {seen}"),
        )?;
    }
    Ok(())
}

// graded: 3B after 3B.split_ready, chapter-3b.md#split, since 0.1.4
/// Without `right_derive`, the first part of a split keeps the old id, and the others get new
/// peers.
///
/// Hint: in `execute_split` and `on_split`, recognize the old region by its id, not by its
/// position.
fn without_right_derive_the_first_part_keeps_the_id(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[split_in_three(false)])?;
    expect_three_parts(&bench, [PARENT, 8, 9], "the log splits r7 at g and p without right_derive")
}

/// Checks the ids of the parts of [`split_in_three`], from left to right.
pub(super) fn expect_three_parts(bench: &Bench<'_, '_>, ids: [u64; 3], fact: &str) -> Outcome {
    let what = "a part of a split is missing or has the wrong range";
    bench.expect_range(ids[0], [b"", b"g"], what, fact)?;
    bench.expect_range(ids[1], [b"g", b"p"], what, fact)?;
    bench.expect_range(ids[2], [b"p", b""], what, fact)
}

// graded: 3B after 3B.split_ready, chapter-3b.md#split, since 0.1.4
/// Each split is applied to the region that the entries before it have left, also within one round.
///
/// Hint: the next entry sees `scope.region`.
fn each_split_starts_from_the_one_before(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    let rest = header(&Region { region_epoch: Some(epoch(3, 10)), ..parent() });
    bench.apply(&[split(), split_command(rest, &[(boundary(b"p"), 9, vec![31, 32, 33])])])?;
    let what = "a part of the second split is missing or wrong";
    bench.expect_range(9, [b"k", b"p"], what, "the log splits r7 at k and then at p, in one round")
}

// graded: 3B after 3B.split_ready, chapter-3b.md#after-a-split, since 0.1.4
/// After a split, the store's map covers the ranges of all parts.
///
/// The map decides whether there is room for another region.
///
/// Hint: `on_split` enters the old region, and `born` each new one.
fn all_parts_of_a_split_are_in_the_map(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[split()])?;
    for (owner, start, end) in [(CHILD, b"a", b"b"), (PARENT, b"x", b"y")] {
        let (start_key, end_key) = (boundary(start).into(), boundary(end).into());
        let inner = Region { id: 9, start_key, end_key, ..child() };
        bench.deliver(&heartbeat(&inner, voter(31, 1), voter(32, 2)))?;
        bench.expect_peer(
            9,
            None,
            "a peer is created inside the range of a part of a split",
            &format!(
                "r7 was split; a heartbeat of r9 named a range inside r{owner}, so it has no room"
            ),
        )?;
    }
    Ok(())
}

// graded: 3B after 3B.split_ready, chapter-3b.md#after-a-split, since 0.1.4
/// A follower's new peer does not campaign right after a split.
///
/// If all new peers did, each would vote for itself.
///
/// Hint: does this store lead the old region?
fn only_the_old_leader_campaigns_after_a_split(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.followers = Followers::Silent;
    bench.apply(&[split()])?;
    ensure(
        !bench.has_sent(MsgRequestVote),
        "a store campaigns in a new region although it does not lead the old one",
        "a follower applied a split, and no time has passed",
        "it has sent vote requests",
    )
}

// graded: 3B after 3B.split_ready, chapter-3b.md#a-vote-arrives-before-the-split, since 0.1.12
/// The new peer of a split replaces an uninitialized peer of its region.
///
/// Other stores may apply the split first, and their messages create such a peer here.
///
/// Hint: `born` creates the peer even if `replicas` has one.
fn a_split_replaces_an_uninitialized_peer(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.deliver(&vote_request(&child(), voter(21, 1), voter(22, 2)))?;
    bench.apply(&[split()])?;
    let fact = "a vote request created a peer of r8 without data; then the log splits r7 at k";
    bench.expect_range(CHILD, [b"", b"k"], "a split leaves its new region without data", fact)
}

/// Checks that the child's peer has its data, and has voted for peer 21.
fn expect_vote(bench: &Bench<'_, '_>, what: &str, fact: &str) -> Outcome {
    let view = bench.view(CHILD).filter(|view| view.range.is_some());
    let vote = view.map(|view| view.vote).filter(|vote| *vote != 0);
    let seen = format!("{}; it has voted for {}", bench.shown(CHILD), notation::peer_id(vote));
    ensure(vote == Some(21), what, fact, seen)
}

// graded: 3B after 3B.split_ready, chapter-3b.md#a-vote-arrives-before-the-split, since 0.1.4
/// A split's new peer keeps the vote of an uninitialized peer that no longer exists.
///
/// A restart does not open uninitialized peers, but their votes are in the log's file.
///
/// Hint: `self.log.state`.
fn a_split_keeps_a_vote_from_before_a_restart(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.deliver(&vote_request(&child(), voter(21, 1), voter(22, 2)))?;
    bench.power_cut()?;
    bench.apply(&[split()])?;
    expect_vote(
        &bench,
        "the new peer of a split lacks a vote from before a restart",
        "an uninitialized peer of r8 voted for 21; the store restarted, and applied the split",
    )
}

/// Applies the split while the vote of an uninitialized peer waits for the log writer.
fn split_during_a_vote<'w, 'a>(run: &'w mut Run<'a, Cluster>) -> Outcome<Bench<'w, 'a>> {
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[put_command(header(&parent()), b"a", b"1")])?;
    bench.stalled = Some(Lane::Apply);
    bench.apply(&[split()])?;
    bench.stalled = Some(Lane::LogWrite);
    bench.deliver(&vote_request(&child(), voter(21, 1), voter(22, 2)))?;
    Ok(bench)
}

// graded: 3B after 3B.split_ready, chapter-3b.md#a-vote-arrives-before-the-split, since 0.1.4
/// A split's new peer keeps the vote of an uninitialized peer, also before that vote is durable.
///
/// Hint: the old peer's storage is newer than the log's file.
fn a_split_keeps_a_vote_that_is_being_written(run: &mut Run<'_, Cluster>) -> Outcome {
    expect_vote(
        &split_during_a_vote(run)?,
        "the new peer of a split lacks a vote that was being written",
        "an uninitialized peer of r8 voted for 21; the split reached the disk first",
    )
}

// graded: 3B after 3B.split_ready, chapter-3b.md#a-vote-arrives-before-the-split, since 0.1.4
/// A vote request is answered even if a split replaces its receiver before the response leaves.
///
/// Otherwise the new region may have no leader for an election timeout.
///
/// Hint: `take_vote_request` and `repeat_vote_request`. The request waits for `log_first_state`.
fn a_vote_request_during_a_split_is_answered(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = split_during_a_vote(run)?;
    bench.stalled = None;
    bench.settle()?;
    ensure(
        bench.has_sent(MsgRequestVoteResponse),
        "the new peer of a split does not answer the vote request of the peer that it replaced",
        "an uninitialized peer of r8 got a vote request, and was replaced before it answered",
        "all writes are done, and the candidate has no vote",
    )
}

// graded: 3B after 3B.split_ready, chapter-3b.md#restart, since 0.1.4
/// A restart that finishes a split keeps the vote of the new region's uninitialized peer.
///
/// Hint: in `mend`, a raft state that has only a vote is neither complete nor empty.
fn an_interrupted_split_keeps_the_vote(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.deliver(&vote_request(&child(), voter(21, 1), voter(22, 2)))?;
    bench.stalled = Some(Lane::Apply);
    bench.apply(&[split()])?;
    bench.stalled = Some(Lane::LogWrite);
    bench.settle()?;
    bench.power_cut()?;
    expect_vote(
        &bench,
        "a restart forgets a vote when it finishes a split",
        "an uninitialized peer of r8 voted for 21; the power failed right after the split's commit",
    )
}

// graded: 3B after 3B.split_ready, chapter-3b.md#a-split-arrives-after-the-removal, since 0.1.4
/// A split does not create a peer that this store has destroyed before.
///
/// Hint: `was_removed_before_split`.
fn a_split_does_not_revive_a_destroyed_peer(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    let asked = vote_request(&child(), voter(21, 1), voter(22, 2));
    let removed = tombstone(&at_conf_ver(child(), 4), voter(22, 2));
    bench.together(vec![arrival(&asked), arrival(&removed)])?;
    bench.apply(&[split()])?;
    bench.expect_peer(
        CHILD,
        None,
        "a split creates a peer that was removed before the split was applied",
        "peer 22 of r8 was created by a message and destroyed; then the store applied the split",
    )
}

// graded: 3B after 3B.split_ready, chapter-3b.md#a-split-arrives-after-the-removal, since 0.1.16
/// If a part of a split gets no peer on this store, a job removes its data.
///
/// No peer owns that data, so nothing else would ever remove it.
///
/// Hint: `discard_split_data`.
fn a_part_without_a_peer_leaves_no_data(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.deliver(&vote_request(&child(), voter(21, 1), voter(22, 2)))?;
    bench.deliver(&tombstone(&at_conf_ver(child(), 4), voter(22, 2)))?;
    bench.stalled = Some(Lane::Region);
    bench.apply(&[split()])?;
    ensure(
        bench.finish_stalled_job()?,
        "the data of a part without a peer stays on the store",
        "peer 22 of r8 was destroyed; then the store applied the split that makes r8",
        "no job follows the split",
    )
}

// graded: 3B after 3B.split_ready, chapter-3b.md#after-a-split, since 0.1.4
/// A leader reports a split with all its parts, and sends the old region's heartbeat by its next
/// tick.
///
/// Until then, the scheduler gives clients an outdated map.
///
/// Hint: `send_split_report` and `make_heartbeat_due`.
fn a_split_is_reported_at_once(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.lead()?;
    bench.execute(&split())?;
    bench.tick(1)?;
    let fact = "a tick ago, the leader split r7 into r8 on the left and r7 on the right";
    let report = bench.reports.iter().find_map(|report| match report {
        ToScheduler::ReportSplit(bytes) => ReportBatchSplitRequest::decode(&bytes[..]).ok(),
        _ => None,
    });
    let parts = report.unwrap_or_default().regions;
    ensure(
        parts.iter().map(|part| part.id).eq([CHILD, PARENT]),
        "a leader does not report the parts of a split to the scheduler, from left to right",
        fact,
        format!("it has reported {}", notation::regions(&parts)),
    )?;
    let reported = bench.last_report(PARENT).region;
    ensure(
        reported.as_ref() == parts.last(),
        "the old region does not send a heartbeat to the scheduler right after a split",
        fact,
        format!("its last heartbeat has {}", notation::regions(&reported)),
    )
}

// graded: 3B after 3B.split_ready, chapter-3b.md#after-a-split, since 0.1.16
/// A store that does not lead a region does not report its split.
///
/// A follower may apply a split long after its leader, and the scheduler would hear old news.
///
/// Hint: does this store lead the old region?
fn a_follower_does_not_report_a_split(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[split()])?;
    ensure(
        !bench.reports.iter().any(|report| matches!(report, ToScheduler::ReportSplit(_))),
        "a follower reports a split to the scheduler",
        "peer 12 follows peer 11, and has applied the split of r7",
        "its store has sent a report of the split",
    )
}

// graded: 3B after 3B.split_ready, chapter-3b.md#after-a-split, since 0.1.4
/// Each part of a split reports an equal share of the old region's size.
///
/// The scheduler balances the stores by these sizes.
///
/// Hint: the region with the old id is one of the parts, and there may be more than two.
fn the_parts_share_the_size_of_the_whole(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { heartbeat_ticks: 1, ..config(&[parent()]) };
    let mut bench = Bench::with(run, ME.store_id, config)?;
    bench.lead()?;
    for key in [b"a", b"k", b"x"] {
        bench.execute(&put_command(header(&parent()), key, &[b'v'; 298]))?;
    }
    bench.execute(&split_in_three(true))?;
    bench.lead()?;
    bench.tick(2)?;
    for region in [PARENT, 8, 9] {
        let size = bench.last_report(region).approximate_size;
        ensure(
            (250..=350).contains(&size),
            "a part of a split does not have an equal share of the old region's size",
            "r7 had 900 bytes and was split into three parts",
            format!("r{region} reports {size} bytes"),
        )?;
    }
    Ok(())
}

/// Starts the leader of a region that is split when it has 1000 bytes.
fn with_small_limit<'w, 'a>(
    run: &'w mut Run<'a, Cluster>,
    region: Region,
) -> Outcome<Bench<'w, 'a>> {
    let config = StoreConfig { split_bytes: 1_000, ..config(&[region]) };
    let mut bench = Bench::with(run, ME.store_id, config)?;
    bench.lead()?;
    Ok(bench)
}

/// Writes transactional keys with this many versions, each of 100 bytes. Then gives the store the
/// ids for a split into the new region `id`.
fn grow(bench: &mut Bench<'_, '_>, cf: &str, keys: &[(u8, u8)], id: u64) -> Outcome {
    let (conf_ver, version) = bench.view(PARENT).map_or((0, 0), |view| view.epoch);
    let region = Region { region_epoch: Some(epoch(conf_ver, version)), ..parent() };
    let mut command = RaftCmdRequest { header: Some(header(&region)), ..Default::default() };
    for &(key, versions) in keys {
        for version in 0..versions {
            let mut request = put_command(header(&region), b"", &[b'v'; 82]).requests.remove(0);
            let put = request.put.get_or_insert_default();
            put.cf = cf.into();
            put.key = [&b"x"[..], &boundary(&[key]), &[version; 8]].concat().into();
            command.requests.push(request);
        }
    }
    bench.execute(&command)?;
    bench.tick(2)?;
    let ids = vec![SplitId { new_region_id: id, new_peer_ids: vec![100 + id] }];
    let ids = AskBatchSplitResponse { ids, ..Default::default() }.encode_to_vec();
    let bytes = FromScheduler::SplitIds { asked: region.encode_to_vec(), ids }.encode().into();
    // The answer arrives twice.
    bench.together(vec![Event::Message { from: SCHEDULER, channel: Channel::Scheduler, bytes }; 2])
}

// graded: 3B after 3B.split_size, chapter-3b.md#the-middle, since 0.1.16
/// A region that is too large is split in the middle of its data.
///
/// Hint: `weigh` returns a span's weight, and can stop when it has passed half of it.
fn a_large_region_is_split_in_the_middle(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = with_small_limit(run, parent_of(&[ME]))?;
    let keys = [(b'a', 2), (b'b', 2), (b'c', 3), (b'd', 2), (b'e', 2)];
    grow(&mut bench, "default", &keys, CHILD)?;
    let end = bench.view(CHILD).and_then(|view| view.range.clone()).unwrap_or_default().1;
    ensure(
        [boundary(b"c"), boundary(b"d")].contains(&end.into_vec()),
        "a large region is not split in the middle of its data",
        "the limit is 1000 bytes; the keys a to e have 200, 200, 300, 200 and 200",
        bench.shown(PARENT),
    )
}

// graded: 3B after 3B.split_size, chapter-3b.md#the-middle, since 0.1.4
/// A region is split in the middle of its heaviest span, in any column family and with any key
/// prefix.
///
/// The transactions of project 4 keep most of their data in the column family `write`.
///
/// Hint: go through `DATA_CFS` and `data_spans`. `boundary_of` removes a key's timestamp.
fn the_middle_is_found_in_any_span(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = with_small_limit(run, parent_of(&[ME]))?;
    bench.execute(&put_command(header(&parent()), b"z", b"1"))?;
    grow(&mut bench, "write", &[(b'a', 2), (b'b', 2), (b'c', 5), (b'd', 2), (b'e', 2)], CHILD)?;
    let end = bench.view(CHILD).and_then(|view| view.range.clone()).unwrap_or_default().1;
    ensure(
        [boundary(b"c"), boundary(b"d")].contains(&end.into_vec()),
        "a region with its data in `write` is not split in the middle",
        "the limit is 1000 bytes; `write` has 1300 in the keys a to e, with the middle at c",
        bench.shown(PARENT),
    )
}

// graded: 3B after 3B.split_size, chapter-3b.md#the-middle, since 0.1.4
/// A region whose middle lies in the versions of its start key is split at the next key.
///
/// Hint: a boundary must lie *after* the region's start. If the one at the middle does not, keep
/// walking.
fn a_region_is_split_after_a_large_first_key(run: &mut Run<'_, Cluster>) -> Outcome {
    let region = Region { start_key: boundary(b"c").into(), ..parent_of(&[ME]) };
    let mut bench = with_small_limit(run, region)?;
    grow(&mut bench, "default", &[(b'c', 12), (b'd', 1)], CHILD)?;
    let what = "a region with a large first key is not split after that key";
    bench.expect_range(
        PARENT,
        [b"d", b""],
        what,
        "r7 began at the transactional key c, with 1200 bytes; d has 100, and the limit is 1000",
    )
}

// graded: 3B after 3B.split_size, chapter-3b.md#the-middle, since 0.1.4
/// A region that grows too large right after a split is split again without a delay.
///
/// Hint: a region is not measured while it prepares a split. See `restart_growth`.
fn a_region_can_be_split_again_at_once(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = with_small_limit(run, parent_of(&[ME]))?;
    let fact = "r7 got 1200 bytes of transactional keys two ticks ago, and the limit is 1000";
    grow(&mut bench, "default", &[(b'a', 4), (b'b', 4), (b'c', 4)], CHILD)?;
    bench.expect_peer(CHILD, Some(108), "a large region is not split", fact)?;
    grow(&mut bench, "default", &[(b'd', 4), (b'e', 4), (b'f', 4)], 9)?;
    bench.expect_peer(9, Some(109), "a region that has grown again is not split again", fact)
}
