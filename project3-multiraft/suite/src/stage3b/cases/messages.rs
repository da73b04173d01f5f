//! Messages on every small case.
//!
//! A message's fate depends on the state of the store's peer, on its receiver, on its sender and
//! the sender's epoch, and on its kind. The cases take turns on one region, so none of them creates
//! or destroys a peer. `birth` and `removal` have those messages.

use proto::eraftpb::ConfChangeType::RemoveNode;
use proto::eraftpb::{Message, MessageType};
use proto::metapb::{Peer, Region, RegionEpoch};
use proto::raft_serverpb::{ExtraMessage, ExtraMessageType, RaftMessage};
use sim::cluster::protocol::{Cluster, Lane};
use sim::failure::Outcome;
use sim::harness::Run;

use super::{LEARNER, MEMBERS, MEMBERS_OF_LEARNER, STRANGER, SUCCESSOR, in_term, without_range};
use crate::harness::store::cases::{Call, Case, Check, Checks, SharedStore, Slot, check_all};
use crate::harness::store::script::{
    LEADER, ME, OTHER, PARENT, TERM, at_conf_ver, change, envelope, heartbeat, parent_of, raft,
    tombstone, voter,
};
use crate::harness::store::test_cluster::epoch;

holes::graded_tests!(Cluster);

/// The `conf_ver` of the store's peer or tombstone.
const CONF_VER: u64 = 3;
const PREDECESSOR: Peer = voter(9, ME.store_id);
const ELSEWHERE: Peer = voter(19, 5);

#[derive(Clone, Copy, PartialEq)]
enum State {
    Follower,
    Learner,
    Leader,
    Uninitialized,
    Absent,
    /// The peer has applied its removal, so its tombstone knows the members.
    Removed,
    /// The same, but the peer's data is still being removed.
    Removing,
    /// A message has destroyed the peer, so its tombstone does not know the members.
    Told,
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    FirstHeartbeat,
    Vote,
    /// A pre-vote for a term that is over. Any other one would need the extra credit of project 2.
    LatePreVote,
    Append,
    Response,
    Tombstone,
    /// The extra message that asks whether its sender is still a member.
    Question,
}

#[derive(Clone, Copy)]
struct Arrival {
    state: State,
    kind: Kind,
    from: Peer,
    epoch: RegionEpoch,
    to: Peer,
}

impl Kind {
    fn is_first(self) -> bool {
        matches!(self, Kind::FirstHeartbeat | Kind::Vote | Kind::LatePreVote)
    }
}

impl State {
    fn has_data(self) -> bool {
        matches!(self, State::Follower | State::Learner | State::Leader)
    }

    fn has_peer(self) -> bool {
        self.has_data() || self == State::Uninitialized
    }

    fn reach(self, store: &mut SharedStore) -> Outcome {
        let region = parent_of(MEMBERS);
        match self {
            State::Follower | State::Learner | State::Uninitialized => {
                store.send(&heartbeat(&region, LEADER, ME));
            }
            State::Leader => {
                store.elect()?;
                store.silence_followers();
            }
            State::Absent => {}
            State::Removed | State::Removing => {
                store.stall((self == State::Removing).then_some(Lane::Region));
                store.append(&region, &change(CONF_VER - 1, RemoveNode, ME));
            }
            State::Told => store.send(&tombstone(&region, ME)),
        }
        store.settle()
    }
}

impl Arrival {
    fn is_for_raft(self) -> bool {
        !matches!(self.kind, Kind::Tombstone | Kind::Question)
    }

    fn is_from_member(self) -> bool {
        MEMBERS.contains(&self.from)
    }

    /// Returns true if the store is certain that the sender was removed.
    fn is_from_removed(self) -> bool {
        let knows = self.state.has_data() || matches!(self.state, State::Removed | State::Removing);
        knows && !self.is_from_member() && self.epoch.conf_ver < CONF_VER
    }

    /// Returns true if this message can arrive, and neither creates nor destroys a peer.
    fn is_case(self) -> bool {
        let is_newer = self.epoch.conf_ver > CONF_VER;
        let is_first = self.kind.is_first();
        if self.from == LEARNER && !matches!(self.kind, Kind::Response | Kind::Question) {
            return false;
        }
        match (self.kind, self.to) {
            (Kind::LatePreVote, _) if !self.state.has_peer() => false,
            (_, SUCCESSOR) if is_first => is_newer && self.state == State::Removing,
            (_, SUCCESSOR) => is_newer && !self.state.has_peer(),
            (_, ELSEWHERE) => true,
            (Kind::Tombstone, ME) if self.state.has_peer() => self.state.has_data() && !is_newer,
            _ => !is_first || self.state != State::Absent,
        }
    }

