//! A follower that receives a snapshot (section 7; figure 13, InstallSnapshot RPC).

use proto::eraftpb::{Message, MessageType};
use sim::failure::{Outcome, show};

use crate::harness::messages::{append, entries, install, snapshot};
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Node, Setup, World, expect};

holes::graded_tests!(RaftNode);

pub(crate) fn last_is(node: &mut Node, index: u64, term: u64, commit: u64, why: &str) -> Outcome {
    let text = format!("at {} with commit index {commit}", notation::at(index, term));
    expect::status(node, &text, why, |s| {
        (s.last_index, s.last_term, s.committed) == (index, term, commit)
    })
}

// graded: 2CA after 2CA.log_restore, chapter-2ac.md#several-writes-at-once, since 0.1.12
/// Once a Ready with a snapshot is advanced, no later Ready has that snapshot.
///
/// Hint: `RawNode::stored` (stage 2AC) takes the snapshot out of the unstable part.
fn a_snapshot_is_in_only_one_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    let first = node.begin_write(install(2, 1, 5, snapshot(9, 4, &[1, 2, 3], b"state")))?;
    let again = node.take()?.filter(|taken| first.snapshot.is_some() && taken.snapshot.is_some());
    expect::that(
        again.is_none(),
        "a snapshot is handed out twice",
        format!("this was stored and advanced: {}", first.show()),
        format!("then came {}", again.map(|taken| taken.show()).unwrap_or_default()),
    )
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#the-followers-four-cases
/// If the log lacks the last entry of a snapshot, the snapshot replaces the whole log (section 7).
///
/// The follower's log then begins after the snapshot. A Ready hands the snapshot to the driver, and
/// the answer acknowledges its index.
///
/// Hint: the log becomes empty. The entry before its first one has the snapshot's index and term.
fn a_snapshot_replaces_a_log_that_lacks_its_end(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for log in [&[][..], &[1, 1], &[1, 1, 1, 2, 2], &[4; 9], &[2; 20]] {
        let mut node = lab.node(Setup::new(1, 3).log(log))?;
        let m = install(2, 1, 12, snapshot(11, 11, &[1, 2, 3], b"the state"));
        let why =
            format!("its log was {}, and it got {}", notation::log(log), notation::message(&m));
        let sent = node.tell(m)?;
        last_is(&mut node, 11, 11, 11, &why)?;
        let disk = node.disk.durable();
        expect::that(
            disk.truncated == (11, 11)
                && disk.snapshot_data == b"the state"
                && disk.entries.is_empty(),
            "the snapshot was not handed out to the driver",
            &why,
            format!(
                "on disk: {} after {}, data {}",
                notation::entries(&disk.entries),
                notation::at(disk.truncated.0, disk.truncated.1),
                show(&disk.snapshot_data)
            ),
        )?;
        let answer = expect::one(&sent, MessageType::MsgAppendResponse, &why)?;
        expect::that(
            !answer.reject && answer.index == 11,
            "a snapshot was not acknowledged with its index",
            &why,
            notation::message(answer),
        )?;
    }
    Ok(())
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#beyond-the-paper
/// A snapshot also replaces entries that no Ready has handed out yet.
///
/// An append and a snapshot may arrive between two Readys.
///
/// Hint: drop the whole log, written or not. `unstable` starts again after the snapshot.
fn a_snapshot_replaces_entries_that_are_not_written_yet(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.deliver(&append(2, 1, 1, (0, 0), entries(1, &[1, 1, 1])).into())?;
    node.deliver(&install(3, 1, 4, snapshot(11, 4, &[1, 2, 3], b"the state")).into())?;
    node.settle()?;
    let why = "[1..3@1] and a snapshot up to 11@4 arrived before the next Ready";
    last_is(&mut node, 11, 4, 11, why)?;
    let disk = node.disk.durable();
    expect::that(
        disk.truncated == (11, 4) && disk.entries.is_empty(),
        "entries that a snapshot replaced were written after it",
        why,
        format!(
            "its disk holds {} after {}",
            notation::entries(&disk.entries),
            notation::at(disk.truncated.0, disk.truncated.1)
        ),
    )
}

// graded: 2CA after 2CA.restore, chapter-2c.md#the-followers-four-cases
/// A snapshot whose entries are all committed here changes nothing.
///
/// It is a late message and must not return the state machine to an older state.
///
/// Hint: compare its index with the commit index first.
fn an_old_snapshot_changes_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for index in 1..=3 {
        let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 1, 1]).applied(3))?;
        let m = install(2, 1, 2, snapshot(index, 1, &[1, 2, 3], b"old"));
        let why = format!(
            "its log is [1..4@1], 3 is committed and applied, and it got {}",
            notation::message(&m)
        );
        node.tell(m)?;
        last_is(&mut node, 4, 1, 3, &why)?;
        expect::log(&mut node, &[1, 1, 1, 1], &why)?;
    }
    // The terms of compacted entries are unknown, so only the index shows that this snapshot is
    // old.
    for (index, term) in [(5, 1), (7, 2), (8, 1)] {
        let setup = Setup::new(1, 3).snapshot(8, 2, b"newer").log(&[2, 2]).commit(9);
        let mut node = lab.node(setup)?;
        node.settle()?;
        let m = install(2, 1, 2, snapshot(index, term, &[1, 2, 3], b"old"));
        let got = notation::message(&m);
        let why = format!("its log is [9..10@2] after 8@2, 9 is committed, and it got {got}");
        node.tell(m)?;
        last_is(&mut node, 10, 2, 9, &why)?;
        expect::log(&mut node, &[2, 2], &why)?;
    }
    Ok(())
}

