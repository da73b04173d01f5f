//! Applied splits on every small case.
//!
//! The parts depend on the members, on the number of keys and on `right_derive`. Their peers also
//! depend on who leads, on an uninitialized peer of a new region, and on the timing.

mod case;

use proto::eraftpb::MessageType;
use proto::metapb::{Peer, Region};
use sim::cluster::protocol::{Cluster, Role};
use sim::failure::Outcome;
use sim::harness::Run;

use super::{LEARNER, MEMBERS_OF_LEARNER, next_change};
use crate::harness::store::cases::{Call, Check, SNAPSHOT_INDEX, check_all};
use crate::harness::store::script::{LEADER, ME, OTHER, PARENT, TERM};
use crate::harness::store::test_cluster::CommandOutcome;
use case::{Earlier, Moment, Origin, PROBE, SIZE, Split, Timing, own};

holes::graded_tests!(Cluster);

const KEYS: [&[&str]; 3] = [&["k"], &["g", "p"], &["g", "k", "p"]];

fn is_just_split(call: &Call<Split>) -> bool {
    matches!(call.moment, Moment::Split { .. }) && call.case.is_valid
}

/// Returns the new regions that get a peer on this store.
fn born(call: &Call<Split>) -> Vec<Region> {
    let mut parts = call.case.new_parts(call.slot);
    parts.retain(|part| call.case.gets_peer(call.slot, part));
    parts
}

fn has_new_peers(call: &Call<Split>) -> bool {
    born(call).iter().all(|part| call.peer_with(part).is_some_and(|peer| peer.peer == own(part).id))
}

fn has_all_parts(call: &Call<Split>) -> bool {
    has_new_peers(call) && call.peer_with(&call.case.kept(call.slot)).is_some()
}

fn has_applied_next_entry(call: &Call<Split>) -> bool {
    call.peer_with(&next_change(&call.case.kept(call.slot)).1).is_some()
}

/// Returns whether the earlier peer's vote is kept. A later term frees a vote.
fn keeps_vote(call: &Call<Split>) -> Option<bool> {
    let is_lost = call.case.earlier == Earlier::Voting && call.case.timing == Timing::PowerCut;
    let has_voted = matches!(call.case.earlier, Earlier::Voted | Earlier::Voting) && !is_lost;
    let region = call.case.contested(call.slot);
    let peer = call.peer_with(&region).filter(|_| has_voted)?;
    Some(peer.term > TERM || (peer.term, peer.vote) == (TERM, region.peers[0].id))
}

const APPLYING: [Check<Split>; 6] = [
    Check::new("3B.split_apply", "Only a command that is a valid split takes effect", |call| {
        let is_due = matches!(call.moment, Moment::Split { .. }) && !call.case.is_valid;
        let is_whole = call.peer_with(&call.case.whole(call.slot)).is_some();
        is_due.then_some(is_whole && call.seen.peers.len() == 1)
    }),
    Check::new(
        "3B.split_apply",
        "The last part keeps the old id and peers if `right_derive` is set, otherwise the first. \
         The others take their ids from the requests, in order. The n-th peer id gets the store \
         and the role of the n-th old peer. The module's table has the epoch, which all parts \
         share.",
        |call| {
            (is_just_split(call) && call.case.timing != Timing::PowerCut)
                .then(|| has_all_parts(call))
        },
    ),
    Check::new(
        "3B.split_apply",
        "Executes a split and returns its regions, from left to right.",
        |call| {
            let answer = call.seen.answers.first().filter(|_| is_just_split(call))?;
            Some(answer.regions() == call.case.parts(call.slot))
        },
    ),
    Check::new(
        "3B.propose",
        "A write takes effect only on the range that the region had when the write was accepted.",
        |call| {
            let writes = call.seen.answers.get(1..).filter(|_| is_just_split(call))?;
            Some(!writes.iter().any(|write| matches!(write, CommandOutcome::Done(_))))
        },
    ),
    Check::new(
        "3B.split_apply",
        "Later entries are applied to the part that keeps the id.",
        |call| (call.moment == Moment::Later).then(|| has_applied_next_entry(call)),
    ),
    Check::new("3B.split_apply", "After a crash, a restart finds all parts or none", |call| {
        if is_just_split(call) && call.case.timing == Timing::PowerCut {
            return Some(has_all_parts(call));
        }
        (call.moment == Moment::Restarted && call.case.is_valid)
            .then(|| has_new_peers(call) && has_applied_next_entry(call))
    }),
];

