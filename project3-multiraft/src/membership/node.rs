//! The node: the core, and the state that a leader needs for changes and transfers.

use bytes::Bytes;
use proto::eraftpb::{EntryType, Message, MessageType};
use raftcore::{Config, NOBODY, Raft, RawNode, Ready, Role, Storage};
use raftkv::node::{NodeStatus, RaftNode};
use raftkv::peer_storage::PeerStorage;

use super::conf;

/// The consensus node of this project's peers.
pub type Node = MemberNode<PeerStorage>;

/// A Raft node whose members can change and whose leader can hand over. See the module.
///
/// - `led`, `pending_conf_index` and the transfer belong to one leadership, that of term `led`.
///   [`look`](Self::look) resets them when a leadership begins or ends.
#[derive(Debug)]
pub struct MemberNode<S: Storage> {
    pub(super) raw: RawNode<S>,
    /// The term that this node led at the last [`look`](Self::look), or 0 if it did not lead.
    pub(super) led: u64,
    /// An index at or after the last change in the log. Valid on a leader only.
    pub(super) pending_conf_index: u64,
    /// The node that is to take over leadership, or 0.
    pub(super) transferee: u64,
    /// Ticks since the transfer began. `0 .. election_tick`
    pub(super) transfer_elapsed: u64,
    /// True once this leader has sent a `MsgTimeoutNow` in its current term. From then on another
    /// node may campaign at any time, so no lease is safe.
    pub(super) let_go: bool,
}

impl<S: Storage> MemberNode<S> {
    /// Creates a node from the state in its storage. If the storage lists no members, the node
    /// waits for a snapshot that does, and does not campaign until then.
    ///
    /// # Errors
    /// The configuration cannot be used, or the storage failed.
    pub fn new(config: Config, store: S) -> raftcore::Result<Self> {
        let config = Config { campaign_gate: Some(conf::harmless), ..config };
        Ok(MemberNode {
            raw: RawNode::new(config, store)?,
            led: 0,
            pending_conf_index: 0,
            transferee: NOBODY,
            transfer_elapsed: 0,
            let_go: false,
        })
    }

    /// Notices whether this node `leads`. Called after every input to the core. Nothing changes
    /// while a leadership lasts.
    ///
    /// - No transfer outlives its leadership, and neither does the ban on leases that it causes.
    /// - A new leader's whole log counts as a pending change, because its tail may contain one.
    ///   That includes the first entry of its own term, which the core has already appended.
    /// - Without a transfer, `transferee` and `transfer_elapsed` are 0. A leadership begins with
    ///   `let_go` false.
    pub(super) fn look(&mut self) {
        // BEGIN SOLUTION 3A.look
        let raft = self.raw.raft();
        let leads = if raft.role() == Role::Leader { raft.term() } else { 0 };
        // This runs after every input. A reset within a leadership would cancel its transfer, and
        // keep moving `pending_conf_index` to the end of a busy log, so no change could start.
        if leads == self.led {
            return;
        }
        self.led = leads;
        // Thesis 4.1, with Ongaro's correction of 2015: the inherited entries may contain a change
        // that other nodes have applied. A second one could then give two majorities without a
        // common node. Once this term's first entry is applied, all inherited ones are, too.
        self.pending_conf_index = raft.log.last_index();
        // An old transfer would make this node refuse proposals until it times out.
        self.transferee = NOBODY;
        self.transfer_elapsed = 0;
        self.let_go = false;
        // END SOLUTION
    }

    /// Advances the logical clock by one tick.
    ///
    /// # Errors
    /// The storage failed.
    pub fn tick(&mut self) -> raftcore::Result<()> {
        if self.has_left() {
            // A removed leader sends no heartbeats, so that a remaining member campaigns. Without
            // ticks, its lease would never end.
            self.raw.suspend_lease();
            return Ok(());
        }
        self.raw.tick()?;
        self.look();
        if self.transferee != NOBODY {
            self.tick_transfer();
        }
        Ok(())
    }

    /// Handles a message from another node.
    ///
    /// # Errors
    /// The message was refused and nothing has changed, or the storage failed.
    pub fn step(&mut self, mut m: Message) -> raftcore::Result<()> {
        let (kind, from) = (MessageType::try_from(m.msg_type), m.from);
        match kind {
            Ok(MessageType::MsgTransferLeader) => return self.hear_transfer(&m),
            Ok(MessageType::MsgPropose) if self.leads() => {
                self.refuse_while_handing_over()?;
                let change = self.sift(&mut m.entries);
                let last_index = self.raw.raft().log.last_index();
                self.raw.step(m)?;
                if let Some(place) = change {
                    self.pending_conf_index = last_index + 1 + place;
                }
                return Ok(());
            }
            _ => self.raw.step(m)?,
        }
        self.look();
        if kind == Ok(MessageType::MsgAppendResponse) && from == self.transferee {
            self.maybe_let_go();
        }
        Ok(())
    }

