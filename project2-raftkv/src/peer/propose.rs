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
    /// Proposes a write. Its entry is then in this leader's log, and its callback is completed when
    /// the result is known. A refused write is returned to the caller, and nothing was appended.
    ///
    /// The callback waits under the index and term of the new entry. A range that extends beyond
    /// the region is shortened, and the entry has the shortened one.
    ///
    /// # Errors
    /// The refusals of `check` come first, then those for keys outside the region and for an
    /// oversized request. If `MAX_PROPOSALS` writes wait, or if the node refuses the proposal, the
    /// refusal is [`Refusal::Later`]. Every refusal here is definite.
    pub fn propose(&mut self, write: Write) -> Result<(), Box<Turned<Write>>> {
        // BEGIN SOLUTION 2B.propose
        let mut write = write;
        let header = write.request.header.unwrap_or_default();
        let prepared = self
            .check(&header)
            .and_then(|region| cmd::fit(&mut write.request, &region))
            .and_then(|()| cmd::encode(&write.request));
        let data = match prepared {
            Ok(data) => data,
            Err(why) => return Turned::back(why, write),
        };
        if self.proposals.len() >= MAX_PROPOSALS {
            let why = Refusal::Later("too many writes are waiting for a majority".into());
            return Turned::back(why, write);
        }
        if let Err(error) = self.node.propose(data.into()) {
            // Too much data is uncommitted, or the node no longer leads. Both are temporary.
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
    /// The checks have this order, and the first error is returned:
    ///
    /// 1. The region must be on this store. The empty tail region counts, too; see
    ///    [`region::tail_of`]. Only the first region has a tail.
    /// 2. If the header names a peer on this store, it must be this peer. A peer on another store
    ///    is not checked. A peer's id may differ from its store's.
    /// 3. This peer must be the leader. The error names the leader only if `certain_leader` knows
    ///    it.
    /// 4. If the header has a term (not 0), it must be the current term.
    /// 5. If the header has an epoch, it must match the region's; see [`region::check_epoch`].
    ///
    /// # Errors
    /// In the same order: `RegionNotFound`, `MismatchPeerId`, `NotLeader`, `StaleCommand`,
    /// `EpochNotMatch`. All are definite.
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
        if let Some(peer) = &header.peer
            && peer.store_id == self.me.store_id
            && peer.id != self.me.id
        {
            return Err(region::mismatched_peer(peer.id, self.me.id));
        }
        let status = self.node.status();
        if !status.is_leader() {
            return Err(region::not_leader(region.id, self.certain_leader()));
        }
        if header.term != 0 && header.term != status.term {
            return Err(region::stale_command("the leadership has changed since the read"));
        }
        region::check_epoch(&region, header.region_epoch.as_ref())?;
        Ok(region)
        // END SOLUTION
    }
}
