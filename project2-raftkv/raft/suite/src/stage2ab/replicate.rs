//! A leader and its followers (section 5.3): the leader appends entries, sends them, and counts
//! their copies.

use sim::failure::Outcome;

use crate::harness::messages;
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, Node, ScriptedPeers, Setup, World, expect};

holes::graded_tests!(RaftNode);

// graded: 2AB after 2AB.accepted, chapter-2ab.md#proposals
/// A new leader appends an empty entry of its own term and sends it to all followers (section 8).
///
/// Only entries of its own term can be committed by counting copies. All earlier entries are
/// committed with them.
///
/// Hint: append one entry without data when you win, and treat it like a proposal. See `open_term`.
fn a_new_leader_opens_its_term_with_an_empty_entry(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (log, term) in [(&[][..], 1), (&[1, 1, 2], 3)] {
        let setup = Setup::new(1, 3).log(log);
        let mut peers = ScriptedPeers::like(&setup, &[2, 3]);
        let mut node = lab.node(setup)?;
        let sent = peers.elect(&mut node)?;
        let why = format!("its log was {}, and it was elected in term {term}", notation::log(log));
        let last = log.len() as u64 + 1;
        expect::log(&mut node, &[log, &[term]].concat(), &why)?;
        let entry = node.disk.written().entry(last).cloned().unwrap_or_default();
        expect::that(
            entry.data.is_empty(),
            "the first entry of a term is not empty",
            &why,
            format!(
                "{} has data {}",
                notation::at(last, entry.term),
                sim::failure::show(&entry.data)
            ),
        )?;
        for to in [2, 3] {
            let expected = format!("an Append with {} to n{to}", notation::at(last, term));
            expect::some(&sent, &expected, &why, |m| {
                m.to == to && m.entries.iter().any(|e| (e.index, e.term) == (last, term))
            })?;
        }
    }
    Ok(())
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#replication
/// A leader appends a proposal to its log and sends it to all followers, with the index and term of
/// the entry before it (section 5.3).
///
/// No follower has acknowledged it yet, so it is not committed.
///
/// Hint: give the entry the next index and your term, and append it. The next Ready sends it.
fn a_proposal_is_appended_and_sent(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut peers = ScriptedPeers::new(&[2, 3]);
    let mut node = lab.node(Setup::new(1, 3))?;
    peers.elect(&mut node)?;
    peers.beats(&mut node, 2)?;
    let mut sent = node.offer(b"some data")?;
    // A leader may send the entry only with the next heartbeat, or after its answer.
    sent.extend(peers.beats(&mut node, 1)?);
    let why = "it leads n2 and n3 in term 1 with the log [1@1], and \"some data\" was proposed";
    expect::log(&mut node, &[1, 1], why)?;
    for to in [2, 3] {
        let m = expect::some(&sent, &format!("an Append with 2@1 to n{to}"), why, |m| {
            m.to == to && m.entries.iter().any(|e| e.index == 2)
        })?;
        let at = m.entries.iter().find(|e| e.index == 2).cloned().unwrap_or_default();
        let first = m.entries.first().map_or(0, |e| e.index);
        let base = u64::from(m.index != 0);
        expect::that(
            at.data == b"some data"[..]
                && m.index + 1 == first
                && m.log_term == base
                && m.term == 1,
            "an append has the wrong base, term or data",
            why,
            format!("{}, data {}", notation::message(m), sim::failure::show(&at.data)),
        )?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#commit
/// An entry of the leader's term is committed as soon as a majority has stored it, and the leader
/// then applies it (section 5.3).
///
/// Hint: count again after each acknowledgement. What is the highest index that more than half of
/// the voters have reached, including you? See `handle_accepted` and `maybe_commit`.
fn an_entry_on_a_majority_is_committed(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let rows: [(u64, &[u64], bool); 11] = [
        (2, &[], false),
        (2, &[2], true),
        (3, &[], false),
        (3, &[2], true),
        (3, &[2, 3], true),
        (4, &[3], false),
        (4, &[3, 4], true),
        (5, &[], false),
        (5, &[2], false),
        (5, &[2, 4], true),
        (5, &[2, 3, 4, 5], true),
    ];
    for (size, storing, committed) in rows {
        let mut peers = ScriptedPeers::new(&(2..=size).collect::<Vec<_>>());
        let mut node = lab.node(Setup::new(1, size))?;
        peers.elect(&mut node)?;
        peers.beats(&mut node, 2)?;
        expect::commit(&mut node, 1, "all nodes stored the first entry of its term")?;
        peers.only(storing);
        let sent = node.offer(b"some data")?;
        peers.talk(&mut node, sent)?;
        peers.beats(&mut node, 2)?;
        let why = format!("the leader n1 and {storing:?} of {size} voters have stored 2@1");
        expect::commit(&mut node, if committed { 2 } else { 1 }, &why)?;
        let seen: Vec<u64> = node.executed.iter().map(|entry| entry.index).collect();
        let expected: &[u64] = if committed { &[1, 2] } else { &[1] };
        expect::that(
            seen == expected,
            "the leader did not apply exactly the committed entries",
            why,
            format!("it applied {seen:?}"),
        )?;
    }
    Ok(())
}

// graded: 2AB after 2AB.maybe_commit, chapter-2ab.md#commit
/// In a group of one, an entry is committed as soon as it is on the node's disk.
///
/// Hint: your own durable copy counts like any other, and here it is a majority. See
/// `maybe_commit`.
fn a_lone_node_commits_by_itself(run: &mut World) -> Outcome {
    lone_node_commits(run, |node| {
        node.offer(b"one")?;
        node.offer(b"two").map(drop)
    })
}

// graded: 2AB after 2AB.maybe_commit, chapter-2ab.md#commit, since 0.1.17
/// In a group of one, a write of several entries commits all of them.
///
/// No answer will arrive that could commit the rest.
///
/// Hint: the commit index moves to the majority's index in one step, however far that is. See
/// `maybe_commit`.
fn a_lone_node_commits_several_entries_at_once(run: &mut World) -> Outcome {
    lone_node_commits(run, |node| {
        let _ = node.propose(b"one")?;
        node.offer(b"two").map(drop)
    })
}

/// Checks that the only voter commits and applies "one" and "two" once `write` has stored them.
fn lone_node_commits(run: &mut World, write: fn(&mut Node) -> Outcome) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 1))?;
    node.campaign()?;
    write(&mut node)?;
    expect::commit(&mut node, 3, "the only voter was elected, and two proposals are on its disk")?;
    let data: Vec<&[u8]> = node.executed.iter().map(|entry| &entry.data[..]).collect();
    expect::that(
        data == [&b""[..], b"one", b"two"],
        "the only node of a group did not apply its committed entries",
        "it was elected, and \"one\" and \"two\" were proposed",
        format!("it applied {}", notation::entries(&node.executed)),
    )
}

