//! A tombstone tells candidates that its removal is committed, so that they keep a majority (R19).
//!
//! A member counts a removed voter until it learns that the removal is committed. But that voter may
//! be the only one that has heard of the commit:
//!
//! ```text
//!   n1      leader: commits "remove n3", tells n3, and dies
//!   n3      applies the entry, and is destroyed
//!   n2, n4  have the entry but not its commit, so they need three votes of {n1, n2, n3, n4}
//! ```
//!
//! So the store keeps the name of a committed entry beside the tombstone, at or after the removal.
//! It refuses each vote request to the destroyed peer, and names that entry as any refusal does
//! (`vote_commit.rs` in `raftcore`). A candidate with the entry commits it, applies the removal, and
//! campaigns among the remaining voters. The tombstone never grants a vote.
//!
//! A peer that applies its removal names its own last entry. A peer that is told of its removal gets
//! an entry with that message. A tombstone without an entry stays silent: it was made by an older
//! release, or because a newer peer has come, and then a majority knows of the removal.
//!
//! # Invariants
//!
//! - The record is committed with its tombstone or before it, so no crash leaves only the tombstone.
//! - A record is always true, whichever peer it came from. It stays until the next one replaces it.

use prost::Message as _;
use proto::eraftpb::{Message, MessageType};
use proto::raft_serverpb::{CommittedEntry, RaftMessage};
use raftkv::peer_storage::load;
use raftkv::{Result, keys};
use standalone::engine::{CF_DEFAULT, Engine};

use super::death::knows_members;
use super::map::overlaps;
use super::{Effect, MultiStore};
use crate::membership::MembershipNode;

impl<N: MembershipNode> MultiStore<N> {
    /// Returns an entry of the region that is committed. It is at or after each change of members
    /// that the peer or the tombstone here knows of.
    pub(super) fn committed_entry(&self, region: u64) -> Option<CommittedEntry> {
        let Some(replica) = self.replicas.get(&region).filter(|here| here.is_initialised()) else {
            return self.upkeep.removal_commits.get(&region).copied();
        };
        let applied = replica.apply.state();
        // While a snapshot is being installed, the region is already that of its last entry.
        let truncated = replica.peer.node().storage().truncated();
        let (index, term) =
            (applied.commit_index, applied.commit_term).max((truncated.index, truncated.term));
        Some(CommittedEntry { index, term, known_in_term: replica.peer.status().term })
    }

    /// Adds the entry for the region's tombstone to the next commit of the data, if there is one.
    pub(super) fn keep_removal_commit(&mut self, region: u64, entry: Option<CommittedEntry>) {
        let Some(entry) = entry else { return };
        self.data.put(CF_DEFAULT, keys::removal_commit_key(region), entry.encode_to_vec());
        self.upkeep.removal_commits.insert(region, entry);
    }

    pub(super) fn load_removal_commit(&mut self, kv: &Engine, region: u64) -> Result<()> {
        let key = keys::removal_commit_key(region);
        let entry: Option<CommittedEntry> = load(&kv.snapshot()?, &key, "a tombstone's entry")?;
        self.upkeep.removal_commits.extend(entry.map(|entry| (region, entry)));
        Ok(())
    }

    /// Answers a vote request to a peer that was destroyed here. Ignores any other message.
    pub(super) fn refuse_vote_as_tombstone(&mut self, request: &RaftMessage) {
        // The answer has the kind of the request, because PreVote is extra credit.
        let kind = match request.message.as_ref().map(Message::msg_type) {
            Some(MessageType::MsgRequestVote) => MessageType::MsgRequestVoteResponse,
            Some(MessageType::MsgRequestPreVote) => MessageType::MsgRequestPreVoteResponse,
            _ => return,
        };
        let (Some(from), Some(to)) = (request.from_peer, request.to_peer) else { return };
        let Some(entry) = self.removal_commit_for(request) else { return };
        let refusal = Message {
            msg_type: kind.into(),
            from: to.id,
            to: from.id,
            // The candidate must enter this term before it commits the entry. It could otherwise
            // tell an older leader that their logs match up to there.
            term: entry.known_in_term,
            reject: true,
            commit: entry.index,
            reject_hint: entry.term,
            ..Default::default()
        };
        self.outbox.push(Effect::Send(Box::new(RaftMessage {
            region_id: request.region_id,
            from_peer: Some(to),
            to_peer: Some(from),
            // The tombstone's own epoch would suggest that the candidate is a member in it.
            region_epoch: request.region_epoch,
            message: Some(refusal),
            ..Default::default()
        })));
    }

    /// Returns the entry of the tombstone that a vote request is for. Returns `None` for a candidate
    /// that was removed itself, because `admit` tells it so.
    fn removal_commit_for(&self, request: &RaftMessage) -> Option<CommittedEntry> {
        let (from, to) = (request.from_peer?, request.to_peer?);
        let dead = self.tombstones.get(&request.region_id)?;
        let is_listed = |id| dead.peers.iter().any(|member| member.id == id);
        let is_receiver = to.store_id == self.id() && is_listed(to.id);
        // A restored scheduler may have given the same ids to another range; see `ids`.
        let is_same_region = overlaps(dead, &request.start_key, &request.end_key);
        let is_behind = request.region_epoch?.conf_ver < dead.region_epoch?.conf_ver;
        let is_removed = is_behind && knows_members(dead) && !is_listed(from.id);
        let entry = self.upkeep.removal_commits.get(&request.region_id).copied();
        entry.filter(|_| is_receiver && is_same_region && !is_removed)
    }
}
