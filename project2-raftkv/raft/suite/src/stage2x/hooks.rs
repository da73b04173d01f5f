//! Leases and the driver's clock.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::hooks::{Driver, Input, Seams, Tester};
use crate::harness::messages::{message, of_kind};
use crate::harness::protocol::{self, Level};
use crate::harness::world::{Setup, expect};

holes::graded_tests!(Seams);

/// Returns whether the node releases a read without an answer from another node.
fn reads_alone(node: &mut Driver, context: &[u8]) -> Outcome<bool> {
    let before = node.reads;
    node.order(protocol::Input::ReadIndex(context.to_vec().into()))?;
    node.settle()?;
    Ok(node.reads > before)
}

// graded: 2X after 2X.lease, chapter-2x.md#when-the-leaders-clock-stops, since 0.1.4
/// A lease ends by the driver's clock, even if no tick arrives.
///
/// A paused process gets no ticks, while the other nodes elect a new leader.
///
/// Hint: `set_now` moves the lease's `now`, but not its `ticks`.
fn a_lease_ends_during_a_pause(run: &mut Tester) -> Outcome {
    let setup = Setup::new(1, 3).with(|c| (c.check_quorum, c.lease_read) = (true, true));
    let timeout = setup.config.election_tick;
    let mut node = Driver::start(run, Level::Log, setup, &[])?;
    // With leases, a node does not campaign right after its start.
    node.ticks(timeout)?;
    let term = node.lead()?;
    node.ticks(1)?;
    for beat in of_kind(&node.settle()?, MessageType::MsgHeartbeat) {
        let answer = message(MessageType::MsgHeartbeatResponse, beat.to, 1, term);
        node.deliver(Message { context: beat.context.clone(), ..answer })?;
    }
    expect::that(
        reads_alone(&mut node, b"before")?,
        "n1 should have a lease",
        "it has applied an entry of its term, and all members have just answered a heartbeat",
        "it did not release a read at once",
    )?;
    node.call(Input::SetNow(2 * timeout + 1))?;
    expect::that(
        !reads_alone(&mut node, b"after")?,
        "`lease_holds` ignores the driver's time",
        "no tick arrived, but `set_now` said that the last heartbeat is an election timeout old",
        "n1 released a read without asking a quorum",
    )
}
