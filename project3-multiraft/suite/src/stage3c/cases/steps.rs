//! A step on every small case.
//!
//! Whether a step is done, and its order, depend on the kind of the step and on the peer that its
//! store has: its id, its role and its health. They must not depend on the other peers.

use std::fmt;

use proto::eraftpb::ConfChangeType;
use proto::metapb::{Peer, PeerRole};
use proto::pdpb::RegionHeartbeatResponse;
use sim::failure::Outcome;

use crate::harness::notation;
use crate::harness::scheduler::cases::{Case, Check, Choices, Health, check_all};
use crate::harness::scheduler::protocol::{Scheduler, Step};
use crate::harness::scheduler::world::{Pd, Shape, World};
use crate::stage3c::operator::{eight, look};
use crate::stage3c::plan::named;

holes::graded_tests!(Scheduler);

/// Returns true if the region shows the result of a step.
pub(super) fn is_done(step: Step, region: &Shape) -> bool {
    let has_caught_up = |store, id| {
        region.peer_on(store).is_some_and(|peer| peer.id == id) && !region.pending.contains(&store)
    };
    match step {
        Step::AddLearner(store, id) => has_caught_up(store, id),
        Step::AddPeer(store, id) | Step::Promote(store, id) => {
            has_caught_up(store, id) && region.votes_on(store)
        }
        Step::Transfer(to) => region.leader_store() == to,
        Step::Remove(store) => region.peer_on(store).is_none(),
    }
}

/// Returns true if `Step::obstacle` finds nothing.
pub(super) fn is_possible(step: Step, region: &Shape) -> bool {
    match step {
        Step::AddLearner(store, id) | Step::AddPeer(store, id) => {
            region.peer_on(store).is_none_or(|peer| peer.id == id)
        }
        Step::Promote(store, id) => region.peer_on(store).is_some_and(|peer| peer.id == id),
        Step::Transfer(to) => region.can_lead_from(to),
        Step::Remove(store) => region.leader_store() != store,
    }
}

/// A step for store 4, and a region.
struct Look {
    step: Step,
    region: Shape,
}

struct Answer {
    is_done: bool,
    order: RegionHeartbeatResponse,
}

impl Case for Look {
    type Result = Answer;

    fn run(&self, pd: &mut Pd) -> Outcome<Answer> {
        look(pd, self.step, &self.region).map(|(is_done, order)| Answer { is_done, order })
    }

    fn describe(&self) -> Vec<String> {
        let peer = notation::peer_id(self.region.peer_on(4).map(|peer| peer.id));
        vec![
            format!("the case: r8 is on {}; s4 has {peer}", self.region.members()),
            format!("the step: {}", named(self.step)),
        ]
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`is_done` is {}", self.is_done)?;
        if self.order != RegionHeartbeatResponse::default() {
            write!(f, ", and the order is `{}`", notation::order(&self.order))?;
        }
        match self.order.change_peer.as_ref().and_then(|change| change.peer) {
            Some(peer) => write!(f, ", with the role {}", peer.role().as_str_name()),
            None => Ok(()),
        }
    }
}

impl Look {
    fn brings_a_peer(&self) -> bool {
        !matches!(self.step, Step::Transfer(_) | Step::Remove(_))
    }

    /// Returns the step, if an operator would order it.
    fn ordered(&self) -> Option<Step> {
        let Look { step, region } = self;
        (!is_done(*step, region) && is_possible(*step, region)).then_some(*step)
    }
}

impl Answer {
    fn changes_only(&self, kind: ConfChangeType, peer: Option<Peer>) -> bool {
        let change =
            self.order.change_peer.as_ref().map(|change| (change.change_type(), change.peer));
        change == Some((kind, peer)) && self.order.transfer_leader.is_none()
    }
}

const HOLE: &str = "3C.steps";

