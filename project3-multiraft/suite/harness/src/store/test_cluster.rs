//! The cluster under test: a simulated world and its scheduler, with the operations that tests
//! need.

use std::cell::{Ref, RefCell};
use std::fmt;
use std::rc::Rc;

use prost::Message as _;
use proto::errorpb;
use proto::kvrpcpb::{Context, RawGetRequest, RawGetResponse};
use proto::metapb::{Peer, Region, RegionEpoch};
use proto::raft_cmdpb::{
    AdminCmdType, AdminRequest, BatchSplitRequest, ChangePeerRequest, CmdType, PutRequest,
    RaftCmdRequest, RaftCmdResponse, RaftRequestHeader, Request, SplitRequest,
};
use sim::cluster::dialect::Answer;
use sim::cluster::protocol::{Cluster, Micros, NodeId, RegionView, Role, Status};
use sim::cluster::setup::{SECOND, Setup};
use sim::failure::{Failure, Outcome, show};
use sim::harness::Run;
use sim::history::{Op, OpResult};
use sim::world::{CallEnd, CallId, World};

use super::config::{FIRST, StoreConfig};
use super::dialect::{COMMANDER, ManyRegions};
use super::pd::{Goal, Pd};
use crate::notation;

/// A cluster with a scheduler.
pub struct TestCluster<'w, 'a> {
    pub world: World<'w, 'a>,
    pd: Rc<RefCell<Pd>>,
}

/// The outcome of a command.
pub enum CommandOutcome {
    /// The command was executed.
    Done(Box<RaftCmdResponse>),
    /// A region error: the command must be sent elsewhere or again.
    Region(Box<errorpb::Error>),
    /// Refused for good, with this reason. Failure texts show it.
    Refused(String),
    /// Any other outcome, for failure texts.
    Other(String),
}

impl CommandOutcome {
    /// Decodes a store's response.
    pub fn of(bytes: &[u8]) -> Self {
        match RaftCmdResponse::decode(bytes) {
            Ok(response) => match response.header.clone().and_then(|header| header.error) {
                Some(error) => CommandOutcome::Region(Box::new(error)),
                None => CommandOutcome::Done(Box::new(response)),
            },
            Err(error) => CommandOutcome::Other(error.to_string()),
        }
    }

    /// Decodes a store's response or status.
    pub(super) fn of_reply(reply: &Result<impl AsRef<[u8]>, Status>) -> Self {
        match reply {
            Ok(bytes) => CommandOutcome::of(bytes.as_ref()),
            Err(status) if status.definite => CommandOutcome::Refused(status.text.clone()),
            Err(status) => CommandOutcome::Other(format!("uncertain: {}", status.text)),
        }
    }

    /// Returns the regions in the answer to an admin command, or in an `EpochNotMatch`.
    pub fn regions(&self) -> Vec<Region> {
        match self {
            CommandOutcome::Done(response) => {
                let admin = response.admin_response.clone().unwrap_or_default();
                let changed = admin.change_peer.and_then(|change| change.region);
                changed.into_iter().chain(admin.splits.unwrap_or_default().regions).collect()
            }
            CommandOutcome::Region(error) => {
                error.epoch_not_match.clone().unwrap_or_default().current_regions
            }
            CommandOutcome::Refused(_) | CommandOutcome::Other(_) => Vec::new(),
        }
    }
}

impl fmt::Display for CommandOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CommandOutcome::Done(_) => f.write_str("a success")?,
            CommandOutcome::Region(error) => write!(f, "the region error `{}`", error.message)?,
            CommandOutcome::Refused(why) => write!(f, "the refusal `{why}`")?,
            CommandOutcome::Other(text) => f.write_str(text)?,
        }
        let regions = self.regions();
        if regions.is_empty() { Ok(()) } else { write!(f, " with {}", notation::regions(&regions)) }
    }
}

pub fn broke<T>(
    what: impl Into<String>,
    fact: impl Into<String>,
    contradiction: impl Into<String>,
) -> Outcome<T> {
    Err(Failure::broke(what, fact, contradiction))
}

