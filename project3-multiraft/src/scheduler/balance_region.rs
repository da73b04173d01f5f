//! balance-region: moves peers from full stores to empty ones.
//!
//! A move costs a snapshot, so the next move must not undo it. If the source is still the fuller
//! store afterwards, moving back makes no sense. Each such move lowers the sum of the squared
//! scores, so the cluster comes to rest.
//!
//! Repairs come before balance. A region with too few peers must get its missing replica, not wait
//! for a move to end. A region with too many will soon lose one, perhaps the one that would move.
//! (TinyKV's text does not mention this rule, but its solution and tests follow it.)

use super::board::Board;
use super::proposal::{Change, Kind, Proposal};
use super::region::RegionInfo;

/// Returns the best move of a peer, of [`Kind::Region`]. Returns `None` only if no move is good.
///
/// A good move goes from one of [`Board::sources`] to one of [`Board::targets`], and:
///
/// - It is safe. The region is movable, and is on exactly `max_replicas` stores before and after.
///   While one of its peers is pending, the others stay.
/// - It is worth a snapshot: the source's score is still larger than the target's afterwards.
///
/// Either list of stores can be empty, for example while all stores are silent.
///
/// The best one relieves the fullest store. Of that store's peers, a pending one is cheapest,
/// because it needs a snapshot anyway. A leader costs most, because clients notice. The peer goes
/// to the emptiest store that can have it. Ties are your choice.
///
/// A tick may call this 1,000 times for 10,000 regions, so a call cannot rate every move.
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
        // The first condition only saves the search for a target. A region with the wrong number of
        // peers needs the checker, which skips it during a move. A region that is not movable may
        // have a silent peer, or an operator that would refuse this one.
        let fit = |region: &&RegionInfo| {
            score - lowest > 2 * board.weight(region)
                && region.region.peers.len() == board.config.max_replicas
                && board.is_movable(region)
        };
        let pending = board.shuffled(&regions.pending);
        let healthy = board.shuffled(&regions.followers).chain(board.shuffled(&regions.leaders));
        // With a pending peer, a group of three has no voter to spare. During the move of a healthy
        // peer, it would need the new one for its majority, too.
        let healthy = healthy.filter(|region| region.pending.is_empty());
        for region in pending.chain(healthy).filter(fit) {
            // The emptiest store may have a peer of this region. That plan would be cancelled at
            // once, and proposed again.
            let target = targets.iter().find(|&&store| region.peer_on(store).is_none());
            // Go on with the next region, or one region without a target would stop all balancing.
            let Some(&target) = target else { continue };
            // This target may be fuller than the emptiest store. A move narrows the gap by twice
            // the weight. With less of a margin, a small change of the sizes could move the region
            // back.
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
