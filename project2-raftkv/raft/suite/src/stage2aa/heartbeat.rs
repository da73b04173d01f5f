//! Heartbeats (section 5.2): the leader, and only the leader, sends them to all followers at each
//! interval.

use std::collections::BTreeSet;

use proto::eraftpb::{Message, MessageType};
use sim::failure::{Outcome, show};

use crate::harness::messages::{Packet, heartbeat, show_all};
use crate::harness::notation;
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Lab, ScriptedPeers, Setup, World, expect};

holes::graded_tests!(RaftNode);

fn is_a_leaders(m: &Message) -> bool {
    matches!(m.msg_type(), MessageType::MsgHeartbeat | MessageType::MsgAppend)
}

fn spoken_to(sent: &[Packet], term: u64) -> BTreeSet<u64> {
    sent.iter()
        .filter(|packet| is_a_leaders(&packet.msg) && packet.msg.term == term)
        .map(|packet| packet.msg.to)
        .collect()
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#heartbeats
/// A leader sends a message to each follower in every heartbeat interval (section 5.2).
///
/// That maintains its authority and prevents new elections.
///
/// Hint: count ticks, and send each peer a heartbeat when the interval is over. At
/// `heartbeat_tick`, start again at 0.
fn a_leader_contacts_all_followers_in_each_interval(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).with(|c| c.heartbeat_tick = 3))?;
    ScriptedPeers::new(&[2, 3]).elect(&mut node)?;
    for interval in 1..=5 {
        let sent = node.ticks(3)?;
        let seen = spoken_to(&sent, 1);
        expect::that(
            seen == BTreeSet::from([2, 3]),
            "a leader did not send a message to each follower in a heartbeat interval",
            format!(
                "n1 leads n2 and n3 in term 1; heartbeat interval {interval} of 3 ticks has passed"
            ),
            format!("sent: {}", show_all(&sent)),
        )?;
    }
    Ok(())
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#elections
/// A new leader sends a message to all other nodes at once, without waiting for the next interval
/// (section 5.2).
///
/// It does so "to establish its authority and prevent new elections". An append with the first
/// entry of its term is enough, too.
///
/// Hint: send to all members in the call that counts the deciding vote. Call `bcast_heartbeat` in
/// `become_leader`.
fn a_new_leader_announces_itself_at_once(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(3))?;
    let sent = ScriptedPeers::new(&[2, 3]).elect(&mut node)?;
    let seen = spoken_to(&sent, 4);
    expect::that(
        seen == BTreeSet::from([2, 3]),
        "a new leader did not send a message to all other nodes",
        "n2 and n3 elected n1 in term 4, and no tick has passed since",
        format!("sent: {}", show_all(&sent)),
    )
}

// graded: 2AA after 2AA.tick, chapter-2aa.md#timeouts
/// Only a leader sends heartbeats and appends.
///
/// Other nodes follow the sender of such a message.
///
/// Hint: the heartbeat timer runs only on leaders.
fn only_a_leader_sends_heartbeats_and_appends(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for role in [Role::Follower, Role::Candidate] {
        let mut node = lab.node(Setup::new(1, 3).log(&[1, 1]).commit(1))?;
        let mut sent = match role {
            Role::Candidate => node.campaign()?,
            _ => node.settle()?,
        };
        sent.extend(node.ticks(node.config().election_tick - 1)?);
        let word = sent.iter().find(|packet| is_a_leaders(&packet.msg));
        expect::that(
            word.is_none(),
            "a node that is not the leader sent a leader's message",
            format!("n1 was a {}, and some ticks passed", notation::role(role)),
            word.map_or_else(String::new, Packet::show),
        )?;
    }
    Ok(())
}

// graded: 2AA after 2AA.follow, chapter-2aa.md#following-a-leader
/// A follower learns its leader from that leader's messages.
///
/// It needs this to tell clients which node is the leader.
///
/// Hint: the sender of an append, a heartbeat or a snapshot of your term is its leader. Set
/// `leader_id` in `follow`.
fn a_heartbeat_identifies_the_leader(run: &mut World) -> Outcome {
    learns_leaders(run, Setup::new(1, 3), &[(2, 1), (3, 2), (2, 4)])
}

// graded: 2AA after 2AA.follow, chapter-2aa.md#following-a-leader, since 0.1.17
/// A follower also learns its leader in a term that it has already entered.
///
/// That is the usual case: the winner's vote request has brought the term, before there was a
/// leader.
///
/// Hint: record the sender even if your term and your role stay the same. Set `leader_id` in
/// `follow`.
fn a_follower_learns_the_leader_of_its_own_term(run: &mut World) -> Outcome {
    learns_leaders(run, Setup::new(1, 3).term(4), &[(2, 4)])
}

/// Sends n1 a heartbeat of each (leader, term), and checks that it follows that leader.
fn learns_leaders(run: &mut World, setup: Setup, leaders: &[(u64, u64)]) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(setup)?;
    for &(leader, term) in leaders {
        let before = node.status()?.term;
        node.tell(heartbeat(leader, 1, term, 0))?;
        let why =
            format!("it was in term {before}, and n{leader} sent it a heartbeat of term {term}");
        expect::status(&mut node, &format!("following n{leader}"), &why, |s| {
            s.leader == leader && s.term == term && s.role == Role::Follower
        })?;
    }
    Ok(())
}

// graded: 2AA after 2AA.follow, chapter-2aa.md#following-a-leader
/// A follower answers each heartbeat and returns its context.
///
/// The answer tells the leader that the follower is alive. For reads, it also confirms that the
/// leader still leads.
///
/// Hint: answer the sender in your term, with the context unchanged. The answer is a
/// `MsgHeartbeatResponse`.
fn a_heartbeat_is_answered(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    for context in [&b""[..], b"a question"] {
        let sent = node.tell(Message { context: context.into(), ..heartbeat(2, 1, 3, 0) })?;
        let why = "n2, the leader of term 3, sent a heartbeat";
        let answer = expect::one(&sent, MessageType::MsgHeartbeatResponse, why)?;
        expect::that(
            answer.to == 2 && answer.term == 3 && answer.context == context,
            "the answer to a heartbeat has the wrong receiver, term or context",
            format!("{why} with context {}", show(context)),
            format!("{}, context {}", notation::message(answer), show(&answer.context)),
        )?;
    }
    Ok(())
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#following-a-leader, since 0.1.17
/// A leader ignores a heartbeat of its own term.
///
/// A term has only one leader, so the message is wrong. An answer would confirm its sender.
///
/// Hint: on a leader, `follow` changes nothing and returns false.
fn a_leader_follows_no_other_node_of_its_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    ScriptedPeers::new(&[2, 3]).elect(&mut node)?;
    let sent = node.tell(heartbeat(2, 1, 1, 0))?;
    let why = "it led term 1, and n2 sent it a heartbeat of term 1";
    expect::role(&mut node, Role::Leader, 1, why)?;
    expect::none(&sent, MessageType::MsgHeartbeatResponse, why)
}