impl<'w, 'a> TestCluster<'w, 'a> {
    pub fn new(run: &'w mut Run<'a, Cluster>, config: &StoreConfig) -> Outcome<Self> {
        Self::with(run, config.setup())
    }

    pub fn with(run: &'w mut Run<'a, Cluster>, setup: Setup) -> Outcome<Self> {
        let pd = Rc::new(RefCell::new(Pd::new()));
        let dialect = Box::new(ManyRegions { pd: pd.clone() });
        let world = World::new(run, setup, dialect)?;
        Ok(TestCluster { world, pd })
    }

    pub fn pd(&self) -> Ref<'_, Pd> {
        self.pd.borrow()
    }

    pub fn add_goal(&self, key: &[u8], goal: Goal) {
        self.pd.borrow_mut().add_goal(key, goal);
    }

    /// Waits until the first region has a leader that the scheduler knows, and that has applied its
    /// whole log. Before that, a leader rightly refuses membership changes.
    pub fn settle(&mut self) -> Outcome<NodeId> {
        let leader = self.led(b"")?;
        self.world.run_until(SECOND, |world| {
            world.view(leader, REGION).is_some_and(|view| view.applied == view.last)
        })?;
        Ok(leader)
    }

    /// Waits until the region with `key` has a leader that the scheduler knows.
    pub fn led(&mut self, key: &[u8]) -> Outcome<NodeId> {
        let pd = self.pd.clone();
        let leader = |world: &World<'_, '_>| {
            let pd = pd.borrow();
            let (region, leader) = pd.find(key)?;
            let view = world.view(leader.store_id, region.id)?;
            (view.role == Role::Leader).then_some(leader.store_id)
        };
        if self.world.run_until(10 * SECOND, |world| leader(world).is_some())? {
            return Ok(leader(&self.world).unwrap_or_default());
        }
        broke(
            "a region has no leader that the scheduler knows",
            format!(
                "the cluster ran without faults for ten seconds; the region has key {}",
                show(key)
            ),
            format!("the scheduler knows {}", self.pd().describe(key)),
        )
    }

    /// Waits until all goals are fulfilled.
    pub fn fulfil(&mut self, span: Micros) -> Outcome {
        let pd = self.pd.clone();
        if self.world.run_until(span, |_| pd.borrow().is_content())? {
            return Ok(());
        }
        broke(
            "the scheduler's orders are not carried out",
            format!("it has repeated them after every heartbeat for {} ms", span / 1_000),
            format!("it still waits for {}", self.pd().describe_goals()),
        )
    }

    /// Adds a goal, and waits until it is fulfilled.
    pub fn make(&mut self, key: &[u8], goal: Goal) -> Outcome {
        self.add_goal(key, goal);
        self.fulfil(15 * SECOND)
    }

    /// Returns the region with this key, as the scheduler knows it.
    pub fn region(&self, key: &[u8]) -> Region {
        self.pd.borrow().find(key).map(|(region, _)| region.clone()).unwrap_or_default()
    }

    /// Writes a value through the leader. Retries until the write succeeds.
    pub fn put(&mut self, key: &[u8], value: &[u8]) -> Outcome {
        let op = Op::Put(key.to_vec(), value.to_vec());
        self.insist(key, op, &OpResult::Written)
    }

    /// Checks that a read through the leader returns this value. Retries until the read is
    /// answered.
    pub fn expect(&mut self, key: &[u8], value: Option<&[u8]>) -> Outcome {
        let wanted = OpResult::Value(value.map(<[u8]>::to_vec));
        self.insist(key, Op::Get(key.to_vec()), &wanted)
    }

    fn insist(&mut self, key: &[u8], op: Op, wanted: &OpResult) -> Outcome {
        let mut last = String::new();
        for _ in 0..20 {
            let leader = self.led(key)?;
            let end = self.world.call(1, op.clone(), leader)?;
            match end.result() {
                Some(result) if result == wanted => return Ok(()),
                Some(result) => {
                    return broke(
                        "a request got a wrong answer",
                        format!("{op} at n{leader} must return {wanted}"),
                        format!("it returned {result}"),
                    );
                }
                None => last = notation::call_end(&end),
            }
            self.world.run_for(SECOND / 10)?;
        }
        broke(
            "a request is never answered",
            format!("{op} was sent twenty times to the leader that the scheduler knows"),
            format!("the last answer was {last}"),
        )
    }

    /// Returns the header of a request for the region with this key, to the peer on this store.
    pub fn header(&self, key: &[u8], to: NodeId) -> RaftRequestHeader {
        let region = self.region(key);
        let peer = region.peers.iter().find(|peer| peer.store_id == to).copied();
        RaftRequestHeader {
            region_id: region.id,
            peer,
            region_epoch: region.region_epoch,
            ..Default::default()
        }
    }

    /// Sends a command to this store without changing it.
    pub fn command(&mut self, to: NodeId, command: &RaftCmdRequest) -> Outcome<CommandOutcome> {
        self.pd.borrow_mut().command = Some(("RaftCmd".into(), command.encode_to_vec()));
        self.pd.borrow_mut().answered = None;
        let end = self.world.call(COMMANDER, Op::Get(b"~command".to_vec()), to)?;
        Ok(self.said(&end))
    }

    pub(crate) fn said(&self, end: &CallEnd) -> CommandOutcome {
        let answered = self.pd.borrow_mut().answered.take();
        match (end, answered) {
            (CallEnd::Status(status), _) if status.definite => {
                CommandOutcome::Refused(status.text.clone())
            }
            (_, Some(bytes)) => CommandOutcome::of(&bytes),
            (end, None) => CommandOutcome::Other(notation::call_end(end)),
        }
    }

    /// Returns this store's view of a region.
    pub fn view(&self, node: NodeId, region: u64) -> Option<&RegionView> {
        self.world.view(node, region)
    }

    /// Describes this store's peer of a region, for a failure.
    pub fn shown(&self, node: NodeId, region: u64) -> String {
        notation::view(self.view(node, region))
    }

    /// Returns the epoch of a region, as its leader sees it: `conf_ver` and `version`.
    pub fn epoch(&self, region: u64) -> (u64, u64) {
        let leader = self.world.leader(region).unwrap_or_default();
        self.world.view(leader, region).map_or((0, 0), |view| view.epoch)
    }

    /// Checks that the cluster is healthy, that every key belongs to a region with a leader, and
    /// that the clients' history is linearizable.
    pub fn finish(mut self) -> Outcome {
        self.world.finish()?;
        self.world.monitors().covers_all_keys()
    }
}