const LOOKING: [Check<Look>; 5] = [
    Check::new(
        HOLE,
        "A peer that is added or promoted counts only if it is this step's peer and is not \
         pending. It needs a vote only if the step gives it one.",
        |(case, answer)| {
            let is_shown = is_done(case.step, &case.region);
            // Whether the next step can rely on a peer that is down is left open.
            let is_open = is_shown && case.region.down.contains(&4);
            (case.brings_a_peer() && !is_open).then_some(answer.is_done == is_shown)
        },
    ),
    Check::new(
        HOLE,
        "Returns true if the region shows the result of this step",
        |(case, answer)| {
            (!case.brings_a_peer()).then(|| answer.is_done == is_done(case.step, &case.region))
        },
    ),
    Check::new(
        HOLE,
        "A learner is added with its learner role and `AddLearnerNode`.",
        |(case, answer)| {
            let Step::AddLearner(store_id, id) = case.ordered()? else { return None };
            let peer = Peer { id, store_id, role: PeerRole::Learner.into() };
            Some(answer.changes_only(ConfChangeType::AddLearnerNode, Some(peer)))
        },
    ),
    Check::new(HOLE, "`AddNode` adds a voter, and also promotes a learner.", |(case, answer)| {
        let (Step::AddPeer(store_id, id) | Step::Promote(store_id, id)) = case.ordered()? else {
            return None;
        };
        // The leader takes the role from the type of the change.
        let peers = [PeerRole::Voter, PeerRole::Learner].map(|role| Peer {
            id,
            store_id,
            role: role.into(),
        });
        Some(peers.into_iter().any(|peer| answer.changes_only(ConfChangeType::AddNode, Some(peer))))
    }),
    Check::new(
        HOLE,
        "The peer to remove, and the new leader, are sent exactly as the region lists them.",
        |(case, answer)| match case.ordered()? {
            Step::Remove(store) => {
                Some(answer.changes_only(ConfChangeType::RemoveNode, case.region.peer_on(store)))
            }
            Step::Transfer(to) => {
                let heir = answer.order.transfer_leader.as_ref().and_then(|transfer| transfer.peer);
                Some(heir == case.region.peer_on(to) && answer.order.change_peer.is_none())
            }
            _ => None,
        },
    ),
];

/// Returns a step, and the region after store 4 has got no peer, the step's own or an earlier one.
fn step_and_peer(choices: &mut Choices, mut region: Shape) -> Look {
    let step = choices.pick(&[
        Step::AddLearner(4, 900),
        Step::AddPeer(4, 900),
        Step::Promote(4, 900),
        Step::Transfer(4),
        Step::Remove(4),
    ]);
    let peer = choices.pick(&[
        None,
        Some((900, PeerRole::Learner)),
        Some((900, PeerRole::Voter)),
        Some((800, PeerRole::Learner)),
        Some((800, PeerRole::Voter)),
    ]);
    region.peers.extend(peer.map(|(id, role)| Peer { id, store_id: 4, role: role.into() }));
    // An operator never asks for the order of a transfer to a store without a peer.
    choices.require(peer.is_some() || step != Step::Transfer(4));
    // A learner is promoted only after the step that adds it is done.
    choices.require(step != Step::AddLearner(4, 900) || peer != Some((900, PeerRole::Voter)));
    Look { step, region }
}

fn sick_peers(choices: &mut Choices) -> Look {
    let mut case = step_and_peer(choices, eight());
    case.region.set_health(4, choices.pick(&Health::ALL));
    case.region.set_health(3, choices.pick(&[Health::Fit, Health::Pending, Health::Down]));
    case
}

fn other_groups(choices: &mut Choices) -> Look {
    let (voters, has_learner) =
        choices.pick(&[(&[1, 2, 3][..], false), (&[1], false), (&[1, 2], true)]);
    let mut region = eight().on(voters);
    if has_learner {
        region = region.with_learner(5, 700);
    }
    let (leader, pending) = choices.pick(&[(1, None), (1, Some(4)), (4, None), (4, Some(1))]);
    let mut case = step_and_peer(choices, region.led_from(leader));
    if let Some(store) = pending {
        case.region.set_health(store, Health::Pending);
    }
    choices.require(case.region.votes_on(leader));
    case
}

// graded: 3C after 3C.steps, chapter-3c.md#when-a-step-is-done, since 0.1.18
/// A step keeps the contracts of `is_done` and `wish` in every small case.
///
/// The test goes through all kinds of steps. The step's store has no peer, the step's own, or an
/// earlier one. That peer is a learner, a follower or the leader, and may be pending or down.
///
/// Hint: the failure names the sentence. Only the peer on the step's store matters.
fn every_small_step_keeps_the_contract(run: &mut World) -> Outcome {
    check_all(run, &LOOKING, &[sick_peers, other_groups])
}
