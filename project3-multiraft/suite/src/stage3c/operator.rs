//! Operators: their steps, their progress and end, and the rules for accepting them.

use std::collections::BTreeSet;

use prost::Message;
use proto::eraftpb::ConfChangeType;
use proto::metapb::{Peer, PeerRole};
use proto::pdpb::{GetOperatorRequest, OperatorStatus, RegionHeartbeatResponse};
use sim::failure::{Failure, Outcome, expect_eq};

use crate::harness::notation;
use crate::harness::scheduler::fake::obey;
use crate::harness::scheduler::protocol::{Change, Effect, Input, Scheduler, Settings, Step};
use crate::harness::scheduler::world::{Pd, Shape, World, nonsense, peer_id};

holes::graded_tests!(Scheduler);

pub(super) fn eight() -> Shape {
    Shape::new(8, "c", "f").on(&[1, 2, 3]).at(3, 5)
}

// graded: 3C after 3C.steps, chapter-3c.md#when-a-step-is-done
/// A step that adds a peer is done only when the region has this peer and the peer has caught up.
///
/// The other steps are done when the region shows their result. A group with an empty peer
/// tolerates one fewer failure.
///
/// Hint: compare the peer's id, too. An earlier peer on the same store is a different one.
fn a_step_is_done_when_the_region_shows_it(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let learner = eight().with_learner(4, 900);
    let mut voter = learner.clone();
    voter.peers[3].set_role(PeerRole::Voter);
    let cases = [
        (Step::AddLearner(4, 900), eight(), false),
        (Step::AddLearner(4, 900), learner.clone(), true),
        (Step::AddLearner(4, 900), learner.clone().pending_on(4), false),
        (Step::AddLearner(4, 901), learner.clone(), false),
        (Step::Promote(4, 900), learner.clone(), false),
        (Step::Promote(4, 900), voter.clone(), true),
        (Step::AddPeer(4, 900), learner, false),
        (Step::AddPeer(4, 900), voter.clone(), true),
        (Step::AddPeer(4, 900), voter.pending_on(4), false),
        (Step::Transfer(2), eight(), false),
        (Step::Transfer(2), eight().led_from(2), true),
        (Step::Remove(3), eight(), false),
        (Step::Remove(3), eight().on(&[1, 2]), true),
    ];
    for (step, shape, wanted) in cases {
        let (done, _) = look(&mut pd, step, &shape)?;
        let pending = &shape.pending;
        expect_eq(
            || format!("wrong answer whether {step:?} is done in {shape}, pending on {pending:?}"),
            &wanted,
            &done,
        )?;
    }
    Ok(())
}

pub(super) fn look(
    pd: &mut Pd,
    step: Step,
    shape: &Shape,
) -> Outcome<(bool, RegionHeartbeatResponse)> {
    let Effect::Looked(done, order) =
        pd.ask(Input::Look(step, shape.beat().encode_to_vec().into()))?
    else {
        return Err(nonsense("to a check of a step"));
    };
    let order =
        RegionHeartbeatResponse::decode(&order[..]).map_err(|e| nonsense(&e.to_string()))?;
    Ok((done, order))
}

// graded: 3C after 3C.steps, chapter-3c.md#when-a-step-is-done, since 0.1.16
/// A promotion is not done while the new voter is pending.
///
/// The next step may rely on this voter for a majority.
fn a_pending_voter_completes_no_promotion(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let (done, _) = look(&mut pd, Step::Promote(4, 900), &moving()[2].clone().pending_on(4))?;
    expect_eq(|| "a promotion counts as done, but its peer is pending".into(), &false, &done)
}

// graded: 3C after 3C.steps, chapter-3c.md#when-a-step-is-done, since 0.1.17
/// A step is done when its own peer has caught up, even if another peer is pending.
///
/// That peer may be on a lost store, which this operator is about to replace.
fn another_pending_peer_holds_up_no_step(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let [_, learner, voter, ..] = moving().map(|shape| shape.pending_on(3));
    for (step, shape) in [
        (Step::AddLearner(4, 900), learner),
        (Step::AddPeer(4, 900), voter.clone()),
        (Step::Promote(4, 900), voter),
    ] {
        let (done, _) = look(&mut pd, step, &shape)?;
        let what = || format!("wrong answer whether {step:?} is done in {}", shape.members());
        expect_eq(what, &true, &done)?;
    }
    Ok(())
}

