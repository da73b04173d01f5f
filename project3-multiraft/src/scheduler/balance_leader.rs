//! balance-leader: spreads leaders evenly over the stores, since leaders do most of a region's
//! work.
//!
//! A transfer is cheap, because no data moves. It is worthwhile if the source leads at least two
//! regions more than the target. Otherwise, the source would have fewer leaders than the target
//! afterwards.

use super::board::Board;
use super::proposal::{Change, Kind, Proposal};

/// Returns one transfer, or `None` if leaders are spread evenly enough.
///
/// - Source: among the stores [`Board::in_service`] that a leader can leave, the one with the most
///   [`Board::leaders`].
/// - Region: any that the source leads and that [`Board::is_movable`] accepts.
/// - Target: a store in service among the region's [`heirs`](super::region::RegionInfo::heirs), the
///   one with the fewest leaders. The heirs include the source itself.
/// - The source must lead at least two regions more than the target.
pub fn balance_leader(board: &Board<'_>) -> Option<Proposal> {
    // BEGIN SOLUTION 3C.balance_leader
    let mut stores = board.in_service();
    stores.sort_by_cached_key(|&store| board.leaders(store));
    let fewest = board.leaders(*stores.first()?);
    for &source in stores.iter().rev() {
        let most = board.leaders(source);
        if most - fewest < 2 {
            return None;
        }
        let Some(regions) = board.regions.on_store(source) else { continue };
        for region in board.shuffled(&regions.leaders).filter(|region| board.is_movable(region)) {
            let poorer = region.heirs().filter(|&store| most - board.leaders(store) >= 2);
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
