//! Several unfinished writes that replace each other's entries.

use proto::eraftpb::Message;
use sim::failure::Outcome;

use crate::harness::messages::{append, entries};
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Lab, Node, Setup, World, expect};

holes::graded_tests!(RaftNode);

/// Delivers an append and stores the Ready that it causes. Returns the Ready's number.
fn write(node: &mut Node, message: Message) -> Outcome<u64> {
    node.deliver(&message.into())?;
    let taken = node.ready()?;
    expect::that(
        taken.is_some(),
        "there is no Ready",
        "an append with new entries arrived",
        "they must be written",
    )?;
    Ok(taken.map_or(0, |taken| taken.number))
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#several-writes-at-once
/// An entry is handed out to be applied only if no unfinished write removes it from the disk.
///
/// Here, three writes are not finished: `1@2 2@2 3@2`, then `1@3` in their place, then `1@2 2@2 3@2
/// 4@4`. The first one becomes durable, and its entries are in the log again. But a power failure
/// after the second write would remove them, and the state machine would be ahead of the log.
///
/// Hint: an entry that has come back is durable only after its newest write. Call
/// `raft.on_persist_entries` once for each durable Ready with entries, in their order. It compares
/// the entries with the unfinished writes.
fn an_entry_that_a_later_write_removes_is_not_applied(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    let first = write(&mut node, append(2, 1, 2, (0, 0), entries(1, &[2, 2, 2])))?;
    let second = write(&mut node, append(3, 1, 3, (0, 0), entries(1, &[3])))?;
    let back = append(2, 1, 4, (0, 0), entries(1, &[2, 2, 2, 4]));
    let mut last = write(&mut node, Message { commit: 4, ..back })?;
    for durable in [first, second] {
        node.persisted(durable)?;
        // `Discipline` checks every entry that a Ready hands out.
        while let Some(taken) = node.ready()? {
            last = taken.number;
        }
    }
    node.persisted(last)?;
    node.settle()?;
    let seen: Vec<u64> = node.executed.iter().map(|entry| entry.index).collect();
    expect::that(
        seen == [1, 2, 3, 4],
        "committed entries were not handed out after they became durable",
        "all writes are durable, and 4 is committed",
        format!("it handed out {seen:?}"),
    )
}
