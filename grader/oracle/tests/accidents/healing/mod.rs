//! A storm for the stores of project 4: after a fault has healed, nothing of it stays behind.
//!
//! Each fault hits a leader with transactions of all modes under way. Most leave its process alive,
//! because a crash would clear its memory. After each fault, the storm checks:
//!
//! - No store has a lock, whether it leads or not.
//! - No read has missed a write that landed below its timestamp. A store of a cluster drops the
//!   memory locks of a write whose outcome is unknown, and this check shows that it may.
//!
//! At the end, each store leads each region, and serves a write, a read and a scan of every key.

mod load;
mod stores;

use bytes::Bytes;
use multiraft_harness::store::pd::{Goal, boundary};
use proto::kvrpcpb::{
    GetRequest, GetResponse, PrewriteResponse, ScanLockRequest, ScanLockResponse, ScanRequest,
    ScanResponse,
};
use sim::cluster::faults::{Chaos, Fault, Who};
use sim::cluster::protocol::{Cluster, Micros, NodeId};
use sim::cluster::setup::{MS, SECOND};
use sim::disk::DiskCall;
use sim::failure::{Failure, Outcome, expect_eq, show};
use sim::harness::{Run, Test};

use crate::list;
use crate::sickness::reach;
use load::{Load, MODES, Mode, prewrite};
use stores::{STORES, Stores};

pub fn tests<const PROJECT: u8>() -> Vec<Test<Cluster>> {
    list!("mod.rs", PROJECT: servers_are_as_good_as_new_after_each_fault,)
}

#[derive(Debug, Clone, Copy)]
enum Trouble {
    /// The leader is cut off, and lives on as a follower.
    CutOff,
    /// The leader's entries arrive, but no answer does. Later it is elected again.
    DeafAndElectedAgain,
    /// The leader still leads, while its writes wait for longer than their deadline.
    SlowFollowers,
    /// The same, with a split among those writes. Then the leader is cut off.
    Split,
    SlowDisk,
    HungDisk,
    FailingDisk,
    /// Faults of all kinds, at random.
    Chaos,
}

const TROUBLES: [Trouble; 8] = [
    Trouble::CutOff,
    Trouble::DeafAndElectedAgain,
    Trouble::SlowFollowers,
    Trouble::Split,
    Trouble::SlowDisk,
    Trouble::HungDisk,
    Trouble::FailingDisk,
    Trouble::Chaos,
];

/// The duration of a fault. It is above an election, the deadline of a request, and the time between
/// two heartbeats to the scheduler.
const FAULT: Micros = 2_500 * MS;

/// The time for which the writers begin transactions, before and after a fault begins.
const BURST: Micros = 100 * MS;

struct Storm<'w, 'a> {
    stores: Stores<'w, 'a>,
    load: Load,
}

/// After each fault, no store has a lock and no read has missed a write. Then each store serves.
fn servers_are_as_good_as_new_after_each_fault(run: &mut Run<'_, Cluster>, _: u8) -> Outcome {
    let mut storm = Storm { stores: Stores::start(run)?, load: Load::new() };
    let mut troubles = TROUBLES.to_vec();
    while !troubles.is_empty() {
        let trouble = troubles.remove(storm.stores.world.rng().below(troubles.len()));
        storm.suffer(trouble)?;
        storm.recover()?;
        storm.expect_no_locks(trouble)?;
        storm.expect_same_reads(trouble)?;
    }
    STORES.into_iter().try_for_each(|store| storm.expect_service(store))?;

    let Load { committed, landed_late, .. } = storm.load;
    if committed.len() < MODES.len() || landed_late == 0 {
        return Err(Failure::broke(
            "the storm misses its aim",
            "each mode must commit, and some commit must land after an unknown outcome",
            format!("{committed:?} were committed, {landed_late} of them late"),
        ));
    }
    Ok(())
}

impl Storm<'_, '_> {
    fn suffer(&mut self, trouble: Trouble) -> Outcome {
        // The first key is left out, because no region can be split there.
        let key = self.stores.world.rng().pick(&self.load.keys()[1..]).clone();
        let leader = self.stores.leader(&key);
        let who = Who::Node(leader);
        let lead_in = BURST + self.stores.world.rng().below(50) as u64 * MS;
        self.load.write(&mut self.stores, lead_in)?;
        match trouble {
            Trouble::CutOff => self.endure(Fault::Isolate(who)),
            Trouble::DeafAndElectedAgain => {
                self.endure(Fault::Half(who, false))?;
                self.stores.pd.borrow_mut().add_goal(&boundary(&key), Goal::Lead(leader));
                self.go_on_for(FAULT)
            }
            Trouble::SlowFollowers => self.hang(|store| store != leader, FAULT),
            Trouble::Split => {
                self.stores.pd.borrow_mut().add_goal(&key, Goal::Split(key.to_vec()));
                self.hang(|store| store != leader, FAULT)?;
                self.endure(Fault::Isolate(who))
            }
            Trouble::SlowDisk => self.endure(Fault::SlowDisk(who, 100)),
            Trouble::HungDisk => self.hang(|store| store == leader, 3 * FAULT),
            Trouble::FailingDisk => {
                let nth = 1 + self.stores.world.rng().below(3) as u64;
                self.endure(Fault::DiskError(who, String::new(), DiskCall::Sync, nth))
            }
            Trouble::Chaos => {
                let chaos = Chaos { every: 400 * MS, lasts: FAULT, ..Chaos::ALL };
                for next in chaos.schedule(self.stores.world.rng(), &STORES, 0, FAULT) {
                    self.stores.world.fault(next.fault, Some(next.lasts))?;
                    self.go_on_for(chaos.every)?;
                }
                self.go_on_for(FAULT)
            }
        }
    }

