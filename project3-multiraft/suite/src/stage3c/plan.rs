//! Plans: the steps of a proposal, judged by what they do to the group.
//!
//! The tests take the steps as an operator would. Each step begins when the one before it is done,
//! so a new peer has caught up by then.

use prost::Message;
use proto::metapb::{Peer, PeerRole};
use serde_bytes::ByteBuf;
use sim::failure::{Failure, Outcome, expect_eq};

use crate::harness::scheduler::protocol::{Change, FIRST_PLAN_ID, PLAN, Scheduler, Settings, Step};
use crate::harness::scheduler::world::{Pd, Shape, World};

holes::graded_tests!(Scheduler);

fn eight(stores: &[u64]) -> Shape {
    Shape::new(8, "c", "f").on(stores).at(3, 5)
}

/// A plan whose steps were taken.
struct Plan {
    /// Each step, with the group after it.
    steps: Vec<(Step, Shape)>,
    /// The group after the last step.
    end: Shape,
    /// The number of ids that were drawn.
    drawn: u64,
}

/// Returns the steps for these changes and promotions, and the number of ids that were drawn.
fn ask(
    run: &mut World,
    group: &Shape,
    changes: &[Change],
    promote: &[u64],
) -> Outcome<(Vec<Step>, u64)> {
    let region = ByteBuf::from(group.beat().encode_to_vec());
    Pd::start(run, Settings::default())?.inspect(PLAN, &(region, changes, promote))
}

/// Asks for the steps and takes them. A later failure of the test lists them.
fn plan(run: &mut World, group: &Shape, changes: &[Change], promote: &[u64]) -> Outcome<Plan> {
    let wanted = changes.iter().map(|change| match change {
        Change::Move(from, to) => format!("move s{from} to s{to}"),
        Change::Add(to) => format!("add s{to}"),
        Change::Remove(from) => format!("remove s{from}"),
        Change::Transfer(to) => format!("transfer to s{to}"),
    });
    let wanted: Vec<_> = wanted.chain(promote.iter().map(|s| format!("promote s{s}"))).collect();
    let mut lines = vec![format!("group: {}; changes: {}", group.members(), wanted.join(", "))];
    run.describe_state(lines.clone());
    let (steps, drawn) = ask(run, group, changes, promote)?;
    let mut plan = Plan { steps: Vec::new(), end: group.clone(), drawn };
    plan.end.leader = group.leader_store();
    for (number, step) in (1..).zip(steps) {
        let before = plan.end.members();
        if let Err(what) = take(&mut plan.end, step) {
            let step = format!("step {number} is: {}", named(step));
            return Err(Failure::broke(what, step, format!("the group then is: {before}")));
        }
        lines.push(format!("step {number}: {} -> {}", named(step), plan.end.members()));
        run.describe_state(lines.clone());
        plan.steps.push((step, plan.end.clone()));
    }
    Ok(plan)
}

pub(super) fn named(step: Step) -> String {
    match step {
        Step::AddLearner(store, peer) => format!("add learner {peer} on s{store}"),
        Step::AddPeer(store, peer) => format!("add peer {peer} on s{store}"),
        Step::Promote(store, peer) => format!("promote {peer} on s{store}"),
        Step::Transfer(to) => format!("transfer to s{to}"),
        Step::Remove(store) => format!("remove from s{store}"),
    }
}

/// Takes one step, or returns the reason why no group could.
pub(super) fn take(group: &mut Shape, step: Step) -> Result<(), &'static str> {
    match step {
        Step::AddLearner(store_id, id) | Step::AddPeer(store_id, id)
            if group.peer_on(store_id).is_none() =>
        {
            let is_learner = matches!(step, Step::AddLearner(..));
            let role = if is_learner { PeerRole::Learner } else { PeerRole::Voter };
            group.peers.push(Peer { id, store_id, role: role.into() });
        }
        Step::AddLearner(..) => return Err("a step adds a peer to a store that has one"),
        Step::AddPeer(store, id) | Step::Promote(store, id) => {
            let peer = group.peers.iter_mut().find(|peer| (peer.store_id, peer.id) == (store, id));
            let peer = peer.ok_or("a step promotes a peer, but its store has none with that id")?;
            peer.set_role(PeerRole::Voter);
        }
        Step::Transfer(to) => {
            let votes = group.peer_on(to).is_some_and(|peer| peer.role() == PeerRole::Voter);
            if !votes || group.pending.contains(&to) || group.down.contains(&to) {
                return Err("a step transfers leadership to a store whose peer cannot lead");
            }
            group.leader = to;
        }
        Step::Remove(store) if store == group.leader => {
            return Err("a step removes the leader, so the region is left without one");
        }
        Step::Remove(store) => group.peers.retain(|peer| peer.store_id != store),
    }
    Ok(())
}

