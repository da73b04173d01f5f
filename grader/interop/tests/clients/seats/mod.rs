//! Runs the program of the book's last chapter, while a store dies.

#[expect(dead_code, reason = "its `main` has the playground's usual address")]
mod program;

use std::time::Duration;

use tokio::task::block_in_place;
use tokio::time::{sleep, timeout};

use crate::cli::playground::running::{Playground, TIMEOUT};

#[tokio::test(flavor = "multi_thread")]
async fn each_seat_is_sold_once() {
    let chapter = include_str!("../../../../../docs/src/ending.md");
    assert!(chapter.contains(include_str!("program.rs")), "the chapter has another program");
    let playground = Playground::start();
    playground.wait_for_copies();
    let selling = tokio::spawn({
        let pd = playground.pd.clone();
        async move { timeout(2 * TIMEOUT, program::run(&pd)).await }
    });
    let is_sold = |seat: &str| {
        let owner = playground.ctl(&["txn", "get", seat]).stdout;
        ["ann", "bob", "cy"].iter().any(|name| String::from_utf8_lossy(&owner).contains(name))
    };
    while !block_in_place(|| is_sold("seat/020")) {
        assert!(!selling.is_finished(), "the sellers have ended early");
        sleep(Duration::from_millis(200)).await;
    }
    block_in_place(|| playground.says(&["kill-store", "1"]));
    assert_eq!(selling.await.unwrap().unwrap().unwrap(), "200 tickets for 200 seats");
}
