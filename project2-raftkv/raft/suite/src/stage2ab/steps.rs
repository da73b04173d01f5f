//! One step at a time: the effect of each part of replication.

use prost::Message as _;
use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::messages::{append, entries, entry, message, of_kind, vote};
use crate::harness::notation;
use crate::harness::protocol::{Input, RaftNode};
use crate::harness::world::{Lab, Node, Setup, World, expect};

holes::graded_tests!(RaftNode);

/// A log, the base of an append, the terms of its entries, and the last entry of the log
/// afterwards.
type Row = (&'static [u64], (u64, u64), &'static [u64], (u64, u64));

/// The base of an append, and the terms of its entries.
type Append = ((u64, u64), &'static [u64]);

/// Sends an input without taking a Ready.
fn only_say(node: &mut Node, input: Input) -> Outcome {
    node.order(input).map(drop)
}

// graded: 2AB after 2AB.handle_append, chapter-2ab.md#the-log
/// A follower accepts an append that starts before its commit index.
///
/// Such an append is late. The committed entries agree with every leader's log, so a refusal would
/// make the leader go back unnecessarily.
///
/// Hint: answer with your commit index before you look at the log.
fn a_late_append_is_not_refused(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 1]).term(1).applied(2))?;
    let m = append(2, 1, 1, (1, 1), Vec::new());
    let why =
        format!("its log is [1..3@1], committed up to 2, and it got {}", notation::message(&m));
    let sent = node.tell(m)?;
    let answer = expect::one(&sent, MessageType::MsgAppendResponse, &why)?;
    expect::that(
        !answer.reject && (1..=3).contains(&answer.index),
        "a late append was refused",
        why,
        notation::message(answer),
    )
}

// graded: 2AB after 2AB.maybe_append, chapter-2ab.md#the-log
/// An append whose entries are all in the log changes nothing and is acknowledged.
///
/// A late or duplicated append may end before the log does. The leader may have counted the later
/// entries, so they must stay.
///
/// Hint: figure 2, AppendEntries 3: delete entries only from the first one that *conflicts*.
fn an_append_of_existing_entries_changes_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 1]).term(1))?;
    let m = append(2, 1, 1, (0, 0), entries(1, &[1, 1]));
    let why = format!("its log was [1..3@1], and it got {}", notation::message(&m));
    let sent = node.tell(m)?;
    let answer = expect::one(&sent, MessageType::MsgAppendResponse, &why)?;
    expect::that(
        !answer.reject && (2..=3).contains(&answer.index),
        "an append of existing entries was not acknowledged",
        &why,
        notation::message(answer),
    )?;
    expect::log(&mut node, &[1, 1, 1], &why)
}

