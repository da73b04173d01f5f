//! The leader's view of its followers: late and duplicated answers, and answers from non-members
//! (sections 5.3 and 5.5).

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages::{accepted, append, message, refused, vote};
use crate::harness::notation;
use crate::harness::protocol::{Input, RaftNode, Role};
use crate::harness::world::{Lab, Node, ScriptedPeers, Setup, World, expect};

holes::graded_tests!(RaftNode);

fn matched(node: &mut Node, follower: u64) -> Outcome<u64> {
    let status = node.status()?;
    let found = status.progress.iter().find(|(id, _, _)| *id == follower);
    Ok(found.map_or(0, |(_, matched, _)| *matched))
}

fn expect_match(node: &mut Node, follower: u64, expected: u64, why: &str) -> Outcome {
    let seen = matched(node, follower)?;
    expect::that(
        seen == expected,
        format!("match of n{follower} should be {expected}"),
        why,
        format!("it is {seen}; {}", notation::status(node.id, &node.status()?)),
    )
}

/// Returns the leader of a group of this size in term 1. Its followers have stored all `count`
/// entries.
fn leader<'l>(lab: &'l Lab<'l>, size: u64, count: u64) -> Outcome<(Node<'l>, ScriptedPeers)> {
    let mut peers = ScriptedPeers::new(&(2..=size).collect::<Vec<_>>());
    let mut node = lab.node(Setup::new(1, size))?;
    peers.elect(&mut node)?;
    for _ in 1..count {
        let sent = node.offer(b"some data")?;
        peers.talk(&mut node, sent)?;
    }
    peers.beats(&mut node, 3)?;
    Ok((node, peers))
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#replication
/// The match index of a follower never falls within a term.
///
/// Answers overtake each other. An older one that arrives later contains nothing new.
///
/// Hint: keep the larger of the match index and the index in the answer.
fn the_match_index_never_falls(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, 3, 5)?;
    expect_match(&mut node, 2, 5, "n2 acknowledged 5 entries")?;
    for late in [3, 1, 0, 5, 4] {
        node.tell(accepted(2, 1, 1, late))?;
        let why = format!("n2 had acknowledged 5, then its late answer for {late} arrived");
        expect_match(&mut node, 2, 5, &why)?;
        expect::commit(&mut node, 5, &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#replication
/// An acknowledgement counts only for the entries up to its index, not for entries that were sent
/// later.
///
/// Those may have been lost. With `match = next - 1`, a leader commits entries that no other node
/// has.
///
/// Hint: use the index in the answer.
fn an_acknowledgement_counts_only_up_to_its_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, 3, 2)?;
    for _ in 0..4 {
        node.offer(b"some data")?;
    }
    for index in 3..=6 {
        node.tell(accepted(2, 1, 1, index))?;
        let why = format!(
            "four proposals have the indexes 3 to 6; n2 acknowledged up to {index}, n3 only up to 2"
        );
        expect_match(&mut node, 2, index, &why)?;
        expect_match(&mut node, 3, 2, &why)?;
        expect::commit(&mut node, index, &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#replication, since 0.1.13
/// Neither the answer to a heartbeat nor a refusal raises a follower's match index.
///
/// A heartbeat compares no logs, and the hint of a refusal only says where they *may* agree.
///
/// Hint: the next index is a guess, and the match index is a fact. Which answer proves a fact?
fn only_an_acknowledgement_raises_the_match_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for m in [message(MessageType::MsgHeartbeatResponse, 2, 1, 4), refused(2, 1, 4, 3, (2, 2))] {
        let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 3]))?;
        node.campaign()?;
        node.tell(vote(3, 1, 4, true))?;
        let got = notation::message(&m);
        node.tell(m)?;
        let why = format!("n1 leads with [1..2@1 3@3 4@4], and the only answer of n2 is {got}");
        expect_match(&mut node, 2, 0, &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#replication
/// A new leader starts with match index 0 for every follower, even if it led before (figure 2).
///
/// Entries that a follower acknowledged earlier may have been overwritten since.
///
/// Hint: set up the state of each follower at every election that you win. `reset` clears the
/// progress of every member.
fn a_new_leader_resets_every_match_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, 3, 5)?;
    node.tell(append(2, 1, 2, (5, 1), Vec::new()))?;
    expect::role(&mut node, Role::Follower, 2, "n2 leads term 2")?;
    peers.only(&[]);
    node.campaign()?;
    node.tell(vote(3, 1, 3, true))?;
    expect::role(&mut node, Role::Leader, 3, "n3 granted its vote in term 3")?;
    let why = "n1 led term 1 and all nodes acknowledged 5; n2 led term 2; n1 leads term 3 and has no answer yet";
    expect_match(&mut node, 2, 0, why)?;
    expect_match(&mut node, 3, 0, why)?;
    node.ticks(3)?;
    expect::commit(&mut node, 5, why)
}

// graded: 2AB after 2AB.accepted, chapter-2aa.md#the-naive-version-that-fails
/// A leader does not count acknowledgements of an older term.
///
/// They are about a log that may have been overwritten since. This matters when a deposed leader is
/// elected again.
///
/// Hint: ignore answers of older terms in the same way as requests of older terms. Does `reset`
/// (stage 2AA) clear the progress of each member?
fn an_answer_of_an_older_term_is_not_counted(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, 3, 1)?;
    node.offer(b"in term 1")?;
    node.tell(append(2, 1, 2, (1, 1), Vec::new()))?;
    node.campaign()?;
    node.tell(vote(3, 1, 3, true))?;
    expect::role(&mut node, Role::Leader, 3, "n3 granted its vote in term 3")?;
    for term in [1, 2] {
        for from in [2, 3] {
            node.tell(accepted(from, 1, term, 3))?;
        }
        let why = format!(
            "it leads term 3 with the log [1..2@1 3@3]; it received acknowledgements up to 3 of term {term}"
        );
        expect::commit(&mut node, 1, &why)?;
        expect_match(&mut node, 2, 0, &why)?;
    }
    node.tell(accepted(2, 1, 3, 3))?;
    expect::commit(&mut node, 3, "n2 acknowledged 3 in term 3")
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#commit
/// Only the acknowledgements of voters count for a majority.
///
/// Learners and removed nodes may answer, too.
///
/// Hint: look up the sender before you store anything.
fn answers_of_non_members_are_not_counted(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut peers = ScriptedPeers::new(&[2, 3, 4, 5, 6]);
    let mut node = lab.node(Setup::new(1, 5).learners(&[6]))?;
    peers.elect(&mut node)?;
    peers.beats(&mut node, 3)?;
    node.offer(b"some data")?;
    for stranger in [6, 7, 8, 9] {
        node.tell(accepted(stranger, 1, 1, 2))?;
    }
    let why = "only n1 of the voters n1 to n5 has stored 2@1; the learner n6 and the unknown nodes n7 to n9 acknowledged it";
    expect::commit(&mut node, 1, why)?;
    node.tell(accepted(2, 1, 1, 2))?;
    node.tell(accepted(3, 1, 1, 2))?;
    expect::commit(&mut node, 2, "n1, n2 and n3 of five have stored 2@1")
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#commit
/// Each append carries the leader's commit index (figure 2, leaderCommit).
///
/// So under load, a follower can apply its entries with the next append, and need not wait for a
/// heartbeat.
///
/// Hint: an append checks the follower's log, so it can carry your whole commit index. Set `commit`
/// in the message.
fn an_append_carries_the_commit_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, 3, 4)?;
    let why = "all its four entries are committed, and another one was proposed";
    let sent = node.offer(b"some data")?;
    for to in [2, 3] {
        expect::some(&sent, &format!("an append of 5@1 to n{to} with commit 4"), why, |m| {
            (m.msg_type(), m.to, m.commit) == (MessageType::MsgAppend, to, 4)
                && m.entries.iter().any(|e| (e.index, e.term) == (5, 1))
        })?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2aa.md#heartbeats
/// A heartbeat carries the smaller of the commit index and the follower's match index.
///
/// So a follower learns the commit index even if the append with it was lost. After its match
/// index, a follower may have entries of another leader.
///
/// Hint: each follower gets its own value. Take the smaller of `committed` and the follower's match
/// index.
fn a_heartbeat_caps_the_commit_index_at_the_match_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 1]).term(1))?;
    node.campaign()?;
    node.tell(vote(3, 1, 2, true))?;
    node.tell(accepted(2, 1, 2, 4))?;
    let why = "n2 has acknowledged all four entries, and n3 none yet";
    expect::commit(&mut node, 4, why)?;
    let sent = node.ticks(5)?;
    for (to, commit) in [(2, 4), (3, 0)] {
        expect::some(&sent, &format!("a heartbeat to n{to} with commit {commit}"), why, |m| {
            (m.msg_type(), m.to, m.commit) == (MessageType::MsgHeartbeat, to, commit)
        })?;
    }
    Ok(())
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#hints
/// After a refusal, the next append starts after the last entry that can be in both logs.
///
/// A refusal names an entry of the follower's log and its term. Entries of larger terms cannot be
/// in that log, so the leader skips them all at once. It goes back no further, because sending
/// entries again costs time. With term 0, only the index of the hint is known.
///
/// Hint: call `find_conflict_by_term` with the hint on the leader's own log. The next append starts
/// after the result.
fn a_refused_leader_skips_entries_that_cannot_match(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let log = [1, 1, 1, 3, 3, 3, 5];
    for (hint, base) in
        [((6, 2), (3, 1)), ((6, 4), (6, 3)), ((5, 3), (5, 3)), ((2, 1), (2, 1)), ((5, 0), (5, 3))]
    {
        let mut node = lab.node(Setup::new(1, 3).log(&log).term(5))?;
        node.campaign()?;
        node.tell(vote(3, 1, 6, true))?;
        let m = refused(2, 1, 6, 7, hint);
        let why = format!(
            "its log is {}, and n2 refused an append after 7@5: {}",
            notation::log(&log),
            notation::message(&m)
        );
        let sent = node.tell(m)?;
        let next = expect::one(&sent, MessageType::MsgAppend, &why)?;
        expect::that(
            (next.index, next.log_term) == base,
            format!("the next append should start after {}", notation::at(base.0, base.1)),
            &why,
            notation::message(next),
        )?;
    }
    Ok(())
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#refusals
/// Late, repeated or invalid refusals do not change the match index, and the follower still gets
/// all entries.
///
/// The next index always stays at least 1.
///
/// Hint: an unsigned subtraction must not go below zero. Does this refusal answer the last append?
fn late_refusals_do_no_harm(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, 3, 4)?;
    for round in 0..3 {
        for base in [0, 1, 3, 4, 5] {
            for hint in [(0, 0), (1, 1), (3, 1), (4, 1)] {
                node.tell(refused(2, 1, 1, base, hint))?;
                let status = node.status()?;
                let (_, matched, next) =
                    status.progress.iter().find(|(id, _, _)| *id == 2).copied().unwrap_or_default();
                expect::that(
                    matched == 4 && (1..=6).contains(&next),
                    "after a late refusal, match of n2 should be 4, and next between 1 and 6",
                    format!(
                        "n2 had acknowledged all 4 entries, then a refusal of {base} with hint {} arrived",
                        notation::at(hint.0, hint.1)
                    ),
                    format!("match is {matched}, next is {next} (round {round})"),
                )?;
            }
        }
    }
    let sent = node.offer(b"some data")?;
    peers.talk(&mut node, sent)?;
    peers.beats(&mut node, 4)?;
    let why = "after late refusals, a proposal was made, and all followers answered correctly";
    expect_match(&mut node, 2, 5, why)?;
    expect::commit(&mut node, 5, why)?;
    // The same at the start of a log, where the leader cannot go back any further.
    let mut node = lab.node(Setup::new(1, 3))?;
    node.campaign()?;
    node.tell(vote(3, 1, 1, true))?;
    for _ in 0..5 {
        node.tell(refused(2, 1, 1, 0, (0, 0)))?;
    }
    let mut peers = ScriptedPeers::new(&[2, 3]);
    peers.beats(&mut node, 4)?;
    expect_match(
        &mut node,
        2,
        1,
        "n2 refused an append after index 0 five times, then all followers answered correctly",
    )
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#refusals
/// A follower that is far behind gets the complete log of the leader (section 5.3).
///
/// The leader goes back until the logs agree, then sends all later entries.
///
/// Hint: on a refusal, lower the next index and send again. On an acknowledgement, raise it.
fn a_follower_far_behind_is_brought_in_line(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for log in [&[1, 1, 1, 1, 1, 1, 1, 1][..], &[1, 2, 3, 4, 5, 6], &[4; 12]] {
        let mut node = lab.node(Setup::new(1, 3).log(log))?;
        let mut peers = ScriptedPeers::new(&[2, 3]);
        peers.elect(&mut node)?;
        peers.beats(&mut node, 20)?;
        let last = log.len() as u64 + 1;
        let why = format!(
            "its log is {}, n2 and n3 had no entries, and twenty heartbeat intervals have passed",
            notation::log(log)
        );
        for id in [2, 3] {
            expect_match(&mut node, id, last, &why)?;
            expect::that(
                peers.last(id) == last,
                "a follower did not get the leader's log",
                &why,
                format!("n{id} has entries up to {}", peers.last(id)),
            )?;
        }
        expect::commit(&mut node, last, &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#hints
/// A leader skips conflicting entries a term at a time, not one by one (section 5.3).
///
/// Here, a follower that was cut off has 200 entries that must be replaced.
///
/// Hint: on a refusal, find the largest index at which both logs may agree. An entry with a later
/// term, in either log, cannot match.
fn a_long_conflict_is_skipped_in_few_steps(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let tail = |term: u64| -> Vec<u64> { [vec![1; 20], vec![term; 200]].concat() };
    for (ours, theirs) in [(5, 4), (4, 5), (4, 3)] {
        let mut leader_log = tail(ours);
        leader_log.push(6);
        let mut net = lab.net(vec![
            Setup::new(1, 3).log(&leader_log),
            Setup::new(2, 3).log(&tail(theirs)),
            Setup::new(3, 3).log(&leader_log),
        ])?;
        net.campaign(1)?;
        net.beats(1)?;
        // Accepted appends do not count, because a leader may send the entries one by one.
        let answers =
            net.sent.iter().filter(|packet| packet.kind() == MessageType::MsgAppendResponse);
        let refusals = answers.filter(|packet| packet.msg.from == 2 && packet.msg.reject).count();
        let log = [leader_log, vec![7]].concat();
        let why = format!(
            "n1 leads with 20 entries of term 1 and 200 of term {ours}; n2 had 200 of term {theirs} instead"
        );
        net.expect_log(2, &log, &why)?;
        expect::that(
            refusals <= 30,
            "the leader needed more than 30 appends to find where two logs agree",
            why,
            format!("n2 refused {refusals} appends until the logs agreed"),
        )?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#how-much-to-send
/// A follower that was reported as unreachable gets all missing entries when it is back.
///
/// The transport reports that it cannot reach a follower. Unanswered appends are then lost. The
/// leader finds out where the logs agree, and continues from there.
///
/// Hint: send an append when a follower that is behind answers a heartbeat. The report leads back
/// to `Probe`, where `next` is `match + 1`.
fn an_unreachable_follower_is_served_again(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, 3, 2)?;
    peers.only(&[3]);
    for _ in 0..5 {
        let sent = node.offer(b"some data")?;
        peers.talk(&mut node, sent)?;
    }
    let _ = node.order(Input::ReportUnreachable(2))?;
    node.settle()?;
    peers.only(&[2, 3]);
    peers.beats(&mut node, 4)?;
    let why = "n2 was unreachable while five entries were sent, and has been back for four heartbeat intervals";
    expect_match(&mut node, 2, 7, why)?;
    node.tell(message(MessageType::MsgHeartbeatResponse, 2, 1, 1))?;
    expect::that(
        peers.last(2) == 7,
        "a follower that is reachable again got no entries",
        why,
        format!("the last index of n2 is {}", peers.last(2)),
    )
}