pub fn put_command(header: RaftRequestHeader, key: &[u8], value: &[u8]) -> RaftCmdRequest {
    let key = [b"r", key].concat();
    let put = PutRequest { cf: "default".into(), key: key.into(), value: value.to_vec().into() };
    let request = Request { cmd_type: CmdType::Put.into(), put: Some(put), ..Default::default() };
    RaftCmdRequest { header: Some(header), requests: vec![request], ..Default::default() }
}

pub fn change_command(
    header: RaftRequestHeader,
    kind: proto::eraftpb::ConfChangeType,
    peer: Peer,
) -> RaftCmdRequest {
    let change = ChangePeerRequest { change_type: kind.into(), peer: Some(peer) };
    admin(
        header,
        AdminRequest {
            cmd_type: AdminCmdType::ChangePeer.into(),
            change_peer: Some(change),
            ..Default::default()
        },
    )
}

pub fn split_command(header: RaftRequestHeader, splits: &[Cut]) -> RaftCmdRequest {
    let requests = splits.iter().map(|(key, region, peers)| SplitRequest {
        split_key: key.clone().into(),
        new_region_id: *region,
        new_peer_ids: peers.clone(),
        ..Default::default()
    });
    let splits = BatchSplitRequest { requests: requests.collect(), right_derive: true };
    admin(
        header,
        AdminRequest {
            cmd_type: AdminCmdType::BatchSplit.into(),
            splits: Some(splits),
            ..Default::default()
        },
    )
}

