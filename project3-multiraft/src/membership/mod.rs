//! 3A: a Raft node whose members can change and whose leader can hand over.
//!
//! # The idea
//!
//! The core of project 2 accepts new members at any time, but does not know *when* a change is
//! safe. This module does. [`MemberNode`] wraps the core's `RawNode` and controls its three inputs:
//! `step`, `tick` and `propose`. It checks each input before the core receives it, and looks at the
//! core's state afterwards. Project 2 needs no edit.
//!
//! # How the members change
//!
//! One voter changes at a time (thesis 4.1). If two sets of voters differ in one node, any majority
//! of one shares a node with any majority of the other. So the old group and the new group can
//! never decide differently. A change is an entry of the log, like a write, and takes effect when a
//! node *applies* it. (In the paper, a change takes effect when it is appended. Applying is later,
//! but happens at the same log position on all nodes. etcd and TiKV do the same.) Three rules make
//! that safe:
//!
//! 1. A leader's log contains at most one change that the leader has not applied. The leader keeps
//!    the index of the last change in `pending_conf_index`. A new leader does not know the tail
//!    that it inherited. So it treats the last entry of its log, the first one of its own term, as
//!    a change.
//! 2. A node that knows of a committed change but has not applied it does not campaign: it would
//!    count the votes of an outdated group.
//! 3. A change that breaks a rule never enters the log. A local proposer gets an error. In a
//!    message that a follower forwarded, such a change is replaced by an empty entry.
//!
//! Rules 1 and 2 together mean: a node with change number *n* in its log has applied change number
//! *n - 1* before it asks for a vote. So the groups of any two candidates or leaders are at most
//! one change apart.
//!
//! # How a leader hands over
//!
//! The leader learns its successor from [`MembershipNode::transfer_leader`] or a
//! `MsgTransferLeader`. From then on it refuses proposals, so that the successor can catch up. Once
//! the successor has the whole log, the leader sends it a `MsgTimeoutNow`, which means "your
//! election timeout is over". The successor campaigns at once. No other log is longer, so the
//! successor is very likely to win. If it has not won within an election timeout, the leader
//! cancels the transfer and continues (thesis 3.10).
//!
//! | file | contents |
//! |---|---|
//! | [`seam`] | [`MembershipNode`]: the interface that project 3's peers use |
//! | [`node`] | [`MemberNode`]: checks the three inputs, and keeps the leader's state |
//! | [`conf`] | computing and applying changes, and keeping outdated nodes from campaigning |
//! | [`change`] | proposing a change |
//! | [`transfer`] | handing over leadership |
//! | [`error`] | the errors |
//! | [`joint`] | several members at once: extra credit, stage 3X |
//!
//! # Invariants
//!
//! - On a leader, `pending_conf_index` is at or after the last change in the log, and never
//!   decreases during a leadership.
//! - A transfer belongs to one leadership: a node that does not lead has no transferee.
//!
//! # Left out
//!
//! A learner is promoted on request, even if it has not caught up. The scheduler checks its
//! progress first. Changing one voter at a time has a price: while a replica moves, a region of
//! three has four voters or two for a while. TiKV avoids this with joint consensus
//! (paper, section 6). [`joint`] implements it as extra credit, and the stores of 3B do not use it.

pub mod change;
pub mod conf;
pub mod error;
pub mod joint;
pub mod node;
pub mod seam;
pub mod transfer;

pub use error::{Error, Result};
pub use node::{MemberNode, Node};
pub use seam::{MemberStatus, MembershipNode};
