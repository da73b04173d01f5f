//! Several unfinished Readys: a disk is slow, and new inputs arrive in the meantime.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::messages::{accepted, append, entries, heartbeat, request_vote};
use crate::harness::notation;
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Lab, Node, ScriptedPeers, Setup, World, expect};

holes::graded_tests!(RaftNode);

fn leader<'l>(lab: &'l Lab<'l>, size: u64) -> Outcome<(Node<'l>, ScriptedPeers)> {
    let mut peers = ScriptedPeers::new(&(2..=size).collect::<Vec<_>>());
    let mut node = lab.node(Setup::new(1, size))?;
    peers.elect(&mut node)?;
    peers.beats(&mut node, 3)?;
    Ok((node, peers))
}

/// Takes and stores the Ready that must be there, and returns its number.
fn take(node: &mut Node, why: &str) -> Outcome<u64> {
    let number = take_only(node, why)?;
    node.advance()?;
    Ok(number)
}

/// Takes the Ready that must be there, and returns its number.
fn take_only(node: &mut Node, why: &str) -> Outcome<u64> {
    let taken = node.take()?;
    expect::that(
        taken.is_some(),
        "there is no Ready",
        why,
        "there are changes that must be written",
    )?;
    Ok(taken.map_or(0, |taken| taken.number))
}