// graded: 3C after 3C.steps, chapter-3c.md#operators
/// An order has the region's id, epoch and leader, and exactly one change.
///
/// The change is a peer to add, to promote or to remove, or the new leader. A learner is added with
/// its role. A voter is added in the same way as a learner is promoted. The peer to remove is sent
/// as the region lists it.
///
/// Hint: a leader ignores an order for another epoch.
fn an_order_names_region_epoch_leader_and_change(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let shape = eight().with_learner(4, 900).led_from(2);
    let peer = |id, store_id, role: PeerRole| Peer { id, store_id, role: role.into() };
    let add = ConfChangeType::AddNode;
    let cases = [
        (
            Step::AddLearner(5, 901),
            Some((ConfChangeType::AddLearnerNode, peer(901, 5, PeerRole::Learner))),
        ),
        (Step::AddPeer(5, 901), Some((add, peer(901, 5, PeerRole::Voter)))),
        (Step::Promote(4, 900), Some((add, peer(900, 4, PeerRole::Voter)))),
        (
            Step::Remove(3),
            Some((ConfChangeType::RemoveNode, peer(peer_id(8, 3), 3, PeerRole::Voter))),
        ),
        (Step::Transfer(1), None),
    ];
    for (step, wanted) in cases {
        let (_, order) = look(&mut pd, step, &shape)?;
        let mut change = order.change_peer.map(|c| (c.change_type(), c.peer.unwrap_or_default()));
        // `AddNode` makes a voter, whatever role its peer has.
        if let Some((ConfChangeType::AddNode, peer)) = &mut change {
            peer.set_role(PeerRole::Voter);
        }
        expect_eq(|| format!("wrong change of peers in the order for {step:?}"), &wanted, &change)?;
        let to = order.transfer_leader.and_then(|transfer| transfer.peer);
        let heir = shape.peer_on(1).filter(|_| wanted.is_none());
        expect_eq(|| format!("wrong new leader in the order for {step:?}"), &heir, &to)?;
        let head = (order.region_id, order.region_epoch, order.target_peer);
        let right = (8, shape.region().region_epoch, shape.peer_on(2));
        expect_eq(
            || format!("wrong region, epoch or leader in the order for {step:?}"),
            &right,
            &head,
        )?;
    }
    Ok(())
}

// graded: 3C after 3C.steps, chapter-3c.md#operators, since 0.1.16
/// An order to remove a learner has the peer as the region lists it, with its role.
fn a_learner_is_removed_as_a_learner(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let shape = eight().with_learner(4, 900);
    let (_, order) = look(&mut pd, Step::Remove(4), &shape)?;
    let peer = order.change_peer.and_then(|change| change.peer);
    expect_eq(|| "wrong peer in the order to remove a learner".into(), &shape.peer_on(4), &peer)
}

pub(super) const MOVE: [Step; 4] =
    [Step::AddLearner(4, 900), Step::Promote(4, 900), Step::Transfer(4), Step::Remove(1)];

// Returns the states of region 8 during `MOVE`, which was planned at conf_ver 5.
pub(super) fn moving() -> [Shape; 5] {
    let learner = eight().with_learner(4, 900).at(3, 6);
    let mut voter = learner.clone().at(3, 7);
    voter.peers[3].set_role(PeerRole::Voter);
    let led = voter.clone().led_from(4);
    let mut gone = led.clone().at(3, 8);
    gone.peers.remove(0);
    [eight(), learner, voter, led, gone]
}

pub(super) type Advanced = (u64, Result<String, OperatorStatus>);

/// The start and the timeout that [`advance`] gives to its operator, in milliseconds.
pub(super) const STARTED: u64 = 1_000;
pub(super) const TIMEOUT: u64 = 10_000;

