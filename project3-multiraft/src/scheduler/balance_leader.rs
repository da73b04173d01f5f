//! balance-leader: spreads leaders evenly over the stores, since leaders do most of a region's
//! work.
//!
//! A transfer is cheap, because no data moves. But clients notice it, so leaders must not move back
//! and forth.

use super::board::Board;
use super::proposal::{Change, Kind, Proposal};

/// Returns the best transfer, of [`Kind::Leader`]. Returns `None` only if no transfer is good.
///
/// A good transfer is between two stores [`Board::in_service`], for a movable region, and to a peer
/// that can lead. It makes the two stores' [`Board::leaders`] more even. There may be no store in
/// service, and a region may have no such peer.
///
/// The best one relieves the store with the most leaders, and goes to the region's store with the
/// fewest. Ties are your choice.
///
/// A tick may call this many times for 10,000 regions, so a call cannot rate every transfer.
pub fn balance_leader(board: &Board<'_>) -> Option<Proposal> {
    // BEGIN SOLUTION 3C.balance_leader
    let mut stores = board.in_service();
    stores.sort_by_cached_key(|&store| board.leaders(store));
    let fewest = board.leaders(*stores.first()?);
    // The store with the most leaders may have none that can move, and must not hold up the others.
    for &source in stores.iter().rev() {
        let most = board.leaders(source);
        // No store from here on has two leaders more than another, so the search can end.
        if most - fewest < 2 {
            return None;
        }
        let Some(regions) = board.regions.on_store(source) else { continue };
        // A transfer in a region with an operator would be refused, which ends this tick's
        // balancing.
        for region in board.shuffled(&regions.leaders).filter(|region| board.is_movable(region)) {
            // With a gap of 1, a transfer only swaps the two numbers, and leaders would move back
            // and forth.
            let poorer = region.heirs().filter(|&store| most - board.leaders(store) >= 2);
            // Leaders must not go to a store that is leaving, busy or silent. Such a store is left
            // out before the choice: it often has the fewest leaders, and would hide the other
            // heirs.
            let fit = poorer.filter(|store| stores.contains(store));
            if let Some(target) = fit.min_by_key(|&store| (board.leaders(store), store)) {
                return Some(Proposal {
                    region: region.id(),
                    kind: Kind::Leader,
                    why: "balance-leader",
                    changes: vec![Change::Transfer { to: target }],
                });
            }
        }
    }
    None
    // END SOLUTION
}