// graded: 2CA after 2CA.restore, chapter-2c.md#the-followers-four-cases
/// A node acknowledges an ignored snapshot with its commit index.
///
/// Otherwise, the leader assumes that the follower still needs the snapshot, and sends it forever.
///
/// Hint: the committed entries are in every leader's log.
fn an_ignored_snapshot_is_answered_with_the_commit_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (index, committed) in [(1, 3), (2, 4)] {
        let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 1, 1]).applied(committed))?;
        let m = install(2, 1, 2, snapshot(index, 1, &[1, 2, 3], b"old"));
        let why = format!("{committed} is committed here, and it got {}", notation::message(&m));
        let sent = node.tell(m)?;
        let answer = expect::one(&sent, MessageType::MsgAppendResponse, &why)?;
        expect::that(
            !answer.reject && answer.index == committed,
            format!("an ignored snapshot was not acknowledged with the commit index {committed}"),
            &why,
            notation::message(answer),
        )?;
    }
    Ok(())
}

// graded: 2CA after 2CA.restore, chapter-2c.md#the-followers-four-cases
/// If the log has the last entry of a snapshot, it keeps all later entries (figure 13, rule 6).
///
/// They may have been acknowledged.
///
/// Hint: in this case, only the commit index moves.
fn a_snapshot_that_matches_the_log_keeps_later_entries(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 2, 2, 2]).applied(1))?;
    node.settle()?;
    let m = install(2, 1, 3, snapshot(3, 2, &[1, 2, 3], b"at 3"));
    let why = format!(
        "its log was [1..2@1 3..5@2], 1 was committed, and it got {}",
        notation::message(&m)
    );
    let sent = node.tell(m)?;
    expect::status(&mut node, "at 5@2 with commit index 3", &why, |s| {
        (s.last_index, s.last_term) == (5, 2) && s.committed == 3
    })?;
    let kept = node.log(4, 6)?;
    expect::that(
        kept.as_ref().is_ok_and(|kept| kept.iter().map(|e| e.term).eq([2, 2])),
        "entries after a snapshot are lost",
        &why,
        format!(
            "asked for entries 4 to 5, it returns {}",
            kept.map_or_else(|why| why, |e| notation::entries(&e))
        ),
    )?;
    let answer = expect::one(&sent, MessageType::MsgAppendResponse, &why)?;
    expect::that(
        !answer.reject && (3..=5).contains(&answer.index),
        "the snapshot was not acknowledged",
        why,
        notation::message(answer),
    )
}

// graded: 2CA after 2CA.restore, chapter-2c.md#the-followers-four-cases, since 0.1.13
/// The answer to a snapshot acknowledges no uncommitted entry after that snapshot.
///
/// The log keeps such entries if it has the snapshot's last one, but they may be another leader's.
///
/// Hint: answer with your commit index, not with the end of your log.
fn a_snapshot_acknowledges_no_unchecked_entry(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 2, 2, 2]))?;
    let sent = node.tell(install(2, 1, 3, snapshot(3, 2, &[1, 2, 3], b"at 3")))?;
    let why = "its log is [1..2@1 3..5@2], and the leader of term 3 sent a snapshot up to 3@2";
    expect::some(&sent, "an acknowledgement of exactly 3", why, |m| !m.reject && m.index == 3)
        .map(drop)
}

