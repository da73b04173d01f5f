//! Tests that a review or a change is described as it happened.

use super::folder::Folder;
use super::program::Program;

const BOS_FILE: &str = "download/bo/kv/src/lib.rs";

#[track_caller]
fn assert_says(folder: &Folder<'_>, part: &str) {
    let said = folder.output("");
    assert!(said.contains(part), "no {part:?} in:\n{said}");
}

#[test]
fn new_work_under_an_acceptance_says_that_it_came_solved() {
    let program = Program::new();
    let accepted = Folder::new(&program).with_table("set.csv", "bo,accept 80,Seen\n");
    let accepted = accepted.gives("--override ./set.csv", ["80.00", "80.00"]);
    let solved = "// Full\n// BEGIN SOLUTION 1.get\n// END SOLUTION\n";
    assert_says(&accepted.with(BOS_FILE, solved), "if it still holds; stage 1 came solved");
}

/// Ada and Cy are the team "red", and Bo has no files.
fn with_team<'a>(program: &'a Program, bos_group: &str) -> Folder<'a> {
    let folder = Folder::new(program).without("download/");
    in_group(&folder.with("download/red/kv/src/lib.rs", "// Full\n"), bos_group)
}

fn in_group<'a>(folder: &Folder<'a>, bos_group: &str) -> Folder<'a> {
    folder.with("export.csv", format!("username,group\nada,red\nbo,{bos_group}\ncy,red\n"))
}

#[test]
fn a_new_member_is_no_reason_to_delete_the_row_of_a_team() {
    let program = Program::new();
    let zero = with_team(&program, "").with_table("set.csv", "red,0,Copied\n");
    let joined = in_group(&zero.gives("--override ./set.csv", ["0.00", ""]), "red");
    assert_says(&joined, "is for the whole group");
    assert!(!joined.output("").contains("delete its row"));

    let asked = joined.gives("", ["0.00", ""]);
    for (rows, bo) in [("red,0,All copied\n", "0.00"), ("ada,0,Copied\ncy,0,Copied\n", "80.00")] {
        asked.with_table("set.csv", rows).gives("--override ./set.csv", ["0.00", bo]);
    }
}

#[test]
fn a_forgotten_group_is_named() {
    let program = Program::new();
    let team = with_team(&program, "red").gives("", ["80.00", "80.00"]);
    team.with("export.csv", "username\nada\nbo\ncy\n").stops("", "lacks the column `group`");
    assert_says(&in_group(&team, ""), "check the roster's column `group`");
}

#[test]
fn days_that_were_typed_before_any_work_are_called_that() {
    let program = Program::new();
    let typed = Folder::new(&program).without(BOS_FILE).with_canvas(",late days", ",2");
    let arrived = typed.gives("", ["80.00", ""]).with(BOS_FILE, "// Full\n");
    assert_says(&arrived, "was typed before any work had arrived");
}

#[test]
fn a_change_has_the_points_of_the_column() {
    let program = Program::new();
    let graded = Folder::new(&program).gives("", ["80.00", "80.00"]);
    assert_says(&graded.with(BOS_FILE, "// Partial\n"), "changed: bo: 80.00 -> 36.00");
}

#[test]
fn a_scale_above_the_maximum_needs_no_review() {
    let program = Program::new();
    let export = "Student,ID,SIS Login ID,P (7)\nPoints Possible,,,75\n,11,ada,\n,12,bo,\n";
    Folder::new(&program).with("export.csv", export).gives("", ["80.00", "80.00"]);
}

#[test]
fn a_number_that_stays_on_a_new_scale_is_not_a_change() {
    let program = Program::new();
    let set = Folder::new(&program).with_canvas("", "").with_table("set.csv", "bo,90 of 100,Why\n");
    let graded = set.gives("--override ./set.csv", ["80.00", "90.00"]);
    graded.gives("--out-of 85", ["85.00", "90.00"]);
    let said = graded.output("--out-of 85");
    assert!(!said.contains("changed: bo"), "{said}");
}