/// Gives a new operator the `earlier` reports at its start, and returns its result for `shape`.
///
/// A solution may keep its progress in any field, so no test builds an operator that is under way.
pub(super) fn advance(
    pd: &mut Pd,
    steps: &[Step],
    earlier: &[Shape],
    shape: &Shape,
    now: u64,
) -> Outcome<Advanced> {
    let mut unsent = steps.to_vec();
    for report in earlier {
        if let (_, Err(status)) = advance_once(pd, std::mem::take(&mut unsent), report, STARTED)? {
            return Err(ended_early(steps, report, status));
        }
    }
    advance_once(pd, unsent, shape, now)
}

/// Returns the failure for an operator that had no reason to end at this report.
pub(super) fn ended_early(steps: &[Step], report: &Shape, status: OperatorStatus) -> Failure {
    Failure::broke(
        "an operator ends although only its own steps have changed the region",
        format!("the plan {steps:?} was made at conf_ver 5, and is not finished"),
        format!("{status:?} for {} at conf_ver {}", report.members(), report.conf_ver),
    )
}

/// Gives a report to a new operator with these steps. Without steps, the last operator gets it.
fn advance_once(pd: &mut Pd, steps: Vec<Step>, shape: &Shape, now: u64) -> Outcome<Advanced> {
    let region = shape.beat().encode_to_vec().into();
    let ask = Input::Advance {
        steps,
        at: 0,
        conf_ver: 5,
        started: STARTED,
        region,
        now,
        timeout: TIMEOUT,
    };
    let Effect::Advanced(at, next) = pd.ask(ask)? else {
        return Err(nonsense("to a check of an operator"));
    };
    let next = match next {
        Ok(order) => {
            let order = RegionHeartbeatResponse::decode(&order[..]);
            Ok(notation::order(&order.map_err(|e| nonsense(&e.to_string()))?))
        }
        Err(status) => Err(OperatorStatus::try_from(status).map_err(|e| nonsense(&e.to_string()))?),
    };
    Ok((at, next))
}

// graded: 3C after 3C.operator, chapter-3c.md#operators, since 0.1.19
/// An operator skips all steps that are done, and orders the first one that is not.
///
/// One heartbeat may show several completed steps. When all steps are done, the operator has
/// succeeded, even after its timeout.
///
/// Hint: use a loop, not an `if`.
fn an_operator_skips_finished_steps(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let removal = format!("r8: remove {} on s1", peer_id(8, 1));
    let orders =
        ["r8: add learner 900 on s4", "r8: add 900 on s4", "r8: transfer to 900 on s4", &removal];
    let states = moving();
    // In the last case, the new voter has won an election before the transfer was ordered.
    for (reports, at) in [(0, 0), (1, 0), (1, 1), (2, 1), (2, 2), (3, 2), (3, 3), (4, 3), (2, 3)] {
        let shape = &states[at];
        let seen = advance(&mut pd, &MOVE, &states[..reports], shape, 2000)?;
        let what = || format!("wrong `at` or order after {reports} orders, for {shape}");
        expect_eq(what, &(at as u64, Ok(orders[at].to_owned())), &seen)?;
    }
    for (now, when) in [(2000, "before"), (1_000_000, "after")] {
        let (_, next) = advance(&mut pd, &MOVE, &states[..4], &states[4], now)?;
        let what = || format!("wrong end of an operator that is done {when} its timeout");
        expect_eq(what, &Err(OperatorStatus::Success), &next)?;
    }
    Ok(())
}

// graded: 3C after 3C.operator, chapter-3c.md#when-to-give-up, since 0.1.19
/// An operator that is not done after its timeout ends with `Timeout`, and not before.
fn an_operator_ends_when_it_takes_too_long(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    for (at, shape) in moving().iter().take(4).enumerate() {
        let (_, next) = advance(&mut pd, &MOVE, &moving()[..at], shape, 11_000)?;
        expect_eq(
            || format!("step {at} ends after exactly 10 s, with a timeout of 10 s"),
            &true,
            &next.is_ok(),
        )?;
        let (_, next) = advance(&mut pd, &MOVE, &moving()[..at], shape, 11_001)?;
        expect_eq(
            || format!("wrong result of step {at} after its timeout of 10 s"),
            &Err(OperatorStatus::Timeout),
            &next,
        )?;
    }
    Ok(())
}