    /// Campaigns now, if this node may.
    ///
    /// # Errors
    /// The storage failed.
    pub fn campaign(&mut self) -> raftcore::Result<()> {
        self.raw.campaign()?;
        self.look();
        Ok(())
    }

    /// Proposes a command.
    ///
    /// # Errors
    /// Nothing was appended. [`raftcore::Error::Refused`] while leadership is being handed over.
    pub fn propose(&mut self, context: Bytes, data: Bytes) -> raftcore::Result<()> {
        self.refuse_while_handing_over()?;
        self.raw.propose_entry(EntryType::EntryNormal, context, data)
    }

    /// Allows the node to obtain leases again, unless it has told another node to campaign.
    pub fn resume_lease(&mut self) {
        if !self.let_go {
            self.raw.resume_lease();
        }
    }

    /// Returns an index at or after the last change in a leader's log.
    pub fn pending_conf_index(&self) -> u64 {
        self.pending_conf_index
    }

    /// Returns the node that this leader is handing over to.
    pub fn transferee(&self) -> Option<u64> {
        (self.transferee != NOBODY).then_some(self.transferee)
    }

    /// Returns the core, read-only.
    pub fn raft(&self) -> &Raft<S> {
        self.raw.raft()
    }

    /// Returns the driver's interface to the core. Use it directly for Readys, reports and reads.
    pub fn raw(&self) -> &RawNode<S> {
        &self.raw
    }

    /// Returns the driver's interface to the core, mutably.
    pub fn mut_raw(&mut self) -> &mut RawNode<S> {
        &mut self.raw
    }

    pub(super) fn leads(&self) -> bool {
        self.led != 0
    }

    /// Returns true if this node leads a group that it was removed from. It still answers the other
    /// members, until its peer is destroyed.
    fn has_left(&self) -> bool {
        self.leads() && !self.raw.raft().progress().contains_key(&self.raw.raft().id())
    }

    /// Panics if an invariant does not hold. Tests call it after each step.
    pub fn check_invariants(&self) {
        self.raw.check_invariants();
        let raft = self.raw.raft();
        let leads = if raft.role() == Role::Leader { raft.term() } else { 0 };
        assert!(self.led == leads, "it leads term {leads}, but `led` is {}", self.led);
        assert!(
            self.leads() || self.transferee == NOBODY,
            "`transferee` is {} on a node that does not lead",
            self.transferee
        );
        if self.leads() && raft.config().lease_read {
            let transferee = raft.progress().get(&self.transferee);
            let behind = transferee.is_none_or(|p| p.match_index != raft.log.last_index());
            assert!(behind || self.let_go, "the transferee may campaign, but `let_go` is not set");
            assert!(
                !self.let_go || raft.lease_is_suspended(),
                "`let_go` is set, but the lease was not suspended in this leadership"
            );
        }
    }
}

impl RaftNode for Node {
    fn storage(&self) -> &PeerStorage {
        self.raw.store()
    }

    fn storage_mut(&mut self) -> &mut PeerStorage {
        self.raw.mut_store()
    }

    fn tick(&mut self) -> raftcore::Result<()> {
        self.tick()
    }

    fn set_now(&mut self, now: u64) {
        self.raw.set_now(now);
    }

    fn step(&mut self, message: Message) -> raftcore::Result<()> {
        self.step(message)
    }

    fn campaign(&mut self) -> raftcore::Result<()> {
        self.campaign()
    }

    fn propose(&mut self, data: Bytes) -> raftcore::Result<()> {
        self.propose(Bytes::new(), data)
    }

    fn announce_last(&mut self) {
        self.raw.announce_last();
    }

    fn read_index(&mut self, context: Bytes) -> raftcore::Result<()> {
        self.raw.read_index(context)
    }

    fn has_ready(&self) -> bool {
        self.raw.has_ready()
    }

    fn ready(&mut self) -> raftcore::Result<Ready> {
        self.raw.ready()
    }

    fn advance_append_async(&mut self, ready: Ready) {
        self.raw.advance_append_async(ready);
    }

    fn on_persist_ready(&mut self, number: u64) -> raftcore::Result<()> {
        self.raw.on_persist_ready(number)
    }

    fn advance_apply_to(&mut self, index: u64) {
        self.raw.advance_apply_to(index);
    }

    fn report_unreachable(&mut self, id: u64) {
        self.raw.report_unreachable(id);
    }

    fn report_snapshot(&mut self, id: u64, arrived: bool) {
        self.raw.report_snapshot(id, arrived);
    }

    fn status(&self) -> NodeStatus {
        // `RawNode` is not a `RaftNode` if a student's own Raft drives the store of project 2.
        let status = self.raw.status();
        let slowest = status.progress.and_then(|all| all.values().map(|p| p.match_index).min());
        NodeStatus {
            role: status.soft_state.role,
            term: status.hard_state.term,
            vote: status.hard_state.vote,
            leader_id: status.soft_state.leader_id,
            committed: status.hard_state.commit,
            last_index: status.last_index,
            slowest_match: slowest.unwrap_or(0),
        }
    }
}
