//! Observers of peers. The solo PD uses one to learn which peer leads. In later projects, the
//! scheduler and the transaction layer use them, too.

use proto::metapb::{Peer, Region};

/// The state of a peer after a round.
#[derive(Debug, Clone, PartialEq)]
pub struct PeerView {
    pub region: Region,
    pub me: Peer,
    /// The leader, if the peer is certain of it.
    pub leader: Option<Peer>,
    /// True if this peer is the leader.
    pub is_leader: bool,
    pub term: u64,
}

/// Receives the changes of peers. Its methods run in the store's loop, before the effects of the
/// round. So they must not wait, and must not call the store.
pub trait PeerObserver: Send {
    /// Called when the role, term, leader or region of a peer has changed.
    fn changed(&mut self, view: &PeerView);

    /// Called after entries up to `index` were applied. `written` is the total length of the
    /// written keys and values in bytes.
    fn applied(&mut self, region: u64, index: u64, written: u64) {
        let _ = (region, index, written);
    }
}