/// Returns the stores of the voters, in ascending order.
pub(super) fn voters(group: &Shape) -> Vec<u64> {
    let voters = group.peers.iter().filter(|peer| peer.role() == PeerRole::Voter);
    let mut stores: Vec<u64> = voters.map(|peer| peer.store_id).collect();
    stores.sort_unstable();
    stores
}

impl Plan {
    /// Checks that the group ends with exactly these voters, and without a learner.
    fn expect_voters(&self, wanted: &[u64]) -> Outcome {
        if voters(&self.end) == wanted && self.end.peers.len() == wanted.len() {
            return Ok(());
        }
        Err(Failure::broke(
            "the steps do not lead to the requested peers",
            format!("requested: voters on the stores {wanted:?}, and no learner"),
            format!("after the last step: {}", self.end.members()),
        ))
    }

    /// Checks that no step adds a peer that the group has already.
    fn expect_promotions(&self, start: &Shape) -> Outcome {
        let mut before = start;
        for (step, after) in &self.steps {
            if matches!(*step, Step::AddPeer(store, _) if before.peer_on(store).is_some()) {
                return Err(Failure::broke(
                    "a learner gets its vote from `AddPeer`, and not from `PromoteLearner`",
                    format!("before `{}`, the group is: {}", named(*step), before.members()),
                    "the scheduler takes that step for a further peer without data",
                ));
            }
            before = after;
        }
        Ok(())
    }

    /// Checks the stores that lead, from the first step to the last.
    fn expect_leaders(&self, wanted: &[u64]) -> Outcome {
        let mut seen = vec![wanted[0]];
        seen.extend(self.steps.iter().map(|(_, group)| group.leader));
        seen.dedup();
        expect_eq(|| "wrong sequence of leaders, by store".into(), &wanted, &&seen[..])
    }
}

// graded: 3C after 3C.plan, chapter-3c.md#plans
/// The steps of a transfer give the region the requested leader, and leave its peers alone.
fn a_transfer_changes_only_the_leader(run: &mut World) -> Outcome {
    let plan = plan(run, &eight(&[1, 2, 3]), &[Change::Transfer(3)], &[])?;
    plan.expect_leaders(&[1, 3])?;
    plan.expect_voters(&[1, 2, 3])
}

// graded: 3C after 3C.plan, chapter-3c.md#plans
/// The steps that remove a follower or a learner change nothing else.
fn a_removal_takes_away_one_peer(run: &mut World) -> Outcome {
    for group in [eight(&[1, 2, 3, 4]), eight(&[1, 2, 3]).with_learner(4, 77)] {
        let plan = plan(run, &group, &[Change::Remove(4)], &[])?;
        plan.expect_voters(&[1, 2, 3])?;
        plan.expect_leaders(&[1])?;
    }
    Ok(())
}

// graded: 3C after 3C.plan, chapter-3c.md#plans, since 0.1.19
/// After the steps of an addition, the region has a voter on the new store.
///
/// Hint: nothing else completes a plan. A learner that it leaves behind stays a learner.
fn an_addition_ends_with_a_new_voter(run: &mut World) -> Outcome {
    let group = eight(&[1, 2]);
    let plan = plan(run, &group, &[Change::Add(4)], &[])?;
    plan.expect_voters(&[1, 2, 4])?;
    plan.expect_promotions(&group)
}

