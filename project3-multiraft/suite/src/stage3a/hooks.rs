//! Duties that the tests on raft-rs cannot check: the seams of the core, the kinds of errors, and
//! messages that raft-rs does not filter.

use prost::Message as _;
use proto::eraftpb::{ConfChange, ConfChangeType, Entry, EntryType, MessageType};
use raft_harness::hooks::{Driver, Input, Seams, Setting, Tester};
use raft_harness::members::{Change, add, remove};
use raft_harness::messages::{Packet, of_kind};
use raft_harness::notation;
use raft_harness::protocol::{self, Level};
use raft_harness::world::{Setup, expect};
use sim::failure::Outcome;

use super::forwarded::expect_appended;
use crate::harness::scene::{change_entry, forward, transfer_request};

holes::graded_tests!(Seams);

/// The name of an error, and a part of its message. Only the message reaches a test.
type Kind = (&'static str, &'static str);

const BAD_CHANGE: Kind = ("BadChange", "bad change");
const CHANGE_PENDING: Kind = ("ChangePending", "a change may be under way");
const CANNOT_LEAD: Kind = ("CannotLead", "cannot take over");
const HANDS_OVER_TO_N2: Kind = ("HandsOver { to: 2 }", "has handed over to 2");
const NO_LEADER: Kind = ("NoLeader", "there is no leader");

fn expect_error(node: &mut Driver, input: protocol::Input, kind: Kind, why: &str) -> Outcome {
    let (name, text) = kind;
    let answer = node.attempt(Input::Node(input))?;
    let ok = answer.as_ref().is_err_and(|error| error.contains(text));
    expect::that(ok, format!("the answer should be `{name}`"), why, notation::answer(&answer))
}

fn proposal(change: &ConfChange) -> protocol::Input {
    Change::from(change).proposed()
}

/// Returns n1 as the leader of this many voters. It has applied its first entry.
fn leader<'w, 'a>(run: &'w mut Tester<'a>, voters: u64) -> Outcome<Driver<'w, 'a>> {
    let mut node = Driver::start(run, Level::Node, Setup::new(1, voters), &[])?;
    if voters == 1 {
        node.order(protocol::Input::Campaign)?;
        node.settle()?;
    } else {
        node.lead()?;
    }
    Ok(node)
}

/// Lets n2 forward these entries. Returns the entries that the leader then replicates to n2.
fn appended(node: &mut Driver, entries: Vec<Entry>) -> Outcome<Vec<Entry>> {
    node.deliver(forward(2, 1, entries))?;
    let sent = node.settle()?;
    let appends = of_kind(&sent, MessageType::MsgAppend).into_iter().filter(|m| m.to == 2);
    Ok(appends.flat_map(|m| m.entries.clone()).collect())
}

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
        "a lease was resumed after an order to campaign",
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

// graded: 3A after 3A.pass_on, chapter-3a.md#who-can-take-over, since 0.1.12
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

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-proposed, since 0.1.16
/// A leader refuses a change that the group cannot make, with `BadChange`.
///
/// Its proposer learns at once that asking again is useless.
///
/// Hint: `may_change` returns the error of `conf::changed`.
fn an_impossible_change_is_refused_when_it_is_proposed(run: &mut Tester) -> Outcome {
    let why = "n1 is the only voter, has applied its log, and was asked to remove n1";
    expect_error(&mut leader(run, 1)?, proposal(&remove(1)), BAD_CHANGE, why)
}

// graded: 3A after 3A.propose, chapter-3a.md#a-change-is-proposed, since 0.1.16
/// While a change is pending, every other change is refused with `ChangePending`.
///
/// The proposer then tries again. A change that is impossible now may be possible by then.
///
/// Hint: `may_change` looks at the change itself only if none is pending.
fn a_change_that_comes_too_early_may_be_tried_again(run: &mut Tester) -> Outcome {
    let mut node = leader(run, 1)?;
    node.order(proposal(&add(2)))?;
    for change in [add(3), remove(1)] {
        let asked = Change::from(&change).show();
        let why = format!("n1 leads {{n1}}; `add n2` is not applied, and `{asked}` was proposed");
        expect_error(&mut node, proposal(&change), CHANGE_PENDING, &why)?;
    }
    Ok(())
}

// graded: 3A after 3A.sift, chapter-3a.md#what-a-follower-passes-on, since 0.1.16
/// An invalid forwarded change becomes an empty entry, and a valid one after it stays.
///
/// Hint: a change stays only if its entry is an `EntryConfChange` and `may_change` allows it. One
/// that was replaced does not count as the message's change.
fn an_invalid_forwarded_change_gives_way_to_a_valid_one(run: &mut Tester) -> Outcome {
    let unknown = change_entry(0, 0, &ConfChange { change_type: 9, ..add(5) });
    let joint = Entry { entry_type: EntryType::EntryConfChangeV2.into(), ..Entry::default() };
    let valid = change_entry(0, 0, &add(4));
    for (invalid, what) in [(unknown, "a change of type 9"), (joint, "an `EntryConfChangeV2`")] {
        let seen = appended(&mut leader(run, 3)?, vec![invalid, valid.clone()])?;
        let why = format!("no change was pending; n2 forwarded {what}, and then `add n4`");
        expect_appended(&seen, &[Entry::default(), valid.clone()], &why)?;
    }
    Ok(())
}

