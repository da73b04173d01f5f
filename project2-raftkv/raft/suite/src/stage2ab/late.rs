//! Answers that reach a leader late, twice or never, and state of an earlier leadership.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use super::compacted::wants_a_snapshot;
use crate::harness::messages::{Packet, accepted, heartbeat, refused, show_all, vote};
use crate::harness::notation;
use crate::harness::protocol::{Input, RaftNode};
use crate::harness::world::{Lab, Node, Setup, World, expect};

holes::graded_tests!(RaftNode);

/// Returns the leader of term 5. Its follower has acknowledged 1@5, and `count` more entries
/// were proposed one by one.
fn streaming<'l>(lab: &'l Lab<'l>, window: usize, count: u64) -> Outcome<Node<'l>> {
    let setup =
        Setup::new(1, 2).term(4).with(|c| (c.max_inflight_msgs, c.max_size_per_msg) = (window, 1));
    let (mut node, _) = lab.leader(setup)?;
    for _ in 0..count {
        node.offer(b"data")?;
    }
    Ok(node)
}

/// Checks that the messages carry exactly the entries at these indexes.
fn expect_sent(sent: &[Packet], indexes: &[u64], what: &str, why: &str) -> Outcome {
    let seen = sent.iter().flat_map(|packet| &packet.msg.entries).map(|e| e.index);
    expect::that(seen.eq(indexes.iter().copied()), what, why, format!("sent: {}", show_all(sent)))
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#replication, since 0.1.4
/// An acknowledgement does not make a leader send the entries after it again.
///
/// They are still on their way.
///
/// Hint: may an acknowledgement lower the next index? See `maybe_update`. If it does not, look at
/// the first entry that `maybe_send_append` reads.
fn an_acknowledgement_repeats_no_entries(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = streaming(&lab, 8, 0)?;
    // A leader that waits for each answer sends only the first of these entries.
    let before = [node.offer(b"data")?, node.offer(b"data")?, node.offer(b"data")?].concat();
    let end = before.iter().flat_map(|p| &p.msg.entries).map(|e| e.index).max().unwrap_or(0);
    let sent = node.tell(accepted(2, 1, 5, 2))?;
    expect::that(
        sent.iter().flat_map(|p| &p.msg.entries).all(|e| e.index > end),
        "an entry was sent again after an acknowledgement",
        format!("the entries up to {end} were sent, and n2 acknowledged 2"),
        format!("sent: {}", show_all(&sent)),
    )
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#how-much-to-send, since 0.1.4
/// An acknowledgement makes room for exactly as many appends as it covers.
///
/// Earlier acknowledgements may be lost, and this one may arrive twice.
///
/// Hint: see `inflights.free_to`. Give `Progress::sent` the last index of the append, not of the
/// log.
fn an_acknowledgement_frees_the_appends_that_it_covers(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = streaming(&lab, 3, 9)?;
    let why =
        "the window holds three appends of one entry; 2, 3 and 4 were sent, and n2 acknowledged 3";
    expect_sent(
        &node.tell(accepted(2, 1, 5, 3))?,
        &[5, 6],
        "exactly the entries 5 and 6 should fill the window",
        why,
    )?;
    expect_sent(
        &node.tell(accepted(2, 1, 5, 3))?,
        &[],
        "more entries were sent after a repeated acknowledgement",
        why,
    )
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#commit, since 0.1.16
/// An acknowledgement that commits nothing causes no append to the other members.
///
/// Each of those would be acknowledged in turn.
///
/// Hint: call `tell_commit` only if the commit index has moved.
fn an_unchanged_commit_index_is_not_sent(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = lab.leader(Setup::new(1, 5))?;
    node.offer(b"data")?;
    let mut sent = node.tell(accepted(2, 1, 1, 2))?;
    sent.retain(|packet| packet.msg.to != 2);
    let why = "all five voters know that 1 is committed; 2@1 was sent, and only n2 acknowledged it";
    expect::none(&sent, MessageType::MsgAppend, why)
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#refusals, since 0.1.4
/// A leader ignores the refusal of a base that the member has acknowledged since.
///
/// Hint: compare the refused base with the match index.
fn a_refusal_of_acknowledged_entries_is_ignored(run: &mut World) -> Outcome {
    ignores_late_refusal(run, 2)
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#refusals, since 0.1.17
/// A leader also ignores a refusal whose base is the very entry that the member acknowledged last.
///
/// Hint: the entry at the match index is acknowledged, too. See `maybe_decrease`.
fn a_refusal_of_the_match_index_is_ignored(run: &mut World) -> Outcome {
    ignores_late_refusal(run, 3)
}

/// Checks that a refusal of this base causes no append, after the member has acknowledged 3.
fn ignores_late_refusal(run: &mut World, base: u64) -> Outcome {
    let lab = Lab::new(run);
    let mut node = streaming(&lab, 8, 3)?;
    node.tell(accepted(2, 1, 5, 3))?;
    let sent = node.tell(refused(2, 1, 5, base, (1, 5)))?;
    expect_sent(
        &sent,
        &[],
        "entries were sent again after a late refusal",
        &format!("n2 acknowledged 3; then its refusal of base {base} arrived"),
    )
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#refusals, since 0.1.4
/// A probing leader ignores a refusal that does not answer its latest probe.
///
/// Otherwise each duplicate starts another series of probes.
///
/// Hint: which base did the latest probe have?
fn only_the_refusal_of_the_latest_probe_counts(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 2).log(&[1, 1, 1, 4]))?;
    node.campaign()?;
    node.tell(vote(2, 1, 5, true))?;
    let refusal = refused(2, 1, 5, 4, (2, 1));
    node.tell(refusal.clone())?;
    let why = "n2 refused base 4, and the leader went back; then the same refusal arrived again";
    expect_sent(&node.tell(refusal)?, &[], "entries were sent again after a repeated refusal", why)
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#refusals, since 0.1.16
/// The next probe starts before the refused base, even if the hint does not.
///
/// Otherwise a wrong hint would make the leader repeat the same probe forever.
///
/// Hint: the refused base and the hint are both limits for the next index. Take the lower one.
fn the_next_probe_starts_before_the_refused_base(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for hint in [(3, 0), (9, 0), (9, 1)] {
        let mut node = lab.node(Setup::new(1, 2).log(&[1, 1, 1]))?;
        node.campaign()?;
        node.tell(vote(2, 1, 2, true))?;
        let m = refused(2, 1, 2, 3, hint);
        let why = format!("n1 leads with [1..3@1 4@2], and got {}", notation::message(&m));
        expect::some(&node.tell(m)?, "an append with a base before 3", &why, |m| {
            m.msg_type() == MessageType::MsgAppend && m.index < 3
        })?;
    }
    Ok(())
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#refusals, since 0.1.4
/// A leader handles a refusal whose hint points at a compacted entry.
///
/// Hint: the follower may name an index whose term you no longer know. For a compacted entry,
/// `RaftLog::term` returns `None`.
fn a_compacted_entry_is_not_a_storage_failure(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 2).snapshot(8, 2, b"state at 8").log(&[4]))?;
    node.campaign()?;
    node.tell(vote(2, 1, 5, true))?;
    let answer = match node.order(Input::Step(Packet::from(refused(2, 1, 5, 9, (3, 1))).bytes)) {
        Err(failure) if wants_a_snapshot(&failure) => return Ok(()),
        answer => answer?,
    };
    let why = "its log starts after 8@2, and n2 refused an append with the hint 3@1";
    expect::that(
        answer.is_ok(),
        "a leader returned an error for a valid refusal",
        why,
        notation::answer(&answer),
    )
}

// graded: 2AB after 2AB.accepted, chapter-2aa.md#heartbeats, since 0.1.4
/// A heartbeat never carries more than the leader's own commit index.
///
/// Hint: the commit index in a heartbeat has two upper limits, and the match index is only one. See
/// `send_heartbeats` (stage 2AA).
fn a_heartbeat_commits_no_more_than_the_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 4))?;
    node.campaign()?;
    for m in [vote(2, 1, 1, true), vote(3, 1, 1, true), accepted(2, 1, 1, 1)] {
        node.tell(m)?;
    }
    let why = "only n2 of four voters has acknowledged 1@1, so nothing is committed";
    let sent = node.ticks(1)?;
    expect::that(
        sent.iter().all(|p| p.msg.commit == 0),
        "a leader announces an entry that is not committed",
        why,
        show_all(&sent),
    )
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#proposals, since 0.1.4
/// Proposals of an earlier leadership do not count towards the limit of a new one.
///
/// Hint: `reset` (stage 2AA) clears `uncommitted_size`.
fn a_new_leadership_has_room_for_proposals(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let setup =
        Setup::new(1, 3).with(|c| (c.max_uncommitted_size, c.max_size_per_msg) = (100, 100));
    let (mut node, mut peers) = lab.leader(setup)?;
    node.offer(&[0; 80])?;
    node.tell(heartbeat(2, 1, 4, 0))?;
    peers.elect(&mut node)?;
    let answer = node.propose(&[0; 80])?;
    let why = "n1 was deposed with an uncommitted proposal and elected again; this is its first proposal since";
    expect::that(
        answer.is_ok(),
        "a new leader refused its first proposal",
        why,
        notation::answer(&answer),
    )
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads, since 0.1.4
/// An answer to a heartbeat of an older term confirms no read.
///
/// Each leadership counts its rounds from the start, so an old answer may carry the current number.
///
/// Hint: check the term of each message before you use its content. `meet_term` (stage 2AA) returns
/// false for every message of an older term.
fn a_heartbeat_answer_of_an_older_term_confirms_no_read(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = lab.leader(Setup::new(1, 3).term(4))?;
    node.request_read(b"read")?;
    for packet in node.settle()? {
        if let Some(answer) = peers.answer(&packet.msg) {
            node.tell(Message { term: 3, ..answer })?;
        }
    }
    let why = "n1 leads term 5, and all answers since the read request have term 3";
    expect::that(
        node.reads.is_empty(),
        "a read was released without an answer of the current term",
        why,
        "it released the read",
    )
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads, since 0.1.4
/// Each of several reads before one Ready is released, at an index that covers all earlier commits.
///
/// Hint: reads share a round, but each one waits with the commit index of its arrival.
fn reads_before_one_ready_each_see_their_commit_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = lab.leader(Setup::new(1, 3).term(4))?;
    let mut sent = node.offer(b"a")?;
    node.request_read(b"first")?;
    node.deliver(&accepted(2, 1, 5, 2).into())?;
    node.request_read(b"second")?;
    sent.extend(node.settle()?);
    peers.talk(&mut node, sent)?;
    peers.beats(&mut node, 2)?;
    let why = "before one Ready, a first read arrived, 2@5 was committed but not applied, and a second read arrived";
    expect::read(&node, b"first", 1, why)?;
    expect::read(&node, b"second", 2, why)
}
