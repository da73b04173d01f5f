//! Configuration of the simulated worlds.

use multiraft_harness::store::config::StoreConfig;
use serde::{Deserialize, Serialize};
use sim::cluster::protocol::NodeId;
use sim::cluster::setup::{ClientRules, SECOND, Setup};

/// The kind of a node, with its configuration.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum NodeConfig {
    /// A store. Contains the encoded configuration of project 3.
    Store(Vec<u8>),
    /// An entry node, which runs coordinators.
    Entry(CoordinatorConfig),
}

/// The settings of the coordinators on an entry node. Times are in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CoordinatorConfig {
    /// The time to live of a lock.
    pub lock_ttl: u64,
    /// True if the coordinator tries to commit in one phase.
    pub one_pc: bool,
    /// The number of times that a request is sent.
    pub tries: u32,
    /// The time after which the coordinator no longer waits for an answer.
    pub timeout: u64,
}

impl NodeConfig {
    fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("a plain enum has bytes")
    }

    /// Decodes the configuration that a [`Setup`] contains for a node.
    ///
    /// # Errors
    /// If the bytes are not a `NodeConfig`.
    pub fn decode(bytes: &[u8]) -> Result<Self, impl std::error::Error + use<>> {
        postcard::from_bytes(bytes)
    }
}

/// A world of stores and entry nodes.
#[derive(Debug, Clone)]
pub struct ClusterConfig {
    /// The configuration of the stores.
    pub stores: StoreConfig,
    /// The number of entry nodes.
    pub entry_nodes: u64,
    /// The settings of each entry node.
    pub coordinators: CoordinatorConfig,
}

/// The id of the first entry node.
pub const ENTRY_NODE: NodeId = 11;

/// The longest duration of a transaction, in microseconds; its client gives up after that. Garbage
/// collection only removes versions that are older than this.
pub const TIMEOUT: u64 = 4 * SECOND;

impl ClusterConfig {
    /// Three stores with one replica each, and two entry nodes.
    pub fn small() -> Self {
        let coordinators =
            CoordinatorConfig { lock_ttl: 1_000, one_pc: false, tries: 12, timeout: 700 };
        ClusterConfig { stores: StoreConfig::new(3, 3), entry_nodes: 2, coordinators }
    }

    /// Returns the setup of the world.
    pub fn setup(&self) -> Setup {
        let mut setup = self.stores.setup();
        for config in setup.nodes.values_mut() {
            *config = NodeConfig::Store(std::mem::take(config)).encode();
        }
        let node = NodeConfig::Entry(self.coordinators).encode();
        for id in (ENTRY_NODE..).take(usize::try_from(self.entry_nodes).unwrap_or_default()) {
            setup.nodes.insert(id, node.clone());
            setup.entry_nodes.push(id);
        }
        // Each element may be appended only once, so clients never repeat a transaction whose
        // outcome is unknown.
        setup.clients = ClientRules {
            timeout: TIMEOUT + SECOND,
            deadline: TIMEOUT,
            retry_unknown: 0,
            ..ClientRules::default()
        };
        setup
    }
}