// graded: 3B after 3B.split_ready, chapter-3b.md#split, since 0.1.18
/// A store keeps the contracts of `parts` and `execute_split` in every small case.
///
/// A leader, a follower and a learner apply splits at one to three keys, with and without
/// `right_derive`. Another entry and a restart follow.
///
/// Hint: the failure names the sentence. Which part keeps the id in its case?
fn every_small_split_has_the_right_parts(run: &mut Run<'_, Cluster>) -> Outcome {
    const UNSORTED: &[Peer] = &[OTHER, LEARNER, ME, LEADER];
    let (mut followers, mut leaders) = (Vec::new(), Vec::new());
    for keys in KEYS {
        for right_derive in [true, false] {
            let case = Split { keys, right_derive, ..Split::PLAIN };
            followers
                .extend([UNSORTED, MEMBERS_OF_LEARNER].map(|members| Split { members, ..case }));
            followers.push(Split { is_valid: false, ..case });
            leaders.push(Split { members: UNSORTED, leads: true, ..case });
        }
    }
    // The next entry would write the old region again, so these cases restart before it.
    let cut = followers.iter().filter(|case| case.members == UNSORTED);
    let cut = cut.map(|&case| Split { timing: Timing::PowerCut, ..case }).collect();
    check_all(run, &APPLYING, &[followers, leaders, cut])
}

const STARTING: [Check<Split>; 15] = [
    Check::new("3B.restart", "no vote is forgotten", |call| {
        (call.moment == Moment::AskedAgain).then(|| !call.has_voted())
    }),
    Check::new(
        "3B.destroy",
        "Two kinds of peer must live a little longer, and are destroyed afterwards. ... until an \
         applied change of the region is durable, the range to remove is not known.",
        |call| {
            (call.case.timing == Timing::Removal)
                .then(|| has_new_peers(call) && call.peer(PARENT).is_none())
        },
    ),
    Check::new(
        "3B.restart",
        "An interrupted split is complete (`first_raft_state`), and no vote is forgotten.",
        |call| {
            (is_just_split(call) && call.case.timing == Timing::PowerCut)
                .then(|| has_all_parts(call) && keeps_vote(call) != Some(false))
        },
    ),
    Check::new("3B.split_ready", "Each of the other regions gets a peer (`born`).", |call| {
        Some(has_new_peers(call))
    }),
    Check::new(
        "3B.split_ready",
        "Returns false if this store gets no peer, because that peer was removed before the split.",
        |call| {
            let region = call.case.contested(call.slot);
            let peer = call.seen.peers.iter().find(|peer| peer.region == region.id);
            call.case.loses_a_part().then(|| peer.is_none_or(|peer| peer.range.is_none()))
        },
    ),
    Check::new(
        "3B.split_ready",
        "Then none of the region's data stays (`discard_split_data`).",
        |call| {
            let Moment::Split { has_discarded } = call.moment else { return None };
            let applies = call.case.loses_a_part() && call.case.timing != Timing::PowerCut;
            applies.then_some(has_discarded)
        },
    ),
    Check::new(
        "3B.split_ready",
        "The peer keeps the term and the vote of an uninitialized peer before it.",
        keeps_vote,
    ),
    Check::new(
        "3B.split_ready",
        "A candidate that has asked the uninitialized peer for its vote still gets an answer.",
        |call| {
            // A peer that campaigns itself is in a later term, and need not answer.
            let is_asked = call.case.earlier == Earlier::Voting && !call.case.leads;
            (is_just_split(call) && is_asked && call.case.timing != Timing::PowerCut)
                .then(|| call.has_voted())
        },
    ),
    Check::new(
        "3B.split_ready",
        "Clients of the old leader see no gap: its store's new peers do not wait for an election \
         timeout.",
        |call| {
            let leads = |part| call.peer_with(part).is_some_and(|peer| peer.role == Role::Leader);
            // A peer that has voted for another candidate may leave the election to that one.
            let mut parts = born(call);
            let has_voted = matches!(call.case.earlier, Earlier::Voted | Earlier::Voting);
            parts.retain(|part| !has_voted || part.id != call.case.contested(call.slot).id);
            (call.moment == Moment::NextTick).then(|| parts.iter().all(leads))
        },
    ),
    Check::new("3B.split_ready", "The other stores leave the election to them.", |call| {
        let mut sent = call.seen.sent.iter().filter_map(|sent| sent.message.as_ref());
        (is_just_split(call) && !call.case.leads)
            .then(|| !sent.any(|sent| sent.msg_type() == MessageType::MsgRequestVote))
    }),
    Check::new(
        "3B.split_ready",
        "The scheduler learns of the split at once, from the old region's heartbeat and from one \
         report of all parts.",
        |call| {
            let kept = Some(call.case.kept(call.slot));
            let has_heartbeat = call.seen.heartbeats.iter().any(|beat| beat.region == kept);
            (call.moment == Moment::NextTick)
                .then(|| has_heartbeat && call.seen.splits == [call.case.parts(call.slot)])
        },
    ),
    Check::new("3B.split_ready", "Only the leader's store sends that report.", |call| {
        (!call.case.leads).then_some(call.seen.splits.is_empty())
    }),
    Check::new("3B.split_ready", "all parts get an equal share of the old region's size", |call| {
        let parts = call.case.parts(call.slot);
        let share = SIZE / parts.len() as u64;
        let mut reports = call
            .seen
            .heartbeats
            .iter()
            .filter(|beat| beat.region.as_ref().is_some_and(|region| parts.contains(region)));
        matches!(call.moment, Moment::NextTick | Moment::Elected)
            .then(|| reports.all(|beat| beat.approximate_size.abs_diff(share) < share / 10))
    }),
    Check::new(
        "3B.split_ready",
        "The store's map has the old region with its new range. ... the store's map gets its \
         region.",
        |call| {
            let is_right = |(id, part): (u64, Region)| {
                call.peer(id).is_none() == call.case.gets_peer(call.slot, &part)
            };
            (call.moment == Moment::Probed)
                .then(|| (PROBE..).zip(call.case.parts(call.slot)).all(is_right))
        },
    ),
    Check::new(
        "3B.gate",
        "The store's map has the region with its new range, which is no longer claimed.",
        |call| {
            let peer = call.peer_with(&call.case.contested(call.slot));
            (call.moment == Moment::Later && call.case.origin != Origin::Start)
                .then(|| peer.is_some_and(|peer| peer.applied == SNAPSHOT_INDEX))
        },
    ),
];

