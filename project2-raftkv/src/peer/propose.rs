//! Writes: appends a client's write to the leader's log, or refuses it with a reason.

use proto::metapb::Region;
use proto::raft_cmdpb::RaftRequestHeader;

use super::{Micros, Peer, Proposal, Turned, Write, WriteCallback};
use crate::error::Refusal;
use crate::node::RaftNode;
use crate::{cmd, region};

/// The maximum number of writes that wait for their result on one peer. The server holds further
/// ones back.
const MAX_PROPOSALS: usize = 16 << 10;

impl<N: RaftNode> Peer<N> {
    /// Proposes a write, or returns it to the caller with a refusal.
    ///
    /// - An accepted write is one new entry in this leader's log. It changes no key outside the
    ///   region: a range that extends beyond the region is shortened. A range may lie in the tail.
    /// - Its client waits, with its deadline, for the result of this very entry. Another leader may
    ///   still replace the entry. Thousands may wait, so a call cannot look at all of them.
    /// - A refused write has appended nothing, so every refusal is definite.
    ///
    /// # Errors
    /// The refusals of [`Peer::check`], [`cmd::fit`] and [`cmd::encode`]. [`Refusal::Later`] if
    /// `MAX_PROPOSALS` writes wait, or if the node refuses the proposal.
    pub fn propose(&mut self, write: Write) -> Result<(), Box<Turned<Write>>> {
        // BEGIN SOLUTION 2B.propose
        let mut write = write;
        let header = write.request.header.unwrap_or_default();
        // Refuse before the proposal: an entry cannot be taken back, and its keys are not checked
        // again when it is applied. `fit` comes before `encode`, because it shortens ranges that
        // would otherwise delete keys of the next region.
        let prepared = self
            .check(&header)
            .and_then(|region| cmd::fit(&mut write.request, &region))
            .and_then(|()| cmd::encode(&write.request));
        let data = match prepared {
            Ok(data) => data,
            Err(why) => return Turned::back(why, write),
        };
        // A leader without a majority completes no write, so they would pile up in its memory. The
        // node limits only their bytes.
        if self.proposals.len() >= MAX_PROPOSALS {
            let why = Refusal::Later("too many writes are waiting for a majority".into());
            return Turned::back(why, write);
        }
        if let Err(error) = self.node.propose(data.into()) {
            // Too much data is uncommitted, or in project 3 the leader is handing over. Nothing was
            // appended, so a callback would wait at the previous entry, and get that one's result.
            return Turned::back(Refusal::Later(error.to_string()), write);
        }
        let status = self.node.status();
        let proposal = Proposal { callback: write.callback, deadline: write.deadline };
        // The index is not sufficient, because another leader's entry may take its place.
        self.proposals.insert((status.last_index, status.term), proposal);
        Ok(())
        // END SOLUTION
    }

    /// Registers the callback for an entry that was proposed directly through the node, such as a
    /// membership change. The callback is completed like that of any other proposal.
    pub fn expect(&mut self, (index, term): (u64, u64), callback: WriteCallback, deadline: Micros) {
        self.proposals.insert((index, term), Proposal { callback, deadline });
    }

    /// Checks whether this peer can serve a request with this header. Returns the region that the
    /// request is for.
    ///
    /// # Errors
    /// The refusal tells the client what to look up again. If several apply, it is the first:
    ///
    /// 1. `RegionNotFound`: the header names neither this peer's region nor its empty tail; see
    ///    [`region::tail_of`]. Only the first region has a tail.
    /// 2. `MismatchPeerId`: it names another peer on this store. A peer on another store is not
    ///    checked. A peer's id may differ from its store's.
    /// 3. `NotLeader`: this peer does not lead. The error names the [`Peer::certain_leader`], if
    ///    any.
    /// 4. `StaleCommand`: the header has a term (not 0) other than the current one.
    /// 5. `EpochNotMatch`: it has an epoch of another range; see [`region::check_epoch`].
    pub fn check(&self, header: &RaftRequestHeader) -> Result<Region, Refusal> {
        // BEGIN SOLUTION 2B.check
        let here = self.region();
        let region = if header.region_id == here.id {
            here.clone()
        } else if header.region_id == region::TAIL_REGION && here.id == region::FIRST_REGION {
            region::tail_of(here)
        } else {
            return Err(region::region_not_found(header.region_id));
        };
        // In project 3, this store's peer can be removed and replaced by one with a new id. A
        // client that names the old one must learn that its map is outdated.
        if let Some(peer) = &header.peer
            && peer.store_id == self.me.store_id
            && peer.id != self.me.id
        {
            return Err(region::mismatched_peer(peer.id, self.me.id));
        }
        let status = self.node.status();
        // Before the epoch: a follower may be behind, and would send the client an outdated region.
        // Clients follow a hint without a pause, so naming a leader that has gone silent would use
        // up their attempts.
        if !status.is_leader() {
            return Err(region::not_leader(region.id, self.certain_leader()));
        }
        // A swap reads and then writes, and its latch exists only on this store. Another leader may
        // have changed the key in between, and this write would overwrite that update.
        if header.term != 0 && header.term != status.term {
            return Err(region::stale_command("the leadership has changed since the read"));
        }
        region::check_epoch(&region, header.region_epoch.as_ref())?;
        Ok(region)
        // END SOLUTION
    }
}
