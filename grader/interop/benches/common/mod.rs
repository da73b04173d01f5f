//! Shared code of both benches: their settings, and a cluster of `tinykv` processes.

#[path = "../../tests/cluster/txn_cluster/cluster.rs"]
pub mod cluster;

use std::str::FromStr;

pub use cluster::Cluster;

/// Runs a bench under `cargo bench`. `cargo test --benches` also runs the programs, but only to
/// check that they start.
pub fn run_if_measuring(bench: impl Future<Output = ()>) {
    if std::env::args().any(|arg| arg == "--bench") {
        tokio::runtime::Runtime::new().expect("threads can be started").block_on(bench);
    }
}

/// Reads a comma-separated list from the environment.
pub fn wanted(name: &str, default: &str) -> Vec<String> {
    let text = std::env::var(name).unwrap_or_else(|_| default.into());
    text.split(',').map(str::to_owned).collect()
}

/// Reads a comma-separated list of numbers from the environment. It may be empty.
pub fn numbers<N: FromStr>(name: &str, default: &str) -> Vec<N> {
    let parse = |n: String| n.parse().unwrap_or_else(|_| panic!("{name}: `{n}` is not a number"));
    wanted(name, default).into_iter().filter(|n| !n.is_empty()).map(parse).collect()
}
