//! Replication in a whole group, step by step.

use proto::eraftpb::MessageType;
use sim::failure::{Failure, Outcome};

use crate::harness::messages::{append, entries};
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Net, Setup, World};

holes::graded_tests!(RaftNode);

/// Returns the data of all entries that a node has applied, without empty ones.
fn data(net: &Net, id: u64) -> Vec<Vec<u8>> {
    let all = net.nodes[&id].executed.iter();
    all.filter(|entry| !entry.data.is_empty()).map(|entry| entry.data.to_vec()).collect()
}

fn expect_data(net: &Net, id: u64, expected: &[&[u8]], why: &str) -> Outcome {
    let seen = data(net, id);
    if seen == expected {
        return Ok(());
    }
    let show = |all: Vec<String>| format!("[{}]", all.join(", "));
    Err(Failure::broke(
        format!("n{id} did not apply the proposals in their order"),
        format!("{why}: {}", show(expected.iter().map(|d| sim::failure::show(d)).collect())),
        format!("it applied {}", show(seen.iter().map(|d| sim::failure::show(d)).collect())),
    ))
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#invariants
/// All nodes apply all proposals in the same order, even if different leaders received them.
///
/// Hint: the log defines the order.
fn proposals_reach_every_log_in_one_order(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = lab.group(3)?;
    let all: [&[u8]; 5] = [b"one", b"two", b"three", b"four", b"five"];
    net.campaign(1)?;
    net.propose(1, all[0])?;
    net.propose(1, all[1])?;
    net.campaign(2)?;
    net.propose(2, all[2])?;
    net.campaign(3)?;
    net.propose(3, all[3])?;
    net.propose(3, all[4])?;
    net.beats(3)?;
    for id in 1..=3 {
        net.expect_commit(id, 8, "three elections and five proposals, no message lost")?;
        expect_data(&net, id, &all, "n1, n2 and n3 led in turn, and the proposals were")?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#commit
/// A proposal is applied only if a majority of the group stores it (section 5.3).
///
/// Hint: a majority of the configuration, not of the nodes that answer.
fn a_proposal_needs_a_majority(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let rows: [(u64, &[u64], bool); 6] = [
        (3, &[], true),
        (3, &[3], true),
        (3, &[2, 3], false),
        (4, &[2, 3], false),
        (5, &[2, 3], true),
        (5, &[2, 3, 4], false),
    ];
    for (size, cut, success) in rows {
        let mut net = lab.group(size)?;
        net.campaign(1)?;
        net.beats(1)?;
        for id in cut {
            net.isolate(*id);
        }
        net.propose(1, b"some data")?;
        net.beats(1)?;
        let why = format!(
            "n1 leads a group of {size} nodes, {cut:?} are cut off, and one proposal was made"
        );
        net.expect_commit(1, if success { 2 } else { 1 }, &why)?;
        let expected: &[&[u8]] = if success { &[b"some data"] } else { &[] };
        for id in net.ids() {
            expect_data(&net, id, if cut.contains(&id) { &[] } else { expected }, &why)?;
        }
    }
    Ok(())
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#how-much-to-send
/// A follower that was cut off gets all missing entries when it is back, without a new proposal
/// (section 5.3).
///
/// Its answer to a heartbeat shows the leader that it is reachable.
///
/// Hint: if a follower answers a heartbeat and is behind, send it an append.
fn a_lagging_follower_is_found_by_heartbeats(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = lab.group(5)?;
    net.campaign(1)?;
    net.beats(1)?;
    net.isolate(5);
    for data in [b"one", b"two"] {
        net.propose(1, data)?;
    }
    net.beats(1)?;
    net.expect_commit(5, 1, "it has been cut off since the first entry was committed")?;
    net.heal();
    net.beats(1)?;
    let why =
        "n5 was cut off for two proposals; it is back, and three heartbeat intervals have passed";
    net.expect_log(5, &[1, 1, 1], why)?;
    net.expect_commit(5, 3, why)
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#proposals
/// A new leader commits the entries that it has from its predecessor without waiting for a new
/// proposal (section 8).
///
/// It does so with the empty entry of its own term.
///
/// Hint: send the empty entry at once, and count its copies like any other (section 5.4.2). See
/// `open_term`.
fn entries_of_earlier_terms_are_committed_with_the_next(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = lab.group(5)?;
    net.campaign(1)?;
    net.beats(1)?;
    for id in [3, 4, 5] {
        net.cut(1, id);
    }
    for data in [b"one", b"two"] {
        net.propose(1, data)?;
    }
    net.beats(1)?;
    net.expect_commit(1, 1, "it reaches only n2 of five nodes")?;
    net.heal();
    net.campaign(2)?;
    net.beats(2)?;
    let why = "n1 left two entries on n1 and n2; then n2 was elected, and nothing was proposed";
    net.expect_role(2, Role::Leader, why)?;
    for id in 1..=5 {
        net.expect_commit(id, 4, why)?;
        expect_data(&net, id, &[b"one", b"two"], why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.refused, chapter-2aa.md#votes
/// A candidate with a higher term and a shorter log deposes the leader, but does not win (sections
/// 5.1 and 5.4.1).
///
/// Two nodes that cannot reach each other both campaign. The one that was cut off returns with the
/// higher term.
///
/// Hint: the term of a vote request matters even if its log is refused.
fn candidates_duel_until_the_better_log_wins(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = lab.group(3)?;
    net.cut(1, 3);
    net.campaign(1)?;
    net.campaign(3)?;
    net.expect_role(1, Role::Leader, "n1 and n2 voted for it in term 1")?;
    net.expect_role(3, Role::Candidate, "n2 had voted for n1 in term 1")?;
    net.heal();
    net.campaign(3)?;
    let why = "n3, which has no entry, campaigned in term 2; n1 and n2 have 1@1";
    for id in 1..=3 {
        net.expect_role(id, Role::Follower, why)?;
        let status = net.status(id)?;
        if status.term != 2 {
            return Err(Failure::broke(
                "a node is not in term 2",
                why,
                notation::status(id, &status),
            ));
        }
    }
    net.expect_log(1, &[1], why)?;
    net.expect_log(2, &[1], why)?;
    net.expect_log(3, &[], why)?;
    net.campaign(2)?;
    net.beats(2)?;
    for id in 1..=3 {
        net.expect_log(id, &[1, 3], "then n2 campaigned in term 3")?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2aa.md#following-a-leader
/// A candidate that hears from the leader of its own term follows it and gets its log and commit
/// index.
///
/// Hint: a candidate handles an append of its own term like a follower.
fn a_candidate_concedes_and_catches_up(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = lab.group(3)?;
    net.isolate(1);
    net.campaign(1)?;
    net.campaign(3)?;
    net.heal();
    net.beats(3)?;
    net.propose(3, b"some data")?;
    net.beats(3)?;
    let why = "n1 was cut off and campaigned in term 1, and n3 won that term; then all links worked again, and a proposal was made";
    net.expect_role(1, Role::Follower, why)?;
    for id in 1..=3 {
        net.expect_log(id, &[1, 1], why)?;
        net.expect_commit(id, 2, why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2aa.md#terms
/// A late append from a deposed leader changes nothing on the leader of a later term.
///
/// Hint: ignore messages of older terms before you do anything else.
fn an_old_leaders_append_changes_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = lab.group(3)?;
    for id in [1, 2, 1] {
        net.campaign(id)?;
    }
    net.beats(1)?;
    net.send(append(2, 1, 2, (2, 2), entries(3, &[2])))?;
    net.propose(1, b"some data")?;
    net.beats(1)?;
    for id in 1..=3 {
        let why = "n1 leads term 3; an append that n2 sent in term 2 arrived late; then a proposal was made";
        net.expect_log(id, &[1, 2, 3, 3], why)?;
        net.expect_commit(id, 4, why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2aa.md#heartbeats
/// A heartbeat lets a follower commit only entries that are known to be the leader's.
///
/// Here, a deposed leader has its own entries at indexes that the new leader has committed. Until
/// an append has replaced them, the deposed leader must not commit any of them.
///
/// Hint: send each follower the smaller of its match index and the commit index.
fn a_heartbeat_commits_only_matching_entries(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (lost, made) in [(1, 1), (5, 3), (5, 10)] {
        let mut net = lab.group(3)?;
        net.campaign(1)?;
        net.beats(1)?;
        net.isolate(1);
        for _ in 0..lost {
            net.propose(1, b"lost")?;
        }
        net.campaign(2)?;
        for _ in 0..made {
            net.propose(2, b"made")?;
        }
        net.beats(2)?;
        let why = format!(
            "n1 was cut off and has {lost} entries of its own; n2 was elected and committed {made} proposals"
        );
        net.expect_commit(1, 1, &why)?;
        net.expect_commit(2, 2 + made, &why)?;
        net.expect_commit(3, 2 + made, &why)?;
        net.heal();
        net.ignore(MessageType::MsgAppend);
        net.beats(2)?;
        net.expect_commit(1, 1, &format!("{why}; now n1 gets n2's heartbeats, but no append"))?;
        net.heal();
        net.beats(2)?;
        net.expect_commit(1, 2 + made, &format!("{why}; now all links work"))?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#the-log
/// The uncommitted entries of a deposed leader are replaced by those of its successor, and are
/// never applied.
///
/// Hint: find the conflict by index and term, and remove everything after it.
fn a_deposed_leader_gives_up_its_tail(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = lab.group(5)?;
    net.campaign(1)?;
    net.propose(1, b"kept")?;
    net.beats(1)?;
    net.isolate(1);
    for _ in 0..6 {
        net.propose(1, b"lost")?;
    }
    net.campaign(2)?;
    net.propose(2, b"new")?;
    net.beats(2)?;
    net.heal();
    net.beats(2)?;
    let why = "n1 was cut off and has six entries of its own; n2 was elected and got one proposal; all links work again";
    net.expect_role(1, Role::Follower, why)?;
    for id in 1..=5 {
        net.expect_log(id, &[1, 1, 2, 2], why)?;
        net.expect_commit(id, 4, why)?;
        expect_data(&net, id, &[b"kept", b"new"], why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#replication
/// When a follower has acknowledged all entries, its match index is the leader's last index, and
/// its next index is one more.
///
/// Hint: when no append is unanswered, the next index is one above the match index.
fn progress_follows_the_acknowledgements(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let log = [1, 1, 1];
    let mut net = lab.net((1..=3).map(|id| Setup::new(id, 3).log(&log)).collect())?;
    net.campaign(1)?;
    net.propose(1, b"some data")?;
    net.beats(1)?;
    let status = net.status(1)?;
    let expected: Vec<_> = (1..=3).map(|id| (id, 5, 6)).collect();
    sim::failure::expect_eq(
        || "the leader's progress of its followers is wrong (id, match, next)".into(),
        &expected,
        &status.progress,
    )
}
