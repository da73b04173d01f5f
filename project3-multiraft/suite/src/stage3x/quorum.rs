//! Majorities in a joint configuration: one of each half.

use proto::eraftpb::MessageType;
use raft_harness::messages::{accepted, of_kind, vote};
use raft_harness::protocol::{Input, RaftNode, Role};
use raft_harness::world::{Lab, ScriptedPeers, World, expect};
use sim::failure::Outcome;

use crate::harness::joint_scene::{between, lead_between, others};

holes::graded_tests!(RaftNode);

/// The same halves in both orders. The result must not depend on which half reaches its majority
/// first.
const HALVES: [([u64; 3], [u64; 3]); 2] = [([1, 2, 3], [1, 4, 5]), ([1, 4, 5], [1, 2, 3])];

// graded: 3X after 3X.quorum, chapter-3a.md#joint-consensus
/// A candidate asks every voter of either half for its vote, once.
///
/// Hint: `voters` is the union of both halves.
fn voters_of_both_halves_are_asked(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (new, old) in [(&[1, 2, 3][..], &[1, 2, 4][..]), (&[1, 2], &[1, 3, 4])] {
        let mut node = lab.node(between(new, old))?;
        node.settle()?;
        let sent = node.campaign()?;
        let mut asked: Vec<u64> =
            of_kind(&sent, MessageType::MsgRequestVote).iter().map(|m| m.to).collect();
        asked.sort_unstable();
        expect::that(
            asked == [2, 3, 4],
            "a candidate does not ask the voters of both halves, each once",
            format!("n1 campaigned; the new half is {new:?}, the old one {old:?}"),
            format!("it asked {asked:?}"),
        )?;
    }
    Ok(())
}

// graded: 3X after 3X.quorum, chapter-3a.md#joint-consensus
/// A candidate needs a majority of the new half and a majority of the old half.
///
/// Otherwise each half could elect its own leader in the same term. The vote of a node in both
/// halves counts in both.
///
/// Hint: `won` needs both halves to be won.
fn a_candidate_needs_both_halves(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (new, old) in HALVES {
        let mut node = lab.node(between(&new, &old))?;
        node.settle()?;
        node.campaign()?;
        for id in [2, 3] {
            node.tell(vote(id, 1, 1, true))?;
        }
        let why = format!(
            "the new half is {new:?}, the old one {old:?}; n1 campaigned and has the votes of n2 \
             and n3"
        );
        expect::role(&mut node, Role::Candidate, 1, &why)?;
        node.tell(vote(4, 1, 1, true))?;
        expect::role(&mut node, Role::Leader, 1, &format!("{why}, and then of n4"))?;
    }
    Ok(())
}

// graded: 3X after 3X.quorum, chapter-3a.md#joint-consensus
/// A candidate that cannot win one half loses the election at once.
///
/// Hint: for `won`, one lost half is enough.
fn one_half_is_enough_to_lose(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (new, old) in HALVES {
        let mut node = lab.node(between(&new, &old))?;
        node.settle()?;
        node.campaign()?;
        node.tell(vote(4, 1, 1, true))?;
        node.tell(vote(2, 1, 1, false))?;
        let why = format!(
            "the new half is {new:?}, the old one {old:?}; n1 campaigned; n4 said yes, n2 no"
        );
        expect::role(&mut node, Role::Candidate, 1, &why)?;
        node.tell(vote(3, 1, 1, false))?;
        expect::role(&mut node, Role::Follower, 1, &format!("{why}, and n3 no"))?;
    }
    Ok(())
}

// graded: 3X after 3X.quorum, chapter-3a.md#joint-consensus
/// An entry is committed only when a majority of each half has it.
///
/// One complete half is not enough, because the other half may elect a leader without the entry.
///
/// Hint: `committed` is the smaller index of the two halves.
fn an_entry_needs_both_halves(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (new, old) in HALVES {
        let (mut node, _) = lead_between(&lab, &new, &old)?;
        let before = node.status()?.committed;
        node.offer(b"a write")?;
        let last = node.status()?.last_index;
        for id in [2, 3] {
            node.tell(accepted(id, 1, 1, last))?;
        }
        let why = format!("the new half is {new:?}, the old one {old:?}; n1, n2, n3 have a write");
        expect::commit(&mut node, before, &why)?;
        node.tell(accepted(5, 1, 1, last))?;
        expect::commit(&mut node, last, &format!("{why}, and then n5"))?;
    }
    Ok(())
}

// graded: 3X after 3X.quorum, chapter-3a.md#joint-consensus
/// Before a leader answers a read, a majority of each half must have confirmed its leadership.
///
/// Hint: this uses `committed` with the confirmed rounds, so it needs no code of its own.
fn a_read_needs_both_halves(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (new, old) in HALVES {
        let (mut node, mut peers) = lead_between(&lab, &new, &old)?;
        let _ = node.order(Input::ReadIndex(b"r".to_vec().into()))?;
        let sent = node.settle()?;
        for id in [2, 3, 4] {
            let why = format!(
                "the new half is {new:?}, the old one {old:?}; n1 got a read, and n{id} has not \
                 confirmed its term"
            );
            expect::that(
                node.reads.is_empty(),
                "a read is answered too early",
                why,
                format!("answered reads: {:?}", node.reads),
            )?;
            let asked = sent.iter().map(|packet| &packet.msg).filter(|m| m.to == id);
            let answers: Vec<_> = asked.filter_map(|m| peers.answer(m)).collect();
            answers.into_iter().try_for_each(|answer| node.tell(answer).map(drop))?;
        }
        expect::that(
            !node.reads.is_empty(),
            "a read is never answered",
            format!("the new half is {new:?}, the old one {old:?}; n2, n3 and n4 have confirmed"),
            "it still waits",
        )?;
    }
    Ok(())
}

// graded: 3X after 3X.quorum, chapter-3a.md#joint-consensus
/// With `CheckQuorum`, a leader steps down if one half does not answer.
///
/// Such a leader can commit nothing, and another node may lead already. (This needs `check_quorum`
/// of stage 2X.)
///
/// Hint: `active` needs both halves.
fn a_leader_without_one_half_steps_down(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (new, old) in HALVES {
        for (answering, stays) in [([2, 3], false), ([2, 4], true)] {
            let setup = between(&new, &old).with(|config| config.check_quorum = true);
            let mut peers = ScriptedPeers::new(&others(&setup));
            let mut node = lab.node(setup)?;
            peers.elect(&mut node)?;
            peers.beats(&mut node, 5)?;
            let term = node.status()?.term;
            peers.only(&answering);
            peers.beats(&mut node, 30)?;
            let why = format!(
                "the new half is {new:?}, the old one {old:?}; n1 led; for 30 ticks only \
                 {answering:?} answered"
            );
            let what = if stays { "a leader still" } else { "a follower or candidate" };
            // A leader that stays must have led without a break, so its term is the same.
            expect::status(&mut node, what, &why, |s| {
                (s.role == Role::Leader) == stays && (!stays || s.term == term)
            })?;
        }
    }
    Ok(())
}
