//! For stage 3B: a whole cluster with a scripted scheduler, and one store on a bench.
//!
//! - [`config`]: the settings of a store. The world passes them on without reading them.
//! - [`messages`] and [`pd`]: the scheduler, which the world simulates.
//! - [`dialect`]: clients that use the raw API and find regions through the scheduler.
//! - `test_cluster`: the cluster under test, with its world and scheduler.
//! - `bench` and `script`: a single store, whose messages and disk the test controls.
//! - `cases`: the contracts on every small case, with many cases on one bench.
//! - `describe` and `narrator`: the calls and states that a failure and a trace of the bench show.
//! - `member_steps` and `split_steps`: steps that several tests share.

pub mod bench;
pub mod cases;
pub mod config;
mod describe;
pub mod dialect;
pub mod member_steps;
pub mod messages;
mod narrator;
pub mod pd;
pub mod script;
pub mod split_steps;
pub mod test_cluster;
