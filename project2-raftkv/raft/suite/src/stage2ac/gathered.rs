//! Readys that cover several events, and Readys with a single reason.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::messages::{
    accepted, append, entries, entry, heartbeat, of_kind, refused, request_vote, show_all, vote,
};
use crate::harness::notation;
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Lab, Setup, Taken, World, expect};

holes::graded_tests!(RaftNode);

fn expect_vote_waits(taken: &Taken, why: &str) -> Outcome {
    expect::that(
        of_kind(&taken.messages, MessageType::MsgRequestVoteResponse).is_empty(),
        "a vote may leave before it is durable",
        why,
        format!("to be sent at once: {}", show_all(&taken.messages)),
    )
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#what-waits-for-the-disk, since 0.1.4
/// Every answer that grants a vote waits until that vote is durable.
///
/// Hint: the driver must get the vote no later than the message that depends on it. Compare both
/// the term and the vote with `durable`. A stored state may not be durable yet.
fn a_vote_waits_in_every_ready_until_it_is_durable(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(5))?;
    for why in [
        "term 5 is durable, but the vote for n2 in it is new",
        "n2 asked again; the Ready with the vote is advanced, but not durable",
    ] {
        expect_vote_waits(&node.begin_write(request_vote(2, 1, 5, (0, 0)))?, why)?;
    }
    Ok(())
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#what-waits-for-the-disk, since 0.1.17
/// An answer in a new term waits until that term is durable, even if the node has not voted in it.
///
/// After a crash, the node could otherwise follow an older leader than the one that it confirmed.
///
/// Hint: compare both the term and the vote with `durable`.
fn an_answer_waits_until_its_term_is_durable(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let taken = lab.node(Setup::new(1, 3).term(4))?.begin_write(heartbeat(2, 1, 5, 0))?;
    expect::that(
        taken.messages.is_empty(),
        "a message may leave before its term is durable",
        "its disk holds term 4 without a vote, and it got a heartbeat of term 5",
        format!("to be sent at once: {}", show_all(&taken.messages)),
    )
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#several-writes-at-once, since 0.1.4
/// A durable Ready confirms the term and the vote that it contained, not later ones.
///
/// Hint: set `durable` from the record.
fn a_finished_write_confirms_no_later_vote(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    let first = node.begin_write(heartbeat(3, 1, 4, 0))?;
    node.deliver(&request_vote(2, 1, 5, (0, 0)).into())?;
    node.persisted(first.number)?;
    let why = "it voted in term 5; then an earlier Ready, with term 4, became durable";
    expect_vote_waits(&node.ready()?.unwrap_or_default(), why)
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#several-writes-at-once, since 0.1.4
/// A confirmation makes the entries of every Ready up to its number durable.
///
/// The last of these Readys may have no entries, and entries may be older than the node's term.
///
/// Hint: an entry of an older term becomes durable like any other. Report the `last_entry` of each
/// record unchanged.
fn each_confirmed_ready_reports_its_own_last_entry(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.begin_write(Message { commit: 2, ..append(2, 1, 5, (0, 0), entries(1, &[3, 3])) })?;
    let last = node.begin_write(heartbeat(2, 1, 5, 0))?;
    node.persisted(last.number)?;
    node.settle()?;
    let why = "in term 5, one Ready wrote the committed [1..2@3] and the next had no entries; one call confirmed both";
    expect::handed_out(&node, 2, why)
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#several-writes-at-once, since 0.1.4
/// Committed entries that are not durable yet are handed out by a later Ready.
///
/// Hint: continue after the last entry that you handed out, not after the old commit index.
/// `handed_out` is the last entry that a Ready really contained.
fn committed_entries_that_wait_for_the_disk_are_not_skipped(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[4]))?;
    node.tell(Message { commit: 3, ..append(2, 1, 5, (1, 4), entries(2, &[5, 5])) })?;
    let why = "3 was committed when only 1@4 was durable; now all Readys are durable";
    expect::handed_out(&node, 3, why)
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#ready, since 0.1.4
/// All messages that arrive before a Ready are answered.
///
/// Hint: when the term is new, both lists of the outbox wait for the disk.
fn one_ready_answers_all_gathered_messages(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.deliver(&append(2, 1, 5, (0, 0), entries(1, &[5])).into())?;
    let sent = node.tell(heartbeat(2, 1, 5, 0))?;
    let why = "an append and a heartbeat of a new term arrived before one Ready";
    expect::one(&sent, MessageType::MsgAppendResponse, why)?;
    expect::one(&sent, MessageType::MsgHeartbeatResponse, why).map(drop)
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#ready, since 0.1.4
/// A leader that owes an append has a Ready.
///
/// Hint: appends are not in the outbox until `ready` runs; see `owes_appends`.
fn an_owed_append_makes_a_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 2).log(&[1, 1, 4]))?;
    node.campaign()?;
    node.tell(vote(2, 1, 5, true))?;
    let sent = node.tell(refused(2, 1, 5, 3, (1, 1)))?;
    let why = "n2 refused a probe; the next probe is the only reason for `has_ready`";
    expect::one(&sent, MessageType::MsgAppend, why).map(drop)
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#ready, since 0.1.4
/// A node with a released read has a Ready.
///
/// Hint: `has_ready` must notice everything that `ready` collects.
fn a_released_read_makes_a_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = lab.leader(Setup::new(1, 1))?;
    node.request_read(b"read")?;
    node.settle()?;
    let why = "the only voter got a read, which is the only reason for `has_ready`";
    expect::read(&node, b"read", 1, why)
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#taking-and-advancing, since 0.1.4
/// Proposals that were handed out no longer count towards the limit of uncommitted bytes.
///
/// Hint: `ready` records `raft.own_size`, and `stored` passes it to `raft.release`.
fn applied_proposals_make_room_for_new_ones(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let setup =
        Setup::new(1, 1).with(|c| (c.max_uncommitted_size, c.max_size_per_msg) = (100, 100));
    let (mut node, _) = lab.leader(setup)?;
    node.offer(&[0; 80])?;
    let answer = node.propose(&[0; 80])?;
    expect::that(
        answer.is_ok(),
        "a leader refused a proposal although no other one is waiting",
        "the only earlier proposal is committed and applied",
        notation::answer(&answer),
    )
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#taking-and-advancing, since 0.1.17
/// Applying the entries of an earlier leader makes no room for proposals.
///
/// They have never counted towards this leader's limit.
///
/// Hint: `raft.own_size` leaves out inherited entries, and `size_of` does not.
fn inherited_entries_make_no_room_for_proposals(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let setup = Setup::new(1, 3).entries(vec![entry(1, 1, &[0; 80])]);
    let mut node =
        lab.node(setup.with(|c| (c.max_uncommitted_size, c.max_size_per_msg) = (100, 100)))?;
    node.campaign()?;
    node.tell(vote(2, 1, 2, true))?;
    node.offer(&[0; 80])?;
    node.tell(accepted(2, 1, 2, 2))?;
    expect::handed_out(&node, 2, "n1 leads with [1@1 2..3@2], and n2 acknowledged 2")?;
    let answer = node.propose(&[0; 80])?;
    expect::that(
        answer.is_err(),
        "a proposal beyond the limit was accepted",
        "the limit is 100 bytes; the inherited 1@1 is applied, the leader's own 3@2 waits with 80 \
         bytes, and 80 more were proposed",
        notation::answer(&answer),
    )
}
