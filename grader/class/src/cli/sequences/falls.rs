//! Tests that other work with a lower score needs review, and that an ordinary semester has none.

use std::process::ExitCode;

use grader::model::tree::{self, Files};

use super::facts::inside;
use super::folder::Folder;
use super::instructor::class;
use super::program::{Edition, Program};

const MAILED: &str = "download/bo/kv/src/lib.rs";
const UPLOADED: &str = "download/bo_12_901_work/kv/src/lib.rs";
const REVIEW: &str = "review: bo: other work has a lower score";

fn graded(program: &Program) -> Folder<'_> {
    Folder::new(program).with_canvas("", "").gives("", ["80.00"; 2])
}

#[test]
fn a_lower_score_waits_until_it_is_accepted_or_the_better_work_is_back() {
    let program = Program::new();
    let worse = graded(&program).without(MAILED).with(UPLOADED, "// Partial\n");
    let said = worse.output("");
    let both = format!("{REVIEW}: bo_12_901_work, with 36.00, replaces bo, with 80.00");
    assert!(said.contains(&both), "{said}");
    worse.gives("--out-of 40", ["40.00", ""]);

    let asked = worse.gives("", ["80.00", ""]).gives("--no-grading", ["80.00", ""]);
    asked.without(UPLOADED).with(MAILED, "// Full\n").gives("", ["80.00"; 2]);
    let accepted = asked.with_table("set.csv", "bo,accept 36,Seen\n");
    accepted.gives("--override ./set.csv", ["80.00", "36.00"]);
}

#[test]
fn an_excuse_only_delays_the_review() {
    let program = Program::new();
    let excused = graded(&program).with(MAILED, "// Partial\n").with_canvas("", "EX");
    excused.gives("", ["80.00", "EX"]).with_canvas("", "").gives("", ["80.00", ""]);
}

#[test]
fn an_upgrade_does_not_end_the_review_of_work_with_the_same_name() {
    let program = Program::new();
    let mut files = graded(&program).with(MAILED, "// Partial\n").gives("", ["80.00", ""]).files;
    let newer = Edition { is_raised: true, ..Edition::default() };
    for _ in 0..2 {
        let ran = program.run_on(newer, class(""), files.clone());
        assert!(ran.said.contains(REVIEW), "{}", ran.said);
        files.extend(inside("out", &ran.out));
    }
}

#[test]
fn an_ordinary_semester_of_thirty_has_no_such_review() {
    const STUDENTS: usize = 30;
    const PUNCTUAL: usize = 20;
    let program = Program::new();
    let hand_in = |files: &mut Files, student: usize, attempt: u32, work: &str| {
        let folder = format!("download/s{student}-{attempt}");
        files
            .insert(format!("{folder}/kv/src/lib.rs"), format!("// {work}\n// {attempt}\n").into());
        files.extend(inside(&folder, &program.record()));
    };
    let export = |files: &mut Files, days: &str| {
        let row = |at| format!("s{at},{}\n", if at < PUNCTUAL { "" } else { days });
        let rows: String = (0..STUDENTS).map(row).collect();
        files.insert("export.csv".into(), format!("username,late days\n{rows}").into());
    };
    let run = |files: &mut Files, edition, options: &str, code| {
        let ran = program.run_on(edition, class(options), files.clone());
        assert!(ran.end == Ok(code) && !ran.said.contains("lower score"), "{}", ran.said);
        files.extend(inside("out", &ran.out));
    };
    let mut files = Files::new();
    let mut edition = Edition::default();

    export(&mut files, "");
    (0..PUNCTUAL).for_each(|at| hand_in(&mut files, at, 1, "Partial"));
    run(&mut files, edition, "", ExitCode::FAILURE);
    export(&mut files, "2");
    (PUNCTUAL..STUDENTS).for_each(|at| hand_in(&mut files, at, 1, "Partial"));
    run(&mut files, edition, "", ExitCode::SUCCESS);
    // Half of the resubmissions are better, and the others have the same score.
    (0..PUNCTUAL).for_each(|at| hand_in(&mut files, at, 2, ["Full", "Partial"][at % 2]));
    run(&mut files, edition, "", ExitCode::SUCCESS);
    edition.has_dropped_test = true;
    run(&mut files, edition, "", ExitCode::SUCCESS);
    run(&mut files, edition, "--out-of 40", ExitCode::SUCCESS);
    // An upgrade can change the hash of unchanged work.
    edition.is_raised = true;
    run(&mut files, edition, "--out-of 20", ExitCode::SUCCESS);
    let upload = tree::text(&files, "out/roster.csv").unwrap();
    assert_eq!(["20.00", "12.00", "9.60"].map(|cell| upload.matches(cell).count()), [10; 3]);
}
