//! The log while several messages arrive before a Ready, or before a write has finished.

use prost::Message as _;
use proto::eraftpb::{Entry, EntryType, Message, MessageType};
use sim::failure::{Outcome, show};

use crate::harness::members::add;
use crate::harness::messages::{accepted, append, entries, entry, message};
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Lab, Setup, World, expect};

holes::graded_tests!(RaftNode);

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#the-log, since 0.1.4
/// The answer to a late append acknowledges only entries that are known to agree with the leader's.
///
/// Hint: which part of a follower's log is certainly in every leader's log?
fn a_late_append_acknowledges_no_unchecked_entry(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 1, 1]).term(5).applied(2))?;
    let sent = node.tell(append(2, 1, 5, (1, 1), Vec::new()))?;
    let why = "an empty append after 1@1 arrived; 2 is committed, and the leader may lack [3..4@1]";
    expect::some(&sent, "an acknowledgement of at most the commit index", why, |m| {
        !m.reject && m.index <= 2
    })
    .map(drop)
}

// graded: 2AB after 2AB.find_conflict_by_term, chapter-2ab.md#the-log, since 0.1.4
/// Replaced entries are no longer in the log, even while the storage still holds them.
///
/// Hint: a conflict removes all later entries at once. What does `RaftLog::term` return for an
/// index beyond `last_index`?
fn replaced_entries_are_gone_before_the_next_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 5).log(&[1, 1, 1, 1]))?;
    node.deliver(&append(2, 1, 5, (1, 1), entries(2, &[5])).into())?;
    let sent = node.tell(append(3, 1, 6, (4, 1), Vec::new()))?;
    let why = "2@5 replaced [2..4@1], which only the storage still holds; then n3 sent an append after 4@1";
    expect::some(&sent, "a refusal to n3", why, |m| m.to == 3 && m.reject).map(drop)
}

// graded: 2AB after 2AB.find_conflict_by_term, chapter-2ab.md#replacing-entries, since 0.1.4
/// Replacing entries does not change the term of the entry before them.
///
/// Hint: cut the log at the conflict, and not one entry earlier. `base_term` belongs to the entry
/// before `offset`. If an append begins with entries that the log has, that is not the append's base.
fn the_entry_before_a_conflict_keeps_its_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (first, described) in [
        (append(2, 1, 5, (1, 1), entries(2, &[5])), "[2@5] after 1@1"),
        (append(2, 1, 5, (0, 0), entries(1, &[1, 5])), "[1@1 2@5] after 0@0"),
    ] {
        let mut node = lab.node(Setup::new(1, 5).log(&[1, 2, 2]))?;
        node.deliver(&first.into())?;
        node.tell(append(2, 1, 5, (1, 1), entries(2, &[5, 5])))?;
        let why = format!(
            "its log was [1@1 2..3@2]; before a Ready, it got {described}, and [2..3@5] after 1@1"
        );
        expect::log(&mut node, &[1, 5, 5], &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#replacing-entries, since 0.1.4
/// A finished write makes exactly its own entries durable, whatever was appended since.
///
/// Hint: the log may have grown since the write began. Only `maybe_persist` raises `persisted`, and
/// only to the index that it is given.
fn only_a_finished_write_makes_entries_durable(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    let mut writes = Vec::new();
    for (base, term) in [((0, 0), 4), ((1, 4), 5), ((2, 5), 6)] {
        let m = append(2, 1, term, base, entries(base.0 + 1, &[term]));
        writes.push(node.begin_write(Message { commit: base.0 + 1, ..m })?.number);
    }
    for (index, number) in (1..).zip(writes) {
        node.persisted(number)?;
        node.ready()?;
        let why = format!(
            "[1@4 2@5 3@6] are committed, each in its own write; the write of entry {index} has finished"
        );
        expect::handed_out(&node, index, &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#replacing-entries, since 0.1.4
/// An entry that was replaced and has come back is not durable until it is written again.
///
/// Hint: a cut lowers the durable index, and only a write after that cut raises it again. Compare
/// the index of the finished write with `unstable.offset`.
fn an_entry_that_waits_to_be_written_again_is_not_durable(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 5))?;
    let first = node.begin_write(append(2, 1, 4, (0, 0), entries(1, &[4, 4])))?;
    node.deliver(&append(3, 1, 5, (0, 0), entries(1, &[5])).into())?;
    node.deliver(&Message { commit: 3, ..append(2, 1, 6, (0, 0), entries(1, &[4, 4, 6])) }.into())?;
    node.persisted(first.number)?;
    node.ready()?;
    let why = "[1..2@4] were replaced and came back; only their first write has finished";
    expect::handed_out(&node, 0, why)
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#commit, since 0.1.4
/// A leader counts its own copy of an entry only when that copy is durable.
///
/// Hint: your own match index is your last durable index, not the end of your log. Count again when
/// it rises.
fn a_leader_counts_only_its_durable_entries(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = lab.leader(Setup::new(1, 3).term(4))?;
    let _ = node.propose(b"a")?;
    node.ready()?;
    node.deliver(&accepted(2, 1, 5, 2).into())?;
    let why = "only n2 of three voters has 2@5 on disk; the leader's own write has not finished";
    expect::commit(&mut node, 1, why)
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#proposals, since 0.1.4
/// A leader appends all proposals of a message, each with its type, its context and its data.
///
/// Project 3 recognizes a change of members by the entry's type.
///
/// Hint: pass each whole entry to `append_own`.
fn forwarded_proposals_are_appended_unchanged(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = lab.leader(Setup::new(1, 3).term(4))?;
    let change = Entry {
        entry_type: EntryType::EntryConfChange.into(),
        ..entry(0, 0, &add(4).encode_to_vec())
    };
    let proposed = vec![Entry { context: b"id".to_vec().into(), ..entry(0, 0, b"a") }, change];
    node.tell(Message { entries: proposed.clone(), ..message(MessageType::MsgPropose, 2, 1, 0) })?;
    let why = "its log was [1@5], and n2 forwarded two proposals in one message";
    expect::log(&mut node, &[5, 5, 5], why)?;
    let text = |e: &Entry| {
        format!(
            "{}, context {}, data {}",
            e.entry_type().as_str_name(),
            show(&e.context),
            show(&e.data)
        )
    };
    for (proposed, stored) in proposed.iter().zip(&node.disk.written().entries[1..]) {
        let (proposed, stored) = (text(proposed), text(stored));
        expect::that(
            proposed == stored,
            "a proposal has lost a field",
            format!("proposed: {proposed}"),
            format!("stored: {stored}"),
        )?;
    }
    Ok(())
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#replacing-entries, since 0.1.4
/// If two leaders append before one Ready, only the later leader's entries are written, even if
/// they are fewer.
///
/// Hint: remove all old entries after the conflict, not only those that the append overwrites. See
/// `replace_after`.
fn a_later_leader_may_shorten_an_unwritten_log(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    // The monitors of a network must accept the waiting acknowledgement of the replaced entries.
    let mut net = lab.net(vec![Setup::new(1, 5)])?;
    net.node(1)?.deliver(&append(2, 1, 4, (0, 0), entries(1, &[4, 4, 4])).into())?;
    net.send(append(3, 1, 5, (1, 4), entries(2, &[5])))?;
    expect::log(net.node(1)?, &[4, 5], "it got [1..3@4], and then [2@5] before a Ready")
}
