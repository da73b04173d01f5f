//! A scheduler with several members: the second use of the course's Raft.
//!
//! The state machine is the map of [`saved`](super::saved) keys. Only the leader has a [`Cluster`].
//! Where a single scheduler saves the writes of a call, the leader proposes them. A new leader opens
//! its cluster from the map, as a single scheduler does after a restart.
//!
//! ```text
//!   call ─► Cluster ─► writes ─► Raft's log ─► the map of every member ─► the next leader's Cluster
//!              └─► answer ─► waits until the writes are applied and a majority has answered
//! ```
//!
//! [`Member`] is a plain struct. Calls, envelopes and ticks go in, and a [`Round`] comes out.
//!
//! # Why no timestamp goes back
//!
//! An answer waits for two things.
//!
//! 1. *Its writes are committed.* Ids and timestamps are below a saved bound. Every later leader
//!    has that bound, and continues above it.
//! 2. *A majority has confirmed this leader after the call.* A paused leader may still have numbers
//!    below its bound, but its successor has already handed out larger ones. So each answer is a
//!    read in the sense of thesis 6.4. Calls share their rounds of heartbeats.
//!
//! PD uses a lease for the second rule. That saves a round trip, but depends on clocks.
//!
//! # Slow disks
//!
//! A member keeps working while its disk writes, so heartbeats never wait for a sync. If one write
//! lasts for [`STUCK_TICKS`], the member falls silent until it ends, and the others take over.
//!
//! # Taking part
//!
//! A member helps a majority only if it stores entries. So the leader counts it as active only
//! while its log is complete or growing. A member that finds itself on an older copy of its disk
//! does not answer that leader. Otherwise a leader that cannot commit would keep leading.
//!
//! # After a restart
//!
//! A restarted scheduler waits for the stores' reports, because its data may be an older copy. A new
//! leader of a running group need not wait. A leader is *current* once it has committed a bound on
//! timestamps, and its followers learn that from its envelopes. No disk records it, so a group that
//! was restored from a backup waits.
//!
//! | file | contents |
//! |---|---|
//! | `round` | handles Readys, and releases answers |
//! | `roster` | founds the group, and adds and removes members |
//! | `retention` | chooses among the members' settings |
//! | `state` | the map, and its form on disk |

mod retention;
mod roster;
mod round;
mod state;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::mem::take;

use bytes::Bytes;
use proto::eraftpb::MessageType;
use proto::pdpb::RegionHeartbeatResponse;
use proto::schedulerpb::envelope::Content;
use proto::schedulerpb::{Envelope, Hello, Retention};
use raftcore::MemStorage;
use raftkv::Result;
use raftkv::log_store::{LogBatch, LogStore};

use super::{Cluster, Config, saved};
use crate::membership::MemberNode;
use round::Unsaved;
pub(super) use state::{Pairs, has_member};
use state::{State, encode};

/// The number by which a [`Round`] names a waiting answer.
pub(super) type Ticket = u64;

/// The duration of one write after which the disk counts as stuck: 5 s, as on a store.
const STUCK_TICKS: u64 = 100;

/// The writes that an answer relies on.
#[derive(Debug, Clone, Copy)]
pub(super) enum Needs {
    AllWrites,
    TimestampBound,
    NoWrites,
}

/// The settings of a member.
#[derive(Debug, Clone)]
pub(super) struct Setup {
    /// The address at which the others reach this member.
    pub(super) address: String,
    /// The sorted addresses of the group that a new member founds or joins, with its own.
    pub(super) members: Vec<String>,
    /// The data of the single scheduler that had this disk, if there was one.
    pub(super) data: Pairs,
    /// True if a new cluster is to hold only raw keys.
    pub(super) raw_only: bool,
    /// Raft's settings. A new member takes this `id`, so it must be random.
    pub(super) raft: raftcore::Config,
    /// The settings of the cluster. A new cluster takes the `seed` as its id.
    pub(super) schedule: Config,
    /// The number of entries between two snapshots.
    pub(super) snapshot_entries: u64,
}