    fn endure(&mut self, fault: Fault) -> Outcome {
        self.stores.world.fault(fault, Some(FAULT))?;
        self.go_on_for(FAULT)
    }

    fn hang(&mut self, is_hit: impl Fn(NodeId) -> bool, span: Micros) -> Outcome {
        for store in STORES.into_iter().filter(|&store| is_hit(store)) {
            self.stores.world.hang_disk(store, span);
        }
        self.go_on_for(span)
    }

    fn go_on_for(&mut self, span: Micros) -> Outcome {
        self.load.write(&mut self.stores, BURST)?;
        self.load.finish(&mut self.stores, span - BURST)
    }

    /// Waits until all transactions are decided, all requests have ended, and all stores have caught
    /// up.
    fn recover(&mut self) -> Outcome {
        for _ in 0..20 {
            self.load.finish(&mut self.stores, SECOND)?;
            if self.load.is_idle() {
                break;
            }
        }
        expect_eq(|| "a transaction is still undecided".into(), &true, &self.load.is_idle())?;
        self.stores.world.run_for(2 * SECOND)?;
        let pd = self.stores.pd.clone();
        reach(&mut self.stores.world, 20 * SECOND, "the recovery", |world| {
            world.well() && pd.borrow().is_content()
        })
    }

    fn expect_no_locks(&mut self, trouble: Trouble) -> Outcome {
        // Without bounds, a scan meets all memory locks of its store.
        let scan = ScanLockRequest { max_version: self.stores.timestamp(), ..Default::default() };
        for (key, store) in self.load.keys().iter().flat_map(|key| STORES.map(|n| (key, n))) {
            let found: Option<ScanLockResponse> =
                self.stores.ask(store, key, "KvScanLock", &scan)?;
            let ScanLockResponse { error, locks, .. } = found.unwrap_or_default();
            if let Some(lock) = error.and_then(|error| error.locked).iter().chain(&locks).next() {
                return Err(Failure::broke(
                    "a lock stays behind",
                    format!("the fault {trouble:?} has healed, and all transactions are decided"),
                    format!("n{store} has a lock of {} on {}", lock.lock_version, show(&lock.key)),
                ));
            }
        }
        Ok(())
    }

    /// Repeats each read at its timestamp, now that all writes have landed.
    fn expect_same_reads(&mut self, trouble: Trouble) -> Outcome {
        for (read, value) in self.load.take_reads(&self.stores) {
            let GetRequest { key, version, .. } = &read.request;
            let again: GetResponse = self.stores.ask_leader(key, "KvGet", &read.request)?;
            if again.value != value {
                let (key, value) = (show(key), show(&value));
                return Err(Failure::broke(
                    "a read has missed a write below its timestamp",
                    format!("in {trouble:?}, n{} read {key} = {value} at {version}", read.store),
                    format!("the same read now finds {}", show(&again.value)),
                ));
            }
        }
        Ok(())
    }

    fn expect_service(&mut self, store: NodeId) -> Outcome {
        let pd = self.stores.pd.clone();
        for key in self.load.keys() {
            pd.borrow_mut().add_goal(&boundary(&key), Goal::Lead(store));
        }
        let goal = format!("leaders on n{store}");
        reach(&mut self.stores.world, 20 * SECOND, &goal, |_| pd.borrow().is_content())?;
        for key in self.load.keys() {
            let start = self.stores.timestamp();
            let write = prewrite(&key, start, Mode::OnePhase);
            let written: PrewriteResponse = self.stores.ask_leader(&key, "KvPrewrite", &write)?;
            expect_eq(|| format!("n{store} refuses a write"), &Vec::new(), &written.errors)?;

            let (version, value) = (self.stores.timestamp(), Bytes::from(start.to_string()));
            let get = GetRequest { key: key.clone(), version, ..Default::default() };
            let got: GetResponse = self.stores.ask_leader(&key, "KvGet", &get)?;
            expect_eq(|| format!("wrong value from a get at n{store}"), &value, &got.value)?;

            let scan =
                ScanRequest { start_key: key.clone(), limit: 1, version, ..Default::default() };
            let found: ScanResponse = self.stores.ask_leader(&key, "KvScan", &scan)?;
            let values: Vec<Bytes> = found.pairs.into_iter().map(|pair| pair.value).collect();
            expect_eq(|| format!("wrong values from a scan at n{store}"), &vec![value], &values)?;
        }
        Ok(())
    }
}