// graded: 3C after 3C.operator, chapter-3c.md#when-to-give-up, since 0.1.19
/// An operator ends with `Cancel` if someone else has changed the region's peers.
///
/// This is the case if `conf_ver` has grown by more than the operator's own steps explain. The plan
/// was made for other peers. The operator's own changes do not end it. A new peer that has not
/// caught up counts as such a change, too.
///
/// Hint: how many of the plan's own changes does the region show? See `Step::has_changed_peers`.
fn an_operator_ends_when_others_change_the_peers(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    for (at, shape) in moving().into_iter().take(4).enumerate() {
        let foreign = Shape { conf_ver: shape.conf_ver + 1, ..shape.with_learner(5, 700) };
        let (_, next) = advance(&mut pd, &MOVE, &moving()[..=at], &foreign, 2000)?;
        let wanted = Err(OperatorStatus::Cancel);
        expect_eq(
            || format!("wrong result of an operator from conf_ver 5 for {foreign}"),
            &wanted,
            &next,
        )?;
    }
    let pending = moving()[1].clone().pending_on(4);
    let (at, next) = advance(&mut pd, &MOVE, &[eight()], &pending, 2000)?;
    expect_eq(
        || "a pending learner must not end an operator".into(),
        &(0, true),
        &(at, next.is_ok()),
    )
}

// graded: 3C after 3C.operator, chapter-3c.md#when-to-give-up
/// An operator ends with `Cancel` if the region cannot take its current step.
///
/// Examples are a new peer on a store that already has one, a transfer to a pending peer, and the
/// removal of the leader.
fn an_operator_ends_when_its_step_is_impossible(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    let cases = [
        (Step::AddLearner(3, 900), eight()),
        (Step::Promote(4, 900), eight()),
        (Step::Transfer(2), eight().pending_on(2)),
        (Step::Transfer(4), eight().with_learner(4, 900).at(3, 5)),
        (Step::Remove(1), eight()),
    ];
    for (step, shape) in cases {
        let (_, next) = advance(&mut pd, &[step], &[], &shape, 2000)?;
        expect_eq(
            || format!("wrong result of {step:?} for {shape}"),
            &Err(OperatorStatus::Cancel),
            &next,
        )?;
    }
    Ok(())
}

pub(super) fn started<'w, 'a>(run: &'w mut World<'a>, settings: Settings) -> Outcome<Pd<'w, 'a>> {
    let mut pd = Pd::start(run, settings)?;
    pd.open_with_tail(6)?;
    pd.beat(&eight())?;
    pd.take_orders();
    Ok(pd)
}

pub(super) fn expect_taken(pd: &mut Pd, changes: Vec<Change>) -> Outcome {
    let what = format!("{changes:?}");
    pd.plan(8, changes)?.map_err(|why| {
        Failure::broke(
            "a valid request for an operator was refused",
            format!("region 8 is {}; the changes are {what}", eight()),
            why,
        )
    })
}

fn expect_refused(pd: &mut Pd, changes: Vec<Change>, why: &str) -> Outcome {
    let what = format!("{changes:?}");
    match pd.plan(8, changes)? {
        Err(_) => Ok(()),
        Ok(()) => Err(Failure::broke("an operator was accepted that must be refused", why, what)),
    }
}

pub(super) fn status(pd: &mut Pd) -> Outcome<OperatorStatus> {
    Ok(pd.done(GetOperatorRequest { region_id: 8, ..Default::default() })?.status())
}

