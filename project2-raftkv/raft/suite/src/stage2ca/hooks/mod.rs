//! Duties of the snapshot code that only the seams show in this stage.

pub(crate) mod cases;

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::hooks::{Driver, Input, Seams, Setting, Tester};
use crate::harness::messages::{Packet, append, entries, install, message, snapshot};
use crate::harness::protocol::{self, Level};
use crate::harness::world::{Setup, expect};

holes::graded_tests!(Seams);

// graded: 2CA after 2CA.send_snapshot, chapter-2c.md#snapshots, since 0.1.16
/// A member that is not `recent_active` gets no snapshot, and is paused until it answers a
/// heartbeat.
///
/// Snapshots are large, and a silent member may be dead.
///
/// Hint: `send_snapshot` looks at `recent_active` before it asks the storage. See `pause`.
fn a_silent_member_gets_no_snapshot(run: &mut Tester) -> Outcome {
    // At this level, Readys send no appends. So the log is compacted before the first probe.
    let mut node = Driver::start(run, Level::Election, Setup::new(1, 1).learners(&[2]), &[])?;
    node.order(protocol::Input::Campaign)?;
    node.order(protocol::Input::Propose(b"data".to_vec().into()))?;
    node.settle()?;
    node.call(Input::CompactTo(1))?;
    node.call(Input::SendAppends)?;
    let why =
        "n1 leads, and has compacted 1@1; its learner n2 needs that entry, but has never answered";
    expect::none(&node.settle()?, MessageType::MsgSnapshot, why)?;
    expect::that(
        node.flag(Input::IsPaused(2))?,
        "a member that cannot be served is not paused",
        why,
        "n1 still owes n2 an append, so it would always have another Ready",
    )?;
    node.deliver(message(MessageType::MsgHeartbeatResponse, 2, 1, 1))?;
    node.call(Input::SendAppends)?;
    let why = "n2 needs a compacted entry, and has just answered a heartbeat";
    expect::one(&node.settle()?, MessageType::MsgSnapshot, why).map(drop)
}

// graded: 2CA after 2CA.log_restore, chapter-2ab.md#the-log, since 0.1.16
/// Entries that a snapshot has replaced are not in the log, even while the storage holds them.
///
/// Hint: `RaftLog::term` (stage 2AB) must not ask the storage while a snapshot waits in `unstable`.
fn a_waiting_snapshot_hides_the_stored_entries(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Log, Setup::new(1, 3).log(&[1, 1, 1]), &[])?;
    node.deliver(install(2, 1, 5, snapshot(9, 4, &[1, 2, 3], b"state")))?;
    expect::that(
        !node.flag(Input::KnowsTerm(2))?,
        "`RaftLog::term` returns the term of a replaced entry",
        "a snapshot up to 9@4 replaced [1..3@1], and no Ready was taken",
        "`term(2)` is not `Ok(None)`",
    )
}

// graded: 2CA after 2CA.log_restore, chapter-2ac.md#several-writes-at-once, since 0.1.16
/// The entries of a snapshot count as durable exactly when its Ready is durable.
///
/// Hint: `RaftLog::restore` keeps only the old committed entries in `persisted`. `on_persist_ready`
/// (stage 2AC) raises it with `persist_snapshot`.
fn a_snapshot_is_durable_with_its_ready(run: &mut Tester) -> Outcome {
    let setup = Setup::new(1, 3).log(&[1; 9]).applied(2);
    let mut node = Driver::start(run, Level::Node, setup, &[Setting::RawNode])?;
    node.deliver(install(2, 1, 3, snapshot(5, 2, &[1, 2, 3], b"state")))?;
    let why = "a snapshot up to 5@2 replaced [1..9@1], of which 2 were committed";
    expect::that(
        !node.flag(Input::IsDurable(3))?,
        "entries that a snapshot has replaced count as durable",
        why,
        "`persisted` is above 2 before the snapshot is written",
    )?;
    node.settle()?;
    expect::that(
        node.flag(Input::IsDurable(5))?,
        "a written snapshot does not count as durable",
        why,
        "`persisted` is below 5 after all Readys are durable",
    )
}

// graded: 2CA after 2CA.log_restore, chapter-2ac.md#several-writes-at-once, since 0.1.17
/// Committed entries that were never written do not become durable when a snapshot arrives.
///
/// Hint: `RaftLog::restore` may lower `persisted`, but never raises it. The commit index can be
/// above it.
fn an_unwritten_snapshot_makes_no_entry_durable(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Node, Setup::new(1, 3), &[Setting::RawNode])?;
    node.deliver(Message { commit: 2, ..append(2, 1, 3, (0, 0), entries(1, &[1, 1])) })?;
    node.deliver(install(2, 1, 3, snapshot(5, 2, &[1, 2, 3], b"state")))?;
    expect::that(
        !node.flag(Input::IsDurable(1))?,
        "entries count as durable although nothing was written",
        "n1 got the committed [1..2@1], then a snapshot up to 5@2, and no Ready was taken",
        "`persisted` is above 0",
    )
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#the-followers-four-cases, since 0.1.4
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

// graded: 2CA after 2CA.compact, chapter-2c.md#snapshots, since 0.1.12
/// Compacting beyond the end of the log fails, and removes nothing.
///
/// Hint: you need the term of the last removed entry, and `term` has the right error.
fn a_compaction_beyond_the_log_fails(run: &mut Tester) -> Outcome {
    let setup = Setup::new(1, 3).log(&[1, 1]).applied(2);
    let mut node = Driver::start(run, Level::Node, setup, &[Setting::RawNode])?;
    expect::that(
        node.attempt(Input::Node(protocol::Input::Compact(3)))?.is_err(),
        "a log was compacted beyond its end",
        "its log is [1..2@1], and it was compacted up to 3",
        "`compact` returned Ok",
    )
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#the-followers-four-cases, since 0.1.12
/// If the term at a snapshot's index cannot be read, the node returns the storage's error.
///
/// The log may match. Replacing it would lose the acknowledged entries after the snapshot.
///
/// Hint: `log.matches` returns a `Result`.
fn a_failed_read_restores_no_snapshot(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Log, Setup::new(1, 3).log(&[1, 1, 1]), &[])?;
    let message = Packet::from(install(2, 1, 1, snapshot(2, 1, &[1, 2, 3], b"state")));
    let why = "its log is [1..3@1], and it got a snapshot at 2@1";
    node.expect_storage_error(Input::Node(protocol::Input::Step(message.bytes)), why, |status| {
        (status.committed, status.last_index) == (2, 3)
    })
}
