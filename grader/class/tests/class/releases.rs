//! Opens a report folder that earlier releases have written, without its pages.
//!
//! Versions 0.1.18 and 0.1.19 wrote the same bytes, in `former_report`. The toy course had the
//! version 0.0.0 then, so everybody is graded again, as after a real upgrade.

use std::path::Path;

use grader::model::tree::{self, Files};

use crate::support::{Class, LIB};

const FOLDER: [&str; 6] = [
    "gradebook.json",
    "published.json",
    "submissions/ada/score.json",
    "submissions/bo/score.json",
    "submissions/cy/score.json",
    "submissions/di/score.json",
];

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
