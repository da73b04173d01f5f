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

/// Returns the initialized peers of a region on the running stores.
fn copies<'w>(world: &'w World<'_, '_>, region: u64) -> Vec<&'w RegionView> {
    let views = world.monitors().views().map(|(_, view)| view);
    views.filter(|view| view.region == region && view.range.is_some()).collect()
}

/// Returns true if each configuration that a running copy uses, and each later one, has a majority
/// without `dead`.
///
/// A store that has skipped a split by a snapshot has no copy of the other half. So a region has no
/// majority if no running store has its data.
fn has_majority(world: &World<'_, '_>, region: u64, dead: NodeId) -> bool {
    let oldest = copies(world, region).iter().map(|view| view.epoch.0).min();
    let Some(oldest) = oldest else { return false };
    let is_enough = |voters: &BTreeSet<NodeId>| voters.len() > 2 || !voters.contains(&dead);
    board(|board| board.configurations[&region].range(oldest..).all(|(_, it)| is_enough(it)))
}

fn letters_of(view: &RegionView) -> Vec<u8> {
    view.range.as_ref().map_or_else(Vec::new, |(start, end)| letters_in(start, end))
}

/// Returns true if a voter's store cannot take this copy's range, because its peer of the parent
/// region has not applied the split, and has no majority from which to learn of it.
fn waits_for_its_parent(world: &World<'_, '_>, copy: &RegionView, dead: NodeId) -> bool {
    let letters = letters_of(copy);
    world.monitors().views().any(|(store, parent)| {
        parent.region != copy.region
            && parent.epoch.1 < copy.epoch.1
            && copy.voters.iter().any(|voter| voter.store == store)
            && letters_of(parent).iter().any(|letter| letters.contains(letter))
            && !has_majority(world, parent.region, dead)
    })
}

/// Returns true if the stores without `dead` must be enough for the region.
fn must_serve(world: &World<'_, '_>, region: u64, dead: NodeId) -> bool {
    let is_excused = |copy| letters_of(copy).is_empty() || waits_for_its_parent(world, copy, dead);
    has_majority(world, region, dead) && !copies(world, region).into_iter().any(is_excused)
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
