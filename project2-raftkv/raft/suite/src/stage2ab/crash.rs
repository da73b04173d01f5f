//! Replication and crashes: acknowledged entries are on disk.

use sim::failure::Outcome;

use crate::harness::messages::{append, entries};
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Setup, World, expect};

holes::graded_tests!(RaftNode);

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#restarts
/// A follower still has every acknowledged entry after a crash (figure 2: persistent state).
///
/// The log must be on stable storage *before* the node answers.
///
/// Hint: an entry that is only in memory is lost in a crash. Each new entry must appear in
/// `Ready.entries` once.
fn an_acknowledged_entry_survives_a_crash(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    for index in 0..4 {
        let base = u64::from(index != 0);
        node.tell(append(2, 1, 1, (index, base), entries(index + 1, &[1])))?;
        node.crash()?;
        let log = vec![1; usize::try_from(index).unwrap_or(0) + 1];
        let why =
            "it acknowledged four entries and crashed after each one; every Ready was durable";
        expect::log(&mut node, &log, why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.maybe_persist, chapter-2ab.md#replacing-entries
/// After a conflict, the new entries also replace the old ones on disk.
///
/// None of the old entries comes back after a crash. Some implementations still consider the log
/// stable up to 5 after they have cut it at 3. They never write the new entries 3 to 5.
///
/// Hint: after a cut, all entries from there on must be written, even if the disk has those
/// indexes.
fn a_conflict_leaves_no_old_tail_on_disk(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (base, terms, log) in [
        ((2, 1), &[2][..], &[1, 1, 2][..]),
        ((1, 1), &[2, 2, 2], &[1, 2, 2, 2]),
        ((2, 1), &[2, 2, 2, 2], &[1, 1, 2, 2, 2, 2]),
        ((0, 0), &[2], &[2]),
    ] {
        let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 1, 1, 1]))?;
        let m = append(2, 1, 2, base, entries(base.0 + 1, terms));
        let why = format!(
            "its log was [1..5@1], it got {}, every Ready was durable, and it crashed",
            crate::harness::notation::message(&m)
        );
        node.tell(m)?;
        node.crash()?;
        expect::log(&mut node, log, &why)?;
        let last = (log.len() as u64, 2);
        node.tell(append(2, 1, 2, last, entries(last.0 + 1, &[2])))?;
        node.crash()?;
        expect::log(&mut node, &[log, &[2]].concat(), &why)?;
    }
    Ok(())
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#restarts
/// A leader that crashes still has the entries that it appended, and restarts as a follower.
///
/// Hint: a leader stores its own entries, too. They are in `Ready.entries`.
fn a_leader_comes_back_with_its_log(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = lab.group(3)?;
    net.campaign(1)?;
    net.propose(1, b"one")?;
    net.isolate(1);
    net.propose(1, b"two")?;
    net.crash(1)?;
    let why =
        "it led term 1, \"one\" was committed, \"two\" reached no other node, then it crashed";
    net.expect_log(1, &[1, 1, 1], why)?;
    net.expect_role(1, Role::Follower, why)?;
    net.heal();
    net.campaign(1)?;
    net.beats(1)?;
    net.expect_role(1, Role::Leader, "it has the longest log of three")?;
    for id in 1..=3 {
        net.expect_log(id, &[1, 1, 1, 2], "the node with the longest log was elected again")?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#restarts
/// After all nodes of a group crash and restart, every committed entry is still there, and new ones
/// can be committed.
///
/// Hint: everything that a promise depends on must be on disk.
fn a_group_that_restarts_goes_on(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = lab.group(5)?;
    net.campaign(2)?;
    for data in [b"one", b"two"] {
        net.propose(2, data)?;
    }
    net.beats(2)?;
    for id in 1..=5 {
        net.node(id)?.kill(0);
    }
    for id in 1..=5 {
        net.monitors.on_crash(&net.nodes[&id]);
        net.node(id)?.boot(0)?;
    }
    net.campaign(4)?;
    net.propose(4, b"three")?;
    net.beats(4)?;
    for id in 1..=5 {
        let why = "n2 led term 1 and committed two proposals; all nodes crashed; n4 leads now and got a third";
        net.expect_log(id, &[1, 1, 1, 2, 2], why)?;
        net.expect_commit(id, 5, why)?;
    }
    Ok(())
}
