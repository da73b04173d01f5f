//! Settings as people type them, and advice that fits the data.

use std::path::Path;
use std::process::Command;

use interop::process::Process;
use interop::refusal::refusal;
use interop::wait::block_until;
use sim_base::rng::Rng;
use standalone::server::log_filter;
use tempfile::TempDir;

use super::playground::running::{free_ports, tinykv};

/// Returns the command of a server that runs in `dir` with this file of settings.
fn server(dir: &Path, kind: &str, file: &str) -> Command {
    std::fs::write(dir.join("settings"), file).unwrap();
    let mut command = tinykv();
    command.current_dir(dir).args([kind, "--config", "settings", "--status-addr", "127.0.0.1:0"]);
    command
}

fn ctl(pd: &str, words: &[&str]) -> String {
    String::from_utf8(interop::binary::ctl(pd, "", words).stdout).unwrap()
}

#[test]
fn names_lists_and_times_work_as_typed() {
    // The list of members decides between the name and the number.
    let socket = std::net::TcpListener::bind("localhost:0").unwrap().local_addr().unwrap();
    for host in ["localhost", if socket.is_ipv4() { "127.0.0.1" } else { "[::1]" }] {
        let (dir, port) = (TempDir::new().unwrap(), free_ports());
        let (pd, at) = (format!("{host}:{port}"), format!("localhost:{}", port + 1));
        let times = "gc-interval = 0\ngc-life-time = '7d'\nmax-store-down-time = '1d'";
        let file = format!("data = 'pd'\naddr = 'localhost:{port}'\nmembers = '{pd}'\n{times}");
        let _scheduler = Process::started(&mut server(dir.path(), "scheduler", &file));
        let file = format!("data = 'store'\naddr = '{at}'\nscheduler = ['{pd}']");
        let _store = Process::started(&mut server(dir.path(), "store", &file));
        assert!(ctl(&pd, &["scheduler"]).contains(&pd));
        assert!(ctl(&pd, &["store"]).contains(&format!("{at}  Up")));
    }
}

#[test]
fn a_setting_that_would_be_misread_is_refused() {
    let dir = TempDir::new().unwrap();
    for (file, advice) in [
        ("data = '~/pd'", "full path"),
        ("data = 'pd'\nlog = 'warning'", "the levels are"),
        ("data = 'pd'\ngc-interval = 5", "`gc-interval` is"),
    ] {
        let said = refusal(server(dir.path(), "scheduler", file).args(["--addr", "127.0.0.1:0"]));
        assert!(said.contains(advice), "{said}");
    }
    assert!(!dir.path().join("~").exists());
}

#[test]
fn a_file_in_another_encoding_is_not_blamed_on_its_path() {
    let dir = TempDir::new().unwrap();
    let utf16 =
        |text: &str| -> Vec<u8> { text.encode_utf16().flat_map(u16::to_le_bytes).collect() };
    for content in [utf16("\u{feff}data = 'pd'"), utf16("data = 'pd'"), b"# f\xfcr pd".into()] {
        let mut command = server(dir.path(), "scheduler", "");
        std::fs::write(dir.path().join("settings"), content).unwrap();
        let said = refusal(command.args(["--addr", "127.0.0.1:0"]));
        assert!(said.contains("settings is not UTF-8 text. Save it as UTF-8"), "{said}");
    }
}

#[test]
fn no_filter_turns_the_log_off_by_accident() {
    let good = ["info", "WARN", "txn", "raftkv::server", "tnx=debug"];
    let parts = [good, ["warning", "inf", "txn=loud", " info", "a=b=c"]].concat();
    let mut rng = Rng::new(1);
    for _ in 0..500 {
        let chosen: Vec<&str> = (0..=rng.below(3)).map(|_| *rng.pick(&parts)).collect();
        let filter = log_filter(&chosen.join(","));
        let warns = filter.map(|filter| filter.would_enable("any", &"warn".parse().unwrap()));
        let expected = chosen.iter().all(|part| good.contains(part)).then_some(true);
        assert_eq!(warns.ok(), expected, "{chosen:?}");
    }
}

#[test]
fn the_advice_for_a_large_region_fits_its_keys() {
    let cluster =
        interop::cluster::Cluster::tinykv(1, &["--max-replicas", "1"], &["--split-mib", "1"]);
    let (pd, value) = (&cluster.pd()[0], "v".repeat(100_000));
    for _ in 0..20 {
        ctl(pd, &["txn", "put", "hot", &value]);
    }
    block_until("a note about versions", || ctl(pd, &["health"]).contains("ctl gc"));
    assert!(!ctl(pd, &["health"]).contains("--raw-only"));
    ctl(pd, &["put", "hotter", "1"]);
    block_until("a note about raw keys", || ctl(pd, &["health"]).contains("--raw-only"));
}