/// Checks that the durable log has these terms.
fn on_disk(node: &Node, terms: &[u64], why: &str) -> Outcome {
    let image = node.disk.durable();
    expect::that(
        image.terms() == terms,
        format!("the log on n{}'s disk is wrong", node.id),
        format!("{why}: expected {}", notation::log(terms)),
        format!("all writes are durable, and its disk holds {}", notation::entries(&image.entries)),
    )
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#taking-and-advancing
/// Entries that arrive between taking and advancing a Ready are handed out in the next one.
///
/// They were not in that Ready, so they are not stored with it. A node that considers them stored
/// never hands them out, and acknowledges entries that are not on its disk.
///
/// Hint: `advance` marks only the contents of the Ready as stored, not the current state.
fn entries_that_arrive_before_advance_are_in_the_next_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, 1)?;
    let mut expected = vec![1];
    for round in 1..=3 {
        let _ = node.propose(b"before the Ready")?;
        let number = take_only(&mut node, "a proposal was made")?;
        let _ = node.propose(b"while it is stored")?;
        node.advance()?;
        node.persisted(number)?;
        node.settle()?;
        expected.extend([1, 1]);
        on_disk(
            &node,
            &expected,
            &format!(
                "{round} times, one proposal arrived before a Ready was taken, and one before it was advanced"
            ),
        )?;
    }
    let mut node = lab.node(Setup::new(1, 3))?;
    node.deliver(&append(2, 1, 1, (0, 0), entries(1, &[1])).into())?;
    let number = take_only(&mut node, "it got [1@1]")?;
    node.deliver(&append(2, 1, 1, (1, 1), entries(2, &[1, 1])).into())?;
    node.advance()?;
    node.persisted(number)?;
    node.settle()?;
    on_disk(
        &node,
        &[1, 1, 1],
        "[1@1] arrived before a Ready was taken, [2..3@1] before it was advanced",
    )
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#taking-and-advancing
/// Entries that are committed between taking and advancing a Ready are handed out in the next one.
///
/// A node that considers them handed out never applies them. Its state then differs from the other
/// replicas, without any error.
///
/// Hint: store in the Ready's record the last index that it handed out.
fn commits_that_arrive_before_advance_are_in_the_next_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.tell(append(2, 1, 1, (0, 0), entries(1, &[1; 6])))?;
    for commit in [1, 3, 5] {
        node.deliver(&heartbeat(2, 1, 1, commit).into())?;
        let number = take_only(&mut node, "the commit index has risen")?;
        node.deliver(&heartbeat(2, 1, 1, commit + 1).into())?;
        node.advance()?;
        node.persisted(number)?;
        node.settle()?;
        let seen: Vec<u64> = node.executed.iter().map(|entry| entry.index).collect();
        let expected: Vec<u64> = (1..=commit + 1).collect();
        expect::that(
            seen == expected,
            "entries that were committed while a Ready was stored were not handed out",
            format!(
                "{commit} was committed before a Ready was taken, {} before it was advanced",
                commit + 1
            ),
            format!("it handed out {seen:?}"),
        )?;
    }
    Ok(())
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#taking-and-advancing
/// Entries that replace those of a Ready before it is advanced are still written.
///
/// The storage then has the old entries, not the new ones. A node that compares only indexes never
/// writes the new ones.
///
/// Hint: compare the index *and* term of the Ready's last entry.
fn an_entry_replaced_before_advance_is_written_again(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1]))?;
    node.deliver(&append(2, 1, 2, (1, 1), entries(2, &[2, 2])).into())?;
    let number = take_only(&mut node, "it got [2..3@2]")?;
    node.deliver(&append(3, 1, 3, (1, 1), entries(2, &[3, 3])).into())?;
    node.advance()?;
    node.persisted(number)?;
    node.settle()?;
    let why = "[2..3@2] arrived before a Ready was taken, and [2..3@3] replaced them before it was advanced";
    on_disk(&node, &[1, 3, 3], why)
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#taking-and-advancing
/// A term or a vote that changes between taking and advancing a Ready is written with the next one.
///
/// The change was not in the first Ready. No message may leave until the new term or vote is
/// durable.
///
/// Hint: the driver knows the hard state of the Ready that it advanced, not the node's current one.
fn a_term_that_changes_before_advance_is_in_the_next_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.deliver(&append(2, 1, 1, (0, 0), entries(1, &[1])).into())?;
    let number = take_only(&mut node, "it got [1@1]")?;
    node.deliver(&request_vote(3, 1, 5, (1, 1)).into())?;
    node.advance()?;
    node.persisted(number)?;
    node.settle()?;
    let hard = node.disk.durable().hard;
    expect::that(
        (hard.term, hard.vote) == (5, 3),
        "a vote that was given while a Ready was stored is not on disk",
        "[1@1] arrived before a Ready was taken; n3 asked for its vote in term 5 before that Ready was advanced",
        format!("its disk holds {}", notation::hard_state(&hard)),
    )
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#taking-and-advancing, since 0.1.12
/// Messages and released reads that arise between taking and advancing a Ready are in the next one.
///
/// Hint: `ready` *takes* the messages and read states. `stored` must not clear any.
fn calls_before_advance_lose_no_message_and_no_read(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.deliver(&heartbeat(2, 1, 4, 0).into())?;
    let number = take_only(&mut node, "a heartbeat arrived")?;
    node.deliver(&request_vote(3, 1, 5, (0, 0)).into())?;
    node.advance()?;
    node.persisted(number)?;
    let why = "a vote request arrived after a Ready was taken, and before it was advanced";
    expect::one(&node.settle()?, MessageType::MsgRequestVoteResponse, why)?;

    let (mut node, _) = leader(&lab, 1)?;
    let _ = node.propose(b"data")?;
    let number = take_only(&mut node, "a proposal was made")?;
    node.request_read(b"read")?;
    node.advance()?;
    node.persisted(number)?;
    node.settle()?;
    let why = "the only voter got a read after a Ready was taken, and before it was advanced";
    expect::read(&node, b"read", 1, why)
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#taking-and-advancing
/// If a driver drops a Ready, the next one contains the same data to store.
///
/// A driver may do this after a failed write. Taking a Ready does not store it.
///
/// Hint: a Ready counts as stored when it is advanced, not when it is taken.
fn a_ready_that_was_dropped_comes_again(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1]))?;
    node.deliver(&append(2, 1, 4, (1, 1), entries(2, &[4, 4])).into())?;
    take_only(&mut node, "it got [2..3@4]")?;
    let number = take_only(&mut node, "its first Ready was dropped")?;
    node.advance()?;
    node.persisted(number)?;
    node.settle()?;
    let why = "[2..3@4] arrived, its Ready was dropped, and the next one was stored";
    on_disk(&node, &[1, 4, 4], why)?;
    let hard = node.disk.durable().hard;
    expect::that(
        hard.term == 4,
        "a term from a dropped Ready was not written with the next one",
        why,
        format!("its disk holds {}", notation::hard_state(&hard)),
    )
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#several-writes-at-once
/// Entries that arrive after a Ready was stored, but before it is durable, come with the next one.
///
/// They do not become durable with the first Ready.
///
/// Hint: a finished write covers only the entries that it contained. Mark the entries of the Ready
/// as stable, not the whole current log.
fn entries_that_come_after_a_ready_come_with_the_next(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, 1)?;
    let mut expected = vec![1];
    for round in 0..5 {
        let _ = node.propose(b"before the Ready")?;
        let number = take(&mut node, "a proposal was made")?;
        let _ = node.propose(b"after the Ready")?;
        node.persisted(number)?;
        node.settle()?;
        expected.extend([1, 1]);
        let why = format!(
            "in each of {} rounds, one proposal arrived before a Ready, and one after it",
            round + 1
        );
        expect::log(&mut node, &expected, &why)?;
        let seen = node.executed.len();
        expect::that(
            seen == expected.len(),
            "entries that arrived after a Ready are lost",
            why,
            format!("{seen} of {} entries were handed out to be applied", expected.len()),
        )?;
    }
    let mut node = lab.node(Setup::new(1, 3))?;
    node.deliver(&append(2, 1, 1, (0, 0), entries(1, &[1])).into())?;
    let number = take(&mut node, "it got [1@1]")?;
    node.deliver(&append(2, 1, 1, (1, 1), entries(2, &[1, 1])).into())?;
    node.persisted(number)?;
    node.settle()?;
    expect::log(&mut node, &[1, 1, 1], "[1@1] arrived before a Ready, and [2..3@1] after it")
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#taking-and-advancing
/// Entries that are committed after a Ready, but before its entries are applied, come with the next
/// one.
///
/// They do not count as applied with the first Ready.
///
/// Hint: keep the commit index apart from the last entry that you handed out. `applied` is the
/// index that the driver reports.
fn commits_that_come_after_a_ready_come_with_the_next(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.tell(append(2, 1, 1, (0, 0), entries(1, &[1; 6])))?;
    for commit in [1, 3, 4] {
        node.deliver(&heartbeat(2, 1, 1, commit).into())?;
        let number = take(&mut node, "the commit index has risen")?;
        let handed_out = node.executed.len() as u64;
        // The leader sends a higher commit index before the state machine has caught up.
        node.deliver(&heartbeat(2, 1, 1, commit + 1).into())?;
        node.persisted(number)?;
        node.applied(handed_out.min(commit))?;
        let status = node.status()?;
        expect::that(
            status.applied <= commit,
            "the applied index is higher than the driver reported",
            format!("the driver reported the applied index {}", handed_out.min(commit)),
            format!("the node reports the applied index {}", status.applied),
        )?;
        node.settle()?;
        let seen: Vec<u64> = node.executed.iter().map(|entry| entry.index).collect();
        let expected: Vec<u64> = (1..=commit + 1).collect();
        expect::that(
            seen == expected,
            "entries that were committed after a Ready were not handed out",
            format!(
                "{commit} was committed before a Ready was taken, {} before it was applied",
                commit + 1
            ),
            format!("it handed out {seen:?}"),
        )?;
    }
    Ok(())
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#several-writes-at-once
/// When a Ready becomes durable, only the entries of *that* Ready and earlier ones count as
/// durable.
///
/// A leader that has taken two Readys counts its own copy of the second only when that one is
/// durable, too.
///
/// Hint: a finished write covers only the entries that it contained. Store the last entry of each
/// Ready with its number.
fn a_confirmation_counts_for_its_own_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, 3)?;
    let _ = node.propose(b"first")?;
    let first = take(&mut node, "a proposal was made")?;
    let _ = node.propose(b"second")?;
    let second = take(&mut node, "a proposal was made")?;
    node.deliver(&accepted(2, 1, 1, 3).into())?;
    expect::commit(&mut node, 1, "n2 has stored 2 and 3, and the leader neither of them")?;
    node.persisted(first)?;
    expect::commit(&mut node, 2, "n2 has stored 2 and 3, and the leader only 2")?;
    node.persisted(second)?;
    expect::commit(&mut node, 3, "n2 and the leader have stored 2 and 3")
}

