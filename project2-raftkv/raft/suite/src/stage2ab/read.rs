//! Reads without a log entry: ReadIndex (section 8; thesis 6.4).
//!
//! A read request has a context. The node releases the read with an index. The read may be served
//! once that index is applied. Three conditions must hold. The leader has committed an entry of its
//! own term, so it knows the commit index. A majority has confirmed the leader *after* the request.
//! The leadership has not changed since the request.

use proto::eraftpb::{Message, MessageType};
use sim::failure::{Failure, Outcome};

use crate::harness::messages::{Packet, append, entries, message, vote};
use crate::harness::protocol::{Input, RaftNode, Role};
use crate::harness::world::{Lab, Net, Node, ScriptedPeers, Setup, World, expect};

holes::graded_tests!(RaftNode);

fn ask(node: &mut Node, context: &[u8]) -> Outcome<Vec<Packet>> {
    let _ = node.order(Input::ReadIndex(context.to_vec().into()))?;
    node.settle()
}

/// Returns the index at which the read with this context was released, if it was.
fn released(node: &Node, context: &[u8]) -> Option<u64> {
    node.reads.iter().find(|(_, ctx)| ctx == context).map(|(index, _)| *index)
}

fn is_released(node: &Node, context: &[u8], at: u64, why: &str) -> Outcome {
    match released(node, context) {
        Some(index) if index >= at => Ok(()),
        Some(index) => Err(Failure::broke(
            "a read would see the past",
            format!("{why}: all entries up to {at} are committed"),
            format!("n{} released the read at index {index}", node.id),
        )),
        None => Err(Failure::broke(
            "a read is never released",
            why,
            format!("n{} released {} reads, but not this one", node.id, node.reads.len()),
        )),
    }
}

fn is_held(node: &Node, context: &[u8], why: &str) -> Outcome {
    let index = released(node, context);
    expect::that(
        index.is_none(),
        "a read is released too early",
        why,
        format!("n{} released it at index {}", node.id, index.unwrap_or(0)),
    )
}

/// Lets a follower answer all messages to it, such as heartbeats that ask for confirmation.
fn confirm(node: &mut Node, sent: &[Packet], from: u64, peers: &mut ScriptedPeers) -> Outcome {
    let to: Vec<Message> = sent.iter().map(|m| m.msg.clone()).filter(|m| m.to == from).collect();
    to.iter().filter_map(|m| peers.answer(m)).try_for_each(|answer| node.tell(answer).map(drop))
}

