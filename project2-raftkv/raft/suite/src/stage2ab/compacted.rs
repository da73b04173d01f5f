//! Replication on a log whose beginning is compacted. No test here needs a snapshot.

use proto::eraftpb::{Message, MessageType};
use sim::failure::{Failure, Outcome};

use crate::harness::messages::{append, entries, refused, vote};
use crate::harness::notation;
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Lab, Setup, World, expect};

holes::graded_tests!(RaftNode);

/// Returns n1 of three, with entries of these terms after the compacted entry 8@2.
fn compacted(terms: &[u64]) -> Setup {
    Setup::new(1, 3).snapshot(8, 2, b"state").log(terms)
}

/// Returns true if a leader has reached the empty hole that sends a snapshot. That is right, because
/// it may act on a refusal at once instead of in the next Ready.
pub(super) fn wants_a_snapshot(failure: &Failure) -> bool {
    failure.hole() == Some("2CA.send_snapshot")
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#the-log, since 0.1.12
/// A follower appends and replaces entries right after its last compacted entry.
///
/// Hint: the last compacted entry can be a base, so you need its term. The storage knows it,
/// although `first_index` is above it.
fn an_append_may_follow_the_last_compacted_entry(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for log in [&[][..], &[2, 2, 2], &[3]] {
        let mut node = lab.node(compacted(log))?;
        let m = append(2, 1, 3, (8, 2), entries(9, &[3, 3]));
        let had = notation::entries(&entries(9, log));
        let why = format!("its log was {had} after 8@2, and it got {}", notation::message(&m));
        let sent = node.tell(m.clone())?;
        expect::some(&sent, "an acknowledgement of 10", &why, |m| !m.reject && m.index == 10)?;
        expect::log(&mut node, &[3, 3], &why)?;
        // The commit comes after the write, so that a wrong durable index fails only its own test.
        node.tell(Message { commit: 9, ..m })?;
        expect::commit(&mut node, 9, &format!("{why}, and then the same with commit=9"))?;
    }
    Ok(())
}

// graded: 2AB after 2AB.handle_append, chapter-2ab.md#the-log, since 0.1.13
/// A follower accepts an append whose base it has compacted.
///
/// It cannot compare the term there. But compacted entries are committed, so the leader has them
/// too. The answer names the commit index or the end of the append.
///
/// Hint: if the base is before your commit index, answer with that index before you look up a term.
fn an_append_with_a_compacted_base_is_accepted(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (base, terms) in [((2, 1), &[1, 2][..]), ((7, 2), &[2]), ((7, 2), &[2, 2]), ((0, 0), &[1])]
    {
        let mut node = lab.node(compacted(&[2, 2]))?;
        let m = append(2, 1, 3, base, entries(base.0 + 1, terms));
        let why = format!("its log is [9..10@2] after 8@2, and it got {}", notation::message(&m));
        let end = base.0 + terms.len() as u64;
        let expected = "an acknowledgement of the commit index 8, or of the end of the append,";
        expect::some(&node.tell(m)?, expected, &why, |m| {
            m.msg_type() == MessageType::MsgAppendResponse
                && !m.reject
                && [8, end].contains(&m.index)
        })?;
        expect::status(&mut node, "at last entry 10@2", &why, |s| s.last_index == 10)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.find_conflict_by_term, chapter-2ab.md#hints, since 0.1.12
/// A follower refuses an append even if none of its entries after the compacted ones can match.
///
/// Hint: the search for the hint must stop at the last compacted entry. It also stops at `floor`.
fn a_follower_with_a_compacted_log_refuses_an_append(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(compacted(&[4, 4]))?;
    let m = append(2, 1, 5, (10, 3), Vec::new());
    let why = format!("its log is [9..10@4] after 8@2, and it got {}", notation::message(&m));
    expect::some(&node.tell(m)?, "a refusal", &why, |m| {
        m.msg_type() == MessageType::MsgAppendResponse && m.reject
    })
    .map(drop)
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#commit, since 0.1.12
/// A leader with a compacted log waits for a majority, and then commits.
///
/// Until its followers answer, the majority's index is 0, which is compacted. That is not an error.
///
/// Hint: compare the majority's index with the commit index before you look up its term. See
/// `maybe_commit`.
fn a_leader_commits_on_a_compacted_log(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for log in [&[][..], &[2, 2]] {
        let (mut node, mut peers) = lab.leader(compacted(log))?;
        let sent = node.offer(b"data")?;
        peers.talk(&mut node, sent)?;
        let why = "its log starts after 8@2, and both followers have acknowledged all entries";
        expect::commit(&mut node, 10 + log.len() as u64, why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#refusals, since 0.1.16
/// When a member refuses the last compacted entry as a base, its next index falls below the first
/// index of the leader's log.
///
/// That is how the leader learns that the member needs a snapshot (stage 2CA). Otherwise it sends
/// the refused append again and again.
///
/// Hint: in `handle_refused` and `maybe_decrease`, only the match index is a lower limit for the
/// next index. Neither `first_index` nor the commit index is one.
fn a_refusal_may_lead_into_the_compacted_entries(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for hint in [(3, 1), (0, 0), (8, 1)] {
        let mut node = lab.node(compacted(&[]))?;
        node.campaign()?;
        node.tell(vote(2, 1, 3, true))?;
        let m = refused(2, 1, 3, 8, hint);
        let why = format!("its log is [9@3] after 8@2, and it got {}", notation::message(&m));
        // A Ready would send the snapshot. If that has left at once, the next index may be past it.
        match node.deliver(&m.into()) {
            Err(failure) if wants_a_snapshot(&failure) => continue,
            delivered => delivered?,
        }
        let next = node.status()?.progress.iter().find(|p| p.0 == 2).map_or(0, |p| p.2);
        expect::that(
            next <= 8 || node.settle()?.iter().any(|sent| sent.kind() == MessageType::MsgSnapshot),
            "the leader would repeat the append that n2 has just refused",
            why,
            format!("the next index of n2 is {next}, and must be at most 8"),
        )?;
    }
    Ok(())
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads, since 0.1.12
/// A leader with a compacted log releases reads at its commit index.
///
/// Hint: an index is not a position in a list.
fn a_leader_reads_on_a_compacted_log(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = lab.leader(compacted(&[]))?;
    node.request_read(b"read")?;
    peers.beats(&mut node, 2)?;
    expect::read(&node, b"read", 9, "its log starts after 8@2, and its own entry 9 is committed")
}
