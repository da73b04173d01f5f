//! Puts a whole move into a few sentences.

use std::cmp::Reverse;

use proto::eraftpb::{ConfState, Message, MessageType};
use raft_suite::harness::messages::Packet;
use raft_suite::harness::play::group::Group;
use raft_suite::harness::play::moves::{Action, Fate, Move};
use raft_suite::harness::protocol::{Role, Status};
use story::list;

use crate::arrivals::{self, Rank, Sentence, changes};
use crate::members;
use crate::witness::Witness;

/// The facts that a move destroys.
pub(crate) struct Before {
    /// The message that the move names.
    pub packet: Option<Packet>,
    /// The state of the first node that it names, and that node's unfinished writes.
    status: Option<Status>,
    writes: usize,
    conf: ConfState,
}

impl Before {
    pub fn of(group: &Group<'_>, next: &Move) -> Self {
        let packet = match next {
            Move::Message(_, pick) => group.find(*pick).map(|at| group.flights[at].packet.clone()),
            _ => None,
        };
        let id = next.nodes().first().copied().unwrap_or(0);
        let conf = group.nodes.get(&id).map(|node| node.conf().clone()).unwrap_or_default();
        Before { packet, status: group.statuses.get(&id).cloned(), writes: writes(group, id), conf }
    }
}

/// Returns the number of writes that a node's disk holds back.
pub(crate) fn writes(group: &Group<'_>, id: u64) -> usize {
    let writes = group.drivers.get(&id).into_iter().flat_map(|driver| &driver.writes);
    writes.filter(|write| write.has_data).count()
}

fn count(number: usize, one: &str, many: &str) -> String {
    format!("{number} {}", if number == 1 { one } else { many })
}

/// Tells a move that was just made. `answers` are the sentences about its clients.
pub(crate) fn tell(
    group: &Group<'_>,
    next: &Move,
    before: &Before,
    witness: &Witness,
    answers: Vec<String>,
) -> Vec<String> {
    let lost: Vec<_> = witness.ended.iter().filter_map(|(m, why)| Some((m, (*why)?))).collect();
    let arrived = witness.ended.len() - lost.len();
    let mut said = match next {
        Move::Set(_) => return Vec::new(),
        Move::At(id, action) => at_node(group, *id, *action, before, witness),
        Move::Propose(id, _) => proposal(group, *id, before, &witness.sent).into_iter().collect(),
        Move::Message(Fate::Duplicate, pick) => {
            let name = before.packet.as_ref().map(|packet| arrivals::name(&packet.msg));
            vec![format!("The network copies {} to n{}.", name.unwrap_or_default(), pick.to)]
        }
        Move::Run(..) | Move::DropAll if witness.ended.is_empty() => {
            vec!["No such message is in flight, so nothing happens.".into()]
        }
        Move::Run(..) if arrived > 1 => highlights(&witness.sentences, !answers.is_empty()),
        Move::Message(..) | Move::Run(..) | Move::DropAll => {
            witness.sentences.iter().map(|sentence| sentence.text.clone()).collect()
        }
        Move::Cut(id, None) => vec![format!("n{id} is cut off from the others, and is not told.")],
        Move::Cut(a, Some(b)) => vec![format!("The link between n{a} and n{b} is cut.")],
        Move::Heal => vec!["All links work. Lost messages stay lost.".into()],
    };
    said.extend(answers);
    said.extend(losses(&lost));
    said
}

