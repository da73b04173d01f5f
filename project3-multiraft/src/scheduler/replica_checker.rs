//! The replica checker: keeps `max_replicas` voters for every region, on stores that are neither
//! lost nor leaving.
//!
//! Repairs are more urgent than balancing. A region that lacks a peer is one failure nearer to
//! losing data. A region on a full store is not.

use super::board::Board;
use super::proposal::{Change, Kind, Proposal};
use super::region::{RegionInfo, is_voter};

/// Returns the repair for a region's most urgent problem, or `None` if it has no problem or that
/// one cannot be repaired now. The problems, most urgent first:
///
/// 1. A *learner* was left over by an operator that ended early, for example because the scheduler
///    restarted. If the region has enough voters, or the learner's store is lost, it is removed
///    (`remove-orphan-learner`). Otherwise it is promoted (`promote-learner`), but only when it is
///    neither pending nor down. Until then the region waits.
/// 2. A peer is on a *lost* store ([`Board::is_lost`]). It moves to another store
///    (`replace-down-replica`). If the region has more than `max_replicas` voters, the peer is only
///    removed (`remove-extra-replica`).
/// 3. Voters are *missing*: one is added (`make-up-replica`).
/// 4. There are *too many* voters: one is removed (`remove-extra-replica`). The first choice is one
///    on a leaving store, then one that is down or pending, then one that does not lead, then the
///    one on the fullest store.
/// 5. A peer is on a *leaving* store ([`Board::is_leaving`]). It moves to another store
///    (`replace-offline-replica`).
///
/// A new peer goes to the first of [`Board::targets`] that has no peer of the region. If there is
/// no such store, the result is `None`: removing a peer without adding one is worse. The tail
/// is treated like any other region.
pub fn check_replicas(board: &Board<'_>, region: &RegionInfo) -> Option<Proposal> {
    // BEGIN SOLUTION 3C.replica_checker
    let propose = |why, change| Some(propose(region, why, change));
    let peers = &region.region.peers;
    let wanted = board.config.max_replicas;
    let voters = peers.iter().filter(|peer| is_voter(peer)).count();
    let target = || board.targets().into_iter().find(|&store| region.peer_on(store).is_none());

    if let Some(learner) = peers.iter().find(|peer| !is_voter(peer)) {
        let store = learner.store_id;
        if voters >= wanted || board.is_lost(store) {
            return propose("remove-orphan-learner", Change::Remove { from: store });
        }
        let caught_up = !region.is_pending(learner.id) && !region.is_down(learner.id);
        return caught_up.then(|| propose("promote-learner", Change::Promote { store })).flatten();
    }
    if let Some(lost) = peers.iter().find(|peer| board.is_lost(peer.store_id)) {
        let from = lost.store_id;
        if voters > wanted {
            return propose("remove-extra-replica", Change::Remove { from });
        }
        return propose("replace-down-replica", Change::Move { from, to: target()? });
    }
    if voters < wanted {
        return propose("make-up-replica", Change::Add { to: target()? });
    }
    if voters > wanted {
        let worst = peers.iter().max_by_key(|peer| {
            let sick = region.is_down(peer.id) || region.is_pending(peer.id);
            let leads = region.leader_store() == peer.store_id;
            (board.is_leaving(peer.store_id), sick, !leads, board.score(peer.store_id))
        })?;
        return propose("remove-extra-replica", Change::Remove { from: worst.store_id });
    }
    let from = peers.iter().find(|peer| board.is_leaving(peer.store_id))?.store_id;
    propose("replace-offline-replica", Change::Move { from, to: target()? })
    // END SOLUTION
}

/// Creates a proposal with one change.
fn propose(region: &RegionInfo, why: &'static str, change: Change) -> Proposal {
    Proposal { region: region.id(), kind: Kind::Replica, why, changes: vec![change] }
}
