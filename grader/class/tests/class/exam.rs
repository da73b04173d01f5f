//! Runs `cargo grade exam` in this clone, and does what an instructor does next.
//!
//! `grader/play/tests/play/exam.rs` checks the questions.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::cases::plan;
use crate::support::{Class, Ran, whole};

const ROSTER: &str = "Student,ID,SIS Login ID,Section,Exam (71)
    Points Possible,,,,100
\"Byron, Ada\",11,ada,A,
\"Müller, Zoë\",12,zoe,A,
";

const AL: &str = "\"Abel, Al\",10,al,A,\n";

/// Writes an exam about one cheap kind.
fn exam(class: &Class, folder: &str, roster: &str, stages: &str) -> Ran {
    exam_with(class, folder, roster, &["--stages", stages, "--each", "2"])
}

fn exam_with(class: &Class, folder: &str, roster: &str, options: &[&str]) -> Ran {
    class.write("export.csv", roster);
    let roster = class.path("export.csv").display().to_string();
    run_exam(class, folder, &[&["--roster", &roster], options].concat())
}

fn run_exam(class: &Class, folder: &str, options: &[&str]) -> Ran {
    let mut command = Command::new(env!("CARGO_BIN_EXE_grade-class"));
    command.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../.."));
    command.arg("--exam").arg(class.path(folder));
    Ran::of(command.args(options))
}

/// Gives the folder the files that version 0.1.16 wrote.
fn forget_record(class: &Class, folder: &str) {
    let kept = ["secret.txt", "sheets.html", "keys.html", "points.csv"];
    for (file, _) in whole(&class.path(folder)) {
        if !kept.contains(&file.as_str()) {
            fs::remove_file(class.path(folder).join(file)).unwrap();
        }
    }
}

fn papers(class: &Class, file: &str) -> Vec<Value> {
    let page = class.read(file);
    let data = page.split("application/json\">").nth(1).unwrap().split("</script>").next().unwrap();
    serde_json::from_value(serde_json::from_str::<Value>(data).unwrap()["papers"].take()).unwrap()
}

#[test]
fn an_exam_without_a_roster_has_versions_and_can_get_more() {
    let class = Class::new();
    let keys = || papers(&class, "final/keys.html");
    let names = || keys().iter().map(|key| key["student"].clone()).collect::<Vec<_>>();
    run_exam(&class, "final", &["--stages", "2b"]).ends(0).says("column of your learning platform");
    assert_eq!(names(), ["Version A", "Version B", "Version C", "Version D"]);
    assert!(class.read("final/sheets.html").contains("\"hasVersions\":true"));
    assert!(!class.path("final/points.csv").exists());
    crate::privacy::assert_private(&class.path("final"));
    let printed = keys();
    assert_ne!(printed[0]["questions"], printed[1]["questions"]);

    run_exam(&class, "final", &["--versions", "5"]).ends(0).says("New sheets: Version E\n");
    assert_eq!(keys()[..4], printed);
    let before = whole(&class.path("final"));
    run_exam(&class, "final", &[]).ends(0);
    run_exam(&class, "final", &["--versions", "2"]).ends(0);
    run_exam(&class, "final", &["--each", "2"]).ends(2).complains("made with --each 1, not 2");
    exam_with(&class, "final", ROSTER, &[]).ends(2).complains("Leave out --roster");
    assert!(whole(&class.path("final")) == before);

    exam(&class, "midterm", ROSTER, "2b").ends(0);
    run_exam(&class, "midterm", &[]).ends(2).complains("Pass its roster with --roster");
    exam_with(&class, "both", ROSTER, &["--versions", "2"]).ends(2).complains("--versions");
    run_exam(&class, "none", &["--versions", "0"]).ends(2).complains("--versions");
}

#[test]
fn an_exam_of_project_1_keeps_its_changes_and_their_keys() {
    let class = Class::new();
    run_exam(&class, "quiz", &["--stages", "1"]).ends(0);
    let [sheet, key] =
        ["quiz/sheets.html", "quiz/keys.html"].map(|file| papers(&class, file).remove(3));
    assert_eq!(sheet["changes"].as_array().unwrap().len(), 3);
    assert!(
        sheet["changes"][0]["key"].is_null() && key["changes"][0]["key"]["verdict"].is_string()
    );

    // The folder now seems to come from a pool with other keys.
    class.write(
        "quiz/keys.html",
        class.read("quiz/keys.html").replace("\"note\":\"", "\"note\":\"Old. "),
    );
    let title = key["changes"][0]["question"]["title"].as_str().unwrap();
    run_exam(&class, "quiz", &[]).ends(2).complains(title);
}

