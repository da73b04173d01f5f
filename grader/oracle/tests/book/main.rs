//! Checks claims of the book against the reference. These tests are not graded.
//!
//! The examples are read from the chapters themselves, so a changed example is checked again.

#![allow(dead_code, reason = "each adapter is used in part")]

#[path = "../../../../project2-raftkv/raft/tests/adapters/mod.rs"]
mod project2;
#[path = "../../../../project4-txn/tests/adapters"]
mod project4 {
    mod other_regions;
    pub mod subject;
    mod time;
    mod tricky;
}
#[path = "../../../../project2-raftkv/own-raft/tests/adapters/mod.rs"]
mod track;

mod arrows;
#[path = "../../../play/src/book/motif.rs"]
mod motif;

mod cluster;
mod games;
mod histories;
mod questions;
mod raft_picture;
mod reasons;
mod resolve;
mod scripts;
mod stills;
mod store;
mod tours;
