//! Compares our servers with etcd and with bare redb: `cargo bench -p interop --bench rivals`.
//!
//! | part | compares |
//! |---|---|
//! | `cluster` | puts and reads of one Raft group with etcd |
//! | `regions` | puts into many regions with etcd; it also measures idle regions |
//! | `txn` | a bank with etcd, and one store with bare redb |
//! | `clients` | puts, gets, scans and transfers with etcd, through each system's official Go client |
//! | `loading` | loads of a fixed size with etcd, through the same clients |
//! | `engine` | the storage engine with bare redb |
//!
//! `RIVALS_PARTS` selects the parts ("cluster,regions,txn,clients,loading,engine"). Each part is a
//! module in `tables/`, which describes its load and its own variables.

mod common;
mod tables;

fn main() {
    for part in common::wanted("RIVALS_PARTS", "cluster,regions,txn,clients,loading,engine") {
        tables::run(&part);
    }
}
