//! Stories in which two features meet one ordinary fault, told step by step on real stores and nodes.
//!
//! A random storm rarely reaches these states. Each module has the stories of one rule, beside the
//! ordinary cases that the rule could harm. `net` is the scripted cluster below them.

mod forgotten;
mod group;
mod joint;
mod leases;
mod net;
mod parts;
mod removals;
mod snapshots;
mod splits;
