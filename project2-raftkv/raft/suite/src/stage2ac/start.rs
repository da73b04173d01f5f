//! Start, restart, and idle nodes.

use sim::failure::Outcome;

use crate::harness::messages::{self, append, entries, heartbeat, request_vote};
use crate::harness::notation;
use crate::harness::protocol::{Input, RaftNode, Role};
use crate::harness::world::{Lab, Node, ScriptedPeers, Setup, World, expect};

holes::graded_tests!(RaftNode);

fn is_quiet(node: &mut Node, why: &str) -> Outcome {
    let ready = node.ready()?;
    expect::that(
        ready.is_none(),
        "a node that has nothing to do still has a Ready",
        why,
        ready.map(|ready| ready.show()).unwrap_or_default(),
    )
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#ready
/// A node that is driven only through Readys wins an election, applies a proposal, and then has no
/// further Ready.
///
/// Hint: hand out each change once, and count the copies again when your own write has finished.
/// `has_ready` compares the current state with the last Ready.
fn a_node_starts_and_commits_through_readys(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 1))?;
    is_quiet(&mut node, "it has just started, on an empty disk")?;
    node.campaign()?;
    node.offer(b"foo")?;
    let seen: Vec<(u64, &[u8])> = node.executed.iter().map(|e| (e.index, &e.data[..])).collect();
    expect::that(
        seen == [(1, &b""[..]), (2, b"foo")],
        "a proposal was not handed out to be applied",
        "the only voter was elected, and \"foo\" was proposed; every Ready was made durable",
        format!("it handed out {}", notation::entries(&node.executed)),
    )?;
    let written = node.disk.durable().terms();
    expect::that(
        written == [1, 1],
        "a proposal was not handed out to be written",
        "the only voter was elected, and \"foo\" was proposed; every Ready was made durable",
        format!("its disk holds {}", notation::log(&written)),
    )?;
    is_quiet(&mut node, "all entries are written and applied")
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#beyond-the-paper
/// A restarted node hands out exactly the committed entries that its state machine has not applied.
///
/// Its disk says which entries are committed. Later entries wait for a leader.
///
/// Hint: a node starts with a commit index and an applied index, and needs no message to apply the
/// entries between them. See `HardState` and `Config::applied`.
fn a_restart_hands_out_committed_entries(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (log, commit) in [(&[1, 1][..], 1), (&[1, 1, 2], 3), (&[1, 1, 2], 0), (&[1, 2, 2, 2], 2)] {
        let mut node = lab.node(Setup::new(1, 3).log(log).commit(commit))?;
        let why = format!(
            "its disk holds {} and commit index {commit}; nothing was applied",
            notation::log(log)
        );
        let sent = node.settle()?;
        let upto = usize::try_from(commit).unwrap_or(0);
        expect::that(
            node.executed == entries(1, &log[..upto]),
            "a restarted node did not hand out exactly the committed entries",
            &why,
            format!("it handed out {}", notation::entries(&node.executed)),
        )?;
        expect::that(
            sent.is_empty(),
            "a restarted node sent a message without any input",
            &why,
            messages::show_all(&sent),
        )?;
        is_quiet(&mut node, &why)?;
    }
    Ok(())
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#beyond-the-paper
/// A restarted node does not hand out entries that its state machine has already applied.
///
/// If entries were applied twice, a counter would count twice.
///
/// Hint: the applied index does not restart at 0. Start after `Config::applied`.
fn a_restart_hands_out_nothing_twice(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (commit, applied) in [(3, 1), (3, 3), (4, 2)] {
        let mut node =
            lab.node(Setup::new(1, 3).log(&[1, 1, 1, 1]).applied(applied).commit(commit))?;
        node.settle()?;
        let seen: Vec<u64> = node.executed.iter().map(|entry| entry.index).collect();
        let expected: Vec<u64> = (applied + 1..=commit).collect();
        expect::that(
            seen == expected,
            "a restarted node did not continue after the applied index",
            format!(
                "the commit index is {commit}, and entries up to {applied} were applied before"
            ),
            format!("it handed out {seen:?}"),
        )?;
    }
    Ok(())
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#ready
/// A Ready contains only changes that no earlier Ready has handed out.
///
/// If nothing has changed since the last one, there is no Ready.
///
/// Hint: remember which entries, messages, committed entries and hard state were already handed
/// out.
fn a_ready_is_taken_once(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    for m in [
        append(2, 1, 1, (0, 0), entries(1, &[1, 1])),
        heartbeat(2, 1, 1, 0),
        request_vote(3, 1, 2, (2, 1)),
    ] {
        let why = format!("it got {}, and one Ready was taken", notation::message(&m));
        node.deliver(&m.into())?;
        let first = node.ready()?;
        expect::that(first.is_some(), "there is no Ready after a message", &why, "there was none")?;
        is_quiet(
            &mut node,
            &format!("{why}; there was no other input, and this Ready is not durable yet"),
        )?;
        let number = first.map_or(0, |taken| taken.number);
        node.persisted(number)?;
        is_quiet(&mut node, &format!("{why}, which is durable"))?;
    }
    Ok(())
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#ready
/// A node has no Ready if it got no new input, or only a tick that changes nothing.
///
/// Otherwise, a driver that loops "while there is a Ready" would never stop.
///
/// Hint: store the hard state of each Ready, and compare the current one with it.
fn an_idle_node_is_quiet(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1]).term(3).vote(2).applied(1))?;
    for _ in 0..5 {
        is_quiet(&mut node, "it has just started and received no message")?;
    }
    node.tell(heartbeat(2, 1, 3, 2))?;
    is_quiet(&mut node, "it answered a heartbeat, and all its entries are durable and applied")?;
    for _ in 1..node.config().election_tick {
        let _ = node.order(Input::Tick)?;
        is_quiet(&mut node, "it is a follower, and one tick has passed")?;
    }
    let mut node = lab.node(Setup::new(1, 3))?;
    let mut peers = ScriptedPeers::new(&[2, 3]);
    peers.elect(&mut node)?;
    peers.beats(&mut node, 3)?;
    is_quiet(&mut node, "it leads, its followers have all entries, and it has applied them")
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#ready
/// Each change of the term or the vote is in a Ready that has `must_sync` set.
///
/// Data that is not in a Ready is never written to disk.
///
/// Hint: look at each place that changes the term or the vote. Compare the hard state with the one
/// in the last Ready.
fn every_change_of_the_hard_state_is_in_a_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    let steps: [(&str, Input); 6] = [
        (
            "it received a heartbeat of term 2",
            Input::Step(messages::Packet::from(heartbeat(2, 1, 2, 0)).bytes),
        ),
        (
            "it voted in term 3",
            Input::Step(messages::Packet::from(request_vote(3, 1, 3, (0, 0))).bytes),
        ),
        ("it campaigned", Input::Campaign),
        ("it campaigned again", Input::Campaign),
        (
            "it lost the election",
            Input::Step(messages::Packet::from(append(2, 1, 5, (0, 0), Vec::new())).bytes),
        ),
        (
            "it voted in term 9",
            Input::Step(messages::Packet::from(request_vote(2, 1, 9, (0, 0))).bytes),
        ),
    ];
    for (why, input) in steps {
        let before = node.disk.written().hard;
        let _ = node.order(input)?;
        let status = node.status()?;
        let mut synced = false;
        while let Some(taken) = node.ready()? {
            synced |= taken.must_sync && taken.hard_state.is_some();
            node.persisted(taken.number)?;
        }
        let hard = node.disk.durable().hard;
        expect::that(
            (hard.term, hard.vote) == (status.term, status.vote),
            "the term or the vote has changed, but no Ready contains it",
            format!(
                "{why}: {}, vote {}",
                notation::status(1, &status),
                notation::node(status.vote)
            ),
            format!("its disk holds {}", notation::hard_state(&hard)),
        )?;
        expect::that(
            synced || (before.term, before.vote) == (hard.term, hard.vote),
            "a Ready with a new term or vote does not have `must_sync` set",
            format!("{why}: {}", notation::hard_state(&hard)),
            "no Ready with a hard state had `must_sync` set",
        )?;
    }
    expect::role(&mut node, Role::Follower, 9, "it voted in term 9")
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#ready, since 0.1.13
/// A new commit index is in the hard state of a Ready, even if the term and the vote are the same.
///
/// After a restart, the node can then apply its committed entries without waiting for a leader.
///
/// Hint: compare all three fields for `hard_state`, and only two for `must_sync`.
fn a_new_commit_index_is_in_a_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1, 1]))?;
    let taken = node.begin_write(heartbeat(2, 1, 1, 2))?;
    expect::that(
        taken.hard_state.is_some_and(|hard| hard.commit == 2),
        "the commit index has changed, but the Ready does not contain it",
        "its log is [1..2@1], and it got a heartbeat of its own term with commit=2",
        taken.show(),
    )
}
