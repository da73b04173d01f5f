//! Elections on a log whose beginning is compacted. Every region of project 2B starts with one.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages::{request_vote, vote};
use crate::harness::notation;
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Lab, Setup, World, expect};

holes::graded_tests!(RaftNode);

// graded: 2AA after 2AA.request_vote, chapter-2aa.md#votes, since 0.1.12
/// A voter compares the end of its log even if all its entries are compacted (section 5.4.1).
///
/// Hint: a log without entries ends at its last compacted entry. `log.last_index` and
/// `log.last_term` know it.
fn a_voter_compares_the_end_of_a_compacted_log(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (last, granted) in [((7, 3), false), ((9, 2), false), ((8, 3), true), ((1, 4), true)] {
        let mut node = lab.node(Setup::new(1, 3).snapshot(8, 3, b"state"))?;
        let end = notation::at(last.0, last.1);
        let why = format!("its log is compacted up to its end, 8@3; the candidate's ends at {end}");
        let sent = node.tell(request_vote(2, 1, 9, last))?;
        let answer = expect::one(&sent, MessageType::MsgRequestVoteResponse, &why)?;
        let what = format!("the vote should be {}", if granted { "granted" } else { "refused" });
        expect::that(answer.reject != granted, what, &why, notation::message(answer))?;
    }
    Ok(())
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#heartbeats, since 0.1.12
/// A new leader starts every other member at match index 0, even if its own log is compacted.
///
/// The member may have other entries at those indexes, and a heartbeat would commit them.
///
/// Hint: your own snapshot says nothing about another member's log. Which `match_index` does
/// `reset` leave?
fn a_new_leader_assumes_no_match_in_a_compacted_log(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).snapshot(8, 3, b"state").log(&[3]))?;
    node.campaign()?;
    node.tell(vote(2, 1, 4, true))?;
    let why = "n1 is a new leader whose log starts after 8@3; n3 has acknowledged nothing";
    expect::some(&node.ticks(2)?, "a heartbeat to n3 with commit=0", why, |m| {
        m.msg_type() == MessageType::MsgHeartbeat && (m.to, m.commit) == (3, 0)
    })
    .map(drop)
}
