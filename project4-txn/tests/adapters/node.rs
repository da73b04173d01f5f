//! A node in the simulated clusters of stage 4D. It is a store, or an *entry node*, which runs the
//! coordinators of transactions.

use sim::cluster::protocol::{Cluster, Effect, Event, Input};
use sim::seam::Subject;
use txn_suite::harness::cluster::config::NodeConfig;

use super::entry_node::EntryNode;
use super::serve::Served;
use super::store::Life;

/// The node under test. `Open` decides what it is.
#[derive(Default)]
pub enum Node {
    #[default]
    Closed,
    Store(Box<Life<Served>>),
    Entry(Box<EntryNode>),
}

impl Subject<Cluster> for Node {
    fn handle(&mut self, input: Input) -> Vec<Effect> {
        let Input { now, event, look } = input;
        let event = match event {
            Event::Open(mut open) => match NodeConfig::decode(&open.config) {
                Ok(NodeConfig::Store(config)) => {
                    *self = Node::Store(Box::default());
                    open.config = config.into();
                    Event::Open(open)
                }
                Ok(NodeConfig::Entry(config)) => {
                    *self = Node::Entry(Box::new(EntryNode::new(config)));
                    return Vec::new();
                }
                Err(error) => panic!("cannot decode the configuration: {error}"),
            },
            event => event,
        };
        match self {
            Node::Store(life) => life.handle(Input { now, event, look }),
            Node::Entry(entry_node) => entry_node.handle(event, now),
            Node::Closed => panic!("the simulation must open the node first"),
        }
    }
}