// graded: 3C after 3C.admit, chapter-3c.md#operators
/// An operator that moves a leader's peer adds the new peer and transfers leadership before it
/// removes the old peer.
///
/// The new peer is first a learner, and becomes a voter when it has caught up. The first order
/// comes at once. Each further one comes with the heartbeat that shows that the previous step is
/// done. At the end, GetOperator returns SUCCESS.
fn a_plan_is_carried_out_step_by_step(run: &mut World) -> Outcome {
    let mut pd = started(run, Settings::default())?;
    expect_taken(&mut pd, vec![Change::Move(1, 4)])?;
    let alive = BTreeSet::from([1, 2, 3, 4]);
    let mut shape = eight();
    let mut seen = Vec::new();
    for _ in 0..12 {
        let orders = pd.take_orders();
        let Some(order) = orders.last() else { break };
        expect_eq(
            || "wrong status from GetOperator while the operator runs".into(),
            &OperatorStatus::Running,
            &status(&mut pd)?,
        )?;
        let what = notation::order(order)
            .split(' ')
            .skip(1)
            .filter(|w| w.parse::<u64>().is_err())
            .collect::<Vec<_>>()
            .join(" ");
        if seen.last() != Some(&what) {
            seen.push(what);
        }
        obey(&mut shape, order, &alive)?;
        pd.beat(&shape)?;
        if !shape.pending.is_empty() {
            shape.pending.clear();
            pd.beat(&shape)?;
        }
    }
    let wanted = ["add learner on s4", "add on s4", "transfer to on s4", "remove on s1"];
    expect_eq(
        || "wrong orders for a move from s1 to s4".into(),
        &wanted.map(String::from).to_vec(),
        &seen,
    )?;
    expect_eq(
        || "wrong status from GetOperator at the end".into(),
        &OperatorStatus::Success,
        &status(&mut pd)?,
    )
}

// graded: 3C after 3C.admit, chapter-3c.md#operators
/// An order is repeated until it has taken effect or the operator ends.
///
/// Orders may be lost. The order comes again with each heartbeat of the region, and after a few
/// seconds without one. A transfer of leadership has a shorter timeout than a change of peers.
fn an_order_is_given_again_until_it_is_followed(run: &mut World) -> Outcome {
    let mut pd = started(run, Settings::default())?;
    expect_taken(&mut pd, vec![Change::Add(4)])?;
    let first = pd.take_orders();
    pd.beat(&eight())?;
    let again = pd.take_orders();
    expect_eq(|| "wrong order after a heartbeat".into(), &first, &again)?;
    let mut later = Vec::new();
    for _ in 0..10 {
        pd.wait(1000)?;
        later.extend(pd.take_orders());
    }
    if later.first() != first.first() {
        return Err(Failure::broke(
            "a lost order is not repeated",
            format!("the order was: {}", first.first().map_or_else(String::new, notation::order)),
            "the region did not report for ten seconds, and got no further order",
        ));
    }
    pd.wait(600_000)?;
    expect_eq(
        || "wrong status from GetOperator after ten minutes".into(),
        &OperatorStatus::Timeout,
        &status(&mut pd)?,
    )
}

// graded: 3C after 3C.admit, chapter-3c.md#which-plans-may-start
/// A region has at most one operator, and a further one is refused unless it is more urgent.
///
/// When the operator has ended, the next one is accepted.
fn a_region_has_one_operator(run: &mut World) -> Outcome {
    let mut pd = started(run, Settings::default())?;
    expect_taken(&mut pd, vec![Change::Transfer(2)])?;
    expect_refused(&mut pd, vec![Change::Move(1, 4)], "region 8 already has an operator")?;
    pd.beat(&Shape { term: 6, ..eight().led_from(2) })?;
    expect_taken(&mut pd, vec![Change::Move(1, 4)])
}

// graded: 3C after 3C.admit, chapter-3c.md#which-plans-may-start
/// An operator without steps, or for a region without a known leader, is refused.
fn an_operator_without_steps_or_leader_is_refused(run: &mut World) -> Outcome {
    let mut pd = started(run, Settings::default())?;
    expect_refused(&mut pd, Vec::new(), "there is nothing to do")?;
    pd.remove_store(6)?;
    pd.crash()?;
    expect_refused(
        &mut pd,
        vec![Change::Transfer(2)],
        "the scheduler has restarted, and the leader of region 8 has not reported yet",
    )?;
    pd.beat(&eight())?;
    expect_taken(&mut pd, vec![Change::Transfer(2)])
}

