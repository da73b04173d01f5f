//! The program under test: handles the suites' inputs with this crate, as the table in
//! `raft_harness::protocol` specifies.

use raft_harness::protocol::{self, Durable, Effect, Input, Level, RaftNode};
use raft_harness::world::self_check;
use raftcore::{Error, MemStorage, RawNode, Ready};
use sim::seam::Subject;

use super::by_hand::ByHand;
use super::whole::{handle, opened};

/// A node that was started, or that [`Input::Start`] will start.
#[derive(Default)]
pub enum Node {
    #[default]
    Absent,
    /// In stages 2AA and 2AB, there is no `RawNode` yet.
    ByHand(Box<ByHand>),
    Whole(Box<Whole>),
}

/// A node, and the Ready that was taken last, until it is stored.
pub struct Whole {
    node: RawNode<MemStorage>,
    taken: Option<Ready>,
}

impl Subject<RaftNode> for Node {
    fn handle(&mut self, input: Input) -> Vec<Effect> {
        let effect = match (input, &mut *self) {
            (Input::Start(config, durable), _) => {
                let started = start(config, durable).map(|node| *self = node);
                Effect::Done(started.map_err(|error| error.to_string()))
            }
            (input, Node::ByHand(node)) => node.handle(input),
            (input, Node::Whole(whole)) => handle(&mut whole.node, &mut whole.taken, input),
            (_, Node::Absent) => panic!("the judge sent an input before it started the node"),
        };
        self_check(|| match self {
            Node::Absent => {}
            Node::ByHand(node) => node.check_invariants(),
            Node::Whole(whole) => whole.node.check_invariants(),
        });
        vec![effect]
    }
}

fn start(config: protocol::Config, durable: Durable) -> Result<Node, Error> {
    let level = config.level;
    let (config, store) = opened(config, durable)?;
    Ok(match level {
        Level::Election | Level::Log => Node::ByHand(Box::new(ByHand::new(config, store, level)?)),
        Level::Node => {
            Node::Whole(Box::new(Whole { node: RawNode::new(config, store)?, taken: None }))
        }
    })
}
