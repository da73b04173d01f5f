//! No sequence of commands and restarts breaks a playground.

use grader::grading::view::chromium;
use interop::browser::Browser;
use interop::process::Signal;
use interop::wait::block_until;
use sim_base::rng::Rng;
use tempfile::TempDir;

use super::running::{Playground, free_ports};

/// Returns the ids of the stores that are not removed.
fn stores(playground: &Playground) -> Vec<String> {
    let listed = playground.insist(&["store"]);
    let live = listed.lines().filter(|line| !line.contains("Tombstone"));
    live.map(|line| line.split(' ').nth(1).unwrap().to_owned()).collect()
}

/// Returns a function that starts the same playground with three members again and again.
fn with_members() -> impl Fn(&str) -> Playground {
    let (data, pd) = (TempDir::new().unwrap(), format!("127.0.0.1:{}", free_ports()));
    move |stores| {
        let own = ["--data", data.path().to_str().unwrap(), "--pd-addr", &pd];
        Playground::start_with(&[own, ["--schedulers", "3", "--stores", stores]].concat())
    }
}

#[test]
fn stores_have_the_ids_of_the_manual_and_a_removed_one_stays_away() {
    let data = TempDir::new().unwrap();
    let path = data.path().to_str().unwrap();
    let playground = Playground::start_with(&["--data", path, "--stores", "4"]);
    assert_eq!(stores(&playground), ["1", "4", "7", "10"]);
    playground.insist(&["region", "2"]);
    for line in ["kill-store 5", "cut-link 1 5", "remove-store 5", "add-peer 2 5"] {
        let said = playground.complains(&line.split(' ').collect::<Vec<_>>());
        assert!(said.contains("[1, 4, 7, 10]"), "{line}: {said}");
    }
    assert!(playground.complains(&["transfer-leader", "5", "4"]).contains("such as ["));
    playground.says(&["remove-store", "4"]);
    block_until("the store's end", || {
        playground.complains(&["start-store", "4"]).contains("[1, 7, 10]")
    });
    assert!(playground.interrupt());

    let playground = Playground::start_with(&["--data", path, "--stores", "2"]);
    assert!(playground.insist(&["health"]).contains("copies 3"));
    playground.says(&["add-store"]);
    assert_eq!(stores(&playground).len(), 4);
}

#[test]
fn killed_and_removed_members_come_back() {
    let start = with_members();
    let playground = start("3");
    let pd = playground.pd.clone();
    let members: Vec<&str> = pd.split(',').collect();
    let is_whole = |playground: &Playground| {
        block_until("three members", || {
            playground.insist(&["scheduler"]).matches("  Up").count() == 3
        });
        playground.insist(&["health"]);
    };
    is_whole(&playground);
    playground.says(&["kill-scheduler", members[0]]);
    playground.says(&["kill-scheduler", members[1]]);
    assert!(playground.complains(&["add-store"]).contains("start-scheduler"));
    playground.says(&["start-scheduler", members[1]]);
    playground.insist(&["remove-scheduler", members[0]]);
    assert!(playground.interrupt());
    is_whole(&start("3"));
}

/// `EXPERIMENT_SEED` chooses other commands.
#[test]
fn random_commands_and_restarts_lose_nothing() {
    let seed = std::env::var("EXPERIMENT_SEED").map_or(1, |seed| seed.parse().unwrap());
    let (mut rng, start) = (Rng::new(seed), with_members());
    let mut playground = start("3");
    let members: Vec<String> = playground.pd.split(',').map(Into::into).collect();
    for round in 0..3 {
        playground.insist(&["txn", "put", &format!("key{round}"), "kept"]);
        let ids = stores(&playground);
        for _ in 0..8 {
            let (store, other, member) = (rng.pick(&ids), rng.pick(&ids), rng.pick(&members));
            let line = match rng.below(10) {
                0..4 => {
                    let verb = rng.pick(&["stop", "kill", "start", "remove", "remove", "keep"]);
                    format!("{verb}-store {store}")
                }
                4..6 => format!("{}-scheduler {member}", rng.pick(&["kill", "start", "remove"])),
                6 => format!("{}-link {store} {other}", rng.pick(&["cut", "mend"])),
                7 => format!(
                    "{} 2 {store}",
                    rng.pick(&["add-peer", "remove-peer", "transfer-leader"])
                ),
                8 => format!("split key{}", rng.below(9)),
                _ => "add-store".into(),
            };
            // A command may be refused.
            let output = playground.ctl(&line.split(' ').collect::<Vec<_>>());
            println!("seed {seed}: {line}: {output:?}");
            assert!(matches!(output.status.code(), Some(0 | 1)));
            assert_eq!(
                playground.server.process_mut().try_wait(),
                None,
                "the playground has ended"
            );
        }
        if rng.chance(50) {
            assert!(playground.interrupt());
        } else {
            drop(playground);
        }
        playground = start(["2", "3", "4"][rng.below(3)]);
    }
    for store in stores(&playground) {
        playground.ctl(&["keep-store", &store]);
    }
    while stores(&playground).len() < 3 {
        playground.insist(&["add-store"]);
    }
    assert!(playground.insist(&["health"]).contains("copies 3"));
    assert_eq!(playground.insist(&["txn", "scan"]), "key0 = kept\nkey1 = kept\nkey2 = kept\n");
}

#[test]
fn a_playground_on_all_interfaces_names_loopback() {
    for members in ["1", "3"] {
        let port = free_ports();
        let flags = format!("--memory --schedulers {members} --pd-addr 0.0.0.0:{port}");
        let flags = format!("{flags} --stores 2 --addr 0.0.0.0:{}", port + 1);
        let playground = Playground::start_with(&flags.split(' ').collect::<Vec<_>>());
        playground.says(&["add-store"]);
        assert!(playground.says(&["store"]).contains(&format!("127.0.0.1:{}  Up", port + 3)));
        assert!(playground.says(&["scheduler"]).contains(&format!("127.0.0.1:{port}  Up")));
    }
}

#[test]
fn a_page_without_current_data_says_so() {
    let Some(program) = chromium() else { return interop::skip::skip("there is no Chromium") };
    let mut browser = Browser::start(&program, 1280, 900);
    let playground = Playground::start_with(&["--memory", "--schedulers", "3"]);
    let members: Vec<&str> = playground.pd.split(',').collect();
    block_until("three members", || playground.insist(&["scheduler"]).matches("  Up").count() == 3);
    browser.open(&format!("http://{}/", playground.status));
    let mut shows = |yes: &str, no: &str| {
        let text = "document.querySelector('header').innerText + stores.innerText";
        browser.until(&format!("/{yes}/.test({text}) && !/{no}/.test({text})"));
    };
    shows("3 of 3", "no current data");
    playground.says(&["kill-scheduler", members[1]]);
    playground.says(&["kill-scheduler", members[2]]);
    shows("no current data: not leader", "alive|s ago");
    playground.says(&["start-scheduler", members[1]]);
    shows("3 of 3", "no current data|unknown");
    playground.server.process().signal(Signal::STOP);
    shows("no current data: the server does not answer", "alive|s ago");
}
