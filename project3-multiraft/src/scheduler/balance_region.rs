//! balance-region: moves peers from the fullest store to the emptiest.
//!
//! # When a move is worthwhile
//!
//! A move costs a snapshot, so the next move must not undo it. Moving a region of weight `w` makes
//! the source `w` lighter and the target `w` heavier. If their scores differed by more than `2w`
//! before, the source is still fuller afterwards, and moving back makes no sense. So each move
//! lowers the sum of the squared scores, and the cluster comes to rest.
//!
//! # Which regions move
//!
//! Only regions with exactly `max_replicas` peers move. A region with fewer peers must get its
//! missing replica first, not wait for a move to end. A region with more peers will soon lose one,
//! perhaps the one that would move. (TinyKV's text does not mention this rule, but its solution and
//! tests follow it.)

use super::board::Board;
use super::proposal::{Change, Kind, Proposal};
use super::region::RegionInfo;

/// Returns one move, or `None` if the stores are even enough.
///
/// - Source: the fullest of [`Board::sources`] that a region can leave.
/// - Regions: those whose peer on the source is pending come first (it needs a snapshot anyway).
///   Then come those where that peer is a follower, and finally those where it is the leader. Only
///   in the first group may the region have pending peers. Within a group, any region will do.
/// - A region must have exactly `max_replicas` peers, and [`Board::is_movable`] must accept it.
/// - Target: the first of [`Board::targets`] that has no peer of the region.
/// - The move must be worthwhile: `score(source) - score(target) > 2 * weight(region)`.
pub fn balance_region(board: &Board<'_>) -> Option<Proposal> {
    // BEGIN SOLUTION 3C.balance_region
    let targets = board.targets();
    let lowest = board.score(*targets.first()?);
    for source in board.sources() {
        let score = board.score(source);
        // The lightest region weighs 1, so no move from here or from an emptier store is
        // worthwhile.
        if score - lowest <= 2 {
            return None;
        }
        let Some(regions) = board.regions.on_store(source) else { continue };
        let fit = |region: &&RegionInfo| {
            score - lowest > 2 * board.weight(region)
                && region.region.peers.len() == board.config.max_replicas
                && board.is_movable(region)
        };
        let pending = board.shuffled(&regions.pending);
        let healthy = board.shuffled(&regions.followers).chain(board.shuffled(&regions.leaders));
        let healthy = healthy.filter(|region| region.pending.is_empty());
        for region in pending.chain(healthy).filter(fit) {
            let target = targets.iter().find(|&&store| region.peer_on(store).is_none());
            let Some(&target) = target else { continue };
            if score - board.score(target) > 2 * board.weight(region) {
                return Some(Proposal {
                    region: region.id(),
                    kind: Kind::Region,
                    why: "balance-region",
                    changes: vec![Change::Move { from: source, to: target }],
                });
            }
        }
    }
    None
    // END SOLUTION
}
