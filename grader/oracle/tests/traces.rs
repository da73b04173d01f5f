//! Short traces of the reference, which the chapters show.
//!
//! Each is an excerpt of a graded test's run with seed 1. After a change, run `cargo insta review`,
//! and copy the new snapshot into its chapter.

#![allow(dead_code, reason = "each adapter is used in part")]
#![allow(clippy::duplicate_mod, reason = "the adapters of projects 3 and 4 share files")]

#[path = "../../../project2-raftkv/raft/tests/adapters/mod.rs"]
mod project2;
#[path = "../../../project3-multiraft/tests/adapters/mod.rs"]
mod project3;
#[path = "../../../project4-txn/tests/adapters"]
mod project4 {
    mod other_regions;
    pub mod subject;
    mod time;
    mod tricky;
}

use std::fs;

use sim::harness::{Run, Test};
use sim::link::InProcess;
use sim::seam::{Protocol, Subject};
use sim::trace::render;

/// The lines of a trace.
struct Lines(Vec<String>);

fn run<P: Protocol, S: Subject<P> + 'static>(
    tests: Vec<Test<P>>,
    make: fn() -> S,
    name: &str,
) -> Lines {
    let test = tests.into_iter().find(|test| test.name.ends_with(name)).expect("the test exists");
    let launch = InProcess(make);
    let mut run = Run::new(1, &test.name, &launch).thorough();
    (test.run)(&mut run).expect("the reference passes");
    Lines(render(run.findings().trace.lines()))
}

fn raft(name: &str) -> Lines {
    run(raft_suite::tests(), project2::subject::Node::default, name)
}

fn member(name: &str) -> Lines {
    run(multiraft_suite::stage3a::tests(), project3::member::Member::default, name)
}

fn store(name: &str) -> Lines {
    let make = project3::store::Life::<project3::store::calls::Calls>::default;
    run(multiraft_suite::stage3b::tests(), make, name)
}

fn txn(name: &str) -> Lines {
    run(txn_suite::tests(), project4::subject::Store::default, name)
}

impl Lines {
    /// Keeps `count` lines with one of the `words`, from the first line that contains `from`. A
    /// message is shown when it is sent, and not again when it arrives or is lost.
    fn excerpt(self, from: &str, words: &[&str], count: usize) -> String {
        let is_shown = |line: &String| !line.contains(" arrives: ") && !line.contains(" dropped (");
        let lines = self.0.into_iter().filter(is_shown).skip_while(|line| !line.contains(from));
        let wanted = lines.filter(|line| words.iter().any(|word| line.contains(word)));
        wanted.filter(|line| !line.contains(" sync ")).take(count).collect::<Vec<_>>().join("\n")
    }
}

/// Compares a text with its snapshot, and with the chapter that shows it.
fn check(name: &str, chapter: &str, text: &str) {
    insta::assert_snapshot!(name, text);
    let page = format!("{}/../../docs/src/chapter-{chapter}.md", env!("CARGO_MANIFEST_DIR"));
    let page = fs::read_to_string(page).unwrap().replace('\r', "");
    assert!(
        page.contains(&format!("```text\n{text}\n```")),
        "chapter {chapter} must show:\n{text}"
    );
}

#[test]
fn election() {
    let lines = raft("every_node_can_be_elected_in_turn");
    check("election", "2aa", &lines.excerpt(" candidate", &[" -> ", " candidate", " leader"], 8));
}

#[test]
fn repair() {
    let lines = raft("a_lagging_follower_is_found_by_heartbeats");
    check("repair", "2ab", &lines.excerpt("no=3", &["n5 Append", "n5@1 -> n1 Append"], 3));
}

#[test]
fn commit() {
    let lines = raft("progress_follows_the_acknowledgements");
    check(
        "commit",
        "2ab",
        &lines.excerpt(" 3+[4@2]", &[" 3+[4@2]", "ok=4", "leader vote=1 commit=4"], 6),
    );
}

#[test]
fn snapshot() {
    let lines = raft("after_a_snapshot_entries_follow");
    check(
        "snapshot",
        "2c",
        &lines.excerpt(
            "n3 Append term=2 base=10@1 [11@2] commit=11",
            &["n3 Append", "n3 Snap", "n3 -> n1 Append"],
            6,
        ),
    );
}

#[test]
fn transfer() {
    let lines = member("a_lagging_transferee_catches_up_first");
    check(
        "transfer",
        "3a",
        &lines.excerpt(
            "n3 Append term=1 base=1@1 [2@1]",
            &["n3 Append", "n3 -> n1 Append", "TimeoutNow"],
            3,
        ),
    );
}

#[test]
fn new_peer() {
    let lines = store("a_new_peer_is_created_and_gets_all_data");
    check(
        "new_peer",
        "3b",
        &lines.excerpt("n2 Append", &["n1@6 -> n2", "n2@6 ->", "n2@6 follower"], 9),
    );
}

#[test]
fn split() {
    let lines = store("both_halves_serve");
    check(
        "split",
        "3b",
        &lines.excerpt("r102", &["r102 candidate", "r102 follower", "r102 leader"], 6),
    );
}

#[test]
fn two_phases() {
    let lines = txn("a_committed_transaction_is_read");
    check("two_phases", "4b", &lines.excerpt("prewrite", &[""], 12));
}

#[test]
fn resolve() {
    let lines = txn("all_locks_of_a_dead_transaction_are_rolled_back");
    check("resolve", "4c", &lines.excerpt("n1 a", &["n1 a", "n1 b", "n1 c", "client"], 9));
}

#[test]
fn a_trace_of_small_cases_has_only_the_last_case() {
    const MAX_LINES: usize = 150;
    let tests = txn_suite::tests().into_iter().filter(|test| test.name.contains("::cases::"));
    let lengths = tests.map(|test| (txn(&test.name).0.len(), test.name));
    let long: Vec<_> = lengths.filter(|(lines, _)| *lines > MAX_LINES).collect();
    assert!(long.is_empty(), "{long:?}");
}