// graded: 2AB after 2AB.replace_after, chapter-2ab.md#the-log
/// New entries are part of a follower's log as soon as the append is handled, before they are on
/// disk.
///
/// The next Ready hands them out to be written.
///
/// Hint: change the log in the call that handles the append. Replaced entries are no longer
/// durable. The new ones go into `unstable`.
fn entries_are_in_the_log_before_they_are_written(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let rows: [Row; 3] = [
        (&[], (0, 0), &[2, 2], (2, 2)),
        (&[1, 1], (2, 1), &[2], (3, 2)),
        (&[1, 1, 1], (1, 1), &[2], (2, 2)),
    ];
    for (log, base, terms, last) in rows {
        let mut node = lab.node(Setup::new(1, 3).log(log).term(2))?;
        let m = append(2, 1, 2, base, entries(base.0 + 1, terms));
        let why =
            format!("its log was {}, and it got {}", notation::log(log), notation::message(&m));
        only_say(&mut node, Input::Step(Message::encode_to_vec(&m).into()))?;
        let text = format!("at last entry {}", notation::at(last.0, last.1));
        expect::status(&mut node, &text, &why, |s| (s.last_index, s.last_term) == last)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.replace_after, chapter-2ab.md#replacing-entries, since 0.1.17
/// An append keeps its base and all entries before it, even if they are not on disk yet.
///
/// Hint: count the entries from `offset` up to and including `prev_index`. See `replace_after`.
fn an_append_keeps_the_unwritten_entries_up_to_its_base(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for base in [3, 2] {
        let mut node = lab.node(Setup::new(1, 3).log(&[1]))?;
        node.deliver(&append(2, 1, 2, (1, 1), entries(2, &[2, 2])).into())?;
        let m = append(3, 1, 3, (base, 2), entries(base + 1, &[3]));
        let got = notation::message(&m);
        node.deliver(&m.into())?;
        let why = format!("its log was [1@1 2..3@2] with only 1@1 on disk, and it got {got}");
        let last = (base + 1, 3);
        let text = format!("at last entry {}", notation::at(last.0, last.1));
        expect::status(&mut node, &text, &why, |s| (s.last_index, s.last_term) == last)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#replacing-entries
/// Conflicting entries are replaced even if they are not on disk yet.
///
/// They may be among the entries that no Ready has handed out, or at their border with the stored
/// log. Here, one leader follows another before anything is written.
///
/// Hint: compare with your current log, not with the disk. `Unstable` keeps its entries before the
/// conflict. `base_term` is the term of the entry before `offset`.
fn conflicting_entries_are_replaced_even_if_unwritten(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    // The log on disk; base and terms of two appends, the first from term 2, the second from term
    // 3; the log afterwards.
    let rows: [(&[u64], Append, Append, &[u64]); 4] = [
        (&[1, 1], ((2, 1), &[2, 2, 2]), ((3, 2), &[3]), &[1, 1, 2, 3]),
        (&[1, 1], ((2, 1), &[2, 2, 2]), ((4, 2), &[3, 3]), &[1, 1, 2, 2, 3, 3]),
        (&[1, 1, 1], ((1, 1), &[1, 2]), ((2, 1), &[3]), &[1, 1, 3]),
        (&[], ((0, 0), &[1, 1, 2]), ((2, 1), &[3]), &[1, 1, 3]),
    ];
    for (log, first, second, after) in rows {
        let mut node = lab.node(Setup::new(1, 3).log(log).term(1))?;
        let mut why = format!("its log was {}", notation::log(log));
        for (leader, (base, terms)) in [(2, first), (3, second)] {
            let m = append(leader, 1, leader, base, entries(base.0 + 1, terms));
            why = format!("{why}, it got {}", notation::message(&m));
            only_say(&mut node, Input::Step(Message::encode_to_vec(&m).into()))?;
        }
        node.settle()?;
        expect::log(&mut node, after, &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.open_term, chapter-2ab.md#proposals
/// A new leader has an empty entry of its own term in its log at once, before anything is written
/// (section 8).
///
/// Hint: append one entry without data when you win, and treat it like a proposal. See `open_term`.
fn a_leader_has_an_entry_of_its_own_at_once(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 1).log(&[1, 1]).term(4))?;
    only_say(&mut node, Input::Campaign)?;
    let why = "the only voter, with the log [1..2@1], was elected in term 5";
    expect::status(&mut node, "at last entry 3@5", why, |s| (s.last_index, s.last_term) == (3, 5))
}

// graded: 2AB after 2AB.open_term, chapter-2ab.md#proposals, since 0.1.16
/// A leader opens its term with one empty entry, and adds none at later inputs.
///
/// Hint: `settle` calls `open_term` after every input, as long as `opening` is set.
fn a_term_is_opened_once(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 1))?;
    for input in [Input::Campaign, Input::Tick, Input::Tick] {
        only_say(&mut node, input)?;
    }
    let why = "the only voter was elected in term 1, and two ticks have passed without a proposal";
    expect::status(&mut node, "at last entry 1@1", why, |s| s.last_index == 1)
}

// graded: 2AB after 2AB.propose, chapter-2ab.md#proposals
/// A proposal is in the leader's log as soon as the leader has accepted it.
///
/// Hint: do not wait for a tick or for the disk. `append_proposals` appends the entry and leaves
/// the rest to the next Ready.
fn a_proposal_is_in_the_log_at_once(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 1))?;
    only_say(&mut node, Input::Campaign)?;
    for data in [&b"a"[..], b"b"] {
        let taken = node.order(Input::Propose(data.to_vec().into()))?;
        expect::that(
            taken.is_ok(),
            "a leader refuses a proposal",
            "the only voter was elected in term 1",
            notation::answer(&taken),
        )?;
    }
    let why = "the only voter was elected in term 1, and two entries were proposed";
    expect::status(&mut node, "at last entry 3@1", why, |s| (s.last_index, s.last_term) == (3, 1))
}

// graded: 2AB after 2AB.propose, chapter-2ab.md#proposals, since 0.1.16
/// A leader that has no room for all proposals of a message appends none of them.
///
/// `ProposalDropped` promises that nothing was appended, so a retry must not execute one twice.
///
/// Hint: compare the size of all entries with the limit before you append the first.
fn proposals_are_appended_all_or_none(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let setup = Setup::new(1, 1).learners(&[2]);
    let mut node =
        lab.node(setup.with(|c| (c.max_uncommitted_size, c.max_size_per_msg) = (100, 100)))?;
    only_say(&mut node, Input::Campaign)?;
    only_say(&mut node, Input::Propose(vec![b'x'; 60].into()))?;
    let entries = vec![entry(0, 0, &[b'x'; 30]); 2];
    node.deliver(&Message { entries, ..message(MessageType::MsgPropose, 2, 1, 0) }.into())?;
    let why = "`max_uncommitted_size` is 100, and 2@1 waits with 60 bytes; one message brought two proposals of 30 bytes";
    expect::status(&mut node, "at last entry 2@1", why, |s| s.last_index == 2)
}

// graded: 2AB after 2AB.propose, chapter-2ab.md#proposals, since 0.1.17
/// The proposals of one message count as one: they are accepted together if no others are waiting,
/// and then all their bytes are waiting.
///
/// Hint: `size_of` takes the whole slice. Use that size for the check and for `uncommitted_size`.
fn all_proposals_of_a_message_count_as_waiting(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let setup = Setup::new(1, 1).learners(&[2]);
    let mut node =
        lab.node(setup.with(|c| (c.max_uncommitted_size, c.max_size_per_msg) = (100, 100)))?;
    only_say(&mut node, Input::Campaign)?;
    let entries = vec![entry(0, 0, &[b'x'; 60]); 2];
    node.deliver(&Message { entries, ..message(MessageType::MsgPropose, 2, 1, 0) }.into())?;
    let why = "the limit is 100 bytes; after 1@1, one message brought two proposals of 60 bytes";
    expect::status(&mut node, "at last entry 3@1", why, |s| s.last_index == 3)?;
    let answer = node.propose(&[b'x'; 10])?;
    expect::that(
        answer.is_err(),
        "a proposal beyond the limit was accepted",
        format!("{why}; then 10 more bytes were proposed"),
        notation::answer(&answer),
    )
}

// graded: 2AB after 2AB.send_append, chapter-2ab.md#replication
/// A new leader sends the first entry of its term to all other nodes at once.
///
/// That entry commits the entries of earlier terms.
///
/// Hint: an append has the index and term of the preceding entry, the entries, and the commit
/// index.
fn a_new_leader_sends_its_entry_to_all(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1]).term(1))?;
    let mut sent = node.campaign()?;
    sent.extend(node.tell(vote(2, 1, 2, true))?);
    let why = "its log was [1..2@1], and n2 voted for it in term 2";
    for to in [2, 3] {
        expect::some(&sent, &format!("an append with 3@2 to n{to}"), why, |m| {
            m.msg_type() == MessageType::MsgAppend
                && (m.to, m.term) == (to, 2)
                && m.entries.iter().any(|e| (e.index, e.term) == (3, 2))
        })?;
    }
    Ok(())
}

// graded: 2AB after 2AB.send_append, chapter-2ab.md#replication, since 0.1.16
/// The base of an append is the entry right before its first one, with that entry's own term.
///
/// A follower accepts the append only if it has this entry.
///
/// Hint: the base is the entry before the next index. Look up its term in the log; it may be older
/// than your term.
fn an_append_names_the_entry_before_it(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 2]).term(4))?;
    node.campaign()?;
    let sent = node.tell(vote(2, 1, 5, true))?;
    let bases = [(0, 0), (1, 1), (2, 1), (3, 2), (4, 5)];
    for m in of_kind(&sent, MessageType::MsgAppend) {
        expect::that(
            bases.contains(&(m.index, m.log_term))
                && m.entries.first().is_none_or(|first| first.index == m.index + 1),
            "the base of an append is not the entry before its first one",
            "n1 leads with [1..2@1 3@2 4@5]",
            notation::message(m),
        )?;
    }
    Ok(())
}
