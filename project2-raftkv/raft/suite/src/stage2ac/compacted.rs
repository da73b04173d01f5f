//! A node whose log begins after a snapshot. These tests need only the restart, not sending or
//! installing snapshots.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages::{append, entries, install, request_vote, snapshot};
use crate::harness::notation;
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Lab, Setup, World, expect};
use crate::stage2ca::install::last_is;

holes::graded_tests!(RaftNode);

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#beyond-the-paper
/// A restarted node hands out the committed entries after its snapshot, and none before.
///
/// Hint: the first entry of the log has the snapshot's index plus one. That is the storage's
/// `first_index`.
fn a_restart_resumes_after_its_snapshot(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let setup = Setup::new(1, 3).snapshot(2, 1, b"x").log(&[1, 2, 2]).commit(4);
    let mut node = lab.node(setup)?;
    let why = "its disk holds a snapshot up to 2@1, [3@1 4..5@2] after it, and commit index 4";
    node.settle()?;
    last_is(&mut node, 5, 2, 4, why)?;
    let seen: Vec<u64> = node.executed.iter().map(|entry| entry.index).collect();
    expect::that(
        seen == [3, 4],
        "a restarted node did not hand out the entries after its snapshot",
        why,
        format!("it handed out {seen:?}"),
    )
}

// graded: 2AC after 2AC.on_persist, chapter-2ab.md#the-log
/// A log whose entries are all compacted still has a last index and a last term (section 5.4.1).
///
/// Votes depend on them.
///
/// Hint: they come from the snapshot.
fn an_empty_log_still_knows_its_last_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (last, expected) in
        [((7, 3), false), ((8, 2), false), ((99, 2), false), ((8, 3), true), ((1, 4), true)]
    {
        let mut node = lab.node(Setup::new(1, 3).snapshot(8, 3, b"x"))?;
        let why = format!(
            "its log is empty after a snapshot up to 8@3, and the candidate's ends with {}",
            notation::at(last.0, last.1)
        );
        expect::status(&mut node, "at 8@3", &why, |s| (s.last_index, s.last_term) == (8, 3))?;
        let sent = node.tell(request_vote(2, 1, 9, last))?;
        let answer = expect::one(&sent, MessageType::MsgRequestVoteResponse, &why)?;
        expect::that(
            answer.reject != expected,
            format!("the vote should have been {}", if expected { "granted" } else { "refused" }),
            &why,
            notation::message(answer),
        )?;
    }
    let mut node = lab.node(Setup::new(1, 3).snapshot(8, 3, b"x"))?;
    let sent = node.campaign()?;
    expect::some(
        &sent,
        "a RequestVote with last=8@3",
        "its log is empty after a snapshot up to 8@3",
        |m| m.msg_type() == MessageType::MsgRequestVote && (m.index, m.log_term) == (8, 3),
    )?;
    Ok(())
}

// graded: 2AC after 2AC.on_persist, chapter-2ab.md#the-log
/// A node accepts a late append whose entries it has already committed and compacted.
///
/// The append was sent before the compaction. Its entries are committed, so both logs agree on
/// them. The answer names the commit index or the end of the append. There is no conflict and no
/// reason to panic.
///
/// Hint: if the base is before your commit index, answer before you look up any term.
fn a_late_append_of_compacted_entries_is_acknowledged(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).snapshot(8, 2, b"x").log(&[2, 2]).commit(9))?;
    node.settle()?;
    for (base, count) in [((2, 1), 3), ((7, 2), 1), ((6, 2), 4), ((0, 0), 1), ((8, 2), 1)] {
        let m = append(2, 1, 2, base, entries(base.0 + 1, &vec![2; count]));
        let why = format!(
            "its log is [9..10@2] after 8@2, 9 is committed, and it got the late {}",
            notation::message(&m)
        );
        let sent = node.tell(m)?;
        let answer = expect::one(&sent, MessageType::MsgAppendResponse, &why)?;
        expect::that(
            !answer.reject && answer.index <= 10,
            "a late append was refused, or acknowledged beyond the end of the log",
            &why,
            notation::message(answer),
        )?;
        expect::log(&mut node, &[2, 2], &why)?;
        expect::commit(&mut node, 9, &why)?;
    }
    Ok(())
}

// graded: 2AC after 2AC.on_persist, chapter-2aa.md#terms
/// A node ignores the snapshot of an older term (section 5.1).
///
/// Hint: ignore messages of older terms before you do anything else.
fn a_snapshot_of_an_older_term_is_ignored(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1]).term(5))?;
    let m = install(2, 1, 4, snapshot(11, 4, &[1, 2, 3], b"stale"));
    let why = format!("it is in term 5, and got {}", notation::message(&m));
    let sent = node.tell(m)?;
    last_is(&mut node, 1, 1, 0, &why)?;
    let ok = sent.iter().all(|packet| packet.msg.reject || packet.msg.index == 0);
    expect::that(
        ok,
        "a snapshot of an older term was acknowledged",
        why,
        crate::harness::messages::show_all(&sent),
    )
}
