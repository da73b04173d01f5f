//! Tests report folders that have no situations and no paths, as earlier releases wrote them.
//! `tests/class/releases.rs` opens a folder that a release has really written.

use grader::model::tree::Files;
use serde_json::Value;

use super::folder::Folder;
use super::program::Program;

/// Removes everything from a report folder that version 0.1.19 did not save.
pub(crate) fn as_of_0_1_19(folder: &Files) -> Files {
    let mut folder = folder.clone();
    let (_, text) = folder.iter_mut().find(|(path, _)| path.ends_with("gradebook.json")).unwrap();
    let mut book: Value = serde_json::from_slice(text).unwrap();
    book.as_object_mut().unwrap().retain(|key, _| key != "origins" && key != "turns");
    for history in book["history"].as_object_mut().unwrap().values_mut() {
        history.as_object_mut().unwrap().retain(|key, _| key == "marks");
    }
    *text = book.to_string().into();
    folder
}

/// Bo has 50 by hand, in `ann/set.csv`.
fn decided(program: &Program) -> Folder<'_> {
    let folder = Folder::new(program).with_canvas("", "");
    let folder = folder.with_table("ann/set.csv", "bo,50 of 100,Why\n");
    folder.gives("--override ./ann/set.csv", ["80.00", "50.00"])
}

#[test]
fn an_older_folder_takes_its_last_report_for_what_the_instructor_saw() {
    let program = Program::new();
    let mut older = decided(&program);
    older.files = as_of_0_1_19(&older.files);
    for options in ["", "--no-grading", "--override ./ann/set.csv"] {
        older.gives(options, ["80.00", "50.00"]);
        older.with("download/bo/kv/src/lib.rs", "// Partial\n").gives(options, ["80.00", ""]);
    }
    // The name stands for the path.
    let edited = older.with_table("ann/set.csv", "ada,60 of 100,Why\n");
    edited.gives("--override ./ann/set.csv", ["60.00", "80.00"]);
    let other = older.with_table("other.csv", "ada,60 of 100,Why\n");
    other.stops("--override ./other.csv", "rows of set.csv would be lost");
}

#[test]
fn a_mark_under_review_in_an_older_folder_stays_under_review() {
    let program = Program::new();
    let mut older = decided(&program).with_canvas("", "85").gives("", ["80.00", ""]);
    older.files = as_of_0_1_19(&older.files);
    older.gives("", ["80.00", ""]);
}
