//! Runs `cargo grade exam` in this clone, and does what an instructor does next.
//!
//! `grader/play/tests/play/exam.rs` checks the questions.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::support::{Class, Ran};

const ROSTER: &str = "Student,ID,SIS Login ID,Section,Exam (71)
    Points Possible,,,,100
\"Byron, Ada\",11,ada,A,
\"Müller, Zoë\",12,zoe,A,
";

/// Writes an exam about one cheap kind.
fn exam(class: &Class, folder: &str, roster: &str, stages: &str) -> Ran {
    class.write("export.csv", roster);
    let mut command = Command::new(env!("CARGO_BIN_EXE_grade-class"));
    command.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../.."));
    command.arg("--exam").arg(class.path(folder)).arg("--roster").arg(class.path("export.csv"));
    Ran::of(command.args(["--stages", stages, "--each", "2"]))
}

fn papers(class: &Class, file: &str) -> Vec<Value> {
    let page = class.read(file);
    let data = page.split("application/json\">").nth(1).unwrap().split("</script>").next().unwrap();
    serde_json::from_value(serde_json::from_str::<Value>(data).unwrap()["papers"].take()).unwrap()
}

#[test]
fn a_late_student_changes_no_sheet_and_the_points_reach_the_gradebook() {
    let class = Class::new();
    exam(&class, "midterm", ROSTER, "1,2b").ends(0).says("sheets.html");
    let first = papers(&class, "midterm/sheets.html");
    assert_eq!(first[1]["student"], "Müller, Zoë (zoe)");
    assert_eq!(first[0]["questions"].as_array().unwrap().len(), 2);
    assert_ne!(first[0]["questions"][0], first[0]["questions"][1]);
    assert_ne!(first[0]["questions"], first[1]["questions"]);
    let secret = class.read("midterm/secret.txt");
    assert!(!class.read("midterm/keys.html").contains(secret.lines().nth(1).unwrap()));

    // Zoë's name is corrected, and the folder has moved.
    let filled = class.read("midterm/points.csv").replace("\"\"", "40");
    class.write("midterm/points.csv", &filled);
    std::fs::rename(class.path("midterm"), class.path("done")).unwrap();
    let longer =
        ROSTER.replace("\"Byron", "\"Abel, Al\",10,al,A,\n\"Byron").replace("Müller", "Miller");
    exam(&class, "done", &longer, "1,2b").ends(0).says("add the rows of new students");
    let [sheets, keys] = ["done/sheets.html", "done/keys.html"].map(|file| papers(&class, file));
    for (at, old) in first.iter().enumerate() {
        assert_eq!(
            (&sheets[at + 1]["questions"], &keys[at + 1]["code"]),
            (&old["questions"], &old["code"])
        );
    }
    exam(&class, "midterm", ROSTER, "2b").ends(0);
    assert_ne!(papers(&class, "midterm/keys.html")[0]["code"], first[0]["code"]);

    class.hand_in("ada", &class.reference);
    class.hand_in("zoe", &class.reference);
    let [roster, points] =
        ["export.csv", "done/points.csv"].map(|file| class.path(file).display().to_string());
    class.grade(&["--no-sandbox", "--roster", &roster, "--out-of", "50", "--add", &points]).ends(0);
    assert_eq!(class.read("out/roster.csv").matches("90.00").count(), 2);
}

#[test]
fn an_exam_shares_no_secret_and_no_sheet() {
    let class = Class::new();
    class.write("assignment/secret.txt", "the secret of a class\nin two lines");
    exam(&class, "assignment", ROSTER, "2b").ends(2).complains("is not the secret of an exam");
    exam(&class, "final", "Bo Li\nBO LI\n", "2b").ends(2).complains("would get the same sheet");
    exam(&class, "final", ROSTER, "1").ends(2).complains("there are no questions about 1");
    exam(&class, "final", ROSTER, "9").ends(2).complains("there is no stage");
    let secret = class.path("final/secret.txt");
    class.grade(&["--secret", secret.to_str().unwrap()]).ends(2).complains("belongs to an exam");
    class.write("old/sheets.html", "");
    exam(&class, "old", ROSTER, "2b").ends(2).complains("new sheets would differ");
}
