//! Three stores of project 4, and direct calls to any of them.

use std::cell::RefCell;
use std::rc::Rc;

use multiraft_harness::store::pd::{Pd, boundary};
use prost::Message;
use proto::kvrpcpb::{Context, RawGetRequest};
use sim::cluster::dialect::{Answer, Dialect, MessageInfo};
use sim::cluster::protocol::{Channel, Cluster, Micros, NodeId};
use sim::cluster::setup::{MS, SECOND};
use sim::failure::{Failure, Outcome, show};
use sim::harness::Run;
use sim::history::{Op, OpResult};
use sim::world::{CallId, World};
use txn_suite::harness::cluster::config::ClusterConfig;
use txn_suite::harness::cluster::messages::{FromOracle, ORACLE, ToOracle, decode, encode};
use txn_suite::harness::cluster::oracle::Oracle;

pub const STORES: [NodeId; 3] = [1, 2, 3];

/// The number of attempts at a call that a healed cluster must answer, a tenth of a second apart.
const ATTEMPTS: usize = 50;

/// The first byte of an encoded response with a region error, which is always field 1.
const REGION_ERROR_TAG: u8 = 0x0a;

/// Passes calls on unchanged: an operation is a put of the request under its method's name.
struct Direct(Rc<RefCell<Oracle>>);

impl Dialect for Direct {
    fn request(&mut self, _: u64, op: &Op, _: NodeId) -> (String, Vec<u8>) {
        let Op::Put(method, request) = op else { panic!("{op} is not a call") };
        (String::from_utf8_lossy(method).into(), request.clone())
    }

    fn answer(&mut self, _: u64, _: &Op, _: NodeId, response: &[u8]) -> Answer {
        Answer::Result(OpResult::Value(Some(response.to_vec())))
    }

    fn hears(
        &mut self,
        now: Micros,
        from: NodeId,
        to: NodeId,
        bytes: &[u8],
    ) -> Vec<(NodeId, Vec<u8>)> {
        self.0.borrow_mut().hears(now, from, to, bytes)
    }

    fn message(&mut self, from: NodeId, to: NodeId, channel: Channel, bytes: &[u8]) -> MessageInfo {
        self.0.borrow_mut().message(from, to, channel, bytes)
    }
}

pub struct Stores<'w, 'a> {
    pub world: World<'w, 'a>,
    pub pd: Rc<RefCell<Pd>>,
    oracle: Rc<RefCell<Oracle>>,
    /// The number of calls so far. Each has a client of its own.
    calls: u64,
}

impl<'w, 'a> Stores<'w, 'a> {
    /// Starts the stores. Odd-numbered seeds give them leases.
    pub fn start(run: &'w mut Run<'a, Cluster>) -> Outcome<Self> {
        let mut config = ClusterConfig { entry_nodes: 0, ..ClusterConfig::small() };
        config.stores.lease_read = !run.seed.is_multiple_of(2);
        let mut setup = config.setup();
        setup.clients.timeout = SECOND;
        setup.clients.deadline = 800 * MS;
        let pd = Rc::new(RefCell::new(Pd::new()));
        let oracle = Rc::new(RefCell::new(Oracle::beside(pd.clone())));
        let mut world = World::new(run, setup, Box::new(Direct(oracle.clone())))?;
        world.await_leader(10 * SECOND)?;
        world.run_for(SECOND)?;
        Ok(Stores { world, pd, oracle, calls: 0 })
    }

    pub fn timestamp(&mut self) -> u64 {
        let question = encode(&ToOracle::Timestamp(0));
        let answers = self.oracle.borrow_mut().hears(self.world.now(), 0, ORACLE, &question);
        let Some(FromOracle::Timestamp(_, ts)) = decode(&answers[0].1) else {
            panic!("the oracle has answered without a timestamp");
        };
        ts
    }

    /// Returns the store that leads a key's region, as far as the scheduler knows.
    pub fn leader(&self, key: &[u8]) -> NodeId {
        self.pd.borrow().find(&boundary(key)).map_or(STORES[0], |(_, leader)| leader.store_id)
    }

    /// Sends a request for a key's region to a store, which need not lead it.
    pub fn send(&mut self, to: NodeId, key: &[u8], method: &str, request: &impl Message) -> CallId {
        let context = self.pd.borrow().find(&boundary(key)).map(|(region, _)| Context {
            region_id: region.id,
            region_epoch: region.region_epoch,
            ..Default::default()
        });
        // Every request has its context in field 1.
        let mut bytes = request.encode_to_vec();
        bytes.extend(RawGetRequest { context, ..Default::default() }.encode_to_vec());
        self.calls += 1;
        self.world.begin(self.calls, Op::Put(method.into(), bytes), to)
    }

    /// Returns the response to a call, or `None` if there is none or it is a region error.
    pub fn response<R: Message + Default>(&self, call: CallId) -> Option<R> {
        let OpResult::Value(Some(bytes)) = self.world.ended(call)?.result()? else { return None };
        let is_region_error = bytes.first() == Some(&REGION_ERROR_TAG);
        (!is_region_error).then(|| R::decode(&bytes[..]).expect("the response fits its request"))
    }

    /// Sends a request like [`Stores::send`], and waits for its [`Stores::response`].
    pub fn ask<R: Message + Default>(
        &mut self,
        to: NodeId,
        key: &[u8],
        method: &str,
        request: &impl Message,
    ) -> Outcome<Option<R>> {
        let call = self.send(to, key, method, request);
        self.world.run_until(2 * SECOND, |world| world.ended(call).is_some())?;
        Ok(self.response(call))
    }

    /// Repeats a request until the leader of a key's region has answered it.
    pub fn ask_leader<R: Message + Default>(
        &mut self,
        key: &[u8],
        method: &str,
        request: &impl Message,
    ) -> Outcome<R> {
        for _ in 0..ATTEMPTS {
            if let Some(response) = self.ask(self.leader(key), key, method, request)? {
                return Ok(response);
            }
            self.world.run_for(100 * MS)?;
        }
        Err(Failure::broke(
            "a healed store does not serve",
            format!("n{} leads the region of {}", self.leader(key), show(key)),
            format!("{ATTEMPTS} calls of {method} got no answer, or a region error"),
        ))
    }
}
