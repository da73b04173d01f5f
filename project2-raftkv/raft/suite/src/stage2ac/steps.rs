//! Tests whether there is a Ready, and which messages it contains.

use prost::Message as _;
use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages::{heartbeat, show_all};
use crate::harness::protocol::{Input, RaftNode};
use crate::harness::world::{Lab, Setup, World, expect};

holes::graded_tests!(RaftNode);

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
