//! The plainest answers to an append, and what a leader does with each.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::messages::{accepted, append, entries, refused, show_all, vote};
use crate::harness::notation;
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Lab, Node, Setup, World, expect};

holes::graded_tests!(RaftNode);

/// Returns the leader of n2 and n3 in term 2, with [1..3@1 4@2]. Its appends have no answer yet.
fn elected<'l>(lab: &'l Lab<'l>) -> Outcome<Node<'l>> {
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 1]))?;
    node.campaign()?;
    node.tell(vote(2, 1, 2, true))?;
    Ok(node)
}

/// Returns whether this is an append to n2 with the entry at `index`.
fn carries(m: &Message, index: u64) -> bool {
    m.to == 2 && m.entries.iter().any(|entry| entry.index == index)
}

// graded: 2AB after 2AB.find_conflict_by_term, chapter-2ab.md#the-log, since 0.1.16
/// A follower that lacks the base of an append refuses it, and names that base.
///
/// By that index, the leader tells the refusal of its latest append from a late one.
///
/// Hint: the answer's `index` is the append's `index`. The end of your own log is only the hint.
fn a_refusal_names_the_refused_base(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1]))?;
    let m = append(2, 1, 1, (5, 1), entries(6, &[1]));
    let why = format!("its log is [1..2@1], and it got {}", notation::message(&m));
    expect::some(&node.tell(m)?, "a refusal of base 5 (no=5)", &why, |m| {
        m.msg_type() == MessageType::MsgAppendResponse && m.reject && m.index == 5
    })
    .map(drop)
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#replication, since 0.1.16
/// An acknowledgement raises its sender's match index to the index that it names.
///
/// Hint: the match index is the leader's only record of a follower's copies. See `maybe_update`.
fn an_acknowledgement_raises_the_match_index(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = elected(&lab)?;
    node.tell(accepted(2, 1, 2, 4))?;
    let matched = node.status()?.progress.iter().find(|p| p.0 == 2).map_or(0, |p| p.1);
    let why = "n1 leads with [1..3@1 4@2], and n2 acknowledged 4";
    expect::that(matched == 4, "match of n2 should be 4", why, format!("it is {matched}"))
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#how-much-to-send, since 0.1.16
/// Once a member has accepted a probe, the leader sends it appends without waiting for answers.
///
/// Hint: an acknowledgement ends the state `Probe`. See `become_replicate`.
fn an_accepted_probe_starts_a_stream(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = elected(&lab)?;
    node.tell(accepted(2, 1, 2, 4))?;
    for index in [5, 6] {
        let why = format!("n2 acknowledged the probe with 4@2; then {index}@2 was proposed");
        let expected = format!("an append with {index}@2 to n2");
        expect::some(&node.offer(b"data")?, &expected, &why, |m| carries(m, index))?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#replication, since 0.1.17
/// An append to a member that has the whole log carries no entries.
///
/// Such an append only brings the commit index.
///
/// Hint: the entries begin at the next index, so there may be none. The base is not one of them.
/// See `maybe_send_append`.
fn an_append_without_new_entries_is_empty(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut sent = elected(&lab)?.tell(accepted(2, 1, 2, 4))?;
    sent.retain(|packet| packet.msg.to == 2);
    expect::that(
        sent.iter().all(|packet| packet.msg.entries.is_empty()),
        "an acknowledged entry was sent again",
        "n1 leads with [1..3@1 4@2], and n2 acknowledged 4",
        format!("sent: {}", show_all(&sent)),
    )
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#refusals, since 0.1.16
/// When a member refuses a probe, the leader at once sends one that starts earlier.
///
/// Hint: `maybe_decrease` lowers the next index. `wants_append` is still false while the member is
/// `paused`.
fn a_refused_probe_is_followed_by_an_earlier_one(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = elected(&lab)?;
    let sent = node.tell(refused(2, 1, 2, 3, (2, 1)))?;
    let why = "n1 leads with [1..3@1 4@2]; n2 refused the probe after 3@1, with the hint 2@1";
    expect::some(&sent, "an append with 3@1 to n2", why, |m| carries(m, 3)).map(drop)
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#refusals, since 0.1.16
/// When a member refuses an append of a stream, the leader at once sends the lost entries again.
///
/// Hint: in `Replicate`, the next index is ahead of the refused base. See `become_probe`.
fn a_refusal_in_a_stream_repeats_the_lost_entries(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = elected(&lab)?;
    node.tell(accepted(2, 1, 2, 4))?;
    for _ in 0..3 {
        node.offer(b"data")?;
    }
    let sent = node.tell(refused(2, 1, 2, 5, (4, 2)))?;
    let why = "n2 acknowledged 4; of the appends with 5, 6 and 7, the first was lost, so n2 refused base 5";
    expect::some(&sent, "an append with 5@2 to n2", why, |m| carries(m, 5)).map(drop)
}