// graded: 2CA after 2CA.log_restore, chapter-2aa.md#terms
/// A node that receives a snapshot follows its sender, as after any other message from a leader.
///
/// The snapshot sets the term and the leader, and makes a candidate a follower.
///
/// Hint: treat it like an append.
fn a_snapshot_identifies_the_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (campaigns, term) in [(0, 2), (2, 2), (1, 5)] {
        let mut node = lab.node(Setup::new(1, 3))?;
        for _ in 0..campaigns {
            node.campaign()?;
        }
        node.tell(install(2, 1, term, snapshot(11, 1, &[1, 2, 3], b"x")))?;
        let why = format!(
            "after {campaigns} campaigns it got a snapshot from n2, the leader of term {term}"
        );
        expect::role(&mut node, Role::Follower, term, &why)?;
        expect::status(&mut node, "following n2", &why, |s| s.leader == 2)?;
    }
    Ok(())
}

// graded: 2CA after 2CA.log_restore, chapter-2aa.md#timeouts, since 0.1.13
/// Every snapshot from the leader restarts a follower's election timer, even an old one (section
/// 7).
///
/// Hint: restart the timer before you decide whether you need the snapshot.
fn a_snapshot_restarts_the_election_timer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(2))?;
    for index in [5, 6, 7, 8, 3, 3, 3] {
        node.tell(install(2, 1, 2, snapshot(index, 2, &[1, 2, 3], b"x")))?;
        node.ticks(node.config().election_tick - 1)?;
        let why = format!("less than an election timeout ago, n2 sent it a snapshot up to {index}");
        expect::role(&mut node, Role::Follower, 2, &why)?;
    }
    Ok(())
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#the-followers-four-cases
/// After a snapshot, the members of the group are those in the snapshot (section 7).
///
/// Earlier membership changes may have been compacted. From then on, only these members vote.
///
/// Hint: the snapshot's `ConfState` replaces the configuration.
fn a_snapshot_brings_its_configuration(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(2, 3))?;
    node.tell(install(1, 2, 2, snapshot(11, 2, &[2, 3, 4], b"x")))?;
    expect::status(&mut node, "following n1", "n1 sent it the snapshot", |s| s.leader == 1)?;
    let sent = node.campaign()?;
    let why = "its group was n1 to n3; it installed a snapshot with the members n2 to n4, and then it campaigned";
    let asked: std::collections::BTreeSet<u64> = sent
        .iter()
        .filter(|packet| packet.kind() == MessageType::MsgRequestVote)
        .map(|packet| packet.msg.to)
        .collect();
    expect::that(
        asked == [3, 4].into(),
        "a candidate did not ask exactly the other voters of its snapshot",
        why,
        format!("it asked {asked:?} for their votes"),
    )?;
    node.tell(crate::harness::messages::vote(1, 2, 3, true))?;
    expect::role(&mut node, Role::Candidate, 3, "n1 granted its vote, but is no longer a member")?;
    node.tell(crate::harness::messages::vote(4, 2, 3, true))?;
    expect::role(&mut node, Role::Leader, 3, "n4, a member, granted its vote")?;
    let mut node = lab.node(Setup::new(2, 3))?;
    node.tell(install(1, 2, 2, snapshot(11, 2, &[1, 3, 4], b"x")))?;
    let last = node.status()?.last_index;
    expect::that(
        last == 0,
        "a node installed a snapshot of a group that it does not belong to",
        "n1 sent n2 a snapshot up to 11; its members are n1, n3 and n4",
        format!("the log of n2 ends at {last}"),
    )
}