#[test]
fn a_later_version_is_marked_by_the_rules_of_the_first_ones() {
    let class = Class::new();
    run_exam(&class, "quiz", &["--stages", "1"]).ends(0);
    class.replace("quiz/keys.html", "How to mark.", "How we marked.");
    run_exam(&class, "quiz", &["--versions", "5"]).ends(0);
    assert_eq!(papers(&class, "quiz/keys.html").len(), 5);
    assert!(class.read("quiz/keys.html").contains("How we marked."));
}

#[test]
fn a_folder_of_version_0_1_16_keeps_its_keys() {
    let class = Class::new();
    class.write("old/secret.txt", include_str!("former_exam/secret.txt"));
    class.write("old/keys.html", include_str!("former_exam/keys.html"));
    let before = whole(&class.path("old"));
    for roster in [ROSTER, "name,id\nAl Abel,al\n"] {
        let ran = exam_with(&class, "old", roster, &[]);
        ran.ends(2).complains("check out version 0.1.16");
        ran.complains("--stages 2aa,2ab,2b,3a,3b,4b,4c --each 1");
    }
    run_exam(&class, "old", &[]).ends(2).complains("nothing was written");
    assert!(whole(&class.path("old")) == before);
}

/// The sample's pages have their data, but not their code.
#[test]
fn a_folder_of_version_0_1_26_gets_a_late_students_sheet() {
    let class = Class::new();
    crate::releases::copy_sample(&class, "0.1.26");
    let pages = || ["exam/sheets.html", "exam/keys.html"].map(|file| papers(&class, file));
    let (printed, points) = (pages(), class.read("exam/points.csv"));
    let ran = exam_with(&class, "exam", "name,username\nAda,ada\nBo,bo\nCy,cy\n", &[]);
    ran.ends(0).says("All earlier sheets stay valid").says("New sheets: Cy (cy)");
    for (now, then) in pages().iter().zip(printed) {
        assert_eq!(now[..2], then);
    }
    assert_eq!(class.read("exam/points.csv"), points);
}

/// Returns the titles of an exam's questions "What breaks?".
fn changes(class: &Class, folder: &str) -> BTreeSet<String> {
    let sheet = papers(class, &format!("{folder}/sheets.html")).remove(0);
    let title = |change: &Value| change["question"]["title"].as_str().unwrap().to_owned();
    sheet["changes"].as_array().unwrap().iter().map(title).collect()
}

#[test]
fn a_folder_of_version_0_1_27_keeps_its_questions_beside_an_exam_that_has_them_too() {
    let class = Class::new();
    crate::releases::copy_sample(&class, "0.1.27");
    class.write("other/exam.json", class.read("exam/exam.json"));
    let pages = || ["exam/sheets.html", "exam/keys.html"].map(|file| papers(&class, file));
    let printed = pages();
    assert!(!changes(&class, "exam").is_empty());
    run_exam(&class, "exam", &["--versions", "3"]).ends(0).says("New sheets: Version C\n");
    for (now, then) in pages().iter().zip(printed) {
        assert_eq!(now[..2], then);
    }
}

/// Project 1 has five such questions, and each quiz asks three.
#[test]
fn a_new_exam_avoids_the_questions_beside_it_and_keeps_that_choice() {
    let class = Class::new();
    let quiz = |folder| run_exam(&class, folder, &["--stages", "1"]);
    assert!(!quiz("first").ends(0).out.contains("repeats"));
    class.write("damaged/exam.json", "{");
    let ran = quiz("second");
    let repeated = &changes(&class, "first") & &changes(&class, "second");
    let [title] = Vec::from_iter(&repeated)[..] else { panic!("{repeated:?}") };
    ran.ends(0).says(&format!("beside those of first, so this exam repeats: {title:?}\n"));
    ran.says("damaged/exam.json cannot be read");

    let ran = run_exam(&class, "third", &["--stages", "1,2ab"]);
    ran.ends(0).says("repeats no question of the exams beside it: first, second\n");
    let asked = &changes(&class, "first") | &changes(&class, "second");
    assert!(changes(&class, "third").is_disjoint(&asked));

    let before = ["first", "second"].map(|folder| whole(&class.path(folder)));
    quiz("first").ends(0);
    assert!(whole(&class.path("first")) == before[0]);
    fs::remove_dir_all(class.path("first")).unwrap();
    quiz("second").ends(0);
    assert!(whole(&class.path("second")) == before[1]);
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
    fs::rename(class.path("midterm"), class.path("done")).unwrap();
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

    class.hand_in("ada", &class.solution());
    class.hand_in("zoe", &class.solution());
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
    exam(&class, "final", ROSTER, "0").ends(2).complains("there are no questions about 0");
    exam(&class, "final", ROSTER, "9").ends(2).complains("there is no stage");
    let secret = class.path("final/secret.txt");
    class.grade(&["--secret", secret.to_str().unwrap()]).ends(2).complains("belongs to an exam");
    class.write("old/sheets.html", "");
    exam(&class, "old", ROSTER, "2b").ends(2).complains("new sheets would differ");
}

