//! The parts of the bench `rivals`, and the systems that they compare ours with.

mod bare;
mod clients;
mod cluster;
mod engine;
mod etcd;
mod etcd_bank;
mod loading;
mod measure;
mod processor;
mod regions;
mod txn;

use raftkv::server::Allocator;

use crate::common::run_if_measuring;

/// The allocator of `tinykv bench`, so that etcd's clients have no disadvantage.
#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// Runs one part and prints its tables.
pub fn run(part: &str) {
    match part {
        "cluster" => run_if_measuring(cluster::run()),
        "regions" => run_if_measuring(regions::run()),
        "txn" => run_if_measuring(txn::run()),
        "clients" => run_if_measuring(clients::run()),
        "loading" => run_if_measuring(loading::run()),
        "engine" => engine::run(),
        other => panic!(
            "RIVALS_PARTS: `{other}` is not cluster, regions, txn, clients, loading or engine"
        ),
    }
}
