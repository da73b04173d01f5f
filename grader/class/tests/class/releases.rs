//! Opens folders that earlier releases have written, without their pages.
//!
//! Versions 0.1.18 and 0.1.19 wrote the same bytes, in `former_report`. Later samples are in
//! `released`. The toy course had the version 0.0.0 in all of them, so everybody is graded again, as
//! after a real upgrade.

use std::path::Path;

use grader::model::tree::{self, Files};

use crate::support::{Class, LIB, whole};

const FOLDER: [&str; 6] = [
    "gradebook.json",
    "published.json",
    "submissions/ada/score.json",
    "submissions/bo/score.json",
    "submissions/cy/score.json",
    "submissions/di/score.json",
];

/// Copies the sample of a release into the folder of a class.
pub fn copy_sample(class: &Class, version: &str) {
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/class/released").join(version);
    tree::write(&class.path(""), &Files::from_iter(whole(&sample))).unwrap();
}

fn marks(class: &Class) -> Vec<String> {
    let roster = class.read("out/roster.csv").replace('"', "");
    roster.lines().skip(1).map(|row| row.rsplit(',').next().unwrap().to_owned()).collect()
}

/// Ada is a day late, and has 1 added point. Bo's score is accepted, Cy has a zero for missing
/// work, and Di keeps a mark of staff.
#[test]
fn a_report_folder_of_0_1_18_or_0_1_19_keeps_its_decisions() {
    let class = Class::new();
    let former = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/class/former_report");
    let read = |name: &str| (name.to_owned(), std::fs::read(former.join(name)).unwrap());
    tree::write(&class.path("out"), &FOLDER.map(read).into()).unwrap();
    let (full, broken) = (class.solution()[LIB].clone(), b"fn unfinished(\n".to_vec());
    let hand_in = |name, source: &Vec<u8>| {
        class.hand_in(name, &Files::from([(LIB.into(), source.clone())]));
    };
    hand_in("ada", &full);
    hand_in("bo", &broken);
    hand_in("di", &broken);
    class.grade(&["--no-sandbox"]).ends(0);
    assert_eq!(marks(&class), ["10.00", "0.00", "0.00", "4"]);

    hand_in("ada", &class.with_get("// Again.")[LIB]);
    hand_in("bo", &b"fn other(\n".to_vec());
    hand_in("cy", &full);
    hand_in("di", &full);
    class.grade(&["--no-sandbox"]).ends(1).says("review: di: since the decision `keep,");
    assert_eq!(marks(&class), ["", "", "", "4"]);
}

/// The tests give 80 of 100, and a report the rest. Ada is two days late with one day of extension,
/// Bo's score is accepted, Cy has a zero, Di keeps a mark of staff, and Ed and Flo are a group.
#[test]
fn a_report_folder_of_0_1_26_keeps_its_roster_and_its_points_by_hand() {
    let class = Class::new();
    copy_sample(&class, "0.1.26");
    std::fs::rename(class.path("report"), class.path("out")).unwrap();
    for name in ["ada_LATE_11_901_work", "red"] {
        class.write(&format!("in/{name}/{LIB}"), &class.solution()[LIB]);
    }
    for name in ["bo_12_902_work", "di_14_904_work"] {
        class.write(&format!("in/{name}/{LIB}"), "fn unfinished(\n");
    }
    let grade = || class.grade(&["--no-sandbox", "--hidden-seeds", "91,17"]);
    grade().ends(0);
    assert_eq!(marks(&class), ["100", "90.00", "10.00", "0.00", "40", "95.00", "95.00"]);
    assert!(class.read("out/changes.csv").contains("the instructor added 18.00 points"));

    // The folder still knows its tables, and the work that each decision was about.
    class.write(&format!("in/cy_13_906_work/{LIB}"), &class.solution()[LIB]);
    grade().ends(1).says("review: Cy (cy): since the decision `0,Missing`, work has arrived");
    class.replace("added.csv", "ada,18", "ada,19");
    grade().ends(2).complains("added.csv has changed");
}

/// Ada is late, Bo's score is accepted, and Di is excused. Cy's team has no work. Flo was added to
/// Ed's team, and that review is open.
#[test]
fn a_report_folder_of_0_1_27_keeps_its_scores_and_its_open_reviews() {
    let class = Class::new();
    copy_sample(&class, "0.1.27");
    std::fs::rename(class.path("report"), class.path("out")).unwrap();
    let full = tree::text(&class.solution(), LIB).unwrap().to_owned();
    let partial = full.replace("self.pairs.keys().cloned().collect::<Vec<String>>()", "Vec::new()");
    for (name, source) in [
        ("ada_LATE_11_901_work", &*full),
        ("bo_12_902_work", "fn unfinished(\n"),
        ("di_14_904_work", &partial),
        ("red", &full),
    ] {
        class.write(&format!("in/{name}/{LIB}"), source);
    }
    let changes = class.read("out/changes.csv");
    let grade =
        |more: &[&str]| class.grade(&[&["--no-sandbox", "--hidden-seeds", "91,17"], more].concat());
    grade(&[]).ends(1).says("review: Flo (flo): it was added to a group");
    assert_eq!(marks(&class), ["100", "90.00", "10.00", "", "EX", "95.00", ""]);
    assert_eq!(class.read("out/changes.csv"), changes);

    class.replace("export.csv", "blue", "red");
    grade(&["--roster", "../export.csv"]).ends(1).says("review: Cy (cy): it was added to a group");
    assert_eq!(marks(&class), ["100", "90.00", "10.00", "", "EX", "95.00", ""]);
}
