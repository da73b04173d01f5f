//! Duties of the replication code that only the seams show in this stage.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::hooks::{Driver, Input, Seams, Setting, Tester};
use crate::harness::messages::{Packet, accepted, append, message, refused, show_all};
use crate::harness::notation;
use crate::harness::protocol::{self, Level};
use crate::harness::world::{Setup, expect};

holes::graded_tests!(Seams);

fn proposal(bytes: usize) -> Input {
    Input::Node(protocol::Input::Propose(vec![b'x'; bytes].into()))
}

/// Checks that a call has returned this variant of `Error`, whose text contains `words`.
fn expect_error(answer: &Result<(), String>, variant: &str, words: &str, why: &str) -> Outcome {
    expect::that(
        answer.as_ref().is_err_and(|error| error.contains(words)),
        format!("the call should return `Error::{variant}`"),
        why,
        notation::answer(answer),
    )
}

// graded: 2AB after 2AB.maybe_commit, chapter-2ab.md#proposals, since 0.1.4
/// A leader that is not a member of its group accepts no proposal.
///
/// In project 3, a leader can apply its own removal.
///
/// Hint: `progress` lists the members. See `Error::NotAMember`.
fn a_leader_outside_its_group_refuses_proposals(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Log, Setup::new(1, 3), &[])?;
    node.elect()?;
    node.call(Input::SetVoters(vec![2, 3]))?;
    expect::that(
        node.attempt(proposal(4))?.is_err(),
        "a leader that is not a member accepted a proposal",
        "n1 was elected; then the members became n2 and n3",
        "n1 accepted a proposal",
    )
}

