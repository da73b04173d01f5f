//! Tests whether there is a Ready, and each kind of its content.

use prost::Message as _;
use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages::{append, entries, heartbeat, show_all, vote};
use crate::harness::protocol::{Input, RaftNode};
use crate::harness::world::{Lab, Node, Setup, Taken, World, expect};

holes::graded_tests!(RaftNode);

/// Checks that the next Ready has some content, and that the one after it does not.
fn is_in_one_ready(node: &mut Node, what: &str, why: &str, has: fn(&Taken) -> bool) -> Outcome {
    let show = |ready: Option<&Taken>| ready.map_or("`has_ready` is false".into(), Taken::show);
    let first = node.ready()?;
    let missing = format!("the next Ready should have {what}");
    expect::that(first.as_ref().is_some_and(has), missing, why, show(first.as_ref()))?;
    let second = node.take()?;
    expect::that(
        !second.as_ref().is_some_and(has),
        format!("two Readys have {what}"),
        format!("this was stored and advanced: {}", show(first.as_ref())),
        format!("then came {}", show(second.as_ref())),
    )
}

// graded: 2AC after 2AC.has_ready, chapter-2ac.md#ready
/// A node that has just started has no Ready.
///
/// It has no data to write, to send or to apply. If it had a Ready, its driver would loop without
/// any work.
///
/// Hint: compare with the state that the driver already knows.
fn a_newly_started_node_has_no_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for setup in [Setup::new(1, 3), Setup::new(1, 3).log(&[1, 2]).term(3).vote(2).applied(2)] {
        let mut node = lab.node(setup)?;
        let ready = node.ready()?;
        expect::that(
            ready.is_none(),
            "a node that has nothing to do has a Ready",
            "it has just started, all committed entries were applied, and there was no input",
            ready.map(|ready| ready.show()).unwrap_or_default(),
        )?;
    }
    Ok(())
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#ready
/// The answer to a message is in the next Ready, and only there.
///
/// It is either in `messages`, which leave at once, or in `persisted_messages`, which wait for the
/// disk.
///
/// Hint: `ready` empties the outbox. The other contents count as stored when the Ready is advanced.
fn an_answer_is_in_the_next_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(3))?;
    let m = heartbeat(2, 1, 3, 0);
    node.order(Input::Step(m.encode_to_vec().into()))?.ok();
    let why = "n2, the leader of term 3, sent a heartbeat";
    let mut sent = Vec::new();
    while let Some(taken) = node.ready()? {
        sent.extend(taken.messages);
        sent.extend(taken.persisted_messages);
        expect::that(
            sent.len() < 9,
            "a node returns new messages without end",
            why,
            show_all(&sent),
        )?;
    }
    expect::one(&sent, MessageType::MsgHeartbeatResponse, why).map(drop)
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#ready, since 0.1.16
/// A new term is in the next Ready, and only there, even if nothing else has changed.
///
/// Hint: `has_ready` and `ready` compare the hard state with the one that the driver knows.
/// `stored` updates that one.
fn a_new_term_is_in_one_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.deliver(&vote(2, 1, 4, false).into())?;
    let why = "it learned of term 4 from a refused vote, which needs no answer";
    is_in_one_ready(&mut node, "the hard state with term 4", why, |ready| {
        ready.hard_state.is_some_and(|hard| hard.term == 4)
    })
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#ready, since 0.1.16
/// New entries are in the next Ready to be stored, and only there.
///
/// Hint: `ready` copies the unstable entries. They leave the unstable part in `stored`; see
/// `stable_to`.
fn new_entries_are_in_one_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).term(1))?;
    node.deliver(&append(2, 1, 1, (0, 0), entries(1, &[1, 1])).into())?;
    let why = "its log was empty, and n2 sent it [1..2@1]";
    is_in_one_ready(&mut node, "[1..2@1] to write", why, |ready| ready.entries.len() == 2)
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#ready, since 0.1.16
/// Entries that are committed and durable are in the next Ready to be applied, and only there.
///
/// Hint: `has_ready` and `ready` look for entries after `handed_out`, and `stored` moves it.
fn committed_entries_are_in_one_ready(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).log(&[1]).commit(1))?;
    let why = "it has just started with [1@1] and commit index 1, and nothing was applied";
    is_in_one_ready(&mut node, "1@1 to apply", why, |ready| !ready.committed.is_empty())
}