/// The effects of all inputs since the last round.
///
/// Unless `log` is empty, commit it and then call [`Member::on_saved`]. Until then, later rounds have
/// an empty one. The other effects do not wait for it.
#[derive(Debug, Default)]
pub(super) struct Round {
    pub(super) log: LogBatch,
    /// Envelopes with the addresses of their receivers. They may be lost.
    pub(super) envelopes: Vec<(String, Envelope)>,
    /// The answers that may leave now.
    pub(super) released: Vec<Ticket>,
    /// The answers that must never leave, because this member may no longer lead.
    pub(super) refused: Vec<Ticket>,
    /// Orders for stores.
    pub(super) orders: Vec<RegionHeartbeatResponse>,
}

/// The state of one leadership.
#[derive(Debug)]
struct Leading {
    term: u64,
    /// The tick at which it began.
    since_tick: u64,
    /// The map, with all writes that this leader has proposed.
    cluster: Cluster,
    /// The index of the last entry that answers must wait for.
    awaited_index: u64,
    /// The index of the last entry with a bound on timestamps, or 0.
    tso_bound_index: u64,
    /// The orders that have no ticket yet.
    orders_without_ticket: Vec<RegionHeartbeatResponse>,
    /// Ordered by ticket. Raft's limit on waiting reads and [`STUCK_TICKS`] bound this queue.
    waiting: Vec<Waiting>,
    /// The tick of each member's last answer to a heartbeat.
    last_answer_tick: BTreeMap<u64, u64>,
    /// Each member's match index, and the last tick at which its log was complete or has grown.
    match_index_and_tick: BTreeMap<u64, (u64, u64)>,
    /// The members' settings that this leader has proposed.
    proposed_retentions: BTreeMap<u64, Retention>,
    /// The group's setting when `cluster` was opened.
    max_replicas: u64,
}

/// An answer and orders that wait for a majority.
#[derive(Debug)]
struct Waiting {
    ticket: Ticket,
    /// The index that must be applied first.
    index: u64,
    orders: Vec<RegionHeartbeatResponse>,
}

/// One member of a scheduler. See the module.
///
/// - `leading` is `None` unless the node leads in its term.
/// - An id belongs to one disk. A member that has lost its disk comes back with a new id.
#[derive(Debug)]
pub(super) struct Member {
    setup: Setup,
    node: MemberNode<MemStorage>,
    state: State,
    leading: Option<Leading>,
    /// True if the bound on timestamps is known not to come from an older copy.
    is_tso_bound_current: bool,
    is_removed: bool,
    /// The term and the commit index of the last heartbeat that was beyond this member's log.
    heartbeat_beyond_log: (u64, u64),
    /// The tick from which an older copy of this member's disk is reported again.
    next_warning_tick: u64,
    /// The last ticket that was issued, and the last one that a majority has confirmed.
    last_issued: Ticket,
    last_confirmed: Ticket,
    ticks: u64,
    /// The senders of recent Raft messages, with their addresses and the tick of the last message.
    recent_senders: BTreeMap<u64, (String, u64)>,
    /// The other new members that know this one, by address.
    founders: BTreeMap<String, Hello>,
    /// The ids of other new members, by address.
    greeted_ids: BTreeMap<String, u64>,
    round: Round,
    /// This member's own settings.
    pub(super) retention: Retention,
    /// The work that waits for the next write.
    unsaved: Unsaved,
    /// The work that waits for the write in progress, and the tick at which that began.
    saving: Option<(Unsaved, u64)>,
    /// The ticks per step of the election timer: at least 1, and more on a slow disk.
    ticks_per_election_tick: u64,
    /// The terms in which this member has campaigned since it last knew a leader.
    campaign_terms: Vec<u64>,
}

