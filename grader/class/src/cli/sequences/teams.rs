//! Tests rosters in which a student has moved to another team.

use grader::model::tree;

use super::folder::Folder;
use super::program::Program;

const FULL: [&str; 2] = ["80.00"; 2];
const ONLY_ADA: [&str; 2] = ["80.00", ""];
const BLUE: &str = "download/blue/kv/src/lib.rs";
const BOOK: &str = "out/gradebook.json";

/// Returns a roster with Ada in the red team, and Bo in this one.
fn list(bos_team: &str) -> String {
    format!("name,username,group\nAda Byron,ada,red\nBo Li,bo,{bos_team}\n")
}

/// Returns a graded folder in which only the red team has work. Bo is in the blue one.
fn graded(program: &Program) -> Folder<'_> {
    let folder = Folder::new(program).without("download/");
    let folder = folder.with("download/red/kv/src/lib.rs", "// Full\n");
    folder.with("export.csv", list("blue")).gives("", ONLY_ADA)
}

#[test]
fn a_move_into_a_team_with_work_needs_review_until_it_is_confirmed() {
    let program = Program::new();
    let asked = graded(&program).with("export.csv", list("red")).gives("", ONLY_ADA);
    assert!(asked.output("").contains("it was added to a group that already had work"));
    let confirmed = asked.with_table("set.csv", "bo,accept 80,Has worked with Ada\n");
    confirmed.gives("--override ./set.csv", FULL).gives("", FULL);

    // None of these answers the question.
    asked.gives("", ONLY_ADA).gives("--no-grading", ONLY_ADA);
    asked.with("export.csv", list("red").replace("Bo Li", "Bo Wu")).gives("", ONLY_ADA);
    let lost = asked.without("download/red/").with("download/ada/kv/src/lib.rs", "// Full\n");
    let lost = lost.gives("", ONLY_ADA).without("download/ada/");
    lost.with("download/red/kv/src/lib.rs", "// Full\n").gives("", ONLY_ADA);
}

#[test]
fn a_corrected_roster_ends_the_review_and_the_same_mistake_brings_it_back() {
    let program = Program::new();
    let asked = graded(&program).with("export.csv", list("red")).gives("", ONLY_ADA);
    let corrected = asked.with("export.csv", list("Blue"));
    corrected.with(BLUE, "// Full\n// Bo's.\n").gives("", FULL);
    let waiting = corrected.gives("", ONLY_ADA);
    waiting.with(BLUE, "// Full\n// Bo's.\n").gives("", FULL);
    waiting.with("export.csv", list("red")).gives("", ONLY_ADA);
}

#[test]
fn a_move_into_a_team_without_work_needs_no_review() {
    let program = Program::new();
    let moved = graded(&program).with("export.csv", list("green"));
    moved.with("download/green/kv/src/lib.rs", "// Full\n").gives("", FULL);
}

#[test]
fn a_move_between_teams_with_work_gets_one_question() {
    let program = Program::new();
    let both = graded(&program).with(BLUE, "// Full\n// Bo's.\n").gives("", FULL);
    let moved = both.with("export.csv", list("red"));
    let said = moved.output("");
    assert!(said.contains("its group was blue") && !said.contains("was added"), "{said}");
    moved.gives("", ONLY_ADA).with("export.csv", list("blue")).gives("", FULL);
}

#[test]
fn a_move_is_noticed_after_an_export_that_lacked_the_student() {
    let program = Program::new();
    let section = graded(&program).with("export.csv", list("").replace("Bo Li,bo,\n", ""));
    let without_bo = section.after("");
    without_bo.with("export.csv", list("red")).gives("", ONLY_ADA);
    without_bo.with("export.csv", list("blue")).with(BLUE, "// Full\n").gives("", FULL);
}

#[test]
fn a_folder_without_saved_groups_has_those_of_its_roster() {
    let program = Program::new();
    let folder = graded(&program);
    let mut book: serde_json::Value =
        serde_json::from_str(tree::text(&folder.files, BOOK).unwrap()).unwrap();
    book.as_object_mut().unwrap().remove("groups").unwrap();
    let older = folder.with(BOOK, book.to_string());
    older.with(BLUE, "// Full\n").gives("", FULL);
    let asked = older.with("export.csv", list("red")).with(BLUE, "// Full\n").gives("", ONLY_ADA);
    asked.with("export.csv", list("blue")).gives("", FULL);
}
