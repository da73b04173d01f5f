//! The removal of a peer on every small case. It depends on the peer's state and on the cause.

use proto::eraftpb::ConfChangeType::{AddLearnerNode, RemoveNode};
use proto::eraftpb::{Message, MessageType};
use proto::metapb::Region;
use sim::cluster::protocol::{Cluster, Lane};
use sim::failure::Outcome;
use sim::harness::Run;

use super::{
    MEMBERS, MEMBERS_OF_LEARNER, STRANGER, SUCCESSOR, changed, in_term, next_change, without_range,
};
use crate::harness::store::cases::{
    Call, Case, Check, Checks, FinishedJob, SharedStore, Slot, check_all, slots,
};
use crate::harness::store::script::{
    LEADER, ME, OTHER, PARENT, TERM, at_conf_ver, header, heartbeat, raft, tombstone, vote_request,
};
use crate::harness::store::test_cluster::{CommandOutcome, change_command, put_command};

holes::graded_tests!(Cluster);

#[derive(Clone, Copy, PartialEq)]
pub(super) enum State {
    /// A follower that has applied no entry yet.
    New,
    Follower,
    Learner,
    /// A leader with a write that waits.
    Leader,
    Uninitialized,
    /// The peer installs a snapshot.
    Installing {
        had_data: bool,
    },
    /// The peer has applied a change of members, which is not durable yet.
    Changing,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Cause {
    Entry,
    /// The next entry of the same round adds a new peer on this store.
    EntryAndReturn,
    TombstoneMessage,
    HeartbeatForSuccessor,
    VoteForSuccessor,
    /// The store lets this message pass only to a peer without data.
    AppendForSuccessor,
}

impl Cause {
    fn is_entry(self) -> bool {
        matches!(self, Cause::Entry | Cause::EntryAndReturn)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Removal {
    pub(super) state: State,
    pub(super) cause: Cause,
}

impl Removal {
    /// Returns the removals of peers in these states, for each cause that can reach them.
    pub(super) fn all(states: &[State], causes: &[Cause]) -> Vec<Removal> {
        let mut cases = Vec::new();
        for &state in states {
            let applies_entries = !matches!(state, State::Uninitialized | State::Installing { .. });
            let causes = causes.iter().filter(|&&cause| applies_entries || !cause.is_entry());
            cases.extend(causes.map(|&cause| Removal { state, cause }));
        }
        cases
    }

    pub(super) fn region(self, slot: Slot) -> Region {
        let members = if self.state == State::Learner { MEMBERS_OF_LEARNER } else { MEMBERS };
        slot.region(PARENT, ["a", "z"], members)
    }

    /// Returns the region at an epoch that the store's peer never reaches.
    pub(super) fn later(self, slot: Slot) -> Region {
        at_conf_ver(self.region(slot), 7)
    }

    pub(super) fn first_region(self, slot: Slot) -> Option<Region> {
        let is_empty =
            matches!(self.state, State::Uninitialized | State::Installing { had_data: false });
        (!is_empty).then(|| self.region(slot))
    }

    /// Lets a peer that does not lead vote for [`LEADER`], and apply its entry.
    pub(super) fn prepare(self, slot: Slot, store: &mut SharedStore) {
        let region = self.region(slot);
        if self.state != State::Leader {
            store.send(&vote_request(&region, LEADER, ME));
        }
        if matches!(self.state, State::Follower | State::Learner) {
            store.append(&region, &put_command(header(&region), &slot.key("k"), b"1"));
        }
    }

    /// Begins the work that the removal must wait for. Returns true if there is any.
    fn begin_slow_work(self, slot: Slot, store: &mut SharedStore) -> Outcome<bool> {
        let region = self.region(slot);
        match self.state {
            State::Installing { .. } => {
                store.stall(Some(Lane::Region));
                store.send_snapshot(&region);
            }
            State::Changing => {
                store.stall(Some(Lane::Apply));
                store.append(&region, &next_change(&region).0);
            }
            _ => return Ok(false),
        }
        store.settle().map(|()| true)
    }

    pub(super) fn send_cause(self, slot: Slot, store: &mut SharedStore) {
        let (mut region, later) = (self.region(slot), self.later(slot));
        if self.state == State::Changing {
            region = next_change(&region).1;
        }
        let removal = change_command(header(&region), RemoveNode, ME);
        match self.cause {
            Cause::Entry => store.commit(&region, &removal),
            Cause::EntryAndReturn => {
                let next = header(&changed(&region, RemoveNode, ME));
                store.append_all(
                    &region,
                    &[removal, change_command(next, AddLearnerNode, SUCCESSOR)],
                );
            }
            Cause::AppendForSuccessor => {
                let log = Message { index: 5, log_term: 5, ..Default::default() };
                store.send(&without_range(raft(
                    &later,
                    LEADER,
                    SUCCESSOR,
                    MessageType::MsgAppend,
                    log,
                )));
            }
            Cause::TombstoneMessage => store.send(&tombstone(&later, ME)),
            Cause::HeartbeatForSuccessor => store.send(&heartbeat(&later, LEADER, SUCCESSOR)),
            Cause::VoteForSuccessor => store.send(&vote_request(&later, LEADER, SUCCESSOR)),
        }
        if self.state == State::Leader && self.cause == Cause::Entry {
            store.request(&put_command(header(&region), &slot.key("p"), b"1"));
        }
    }

    /// Returns true if the jobs have made the tombstone durable, then the log's removal, and have
    /// then removed the data.
    fn is_in_order(self, jobs: &[FinishedJob]) -> bool {
        // A peer without data has no entries, and its term and vote may stay behind.
        if self.state == State::Uninitialized {
            return jobs.iter().any(|job| job.lane == Lane::Apply && job.has_synced);
        }
        (0..jobs.len()).any(|at| {
            let mut commits = jobs[..at].iter().filter(|job| job.lane == Lane::Apply);
            // The commit of the entry has a tombstone already.
            let has_tombstone = match self.cause {
                Cause::Entry => commits.any(|job| job.has_synced),
                _ => commits.next_back().is_some_and(|job| job.has_synced),
            };
            let clears_log = jobs[at].lane == Lane::LogWrite && jobs[at].has_synced;
            let removes_data = jobs[at..].iter().any(|job| job.lane == Lane::Region);
            has_tombstone && clears_log && removes_data
        })
    }
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Moment {
    Removed {
        is_in_order: bool,
    },
    /// A peer that was removed long ago has asked the destroyed peer for its vote.
    Asked,
    /// A heartbeat for the next peer has arrived.
    Replaced,
    /// The next peer was removed, too, and has then been asked for its vote.
    RemovedAgain,
}

impl Case for Removal {
    type Moment = Moment;

    fn regions(group: &[Self]) -> Vec<Region> {
        slots(group).filter_map(|(slot, case)| case.first_region(slot)).collect()
    }

    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome {
        if group[0].state == State::Leader {
            store.elect()?;
        }
        for (slot, case) in slots(group) {
            case.prepare(slot, store);
        }
        store.settle()?;
        // The removals take turns, because a sync for one of them would cover the others.
        for (slot, case) in slots(group) {
            let is_busy = case.begin_slow_work(slot, store)?;
            store.forget_effects();
            if case.state == State::Leader {
                store.request(&put_command(header(&case.region(slot)), &slot.key("k"), b"1"));
            }
            case.send_cause(slot, store);
            store.settle()?;
            if is_busy {
                store.stall(None);
                store.settle()?;
            }
            let is_in_order = case.is_in_order(store.jobs());
            store.judge(checks, (slot, case), Moment::Removed { is_in_order })?;
        }
        ask_as_stranger(group, store, checks)?;
        store.power_cut()?;
        ask_as_stranger(group, store, checks)?;
        store.forget_effects();
        for (slot, case) in slots(group) {
            store.send(&heartbeat(&case.later(slot), LEADER, SUCCESSOR));
        }
        store.settle()?;
        store.judge_all(checks, group, Moment::Replaced)?;
        remove_successors(group, store, checks)
    }
}

/// Removes the next peers, whose regions have a tombstone already.
fn remove_successors(
    group: &[Removal],
    store: &mut SharedStore,
    checks: &mut Checks<Removal>,
) -> Outcome {
    for (slot, case) in slots(group) {
        store.send(&tombstone(&changed(&case.later(slot), RemoveNode, SUCCESSOR), SUCCESSOR));
    }
    store.settle()?;
    store.forget_effects();
    for (slot, case) in slots(group) {
        store.send(&vote_request(&case.later(slot), OTHER, SUCCESSOR));
    }
    store.settle()?;
    store.judge_all(checks, group, Moment::RemovedAgain)
}

fn ask_as_stranger(
    group: &[Removal],
    store: &mut SharedStore,
    checks: &mut Checks<Removal>,
) -> Outcome {
    store.forget_effects();
    for (slot, case) in slots(group) {
        store.send(&vote_request(&at_conf_ver(case.region(slot), 1), STRANGER, ME));
    }
    store.settle()?;
    store.judge_all(checks, group, Moment::Asked)
}

/// Returns whether the peer is gone after its removal, if `applies` is true.
fn is_gone_if(call: &Call<Removal>, applies: bool) -> Option<bool> {
    let is_gone = call.peer(PARENT).is_none_or(|peer| peer.peer != ME.id);
    (applies && matches!(call.moment, Moment::Removed { .. })).then_some(is_gone)
}

const DESTROYING: [Check<Removal>; 9] = [
    Check::new(
        "3B.destroy",
        "Two kinds of peer must live a little longer, and are destroyed afterwards.",
        |call| {
            is_gone_if(call, matches!(call.case.state, State::Installing { .. } | State::Changing))
        },
    ),
    Check::new(
        "3B.conf_change",
        "A peer that is no longer a member does not stay on this store.",
        |call| is_gone_if(call, call.case.cause == Cause::Entry),
    ),
    Check::new("3B.destroy", "Destroys the region's peer, if there is one.", |call| {
        is_gone_if(call, call.case.cause == Cause::TombstoneMessage)
    }),
    Check::new(
        "3B.admit",
        "A peer is destroyed when a message shows that a newer one has taken its place.",
        |call| is_gone_if(call, true),
    ),
    Check::new("3B.destroy", "Each request that waits for the peer gets an answer", |call| {
        let waits = |answer: &_| matches!(answer, CommandOutcome::Other(text) if text == "missing");
        (!call.seen.answers.is_empty()).then(|| !call.seen.answers.iter().any(waits))
    }),
    Check::new(
        "3B.destroy",
        "After a crash at any point, this peer id never votes again. ... Its log and its data are \
         removed durably. A crash in between leaves a state that the next start completes",
        |call| {
            let Moment::Removed { is_in_order } = call.moment else { return None };
            Some(is_in_order)
        },
    ),
    Check::new("3B.destroy", "this peer id never votes again", |call| {
        let destroyed = match call.moment {
            Moment::Asked => ME,
            Moment::RemovedAgain => SUCCESSOR,
            _ => return None,
        };
        Some(call.peer(PARENT).is_none_or(|peer| peer.peer != destroyed.id))
    }),
    Check::new("3B.destroy", "Its tombstone is the region that `remembered` returns.", |call| {
        // Only a tombstone that knows the members answers. A postponed removal forgets its message.
        let knows_members = match (call.case.cause, call.case.state) {
            (Cause::Entry, _) => true,
            (_, State::Installing { .. } | State::Changing) => return None,
            (Cause::TombstoneMessage, _) => false,
            _ => return None,
        };
        (call.moment == Moment::Asked).then(|| call.has_told_removal() == knows_members)
    }),
    Check::new("3B.destroy", "Its log and its data are removed durably.", |call| {
        let is_new = call.peer(PARENT).is_some_and(|peer| peer.peer == SUCCESSOR.id);
        let has_no_vote = call.peer(PARENT).is_some_and(|peer| peer.vote == 0);
        // A vote request for the new peer may have got its vote, and the vote of a peer without
        // data may stay behind.
        let may_have_voted =
            call.case.cause == Cause::VoteForSuccessor || call.case.state == State::Uninitialized;
        (call.moment == Moment::Replaced).then_some(is_new && (has_no_vote || may_have_voted))
    }),
];

/// A removal during which the next peer is asked for its vote.
#[derive(Clone, Copy)]
struct Overtaken {
    removal: Removal,
    /// The rounds of jobs between the cause and the request.
    rounds: usize,
}

impl Case for Overtaken {
    /// True if the next peer has voted before the restart.
    type Moment = bool;

    fn regions(group: &[Self]) -> Vec<Region> {
        slots(group).filter_map(|(slot, case)| case.removal.first_region(slot)).collect()
    }

    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome {
        let removals = || slots(group).map(|(slot, case)| (slot, case.removal));
        let ask = |store: &mut SharedStore, candidate| {
            store.forget_effects();
            for (slot, removal) in removals() {
                let request = vote_request(&removal.later(slot), candidate, SUCCESSOR);
                store.send(&in_term(request, TERM + 1));
            }
            store.settle()
        };
        removals().for_each(|(slot, removal)| removal.prepare(slot, store));
        store.settle()?;
        removals().for_each(|(slot, removal)| removal.send_cause(slot, store));
        store.work_for(group[0].rounds)?;
        ask(store, LEADER)?;
        let has_voted = |(slot, _): (Slot, _)| store.peer(slot.id(PARENT)).vote == LEADER.id;
        let voted: Vec<bool> = removals().map(has_voted).collect();
        store.power_cut()?;
        ask(store, OTHER)?;
        slots(group).zip(voted).try_for_each(|(case, voted)| store.judge(checks, case, voted))
    }
}

const OVERTAKING: [Check<Overtaken>; 1] =
    [Check::new("3B.destroy", "No new peer loses anything to the removal.", |call| {
        call.moment.then(|| !call.has_voted())
    })];

/// A removal during which the power fails before the tombstone is written.
#[derive(Clone, Copy)]
struct Interrupted(Removal);

impl Case for Interrupted {
    type Moment = ();

    fn regions(group: &[Self]) -> Vec<Region> {
        slots(group).filter_map(|(slot, case)| case.0.first_region(slot)).collect()
    }

    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome {
        slots(group).for_each(|(slot, case)| case.0.prepare(slot, store));
        store.settle()?;
        store.stall(Some(Lane::Apply));
        slots(group).for_each(|(slot, case)| case.0.send_cause(slot, store));
        store.settle()?;
        store.power_cut()?;
        store.stall(None);
        store.forget_effects();
        for (slot, case) in slots(group) {
            store.send(&vote_request(&case.0.region(slot), OTHER, ME));
        }
        store.settle()?;
        store.judge_all(checks, group, ())
    }
}

const INTERRUPTING: [Check<Interrupted>; 1] = [Check::new(
    "3B.destroy",
    "After a crash at any point, this peer id never votes again.",
    |call| Some(!call.has_voted()),
)];

// graded: 3B after 3B.restart, chapter-3b.md#removal, since 0.1.20
/// A store keeps the contract of `destroy` in every small case.
///
/// A peer in each state applies its removal, is told of it, or is replaced. A synced commit, a
/// synced write of the log and a job of the region worker must follow, in this order. Then the
/// tombstone gets a message, also after a restart, and so does the next peer, which is then removed
/// as well. That peer may also be asked for its vote at each point of the removal. And the power may
/// fail before the tombstone of a peer without data is written.
///
/// Hint: the failure names the sentence. Does your code skip a step for this kind of peer?
fn every_small_removal_keeps_the_contract(run: &mut Run<'_, Cluster>) -> Outcome {
    use Cause::{Entry, HeartbeatForSuccessor, TombstoneMessage, VoteForSuccessor};
    use State::{Changing, Follower, Installing, Leader, Learner, New, Uninitialized};
    let causes = [Entry, TombstoneMessage, HeartbeatForSuccessor, VoteForSuccessor];
    let mut idle = Removal::all(&[New, Follower, Learner, Uninitialized], &causes);
    idle.push(Removal { state: Uninitialized, cause: Cause::AppendForSuccessor });
    let states = [Installing { had_data: false }, Installing { had_data: true }, Changing];
    let busy = Removal::all(&states, &causes[..3]);
    check_all(run, &DESTROYING, &[[idle, busy].concat(), Removal::all(&[Leader], &causes)])?;
    let interrupted = Removal::all(&[Uninitialized], &causes).into_iter().map(Interrupted);
    check_all(run, &INTERRUPTING, &[interrupted.collect()])?;
    let removals = Removal::all(&[Follower, Uninitialized], &causes);
    let group = |rounds| removals.iter().map(|&removal| Overtaken { removal, rounds }).collect();
    check_all(run, &OVERTAKING, &[0, 1, 2, 8].map(group))
}
