//! Tests for grading a class. Most of them use the toy course of the grader's own tests, which
//! builds in a second. `examples/forty.rs` grades a class with the real course.

#[path = "../../../sim/base/src/skip.rs"]
mod skip;
mod support;

mod bases;
mod cases;
mod checkpoints;
mod documented;
mod encodings;
mod exam;
mod folders;
mod formats;
mod hostile;
mod layouts;
mod machine;
mod manifests;
mod ordinary;
mod plans;
mod privacy;
mod refusals;
mod releases;
mod rosters;
mod routes;
mod semester;
mod shards;
mod staged;
mod sums;
mod tables;
mod toy;
mod walls;
