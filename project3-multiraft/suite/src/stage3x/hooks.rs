//! Errors that only the seams of the core can cause.

use prost::Message as _;
use proto::eraftpb::{ConfChangeSingle, ConfChangeV2};
use raft_harness::hooks::{Driver, Input, Seams, Setting, Tester};
use raft_harness::protocol::{self, Level};
use raft_harness::world::{Setup, expect};
use sim::failure::Outcome;

use crate::stage3a::hooks::expect_failed_change;

holes::graded_tests!(Seams);

// graded: 3X after 3X.apply, chapter-3a.md#joint-consensus, since 0.1.12
/// Applying a change returns the storage's error, as in stage 3A.
///
/// Hint: use `?` with `set_conf`.
fn a_failed_read_fails_a_joint_change(run: &mut Tester) -> Outcome {
    expect_failed_change(run, &[Setting::AcceptJoint])
}

// graded: 3X after 3X.enter, chapter-3a.md#joint-consensus, since 0.1.12
/// A joint change is refused if one of its changes has an unknown type.
///
/// Hint: the getter `change_type()` turns an unknown number into `AddNode`. Use `try_from`.
fn a_joint_change_with_an_unknown_type_is_refused(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Node, Setup::new(1, 3), &[Setting::AcceptJoint])?;
    let changes =
        [(0, 4), (9, 5)].map(|(change_type, node_id)| ConfChangeSingle { change_type, node_id });
    let change = ConfChangeV2 { changes: changes.into(), ..Default::default() };
    let input = protocol::Input::ApplyConfChangeV2(change.encode_to_vec().into());
    expect::that(
        node.attempt(Input::Node(input))?.is_err(),
        "a change of an unknown type was applied",
        "the change adds n4, and names n5 with the type 9",
        "`apply_conf_change` returned Ok",
    )
}