// graded: 2AB after 2AB.refused, chapter-2ab.md#commit
/// When a leader commits an entry, it also commits all earlier entries, including those of earlier
/// leaders (section 5.3).
///
/// It applies them in log order.
///
/// Hint: the commit index is one number, and all entries up to it are handed out. These followers
/// get the earlier entries only if the leader goes back after their refusals.
fn committing_an_entry_commits_all_before_it(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for log in [&[][..], &[2], &[1, 2], &[1], &[1, 1, 2, 2]] {
        let setup = Setup::new(1, 3).log(log).term(2);
        let mut peers = ScriptedPeers::new(&[2, 3]);
        let mut node = lab.node(setup)?;
        peers.elect(&mut node)?;
        let sent = node.offer(b"some data")?;
        peers.talk(&mut node, sent)?;
        peers.beats(&mut node, 3)?;
        let why = format!(
            "its log was {}, and n2 and n3 had no entries; it leads term 3, got a proposal, and both answered every append",
            notation::log(log)
        );
        expect::commit(&mut node, log.len() as u64 + 2, &why)?;
        let seen: Vec<u64> = node.executed.iter().map(|entry| entry.term).collect();
        expect::that(
            seen == [log, &[3, 3]].concat(),
            "the leader did not apply all entries up to the commit index",
            why,
            format!("it applied {}", notation::entries(&node.executed)),
        )?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#commit
/// Followers learn the commit index from the leader's later appends and heartbeats (section 5.3).
///
/// Hint: the commit index in a heartbeat is never larger than the follower's match index.
fn the_commit_index_reaches_the_followers(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut peers = ScriptedPeers::new(&[2, 3]);
    let mut node = lab.node(Setup::new(1, 3))?;
    peers.elect(&mut node)?;
    for data in [b"one", b"two"] {
        let sent = node.offer(data)?;
        peers.talk(&mut node, sent)?;
    }
    peers.beats(&mut node, 3)?;
    for id in [2, 3] {
        expect::that(
            peers.commit(id) == 3,
            "a follower did not learn the commit index",
            "all three nodes have stored 3 entries, and three heartbeat intervals have passed",
            format!("the highest commit index in the messages to n{id} is {}", peers.commit(id)),
        )?;
    }
    Ok(())
}

// graded: 2AB after 2AB.accepted, chapter-2ab.md#commit
/// A leader commits only entries of its own term by counting copies (section 5.4.2).
///
/// Figure 8 shows the reason: a majority may have an entry of an earlier term, and it can still be
/// overwritten.
///
/// Hint: before you move the commit index, check the term of the entry at the new index.
fn a_leader_commits_by_counting_only_entries_of_its_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (answered, expected) in [(1, 0), (2, 0), (3, 3)] {
        let setup = Setup::new(1, 2).log(&[1, 2]).term(2);
        let mut node = lab.node(setup)?;
        node.campaign()?;
        node.tell(messages::vote(2, 1, 3, true))?;
        expect::role(&mut node, Role::Leader, 3, "n2 granted its vote")?;
        node.offer(b"some data")?;
        let why = format!(
            "the leader of term 3 has [1@1 2@2 3..4@3]; n2, the only other voter, acknowledged up to {answered}"
        );
        node.tell(messages::accepted(2, 1, 3, answered))?;
        expect::commit(&mut node, expected, &why)?;
    }
    Ok(())
}
// graded: 2AB after 2AB.accepted, chapter-2ab.md#commit
/// A leader's match index for itself is the last entry that is durable on its own disk.
///
/// Its next index for itself is higher.
///
/// Hint: update your own progress when your write is durable.
fn a_leader_knows_its_own_progress(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut peers = ScriptedPeers::new(&[2, 3]);
    let mut node = lab.node(Setup::new(1, 3))?;
    peers.elect(&mut node)?;
    for last in 1..=5 {
        let why = format!("it leads, and its disk holds all entries up to {last}");
        expect::status(&mut node, &format!("at match {last} for itself"), &why, |s| {
            let own = s.progress.iter().find(|(id, _, _)| *id == 1);
            s.last_index == last
                && own.is_some_and(|(_, matched, next)| *matched == last && *next > last)
        })?;
        node.offer(b"some data")?;
    }
    Ok(())
}
