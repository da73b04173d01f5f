//! 3X, extra credit: changing several members at once (paper, section 6; joint consensus).
//!
//! # The idea
//!
//! Changing one voter at a time has a price. Moving a replica to another store takes two changes:
//! add the new one, then remove the old one, or the other way round. In between, a region of three
//! has four voters or two. With two, it needs both. With four, it needs three, and stops if the old
//! replica and the new one fail together. Each change is safe, but the group tolerates fewer
//! failures between them.
//!
//! With joint consensus a group goes from any set of voters to any other in one change. It cannot
//! do so in one *step*, because nodes apply the change at different moments. {n1 n2 n3} and {n1 n4
//! n5} have majorities that share no node. So there is a phase in between with two sets of voters,
//! the old half and the new half. Each decision then needs a majority of *both*:
//!
//! ```text
//!   {n1 n2 n3}  --- enter --->  {n1 n4 n5, outgoing n1 n2 n3}  --- leave --->  {n1 n4 n5}
//!    old alone                      both must agree                            new alone
//! ```
//!
//! A majority of the old half alone and a joint majority share a node in the old half. A joint
//! majority and a majority of the new half alone share one in the new half. The old half alone and
//! the new half alone never decide at the same time: both must first commit the entry that ends the
//! joint phase.
//!
//! # What is new
//!
//! | file | contents | holes |
//! |---|---|---|
//! | [`quorum`] | [`Joint`]: both halves must agree | 3X.quorum |
//! | [`conf`] | the members after entering and after leaving | 3X.enter, 3X.leave |
//! | [`node`] | [`JointNode`]: wraps a [`MemberNode`](super::MemberNode), which wraps the core | 3X.apply, 3X.propose, 3X.go, 3X.sift, 3X.auto_leave |
//!
//! The core needs no edit: it asks the [`Quorum`](raftcore::Quorum) that its `Config` creates for a
//! configuration. The rules of 3A still hold: a change takes effect when it is applied, there is
//! one change at a time, and a node with a committed but unapplied change does not campaign. So the
//! configurations of any two candidates or leaders are at most one *step* apart. Entering is one
//! step and leaving is another.
//!
//! One rule is new: **a leader needs a vote in the new half to leave the old half.** A leader
//! without one would apply the end of the joint phase, and then be destroyed. Perhaps no other node
//! knows yet that the end is committed. If the old half had two voters, the remaining one would
//! wait forever for the vote of a destroyed node. So a leader that is about to lose its vote first
//! hands over to a voter that stays.
//!
//! # What a store must ensure
//!
//! Nodes count votes by the configuration that they have *applied*. A remaining member that has not
//! learned that the end is committed still needs votes of the old half. So replicas of the old half
//! must be able to vote until all remaining members know. If a store destroys two of three as soon
//! as one member reports them removed, the others may be left without a majority. (With one change
//! at a time, the old group has a majority without the removed node.) raft-rs has a second
//! solution: its votes carry the commit index.
//!
//! # The names
//!
//! The names are those of etcd and raft-rs. `voters` is the new half and `voters_outgoing` the old
//! half. A voter of the old half that becomes a learner waits in `learners_next`, because a node is
//! never voter and learner at once. `auto_leave` means that the leader ends the joint phase
//! automatically. The wire format is `eraftpb`'s, and raft-rs passes the tests of this stage.
//!
//! # Left out
//!
//! The stores of 3B move their regions one replica at a time, as early versions of TiKV did. They
//! do not support the scheduler's `ChangePeerV2` and its operators.

#![allow(dead_code, unused_imports, reason = "stage 3X may stay unwritten")]

pub mod conf;
pub mod node;
pub mod quorum;

pub use node::JointNode;
pub use quorum::Joint;
