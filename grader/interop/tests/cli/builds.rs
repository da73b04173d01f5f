//! A student's commands share their builds on each system. Cargo's unit graph lists what a command
//! would compile for a system, so this test needs no compiler for it.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;

use grader::grading::cargo_build;
use serde_json::Value;

/// The commands, in the order in which a student meets them.
const COMMANDS: [&str; 11] = [
    "build -p grader --bin grade",
    "build -p author",
    "build --no-default-features --test main -p warmup -p standalone",
    "build --no-default-features --test main -p raftcore",
    "build --no-default-features --test main -p raftkv",
    "build --no-default-features --test main -p multiraft",
    "build --no-default-features --test main -p txn",
    "build -p play",
    "build -p launcher",
    "build --profile test --bin tinykv",
    "test",
];

/// The libraries that take long to compile, or that have such libraries above them.
const SHARED: [&str; 13] = [
    "clap",
    "redb",
    "serde_json",
    "sim_base",
    "sim",
    "raftcore",
    "raft_harness",
    "raftkv_harness",
    "multiraft_harness",
    "raft_suite",
    "raftkv_suite",
    "multiraft_suite",
    "txn_suite",
];

/// Returns a number that differs if the unit or one of its dependencies is built in another way.
fn identity(units: &[Value], at: usize, known: &mut BTreeMap<usize, u64>) -> u64 {
    if let Some(identity) = known.get(&at) {
        return *identity;
    }
    let (mut unit, mut hasher) = (units[at].clone(), DefaultHasher::new());
    for dependency in unit["dependencies"].take().as_array().unwrap() {
        let at = dependency["index"].as_u64().unwrap().try_into().unwrap();
        identity(units, at, known).hash(&mut hasher);
    }
    unit["profile"]["name"].take();
    unit.to_string().hash(&mut hasher);
    *known.entry(at).or_insert(hasher.finish())
}

#[test]
fn no_command_compiles_a_shared_library_again() {
    for system in ["x86_64-unknown-linux-gnu", "aarch64-apple-darwin", "x86_64-pc-windows-msvc"] {
        let mut first = BTreeMap::new();
        for command in COMMANDS {
            let mut cargo =
                cargo_build::command(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../.."));
            cargo.args(command.split(' ')).args(["--target", system, "--unit-graph"]);
            let output =
                cargo.arg("-Zunstable-options").env("RUSTC_BOOTSTRAP", "1").output().unwrap();
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            let graph: Value = serde_json::from_slice(&output.stdout).unwrap();
            let (units, mut known) = (graph["units"].as_array().unwrap(), BTreeMap::new());
            for (at, unit) in units.iter().enumerate().filter(|(_, unit)| unit["mode"] == "build") {
                let Some(name) = SHARED.iter().find(|name| unit["target"]["name"] == **name) else {
                    continue;
                };
                let built = identity(units, at, &mut known);
                assert!(
                    *first.entry(name).or_insert(built) == built,
                    "on {system}, `cargo {command}` compiles {name} again. A crate below it has \
                     other features; turn them on in grader/sim/base/Cargo.toml"
                );
            }
        }
        assert_eq!(first.len(), SHARED.len());
    }
}
