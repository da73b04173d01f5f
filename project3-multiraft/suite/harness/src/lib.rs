//! The parts of project 3's harness that project 4 uses, too: the cluster of stores, and the notation.
//!
//! You can skip this crate. The graded tests are in `../src`, and reach it through `crate::harness`.

pub mod notation;
pub mod store;