#[test]
fn a_repeated_exam_has_the_options_of_the_first() {
    let class = Class::new();
    for folder in ["recorded", "former"] {
        exam(&class, folder, ROSTER, "2b").ends(0);
        if folder == "former" {
            forget_record(&class, folder);
        }
        let keys = || papers(&class, &format!("{folder}/keys.html"));
        let (printed, before) = (keys(), whole(&class.path(folder)));

        let ran = exam_with(&class, folder, ROSTER, &["--each", "1"]);
        ran.ends(2).complains("made with --each 2, not 1");
        // The options also bind a roster that has none of the earlier students.
        let ran = exam_with(&class, folder, "name\nAl Abel", &["--stages", "4b"]);
        ran.ends(2).complains("made with --stages 2b, not 4b");
        assert!(whole(&class.path(folder)) == before);

        let ran = exam_with(&class, folder, &format!("{ROSTER}{AL}"), &[]);
        ran.ends(0).says("New sheets: Abel, Al (al)\n");
        assert_eq!(keys()[..2], printed);
        assert_eq!(keys()[2]["questions"].as_array().unwrap().len(), 2);
    }
}

#[test]
fn a_printed_sheet_keeps_its_key_whatever_the_roster_says() {
    let class = Class::new();
    exam(&class, "midterm", ROSTER, "2b").ends(0);
    let pages = || ["midterm/sheets.html", "midterm/keys.html"].map(|file| papers(&class, file));
    let printed = pages();

    let other_ids = "name,id\n\"Byron, Ada\",11\n";
    exam(&class, "midterm", other_ids, "2b").ends(2).complains("is now Byron, Ada (11)");
    let swapped = "name,id\n\"Byron, Ada\",zoe\n\"Müller, Zoë\",ada\n";
    exam(&class, "midterm", swapped, "2b").ends(2).complains("is now Byron, Ada (zoe)");
    assert_eq!(pages(), printed);

    let ran = exam(&class, "midterm", "name,id\nAl Abel,al\n", "2b");
    ran.ends(0).says("not in this roster: Byron, Ada (ada), Müller, Zoë (zoe)");
    assert_eq!(pages().map(|papers| papers[1..].to_vec()), printed);
    exam(&class, "midterm", ROSTER, "2b").ends(0);
    assert_eq!(pages().map(|papers| papers.len()), [3, 3]);
}

#[test]
fn a_release_with_other_questions_keeps_the_keys() {
    let class = Class::new();
    exam(&class, "midterm", ROSTER, "2b").ends(0);
    let code = papers(&class, "midterm/keys.html")[0]["code"].to_string();
    let original = whole(&class.path("midterm"));
    // Each case edits the folder, so that it seems to come from a release with other questions.
    let edit = |from: &str, to: &str| {
        for (file, content) in &original {
            let text = String::from_utf8_lossy(content).replace(from, to);
            class.write(&format!("midterm/{file}"), text);
        }
    };
    let refused = || {
        let before = whole(&class.path("midterm"));
        let ran = exam(&class, "midterm", ROSTER, "2b");
        ran.ends(2).complains("Byron, Ada (ada)");
        assert!(whole(&class.path("midterm")) == before);
        ran
    };

    edit("\"ask\":\"", "\"ask\":\"Think. ");
    forget_record(&class, "midterm");
    let ran = refused();
    ran.complains("made with version 0.1.16").complains("\"A history\"");
    ran.complains("--stages 2b --each 2");

    edit("\"answer\":[\"", "\"answer\":[\"E\",\"");
    refused().complains("\"A history\"");

    edit(&code, "\"000-000\"");
    fs::remove_file(class.path("midterm/sheets.html")).unwrap();
    fs::remove_file(class.path("midterm/keys.html")).unwrap();
    refused();

    // Better reasons change no mark.
    edit("\"reasons\":[\"", "\"reasons\":[\"Well. ");
    exam(&class, "midterm", ROSTER, "2b").ends(0);
}

