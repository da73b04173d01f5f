//! An operator rebuilds, empties or misconfigures a member.

use std::fs;
use std::io::{Write as _, read_to_string};
use std::net::TcpStream;

use interop::process::Signal;
use interop::refusal::refusal;
use interop::wait::block_until;

use super::{ALL, Servers};
use crate::cli::playground::running::tinykv;
use crate::cluster::identity::copy;

impl Servers {
    fn serving(members: &[usize]) -> Servers {
        let mut servers = Servers::new();
        for &n in members {
            servers.start(n, members);
        }
        servers.wait_for(members);
        servers.start_store(members);
        servers.expect_service();
        servers
    }

    fn rebuild(&self, n: usize) {
        let mut command = tinykv();
        command.current_dir(self.dir.path()).args(["recover-scheduler", "--from", "store"]);
        assert!(command.args(["--data", &n.to_string()]).output().unwrap().status.success());
    }

    fn start_with(&mut self, n: usize, flags: &[&str]) {
        let mut command = self.command(n, &ALL);
        self.members[n].start(command.args(flags));
    }

    fn expect_end(&mut self, n: usize, why: &str) {
        block_until("the end of a second scheduler", || self.members[n].try_wait().is_some());
        assert!(self.members[n].said().contains(why), "{}", self.members[n].said());
    }

    fn expect_text(&self, command: &str, code: i32, text: &str) {
        block_until(text, || {
            let output = self.ctl(&[command]);
            let said = [output.stdout, output.stderr].concat();
            output.status.code() == Some(code) && String::from_utf8_lossy(&said).contains(text)
        });
    }

    fn page(&self, n: usize, path: &str) -> String {
        let mut socket = TcpStream::connect(self.pages(n)).unwrap();
        write!(socket, "GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").unwrap();
        read_to_string(socket).unwrap()
    }
}

#[test]
fn a_single_scheduler_at_a_members_address_stops() {
    let mut servers = Servers::serving(&ALL);
    // A store could stop it, too.
    servers.store.kill();
    for is_rebuilt in [true, false] {
        servers.lose_disk(2);
        if is_rebuilt {
            servers.rebuild(2);
        }
        servers.start(2, &[]);
        servers.expect_end(2, "has a member at this address");
    }
    servers.start(2, &ALL);
    servers.wait_for(&ALL);
}

#[test]
fn a_store_keeps_to_its_scheduler_and_stops_a_second_one() {
    let mut servers = Servers::serving(&[0]);
    servers.start(1, &[]);
    servers.expect_text("tso", 1, "are different schedulers");
    servers.start_store(&[1, 0]);
    servers.lose_disk(1);

    servers.rebuild(1);
    servers.store.kill();
    servers.start(1, &[]);
    servers.expect_text("tso", 1, "are different schedulers");
    servers.start_store(&[1]);
    servers.expect_end(1, "use another scheduler");
    assert!(!servers.members[1].said().contains("timestamps are available"));
    servers.expect_service();

    // Now the first one seems to be lost, but it comes back.
    servers.members[0].signal(Signal::STOP);
    servers.start(1, &[]);
    block_until("the store's move", || {
        servers.members[1].said().contains("timestamps are available")
    });
    servers.members[0].signal(Signal::CONT);
    servers.expect_end(0, "use another scheduler");
    servers.expect_service();
}

#[test]
fn a_member_that_runs_without_a_vote_is_reported() {
    let mut servers = Servers::serving(&ALL);
    servers.members[2].kill();
    assert!(refusal(servers.command(2, &ALL).arg("--raw-only")).contains("holds a mixed one"));
    servers.lose_disk(2);
    servers.rebuild(2);
    servers.start(2, &ALL);
    let address = servers.addresses[2].clone();
    servers.expect_text("health", 3, &format!("{address} runs, but does not vote"));
    servers.expect_text("scheduler", 0, &format!("{address}  Inactive"));
    let gauge = format!("scheduler_member_active{{address=\"{address}\"}} 0");
    block_until(&gauge, || servers.page(servers.leader(), "/metrics").contains(&gauge));
    assert!(servers.page(2, "/metrics").contains("etcd_server_is_leader 0"));
    servers.members[1].kill();
    servers.expect_text("scheduler", 1, &format!("scheduler {address}  not leader"));
}

#[test]
fn a_member_on_an_older_copy_is_reported_and_replaced() {
    let mut servers = Servers::serving(&ALL);
    let n = (servers.leader() + 1) % 3;
    let (data, backup) = (servers.dir.path().join(n.to_string()), servers.dir.path().join("old"));
    servers.members[n].kill();
    copy(&data, &backup);
    servers.start(n, &ALL);
    servers.wait_for(&ALL);
    // A store's start needs an entry. Without the third member, this one must acknowledge it.
    let third = (n + 1) % 3;
    servers.members[third].kill();
    servers.start_store(&ALL);
    servers.start(third, &ALL);
    servers.wait_for(&ALL);

    servers.lose_disk(n);
    fs::rename(&backup, &data).unwrap();
    servers.start(n, &ALL);
    block_until("its error", || servers.members[n].said().contains("is an older copy"));
    let address = servers.addresses[n].clone();
    servers.expect_text("scheduler", 0, &format!("{address}  Inactive"));
    servers.expect_text("health", 3, &format!("{address} runs, but does not vote"));
    servers.lose_disk(n);
    servers.start(n, &ALL);
    servers.says(&["health"]);
}

#[test]
fn only_the_leader_collects_and_with_the_settings_that_keep_most() {
    const EAGER: [&str; 4] = ["--gc-interval", "100ms", "--gc-life-time", "30s"];
    let mut servers = Servers::new();
    servers.start_with(0, &["--gc-interval", "0"]);
    (1..3).for_each(|n| servers.start_with(n, &EAGER));
    servers.wait_for(&ALL);
    servers.start_store(&ALL);
    servers.expect_text("health", 3, "--gc-life-time 30000ms`, but the group uses");
    servers.members[0].kill();
    servers.expect_service();
    block_until("the longest life time", || {
        servers.page(servers.leader(), "/gc").contains("86400000")
    });
    let runs = |servers: &Servers, n: usize| servers.members[n].said().matches("has run").count();
    assert_eq!(ALL.map(|n| runs(&servers, n)), [0; 3]);

    servers.start_with(0, &EAGER);
    block_until("collections", || ALL.iter().any(|&n| runs(&servers, n) > 10));
    for n in ALL.into_iter().filter(|&n| runs(&servers, n) > 0) {
        assert!(servers.members[n].said().contains("this member leads"), "a follower collects");
    }
    servers.says(&["health"]);
}
