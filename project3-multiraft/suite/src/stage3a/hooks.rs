//! Duties of a transfer that only the seams of the core show in this stage.

use proto::eraftpb::MessageType;
use raft_suite::harness::hooks::{Driver, Input, Seams, Tester};
use raft_suite::harness::protocol::{self, Level};
use raft_suite::harness::world::{Setup, expect};
use sim::failure::Outcome;

holes::graded_tests!(Seams);

// graded: 3A after 3A.give_up, chapter-3a.md#a-leader-gives-up, since 0.1.4
/// A lease stays suspended when a transfer times out.
///
/// The order to campaign may still arrive, and voters do not ignore that campaign.
///
/// Hint: `tick_transfer` only cancels the transfer.
fn a_failed_transfer_does_not_resume_the_lease(run: &mut Tester) -> Outcome {
    // Leases are off, so no code of stage 2X runs. The core records a suspension anyway.
    let setup = Setup::new(1, 3);
    let timeout = setup.config.election_tick;
    let mut node = Driver::start(run, Level::Node, setup, &[])?;
    node.lead()?;
    node.order(protocol::Input::TransferLeader(2))?;
    expect::one(&node.settle()?, MessageType::MsgTimeoutNow, "the transferee has the whole log")?;
    // A correct node may skip the suspension while leases are off.
    let suspended = node.flag(Input::IsLeaseSuspended)?;
    node.ticks(2 * timeout)?;
    expect::that(
        !suspended || node.flag(Input::IsLeaseSuspended)?,
        "a transfer that timed out has resumed the lease",
        "n1 sent TimeoutNow to n2 two election timeouts ago, and that message may still arrive",
        "the lease of n1 is no longer suspended",
    )
}