#[test]
fn an_exam_replaces_only_its_own_files() {
    let class = Class::new();
    for file in ["keys.html", "exam.json"] {
        class.write(&format!("{file}.d/{file}"), "mine");
        exam(&class, &format!("{file}.d"), ROSTER, "2b").ends(2).complains(file);
        assert_eq!(whole(&class.path(&format!("{file}.d"))), [(file.into(), b"mine".into())]);
    }
    // The links lead to a drive that is not plugged in.
    for (file, code) in [("secret.txt", 2), ("points.csv", 0)] {
        let link = class.path(&format!("{file}.d/{file}"));
        fs::create_dir(link.parent().unwrap()).unwrap();
        symlink(class.path("drive/file"), &link).unwrap();
        exam(&class, &format!("{file}.d"), ROSTER, "2b").ends(code);
        assert!(link.is_symlink());
    }

    exam(&class, "final", ROSTER, "2b").ends(0);
    let keys = class.path("final/keys.html");
    fs::set_permissions(&keys, fs::Permissions::from_mode(0o600)).unwrap();
    exam(&class, "final", ROSTER, "2b").ends(0);
    assert_eq!(keys.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    class.write("final/keys.html", "mine");
    exam(&class, "final", ROSTER, "2b").ends(2).complains("keys.html");
    assert_eq!(class.read("final/keys.html"), "mine");
}

#[test]
fn a_second_sitting_is_not_added_to_the_first() {
    let class = Class::new();
    for (folder, stages) in [("midterm", "2b"), ("again", "2b"), ("final", "4b")] {
        exam(&class, folder, ROSTER, stages).ends(0);
    }
    forget_record(&class, "midterm");
    let add = |marks: [(&str, [u8; 2]); 2]| {
        let tables = marks.map(|(exam, [ada, zoe])| {
            let rows = format!("student,points,reason\nada,{ada},{exam}\nzoe,{zoe},{exam}\n");
            class.write(&format!("{exam}/points.csv"), rows);
            format!("../{exam}/points.csv")
        });
        let options = ["--out-of", "50", "--add", &tables[0], "--add", &tables[1]];
        plan(&class, ROSTER, &["ada.zip", "zoe.zip"], &options)
    };
    let doubt = "review: Byron, Ada (ada): midterm/points.csv and";
    // The same kinds of questions, or only a few students, are signs of a second sitting.
    add([("midterm", [15, 20]), ("again", [30, 25])]).ends(1).says(doubt).says("two sittings");
    add([("midterm", [15, 20]), ("final", [30, 0])]).ends(1).says("doubt: Byron, Ada (ada)\n");
    add([("midterm", [0, 20]), ("again", [30, 0])]).ends(0);
    add([("midterm", [15, 20]), ("final", [30, 25])])
        .ends(0)
        .says("added up: midterm/points.csv + final/points.csv");

    // An exam is for everybody, even if the column has no maximum.
    class.write("final/points.csv", "student,points,reason\nada,3,final\n");
    plan(&class, "id\nada\nzoe", &["ada.zip", "zoe.zip"], &["--add", "../final/points.csv"])
        .ends(1)
        .says("zoe: points.csv has no points");
}

#[test]
fn the_semesters_columns_have_the_points_of_its_exams() {
    const PAGE: &str = include_str!("../../../../docs/src/semester.md");
    let class = Class::new();
    let commands = PAGE.lines().filter_map(|line| line.strip_prefix("cargo grade exam ../"));
    let mut maxima = Vec::new();
    for command in commands {
        let words: Vec<&str> = command.split(' ').chain(["--versions", "1"]).collect();
        run_exam(&class, words[0], &words[1..]).ends(0);
        let once = whole(&class.path(words[0]));
        run_exam(&class, words[0], &words[1..]).ends(0);
        assert!(whole(&class.path(words[0])) == once, "a second {command} has changed the exam");
        let sheet = papers(&class, &format!("{}/sheets.html", words[0])).remove(0);
        let asked = ["questions", "changes"].map(|kind| sheet[kind].as_array().unwrap());
        let points =
            asked.into_iter().flatten().map(|one| one["worth"]["points"].as_u64().unwrap());
        maxima.push(points.sum::<u64>());
    }
    assert!(changes(&class, "midterm").is_disjoint(&changes(&class, "final")));
    let [midterm, last] = maxima[..] else { panic!("the page has other exams: {maxima:?}") };
    for row in [format!("| Midterm | 8 | | {midterm} |"), format!("| Final | 15 | | {last} |")] {
        assert!(PAGE.contains(&row), "the page lacks {row}");
    }
}
