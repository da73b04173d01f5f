//! Notices each change of the servers' flags and documented routes, which are promised to keep working.

use std::process::Command;

use interop::binary;
use interop::cluster::Cluster;
use interop::wait::block_until;

use super::help::{PROGRAMS, collected};
use super::playground::running::http;

#[test]
fn each_command_has_the_flags_of_its_snapshot() {
    for (package, name) in PROGRAMS {
        let program = binary::build_of(package, name);
        let texts = collected::texts(&|| Command::new(&program), &[]);
        insta::assert_snapshot!(name, collected::joined(&texts));
    }
}

#[track_caller]
fn assert_answers(address: &str, request: &str, part: &str) {
    let (status, body) = http(address, &format!("{request} HTTP/1.1\r\nHost: {address}"));
    assert!(status.ends_with("200 OK") && body.contains(part), "{request}: {status}: {body}");
}

#[test]
fn the_routes_of_the_manual_answer() {
    let mut cluster = Cluster::tinykv(3, &[], &[]);
    block_until("a whole cluster", || cluster.status().is_some_and(|status| status.is_whole(3)));
    cluster.add();
    let scheduler = cluster.scheduler_pages();
    let store = cluster.store(3).field("status-addr").expect("a store prints it");
    for address in [scheduler, store] {
        assert_answers(address, "GET /", "<title>");
        assert_answers(address, "GET /status", "\"regions\":");
        assert_answers(address, "GET /metrics", "# TYPE ");
    }
    assert_answers(scheduler, "GET /members", &cluster.pd()[0]);
    assert_answers(scheduler, "GET /gc", "\"safe_point\":");
    let id = cluster.store(3).field("id").expect("a store prints it");
    assert_answers(scheduler, &format!("POST /stores/{id}/remove"), "done");
}