/// Tells what a leader has done with an order about its members.
pub(crate) fn order(
    group: &Group<'_>,
    id: u64,
    wish: &str,
    refusal: Option<String>,
    before: &Before,
    witness: &Witness,
) -> Vec<String> {
    let mut said = vec![match &refusal {
        Some(why) => format!("n{id} refuses to {wish}: {why}."),
        None => format!("n{id} is asked to {wish}."),
    }];
    said.extend(proposal(group, id, before, &witness.sent));
    match receivers(&witness.sent, MessageType::MsgTimeoutNow) {
        Some(heir) => said.push(format!("n{id} tells {heir} to campaign at once.")),
        None if said.len() == 1 && refusal.is_none() => {
            said.push(format!("n{id} tells no node to campaign yet."));
        }
        None => {}
    }
    said.extend(
        members::change(&before.conf, group.nodes[&id].conf()).map(|text| format!("n{id} {text}.")),
    );
    let lost: Vec<_> = witness.ended.iter().filter_map(|(m, why)| Some((m, (*why)?))).collect();
    said.extend(losses(&lost));
    said
}

/// Picks the most important sentences, the highest first. Beside the answers of clients, one is enough.
fn highlights(sentences: &[Sentence], has_answers: bool) -> Vec<String> {
    let mut picked: Vec<usize> = (0..sentences.len()).collect();
    // A later commit includes the earlier ones. The first strange action causes the later ones.
    picked.sort_by_key(|at| {
        let rank = sentences[*at].rank;
        (Reverse(rank), if rank == Rank::Strange { *at } else { usize::MAX - at })
    });
    let mut topics = Vec::new();
    picked.retain(|at| {
        let topic = (sentences[*at].rank, sentences[*at].node);
        let is_new = !topics.contains(&topic);
        topics.push(topic);
        is_new
    });
    let is_eventful = has_answers || picked.iter().any(|at| sentences[*at].rank >= Rank::Stored);
    picked.retain(|at| !is_eventful || sentences[*at].rank >= Rank::Stored);
    picked.truncate(if has_answers { 1 } else { 2 });
    picked.into_iter().map(|at| sentences[at].text.clone()).collect()
}

fn losses(lost: &[(&Message, &str)]) -> Option<String> {
    let mut reasons: Vec<String> = Vec::new();
    for (m, why) in lost {
        let reason = match *why {
            "dropped" => continue,
            "down" => format!("n{} is down", m.to),
            _ if lost.len() == 1 => "the link is cut".into(),
            _ => "links are cut".into(),
        };
        reasons.extend((!reasons.contains(&reason)).then_some(reason));
    }
    let why = if reasons.is_empty() { String::new() } else { format!(": {}", list(reasons)) };
    match lost {
        [] => None,
        [(m, _)] => Some(format!("{} to n{} is lost{why}.", arrivals::name(m), m.to)),
        _ => Some(format!("{} messages are lost{why}.", lost.len())),
    }
}

/// Names the receivers of the messages of one kind.
fn receivers(sent: &[Message], kind: MessageType) -> Option<String> {
    let mut ids: Vec<u64> = sent.iter().filter(|m| m.msg_type() == kind).map(|m| m.to).collect();
    ids.sort_unstable();
    ids.dedup();
    Some(list(ids.iter().map(|id| format!("n{id}")))).filter(|text| !text.is_empty())
}

fn proposal(group: &Group<'_>, id: u64, before: &Before, sent: &[Message]) -> Option<String> {
    let index = group.statuses.get(&id)?.last_index;
    before.status.as_ref().filter(|before| before.last_index < index)?;
    let mut sent = sent.to_vec();
    sent.retain(|m| m.entries.iter().any(|entry| entry.index == index));
    let sends =
        receivers(&sent, MessageType::MsgAppend).map(|to| format!(", and sends it to {to}"));
    Some(format!("n{id} adds entry {index} to its log{}.", sends.unwrap_or_default()))
}

