//! CheckQuorum (thesis 6.2): a leader that hears from no majority steps down, and a node that hears
//! from its leader ignores candidates.

use proto::eraftpb::{Message, MessageType};
use sim::failure::{Failure, Outcome};

use crate::harness::messages::{self, Packet, heartbeat, request_vote};
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, ScriptedPeers, Setup, World, expect};

holes::graded_tests!(RaftNode);

fn with_check_quorum(setup: Setup) -> Setup {
    setup.with(|c| c.check_quorum = true)
}

// graded: 2X after 2X.check_quorum, chapter-2x.md#checkquorum
/// A leader that has not heard from a majority for an election timeout steps down.
///
/// The other nodes may have elected another leader, and requests to this one can no longer succeed.
///
/// Hint: record which members have answered. Check once per election timeout, and start again.
fn a_leader_without_a_quorum_steps_down(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for answering in [&[][..], &[2]] {
        let mut peers = ScriptedPeers::new(&[2, 3, 4, 5]);
        let mut node = lab.node(with_check_quorum(Setup::new(1, 5)))?;
        peers.elect(&mut node)?;
        peers.beats(&mut node, 5)?;
        peers.only(answering);
        peers.beats(&mut node, 30)?;
        let why =
            format!("it led n2 to n5, and only {answering:?} answered for three election timeouts");
        expect::status(&mut node, "deposed by `tick_leader`", &why, |s| s.role != Role::Leader)?;
    }
    Ok(())
}

// graded: 2X after 2X.check_quorum, chapter-2x.md#checkquorum
/// A leader stays the leader as long as any majority answers once per election timeout.
///
/// It may be a different majority each time.
///
/// Hint: an answer of any kind counts. Does `tick_leader` (stage 2AA) restart its timer after each
/// check?
fn a_leader_with_a_quorum_stays_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut peers = ScriptedPeers::new(&[2, 3, 4, 5]);
    let mut node = lab.node(with_check_quorum(Setup::new(1, 5)))?;
    peers.elect(&mut node)?;
    for round in 0..6 {
        let pair = if round % 2 == 0 { [2, 3] } else { [4, 5] };
        peers.only(&pair);
        peers.beats(&mut node, 20)?;
        let why = format!("only {pair:?} of n2 to n5 answered for two election timeouts");
        expect::role(&mut node, Role::Leader, 1, &why)?;
    }
    // One answer per election timeout is enough.
    for _ in 0..8 {
        peers.only(&[2, 3]);
        peers.beats(&mut node, 2)?;
        peers.only(&[]);
        peers.beats(&mut node, 6)?;
        let why = "only n2 and n3 of n2 to n5 answered, and only two of eight heartbeats; the election timeout is ten ticks";
        expect::role(&mut node, Role::Leader, 1, why)?;
    }
    Ok(())
}

// graded: 2X after 2X.check_quorum, chapter-2x.md#the-followers-promise
/// A node that has heard from its leader within the minimum election timeout ignores vote requests
/// (section 6; thesis 4.2.3).
///
/// It changes neither its term nor its vote. So a node that cannot hear the leader does not depose
/// it. Only a candidate that the leader itself has asked to campaign still gets votes.
///
/// Hint: ignore the request before you look at its term.
fn a_follower_in_touch_with_its_leader_ignores_candidates(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(with_check_quorum(Setup::new(1, 3)))?;
    node.tell(heartbeat(2, 1, 1, 0))?;
    for _ in 0..4 {
        let sent = node.tell(request_vote(3, 1, 7, (9, 6)))?;
        let why = "it heard from n2, the leader of term 1, a few ticks ago, and n3 asked for its vote in term 7";
        let granted =
            sent.iter().find(|m| m.kind() == MessageType::MsgRequestVoteResponse && !m.msg.reject);
        expect::that(
            granted.is_none(),
            "a candidate got a vote although there is a leader",
            why,
            granted.map_or_else(String::new, Packet::show),
        )?;
        expect::role(&mut node, Role::Follower, 1, why)?;
        expect::status(&mut node, "following n2", why, |s| s.leader == 2)?;
        node.ticks(2)?;
    }
    // The exception is a candidate that the leader itself has asked to campaign. Its request says
    // so.
    let context = b"CampaignTransfer".to_vec().into();
    let sent = node.tell(Message { context, ..request_vote(3, 1, 2, (9, 1)) })?;
    expect::that(
        sent.iter().any(|m| m.kind() == MessageType::MsgRequestVoteResponse && !m.msg.reject),
        "the candidate that the leader has asked to campaign got no vote",
        "n3 asked for a vote in term 2, and its request says that the leader has asked it to campaign",
        format!("it sent {}", messages::show_all(&sent)),
    )
}