// graded: 3C after 3C.plan, chapter-3c.md#plans, since 0.1.19
/// The steps of a promotion give the vote to the learner that the store already has.
///
/// Hint: that learner has an id.
fn a_promotion_gives_the_learner_its_vote(run: &mut World) -> Outcome {
    let group = eight(&[1, 2]).with_learner(4, 77);
    let plan = plan(run, &group, &[], &[4])?;
    plan.expect_voters(&[1, 2, 4])?;
    plan.expect_promotions(&group)
}

// graded: 3C after 3C.plan, chapter-3c.md#plans
/// After the steps of a follower's move, a voter on the new store has replaced the old one, and the
/// leader is the same.
fn a_move_replaces_one_voter(run: &mut World) -> Outcome {
    let plan = plan(run, &eight(&[1, 2, 3]), &[Change::Move(3, 4)], &[])?;
    plan.expect_voters(&[1, 2, 4])?;
    plan.expect_leaders(&[1])
}

// graded: 3C after 3C.plan, chapter-3c.md#plans
/// No new peer has a vote before it has the data.
///
/// An empty voter makes the majority larger, but cannot acknowledge an entry until its snapshot has
/// arrived.
///
/// Hint: which kind of peer receives the log, but counts for no majority?
fn a_new_peer_votes_only_when_it_has_the_data(run: &mut World) -> Outcome {
    for change in [Change::Add(4), Change::Move(3, 4)] {
        let plan = plan(run, &eight(&[1, 2, 3]), &[change], &[])?;
        let first = plan.steps.iter().find(|(_, group)| group.peer_on(4).is_some());
        if let Some((step @ Step::AddPeer(..), group)) = first {
            let all = voters(group).len();
            let (majority, with_data) = (all / 2 + 1, all - 1);
            return Err(Failure::broke(
                "a new peer has a vote while it waits for its snapshot, so one failure stops the \
                 group",
                format!("after `{}`, a majority is {majority} of {all} voters", named(*step)),
                format!("only {with_data} of them have the data, and one of these may fail"),
            ));
        }
    }
    Ok(())
}

// graded: 3C after 3C.plan, chapter-3c.md#plans
/// A move never leaves the group with fewer voters than it had.
///
/// A group of three survives one failure, and a group of two survives none. The next step may come
/// much later, or never.
///
/// Hint: a learner is not a voter. When can the old peer be spared?
fn a_move_never_weakens_the_group(run: &mut World) -> Outcome {
    expect_three_voters(&plan(run, &eight(&[1, 2, 3]), &[Change::Move(3, 4)], &[])?)
}

fn expect_three_voters(plan: &Plan) -> Outcome {
    let Some((step, group)) = plan.steps.iter().find(|(_, group)| voters(group).len() < 3) else {
        return Ok(());
    };
    Err(Failure::broke(
        "during a move, the group has fewer voters than before",
        "before the move, it had three voters and survived the failure of any store",
        format!("after `{}`, only the stores {:?} vote", named(*step), voters(group)),
    ))
}

// graded: 3C after 3C.plan, chapter-3c.md#plans
/// The region has a leader at all times, also if the leader's peer is removed.
///
/// Otherwise clients would wait for an election. Only a voter that is neither down nor pending can
/// take over.
///
/// Hint: `RegionInfo::heirs` includes the leader itself.
fn a_leader_is_not_removed(run: &mut World) -> Outcome {
    let four = || eight(&[1, 2, 3, 4]);
    for group in [four(), four().pending_on(2), Shape { down: vec![4], ..four() }] {
        plan(run, &group, &[Change::Remove(1)], &[])?.expect_voters(&[2, 3, 4])?;
    }
    Ok(())
}

// graded: 3C after 3C.plan, chapter-3c.md#plans, since 0.1.17
/// A leader that is removed hands over to a voter, and never to a learner.
///
/// Hint: `RegionInfo::heirs` has only the peers that can lead.
fn a_leader_does_not_hand_over_to_a_learner(run: &mut World) -> Outcome {
    let mut group = eight(&[1, 2, 3, 4]);
    for learner in [1, 3] {
        group.peers[learner].set_role(PeerRole::Learner);
    }
    plan(run, &group, &[Change::Remove(1)], &[])?.expect_leaders(&[1, 3])
}

