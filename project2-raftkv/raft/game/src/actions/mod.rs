//! Puts a whole move into a few sentences.
//!
//! They have three parts, of which each may be empty: what the nodes or the network did, what the
//! clients have heard, and which messages are lost. For a `run`, that can be:
//!
//! > n1 commits entry 2: 2 of the 3 disks have it. Ann's write of x is acknowledged. n1's append to
//! > n3 is lost: n3 is down.
//!
//! The [`Witness`] has sentences for each message that has arrived. Of a `run`, only the
//! [`highlights`] are told. [`node`] has the sentences for the moves at one node.

mod node;

use std::cmp::Reverse;
use std::collections::BTreeSet;

use proto::eraftpb::{ConfState, Message, MessageType as Type};
use raft_harness::messages::Packet;
use raft_harness::play::group::{Driver, Group};
use raft_harness::play::moves::{Fate, Move};
use raft_harness::protocol::Status;

use crate::arrivals::{Rank, Sentence};
use crate::members::{self, Order};
use crate::witness::{Ended, Loss, Witness};
use crate::words;
use node::AtNode;

/// The facts that a move destroys, and that its sentences need.
#[derive(Default)]
pub(crate) struct Before {
    /// The message that the move names.
    pub packet: Option<Packet>,
    /// The state of the node that acts, if it runs.
    status: Option<Status>,
    /// The number of that node's unfinished writes.
    writes: usize,
    /// That node's members.
    conf: ConfState,
}

impl Before {
    /// Notes the message or the node that a possible move is about.
    pub fn of_move(group: &Group<'_>, next: &Move) -> Self {
        match next {
            Move::At(id, _) | Move::Propose(id, _) => Before::of_node(group, *id),
            Move::Message(_, pick) => {
                let packet = group.find(*pick).map(|at| group.flights[at].packet.clone());
                Before { packet, ..Before::default() }
            }
            _ => Before::default(),
        }
    }

    /// Notes a node that is about to act.
    pub fn of_node(group: &Group<'_>, id: u64) -> Self {
        Before {
            packet: None,
            status: group.statuses.get(&id).cloned(),
            writes: group.drivers.get(&id).map_or(0, Driver::held_writes),
            conf: group.nodes[&id].conf().clone(),
        }
    }
}

/// Tells a move that was just made. `answers` are the sentences about its clients.
pub(crate) fn tell(
    group: &Group<'_>,
    made: &Move,
    before: &Before,
    witness: &Witness,
    answers: Vec<String>,
) -> Vec<String> {
    let at = |id| AtNode { group, id, before, witness };
    let arrived = witness.ended.iter().filter(|ended| ended.loss.is_none()).count();
    let mut said = match made {
        Move::Set(_) => return Vec::new(),
        Move::At(id, action) => at(*id).tell(*action),
        Move::Propose(id, _) => at(*id).new_entry().into_iter().collect(),
        Move::Message(Fate::Duplicate, pick) => {
            let name = before.packet.as_ref().map(|packet| words::message(&packet.msg));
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
    said.extend(losses(witness));
    said
}

/// Tells what the leader `id` has done with an order. `refusal` is its reason, if it has refused.
pub(crate) fn order(
    group: &Group<'_>,
    id: u64,
    order: Order,
    refusal: Option<String>,
    before: &Before,
    witness: &Witness,
) -> Vec<String> {
    let wish = order.wish();
    let mut said = vec![match &refusal {
        Some(why) => format!("n{id} refuses to {wish}: {why}."),
        None => format!("n{id} is asked to {wish}."),
    }];
    let new_entry = AtNode { group, id, before, witness }.new_entry();
    // Only a transfer is accepted without an entry. It waits until the heir has the whole log.
    let is_transfer = refusal.is_none() && new_entry.is_none();
    said.extend(new_entry);
    if let Some(heir) = receivers(&witness.sent, Type::MsgTimeoutNow) {
        said.push(format!("n{id} tells {heir} to campaign at once."));
    } else if is_transfer {
        said.push(format!("n{id} tells no node to campaign yet."));
    }
    if let Some(change) = members::change(&before.conf, group.nodes[&id].conf()) {
        said.push(format!("n{id} {change}."));
    }
    said.extend(losses(witness));
    said
}

/// Picks the two most important sentences. Beside the answers of clients, one is enough.
fn highlights(sentences: &[Sentence], has_answers: bool) -> Vec<String> {
    let is_notable = |sentence: &Sentence| sentence.rank >= Rank::Notable;
    let is_eventful = has_answers || sentences.iter().any(is_notable);
    let mut picked = by_importance(sentences);
    if is_eventful {
        picked.retain(|sentence| is_notable(sentence));
    }
    // A node gets one sentence of each rank, so that two commits do not crowd out the rest.
    let mut topics = BTreeSet::new();
    picked.retain(|sentence| topics.insert((sentence.rank, sentence.node)));
    picked.truncate(if has_answers { 1 } else { 2 });
    picked.into_iter().map(|sentence| sentence.text.clone()).collect()
}

/// Orders sentences by their rank, the highest first.
fn by_importance(sentences: &[Sentence]) -> Vec<&Sentence> {
    // The first strange action causes the later ones, so it comes first.
    let strange = sentences.iter().filter(|sentence| sentence.rank == Rank::Strange);
    // Otherwise, the latest comes first: a later commit includes the earlier ones.
    let usual = sentences.iter().rev().filter(|sentence| sentence.rank != Rank::Strange);
    let mut ordered: Vec<&Sentence> = strange.chain(usual).collect();
    ordered.sort_by_key(|sentence| Reverse(sentence.rank));
    ordered
}

/// Tells of the lost messages of a move, if there are any.
fn losses(witness: &Witness) -> Option<String> {
    let lost: Vec<&Ended> = witness.ended.iter().filter(|ended| ended.loss.is_some()).collect();
    let loss = match lost[..] {
        [] => return None,
        [Ended { message, .. }] => {
            format!("{} to n{} is lost", words::message(message), message.to)
        }
        _ => format!("{} messages are lost", lost.len()),
    };
    let reasons = reasons_of(&lost);
    if reasons.is_empty() {
        return Some(format!("{loss}."));
    }
    Some(format!("{loss}: {}.", story::list(reasons)))
}

/// Returns each reason for these losses once.
fn reasons_of(lost: &[&Ended]) -> Vec<String> {
    let mut reasons = Vec::new();
    for ended in lost {
        let reason = match ended.loss {
            // The player has dropped it, and needs no reason.
            Some(Loss::Dropped) | None => continue,
            Some(Loss::ReceiverDown) => format!("n{} is down", ended.message.to),
            Some(Loss::LinkCut) if lost.len() == 1 => "the link is cut".into(),
            Some(Loss::LinkCut) => "links are cut".into(),
        };
        if !reasons.contains(&reason) {
            reasons.push(reason);
        }
    }
    reasons
}

/// Names the receivers of the messages of one kind, if there are any: `n2 and n3`.
fn receivers<'m>(sent: impl IntoIterator<Item = &'m Message>, kind: Type) -> Option<String> {
    let of_kind = sent.into_iter().filter(|message| message.msg_type() == kind);
    let ids: BTreeSet<u64> = of_kind.map(|message| message.to).collect();
    (!ids.is_empty()).then(|| words::nodes(&ids))
}
