//! Runs the commands of the page "A semester" on the toy course, and tests what that page relies on.

use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::Command;

use grader::grading::cargo_build;
use grader::grading::verdict::Status;
use grader::model::tree;
use grader::model::workspace::Workspace;

use crate::support::{Class, can_make_rooms};

const PAGE: &str = include_str!("../../../../docs/src/semester.md");

/// Sends `cargo grade` to the programs of this clone, because the toy course has no grader.
const CARGO: &str = r#"
cargo() { shift; if [ "$1" = class ]; then shift; "$CLASS" "$@"; else "$AUTHOR" "$@"; fi; }
"#;

/// The part of the students and the platform. Ada solves everything. Bo fails the first assignment
/// in part, and takes the checkpoint.
const STUDENTS: &str = r#"
mkdir $A/download
for student in ada bo; do (
    [ $N = 2 ] || cp -r $A/starter ../$student
    cd ../$student
    case $N$student in
    2ada) cargo grade upgrade $A/starter ;;
    2bo) cargo grade upgrade $A/checkpoint --checkpoint ;;
    esac
    cp ../$N$student.rs kv/src/lib.rs
    cargo grade pack $A/download/$student.zip
) done
printf 'student\nada\nbo\n' > $A/export.csv
printf 'student,points,reason\nada,45,oral\nbo,30,oral\n' > $A/oral.csv
"#;

#[test]
fn the_commands_of_the_page_lead_to_the_upload() {
    let Some(_alone) = can_make_rooms() else { return };
    let clone = Workspace::find(Path::new(env!("CARGO_MANIFEST_DIR"))).unwrap();
    assert!(
        cargo_build::command(&clone.root)
            .args(["build", "-qp", "author"])
            .status()
            .unwrap()
            .success()
    );
    let class = Class::new();
    for (file, code) in [("1ada", ""), ("1bo", "return None;"), ("2ada", ""), ("2bo", "")] {
        class.write(&format!("{file}.rs"), &class.with_get(code)["kv/src/lib.rs"]);
    }
    let mut blocks: Vec<&str> =
        PAGE.split("```sh\n").skip(1).filter_map(|b| b.split("```").next()).collect();
    blocks.insert(2, STUDENTS);
    for (number, bo) in [(1, "bo,55.00"), (2, "bo,80.00")] {
        let script = CARGO.to_owned() + &blocks.concat().replacen("N=1", &format!("N={number}"), 1);
        let mut shell = Command::new("bash");
        shell.args(["-exc", &script]).current_dir(class.path("course"));
        shell.envs(class.command(&[]).get_envs().filter_map(|(name, value)| Some((name, value?))));
        shell.env("CLASS", env!("CARGO_BIN_EXE_grade-class"));
        let done = shell.env("AUTHOR", clone.target().join("debug/grade-author")).output().unwrap();
        let said = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
        assert!(done.status.success(), "{said}");
        for part in ["min left", "0 of 2 records are new", "identical to the earlier record"] {
            assert!(said.contains(part), "no {part:?} in {said}");
        }
        let roster = class.read(&format!("assignment-{number}/report/roster.csv")).replace('"', "");
        assert!(roster.contains("ada,95.00") && roster.contains(bo), "{roster}");
    }
}

/// Returns all files that the student "bo" gets.
fn feedback(class: &Class) -> String {
    let mut zip =
        zip::ZipArchive::new(fs::File::open(class.path("out/feedback.zip")).unwrap()).unwrap();
    let mut text = class.read("out/submissions/bo/index.html");
    zip.by_index(0).unwrap().read_to_string(&mut text).unwrap();
    text + &class.read("out/submissions/bo/results.json")
}

#[test]
fn a_private_test_counts_and_stays_secret_until_the_full_feedback() {
    const PRIVATE: &str = "course/kv-suite/src/stage1/private.rs";
    let class = Class::new();
    let test = "// graded: 1 after 1.get\n/// A secret rule.\nfn a_secret_key() -> &'static str { \"get secret\" }";
    class.write(PRIVATE, format!("{test}\npub fn question() -> &'static str {{ a_secret_key() }}"));
    let judge = "course/kv-suite/src/bin/kv-judge.rs";
    class.replace(
        judge,
        "other => panic!(\"no such test: {other}\")",
        "_ => subject.expect(private::question(), \"none\")",
    );
    class.replace(judge, "fn main", "#[path = \"../stage1/private.rs\"]\nmod private;\nfn main");
    let weight =
        "[stage.weights]\n\"stage1::private::a_secret_key\" = 4\n\n[[stage.hole]]\nid = \"1.put\"";
    class.replace("course/grader/course.toml", "[[stage.hole]]\nid = \"1.put\"", weight);

    let course = Workspace::find(&class.path("course")).unwrap();
    let starter =
        author::handout::starter(&course, &course.course().unwrap(), &Default::default()).unwrap();
    assert!(starter.keys().all(|path| !tree::text(&starter, path).unwrap().contains("secret")));

    class.hand_in("bo", &class.with_get("assert!(key.len() == 1, \"{key}\");"));
    let grade = |more: &[&str]| {
        class.grade(&[&["--no-sandbox", "--hidden-seeds", "987654"], more].concat())
    };
    for options in [&["--feedback", "partial"][..], &[]] {
        grade(options).ends(0);
        let text = feedback(&class);
        assert!(text.contains("7.00 of 10") && text.contains("a private test"), "{text}");
        assert!(!text.contains("secret") && !text.contains("987654"), "{text}");
    }
    grade(&["--feedback", "full"]).says("0 of 1 records are new");
    assert!(["A secret rule", "987654"].iter().all(|part| feedback(&class).contains(part)));
    assert!(!class.read("out/submissions/bo/results.json").contains("secret"));

    class.replace(PRIVATE, "get secret", "get s");
    grade(&[]).says("7.00 -> 10.00");
}

#[test]
fn the_time_limit_leaves_the_rest_undecided_until_the_next_run() {
    let class = Class::new();
    class.hand_in("bo", &class.reference);
    class.grade(&["--no-sandbox", "--time-limit", "0"]).ends(1).says("needs a regrade");
    let score = class.score("bo");
    assert!(
        score.stages.iter().flat_map(|s| &s.tests).all(|t| t.ours.verdict == Status::Undecided)
    );
    assert!(score.builds.is_empty() && feedback(&class).contains("These points are not final"));
    class.grade(&["--no-sandbox", "--time-limit", "100000"]).ends(0).says("10.00 of 10");
}