// graded: 3C after 3C.plan, chapter-3c.md#plans
/// If the leader's peer moves, the new peer leads, and the group is as safe as in any other move.
///
/// So the move changes the load of only two stores. It also works for a region with one peer.
///
/// Hint: from which step on can the new peer lead?
fn leadership_follows_a_peer_that_moves(run: &mut World) -> Outcome {
    let plan = plan(run, &eight(&[1, 2, 3]), &[Change::Move(1, 4)], &[])?;
    plan.expect_voters(&[2, 3, 4])?;
    expect_three_voters(&plan)?;
    plan.expect_leaders(&[1, 4])
}

// graded: 3C after 3C.plan, chapter-3c.md#plans
/// Each change of a proposal finds the leader where the changes before it have left it.
///
/// Hint: `region` shows the group before the first step.
fn a_later_change_knows_the_new_leader(run: &mut World) -> Outcome {
    let cases: [([Change; 2], [u64; 3], &[u64]); 3] = [
        ([Change::Transfer(2), Change::Move(2, 4)], [1, 3, 4], &[1, 2, 4]),
        ([Change::Transfer(2), Change::Move(1, 4)], [2, 3, 4], &[1, 2]),
        ([Change::Move(1, 4), Change::Move(4, 5)], [2, 3, 5], &[1, 4, 5]),
    ];
    for (changes, voters, leaders) in cases {
        let plan = plan(run, &eight(&[1, 2, 3]), &changes, &[])?;
        plan.expect_voters(&voters)?;
        plan.expect_leaders(leaders)?;
    }
    Ok(())
}

// graded: 3C after 3C.plan, chapter-3c.md#plans, since 0.1.17
/// A removal transfers leadership exactly if its peer leads after the changes before it.
///
/// Hint: a removal needs the current leader, as a move does.
fn a_later_removal_knows_the_new_leader(run: &mut World) -> Outcome {
    let group = eight(&[1, 2, 3]);
    plan(run, &group, &[Change::Transfer(3), Change::Remove(1)], &[])?.expect_leaders(&[1, 3])?;
    plan(run, &group, &[Change::Transfer(3), Change::Remove(3)], &[])?.expect_voters(&[1, 2])
}

// graded: 3C after 3C.plan, chapter-3c.md#plans
/// Each new peer gets an id of its own from `ids`, and no other id is drawn.
///
/// A scheduler that has just started has no ids to give, but it may already transfer and remove.
fn ids_are_drawn_only_for_new_peers(run: &mut World) -> Outcome {
    let cases: [(&[Change], u64); 3] = [
        (&[Change::Add(4)], 1),
        (&[Change::Move(2, 4), Change::Move(3, 5)], 2),
        (&[Change::Transfer(2), Change::Remove(3)], 0),
    ];
    for (changes, new) in cases {
        let plan = plan(run, &eight(&[1, 2, 3]), changes, &[])?;
        expect_eq(|| "wrong number of calls of `ids`".into(), &new, &plan.drawn)?;
        let peers = plan.end.peers.iter().filter(|peer| peer.store_id > 3);
        let mut ids: Vec<u64> = peers.map(|peer| peer.id).collect();
        ids.sort_unstable();
        let drawn: Vec<u64> = (FIRST_PLAN_ID..FIRST_PLAN_ID + new).collect();
        expect_eq(|| "the new peers do not have the ids from `ids`".into(), &drawn, &ids)?;
    }
    Ok(())
}

// graded: 3C after 3C.plan, chapter-3c.md#plans
/// An impossible change does not stop the scheduler.
///
/// An administrator can ask for anything, such as the removal of a region's only peer. Any steps
/// will do, because the operator ends at a step that the region cannot take.
fn an_impossible_change_causes_no_panic(run: &mut World) -> Outcome {
    let only = eight(&[1]);
    for change in [Change::Remove(1), Change::Remove(4), Change::Transfer(4), Change::Add(1)] {
        run.describe_state(vec![format!("group: {}; change: {change:?}", only.members())]);
        ask(run, &only, &[change], &[])?;
    }
    Ok(())
}
