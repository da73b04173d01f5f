//! Follows a student of the track "Raft from a blank file": from the hand-out, through the usual
//! mistakes, to a workspace in which projects 3 and 4 compile.

use std::fs;

use grader::model::cut::{Cut, cut_some};
use grader::model::markers;
use grader::model::track;

use super::has;
use super::solving::{Starter, reference, said};

const NODE: &str = "project2-raftkv/own-raft/src/node.rs";
const STEP: &str = "fn step(&mut self, from: u64, term: u64, body: Body) {";
const ANSWER_VOTE: &str = "fn on_request_vote(&mut self, candidate: u64, last: Position) {";
const COUNT_VOTE: &str = "fn count_vote(&mut self, voter: u64) {";
const PEERS: &str = "fn peers(&self) -> Vec<u64> {";

struct Student(Starter);

#[test]
#[ignore = "builds a starter several times; see .ci/run walks"]
fn the_track_leads_from_the_handout_to_project_4() {
    let student = Student(Starter::of(&track::reference(&reference()).unwrap()));
    student.checks_all_crates();
    student.finishes_the_first_milestone();
    student.uses_a_hash_table();
    student.prints();
    student.explores();
    student.loops();

    student.writes(&[], &[]);
    has(&student.grades("2aa", 0), &["7.0/7"]);
    let view = student.grades("view figure_8_an_old_entry --text --judge", 0);
    has(&view, &["RequestVote term=4", "Accepted term=4", "(altered: the test removes [3@4])"]);
    let tests = student.runs(&["test", "--package", "ownraft", "--", "--list"], 0);
    assert!(tests.contains("given::example") && !tests.contains("a_long_conflict"), "{tests}");

    student.runs(&["grade", "take-raft", "--reference", reference().root.to_str().unwrap()], 0);
    student.checks_all_crates();
}

impl Student {
    fn checks_all_crates(&self) {
        let text = self.runs(&["check", "--all-targets", "--locked"], 0);
        assert!(!text.contains("warning"), "{text}");
    }

    fn finishes_the_first_milestone(&self) {
        has(&self.grades("2aa", 1), &["Start here"]);
        has(&self.grades("hint", 0), &["hole 2AA.terms"]);
        self.writes(&["2AA.timer"], &[(ANSWER_VOTE, "return;"), (COUNT_VOTE, "return;")]);
        has(&self.grades("2aa", 1), &["unfinished", "next    hole 2AA.votes", "so far"]);
        has(&self.grades("list 2aa", 0), &["hole 2AA.votes  not written yet"]);
        has(&self.grades("hint", 0), &["hole 2AA.votes"]);
        // A milestone that is written and wrong still fails.
        self.writes(&["2AA.timer"], &[(ANSWER_VOTE, "self.vote = None;")]);
        has(&self.grades("2aa", 1), &["failed: stage2aa::vote::", "hole    a guess: 2AA.votes in"]);
    }

    fn uses_a_hash_table(&self) {
        let table = "let ids: std::collections::HashSet<_> = self.config.members.iter().collect();";
        self.writes(&[], &[(PEERS, table)]);
        let text = self.grades("2aa", 0);
        assert!(!text.contains("WARNING"), "{text}");
        let order = "return ids.into_iter().copied().filter(|id| *id != self.config.id).collect();";
        self.writes(&[], &[(PEERS, &format!("{table}\n{order}"))]);
        has(&self.grades("2aa", 0), &["7.0/7", "not deterministic", "goes through `ids`"]);
    }

    /// A replay prints the messages of the run that the viewer shows, and each once.
    fn prints(&self) {
        let print = (STEP, "println!(\"one step\"); eprintln!(\"on stderr\");");
        self.writes(&[], &[print, (ANSWER_VOTE, "self.vote = None;")]);
        for test in ["a_vote_survives_a_crash", "two_leaders_although_messages_come_late"] {
            let failure = self.grades(&format!("--test {test}"), 1);
            let again = failure.lines().find_map(|line| line.split_once("cargo grade replay "));
            let run = again.expect("a failure has its command").1;
            let text = self.grades(&format!("replay {run} --trace ../trace.jsonl"), 1);
            let trace = fs::read_to_string(self.0.root.with_file_name("trace.jsonl")).unwrap();
            let printed = ["one step", "on stderr"].map(|line| text.matches(line).count());
            assert_eq!(printed, [trace.matches("\"deliver\"").count(); 2], "{test}");
        }
        self.writes(&[], &[print]);
        let counts = self.grades("counts", 0);
        assert!(counts.contains("ticks to") && !counts.contains("one step"), "{counts}");
    }

    /// The search saves a script that fails again.
    fn explores(&self) {
        let later = ["2CA.sending"];
        self.writes(&later, &[(ANSWER_VOTE, "println!(\"a request\"); self.vote = None;")]);
        has(&self.grades("--test two_leaders_although_messages_come_late", 1), &["play --explore"]);
        assert!(!self.grades("--test a_vote_survives_a_crash", 1).contains("--explore"));
        has(&self.grades("play --explore", 1), &["> stage 2ac", "cargo grade play found-1.play"]);
        has(&self.grades("play found-1.play", 1), &["broke ", "vote", "output  a request"]);
        self.writes(&[], &[(COUNT_VOTE, "assert!(voter == self.config.id, \"my check\");")]);
        has(
            &self.grades("play docs/scripts/election.play", 1),
            &["line 6", "node.rs:", "my check"],
        );
    }

    /// A call that was stopped may be only slow. One that overflowed the stack never returned.
    fn loops(&self) {
        for (code, end) in [
            ("loop { std::hint::black_box(0); }", "endless or slow: `step`"),
            ("self.on_request_vote(candidate, last);", "never returned: `step`"),
        ] {
            self.writes(&[], &[(ANSWER_VOTE, code)]);
            let text = self.grades("--test a_node_votes_once_a_term --backstop 3", 1);
            has(&text, &[end, "RequestVote", "--seed 1 --debugger"]);
            let text = self.grades("play docs/scripts/election.play", 1);
            has(&text, &["n1 candidate", "failed: line 3, deliver n1 n2 vote", "an endless"]);
        }
    }

    /// Writes the small Raft without the `open` milestones, with more code in some functions.
    fn writes(&self, open: &[&str], additions: &[(&str, &str)]) {
        let whole = reference().read(NODE).unwrap();
        let text = cut_some(&whole, Cut::Starter, &|id| open.contains(&id)).unwrap();
        let is_code = |line: &&str| markers::begin(line).is_none() && !markers::end(line);
        let mut text: String = text.split_inclusive('\n').filter(is_code).collect();
        for (signature, code) in additions {
            has(&text, &[signature]);
            text = text.replace(signature, &format!("{signature}\n{code}"));
        }
        fs::write(self.0.root.join(NODE), text).unwrap();
    }

    fn grades(&self, words: &str, code: i32) -> String {
        self.runs(&["grade"].into_iter().chain(words.split(' ')).collect::<Vec<_>>(), code)
    }

    fn runs(&self, words: &[&str], code: i32) -> String {
        let done = self.0.cargo(words).output().unwrap();
        assert_eq!(done.status.code(), Some(code), "cargo {words:?}\n{}", said(&done));
        said(&done)
    }
}
