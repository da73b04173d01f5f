//! Log compaction (section 7): the log drops its oldest entries.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::notation;
use crate::harness::protocol::{Input, RaftNode};
use crate::harness::world::{Lab, Node, ScriptedPeers, Setup, World, expect};

holes::graded_tests!(RaftNode);

fn compact(node: &mut Node, index: u64) -> Outcome {
    let data = format!("state at {index}").into_bytes();
    let _ = node.order(Input::MakeSnapshot(index, data.clone().into()))?;
    let _ = node.order(Input::Compact(index))?;
    node.disk.compact(index, &data);
    node.settle().map(drop)
}

// graded: 2CA after 2CA.compact, chapter-2c.md#snapshots
/// After a compaction, the log no longer has the entries up to that index, and still has all later
/// ones.
///
/// For compacted entries, the log answers "compacted". A log that keeps its own copy in memory
/// grows forever.
///
/// Hint: after a compaction, an entry's index is no longer its position in the list. The entry at
/// the given index goes, too.
fn compaction_removes_only_entries_up_to_its_index(run: &mut World) -> Outcome {
    compacts_at(run, &[5, 6, 12, 19])
}

// graded: 2CA after 2CA.compact, chapter-2c.md#snapshots, since 0.1.17
/// A log can be compacted up to its last entry, and then continues after it.
///
/// Hint: only an index *after* the last entry is an error. No entry remains, so keep the index and
/// the term of the last one.
fn a_whole_log_can_be_compacted(run: &mut World) -> Outcome {
    compacts_at(run, &[20])
}

/// Compacts a log of 20 entries up to each of these indexes in turn, and checks what remains.
fn compacts_at(run: &mut World, cuts: &[u64]) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 1))?;
    node.campaign()?;
    for _ in 0..19 {
        node.offer(b"some data")?;
    }
    for &cut in cuts {
        compact(&mut node, cut)?;
        let why = format!("a log of 20 entries, all applied, was compacted up to {cut}");
        let before = node.log(cut, cut + 1)?;
        expect::that(
            before.is_err(),
            "a compacted entry is still in the log",
            &why,
            format!(
                "asked for entry {cut}, it returns {}",
                before.map_or_else(|e| e, |e| notation::entries(&e))
            ),
        )?;
        for index in cut + 1..=20 {
            let seen = node.log(index, index + 1)?;
            let there = seen.as_ref().is_ok_and(|e| e.len() == 1 && e[0].index == index);
            expect::that(
                there,
                "an entry after the compacted part is gone",
                &why,
                format!(
                    "asked for entry {index}, it returns {}",
                    seen.map_or_else(|why| why, |e| crate::harness::notation::entries(&e))
                ),
            )?;
        }
        expect::status(&mut node, "at 20@1, all committed", &why, |s| {
            (s.last_index, s.last_term, s.committed, s.applied) == (20, 1, 20, 20)
        })?;
    }
    node.offer(b"one more")?;
    expect::commit(&mut node, 21, "a log of 20 entries was compacted, then a proposal was made")
}

// graded: 2CA after 2CA.compact, chapter-2c.md#snapshots
/// A follower whose log ends at the last compacted entry gets entries, not a snapshot.
///
/// It needs the first entry that the leader still has. To send that one, the leader must still know
/// the *term* of the last compacted entry.
///
/// Hint: an append needs only the index and the term of its base, not its data.
/// `term(first_index - 1)` is known.
fn a_follower_at_the_compaction_index_gets_entries(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let setup = Setup::new(1, 3).log(&[1, 1, 1, 2, 2]).commit(5);
    let mut peers = ScriptedPeers::like(&setup, &[2, 3]);
    peers.shorten(3, 3);
    let mut node = lab.node(setup)?;
    node.settle()?;
    compact(&mut node, 3)?;
    let mut sent = peers.elect(&mut node)?;
    sent.extend(peers.beats(&mut node, 4)?);
    let why = "n1's log was compacted up to 3@1, n3 has [1..3@1], and n1 was elected";
    expect::that(
        peers.last(3) == 6,
        "a follower whose log ends at the last compacted entry gets no entries",
        why,
        format!("the log of n3 ends at {}", peers.last(3)),
    )?;
    expect::none(&sent, MessageType::MsgSnapshot, why)
}
