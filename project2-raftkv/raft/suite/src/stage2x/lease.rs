//! Reads under the leader's lease (thesis 6.4.1): a leader needs no round of heartbeats while its
//! followers refuse to vote for other nodes.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::messages::{self, message, vote};
use crate::harness::notation;
use crate::harness::protocol::{Input, RaftNode, Role};
use crate::harness::world::{Lab, Node, ScriptedPeers, Setup, World, expect};

holes::graded_tests!(RaftNode);

fn with_lease(setup: Setup) -> Setup {
    setup.with(|c| (c.check_quorum, c.lease_read) = (true, true))
}

/// Returns a node that has been running for an election timeout. With leases on, a node may not
/// vote or campaign right after a restart, because it may have promised not to.
fn awake<'l>(lab: &'l Lab<'l>, setup: Setup) -> Outcome<Node<'l>> {
    let mut node = lab.node(with_lease(setup))?;
    node.ticks(node.config().election_tick)?;
    Ok(node)
}

fn ask(node: &mut Node, context: &[u8]) -> Outcome<Option<u64>> {
    let _ = node.order(Input::ReadIndex(context.to_vec().into()))?;
    node.settle()?;
    Ok(node.reads.iter().find(|(_, ctx)| ctx == context).map(|(index, _)| *index))
}

// graded: 2X after 2X.lease, chapter-2x.md#leases
/// Under a lease, a read is released at once, at the commit index, without any message.
///
/// Hint: the lease starts when the heartbeat that a majority has answered was *sent*.
fn a_lease_read_needs_no_messages(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut peers = ScriptedPeers::new(&[2, 3]);
    let mut node = awake(&lab, Setup::new(1, 3))?;
    peers.elect(&mut node)?;
    for round in 0..5 {
        peers.beats(&mut node, 4)?;
        let sent = node.offer(b"some data")?;
        peers.talk(&mut node, sent)?;
        peers.beats(&mut node, 1)?;
        let commit = node.status()?.committed;
        let seen = ask(&mut node, format!("read {round}").as_bytes())?;
        expect::that(
            seen == Some(commit),
            "a read under a lease was not released at once",
            format!(
                "it leads, all followers have just answered its heartbeats, and the commit index is {commit}"
            ),
            notation::released(seen),
        )?;
    }
    Ok(())
}

// graded: 2X after 2X.lease, chapter-2x.md#what-else-a-lease-needs
/// A lease allows no read until an entry of the leader's own term is committed (section 8).
///
/// A lease means that there is no other leader. It does not mean that this leader knows the group's
/// commit index.
///
/// Hint: the same condition applies to ReadIndex.
fn a_lease_needs_an_entry_of_the_leaders_own_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = awake(&lab, Setup::new(1, 3).log(&[1, 1, 1]).commit(1))?;
    node.campaign()?;
    let term = node.status()?.term;
    node.tell(vote(2, 1, term, true))?;
    expect::role(&mut node, Role::Leader, term, "n2 granted its vote")?;
    for beat in messages::of_kind(&node.ticks(1)?, MessageType::MsgHeartbeat) {
        let answer = message(MessageType::MsgHeartbeatResponse, beat.to, 1, term);
        node.tell(Message { context: beat.context.clone(), ..answer })?;
    }
    let seen = ask(&mut node, b"read")?;
    expect::that(
        seen.is_none(),
        "a read under a lease was released too early",
        "it leads, no entry of its term is committed, and it knows only that the first of three earlier entries is",
        notation::released(seen),
    )
}

// graded: 2X after 2X.lease, chapter-2x.md#leases
/// A leader that is cut off releases no read after its lease has ended, because another leader may
/// have been elected.
///
/// After three election timeouts, it is no longer the leader.
///
/// Hint: the lease is shorter than the minimum election timeout, and needs CheckQuorum.
fn a_lease_ends_without_a_quorum(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut peers = ScriptedPeers::new(&[2, 3]);
    let mut node = awake(&lab, Setup::new(1, 3))?;
    peers.elect(&mut node)?;
    peers.beats(&mut node, 4)?;
    peers.only(&[]);
    node.ticks(3 * node.config().election_tick)?;
    let seen = ask(&mut node, b"read")?;
    expect::that(
        seen.is_none(),
        "a read was released after the end of the lease",
        "no follower has answered it for three election timeouts",
        notation::released(seen),
    )
}

// graded: 2X after 2X.lease, chapter-2x.md#leases
/// A lease lasts at least half an election timeout, and ends before any follower can vote for
/// another candidate.
///
/// So it survives a few lost heartbeats. It must end in time even if a follower's clock runs 25%
/// faster and its next tick comes at once.
///
/// Hint: subtract one tick from the election timeout, and take four fifths of the result. The lease
/// starts when the heartbeat was sent.
fn a_lease_is_shorter_than_an_election_timeout(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for election_tick in [10, 20, 31] {
        let mut peers = ScriptedPeers::new(&[2, 3]);
        let setup = Setup::new(1, 3).with(|c| c.election_tick = election_tick);
        let mut node = awake(&lab, setup)?;
        peers.elect(&mut node)?;
        peers.beats(&mut node, 4)?;
        peers.only(&[]);
        let mut last = 0;
        for tick in 1..=2 * election_tick {
            node.ticks(1)?;
            if ask(&mut node, format!("read {tick}").as_bytes())?.is_some() {
                last = tick;
            }
        }
        let most = (election_tick - 1) * 4 / 5;
        expect::that(
            (election_tick / 2..most).contains(&last),
            "a lease is too short or too long",
            format!(
                "the election timeout is {election_tick} ticks, and all followers answered the last heartbeat"
            ),
            format!(
                "its last read was released {last} ticks later; that should be at least {} and less than {most}",
                election_tick / 2
            ),
        )?;
    }
    Ok(())
}
