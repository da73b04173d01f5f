//! Runs the stores of projects 2 and 3 with damaged files, clock jumps, sick machines, and the
//! largest keys and values. The storms run them with a server's settings. Two of them add the real
//! scheduler, and one the transactions of project 4.
//!
//! These tests check given code, so they are not graded. `cargo test` runs two seeds of each.
//! `docs/src/extending.md` has the command that runs more seeds.

#![allow(clippy::duplicate_mod, reason = "each project's adapter includes `files.rs`")]

mod cases;
mod encounters;
mod group;
mod healing;
mod majority;
mod sickness;
mod storms;

#[path = "../../../../project2-raftkv/tests/adapters"]
mod project2 {
    #[allow(dead_code)]
    mod calls;
    mod cause;
    pub mod files;
    mod jobs;
    mod life;
    mod look;
    pub mod subject;
    mod view;
}

#[path = "../../../../project3-multiraft/tests/adapters"]
mod project3 {
    pub mod store;
}

#[allow(dead_code, reason = "the storm uses only the stores of project 4")]
#[path = "../../../../project4-txn/tests/adapters/mod.rs"]
mod project4;

use std::process::ExitCode;

use serde_bytes::ByteBuf;
use sim::cluster::protocol::{Cluster, Effect, Event, Input};
use sim::harness::{run_suites, suite};
use sim::seam::Subject;

/// Lists test functions that take the project's number. `$file` is their source.
macro_rules! list {
    ($file:literal, $project:ident: $($name:ident,)+) => {
        vec![$(sim::harness::Test {
            name: format!("project{}::{}", $project, stringify!($name)),
            source: include_str!($file),
            run: |run| $name(run, $project),
        }),+]
    };
}
use list;

/// A store that checks its files as the server does. With `AS_SERVER`, it also has a server's
/// settings.
#[derive(Default)]
struct Checked<S, const AS_SERVER: bool = false>(S);

impl<S: Subject<Cluster>, const AS_SERVER: bool> Subject<Cluster> for Checked<S, AS_SERVER> {
    fn handle(&mut self, mut input: Input) -> Vec<Effect> {
        if let Event::Open(open) = &mut input.event {
            open.files.push((project2::files::CHECKED.into(), ByteBuf::new()));
            if AS_SERVER {
                open.files.push((project2::files::AS_SERVER.into(), ByteBuf::new()));
            }
        }
        self.0.handle(input)
    }
}

fn main() -> ExitCode {
    run_suites(vec![
        suite(
            [cases::tests::<2>(), sickness::tests::<2>()].into_iter().flatten().collect(),
            Checked::<project2::subject::Life>::default,
        ),
        suite(
            [cases::tests::<3>(), sickness::tests::<3>()].into_iter().flatten().collect(),
            Checked::<project3::store::Life<project3::store::calls::Calls>>::default,
        ),
        suite(storms::tests::<2>(), Checked::<project2::subject::Life, true>::default),
        suite(
            [storms::tests::<3>(), majority::tests::<3>()].into_iter().flatten().collect(),
            Checked::<project3::store::Life<project3::store::calls::Calls>, true>::default,
        ),
        suite(
            encounters::tests::<3>(),
            Checked::<
                project3::store::life::Life<project3::store::calls::Calls, encounters::Server>,
                true,
            >::default,
        ),
        suite(healing::tests::<4>(), Checked::<project4::node::Node, true>::default),
    ])
}