// graded: 2X after 2X.check_quorum, chapter-2x.md#the-followers-promise
/// A node votes again when its leader has been silent for the minimum election timeout.
///
/// Hint: use the *minimum* election timeout, not the random one.
fn a_follower_without_a_leader_listens_to_candidates(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(with_check_quorum(Setup::new(1, 3)))?;
    node.tell(heartbeat(2, 1, 1, 0))?;
    let silent = node.config().election_tick;
    // By then, the node may be a candidate itself, in term 2.
    node.ticks(silent)?;
    let sent = node.tell(request_vote(3, 1, 7, (9, 6)))?;
    let why = format!(
        "its leader has been silent for {silent} ticks, the minimum election timeout; n3 asked in term 7"
    );
    let answer = expect::one(&sent, MessageType::MsgRequestVoteResponse, &why)?;
    expect::that(
        !answer.reject,
        "a vote was refused although there is no leader",
        &why,
        notation::message(answer),
    )?;
    expect::role(&mut node, Role::Follower, 7, &why)
}

// graded: 2X after 2X.check_quorum, chapter-2x.md#a-node-that-could-never-return
/// A node with a higher term than the leader joins its group again.
///
/// It may have raised its term while it was cut off. The others ignore its vote requests, so it
/// must tell the leader the higher term in its answers. Otherwise, it would hear from the leader
/// forever but never follow it.
///
/// Hint: with CheckQuorum or PreVote, answer appends and heartbeats of lower terms.
fn a_node_with_a_higher_term_is_not_stuck(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for pre_vote in [false, true] {
        let setup = |id| with_check_quorum(Setup::new(id, 3)).with(|c| c.pre_vote = pre_vote);
        let mut net = lab.net(vec![setup(1), setup(2), setup(3).term(20)])?;
        net.isolate(3);
        let mut leader = 0;
        for _ in 0..100 {
            net.tick_all()?;
            leader = net.status(1)?.leader;
        }
        expect::that(
            leader != 0,
            "two of three nodes did not elect a leader",
            "n1 and n2 of three nodes had ten election timeouts",
            "none was elected",
        )?;
        net.heal();
        for _ in 0..600 {
            net.tick_all()?;
        }
        let status = net.status(3)?;
        let leader = status.leader;
        if leader == 0 || net.status(leader)?.role != Role::Leader {
            return Err(Failure::broke(
                "a node with a higher term does not join its group again",
                format!(
                    "n3 is in term 20 and has been back for 60 election timeouts; PreVote is {pre_vote}"
                ),
                notation::status(3, &status),
            ));
        }
        net.propose(leader, b"some data")?;
        net.beats(leader)?;
        let commit = net.status(leader)?.committed;
        net.expect_commit(3, commit, "n3 is back")?;
    }
    // The same on a single node: its answer to a request of an older term carries its own term.
    for m in [messages::append(2, 1, 3, (0, 0), Vec::new()), heartbeat(2, 1, 3, 0)] {
        let mut node = lab.node(with_check_quorum(Setup::new(1, 3).term(20)))?;
        let why = format!("it is in term 20, and got {}", notation::message(&m));
        let sent = node.tell(m)?;
        expect::some(&sent, "an answer in term 20", &why, |m| (m.to, m.term) == (2, 20))?;
    }
    Ok(())
}
