//! Duties that only the seams of the core show in this stage.

use prost::Message as _;
use proto::eraftpb::{ConfChange, ConfChangeType, MessageType};
use raft_suite::harness::hooks::{Driver, Input, Seams, Setting, Tester};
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

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied, since 0.1.12
/// Applying a change returns the storage's error.
///
/// A smaller group may commit more entries, so `set_conf` reads the log.
///
/// Hint: use `?` with `set_conf`.
fn a_failed_read_fails_a_change(run: &mut Tester) -> Outcome {
    expect_failed_change(run, &[])
}

/// Lets a leader whose storage has failed apply the removal of the only other voter.
pub(crate) fn expect_failed_change(run: &mut Tester, settings: &[Setting]) -> Outcome {
    let mut node = Driver::start(run, Level::Node, Setup::new(1, 2), settings)?;
    node.lead()?;
    node.order(protocol::Input::Propose(b"data".to_vec().into()))?;
    node.settle()?;
    node.order(protocol::Input::Propose(b"more".to_vec().into()))?;
    // This Ready is stored, but not durable. So the term of entry 2 is only in the storage.
    node.call(Input::Node(protocol::Input::Ready))?;
    node.order(protocol::Input::Advance)?;
    let change_type = ConfChangeType::RemoveNode.into();
    let change = ConfChange { change_type, node_id: 2, ..Default::default() };
    let input = Input::Node(protocol::Input::ApplyConfChange(change.encode_to_vec().into()));
    let why = "n1 applied the removal of n2, which commits the waiting entry 2";
    node.expect_storage_error(input, why, |status| status.committed == 2)
}

// graded: 3A after 3A.apply, chapter-3a.md#a-change-is-applied, since 0.1.12
/// A change of an unknown type is refused.
///
/// Hint: the getter `change_type()` turns an unknown number into `AddNode`. Use `try_from`.
fn a_change_of_an_unknown_type_is_refused(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Node, Setup::new(1, 3), &[])?;
    let change = ConfChange { change_type: 9, node_id: 4, ..Default::default() };
    let input = protocol::Input::ApplyConfChange(change.encode_to_vec().into());
    expect::that(
        node.attempt(Input::Node(input))?.is_err(),
        "a change of an unknown type was applied",
        "the change names n4, and its type is 9",
        "`apply_conf_change` returned Ok",
    )
}

// graded: 3A after 3A.pass_on, chapter-3a.md#a-leader-hands-over, since 0.1.12
/// A node that knows no leader refuses a request for a transfer.
///
/// Hint: `pass_on` has no receiver for its message then. Return `NoLeader`.
fn a_transfer_request_without_a_leader_is_refused(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Node, Setup::new(1, 3), &[])?;
    expect::that(
        node.attempt(Input::Node(protocol::Input::TransferLeader(2)))?.is_err(),
        "a request for a transfer was accepted although it can reach no leader",
        "n1 has just started, and was asked to make n2 the leader",
        "`transfer_leader` returned Ok",
    )
}
