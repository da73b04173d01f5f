//! Changes that a follower forwards to its leader.

use proto::eraftpb::{ConfChange, Entry, EntryType};
use raft_harness::members::{Change, add, remove};
use raft_harness::messages::entry;
use raft_harness::protocol::RaftNode;
use raft_harness::world::{Lab, Node, World, expect};
use sim::failure::{Outcome, show};

use crate::harness::scene::{change_entry, expect_changes, forward, leader};

holes::graded_tests!(RaftNode);

fn write(data: &[u8]) -> Entry {
    entry(0, 0, data)
}

fn change(change: &ConfChange) -> Entry {
    change_entry(0, 0, change)
}

// Returns the log's entries from index `from` on.
fn tail(node: &mut Node, from: u64) -> Outcome<Vec<Entry>> {
    let last = node.status()?.last_index;
    Ok(node.log(from, last + 1)?.unwrap_or_default())
}

/// Checks the types and the data of the entries that a leader has appended for a forwarded message.
pub(super) fn expect_appended(seen: &[Entry], wanted: &[Entry], why: &str) -> Outcome {
    let content = |entry: &Entry| (entry.entry_type, entry.data.clone());
    let one = |entry: &Entry| match entry.entry_type() {
        EntryType::EntryNormal if entry.data.is_empty() => "an empty entry".into(),
        EntryType::EntryNormal => format!("the write {}", show(&entry.data)),
        _ => Change::of(entry).map_or("a change".into(), |change| format!("`{}`", change.show())),
    };
    let list = |entries: &[Entry]| match entries {
        [] => "nothing".into(),
        _ => entries.iter().map(one).collect::<Vec<String>>().join(", "),
    };
    expect::that(
        seen.iter().map(content).eq(wanted.iter().map(content)),
        format!("the log of n1 should continue with: {}", list(wanted)),
        why,
        format!("it continues with: {}", list(seen)),
    )
}

// graded: 3A after 3A.sift, chapter-3a.md#what-a-follower-passes-on, since 0.1.16
/// A leader appends a forwarded write as it is.
///
/// Hint: `sift` leaves each `EntryNormal` alone.
fn a_forwarded_write_is_appended_unchanged(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let last = node.status()?.last_index;
    node.deliver(&forward(2, 1, vec![write(b"x")]).into())?;
    expect_appended(&tail(&mut node, last + 1)?, &[write(b"x")], "n2 forwarded the write \"x\"")
}

// graded: 3A after 3A.sift, chapter-3a.md#what-a-follower-passes-on
/// A leader treats a forwarded change like one that was proposed to it directly.
///
/// Followers forward proposals to their leader.
///
/// Hint: `sift` leaves an allowed change as it is.
fn a_forwarded_change_is_accepted(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    node.deliver(&forward(2, 1, vec![change(&add(4))]).into())?;
    expect_changes(&mut node, &[add(4)], "n2 forwarded `add n4`, which is allowed now")
}

// graded: 3A after 3A.sift, chapter-3a.md#what-a-follower-passes-on
/// A forwarded change that is not allowed now is replaced by an empty entry.
///
/// Other proposals in the same message must not be lost with it, and they keep their positions.
///
/// Hint: the replacement is an `EntryNormal` without data.
fn a_forwarded_change_that_may_not_be_made_becomes_an_empty_entry(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let _ = node.propose_change(&add(4))?;
    let last = node.status()?.last_index;
    let brought = vec![write(b"x"), change(&add(5)), write(b"y")];
    node.deliver(&forward(2, 1, brought).into())?;
    let why = "`add n4` is in the log of n1 but not committed; n2 forwarded: x, `add n5`, y";
    expect_changes(&mut node, &[add(4)], why)?;
    expect_appended(&tail(&mut node, last + 1)?, &[write(b"x"), write(b""), write(b"y")], why)
}

// graded: 3A after 3A.sift, chapter-3a.md#what-a-follower-passes-on
/// If one message brings several changes, at most one of them enters the log.
///
/// Otherwise two changes would be in the log at the same time.
///
/// Hint: when you check the second change, the first is not in the log yet. You have to remember
/// it.
fn only_one_of_two_forwarded_changes_is_made(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let brought = vec![change(&add(4)), change(&remove(3)), write(b"y")];
    node.deliver(&forward(2, 1, brought).into())?;
    expect_changes(&mut node, &[add(4)], "n2 forwarded in one message: `add n4`, `remove n3`, y")
}

// graded: 3A after 3A.sift, chapter-3a.md#what-a-follower-passes-on
/// A forwarded change blocks further changes until it is applied.
///
/// Hint: `step` makes the change pending only if `sift` returns its position.
fn a_forwarded_change_blocks_the_next(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, &[2, 3])?;
    node.deliver(&forward(2, 1, vec![write(b"x"), change(&add(4)), write(b"y")]).into())?;
    let _ = node.propose_change(&add(5))?;
    let why = "n2 forwarded x, `add n4`, y; before these were committed, n1 was asked for `add n5`";
    expect_changes(&mut node, &[add(4)], why)?;
    node.deliver(&forward(3, 1, vec![change(&add(6))]).into())?;
    let why = "n2 forwarded x, `add n4`, y; before these were committed, n3 forwarded `add n6`";
    expect_changes(&mut node, &[add(4)], why)?;
    let sent = node.settle()?;
    peers.talk(&mut node, sent)?;
    peers.beats(&mut node, 3)?;
    let _ = node.propose_change(&remove(3))?;
    let why = "`add n4` was committed and applied";
    expect_changes(&mut node, &[add(4), remove(3)], why)
}

// graded: 3A after 3A.sift, chapter-3a.md#what-a-follower-passes-on
/// A forwarded change that does not decode never enters the log.
///
/// Messages are bytes from a network. An entry that cannot be decoded would stop every replica that
/// applies it.
///
/// Hint: decode the change before you accept it.
fn an_undecodable_change_never_enters_the_log(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, &[2, 3])?;
    let nonsense = Entry { data: vec![0xff; 5].into(), ..change(&add(4)) };
    node.deliver(&forward(2, 1, vec![nonsense]).into())?;
    let why = "n2 forwarded a change whose bytes do not decode";
    expect_changes(&mut node, &[], why)?;
    let sent = node.settle()?;
    peers.talk(&mut node, sent)?;
    let sent = node.offer(b"a write")?;
    peers.talk(&mut node, sent)?;
    let last = node.status()?.last_index;
    expect::commit(&mut node, last, why)
}