    /// Returns true if every consensus node answers this message, or takes its term.
    fn leaves_a_trace(self) -> bool {
        match self.kind {
            Kind::Vote | Kind::LatePreVote => true,
            Kind::FirstHeartbeat | Kind::Append => self.state != State::Leader,
            Kind::Response => {
                matches!(self.state, State::Follower | State::Learner) && self.is_from_member()
            }
            Kind::Tombstone | Kind::Question => false,
        }
    }

    /// Returns the message for a peer in `term`. It is of a later term, but deposes no leader.
    fn message(self, term: u64) -> RaftMessage {
        let region = Region { region_epoch: Some(self.epoch), ..parent_of(MEMBERS) };
        let empty = envelope(&region, self.from, self.to);
        let (earlier, later) = (term.saturating_sub(1), term.max(TERM).saturating_add(1));
        let (of_leader, of_others) =
            if self.state == State::Leader { (earlier, term) } else { (later, later) };
        let (kind, term) = match self.kind {
            Kind::FirstHeartbeat => (MessageType::MsgHeartbeat, of_leader),
            Kind::Vote => (MessageType::MsgRequestVote, of_others),
            Kind::LatePreVote => (MessageType::MsgRequestPreVote, earlier),
            Kind::Append => (MessageType::MsgAppend, of_leader),
            Kind::Response => (MessageType::MsgHeartbeatResponse, of_others),
            Kind::Tombstone => return RaftMessage { is_tombstone: true, ..empty },
            Kind::Question => {
                let mut question = ExtraMessage::default();
                question.set_type(ExtraMessageType::MsgCheckStalePeer);
                return RaftMessage { extra_msg: Some(question), ..empty };
            }
        };
        let log = Message { index: 5, log_term: 5, ..Default::default() };
        without_range(in_term(raft(&region, self.from, self.to, kind, log), term))
    }
}

impl Case for Arrival {
    /// The peer's term before the message, or 0.
    type Moment = u64;

    fn regions(group: &[Self]) -> Vec<Region> {
        match group[0].state {
            State::Follower | State::Leader => vec![parent_of(MEMBERS)],
            State::Learner => vec![parent_of(MEMBERS_OF_LEARNER)],
            State::Uninitialized | State::Absent => Vec::new(),
            State::Removed | State::Removing | State::Told => {
                vec![at_conf_ver(parent_of(MEMBERS), CONF_VER - 1)]
            }
        }
    }

    fn play(group: &[Self], store: &mut SharedStore, checks: &mut Checks<Self>) -> Outcome {
        group[0].state.reach(store)?;
        for &case in group {
            // A removed peer repeats its message, because the answer may be lost.
            for _ in 0..=usize::from(case.is_from_removed()) {
                let term = store.peer(PARENT).term;
                store.forget_effects();
                store.send(&case.message(term));
                store.settle()?;
                store.judge(checks, (Slot::FIRST, case), term)?;
            }
        }
        Ok(())
    }
}

fn has_reached_raft(call: &Call<Arrival>) -> bool {
    let has_new_term = call.peer(PARENT).is_some_and(|peer| peer.term != call.moment);
    has_new_term || call.seen.sent.iter().any(|sent| sent.message.is_some())
}

fn has_same_peer(call: &Call<Arrival>) -> bool {
    call.peer(PARENT).map(|peer| peer.peer) == call.case.state.has_peer().then_some(ME.id)
}

fn has_told_sender(call: &Call<Arrival>) -> bool {
    call.seen.sent.iter().any(|sent| {
        let is_newer = sent.region_epoch.is_some_and(|epoch| epoch.conf_ver == CONF_VER);
        sent.is_tombstone && sent.to_peer == Some(call.case.from) && is_newer
    })
}

