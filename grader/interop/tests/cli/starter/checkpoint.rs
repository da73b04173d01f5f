//! Follows a student who begins at transactions: to the end, through a class and a viva, back to
//! Raft, and through a class again. The commands are those that the book and the grader print.

use std::fs;
use std::process::Command;

use grader::grading::cargo_build;
use grader::model::tree;
use tempfile::TempDir;

use super::has;
use super::solving::{Starter, reference, said};

const SETUP: &str = include_str!("../../../../../docs/src/setup.md");
const ENDING: &str = include_str!("../../../../../docs/src/ending.md");

const START: &str = "start ../transactions --checkpoint 4a --guided";
const VIVA: &str = "viva ../transactions --seed 7 --no-sandbox";

const SOLVED: &str = "stages 1, 2AA, 2AB, 2AC, 2B, 2CA, 2CB, 3A, 3B and 3C";
const STILL_SOLVED: &str = "stages 1, 2AB, 2AC, 2B, 2CA, 2CB, 3A, 3B and 3C";

struct Walk {
    starter: Starter,
    /// The folder that `..` stands for in a command.
    beside: TempDir,
}

#[test]
#[ignore = "builds a starter several times; see .ci/run walks"]
fn a_checkpoint_leads_to_the_end_and_back_to_raft() {
    let walk = Walk::begin();
    walk.writes_project_4();

    has(&walk.at_home("pack ../download/fay.zip", 0), &[&format!("note: {SOLVED} came solved.")]);
    walk.is_graded("4a", None);
    walk.is_graded("1", Some("stage 1 came solved"));
    walk.is_asked_about_project_4();

    walk.goes_back();
    walk.is_asked_about_a_vote();
    let packed = walk.at_home("pack ../download/fay.zip", 0);
    has(&packed, &[&format!("note: {STILL_SOLVED} came solved.")]);
    walk.is_graded("2aa", None);
    // The upgrade has replaced the record, so only the markers show this.
    walk.is_graded("2aa,2ab", Some("stage 2AB came solved"));
}

impl Walk {
    fn begin() -> Walk {
        has(SETUP, &[&format!("`cargo grade {START}`")]);
        let beside = TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let started = run(in_clone(), &beside, START, 0);
        has(&started, &["Solved: 1, 2AA, 2AB,", "A solved stage has no points"]);
        // The student works in the folder of all walks, which has the builds.
        let made = beside.path().join("transactions");
        let starter = Starter::with_files(&reference(), &tree::read_course(&made).unwrap());
        fs::remove_dir_all(&made).unwrap();
        std::os::unix::fs::symlink(&starter.root, made).unwrap();
        fs::write(beside.path().join("roster.csv"), "username\nfay\n").unwrap();
        Walk { starter, beside }
    }

    fn writes_project_4(&self) {
        let readme = fs::read_to_string(self.starter.root.join("README.md")).unwrap();
        has(&readme, &["`cargo grade list 4a`"]);
        let no_points = format!("No points for {SOLVED}, which came solved.");
        let first = self.at_home("--plain", 1);
        has(&first, &["0.0/18", &no_points, "Stage 0 is a warm-up", "first   hole 4A."]);
        has(&self.at_home("0", 1), &["first   hole 0.outbox"]);

        for stage in ["4A", "4B", "4C"] {
            self.starter.write(stage);
        }
        let last = self.at_home("--plain", 0);
        has(&last, &["18.0/18", "All stages that did not come solved are done.", "ending.md"]);
        has(&last, &["Stage 4A is done", "Stage 4B is done", "Stage 4C is done"]);
        let (own, other) = (self.plays("t1 put a 1\n"), self.plays("timeout n1\n"));
        has(&own, &["the game of your stage", "> clients t1 t2", "t1 notes a = 1"]);
        has(&other, &["n1's timer runs out"]);
        let tried = self.at_home("try", 0);
        has(&tried, &["Your code as a cluster with transactions", "came solved: "]);
        let own = tried.lines().filter_map(|line| line.split_once("your code: "));
        let own: Vec<&str> = own.flat_map(|(_, holes)| holes.split(", ")).collect();
        assert!(!own.is_empty() && own.iter().all(|hole| hole.starts_with('4')), "{tried}");
    }

    /// Grades these stages in a class. The student's cell is empty if there is a reason for `review`.
    fn is_graded(&self, stages: &str, review: Option<&str>) {
        let class = format!(
            "class ../download --out ../{stages} --stages {stages} --roster ../roster.csv \
             --out-of 100 --no-sandbox"
        );
        let graded = run(in_clone(), &self.beside, &class, i32::from(review.is_some()));
        let upload = fs::read_to_string(self.beside.path().join(stages).join("roster.csv"));
        let upload = upload.unwrap().replace('"', "");
        if let Some(reason) = review {
            has(&graded, &[&format!("review: fay: {reason}"), "write `accept 100.00`"]);
            assert_eq!(upload.lines().last(), Some("fay,"));
        } else {
            assert!(!graded.contains("review:"), "{graded}");
            assert_eq!(upload.lines().last(), Some("fay,100.00"));
        }
    }

