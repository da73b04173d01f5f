//! The replica checker: keeps `max_replicas` voters for every region, on stores that are neither
//! lost nor leaving.
//!
//! Repairs are more urgent than balancing. A region that lacks a peer is one failure nearer to
//! losing data. A region on a full store is not.

use super::board::Board;
use super::proposal::{Change, Kind, Proposal};
use super::region::{RegionInfo, is_voter};

/// Returns the region's next repair, or `None` if it needs none or has to wait. One repair after
/// the other leads to exactly `max_replicas` voters, no learner, and no peer on a store that is
/// lost or leaving. This holds for the tail, too.
///
/// - A leftover learner is settled first. If the region lists too few voters and the learner's
///   store is not lost, the region waits until the learner is neither pending nor down, and keeps
///   it. Otherwise it goes.
/// - A missing voter is more urgent than a leaving store, which still has its copy.
/// - A needed voter stays until another store takes its place, because even a lost store may come
///   back. A voter that is not needed costs no snapshot.
/// - A new peer goes to the emptiest of [`Board::targets`] that can have it.
/// - Of too many voters, the least useful one goes. From worst to best: on a lost store; down,
///   pending or on a leaving store; a follower; the leader. Among equals, the fullest store loses
///   its peer. Of several lost stores, any may be first, because their sizes are out of date.
/// - You may rank down, pending and leaving voters in any order. But the scheduler refuses a removal
///   that would leave no majority of working voters, and the region then waits for them. With the
///   order above, that never happens.
pub fn check_replicas(board: &Board<'_>, region: &RegionInfo) -> Option<Proposal> {
    // BEGIN SOLUTION 3C.replica_checker
    let propose = |why, change| Some(propose(region, why, change));
    let peers = &region.region.peers;
    let wanted = board.config.max_replicas;
    let voters = peers.iter().filter(|peer| is_voter(peer)).count();
    // A store can have only one peer of a region. A plan for a second one would be cancelled, and
    // proposed again.
    let target = || board.targets().into_iter().find(|&store| region.peer_on(store).is_none());

    // The learner comes first, because the rules below take every peer for a voter. They would also
    // send a new snapshot, although this learner may have the data already.
    if let Some(learner) = peers.iter().find(|peer| !is_voter(peer)) {
        let store = learner.store_id;
        // A learner on a lost store never catches up, so waiting for it would block all repairs.
        if voters >= wanted || board.is_lost(store) {
            return propose("remove-orphan-learner", Change::Remove { from: store });
        }
        // Thesis 4.2.1: a voter that is behind or silent can raise the majority, but cannot help to
        // reach it.
        let caught_up = !region.is_pending(learner.id) && !region.is_down(learner.id);
        return caught_up.then(|| propose("promote-learner", Change::Promote { store })).flatten();
    }
    // Before the choice among too many voters, which could give up a working copy and keep this
    // one.
    if let Some(lost) = peers.iter().find(|peer| board.is_lost(peer.store_id)) {
        let from = lost.store_id;
        // A replacement would cost a snapshot, and leave one voter too many again.
        if voters > wanted {
            return propose("remove-extra-replica", Change::Remove { from });
        }
        // Without a target, the peer stays. Removing it gains no copy, and if its store comes back,
        // the data there would be worthless.
        return propose("replace-down-replica", Change::Move { from, to: target()? });
    }
    // Before a leaving store is emptied: that store still has its copy, but this one is missing
    // now.
    if voters < wanted {
        return propose("make-up-replica", Change::Add { to: target()? });
    }
    if voters > wanted {
        // A sick peer helps no majority, so without it the others are still one. Without a working
        // peer, they may not be, even if its store is leaving. A pending peer still answers, so one
        // that is down is worse. A peer on a leaving store must go anyway, so removing a healthy one
        // would cost a snapshot later. And removing the leader needs a transfer.
        let worst = peers.iter().max_by_key(|peer| {
            let sick = (region.is_down(peer.id), region.is_pending(peer.id));
            let leads = region.leader_store() == peer.store_id;
            (sick, board.is_leaving(peer.store_id), !leads, board.score(peer.store_id))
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
