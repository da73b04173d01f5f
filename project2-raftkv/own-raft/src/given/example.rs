//! A unit test to copy into a module of your own. `cargo test -p ownraft --lib` runs it.

use crate::{Body, Config, Effect, Node, Position, Raft, Saved};

#[test]
fn a_restarted_node_refuses_a_second_candidate() {
    let saved = Saved { term: 5, vote: Some(2), ..Saved::default() };
    let mut node = Node::start(Config::for_test(1, &[1, 2, 3]), saved);

    node.step(3, 5, Body::RequestVote { last: Position::default() });

    let refusal = Effect::Send { to: 3, term: 5, body: Body::Vote { granted: false } };
    let effects = node.take_effects();
    assert!(effects.contains(&refusal), "{effects:?}");
}
