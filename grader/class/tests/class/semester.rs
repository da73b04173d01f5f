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
cargo() {
    shift
    case "$*" in
    *--own-raft*) ;; # The toy course has one track.
    class*) shift; "$CLASS" "$@" || [ $? = 1 ] ;; # José always needs a review.
    *) "$AUTHOR" "$@" ;;
    esac
}
"#;

/// The part of the students and of Canvas. Ada solves everything. Zoë fails the first assignment in
/// part, and takes the checkpoint; she is a day late. José hands in nothing.
const STUDENTS: &str = r#"
mkdir $A/download
for student in byronada_11 mullerzoe_LATE_12; do (
    [ $N = 2 ] || cp -r ../starter ../$student
    cd ../$student
    [ $N = 1 ] || cargo grade upgrade $A/checkpoint --checkpoint --keep-passing
    cp ../$N${student%%_*}.rs kv/src/lib.rs
    cargo grade pack $A/download/${student}_90_submission.zip
) done
cat > $A/export.csv <<END
Student,ID,SIS Login ID,Section,Assignment 1 (71),Assignment 2 (72),late days
    Points Possible,,,,100,100,
"Byron, Ada",11,ada,A,,,
"Müller, Zoë",12,zoe,A,,,1
"Núñez, José",13,jose,A,,,
END
"#;

/// The instructor's part. The first upload lacks Zoë's conversation.
const CONVERSATIONS: &str = r#"
sed -i '/Ada/s/""/45/' $A/report/oral.csv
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
    let right = "if key.is_empty() { return None; }";
    for (file, code) in [
        ("1byronada", right),
        ("1mullerzoe", "return None;"),
        ("2byronada", right),
        ("2mullerzoe", ""),
    ] {
        let text = String::from_utf8(class.with_get(code)["kv/src/lib.rs"].clone()).unwrap();
        let lines = text.lines().filter(|line| !line.contains(" SOLUTION"));
        class.write(&format!("{file}.rs"), lines.flat_map(|line| [line, "\n"]).collect::<String>());
    }
    let blocks: Vec<&str> =
        PAGE.split("```sh\n").skip(1).filter_map(|b| b.split("```").next()).collect();
    let [hand_out, begin, checkpoint, grade, upload, appeal] = blocks[..] else {
        panic!("{blocks:?}")
    };
    for (number, zoe) in [(1, "52.50"), (2, "75.00")] {
        let rest = "sed -i '/Zoë/s/\"\"/30/' $A/report/oral.csv\n";
        let first = if number == 1 { [hand_out, begin] } else { [begin, checkpoint] }.concat();
        let script =
            [CARGO, &first, STUDENTS, grade, CONVERSATIONS, upload, rest, upload, appeal].concat();
        let script = script.replacen("N=1", &format!("N={number}"), 1);
        let mut shell = Command::new("bash");
        shell.args(["-exc", &script]).current_dir(class.path("course"));
        shell.envs(class.command(&[]).get_envs().filter_map(|(name, value)| Some((name, value?))));
        shell.env("CLASS", env!("CARGO_BIN_EXE_grade-class"));
        let done = shell.env("AUTHOR", clone.target().join("debug/grade-author")).output().unwrap();
        let said = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
        assert!(done.status.success(), "{said}");
        for part in [
            "min left",
            "0 of 3 records are new",
            "identical to the earlier record",
            "review: Núñez, José (jose): missing",
            "review: Müller, Zoë (zoe): oral.csv has no points",
        ] {
            assert!(said.contains(part), "no {part:?} in {said}");
        }
        assert_eq!(said.matches("passes, and stays").count(), number - 1, "{said}");
        let read =
            |file: &str| class.read(&format!("assignment-{number}/report/{file}")).replace('"', "");
        let roster = read("roster.csv");
        for row in ["ada,A,95.00\r", &format!("zoe,A,{zoe}\r"), "jose,A,\r"] {
            assert!(roster.contains(row), "no {row} in {roster}");
        }
        let sheet = read("submissions/Byron, Ada (ada)/conversation.txt");
        assert_eq!(sheet.contains("checks `key.is_empty()`"), number == 1, "{sheet}");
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
