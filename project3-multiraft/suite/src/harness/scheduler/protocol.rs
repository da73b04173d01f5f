//! The protocol between the judge and a scheduler.
//!
//! Requests, answers and orders are encoded `pdpb` messages, so the judge can test any scheduler
//! that speaks TiKV's protocol. The scheduler's saved data is a set of key-value pairs. The judge
//! acts as its disk, and after a crash it keeps what a disk would keep.

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use sim::seam::Protocol;

/// The protocol of stage 3C.
pub struct Scheduler;

impl Protocol for Scheduler {
    type Input = Input;
    type Effect = Effect;

    fn describe(input: &Input) -> String {
        super::describe::input(input)
    }
}

/// The time on both clocks, in milliseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Now {
    /// The time since the process started. It never steps back.
    pub uptime: u64,
    /// The time since 1970 by the machine's clock, which may step.
    pub wall: u64,
}

/// The settings of a scheduler. The names are those of its configuration.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Settings {
    pub max_replicas: u64,
    pub max_store_down_time: u64,
    pub disconnect_after: u64,
    pub leader_schedule_limit: u64,
    pub region_schedule_limit: u64,
    pub replica_schedule_limit: u64,
    pub store_limit: u64,
    pub by_count: bool,
    pub leader_operator_timeout: u64,
    pub region_operator_timeout: u64,
    pub seed: u64,
}

impl Default for Settings {
    /// Returns settings with all schedulers off and without effective store limits.
    fn default() -> Self {
        Settings {
            max_replicas: 3,
            max_store_down_time: 600_000,
            disconnect_after: 20_000,
            leader_schedule_limit: 0,
            region_schedule_limit: 0,
            replica_schedule_limit: 0,
            store_limit: 1_000_000,
            by_count: false,
            leader_operator_timeout: 10_000,
            region_operator_timeout: 600_000,
            seed: 1,
        }
    }
}

/// A step of an operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Adds a learner: store and peer id.
    AddLearner(u64, u64),
    /// Adds a voter: store and peer id.
    AddPeer(u64, u64),
    /// Promotes a learner: store and peer id.
    Promote(u64, u64),
    /// Transfers leadership to this store.
    Transfer(u64),
    /// Removes the peer on this store.
    Remove(u64),
}

/// A change that an administrator asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Moves a peer from one store to another.
    Move(u64, u64),
    /// Adds a peer on this store.
    Add(u64),
    /// Removes the peer on this store.
    Remove(u64),
    /// Transfers leadership to this store.
    Transfer(u64),
}

/// A call that is not an RPC. It gives the region of a heartbeat to `RegionMap::put`, on a map of
/// its own, which [`Input::Open`] empties. The answer is a text: the result, the map's regions, the
/// peers on stores 1 and 2, and the leaders, the pending peers and the size of store 2.
pub const PUT_REGION: &str = "RegionMap::put";

/// A call that is not an RPC. It calls `Proposal::steps`. Its request and its answer are frames of
/// `sim::seam`, as are those of [`PLACES`] and [`HISTORY`].
///
/// The request has an encoded heartbeat, the [`Change`]s, and the stores whose learners are then
/// promoted. The answer has the [`Step`]s, and the number of ids that were drawn.
pub const PLAN: &str = "Proposal::steps";

/// The first id that a call of [`PLAN`] draws. The next ones follow without gaps.
pub const FIRST_PLAN_ID: u64 = 901;

/// A call that is not an RPC. The answer has the ids of the stores that `StoreInfo::is_target`
/// accepts, and of those that `StoreInfo::is_source` accepts.
pub const PLACES: &str = "StoreInfo::is_target and is_source";

/// A call that is not an RPC. The answer has the `OperatorStatus` of each operator that has ended.
pub const HISTORY: &str = "Operators::history";

/// An input to the scheduler.
#[derive(Debug, Serialize, Deserialize)]
pub enum Input {
    /// Start with the saved data on disk.
    Open {
        settings: Settings,
        /// The pairs that earlier processes have saved.
        saved: Vec<(ByteBuf, ByteBuf)>,
        now: Now,
    },
    /// Handle these calls, one after the other. Each has the name of an RPC and an encoded request.
    /// A `RegionHeartbeat` or a `Tso` is one item of its stream.
    Calls(Vec<(String, ByteBuf)>, Now),
    /// Time has passed.
    Tick(Now),
    /// An administrator asks for changes to a region.
    Admin(u64, Vec<Change>, Now),
    /// An administrator asks to empty a store.
    RemoveStore(u64, Now),
    /// Check one step against a region, which is given as an encoded `RegionHeartbeatRequest`.
    Look(Step, ByteBuf),
    /// Check one operator against a region.
    Advance {
        /// The steps of a new operator. Without steps, the operator of the last such input
        /// continues, and `at`, `conf_ver` and `started` are ignored.
        steps: Vec<Step>,
        /// The index of the current step.
        at: u64,
        /// The region's `conf_ver` when the operator was created.
        conf_ver: u64,
        /// The time when the operator was created, in uptime.
        started: u64,
        /// The region, as an encoded `RegionHeartbeatRequest`.
        region: ByteBuf,
        /// The current uptime.
        now: u64,
        /// The operator's timeout, in milliseconds.
        timeout: u64,
    },
}

/// An effect that the scheduler reports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Effect {
    /// Save these pairs. A key without a value is deleted.
    Save {
        /// The writes, in this order.
        writes: Vec<(ByteBuf, Option<ByteBuf>)>,
        /// True if the effects that follow must wait until the writes are durable.
        sync: bool,
    },
    /// Send this `RegionHeartbeatResponse` to the store of its `target_peer`.
    Order(ByteBuf),
    /// The answer to a call. For a `RegionHeartbeat` it is only a header. For a `Tso` that ends the
    /// stream, it is the error's type and text.
    Answer(Result<ByteBuf, String>),
    /// The result of [`Input::Admin`] or [`Input::RemoveStore`]: accepted, or the reason for the
    /// refusal.
    Planned(Result<(), String>),
    /// The result of [`Input::Look`]: true if the step is done, and the step's order. The order is
    /// empty if no operator would ask for it, because the step is done or has an obstacle.
    Looked(bool, ByteBuf),
    /// The result of [`Input::Advance`]: the number of steps that are done, and the next order or
    /// the final `OperatorStatus`.
    Advanced(u64, Result<ByteBuf, i32>),
}
