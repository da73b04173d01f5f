//! The storm's commands and faults. Some faults come at random, and others are aimed at a moment.

use multiraft::raftstore::keys::encode;
use multiraft::scheduler::{Change, RegionInfo};
use sim::cluster::faults::{Chaos, Cut, Fault, Who};
use sim::cluster::protocol::{Lane, Micros, NodeId};
use sim::cluster::setup::{MS, SECOND};
use sim::failure::Outcome;

use super::board::{Moment, board};
use super::server::LETTERS;
use super::{STORES, Storm};
use crate::majority::scheduler::Command;

/// Two clocks differ by up to 22%, and leases allow 25%.
const CHAOS: Chaos = Chaos { pauses: 3, drifts: 3, drift_ppm: 100_000, ..Chaos::ALL };

/// More regions would make each seed slower, and each of them would meet fewer changes.
const MAX_REGIONS: usize = 4;

impl Storm<'_, '_> {
    /// Returns a time of at most `longest`. Short times are as likely as long ones.
    pub(super) fn some_time(&mut self, longest: Micros) -> Micros {
        let scale = longest >> self.world.rng().below(5);
        scale / 2 + self.world.rng().next_u64() % (scale / 2 + 1)
    }

    pub(super) fn some_store(&mut self) -> NodeId {
        *self.world.rng().pick(&STORES)
    }

    fn begin(&mut self, fault: Fault, lasts: Micros) -> Outcome {
        let number = self.world.fault(fault, Some(lasts))?;
        self.faults.push(number);
        Ok(())
    }

    fn cut(&mut self, one: NodeId, other: NodeId, lasts: Micros) -> Outcome {
        self.begin(Fault::OneWay(one, other), lasts)?;
        self.begin(Fault::OneWay(other, one), lasts)
    }

    fn split(&mut self) {
        let letter = *self.world.rng().pick(&LETTERS.collect::<Vec<_>>());
        let mut scheduler = self.scheduler.borrow_mut();
        if scheduler.cluster.regions().len() < MAX_REGIONS {
            scheduler.commands.push(Command::Split(encode(&[letter])));
        }
    }

    fn regions(&self) -> Vec<RegionInfo> {
        let scheduler = self.scheduler.borrow();
        scheduler.cluster.regions().iter().filter(|info| !info.is_tail()).cloned().collect()
    }

    /// Returns the stores to which a peer of the region can move. A move to a dead store would hold up
    /// the region's other changes for long.
    fn free_stores(&self, info: &RegionInfo) -> Vec<NodeId> {
        let is_free = |&store: &NodeId| info.peer_on(store).is_none() && self.world.is_up(store);
        STORES.into_iter().filter(is_free).collect()
    }

    /// Gives a command of an administrator. The scheduler refuses many of them.
    pub(super) fn administer(&mut self) {
        let regions = self.regions();
        if regions.is_empty() {
            return;
        }
        let info = self.world.rng().pick(&regions).clone();
        let member = self.world.rng().pick(&info.region.peers).store_id;
        let others = self.free_stores(&info);
        let change = match self.world.rng().below(20) {
            0 => return self.split(),
            1..4 => Change::Transfer { to: member },
            4..6 => Change::Remove { from: member },
            _ if others.is_empty() => return,
            _ => Change::Move { from: member, to: *self.world.rng().pick(&others) },
        };
        self.scheduler.borrow_mut().commands.push(Command::Change { region: info.id(), change });
    }

    /// Moves each region's oldest peer to the next free store, in a ring. After a few such moves, a
    /// region has none of its former members. Random moves would soon return to one of them.
    pub(super) fn move_oldest_peers(&mut self) {
        for info in self.regions() {
            let peers = || info.region.peers.iter();
            let oldest = peers().min_by_key(|peer| peer.id).expect("a region has peers");
            let newest = peers().max_by_key(|peer| peer.id).expect("a region has peers");
            let free = self.free_stores(&info);
            let next = free.iter().find(|&&store| store > newest.store_id).or(free.first());
            let Some(&to) = next else { continue };
            let change = Change::Move { from: oldest.store_id, to };
            self.scheduler
                .borrow_mut()
                .commands
                .push(Command::Change { region: info.id(), change });
        }
    }

    /// Begins one fault of any kind.
    pub(super) fn strike(&mut self) -> Outcome {
        let store = self.some_store();
        match self.world.rng().below(10) {
            0 => {
                let lasts = self.some_time(8 * SECOND);
                self.world.delay_lane(store, Lane::Region, lasts);
            }
            1 => drop(board(|board| board.expiring.insert(store))),
            _ => {
                let drawn = CHAOS.schedule(self.world.rng(), &STORES, 0, 2 * CHAOS.every);
                if let Some(timed) = drawn.into_iter().next() {
                    self.begin(timed.fault, timed.lasts)?;
                }
            }
        }
        Ok(())
    }

    /// Stalls the links from a store, each for its own time of one to three election timeouts.
    pub(super) fn stall_links(&mut self, from: NodeId) {
        for to in STORES.into_iter().filter(|&to| to != from) {
            let lasts = 300 * MS + self.world.rng().below(600) as u64 * MS;
            self.world.stall_link(from, to, lasts);
        }
    }

    /// Loses the messages from a store to about half of the others.
    fn muffle(&mut self, from: NodeId, lasts: Micros) -> Outcome {
        for to in STORES {
            if self.world.rng().chance(50) {
                self.begin(Fault::OneWay(from, to), lasts)?;
            }
        }
        Ok(())
    }

    /// Aims a fault at a moment. Returns a store if its death is that fault.
    pub(super) fn aim(&mut self, moment: Moment) -> Outcome<Option<NodeId>> {
        match (moment, self.world.rng().below(4)) {
            (Moment::FirstPart { from, to }, 0) => {
                // Long enough for the leader to release its snapshot, and to build another one.
                let lasts = 11 * SECOND + self.some_time(4 * SECOND);
                board(|board| board.expiring.insert(from));
                self.cut(from, to, lasts)?;
                // In quiet weather, the next snapshot has the same index.
                if board(|board| board.write_percent == 0) {
                    self.wait(2 * lasts, |_| false)?;
                }
            }
            (Moment::FirstPart { from, to }, 1) => {
                self.cut(from, to, 10 * MS)?;
                return Ok(Some(from));
            }
            (Moment::FirstPart { from, to }, 2) => {
                let lasts = self.some_time(4 * SECOND);
                self.cut(from, to, lasts)?;
                self.split();
            }
            (Moment::FirstPart { to: store, .. }, _) | (Moment::Change { store }, 0) => {
                let lasts = self.some_time(8 * SECOND);
                self.world.delay_lane(store, Lane::Region, lasts);
            }
            (Moment::Built { leader }, _) => self.muffle(leader, 200 * MS)?,
            (Moment::Campaign { store }, _) => self.stall_links(store),
            // Commits are frequent, and this fault ends the round.
            (Moment::Commit { .. }, 1..) => {}
            (Moment::Commit { leader }, 0) => {
                // Only some of its last messages have left.
                self.muffle(leader, 10 * MS)?;
                return Ok(Some(leader));
            }
            (Moment::Change { store }, 1) => {
                let lasts = self.some_time(2 * SECOND);
                self.begin(Fault::Crash(Who::Node(store), Cut::Power), lasts)?;
            }
            (Moment::Change { store }, _) => {
                let lasts = self.some_time(4 * SECOND);
                self.begin(Fault::Isolate(Who::Node(store)), lasts)?;
            }
        }
        Ok(None)
    }
}