impl Member {
    /// Opens the member whose log this is, or creates one that belongs to no group yet.
    ///
    /// # Errors
    /// The log cannot be read, or is damaged.
    pub(super) fn open(mut setup: Setup, log: &dyn LogStore) -> Result<Member> {
        let (state, storage) = State::load(log, setup.raft.id)?;
        (setup.raft.id, setup.raft.applied) = (state.member_id, state.snapshot_index);
        Ok(Member {
            node: MemberNode::new(setup.raft.clone(), storage)?,
            retention: Retention {
                max_replicas: setup.schedule.max_replicas as u64,
                ..Default::default()
            },
            unsaved: Unsaved::default(),
            saving: None,
            ticks_per_election_tick: 1,
            campaign_terms: Vec::new(),
            setup,
            state,
            leading: None,
            is_tso_bound_current: false,
            is_removed: false,
            heartbeat_beyond_log: (0, 0),
            next_warning_tick: 0,
            last_issued: 0,
            last_confirmed: 0,
            ticks: 0,
            recent_senders: BTreeMap::new(),
            founders: BTreeMap::new(),
            greeted_ids: BTreeMap::new(),
            round: Round::default(),
        })
    }

    /// Calls the cluster and proposes its writes. Returns `None` if this member does not serve.
    ///
    /// The result is only this member's belief. Before it leaves, get a [`Member::ticket`].
    pub(super) fn call<T>(&mut self, call: impl FnOnce(&mut Cluster) -> T) -> Option<T> {
        let leading = self.leading.as_mut()?;
        let answer = call(&mut leading.cluster);
        let outbox = leading.cluster.take_outbox();
        if !outbox.writes.is_empty() {
            let writes = outbox.writes.iter().map(|write| (&write.key, write.value.as_ref()));
            if self.node.propose(Bytes::new(), encode(writes)).is_err() {
                // The cluster is now ahead of the log.
                self.stop_leading();
                return None;
            }
            let index = self.node.raft().log.last_index();
            if outbox.must_sync {
                leading.awaited_index = index;
            }
            if outbox.writes.iter().any(|write| write.key == saved::TSO_BOUND) {
                leading.tso_bound_index = index;
            }
        }
        for order in outbox.orders {
            let header = leading.cluster.header(None);
            leading.orders_without_ticket.push(RegionHeartbeatResponse { header, ..order });
        }
        Some(answer)
    }

    /// Returns a ticket for the answers of all calls so far, or `None` if they must not leave. A
    /// later round releases or refuses it.
    pub(super) fn ticket(&mut self, needs: Needs) -> Option<Ticket> {
        let leading = self.leading.as_mut()?;
        let (index, orders) = match needs {
            Needs::AllWrites => (leading.awaited_index, take(&mut leading.orders_without_ticket)),
            Needs::TimestampBound => (leading.tso_bound_index, Vec::new()),
            Needs::NoWrites => (0, Vec::new()),
        };
        self.last_issued += 1;
        self.node.mut_raw().read_index(saved::number(self.last_issued).into()).ok()?;
        leading.waiting.push(Waiting { ticket: self.last_issued, index, orders });
        Some(self.last_issued)
    }

    /// Advances the logical clock by one tick.
    ///
    /// # Errors
    /// The member is broken.
    pub(super) fn tick(&mut self) -> Result<()> {
        let was_stuck = self.is_stuck();
        self.ticks += 1;
        if self.is_stuck() {
            if !was_stuck {
                tracing::error!(
                    "a commit does not finish, so this member takes no part: check its disk"
                );
            }
            self.stop_leading();
            return Ok(());
        }
        // A campaign may fail because the voters' disks are slower, or their logs are longer. So
        // the loser waits longer each time, which also gives the others their turn.
        let raft = self.node.raft();
        if raft.leader_id() != 0 {
            self.campaign_terms.clear();
        } else if raft.role() == raftcore::Role::Candidate
            && self.campaign_terms.last() != Some(&raft.term())
            && (self.campaign_terms.len() as u64) < STUCK_TICKS / self.setup.raft.election_tick
        {
            self.campaign_terms.push(raft.term());
        }
        let pace =
            self.ticks_per_election_tick + self.campaign_terms.len().saturating_sub(1) as u64;
        if self.is_leader() || (self.saving.is_none() && self.ticks.is_multiple_of(pace)) {
            self.node.tick()?;
        }
        self.notice_deposal();
        self.tick_retention();
        self.tick_roster()
    }