    fn is_asked_about_project_4(&self) {
        has(ENDING, &[&format!("`cargo grade {}`", VIVA.replace("transactions", "starter"))]);
        let sheet = run(in_clone(), &self.beside, VIVA, 0);
        has(&sheet, &["Questions for transactions", "\n1. ", "\n2. ", "\n3. ", "(project4-txn/"]);
        for foreign in ["SOLUTION", "(project1", "(project2", "(project3"] {
            assert!(!sheet.contains(foreign), "{sheet}");
        }
        let refused = run(in_clone(), &self.beside, &format!("{VIVA} 2ab"), 2);
        has(&refused, &["there are no questions", "stage 2AB came solved"]);
    }

    /// The first question has all that decides its answer, and the answer comes after all questions.
    fn is_asked_about_a_vote(&self) {
        let sheet = run(in_clone(), &self.beside, &format!("{VIVA} 2aa"), 0);
        let (questions, answers) = sheet.split_once("For the examiner").unwrap();
        has(questions, &["send next, to whom, and why?", " now: ", "its log: [", " Vote term="]);
        has(answers, &["The node sends:", " VoteResp term=", "It changes the reference like this"]);
        let trace = sheet.lines().filter(|line| line.trim_start().starts_with("step "));
        let trace: Vec<&str> = trace.collect();
        assert!(trace.len() >= 2, "{sheet}");
        for line in trace {
            let (before, after) = line.split_once(" -> ").expect(line);
            let sender = before.rsplit(' ').next().unwrap();
            let [receiver, kind, ..] = after.split(' ').collect::<Vec<_>>()[..] else {
                panic!("{line}")
            };
            let is_named = sender.starts_with('n') && receiver.starts_with('n');
            assert!(is_named && kind.starts_with(char::is_uppercase), "{line}");
        }
    }

    fn goes_back(&self) {
        let refused = self.at_home("reset 2aa", 2);
        let printed = refused.lines().filter_map(|line| line.strip_prefix("  cargo grade "));
        let [handout, upgrade, reset] = printed.collect::<Vec<_>>()[..] else {
            panic!("{refused}")
        };
        for command in [handout, upgrade, reset] {
            has(SETUP, &[&format!("\ncargo grade {command}\n")]);
        }
        run(in_clone(), &self.beside, handout, 0);
        has(&self.at_home(upgrade, 0), &[&format!("No points for {SOLVED},")]);
        has(&self.at_home(reset, 0), &["removed from stage 2AA", "Next: cargo grade 2aa"]);
        has(&self.at_home("--plain", 1), &["0.0/7", "first   hole 2AA."]);

        self.starter.write("2AA");
        let no_points = format!("No points for {STILL_SOLVED},");
        let graded = self.at_home("2aa 4", 0);
        has(&graded, &["Stage 2AA is done: 7 points.", "25.0/25", &no_points]);
        has(&graded, &["To write it, too: cargo grade reset 2ab"]);
        has(&self.at_home("list 2ab", 0), &["no points", "came solved  (about"]);
        has(&self.at_home("counts", 0), &["stages 2AB and 2AC came solved"]);
    }

    /// Types these lines at the prompt of `cargo grade play`.
    fn plays(&self, typed: &str) -> String {
        let file = self.beside.path().join("typed.txt");
        fs::write(&file, typed).unwrap();
        let mut cargo = self.starter.cargo(&[]);
        cargo.stdin(fs::File::open(file).unwrap());
        run(cargo, &self.beside, "play", 0)
    }

    fn at_home(&self, words: &str, code: i32) -> String {
        run(self.starter.cargo(&[]), &self.beside, words, code)
    }
}

fn in_clone() -> Command {
    cargo_build::command(&reference().root)
}

/// Runs `cargo grade` with these words, checks its exit code, and returns all that it prints.
fn run(mut cargo: Command, beside: &TempDir, words: &str, code: i32) -> String {
    let folder = format!("{}/", beside.path().display());
    cargo
        .args(["--quiet", "grade"])
        .args(words.split(' ').map(|word| word.replace("../", &folder)));
    let done = cargo.output().unwrap();
    println!("$ cargo grade {words}\n{}", String::from_utf8_lossy(&done.stdout));
    assert_eq!(done.status.code(), Some(code), "cargo grade {words}\n{}", said(&done));
    said(&done)
}