fn admin(header: RaftRequestHeader, admin: AdminRequest) -> RaftCmdRequest {
    RaftCmdRequest { header: Some(header), admin_request: Some(admin), ..Default::default() }
}

pub fn epoch(conf_ver: u64, version: u64) -> RegionEpoch {
    RegionEpoch { conf_ver, version }
}

/// A split point: the key, the new region's id, and the ids of its peers.
pub type Cut = (Vec<u8>, u64, Vec<u64>);

/// The first region's id.
pub const REGION: u64 = FIRST;

impl TestCluster<'_, '_> {
    /// Starts a command without waiting for its answer. [`TestCluster::said_of`] returns the
    /// outcome.
    pub fn begin_command(&mut self, to: NodeId, command: &RaftCmdRequest) -> CallId {
        self.pd.borrow_mut().command = Some(("RaftCmd".into(), command.encode_to_vec()));
        self.world.begin(COMMANDER, Op::Get(b"~command".to_vec()), to)
    }

    /// Returns the outcome of a command that was started.
    pub fn said_of(&self, call: CallId) -> CommandOutcome {
        match self.world.ended(call) {
            Some(CallEnd::Status(status)) if status.definite => {
                CommandOutcome::Refused(status.text.clone())
            }
            Some(CallEnd::Answered(Answer::Retry(text))) if text == "done" => {
                CommandOutcome::Done(Box::default())
            }
            Some(CallEnd::Answered(Answer::Retry(text))) => {
                let error = errorpb::Error { message: text.clone(), ..Default::default() };
                CommandOutcome::Region(Box::new(error))
            }
            other => CommandOutcome::Other(other.map_or("missing".into(), notation::call_end)),
        }
    }

    /// Checks that a key, which only one command writes, exists exactly if `written` is true.
    pub(crate) fn expect_any(&mut self, key: &[u8], written: bool) -> Outcome {
        let leader = self.led(key)?;
        // This read is not part of the clients' history, because commands are not.
        let header = self.header(key, leader);
        let found = self.peek(header, key, leader)?;
        if found == Some(written) || found.is_none() {
            return Ok(());
        }
        broke(
            "a write's answer does not match its effect",
            format!(
                "the client was told that the write {}",
                if written { "was executed" } else { "never happens" }
            ),
            format!("but key {} {}", show(key), if written { "does not exist" } else { "exists" }),
        )
    }

    fn peek(
        &mut self,
        header: RaftRequestHeader,
        key: &[u8],
        leader: NodeId,
    ) -> Outcome<Option<bool>> {
        let call = self.begin_get(leader, header, key);
        let patience = 10 * SECOND;
        self.world.run_until(patience, |world| world.ended(call).is_some())?;
        Ok(self.found())
    }

    /// Starts a read with this header, without waiting for its answer. Only one can run at a time.
    pub fn begin_get(&mut self, to: NodeId, header: RaftRequestHeader, key: &[u8]) -> CallId {
        let context = Context {
            region_id: header.region_id,
            region_epoch: header.region_epoch,
            peer: header.peer,
            ..Default::default()
        };
        let request = RawGetRequest {
            context: Some(context),
            key: key.to_vec().into(),
            ..Default::default()
        };
        self.pd.borrow_mut().command = Some(("RawGet".into(), request.encode_to_vec()));
        self.pd.borrow_mut().answered = None;
        self.world.begin(COMMANDER, Op::Get(b"~command".to_vec()), to)
    }

    /// Returns whether the read has found a value. Returns `None` if the read got no answer or a
    /// region error.
    pub fn found(&self) -> Option<bool> {
        let answered = self.pd.borrow_mut().answered.take();
        let response = answered.and_then(|bytes| RawGetResponse::decode(&bytes[..]).ok());
        response.filter(|r| r.region_error.is_none()).map(|r| !r.not_found)
    }
}