// graded: 2CA after 2CA.restore, chapter-2c.md#the-followers-four-cases, since 0.1.17
/// A snapshot that does not replace the log does not replace the members either.
///
/// The node applies its own entries instead, and the changes of members among them.
///
/// Hint: call `set_conf` only when you know that the snapshot will be installed.
fn a_snapshot_that_is_not_installed_keeps_the_members(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for index in [1, 3] {
        let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 1]).applied(2))?;
        node.tell(install(2, 1, 2, snapshot(index, 1, &[1, 2, 4], b"x")))?;
        let why = format!(
            "its group is n1 to n3, and its log [1..3@1]; it got a snapshot up to {index}@1 with \
             the members n1, n2 and n4, and then it campaigned"
        );
        expect::some(&node.campaign()?, "a vote request to n3", &why, |m| {
            m.msg_type() == MessageType::MsgRequestVote && m.to == 3
        })?;
    }
    Ok(())
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#the-followers-four-cases
/// A node acknowledges a snapshot only after the snapshot is durable.
///
/// The acknowledgement promises that the node has all entries up to the snapshot's index.
///
/// Hint: a MsgAppendResponse always goes into `persisted_messages`.
fn a_snapshot_is_durable_before_it_is_acknowledged(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.deliver(&install(2, 1, 2, snapshot(11, 2, &[1, 2, 3], b"x")).into())?;
    let why = "n2 sent it a snapshot up to 11@2";
    let (mut last, mut must_sync) = (0, false);
    while let Some(taken) = node.ready()? {
        expect::none(
            &taken.messages,
            MessageType::MsgAppendResponse,
            &format!("{why}; nothing is durable yet"),
        )?;
        last = taken.number;
        must_sync |= taken.snapshot.is_some() && taken.must_sync;
    }
    expect::that(
        must_sync,
        "a Ready with a snapshot does not have `must_sync` set",
        why,
        "no Ready with a snapshot had `must_sync` set",
    )?;
    let sent = [node.persisted(last)?, node.settle()?].concat();
    expect::some(&sent, "an acknowledgement of 11", why, |m| {
        m.msg_type() == MessageType::MsgAppendResponse && !m.reject && m.index == 11
    })?;
    Ok(())
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#the-followers-four-cases
/// A snapshot that arrives twice is installed once.
///
/// Networks duplicate messages. The second one is handled like any old snapshot.
///
/// Hint: its index is already committed.
fn a_snapshot_that_arrives_twice_is_installed_once(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    let m = install(2, 1, 2, snapshot(11, 2, &[1, 2, 3], b"x"));
    node.tell(m.clone())?;
    node.tell(append(2, 1, 2, (11, 2), entries(12, &[2, 2])))?;
    node.deliver(&m.into())?;
    let why = "it installed a snapshot up to 11, got 12 and 13, and then the same snapshot again";
    while let Some(taken) = node.ready()? {
        expect::that(
            taken.snapshot.is_none(),
            "a snapshot was installed twice",
            why,
            format!("Ready {} contains it again", taken.number),
        )?;
        node.persisted(taken.number)?;
    }
    last_is(&mut node, 13, 2, 11, why)
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#snapshots
/// Entries that follow a snapshot are stored, committed and applied as usual.
///
/// The next append names the index and term of the snapshot's last entry.
///
/// Hint: the term at the snapshot's index must be known.
fn replication_continues_after_a_snapshot(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 1]))?;
    node.tell(install(2, 1, 3, snapshot(11, 2, &[1, 2, 3], b"x")))?;
    let m = append(2, 1, 3, (11, 2), entries(12, &[3, 3]));
    let sent = node.tell(Message { commit: 12, ..m })?;
    let why = "it installed a snapshot up to 11@2, and got [12..13@3] with commit index 12";
    let answer = expect::one(&sent, MessageType::MsgAppendResponse, why)?;
    expect::that(
        !answer.reject && answer.index == 13,
        "the append was refused",
        why,
        notation::message(answer),
    )?;
    expect::log(&mut node, &[3, 3], why)?;
    let seen: Vec<u64> = node.executed.iter().map(|entry| entry.index).collect();
    expect::that(
        seen == [12],
        "a node did not apply exactly the committed entries after a snapshot",
        why,
        format!("it applied {seen:?}"),
    )?;
    node.crash()?;
    node.settle()?;
    expect::log(&mut node, &[3, 3], &format!("{why}; then it crashed"))?;
    expect::status(&mut node, "at 13@3", "it crashed and restarted", |s| {
        (s.last_index, s.last_term) == (13, 3)
    })
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#what-the-disk-still-has, since 0.1.13
/// After a snapshot has replaced a longer log, new entries are not durable until they are written.
///
/// The disk may still hold the old log's entries at their indexes.
///
/// Hint: a snapshot lowers your durable index, as a conflict does. That index is `persisted`.
fn a_snapshot_lowers_the_durable_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1; 9]))?;
    node.begin_write(install(2, 1, 3, snapshot(5, 2, &[1, 2, 3], b"x")))?;
    // `Discipline` fails if the entry is handed out before its write has finished.
    node.tell(Message { commit: 6, ..append(2, 1, 3, (5, 2), entries(6, &[3])) })?;
    let why =
        "a snapshot up to 5@2 replaced [1..9@1], 6@3 is committed, and all writes have finished";
    expect::handed_out(&node, 6, why)
}

// graded: 2CA after 2CA.log_restore, chapter-2ab.md#restarts
/// A node that crashes before a snapshot is durable restarts with its old log, and can install the
/// snapshot again.
///
/// Hint: the snapshot was not acknowledged, so no other node depends on it.
fn a_crash_before_the_snapshot_is_durable_forgets_it(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1]).applied(1))?;
    let m = install(2, 1, 2, snapshot(11, 2, &[1, 2, 3], b"x"));
    node.deliver(&m.clone().into())?;
    while node.ready()?.is_some() {}
    node.crash()?;
    last_is(&mut node, 2, 1, 1, "it got a snapshot and crashed before the snapshot was durable")?;
    node.tell(m)?;
    last_is(&mut node, 11, 2, 11, "it got the snapshot again")
}
