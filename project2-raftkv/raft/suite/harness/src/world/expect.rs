//! Checks for tests of single nodes, and the text of their failures.

use proto::eraftpb::{Message, MessageType};
use sim::failure::{Failure, Outcome, show};

use crate::messages::{self, Packet};
use crate::notation;
use crate::protocol::{Role, Status};
use crate::world::Node;

/// Passes if `ok` is true. Otherwise, fails with the broken rule and two facts.
///
/// # Errors
/// `ok` is false.
pub fn that(
    ok: bool,
    what: impl Into<String>,
    fact: impl Into<String>,
    seen: impl Into<String>,
) -> Outcome {
    if ok { Ok(()) } else { Err(Failure::broke(what, fact, seen)) }
}

/// Checks the state that the node reports. `expected` describes the condition `ok`.
///
/// # Errors
/// The condition is false, or the node fails. This also applies to the functions below.
pub fn status(
    node: &mut Node<'_>,
    expected: &str,
    why: &str,
    ok: impl FnOnce(&Status) -> bool,
) -> Outcome {
    let seen = node.status()?;
    let text = notation::status(node.id, &seen);
    let text = format!("it reports: {text}, vote {}", notation::node(seen.vote));
    that(ok(&seen), format!("n{} should be {expected}", node.id), why, text)
}

/// Checks that the node has this role and this term.
pub fn role(node: &mut Node<'_>, role: Role, term: u64, why: &str) -> Outcome {
    let expected = format!("a {} in term {term}", notation::role(role));
    status(node, &expected, why, |s| s.role == role && s.term == term)
}

/// Checks that the node's commit index is exactly `index`.
pub fn commit(node: &mut Node<'_>, index: u64, why: &str) -> Outcome {
    let expected = format!("at commit index {index}");
    status(node, &expected, why, |s| s.committed == index)
}

/// Checks that the node's log, and the log on its disk, have exactly these terms from the first
/// entry on.
pub fn log(node: &mut Node<'_>, terms: &[u64], why: &str) -> Outcome {
    let base = node.disk.written().truncated.0;
    let last = node.status()?.last_index;
    let shown = node.log(base + 1, last + 1)?.map_err(|why| {
        Failure::broke(
            "a node does not return its own log",
            format!("n{} reports that its log ends at {last}", node.id),
            format!("asked for {}..={last}, it answers: {why}", base + 1),
        )
    })?;
    let wanted = notation::entries(&messages::entries(base + 1, terms));
    for (place, seen) in [("shows", &shown), ("has stored", &node.disk.written().entries)] {
        that(
            seen.iter().map(|entry| entry.term).eq(terms.iter().copied()),
            format!("the log of n{} is not {wanted}", node.id),
            why,
            format!("it {place} {}", notation::entries(seen)),
        )?;
    }
    Ok(())
}

/// Checks that no message has this kind.
///
/// # Errors
/// There is such a message.
pub fn none(packets: &[Packet], kind: MessageType, why: &str) -> Outcome {
    let found = packets.iter().find(|packet| packet.kind() == kind);
    that(
        found.is_none(),
        format!("{} was sent, but must not be sent here", in_words(kind)),
        why,
        format!("sent: {}", found.map_or_else(String::new, Packet::show)),
    )
}

/// Returns a name for the failure text. `Vote` alone could mean the request or the answer.
fn in_words(kind: MessageType) -> String {
    match kind {
        MessageType::MsgRequestVote => format!("a request for votes ({})", notation::kind(kind)),
        kind => notation::kind(kind).into(),
    }
}

/// Returns the only message of this kind.
///
/// # Errors
/// There is none, or more than one.
pub fn one<'m>(packets: &'m [Packet], kind: MessageType, why: &str) -> Outcome<&'m Message> {
    let found = messages::of_kind(packets, kind);
    that(
        found.len() == 1,
        format!("exactly one {} should have been sent", notation::kind(kind)),
        why,
        format!("sent: {}", messages::show_all(packets)),
    )?;
    Ok(found[0])
}

/// Returns the first message that satisfies `ok`. `expected` describes that message.
///
/// # Errors
/// There is none.
pub fn some<'m>(
    packets: &'m [Packet],
    expected: &str,
    why: &str,
    ok: impl Fn(&Message) -> bool,
) -> Outcome<&'m Message> {
    packets.iter().map(|packet| &packet.msg).find(|m| ok(m)).ok_or_else(|| {
        let sent = format!("sent: {}", messages::show_all(packets));
        Failure::broke(format!("{expected} should have been sent"), why, sent)
    })
}

/// Checks that the node has handed out exactly the entries up to `index` to be applied.
///
/// # Errors
/// It has handed out more or fewer.
pub fn handed_out(node: &Node<'_>, index: u64, why: &str) -> Outcome {
    let seen = node.discipline.applied();
    that(
        seen == index,
        format!(
            "exactly the entries up to {index} are committed and durable, and should be applied"
        ),
        why,
        format!("n{} has handed out the entries up to {seen}", node.id),
    )
}

/// Checks that the node has released this read at index `least` or later.
///
/// # Errors
/// The read is not released, or its index is too small.
pub fn read(node: &Node<'_>, context: &[u8], least: u64, why: &str) -> Outcome {
    let seen = node.reads.iter().find(|(_, name)| name == context).map(|(index, _)| *index);
    that(
        seen >= Some(least),
        format!("the read {} should be released at the commit index {least}", show(context)),
        why,
        notation::released(seen),
    )
}
