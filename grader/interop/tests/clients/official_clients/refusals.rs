//! Lets the official Go client meet the refusals that it would not find in their usual place.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::Stdio;

use interop::pd::{Pd, split};
use interop::wait::until;
use tokio::task::block_in_place;

use crate::clients::languages::go_program;
use crate::cluster::small_disks::disks::{SmallDisks, keys};

/// A writer has locked `a` for an async commit, and its prewrite of `z` is late. A reader that finds
/// the expired lock may roll it back only after the store has recorded a rollback for `z`, and a
/// full store cannot.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads the client; see .ci/run clients"]
async fn a_full_disk_does_not_make_the_go_client_tear_a_transaction() {
    let Some(mut command) = go_program() else { return };
    let Some(disks) = SmallDisks::start(1, &[]).await else { return };
    let address = &disks.cluster.pd()[0];
    let pd = Pd::connect(address).await;
    until("a region for each key", async || {
        split(disks.leader().await?, &[b"m".to_vec()]).await;
        (pd.region(b"a").await?.region? != pd.region(b"z").await?.region?).then_some(())
    })
    .await;

    // The program has a time limit, and ends when its input is closed.
    command.args(["-full-disk", address]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut program = command.spawn().expect("the program was just built");
    let mut input = program.stdin.take().unwrap();
    let mut lines = BufReader::new(program.stdout.take().unwrap()).lines();
    let mut next_line = || block_in_place(|| lines.next()).expect("the program goes on").unwrap();

    assert_eq!(next_line(), "a is locked");
    disks.leave(0, 1);
    disks.logs(0, "takes no writes").await;
    writeln!(input, "the disk is full").unwrap();
    let read = next_line();

    disks.clear(0);
    until("a put", async || disks.raw(&keys(0..1, 0), Some(b"v")).await.ok()).await;
    writeln!(input, "the disk has room").unwrap();
    assert_eq!(next_line(), "the commit returns <nil>, and then a=new z=new", "{read}");
    assert!(read.contains("is almost full"), "the reader must learn the reason: {read}");
    assert!(program.wait().unwrap().success());
}

#[test]
#[ignore = "downloads the client; see .ci/run clients"]
fn the_go_client_reports_refused_raw_reads() {
    let Some(mut command) = go_program() else { return };
    let server = interop::server::Server::in_memory();
    let output = command.args(["-refused-reads", &server.pd_addr]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