// graded: 3C after 3C.admit, chapter-3c.md#which-plans-may-start
/// A store gets at most `store_limit` new peers per minute, and loses at most as many.
///
/// A refused operator uses up no store's limit.
///
/// Hint: check all stores before you take from any budget.
fn a_store_is_given_no_more_than_its_limit(run: &mut World) -> Outcome {
    let mut pd = started(run, Settings { store_limit: 4, ..Settings::default() })?;
    let regions: Vec<Shape> = (20..30)
        .map(|id| Shape::new(id, &format!("k{id}"), &format!("k{id}x")).on(&[1, 2, 3]).at(3, 1))
        .collect();
    for shape in &regions {
        pd.beat(shape)?;
    }
    let mut given = [0, 0];
    for (minute, given) in given.iter_mut().enumerate() {
        for (nth, shape) in regions.iter().enumerate() {
            // The first five moves start from s1, the others from s2. A move that s4 refuses must
            // not use up the limit of s2.
            let from = if nth < 5 { 1 } else { 2 };
            let taken = pd.plan(shape.id, vec![Change::Move(from, 4)])?.is_ok();
            *given += usize::from(taken);
            if minute == 0 && from == 2 {
                let what = || "s4 has used up its limit, but accepted a peer from s2";
                expect_eq(|| what().into(), &false, &taken)?;
            }
        }
        if minute == 0 {
            let other = pd.plan(29, vec![Change::Move(2, 5)])?;
            expect_eq(
                || "a move from s2 to s5 is refused, although s2 has lost no peer".into(),
                &true,
                &other.is_ok(),
            )?;
            for _ in 0..60 {
                pd.wait(1000)?;
            }
        }
    }
    pd.take_orders();
    if given[0] >= 1 && given[0] <= 4 && given[1] >= 1 && given[1] <= 4 {
        return Ok(());
    }
    Err(Failure::broke(
        "a store's limit was exceeded, or has not recovered after a minute",
        "s4 may get 4 peers per minute",
        format!("it got {} at once, and {} a minute later", given[0], given[1]),
    ))
}

// graded: 3C after 3C.places, chapter-3c.md#sources-and-targets
/// `ScatterRegion` spreads regions that share three stores over all stores.
fn regions_are_scattered(run: &mut World) -> Outcome {
    let mut pd = started(run, Settings::default())?;
    let regions = (20..32)
        .map(|id| Shape::new(id, &format!("k{id}"), &format!("k{id}x")).on(&[1, 2, 3]).at(3, 1));
    let mut fake = crate::harness::scheduler::fake::Fake::new(6, regions);
    fake.second(&mut pd)?;
    let answer = pd.done(proto::pdpb::ScatterRegionRequest {
        regions_id: fake.regions.keys().copied().collect(),
        ..Default::default()
    })?;
    expect_eq(
        || "wrong percentage of regions with an operator".into(),
        &100,
        &answer.finished_percentage,
    )?;
    for order in pd.take_orders() {
        fake.follow(&order)?;
    }
    fake.settle(&mut pd, 10, 300)?;
    for (what, spread) in [("peers", fake.peers(6)), ("leaders", fake.leaders(6))] {
        let (most, least) = (spread.values().max(), spread.values().min());
        if most.zip(least).is_none_or(|(most, least)| most - least > 2) {
            return Err(Failure::broke(
                format!("the {what} of scattered regions are not spread evenly"),
                "12 regions with 3 peers each, on 6 stores",
                format!("{what} by store: {spread:?}"),
            ));
        }
    }
    Ok(())
}

// graded: 3C after 3C.steps, chapter-3c.md#when-a-step-is-done, since 0.1.4
/// A step that adds or promotes a voter is not done because its store has another voter.
///
/// Hint: compare the peer's id, too.
fn another_voter_on_the_store_completes_no_step(run: &mut World) -> Outcome {
    let mut pd = Pd::start(run, Settings::default())?;
    for step in [Step::AddPeer(3, 900), Step::Promote(3, 900)] {
        let (done, _) = look(&mut pd, step, &eight())?;
        expect_eq(
            || format!("{step:?} counts as done, but the voter on s3 has another id"),
            &false,
            &done,
        )?;
    }
    Ok(())
}
