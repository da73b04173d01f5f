//! Three stores of either project, and the steps that the tests share.

use std::cell::RefCell;
use std::rc::Rc;

use multiraft_harness::store::config::StoreConfig;
use multiraft_harness::store::dialect::ManyRegions;
use multiraft_harness::store::pd::{Goal, Pd};
use sim::cluster::faults::{Cut, Fault, Who};
use sim::cluster::plan::{Mix, Plan, PlannedOp};
use sim::cluster::protocol::{Cluster, NodeId};
use sim::cluster::setup::{MS, SECOND};
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::history::Op;
use sim::world::World;

pub struct Group<'w, 'a> {
    pub world: World<'w, 'a>,
    /// The store that has the accident. It may be a leader.
    pub victim: NodeId,
    /// The scheduler of project 3.
    pub pd: Rc<RefCell<Pd>>,
    /// The id of the last client so far.
    clients: u64,
}

impl<'w, 'a> Group<'w, 'a> {
    /// Starts the stores, with leases. Project 3 splits its region. With even-numbered seeds, the
    /// logs are truncated often, so stores catch up from snapshots. With odd-numbered seeds, the
    /// logs are never truncated.
    pub fn start(run: &'w mut Run<'a, Cluster>, project: u8) -> Outcome<Self> {
        Self::start_with(run, project, |_| ())
    }

    /// Works like [`Group::start`], with changed settings for project 3.
    pub fn start_with(
        run: &'w mut Run<'a, Cluster>,
        project: u8,
        change: impl FnOnce(&mut StoreConfig),
    ) -> Outcome<Self> {
        let limits = if run.seed.is_multiple_of(2) { (12, 1 << 20) } else { (1 << 20, 1 << 30) };
        let pd = Rc::new(RefCell::new(Pd::new()));
        let mut world = if project == 2 {
            let mut config = raftkv_harness::config::StoreConfig::new(3);
            (config.disciplined, config.lease_read) = (true, true);
            (config.gc_entries, config.gc_bytes) = limits;
            World::new(run, config.setup(), raftkv_harness::dialect::dialect())?
        } else {
            let mut config = StoreConfig::new(3, 3);
            (config.disciplined, config.lease_read) = (true, true);
            (config.gc_entries, config.gc_bytes) = limits;
            change(&mut config);
            pd.borrow_mut().add_goal(b"k4", Goal::Split(b"k4".to_vec()));
            World::new(run, config.setup(), Box::new(ManyRegions { pd: pd.clone() }))?
        };
        world.await_leader(10 * SECOND)?;
        world.run_for(SECOND)?;
        let victim = *world.rng().pick(&[1, 2, 3]);
        Ok(Group { world, victim, pd, clients: 1 })
    }

    /// Starts two clients, and returns while they may still be working.
    pub fn load(&mut self) -> Outcome {
        let mut ops = Vec::new();
        for _ in 0..2 {
            self.clients += 1;
            for number in 0..10 {
                let op = Mix::KV.draw(self.world.rng(), self.clients, number);
                ops.push(PlannedOp { client: self.clients, think: 10 * MS, op });
            }
        }
        let length = (50 + self.world.rng().below(150) as u64) * MS;
        self.world.play(&Plan { faults: Vec::new(), ops, length })
    }

    /// Writes a value, and retries until a store acknowledges it.
    pub fn put(&mut self, value: &[u8]) -> Outcome {
        self.put_at(b"probe", value)
    }

    /// Works like [`Group::put`], for any key.
    pub fn put_at(&mut self, key: &[u8], value: &[u8]) -> Outcome {
        for node in (1..=3).cycle().take(90) {
            let op = Op::Put(key.to_vec(), value.to_vec());
            if self.world.call(1, op, node)?.result().is_some() {
                return Ok(());
            }
            self.world.run_for(100 * MS)?;
        }
        Err(Failure::broke("the group accepts no write", "a majority runs", "90 attempts failed"))
    }

    /// Crashes the victim. Returns the fault for [`Group::restart`].
    pub fn crash(&mut self, cut: Cut) -> Outcome<usize> {
        self.world.fault(Fault::Crash(Who::Node(self.victim), cut), None)
    }

    /// Starts the victim again, and gives it time to open its files.
    pub fn restart(&mut self, crash: usize) -> Outcome {
        self.world.heal(crash)?;
        self.world.run_for(100 * MS)
    }

    /// Returns a copy of one of the victim's files.
    pub fn copy(&self, file: &str) -> Vec<u8> {
        self.world.synced(self.victim, file).expect("a store has all its files").to_vec()
    }

    /// Checks that the victim has refused to start, with a reason that contains `word`.
    pub fn expect_refusal(&self, word: &str) -> Outcome {
        match self.world.refusal(self.victim) {
            Some(why) if why.contains(word) => Ok(()),
            other => Err(Failure::broke(
                "a store does not report its damaged files",
                format!("n{} must refuse to start, and mention {word:?}", self.victim),
                other.map_or("it has started".into(), |why| format!("it reported: {why}")),
            )),
        }
    }

    /// Checks that the group still serves clients, then recovers and has a linearizable history.
    pub fn finish(mut self) -> Outcome {
        self.put(b"last")?;
        self.load()?;
        self.world.finish()
    }
}
