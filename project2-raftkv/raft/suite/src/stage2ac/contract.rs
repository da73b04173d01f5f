//! Messages that may leave before a Ready is durable, and messages that must wait.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::messages::{Packet, accepted, append, entries, request_vote, show_all, vote};
use crate::harness::notation;
use crate::harness::protocol::{Input, RaftNode, Role};
use crate::harness::world::{Lab, Node, ScriptedPeers, Setup, Taken, World, expect};

holes::graded_tests!(RaftNode);

/// Takes Readys without making them durable.
fn take_all(node: &mut Node) -> Outcome<Vec<Taken>> {
    let mut all = Vec::new();
    while let Some(taken) = node.ready()? {
        all.push(taken);
        if all.len() > 50 {
            return Err(node.restless());
        }
    }
    Ok(all)
}

fn at_once(all: &[Taken]) -> Vec<Packet> {
    all.iter().flat_map(|taken| taken.messages.clone()).collect()
}

fn waits_for_the_disk(
    node: &mut Node,
    kind: MessageType,
    why: &str,
    on_disk: impl Fn(&Node) -> bool,
) -> Outcome {
    let all = take_all(node)?;
    let early = at_once(&all);
    expect::none(&early, kind, &format!("{why}; nothing of it is durable yet"))?;
    let last = all.last().map_or(0, |taken| taken.number);
    let sent = node.persisted(last)?;
    let settled = [sent, node.settle()?].concat();
    let found = settled.iter().find(|packet| packet.kind() == kind && !packet.msg.reject);
    expect::that(
        found.is_some(),
        format!("{} was never sent", notation::kind(kind)),
        format!("{why}; every Ready is durable"),
        format!("sent: {}", show_all(&settled)),
    )?;
    expect::that(
        on_disk(node),
        format!("{} was sent, but its promise is not on disk", notation::kind(kind)),
        why,
        format!(
            "its disk holds {}, {}",
            notation::hard_state(&node.disk.durable().hard),
            notation::entries(&node.disk.durable().entries)
        ),
    )
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#what-waits-for-the-disk
/// A vote leaves a node only after it is durable (figure 2).
///
/// A vote that is sent and then forgotten in a crash could be given twice. So the answer waits in
/// `persisted_messages` until the hard state with the vote is durable.
///
/// Hint: the driver must get the vote no later than the message that depends on it. A new term or a
/// new vote makes all messages of the Ready wait.
fn a_vote_leaves_only_when_it_is_durable(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.deliver(&request_vote(2, 1, 4, (0, 0)).into())?;
    let kind = MessageType::MsgRequestVoteResponse;
    waits_for_the_disk(&mut node, kind, "n2 asked for its vote in term 4", |node| {
        let hard = node.disk.durable().hard;
        (hard.term, hard.vote) == (4, 2)
    })
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#send-first-write-later
/// A candidate's vote requests leave only after its own vote is durable.
///
/// Otherwise, it could forget that vote in a crash, and then vote for another candidate of the same
/// term.
///
/// Hint: the driver must get the vote no later than the message that depends on it. A new term or a
/// new vote makes all messages of the Ready wait.
fn a_candidate_asks_only_when_its_own_vote_is_durable(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    let _ = node.order(Input::Campaign)?;
    let kind = MessageType::MsgRequestVote;
    waits_for_the_disk(&mut node, kind, "it campaigns in term 1", |node| {
        let hard = node.disk.durable().hard;
        (hard.term, hard.vote) == (1, 1)
    })
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#what-waits-for-the-disk
/// An acknowledgement leaves a follower only after its entries are durable (figure 2: the log is
/// persistent state).
///
/// The leader counts acknowledged entries as stored.
///
/// Hint: the driver must get the entries no later than their acknowledgement. A MsgAppendResponse
/// always goes into `persisted_messages`.
fn an_acknowledgement_leaves_only_when_it_is_durable(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let kind = MessageType::MsgAppendResponse;
    let mut node = lab.node(Setup::new(1, 3))?;
    node.deliver(&append(2, 1, 1, (0, 0), entries(1, &[1, 1])).into())?;
    waits_for_the_disk(&mut node, kind, "n2 sent it [1..2@1]", |node| {
        node.disk.durable().terms() == [1, 1]
    })?;
    // Now an append that repeats an entry. Its first entry is already durable, but the
    // acknowledgement still waits for the new one.
    node.deliver(&append(2, 1, 1, (1, 1), entries(2, &[1, 1])).into())?;
    waits_for_the_disk(&mut node, kind, "n2 sent it [2..3@1], and it had [1..2@1]", |node| {
        node.disk.durable().terms() == [1, 1, 1]
    })
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#what-waits-for-the-disk
/// A leader sends new entries to its followers without waiting for its own disk (thesis 10.2.1).
///
/// All disks then write in parallel, which halves the latency of a write.
///
/// Hint: only counting your own copy waits for the disk. A leader's appends are in `messages`.
fn a_leader_sends_before_its_own_write_is_durable(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut peers = ScriptedPeers::new(&[2, 3]);
    let mut node = lab.node(Setup::new(1, 3))?;
    peers.elect(&mut node)?;
    peers.beats(&mut node, 3)?;
    let _ = node.propose(b"some data")?;
    let sent = at_once(&take_all(&mut node)?);
    for to in [2, 3] {
        let why = "it leads, all nodes have 1@1, and a proposal was made that is not durable yet";
        expect::some(&sent, &format!("an Append with 2@1 to n{to}"), why, |m| {
            m.to == to && m.entries.iter().any(|entry| entry.index == 2)
        })?;
    }
    Ok(())
}

// graded: 2AC after 2AC.on_persist, chapter-2ab.md#commit
/// A leader counts its own copy of an entry only after that copy is durable.
///
/// It may send early, but not count early. Otherwise, one crash could leave a committed entry on a
/// minority.
///
/// Hint: your own match index is your last durable index, not the end of your log. Count again when
/// it rises.
fn a_leader_counts_itself_only_when_it_is_durable(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (size, followers) in [(1, &[][..]), (3, &[2]), (5, &[2, 3])] {
        let mut peers = ScriptedPeers::new(&(2..=size).collect::<Vec<_>>());
        let mut node = lab.node(Setup::new(1, size))?;
        peers.elect(&mut node)?;
        peers.beats(&mut node, 3)?;
        let _ = node.propose(b"some data")?;
        let mut last = take_all(&mut node)?.last().map_or(0, |taken| taken.number);
        for from in followers {
            node.deliver(&accepted(*from, 1, 1, 2).into())?;
        }
        last = take_all(&mut node)?.last().map_or(last, |taken| taken.number);
        let why = format!(
            "{followers:?} of {size} voters have stored 2@1; the leader's own write is not finished"
        );
        expect::commit(&mut node, 1, &why)?;
        node.persisted(last)?;
        node.settle()?;
        expect::commit(
            &mut node,
            2,
            &format!("{followers:?} of {size} voters and the leader have stored 2@1"),
        )?;
    }
    Ok(())
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#ready
/// A node applies an entry only after the entry is durable in its own log, even if all others have
/// it.
///
/// Otherwise, its state machine could be ahead of its log after a crash.
///
/// Hint: hand out entries up to the smaller of the commit index and the last durable index.
fn only_durable_entries_are_applied(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    let m = append(2, 1, 1, (0, 0), entries(1, &[1, 1, 1]));
    node.deliver(&Message { commit: 3, ..m }.into())?;
    let all = take_all(&mut node)?;
    let why = "n2 sent it [1..3@1] with commit index 3";
    let early: Vec<u64> = all.iter().flat_map(|t| &t.committed).map(|e| e.index).collect();
    expect::that(
        early.is_empty(),
        "entries were handed out to be applied before they were durable",
        why,
        format!("nothing is durable yet, and {early:?} were handed out"),
    )?;
    expect::commit(&mut node, 3, why)?;
    node.persisted(all.last().map_or(0, |taken| taken.number))?;
    node.settle()?;
    let seen: Vec<u64> = node.executed.iter().map(|entry| entry.index).collect();
    expect::that(
        seen == [1, 2, 3],
        "committed entries were not handed out after they became durable",
        why,
        format!("all entries are durable, and {seen:?} were handed out"),
    )
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#ready
/// A Ready sets `must_sync` for entries, a term or a vote, but not for a commit index alone.
///
/// The commit index may be lost in a crash, because the leader sends it again. So such a Ready
/// needs no fsync.
///
/// Hint: set `must_sync` for entries, snapshots, the term and the vote.
fn a_commit_alone_needs_no_sync(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.tell(append(2, 1, 1, (0, 0), entries(1, &[1, 1])))?;
    for commit in 1..=2 {
        node.deliver(&crate::harness::messages::heartbeat(2, 1, 1, commit).into())?;
        for taken in take_all(&mut node)? {
            expect::that(
                !taken.must_sync,
                "a Ready that needs no fsync has `must_sync` set",
                format!("n2 sent it the commit index {commit}; its entries are durable"),
                taken.show(),
            )?;
            node.persisted(taken.number)?;
        }
    }
    node.tell(append(2, 1, 1, (2, 1), Vec::new()))?;
    node.deliver(&append(2, 1, 1, (2, 1), entries(3, &[1])).into())?;
    let synced = take_all(&mut node)?.iter().any(|taken| taken.must_sync);
    expect::that(
        synced,
        "a Ready with entries does not have `must_sync` set",
        "n2 sent it 3@1",
        "no Ready has `must_sync` set",
    )?;
    let mut node = lab.node(Setup::new(1, 3).term(3))?;
    node.deliver(&request_vote(2, 1, 3, (0, 0)).into())?;
    let synced = take_all(&mut node)?.iter().any(|taken| taken.must_sync);
    expect::that(
        synced,
        "a Ready with a new vote does not have `must_sync` set",
        "it was already in term 3, and n2 asked for its vote in that term",
        "no Ready has `must_sync` set",
    )
}

// graded: 2AC after 2AC.on_persist, chapter-2ab.md#restarts
/// After a crash, a node has nothing from a Ready that was not durable, and can still be elected.
///
/// None of the Ready's waiting messages has left, so no other node depends on the lost data.
///
/// Hint: after a restart, use only the state that the disk holds.
fn a_crash_discards_an_unwritten_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1]))?;
    node.deliver(&append(2, 1, 2, (1, 1), entries(2, &[2, 2])).into())?;
    take_all(&mut node)?;
    node.deliver(&request_vote(3, 1, 3, (9, 2)).into())?;
    take_all(&mut node)?;
    node.crash()?;
    let why =
        "it got an append in term 2 and a vote request in term 3; it lost both Readys in a crash";
    expect::role(&mut node, Role::Follower, 1, why)?;
    expect::log(&mut node, &[1], why)?;
    node.tell(request_vote(2, 1, 3, (9, 2)))?;
    node.campaign()?;
    node.tell(vote(3, 1, 4, true))?;
    expect::role(
        &mut node,
        Role::Leader,
        4,
        "after the crash it campaigned, and n3 granted its vote",
    )
}