/// Returns splits in two and in three parts, with each of these earlier peers in each new region.
fn with_earlier_peers(base: Split, peers: &[Earlier]) -> Vec<Split> {
    let mut cases = Vec::new();
    for (keys, earlier_at, right_derive) in
        [(KEYS[0], 0, true), (KEYS[0], 0, false), (KEYS[1], 0, false), (KEYS[1], 1, true)]
    {
        let case = Split { keys, right_derive, earlier_at, ..base };
        cases.extend(peers.iter().map(|&earlier| Split { earlier, ..case }));
    }
    cases
}

// graded: 3B after 3B.split_ready, chapter-3b.md#after-a-split, since 0.1.18
/// A store keeps the contracts of `on_split` and `born` in every small case.
///
/// A leader and a follower split a region in two and in three parts. A new region may have an
/// uninitialized peer already, which has voted, is destroyed, or is newer. The power may fail. The
/// test reads the store's map by asking for room in each part.
///
/// Hint: the failure names the sentence. What does your code skip if there is an earlier peer?
fn every_small_split_starts_its_regions(run: &mut Run<'_, Cluster>) -> Outcome {
    use Earlier::{Absent, Destroyed, Newer, Voted, Voting};
    let all = [Absent, Voted, Voting, Destroyed, Newer];
    let timed = |timing| Split { timing, ..Split::PLAIN };
    let mut plain = with_earlier_peers(Split::PLAIN, &all);
    let origins = [Origin::FirstSnapshot, Origin::LaterSnapshot];
    plain.extend(origins.map(|origin| Split { origin, ..Split::PLAIN }));
    plain.push(Split { members: MEMBERS_OF_LEARNER, ..Split::PLAIN });
    // A leader would refuse ids that are in use, so its earlier peers appear after the proposal.
    let mut leaders = with_earlier_peers(Split { leads: true, ..timed(Timing::During) }, &all);
    leaders.push(Split { members: &[ME], leads: true, ..timed(Timing::During) });
    let groups = [
        plain,
        leaders,
        with_earlier_peers(timed(Timing::BeforeRestart), &[Voted, Destroyed]),
        with_earlier_peers(timed(Timing::PowerCut), &[Absent, Voted, Destroyed]),
        with_earlier_peers(timed(Timing::LatePowerCut), &[Newer]),
        with_earlier_peers(timed(Timing::Election), &[Absent]),
        vec![timed(Timing::Removal)],
        vec![Split { leads: true, ..timed(Timing::Removal) }],
    ];
    check_all(run, &STARTING, &groups)
}