const ADMITTING: [Check<Arrival>; 11] = [
    Check::new("3B.admit", "A message for another store ... has no effect.", |call| {
        let is_quiet = call.seen.sent.is_empty() && !has_reached_raft(call);
        (call.case.to == ELSEWHERE).then(|| is_quiet && has_same_peer(call))
    }),
    Check::new("3B.admit", "A sender that may still be a member is never told so.", |call| {
        (!call.case.is_from_removed()).then(|| !call.has_told_removal())
    }),
    Check::new("3B.admit", "No message of a removed peer reaches Raft.", |call| {
        call.case.is_from_removed().then(|| !has_reached_raft(call))
    }),
    Check::new(
        "3B.admit",
        "Each one is answered with `tell_removed`, if a peer or a tombstone here is certain of the \
         removal (see `knows_members`).",
        |call| {
            let case = call.case;
            let applies = case.is_from_removed() && case.is_for_raft() && case.to == ME;
            applies.then(|| has_told_sender(call))
        },
    ),
    Check::new(
        "3B.admit",
        "Tombstone messages (`destroy_if_told`) and those with `extra_msg` (`extra`) are for the \
         store itself, from any sender.",
        |call| match call.case.kind {
            _ if call.case.to == ELSEWHERE => None,
            Kind::Question if call.case.is_from_removed() => Some(has_told_sender(call)),
            Kind::Question | Kind::Tombstone => Some(has_same_peer(call)),
            _ => None,
        },
    ),
    Check::new("3B.admit", "A peer gets the messages that are addressed to it", |call| {
        let case = call.case;
        let is_due = case.state.has_peer() && case.to == ME && !case.is_from_removed();
        (is_due && case.leaves_a_trace()).then(|| has_reached_raft(call))
    }),
    Check::new(
        "3B.admit",
        "A peer gets the messages that are addressed to it, and no others.",
        |call| {
            let applies = call.case.state.has_peer() && call.case.to != ME;
            applies.then(|| !has_reached_raft(call))
        },
    ),
    Check::new(
        "3B.admit",
        "A peer is destroyed when a message shows that a newer one has taken its place.",
        |call| call.case.state.has_peer().then(|| has_same_peer(call)),
    ),
    Check::new("3B.birth", "No other message creates a peer.", |call| {
        (!call.case.state.has_peer() && !call.case.kind.is_first()).then(|| has_same_peer(call))
    }),
    Check::new(
        "3B.birth",
        "A peer that was destroyed here never returns, and neither does an earlier one.",
        |call| {
            let is_destroyed = !call.case.state.has_peer() && call.case.state != State::Absent;
            (is_destroyed && call.case.to != SUCCESSOR).then(|| has_same_peer(call))
        },
    ),
    Check::new(
        "3B.birth",
        "The removal of an earlier peer deletes nothing that belongs to the new one.",
        |call| (call.case.to == SUCCESSOR).then(|| has_same_peer(call)),
    ),
];

/// Returns the senders with their epochs. The first four also address other peers than the store's.
///
/// No stranger has the store's own `conf_ver`. It would have applied its removal, so it does no
/// harm whether or not the store turns it away.
fn senders() -> [(Peer, RegionEpoch); 13] {
    [
        (LEADER, epoch(3, 9)),
        (LEADER, epoch(4, 9)),
        (STRANGER, epoch(2, 9)),
        (STRANGER, epoch(4, 9)),
        (LEADER, epoch(2, 9)),
        (LEADER, epoch(2, 8)),
        (LEARNER, epoch(2, 9)),
        // A member that has no data yet.
        (LEARNER, epoch(0, 0)),
        (STRANGER, epoch(2, 8)),
        (STRANGER, epoch(4, 10)),
        // The peers before and after a member, on that member's store.
        (voter(10, OTHER.store_id), epoch(2, 9)),
        (voter(18, OTHER.store_id), epoch(5, 9)),
        // A peer that came and went after the members, so that its id is larger than theirs.
        (voter(18, 8), epoch(1, 9)),
    ]
}

// graded: 3B after 3B.destroy, chapter-3b.md#late-messages, since 0.1.18
/// A store keeps the contract of `admit` in every small case.
///
/// Its peer has each role, has no data, or is a tombstone. Each kind of message comes from members
/// and from strangers, with older and newer epochs, and names this peer or another one.
///
/// Hint: the failure names the sentence. Which of your checks decides about its message first?
fn every_small_message_keeps_the_contract(run: &mut Run<'_, Cluster>) -> Outcome {
    use Kind::{Append, FirstHeartbeat, LatePreVote, Question, Response, Tombstone, Vote};
    use State::{Absent, Follower, Leader, Learner, Removed, Removing, Told, Uninitialized};
    let mut groups = Vec::new();
    for state in [Follower, Learner, Leader, Uninitialized, Absent, Removed, Removing, Told] {
        let mut group = Vec::new();
        for to in [ME, PREDECESSOR, SUCCESSOR, ELSEWHERE] {
            let count = if to == ME { usize::MAX } else { 4 };
            for (from, epoch) in senders().into_iter().take(count) {
                let kinds =
                    [FirstHeartbeat, Vote, LatePreVote, Append, Response, Tombstone, Question];
                group.extend(kinds.map(|kind| Arrival { state, kind, from, epoch, to }));
            }
        }
        group.retain(|case| case.is_case());
        groups.push(group);
    }
    check_all(run, &ADMITTING, &groups)
}
