//! Duties of the snapshot code that only the seams show in this stage.

use sim::failure::Outcome;

use crate::harness::hooks::{Driver, Seams, Setting, Tester};
use crate::harness::messages::{install, snapshot};
use crate::harness::protocol::Level;
use crate::harness::world::{Setup, expect};

holes::graded_tests!(Seams);

// graded: 2CA after 2CA.log_restore, chapter-2c.md#snapshots, since 0.1.4
/// A node accepts a snapshot that lists it only as an outgoing voter.
///
/// The group may need this node to finish its change of members.
///
/// Hint: the comment of `restore` names three lists of members.
fn an_outgoing_voter_accepts_a_snapshot(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Log, Setup::new(1, 3), &[Setting::AcceptJoint])?;
    let mut joint = snapshot(9, 4, &[2, 3, 4], b"state");
    let conf = joint.metadata.get_or_insert_default().conf_state.get_or_insert_default();
    conf.voters_outgoing = vec![1, 2, 3];
    node.deliver(install(2, 1, 5, joint))?;
    let last = node.status()?.last_index;
    expect::that(
        last == 9,
        "the snapshot at 9 was not accepted",
        "the snapshot lists n1 in `voters_outgoing`",
        format!("the log of n1 ends at {last}"),
    )
}