/// Returns the leader of a group of this size, which has committed three entries, and its
/// followers.
fn leader<'l>(lab: &'l Lab<'l>, size: u64) -> Outcome<(Node<'l>, ScriptedPeers)> {
    let mut peers = ScriptedPeers::new(&(2..=size).collect::<Vec<_>>());
    let mut node = lab.node(Setup::new(1, size))?;
    peers.elect(&mut node)?;
    for _ in 0..2 {
        let sent = node.offer(b"some data")?;
        peers.talk(&mut node, sent)?;
    }
    peers.beats(&mut node, 3)?;
    Ok((node, peers))
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads
/// In a group of one, a read needs no confirmation by other nodes.
///
/// Hint: one node is already a quorum.
fn a_lone_node_reads_at_its_commit_index(run: &mut World) -> Outcome {
    reads_alone(run, Setup::new(1, 1))
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads, since 0.1.17
/// The only voter of a group releases a read without an answer from its learners.
///
/// Hint: let the quorum decide; see `confirm_reads`. `peers` and `progress` include the learners.
fn a_single_voter_reads_without_its_learners(run: &mut World) -> Outcome {
    reads_alone(run, Setup::new(1, 1).learners(&[2, 3]))
}

/// Checks that the only voter releases a read although no other node answers.
fn reads_alone(run: &mut World, setup: Setup) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(setup)?;
    node.campaign()?;
    node.offer(b"some data")?;
    ask(&mut node, b"read")?;
    is_released(&node, b"read", 2, "the only voter is the leader, and a read was requested")
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads
/// A leader releases a read only after a majority has confirmed that it is still the leader
/// (section 8).
///
/// Without these answers, there may be another leader with newer data.
///
/// Hint: let the read wait for a round of heartbeats. Release it when a majority, including this
/// node, has answered that round.
fn a_read_waits_for_a_majority(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, 5)?;
    let mut sent = ask(&mut node, b"read")?;
    is_held(
        &node,
        b"read",
        "a read was requested from the leader of five nodes, and no follower has answered since",
    )?;
    sent.extend(node.ticks(1)?);
    confirm(&mut node, &sent, 2, &mut peers)?;
    is_held(&node, b"read", "only the leader and n2 of five nodes have confirmed")?;
    confirm(&mut node, &sent, 3, &mut peers)?;
    is_released(&node, b"read", 3, "the leader, n2 and n3 of five have confirmed")
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads, since 0.1.13
/// Half of a group is not enough to confirm a read.
///
/// Hint: a read needs the same majority as an election: more than half, with this node counted
/// once.
fn half_of_a_group_confirms_no_read(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for size in [2, 4] {
        let (mut node, mut peers) = leader(&lab, size)?;
        let mut sent = ask(&mut node, b"read")?;
        sent.extend(node.ticks(1)?);
        for count in 1..=size / 2 {
            let why = format!("it is confirmed by {count} of {size} nodes, including the leader");
            is_held(&node, b"read", &why)?;
            confirm(&mut node, &sent, count + 1, &mut peers)?;
        }
        is_released(&node, b"read", 3, &format!("more than half of {size} nodes have confirmed"))?;
    }
    Ok(())
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads
/// Only answers to messages that were sent *after* a read request confirm that read.
///
/// An answer to an earlier heartbeat or read does not show that the node was still the leader at
/// the time of the request.
///
/// Hint: answers return the round of their heartbeat. It must be this read's round or a later one.
fn an_answer_to_an_earlier_heartbeat_confirms_no_read(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, 3)?;
    let mut early = node.ticks(1)?;
    early.extend(ask(&mut node, b"first")?);
    let mut late = ask(&mut node, b"second")?;
    late.extend(node.ticks(1)?);
    confirm(&mut node, &early, 2, &mut peers)?;
    node.tell(message(MessageType::MsgHeartbeatResponse, 2, 1, 1))?;
    node.tell(message(MessageType::MsgHeartbeatResponse, 3, 1, 1))?;
    let why = "two followers answered messages that were sent before the second read was requested";
    is_held(&node, b"second", why)?;
    is_released(
        &node,
        b"first",
        3,
        "n2 answered a message that was sent after the first read request",
    )?;
    confirm(&mut node, &late, 3, &mut peers)?;
    is_released(
        &node,
        b"second",
        3,
        "n3 answered a message that was sent after the second read request",
    )
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads, since 0.1.13
/// If the heartbeats for some reads are lost, answers to later heartbeats release all of them, in
/// the order of their requests.
///
/// Hint: every heartbeat that leaves after a read can confirm it, including those of the timer.
fn a_later_heartbeat_confirms_all_waiting_reads(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, 3)?;
    let names = ["one", "two", "three", "four"];
    for name in names {
        ask(&mut node, name.as_bytes())?;
    }
    peers.beats(&mut node, 1)?;
    let seen: Vec<_> = node.reads.iter().map(|(_, name)| String::from_utf8_lossy(name)).collect();
    expect::that(
        seen == names,
        "the waiting reads should all be released, in order",
        format!("the heartbeats for the reads {names:?} were lost; the next ones were answered"),
        format!("n1 released {seen:?}"),
    )
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads
/// Repeated answers from one follower count once, and answers from nodes outside the group do not
/// count.
///
/// Hint: store which nodes have confirmed, not how many.
fn answers_of_one_follower_count_once(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, 5)?;
    let mut sent = ask(&mut node, b"read")?;
    sent.extend(node.ticks(1)?);
    for _ in 0..4 {
        confirm(&mut node, &sent, 2, &mut peers)?;
    }
    for answer in sent.iter().filter_map(|packet| peers.answer(&packet.msg)) {
        node.tell(Message { from: 9, ..answer })?;
    }
    let why = "only the leader and n2 of five nodes have confirmed; the answer of n2 came four times, and n9 is not a member";
    is_held(&node, b"read", why)
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads
/// A new leader releases no read until an entry of its own term is committed (section 8).
///
/// Before that, its commit index may be behind the writes that clients know of.
///
/// Hint: refuse or hold reads until the entry at the commit index has your term.
fn a_read_needs_an_entry_of_the_leaders_own_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    // The log has three entries that may be committed. The node knows only that the first one is.
    let setup = Setup::new(1, 3).log(&[1, 1, 1]).commit(1);
    let mut peers = ScriptedPeers::like(&setup, &[2, 3]);
    let mut node = lab.node(setup)?;
    peers.only(&[]);
    node.campaign()?;
    node.tell(vote(2, 1, 2, true))?;
    expect::role(&mut node, Role::Leader, 2, "n2 granted its vote")?;
    let mut sent = ask(&mut node, b"read")?;
    sent.extend(node.ticks(1)?);
    sent.retain(|packet| packet.kind() == MessageType::MsgHeartbeat);
    peers.only(&[2, 3]);
    for from in [2, 3] {
        confirm(&mut node, &sent, from, &mut peers)?;
    }
    let why = "it leads term 2 and all nodes confirmed that, but no follower has acknowledged an entry of term 2";
    is_held(&node, b"read", why)?;
    peers.beats(&mut node, 5)?;
    expect::commit(&mut node, 4, "all nodes acknowledged the first entry of term 2")?;
    let sent = ask(&mut node, b"again")?;
    peers.talk(&mut node, sent)?;
    peers.beats(&mut node, 2)?;
    is_released(
        &node,
        b"again",
        4,
        "an entry of its own term is committed, and another read was requested",
    )
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads
/// A leader that was deposed while it was cut off releases no read.
///
/// It does not know of its successor, but it cannot reach a majority. When it learns of the new
/// leader, it still must not release the read.
///
/// Hint: pending reads end with the leadership.
fn a_deposed_leader_releases_no_read(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net: Net = lab.group(5)?;
    net.campaign(1)?;
    net.propose(1, b"old")?;
    net.beats(1)?;
    for id in [3, 4, 5] {
        net.cut(1, id);
        net.cut(2, id);
    }
    net.campaign(3)?;
    net.propose(3, b"new")?;
    net.beats(3)?;
    net.expect_role(1, Role::Leader, "it does not know yet that n3 was elected")?;
    net.read(1, b"read")?;
    net.beats(1)?;
    let why = "n1, the old leader, reaches only n2 of five nodes; n3 was elected and has committed an entry; a read was requested from n1";
    is_held(&net.nodes[&1], b"read", why)?;
    net.heal();
    net.beats(3)?;
    net.beats(3)?;
    is_held(&net.nodes[&1], b"read", why)?;
    net.read(3, b"now")?;
    net.beats(3)?;
    is_released(&net.nodes[&3], b"now", 4, "n3 leads, and all links work")
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads
/// Answers that arrive after the end of a leadership release none of its reads.
///
/// Answers that are still on their way belong to the old term.
///
/// Hint: drop pending reads whenever the role or the term changes.
fn a_pending_read_is_dropped_when_leadership_ends(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, 3)?;
    let mut sent = ask(&mut node, b"read")?;
    sent.extend(node.ticks(1)?);
    node.tell(append(2, 1, 2, (3, 1), Vec::new()))?;
    for from in [2, 3] {
        confirm(&mut node, &sent, from, &mut peers)?;
    }
    is_held(&node, b"read", "n2 deposed it in term 2 before any follower had answered")?;
    peers.elect(&mut node)?;
    for from in [2, 3] {
        confirm(&mut node, &sent, from, &mut peers)?;
    }
    is_held(
        &node,
        b"read",
        "it leads again in term 3, but the confirmations answer messages of term 1",
    )
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads, since 0.1.13
/// A read that was requested in one leadership is never released in a later one.
///
/// Another leader may have committed entries before the request, and the read's index lacks them.
///
/// Hint: forget the waiting reads when the leadership ends. `reset` (stage 2AA) calls
/// `reads.reset`.
fn a_new_leadership_releases_no_old_read(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, 3)?;
    ask(&mut node, b"old")?;
    node.tell(Message { commit: 4, ..append(2, 1, 2, (3, 1), entries(4, &[2])) })?;
    peers.elect(&mut node)?;
    // The new leadership gets more rounds than the old one had.
    peers.beats(&mut node, 10)?;
    let sent = ask(&mut node, b"new")?;
    peers.talk(&mut node, sent)?;
    peers.beats(&mut node, 1)?;
    let index = released(&node, b"old");
    expect::that(
        index.is_none(),
        "a read has outlived its leadership",
        "n1 got the read in term 1, when n2 had already committed 4@2; now n1 leads term 3",
        format!("n1 released it at index {}", index.unwrap_or(0)),
    )?;
    is_released(&node, b"new", 5, "it leads again, got a new read, and all nodes have confirmed")
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads, since 0.1.13
/// Answers that a node got in an earlier leadership confirm no read of the current one.
///
/// Hint: if your rounds start again with each leadership, so must the round that each follower has
/// answered. `reset` (stage 2AA) calls `Progress::reset`.
fn a_new_leadership_forgets_old_confirmations(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, 5)?;
    for context in [b"one", b"two"] {
        let sent = ask(&mut node, context)?;
        peers.talk(&mut node, sent)?;
    }
    node.tell(append(2, 1, 2, (3, 1), Vec::new()))?;
    peers.elect(&mut node)?;
    let sent = ask(&mut node, b"read")?;
    confirm(&mut node, &sent, 2, &mut peers)?;
    let why = "all five nodes answered n1 in term 1; it leads term 3, and only n2 has answered since the read request";
    is_held(&node, b"read", why)
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads, since 0.1.13
/// A leader that is elected again releases no read until an entry of its *new* term is committed
/// (section 8).
///
/// The leader in between may have committed more than this node knows.
///
/// Hint: do you remember that you have committed an entry of your own? That holds for one term.
fn each_leadership_commits_before_it_reads(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, 3)?;
    node.tell(append(2, 1, 2, (3, 1), entries(4, &[2])))?;
    node.campaign()?;
    node.tell(vote(3, 1, 3, true))?;
    expect::role(&mut node, Role::Leader, 3, "n3 granted its vote")?;
    let mut sent = ask(&mut node, b"read")?;
    sent.extend(node.ticks(1)?);
    sent.retain(|packet| packet.kind() == MessageType::MsgHeartbeat);
    confirm(&mut node, &sent, 3, &mut peers)?;
    let why = "n1 led term 1 and leads term 3; n2 may have committed 4@2, and no follower has acknowledged 5@3";
    is_held(&node, b"read", why)
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads
/// A follower forwards a read request to its leader and releases the read when the answer arrives.
///
/// It may serve the read once it has applied that index itself.
///
/// Hint: forward the request as `MsgReadIndex`. `MsgReadIndexResp` becomes a read state.
fn a_follower_asks_its_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net: Net = lab.group(3)?;
    net.campaign(1)?;
    net.propose(1, b"some data")?;
    net.beats(1)?;
    net.read(2, b"read")?;
    net.beats(1)?;
    is_released(
        &net.nodes[&2],
        b"read",
        2,
        "n1 leads, all links work, and a read was requested from n2",
    )?;
    net.isolate(3);
    net.read(3, b"alone")?;
    net.beats(1)?;
    is_held(&net.nodes[&3], b"alone", "n3 is cut off from its leader")
}