// graded: 3A after 3A.transfer, chapter-3a.md#who-can-take-over, since 0.1.16
/// A request for a node that cannot take over fails with `CannotLead`.
///
/// Otherwise the caller waits for a transfer that has never begun.
///
/// Hint: `begin_transfer` returns the error of `can_lead`.
fn a_refused_transfer_is_an_error(run: &mut Tester) -> Outcome {
    let why = "n1 leads {n1 n2 n3} and was asked to hand over to n4";
    expect_error(&mut leader(run, 3)?, protocol::Input::TransferLeader(4), CANNOT_LEAD, why)
}

// graded: 3A after 3A.pass_on, chapter-3a.md#who-can-take-over, since 0.1.16
/// A node that cannot forward a request for a transfer answers `NoLeader`.
///
/// The caller then asks another node.
///
/// Hint: `NoLeader` is an error of the core. `into` converts it.
fn a_request_that_cannot_be_forwarded_fails_with_no_leader(run: &mut Tester) -> Outcome {
    let mut node = Driver::start(run, Level::Node, Setup::new(1, 3), &[])?;
    let why = "n1 has just started, and was asked to make n2 the leader";
    expect_error(&mut node, protocol::Input::TransferLeader(2), NO_LEADER, why)
}

// graded: 3A after 3A.pass_on, chapter-3a.md#who-can-take-over, since 0.1.16
/// A leader ignores a transfer request that is meant for another node, or for a later term.
///
/// Hint: the core does not see this message, so `hear_transfer` checks its `to` and its `term`.
fn a_transfer_request_for_another_leader_is_ignored(run: &mut Tester) -> Outcome {
    for (to, term) in [(3, 1), (1, 2)] {
        let mut node = leader(run, 3)?;
        node.deliver(transfer_request(2, to, term))?;
        let why = format!(
            "n1 leads term 1; the request to hand over to n2 is addressed to n{to}, in term {term}"
        );
        expect::none(&node.settle()?, MessageType::MsgTimeoutNow, &why)?;
    }
    Ok(())
}

// graded: 3A after 3A.pass_on, chapter-3a.md#a-leader-hands-over, since 0.1.16
/// A refused MsgTransferLeader is not an error of `step`.
///
/// The driver that delivers the message has not asked for the transfer.
///
/// Hint: `hear_transfer` drops the refusal of `transfer_leader`.
fn a_refused_transfer_message_is_not_an_error(run: &mut Tester) -> Outcome {
    let message = Packet::from(transfer_request(9, 1, 1));
    let answer = leader(run, 3)?.attempt(Input::Node(protocol::Input::Step(message.bytes)))?;
    let why = "n1 leads {n1 n2 n3}, and a request to hand over to n9 came by message";
    expect::that(answer.is_ok(), "`step` returned an error", why, notation::answer(&answer))
}

// graded: 3A after 3A.go, chapter-3a.md#the-leader-goes, since 0.1.16
/// A leader that must hand over before a change says whether the transfer has begun.
///
/// After `HandsOver`, the proposer asks the new leader. After `CannotLead`, there will be none.
///
/// Hint: `propose_conf_change` returns the error of `transfer_leader`, if there is one.
fn a_leader_that_must_hand_over_tells_the_proposer(run: &mut Tester) -> Outcome {
    let why = "n1 leads {n1 n2} and was asked to remove n1; n2 has the whole log";
    expect_error(&mut leader(run, 2)?, proposal(&remove(1)), HANDS_OVER_TO_N2, why)?;
    let mut node = leader(run, 1)?;
    node.order(Change::from(&add(2)).applied())?;
    let why = "n1 leads {n1 n2} and was asked to remove n1; n2 is new, and has no entry yet";
    expect_error(&mut node, proposal(&remove(1)), CANNOT_LEAD, why)
}

// graded: 3A after 3A.go, chapter-3a.md#a-group-that-is-left-behind, since 0.1.16
/// A forwarded change that needs a transfer first becomes an empty entry.
///
/// It would endanger the group just like a change that was proposed to the leader itself.
///
/// Hint: `sift` keeps a change only if `must_go_to` names no node.
fn a_forwarded_change_that_needs_a_transfer_is_replaced(run: &mut Tester) -> Outcome {
    let seen = appended(&mut leader(run, 2)?, vec![change_entry(0, 0, &remove(1))])?;
    expect_appended(&seen, &[Entry::default()], "n1 leads {n1 n2}, and n2 forwarded `remove n1`")
}

// graded: 3A after 3A.go, chapter-3a.md#a-group-that-is-left-behind, since 0.1.17
/// A forwarded removal of the leader stays if it needs no transfer.
///
/// Hint: `sift` asks `must_go_to`. It is not enough that the change names the leader.
fn a_forwarded_removal_of_a_leader_of_three_stays(run: &mut Tester) -> Outcome {
    let removal = vec![change_entry(0, 0, &remove(1))];
    let seen = appended(&mut leader(run, 3)?, removal.clone())?;
    expect_appended(&seen, &removal, "n1 leads {n1 n2 n3}, and n2 forwarded `remove n1`")
}
