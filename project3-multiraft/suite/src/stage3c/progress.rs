//! The plainest cases of an operator: it starts, orders its current step, and ends.

use proto::pdpb::OperatorStatus;
use sim::failure::{Failure, Outcome, expect_eq};

use super::operator::{MOVE, advance, eight, ended_early, expect_taken, moving, started, status};
use crate::harness::scheduler::protocol::{Change, Scheduler, Settings, Step};
use crate::harness::scheduler::world::{Pd, World, peer_id};

holes::graded_tests!(Scheduler);

// graded: 3C after 3C.operator, chapter-3c.md#operators, since 0.1.16
/// An operator with one step orders that step until the region shows it, and then succeeds.
fn an_operator_orders_its_step_until_it_is_done(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let order = format!("r8: transfer to {} on s2", peer_id(8, 2));
    for (leader, wanted) in [(1, Ok(order)), (2, Err(OperatorStatus::Success))] {
        let (_, next) =
            advance(&mut pd, &[Step::Transfer(2)], &[], &eight().led_from(leader), 2000)?;
        expect_eq(|| format!("wrong result of a transfer to s2; s{leader} leads"), &wanted, &next)?;
    }
    Ok(())
}

// graded: 3C after 3C.operator, chapter-3c.md#when-to-give-up, since 0.1.19
/// An operator's own changes of the peers do not cancel it.
///
/// Hint: each of them raises `conf_ver`, also the current step's, before that step is done.
fn an_operator_is_not_cancelled_by_its_own_changes(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let [first, learner, voter, led, _] = moving();
    let earlier = [first, learner.clone().pending_on(4), learner, voter];
    let (_, next) = advance(&mut pd, &MOVE, &earlier, &led, 2000)?;
    next.map(drop).map_err(|status| ended_early(&MOVE, &led, status))
}

// graded: 3C after 3C.operator, chapter-3c.md#when-to-give-up, since 0.1.19
/// An operator continues after it has removed a peer.
///
/// Hint: a removal raises `conf_ver`, as an addition does.
fn an_operator_is_not_cancelled_by_its_own_removal(run: &mut World) -> Outcome {
    let order = format!("r8: transfer to {} on s2", peer_id(8, 2));
    expect_without_s3(run, [Step::Remove(3), Step::Transfer(2)], &Ok(order))
}

// graded: 3C after 3C.operator, chapter-3c.md#when-to-give-up, since 0.1.19
/// An operator ends with `Cancel` if someone else has made the change of one of its later steps.
///
/// The plan's earlier steps may rely on the peer that is gone.
///
/// Hint: a step that was never ordered explains no change of `conf_ver`.
fn a_later_step_explains_no_change_of_the_peers(run: &mut World) -> Outcome {
    expect_without_s3(run, [Step::Transfer(2), Step::Remove(3)], &Err(OperatorStatus::Cancel))
}

/// Checks the result of an operator whose region loses its peer on store 3 after the first order.
fn expect_without_s3(
    run: &mut World,
    steps: [Step; 2],
    wanted: &Result<String, OperatorStatus>,
) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let shape = eight().on(&[1, 2]).at(3, 6);
    let (_, next) = advance(&mut pd, &steps, &[eight()], &shape, 2000)?;
    expect_eq(|| format!("wrong result of {steps:?} from conf_ver 5 for {shape}"), wanted, &next)
}

// graded: 3C after 3C.operator, chapter-3c.md#operators, since 0.1.19
/// A step that was done once is not ordered again, even if the region no longer shows it.
///
/// Hint: `at` remembers how far the operator has come.
fn an_operator_never_goes_back(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let earlier = [eight(), eight().led_from(2)];
    let (_, next) =
        advance(&mut pd, &[Step::Transfer(2), Step::Remove(3)], &earlier, &eight(), 2000)?;
    expect_eq(
        || "wrong order: the transfer to s2 was done, s1 leads again, and a removal is next".into(),
        &Ok(format!("r8: remove {} on s3", peer_id(8, 3))),
        &next,
    )
}

// graded: 3C after 3C.admit, chapter-3c.md#which-plans-may-start, since 0.1.16
/// An operator for a region that has none is accepted, and then runs.
fn an_accepted_operator_runs(run: &mut World) -> Outcome {
    let mut pd = started(run, Settings::default())?;
    expect_taken(&mut pd, vec![Change::Transfer(2)])?;
    if pd.take_orders().is_empty() {
        return Err(Failure::broke(
            "an accepted operator does not run",
            "`Operators::add` has accepted a transfer to s2",
            "the leader got no order",
        ));
    }
    expect_eq(
        || "wrong status from GetOperator".into(),
        &OperatorStatus::Running,
        &status(&mut pd)?,
    )
}
