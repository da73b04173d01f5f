//! The two checks of progress: a majority is enough (R19), and nothing of a fault stays (R15).

use std::collections::BTreeSet;

use sim::cluster::protocol::{Micros, NodeId, RegionView};
use sim::cluster::setup::SECOND;
use sim::failure::{Failure, Outcome};
use sim::world::World;

use super::board::board;
use super::server::letters_in;
use super::{STORES, Storm};

/// The time in which a majority must serve a write. A lost snapshot and a removed peer in its way
/// take ten seconds each to be noticed, and may follow each other.
const WRITE_TIMEOUT: Micros = 45 * SECOND;

/// The time in which a sleeping peer learns of its removal, and abandoned parts are removed.
const CLEAN_UP_TIMEOUT: Micros = 200 * SECOND;

/// Returns true if the stores without `dead` must be enough for the region.
///
/// A store that has skipped a split by a snapshot has no copy of the other half. So a region is
/// excused if no running store has its data.
fn must_serve(world: &World<'_, '_>, region: u64, dead: NodeId) -> bool {
    let views = world.monitors().views().map(|(_, view)| view);
    let copies: Vec<_> =
        views.filter(|view| view.region == region && view.range.is_some()).collect();
    let has_keys = |view: &&RegionView| {
        view.range.as_ref().is_some_and(|(start, end)| !letters_in(start, end).is_empty())
    };
    let Some(oldest) = copies.iter().map(|view| view.epoch.0).min() else { return false };
    let has_majority = |voters: &BTreeSet<NodeId>| voters.len() > 2 || !voters.contains(&dead);
    copies.iter().all(has_keys)
        && board(|board| {
            board.configurations[&region].range(oldest..).all(|(_, it)| has_majority(it))
        })
}

/// Returns a peer that its region's leader does not list, with its store.
fn removed_peer<'w>(world: &'w World<'_, '_>) -> Option<(NodeId, &'w RegionView)> {
    world.monitors().views().find(|(_, view)| {
        let led = world.leader(view.region).and_then(|leader| world.view(leader, view.region));
        led.is_none_or(|led| led.voters.iter().chain(&led.learners).all(|it| it.peer != view.peer))
    })
}

fn describe(world: &World<'_, '_>, region: u64) -> String {
    let views = world.monitors().views().filter(|(_, view)| view.region == region);
    let lines = views.map(|(store, view)| {
        let voters: Vec<NodeId> = view.voters.iter().map(|voter| voter.store).collect();
        format!(
            "\n      n{store} has peer {}, a {} in term {}: commit {}, last {}, voters on {voters:?}",
            view.peer, view.role, view.term, view.commit, view.last
        )
    });
    lines.collect()
}

impl Storm<'_, '_> {
    /// Waits until each region with a majority has served a new write. Only `dead` is down.
    pub(super) fn expect_writes(&mut self, dead: NodeId) -> Outcome {
        let check_number = board(|board| {
            board.check_number += 1;
            board.write_percent = 50;
            board.check_number
        });
        let waiting = |world: &World<'_, '_>| {
            let has_served =
                |region| board(|board| board.served.get(&region) == Some(&check_number));
            let mut regions = world.monitors().regions().into_iter();
            regions.find(|&region| !has_served(region) && must_serve(world, region, dead))
        };
        self.wait(WRITE_TIMEOUT, |world| waiting(world).is_none())?;
        let Some(region) = waiting(&self.world) else { return Ok(()) };
        Err(Failure::broke(
            "a region serves no write although a majority runs",
            format!("for {} s, the only fault is that n{dead} is down", WRITE_TIMEOUT / SECOND),
            format!("region {region} has served none:{}", describe(&self.world, region)),
        ))
    }

    /// Waits until no store has a removed peer or a staged part. All faults have ended.
    pub(super) fn expect_no_remains(&mut self) -> Outcome {
        board(|board| board.may_have_parts.extend(STORES));
        let with_parts = || board(|board| board.may_have_parts.first().copied());
        self.wait(CLEAN_UP_TIMEOUT, |world| {
            with_parts().is_none() && removed_peer(world).is_none()
        })?;
        let calm = format!("all faults ended at least {} s ago", CLEAN_UP_TIMEOUT / SECOND);
        if let Some((store, view)) = removed_peer(&self.world) {
            let peers = describe(&self.world, view.region);
            let found = format!("n{store} still has its peer of region {}:{peers}", view.region);
            return Err(Failure::broke("a removed peer stays", calm, found));
        }
        let Some(store) = with_parts() else { return Ok(()) };
        Err(Failure::broke("staged parts of a snapshot stay", calm, format!("n{store} has some")))
    }
}