fn at_node(
    group: &Group<'_>,
    id: u64,
    action: Action,
    before: &Before,
    witness: &Witness,
) -> Vec<String> {
    let sent = &witness.sent[..];
    let (disk, after) = (group.nodes[&id].disk.durable(), group.statuses.get(&id));
    let writes = count(before.writes, "unfinished write", "unfinished writes");
    let loses = if before.writes > 0 { format!(", and loses {writes}") } else { String::new() };
    let sends = match sent {
        [] => String::new(),
        [m] => format!(", so {} leaves", arrivals::name(m)),
        _ => format!(", so {} messages leave", sent.len()),
    };
    let heartbeats = receivers(sent, MessageType::MsgHeartbeat);
    let first = match action {
        Action::Timeout => {
            let did = before.status.as_ref().zip(after).and_then(|(old, new)| changes(old, new));
            let asks = receivers(sent, MessageType::MsgRequestVote);
            if let Some(asked) =
                receivers(sent, MessageType::MsgRequestPreVote).filter(|_| asks.is_none())
            {
                return vec![format!(
                    "n{id}'s timer runs out, so it asks {asked} whether it could win an election."
                )];
            }
            if did.is_none() && !before.conf.voters.contains(&id) {
                return vec![format!(
                    "n{id}'s timer runs out, and it starts no election: it is not a voter."
                )];
            }
            match (after.filter(|after| after.role == Role::Candidate && after.vote == id), did) {
                (Some(after), Some(_)) => {
                    let then = match asks {
                        Some(asked) => format!("It votes for itself, and asks {asked}."),
                        None => "It votes for itself, and has asked nobody yet.".into(),
                    };
                    return vec![
                        format!(
                            "n{id}'s timer runs out, so it starts the election of term {}.",
                            after.term
                        ),
                        then,
                    ];
                }
                (_, did) => format!(
                    "n{id}'s timer runs out, and it {}.",
                    did.unwrap_or("starts no election".into())
                ),
            }
        }
        Action::Heartbeat if after.is_some_and(|after| after.role != Role::Leader) => {
            let heard = before
                .conf
                .voters
                .iter()
                .filter(|from| **from == id || witness.has_heard(id, **from));
            let is_alone =
                group.start.check_quorum && heard.count() <= before.conf.voters.len() / 2;
            let why =
                if is_alone { ": no majority has answered it since its last check" } else { "" };
            format!("n{id} stops leading{why}.")
        }
        Action::Heartbeat => match heartbeats {
            Some(to) => format!("n{id} sends a heartbeat to {to}, to say that it still leads."),
            None => format!("n{id}'s clock ticks, and it sends no heartbeat."),
        },
        Action::Read => match heartbeats {
            Some(to) => format!("n{id} first asks {to} whether it still leads."),
            None if before.conf.voters == [id] => {
                format!("n{id} is the only voter, and need not ask.")
            }
            None if group.reads.last().is_some_and(|read| read.index.is_some()) => {
                format!("n{id} accepts the read, although it has asked no other node.")
            }
            None => return Vec::new(),
        },
        Action::Hold => format!("n{id}'s disk stops finishing writes."),
        Action::Finish => format!("n{id}'s disk finishes its oldest write{sends}."),
        Action::Release if before.writes == 0 => format!("n{id}'s disk works again."),
        Action::Release => format!("n{id}'s disk works again. It completes {writes}{sends}."),
        Action::Crash => format!("n{id} crashes{loses}. Its disk keeps what it has."),
        Action::Restart => {
            let crashes = if before.status.is_some() {
                format!("crashes{loses}. It ")
            } else {
                String::new()
            };
            let vote = if disk.hard.vote == 0 {
                "no vote".into()
            } else {
                format!("a vote for n{}", disk.hard.vote)
            };
            let log =
                count(usize::try_from(disk.last().0).unwrap_or(usize::MAX), "entry", "entries");
            format!(
                "n{id} {crashes}starts from its disk, which has term {}, {vote} and {log}.",
                disk.hard.term
            )
        }
        Action::Compact => {
            format!("n{id} replaces its entries up to {} with a snapshot.", disk.truncated.0)
        }
    };
    let commit = before
        .status
        .as_ref()
        .and_then(|status| arrivals::commits(group, id, status, &before.conf));
    let more = commit
        .map(|(_, text)| text)
        .into_iter()
        .chain(members::change(&before.conf, group.nodes[&id].conf()));
    [first].into_iter().chain(more.map(|text| format!("n{id} {text}."))).collect()
}
