//! Tests the binary `tinykv` as people use it: a playground, `ctl`, `bench`, and the dashboard in a
//! browser.

mod bench;
mod ctl;
pub mod dashboard;
mod dashboard_facts;
mod experiments;
mod garbage;
mod losses;
pub mod running;