/// Takes and stores all Readys, and checks that none hands out an entry after the first. Returns
/// the number of the last one, or `last` if there is none.
fn nothing_to_apply(node: &mut Node, mut last: u64, why: &str) -> Outcome<u64> {
    while let Some(taken) = node.ready()? {
        last = taken.number;
    }
    expect::that(
        node.executed.iter().all(|entry| entry.index < 2),
        "an entry was handed out to be applied, but its write is not finished",
        why,
        format!("it handed out {}", notation::entries(&node.executed)),
    )?;
    Ok(last)
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#remember-only-the-index
/// When a write finishes, entries that have since replaced the written ones do not count as
/// durable.
///
/// Here, index 2 is written in term 2, and again in term 3 before the first write is durable. The
/// end of the first write says nothing about the second. A node that compares only indexes
/// acknowledges the new entry, which is gone after a crash.
///
/// Hint: an entry is durable only when its own write has finished, whatever was at its index
/// before. Store the term of each Ready's last entry as well, and compare it.
fn a_finished_write_of_replaced_entries_confirms_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1]))?;
    node.deliver(&append(2, 1, 2, (1, 1), entries(2, &[2, 2])).into())?;
    let first = take(&mut node, "it got [2..3@2]")?;
    let newer = append(3, 1, 3, (1, 1), entries(2, &[3, 3]));
    node.deliver(&Message { commit: 3, ..newer }.into())?;
    let second = take(&mut node, "it got [2..3@3]")?;
    let sent = node.persisted(first)?;
    let why = "the write of [2..3@2] is durable; the write of [2..3@3], which replaces them, is not finished";
    let early = sent.iter().find(|m| m.msg.term == 3 && m.kind() == MessageType::MsgAppendResponse);
    expect::that(
        early.is_none(),
        "an entry was acknowledged, but its write is not finished",
        why,
        early.map_or_else(String::new, crate::harness::messages::Packet::show),
    )?;
    let last = nothing_to_apply(&mut node, second, why)?;
    node.persisted(last)?;
    node.settle()?;
    expect::log(&mut node, &[1, 3, 3], "both writes are durable")?;
    expect::commit(&mut node, 3, "n3, the leader of term 3, sent it the commit index 3")?;

    // The replaced entries return with the same terms (A-B-A). The disk has lost them in between
    // and must write them again.
    let mut node = lab.node(Setup::new(1, 3).log(&[1]))?;
    node.deliver(&append(2, 1, 2, (1, 1), entries(2, &[2, 2])).into())?;
    let first = take(&mut node, "it got [2..3@2]")?;
    node.deliver(&append(3, 1, 3, (1, 1), entries(2, &[3])).into())?;
    take(&mut node, "it got [2@3]")?;
    let back = append(2, 1, 4, (1, 1), entries(2, &[2, 2]));
    node.deliver(&Message { commit: 3, ..back }.into())?;
    node.persisted(first)?;
    let why = "the first write of [2..3@2] is durable; the writes of [2@3] and then [2..3@2] again are not finished";
    let last = nothing_to_apply(&mut node, first, why)?;
    node.persisted(last)?;
    node.settle()?;
    expect::log(&mut node, &[1, 2, 2], "all writes are durable")?;
    expect::commit(&mut node, 3, "n2, the leader of term 4, sent it the commit index 3")
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#several-writes-at-once
/// A leader accepts proposals and hands out new Readys while earlier ones are still being written.
///
/// Hint: after `advance_append_async`, the next Ready does not wait for the last one.
fn several_readys_may_be_under_way(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, 3)?;
    let mut numbers = Vec::new();
    for _ in 0..6 {
        let _ = node.propose(b"some data")?;
        numbers
            .push(take(&mut node, "a proposal was made, and earlier Readys are not durable yet")?);
    }
    node.deliver(&accepted(2, 1, 1, 7).into())?;
    for (index, number) in (2..).zip(numbers) {
        node.persisted(number)?;
        while let Some(taken) = node.ready()? {
            // These Readys contain only the commit index and messages. There is nothing to write.
            expect::that(
                taken.entries.is_empty(),
                "entries were handed out twice",
                "six proposals were made, and each was in a Ready",
                format!("Ready {} has {}", taken.number, notation::entries(&taken.entries)),
            )?;
        }
        expect::commit(
            &mut node,
            index,
            &format!("n2 has stored 2 to 7, and the leader up to {index}"),
        )?;
    }
    Ok(())
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#several-writes-at-once
/// One call of `on_persist_ready` covers all Readys up to its number.
///
/// Writes become durable in order.
///
/// Hint: go through the records up to that number.
fn one_confirmation_covers_all_before_it(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, 3)?;
    let mut last = 0;
    for _ in 0..5 {
        let _ = node.propose(b"some data")?;
        last = take(&mut node, "a proposal was made")?;
    }
    node.deliver(&accepted(3, 1, 1, 6).into())?;
    expect::commit(&mut node, 1, "n3 has stored 2 to 6, and the leader none of them")?;
    node.persisted(last)?;
    expect::commit(&mut node, 6, "n3 has stored 2 to 6, and the leader's last Ready is durable")?;
    node.settle()?;
    let seen = node.executed.len();
    expect::that(
        seen == 6,
        "not all committed entries were handed out",
        "six entries are committed",
        format!("{seen} were handed out"),
    )
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#several-writes-at-once
/// Each acknowledgement leaves when its own entries are durable, without waiting for later writes.
///
/// Hint: answer each append at once, and let the driver hold the answer back. Waiting messages
/// belong to the Ready in which they were handed out.
fn a_follower_acknowledges_entries_as_they_become_durable(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    let mut numbers = Vec::new();
    for index in 0..3 {
        let base = (index, u64::from(index > 0));
        node.deliver(&append(2, 1, 1, base, entries(index + 1, &[1])).into())?;
        numbers.push(take(&mut node, "an append arrived")?);
    }
    for (index, number) in (1..).zip(numbers) {
        let sent = node.persisted(number)?;
        let highest = sent
            .iter()
            .filter(|m| m.kind() == MessageType::MsgAppendResponse && !m.msg.reject)
            .map(|m| m.msg.index)
            .max();
        expect::that(
            highest == Some(index),
            "an acknowledgement was not sent when its own write was durable",
            format!(
                "three appends with one entry each arrived; the write of {index} is durable now"
            ),
            format!("the highest index acknowledged with it is {highest:?}"),
        )?;
    }
    Ok(())
}
