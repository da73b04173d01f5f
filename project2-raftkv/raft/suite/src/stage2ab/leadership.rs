//! A leader's state begins with its election, and ends with its term (figure 2: volatile state on
//! leaders).

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages::{accepted, append, entries, message, refused, vote};
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Node, Setup, World, expect};

holes::graded_tests!(RaftNode);

/// Lets n1 win this term with the votes of n2 and n3. Its other messages get no answer.
fn win(node: &mut Node, term: u64) -> Outcome {
    node.campaign()?;
    for voter in [2, 3] {
        node.tell(vote(voter, 1, term, true))?;
    }
    expect::role(node, Role::Leader, term, "it campaigned, and n2 and n3 granted their votes")
}

// graded: 2AB after 2AB.send_append, chapter-2aa.md#elections, since 0.1.13
/// Votes that arrive after the election add no entry to the leader's log.
///
/// Hint: only a candidate counts votes. A leader that counts them is elected again.
fn late_votes_do_not_open_a_term_again(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 5))?;
    win(&mut node, 1)?;
    let log = node.disk.written().terms();
    for voter in [4, 5, 2, 3] {
        node.tell(vote(voter, 1, 1, true))?;
    }
    expect::log(&mut node, &log, "n2 and n3 elected it; then votes arrived late and twice")
}

// graded: 2AB after 2AB.send_append, chapter-2aa.md#terms, since 0.1.13
/// A leader that learns of a higher term from an answer sends no append in that term.
///
/// The receiver would take it for the leader of that term.
///
/// Hint: the node is a follower by the time it looks at the answer. Only a leader handles answers
/// to appends and heartbeats.
fn a_deposed_leader_sends_no_append(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let alive = message(MessageType::MsgHeartbeatResponse, 2, 1, 3);
    for m in [accepted(2, 1, 3, 0), refused(2, 1, 3, 2, (1, 1)), alive] {
        let mut node = lab.node(Setup::new(1, 5).log(&[1, 1]))?;
        win(&mut node, 2)?;
        let why = format!("it led term 2, and got {}", notation::message(&m));
        expect::none(&node.tell(m)?, MessageType::MsgAppend, &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#commit, since 0.1.13
/// A deposed leader commits nothing by counting copies.
///
/// Its match indexes describe a log that its successor may have replaced.
///
/// Hint: a follower's writes finish, too. Does your node check its role before it counts?
fn a_deposed_leader_counts_no_copies(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 5).log(&[1, 1]).term(3))?;
    win(&mut node, 4)?;
    for from in [2, 3] {
        node.tell(accepted(from, 1, 4, 2))?;
    }
    node.tell(append(5, 1, 5, (0, 0), entries(1, &[3, 5])))?;
    let why = "it led term 4, and n2 and n3 acknowledged [1..2@1]; then n5 replaced its log with [1@3 2@5], with commit=0";
    expect::commit(&mut node, 0, why)
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#replication, since 0.1.13
/// A new leader starts each follower's next index at the end of its own log, even if it led before
/// (figure 2).
///
/// Its log may have become shorter since.
///
/// Hint: set up the whole state of each follower at every election that you win. See `reset`
/// (stage 2AA).
fn a_new_leader_resets_every_next_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = lab.leader(Setup::new(1, 5))?;
    peers.only(&[2]);
    for _ in 0..4 {
        let sent = node.offer(b"data")?;
        peers.talk(&mut node, sent)?;
    }
    node.tell(append(3, 1, 2, (1, 1), entries(2, &[2])))?;
    node.campaign()?;
    node.tell(vote(4, 1, 3, true))?;
    let sent = node.tell(vote(5, 1, 3, true))?;
    let why = "n1 led term 1 and sent [1..5@1]; then its log became [1@1 2@2], and it won term 3";
    for to in 2..=5 {
        expect::some(&sent, &format!("an append with 3@3 to n{to}"), why, |m| {
            m.to == to && m.entries.iter().any(|e| (e.index, e.term) == (3, 3))
        })?;
    }
    Ok(())
}
