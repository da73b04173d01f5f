//! Duties of a `RawNode` that only the seams show: its soft state, its limits, and a failing
//! storage.

pub(crate) mod cases;

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::hooks::{Driver, Input, Seams, Setting, Tester};
use crate::harness::messages::{Packet, append, entries, entry, heartbeat, vote};
use crate::harness::protocol::{self, Level};
use crate::harness::world::{Setup, expect};

holes::graded_tests!(Seams);

/// Returns a follower whose term 3 is durable, and that knows no leader.
fn follower<'w, 'a>(run: &'w mut Tester<'a>) -> Outcome<Driver<'w, 'a>> {
    Driver::start(run, Level::Node, Setup::new(1, 3).term(3), &[Setting::RawNode])
}

/// Checks that there is a Ready, and that it reports the new leader n2.
fn expect_new_leader(node: &mut Driver, why: &str) -> Outcome {
    let has = node.flag(Input::ReadyHasSoftState)?;
    expect::that(has, "a new leader is in no Ready", why, "there is no Ready with a `soft_state`")
}

/// Takes a Ready, and returns the number of its entries to apply.
fn count_to_apply(node: &mut Driver) -> Outcome<usize> {
    Ok(node.ready()?.map_or(0, |ready| ready.committed.len()))
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#ready, since 0.1.16
/// A new role is in the soft state of the next Ready, and only there, even if nothing else has
/// changed.
///
/// Hint: `has_ready` and `ready` compare the soft state with the one that the driver knows.
/// `stored` updates that one.
fn a_new_role_is_in_one_ready(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Node, Setup::new(1, 2), &[Setting::RawNode])?;
    node.order(protocol::Input::Campaign)?;
    node.ready()?;
    node.order(protocol::Input::Advance)?;
    node.deliver(vote(2, 1, 1, false))?;
    let why = "n1 lost its election, and became a follower in the same term";
    let has = node.flag(Input::ReadyHasSoftState)?;
    expect::that(has, "a new role is in no Ready", why, "there is no Ready with a `soft_state`")?;
    node.order(protocol::Input::Advance)?;
    node.order(protocol::Input::Tick)?;
    node.deliver(vote(2, 1, 2, false))?;
    expect::that(
        !node.flag(Input::ReadyHasSoftState)?,
        "an unchanged role is in another Ready",
        "a Ready with the role of a follower was advanced; since then, only the term has changed",
        "the next Ready has a `soft_state`",
    )
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#ready, since 0.1.17
/// A new leader is in the soft state of the next Ready, even if the role stays the same.
///
/// The driver sends clients to that leader.
///
/// Hint: compare the whole soft state, not only its role.
fn a_new_leader_is_in_the_next_ready(run: &mut Tester) -> Outcome {
    let mut node = follower(run)?;
    node.deliver(heartbeat(2, 1, 3, 0))?;
    expect_new_leader(&mut node, "n1 was a follower without a leader, and n2 sent it a heartbeat")
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#taking-and-advancing, since 0.1.17
/// A soft state that changes between taking and advancing a Ready is in the next one.
///
/// Hint: the driver knows the soft state of the Ready that it advanced, not the node's current one.
fn a_leader_that_appears_before_advance_is_in_the_next_ready(run: &mut Tester) -> Outcome {
    let mut node = follower(run)?;
    node.deliver(vote(3, 1, 4, false))?;
    node.ready()?;
    node.deliver(heartbeat(2, 1, 4, 0))?;
    node.order(protocol::Input::Advance)?;
    let why = "the first heartbeat of n2 arrived between taking and advancing a Ready";
    expect_new_leader(&mut node, why)
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#taking-and-advancing, since 0.1.17
/// If a driver drops a Ready, the next one has the same soft state.
///
/// Hint: `soft_state` moves in `stored`, not in `ready`.
fn a_dropped_ready_loses_no_soft_state(run: &mut Tester) -> Outcome {
    let mut node = follower(run)?;
    node.deliver(heartbeat(2, 1, 3, 0))?;
    node.ready()?;
    expect_new_leader(&mut node, "n1 learned that n2 leads, and the next Ready was dropped")
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#what-waits-for-the-disk, since 0.1.17
/// In a durable term, a follower's answer to a heartbeat does not wait for the disk.
///
/// It promises nothing about the log. If it waited, a slow disk would delay the leader's reads.
///
/// Hint: in `messages`, only the term and the vote decide whether all messages wait. The role and
/// the entries do not.
fn the_answer_to_a_heartbeat_waits_for_no_entries(run: &mut Tester) -> Outcome {
    let mut node = follower(run)?;
    node.deliver(append(2, 1, 3, (0, 0), entries(1, &[3])))?;
    node.deliver(heartbeat(2, 1, 3, 0))?;
    let ready = node.ready()?.unwrap_or_default();
    let at_once = ready.messages.into_iter().map(Packet::decode).collect::<Outcome<Vec<_>>>()?;
    let why = "term 3 is durable; n1 got an append and a heartbeat, and its write is not finished";
    expect::one(&at_once, MessageType::MsgHeartbeatResponse, why).map(drop)
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#ready, since 0.1.16
/// One Ready hands out at most `max_committed_size_per_ready` bytes to apply, and the next one
/// continues after them.
///
/// Otherwise a node with a long backlog reads all of it into memory.
///
/// Hint: give `next_entries` the limit, and record the last entry that it has returned.
fn the_entries_to_apply_are_limited(run: &mut Tester) -> Outcome {
    let log = (1..=3).map(|index| entry(index, 1, &[b'x'; 100])).collect();
    let setup = Setup::new(1, 3).entries(log).commit(3);
    let settings = [Setting::RawNode, Setting::MaxCommittedSize(250)];
    let mut node = Driver::start(run, Level::Node, setup, &settings)?;
    let first = count_to_apply(&mut node)?;
    node.order(protocol::Input::Advance)?;
    let second = count_to_apply(&mut node)?;
    expect::that(
        (1..=2).contains(&first) && second > 0,
        "the entries to apply should be spread over several Readys",
        "the limit is 250 bytes, and three entries of 100 bytes are committed and durable",
        format!("the first Ready has {first} of them, and the next has {second}"),
    )
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#taking-and-advancing, since 0.1.16
/// If a driver drops a Ready, the next one has the same entries to apply.
///
/// Otherwise the state machine would skip them.
///
/// Hint: `handed_out` moves in `stored`, not in `ready`.
fn a_dropped_ready_loses_no_entry_to_apply(run: &mut Tester) -> Outcome {
    let setup = Setup::new(1, 3).log(&[1, 1]).commit(2);
    let mut node = Driver::start(run, Level::Node, setup, &[Setting::RawNode])?;
    let (first, second) = (count_to_apply(&mut node)?, count_to_apply(&mut node)?);
    expect::that(
        first == second,
        "the Ready after a dropped one has other entries to apply",
        format!("a Ready with {first} entries to apply was dropped"),
        format!("the next one has {second}"),
    )
}

// graded: 2AC after 2AC.ready, chapter-2ac.md#ready, since 0.1.12
/// If the committed entries cannot be read, `ready` returns the storage's error.
///
/// With a Ready that lacks them, the node would never apply anything again.
///
/// Hint: `unwrap_or_default` drops an error.
fn a_failed_read_fails_the_ready(run: &mut Tester) -> Outcome {
    let setup = Setup::new(1, 3).log(&[1, 1, 1]).commit(2);
    let mut node = Driver::start(run, Level::Node, setup, &[Setting::RawNode])?;
    let why = "entries 1 and 2 are committed and not applied, and the driver took a Ready";
    node.expect_storage_error(Input::TryReady, why, |_| false)
}

// graded: 2AC after 2AC.on_persist, chapter-2ac.md#several-writes-at-once, since 0.1.12
/// If a durable entry cannot be read, `on_persist_ready` returns the storage's error.
///
/// Hint: `on_persist_entries` and `maybe_persist` (stage 2AB) both return a `Result`.
fn a_failed_read_fails_the_confirmation(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Node, Setup::new(1, 1), &[Setting::RawNode])?;
    for input in [protocol::Input::Campaign, protocol::Input::Propose(b"data".to_vec().into())] {
        node.order(input)?;
        node.call(Input::TryReady)?;
        node.order(protocol::Input::Advance)?;
    }
    let why = "the only voter wrote one entry in each of two Readys, and Ready 1 became durable";
    let input = Input::Node(protocol::Input::Persisted(1));
    node.expect_storage_error(input, why, |status| status.committed == 1)
}