    /// Checks that these envelopes are meant for this member, or name no receiver.
    ///
    /// # Errors
    /// A text with both members.
    pub(super) fn check_receivers(&self, envelopes: &[Envelope]) -> Result<(), String> {
        let (own, address) = (self.state.member_id, &self.setup.address);
        match envelopes.iter().find(|envelope| envelope.to != 0 && envelope.to != own) {
            Some(Envelope { to, .. }) => {
                Err(format!("the call is for member {to}, but this is member {own} at {address}"))
            }
            None => Ok(()),
        }
    }

    /// Checks that a caller has not dialled the address of another voter. Any other address may be a
    /// further name of this member.
    ///
    /// # Errors
    /// A text with both addresses.
    pub(super) fn check_dialled(&self, dialled: &str) -> Result<(), String> {
        let own = &self.setup.address;
        if dialled != own && self.voters().any(|(_, address)| address == dialled) {
            return Err(format!(
                "the call is for the member at {dialled}, but this one is at {own}"
            ));
        }
        Ok(())
    }

    /// Handles an envelope from another member.
    ///
    /// # Errors
    /// The member is broken.
    pub(super) fn receive(&mut self, envelope: Envelope) -> Result<()> {
        let Envelope { from, address, to, is_current, content, retention } = envelope;
        let is_for_me = to == self.state.member_id;
        match content {
            _ if self.is_stuck() => {}
            Some(Content::Removed(_)) => self.is_removed |= is_for_me,
            _ if self.state.was_removed(from) => self.send(address, from, Content::Removed(true)),
            Some(Content::Hello(hello)) => self.hear_hello(from, address, is_for_me, hello),
            // Any other receiver had this address before.
            Some(Content::Raft(message)) if is_for_me => {
                if self.notice_older_copy(&message) {
                    return Ok(());
                }
                if let Some(leading) = &mut self.leading
                    && message.msg_type() == MessageType::MsgHeartbeatResponse
                {
                    leading.last_answer_tick.insert(from, self.ticks);
                }
                match self.node.step(message) {
                    Err(error) if !error.is_definite() => return Err(error.into()),
                    Err(error) => tracing::debug!(address, %error, "a message was refused"),
                    Ok(()) => {}
                }
                self.recent_senders.insert(from, (address, self.ticks));
                self.is_tso_bound_current |= is_current && from == self.node.raft().leader_id();
                self.notice_deposal();
                if let Some(retention) = retention {
                    self.record_retention(from, retention);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns true if this member leads and accepts calls.
    pub(super) fn serves(&self) -> bool {
        self.leading.is_some()
    }

    /// Returns true if this member believes that it leads. It may not serve yet.
    pub(super) fn is_leader(&self) -> bool {
        self.node.raft().leader_id() == self.state.member_id
    }

    /// Returns the id and the address of the leader, if one is known.
    pub(super) fn leader(&self) -> Option<(u64, &str)> {
        let id = self.node.raft().leader_id();
        self.voters().find(|&(voter, _)| voter == id && !self.is_stuck())
    }

    /// Returns the ids and the addresses of the members that have a vote.
    pub(super) fn voters(&self) -> impl Iterator<Item = (u64, &str)> {
        self.state.members().filter(|(id, _)| self.node.raft().conf_state().voters.contains(id))
    }

    /// Returns the address under which the group knows this member, if it does.
    pub(super) fn known_address(&self) -> Option<&str> {
        self.state.address(self.state.member_id)
    }

    /// Returns the value of a saved key, as of the last applied entry.
    pub(super) fn saved(&self, key: &[u8]) -> Option<&Bytes> {
        self.state.get(key)
    }

    /// Returns true if this member has learned that it was removed. It must then stop.
    pub(super) fn is_removed(&self) -> bool {
        self.is_removed || self.state.was_removed(self.state.member_id)
    }

    fn is_stuck(&self) -> bool {
        self.saving.as_ref().is_some_and(|(_, since)| self.ticks >= since + STUCK_TICKS)
    }

    fn send(&mut self, receiver: String, to: u64, content: Content) {
        let envelope = Envelope {
            from: self.state.member_id,
            address: self.setup.address.clone(),
            to,
            is_current: self.is_tso_bound_current,
            content: Some(content),
            retention: Some(self.retention),
        };
        self.round.envelopes.push((receiver, envelope));
    }
}