// graded: 2AB after 2AB.maybe_commit, chapter-2ab.md#proposals, since 0.1.16
/// The error of a refused proposal tells its caller whether to retry later or at another node.
///
/// Hint: see the errors of `append_proposals`, and the table at the top of error.rs.
fn a_refused_proposal_has_the_right_error(run: &mut Tester) -> Outcome {
    let setup = Setup::new(1, 3).with(|c| c.max_uncommitted_size = 100);
    let mut node = Driver::start(run, Level::Log, setup, &[])?;
    node.elect()?;
    node.call(proposal(60))?;
    let why = "`max_uncommitted_size` is 100; 60 bytes are waiting, and 60 more were proposed";
    expect_error(&node.attempt(proposal(60))?, "ProposalDropped", "uncommitted bytes", why)?;
    node.call(Input::SetVoters(vec![2, 3]))?;
    let why = "n1 was elected; then the members became n2 and n3";
    expect_error(&node.attempt(proposal(0))?, "NotAMember", "no longer a member", why)
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#commit, since 0.1.16
/// A leader tells its members of a new commit index without waiting for the next heartbeat.
///
/// Hint: `tell_commit` makes an append owed. `maybe_send_append` sends it even without entries.
fn a_new_commit_index_is_sent_at_once(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Log, Setup::new(1, 2), &[])?;
    let term = node.lead()?;
    node.call(proposal(4))?;
    node.settle()?;
    node.deliver(accepted(2, 1, term, 2))?;
    let why = "n1 leads n2, which has just acknowledged the last entry, 2@1";
    expect::some(&node.settle()?, "an append with commit=2", why, |m| m.commit == 2).map(drop)
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#how-much-to-send, since 0.1.17
/// An accepted probe starts a stream even if it does not raise the match index.
///
/// A member that was unreachable may have missed nothing. Its next entries would otherwise wait for
/// a heartbeat.
///
/// Hint: `handle_accepted` looks at the member's state even if `maybe_update` returns false.
fn an_accepted_empty_probe_starts_a_stream(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Log, Setup::new(1, 2), &[])?;
    let term = node.lead()?;
    node.order(protocol::Input::ReportUnreachable(2))?;
    node.settle()?;
    node.deliver(accepted(2, 1, term, 1))?;
    for index in [2, 3] {
        node.call(proposal(4))?;
        let why = format!(
            "n2 had 1@1, was reported as unreachable, and acknowledged 1 again; then {index}@1 was \
             proposed"
        );
        expect::some(&node.settle()?, &format!("an append with {index}@1"), &why, |m| {
            m.entries.iter().any(|entry| entry.index == index)
        })?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#how-tikv-does-it, since 0.1.4
/// Members learn at once that an announced entry is committed, even with `skip_bcast_commit`.
///
/// Project 3 announces changes of members, which must not wait for the next heartbeat.
///
/// Hint: `maybe_commit` moves the commit index first, and then gives `tell_commit` the *old* one.
fn the_commit_of_an_announced_entry_is_sent_at_once(run: &mut Tester) -> Outcome {
    let setup = Setup::new(1, 3).term(4);
    let mut node = Driver::start(run, Level::Log, setup, &[Setting::SkipBcastCommit])?;
    let term = node.lead()?;
    node.deliver(accepted(3, 1, term, 1))?;
    node.call(proposal(4))?;
    node.call(Input::AnnounceLast)?;
    node.settle()?;
    node.deliver(accepted(2, 1, term, 2))?;
    let why = "`skip_bcast_commit` is on, and n2 acknowledged the announced entry 2";
    expect::some(&node.settle()?, "commit=2 for n3", why, |m| (m.to, m.commit) == (3, 2)).map(drop)
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#how-much-to-send, since 0.1.4
/// A leader sends a member entries until `max_inflight_bytes` bytes are unanswered.
///
/// Without this limit, the appends to one slow member can fill the leader's memory.
///
/// Hint: `maybe_send_append` gives `Progress::sent` the size of the entries; see `size_of`.
fn unanswered_bytes_fill_the_window(run: &mut Tester) -> Outcome {
    let setup = Setup::new(1, 2).term(4);
    let mut node = Driver::start(run, Level::Log, setup, &[Setting::MaxInflightBytes(1000)])?;
    node.lead()?;
    let mut sent = Vec::new();
    for _ in 0..4 {
        node.call(proposal(600))?;
        sent.extend(node.settle()?);
    }
    expect::that(
        sent.iter().flat_map(|packet| &packet.msg.entries).map(|entry| entry.index).eq([2, 3]),
        "the bytes of exactly the entries 2 and 3 should fill the window",
        "the window holds 1000 bytes; four proposals of 600 bytes arrived, and n2 did not answer",
        format!("sent: {}", show_all(&sent)),
    )
}

fn step(message: Message) -> Input {
    Input::Node(protocol::Input::Step(Packet::from(message).bytes))
}

// graded: 2AB after 2AB.maybe_append, chapter-2ab.md#the-log, since 0.1.12
/// If the storage cannot read a term, the log returns that error. Only `Compacted` means unknown.
///
/// A follower that takes a failed read for a mismatch would replace entries that it has.
///
/// Hint: look at the errors in `RaftLog::term`. `.ok()` drops all of them.
fn a_failed_read_of_a_term_is_an_error(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Log, Setup::new(1, 3).log(&[1, 1, 1]), &[])?;
    let input = step(Message { commit: 2, ..append(2, 1, 1, (2, 1), Vec::new()) });
    let why = "its log is [1..3@1], and it got an append with the base 2@1";
    node.expect_storage_error(input, why, |status| status.committed == 2)
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#commit, since 0.1.12
/// A leader that cannot read the term of an entry returns the error, and does not just commit less.
///
/// It would lead forever without committing anything.
///
/// Hint: `maybe_commit` and `handle_accepted` both return a `Result`.
fn a_failed_read_during_a_commit_is_an_error(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Log, Setup::new(1, 3), &[])?;
    let term = node.lead()?;
    node.call(proposal(4))?;
    node.call(proposal(4))?;
    node.settle()?;
    let why = "n1 leads with three durable entries, and n2 acknowledged entry 2";
    node.expect_storage_error(step(accepted(2, 1, term, 2)), why, |status| status.committed == 2)
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#replication, since 0.1.12
/// A leader that cannot read the entries for an append returns the error.
///
/// Only compacted entries call for a snapshot.
///
/// Hint: `log.term` and `log.entries` return `Ok(None)` for those, and `Err` for a failed storage.
fn a_failed_read_of_entries_is_an_error(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Log, Setup::new(1, 2).log(&[1, 1, 1]), &[])?;
    let term = node.elect()?;
    node.settle()?;
    node.deliver(refused(2, 1, term, 3, (1, 1)))?;
    // The leader may have sent its probe at once. After this answer, it owes another one.
    node.deliver(message(MessageType::MsgHeartbeatResponse, 2, 1, term))?;
    let why = "n1 leads, and owes n2 the entries from 2 on";
    node.expect_storage_error(Input::SendAppends, why, |_| false)
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads, since 0.1.16
/// A leader that has not committed an entry of its term refuses a read with `ReadDropped`.
///
/// After `Ok`, the caller would wait for an answer instead of asking again.
///
/// Hint: see the errors of `serve_read`.
fn an_early_read_is_refused(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Log, Setup::new(1, 3), &[])?;
    node.elect()?;
    let why = "n1 was just elected, and got a read before any entry was committed";
    expect_error(&node.attempt(Input::Reads(1))?, "ReadDropped", "cannot be served yet", why)
}

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads, since 0.1.12
/// A leader drops a read while `MAX_WAITING` reads are waiting.
///
/// Without a majority, no read is ever confirmed, and they would fill the leader's memory.
///
/// Hint: see the comment of `serve_read`.
fn waiting_reads_are_limited(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Log, Setup::new(1, 3), &[])?;
    node.lead()?;
    node.call(Input::Reads(1 << 16))?;
    expect::that(
        node.attempt(Input::Reads(1))?.is_err(),
        "a leader accepts more than `MAX_WAITING` reads",
        "65,536 reads are waiting, and no follower answers",
        "n1 accepted another one",
    )
}
