//! Tests what Canvas and Moodle say about one student: lateness, and a locked grade.

use super::folder::Folder;
use super::program::Program;

const FULL: [&str; 2] = ["80.00"; 2];
const ASKED: [&str; 2] = ["80.00", ""];
const BOS_FILE: &str = "download/bo/kv/src/lib.rs";

/// Adds Moodle's worksheet with more titles, and with the cells of Ada and Bo below them.
fn with_worksheet<'a>(folder: &Folder<'a>, titles: &str, [ada, bo]: [&str; 2]) -> Folder<'a> {
    let rows = format!("Participant 1,ada@x,100,{ada}\nParticipant 2,bo@x,100,{bo}\n");
    folder.with("export.csv", format!("Identifier,Email address,Maximum Grade,{titles}\n{rows}"))
}

/// Adds a worksheet in which Bo's last upload has this time on 6 October, and this lateness.
fn with_upload<'a>(folder: &Folder<'a>, time: &str, lateness: &str) -> Folder<'a> {
    let bo = format!(",Submitted for grading{lateness},6 October 2026 {time}");
    let titles = "Grade,Status,Last modified (submission)";
    with_worksheet(folder, titles, [",Submitted for grading,5 October 2026 09:00", &bo])
}

#[test]
fn late_work_from_canvas_needs_its_days_unless_they_cost_nothing() {
    let program = Program::new();
    let late = Folder::new(&program).with_canvas("", "").with_late_file();
    let said = late.output("");
    assert!(said.contains("pass --late-penalty 0") && !said.contains("nothing deducted"), "{said}");
    let asked = late.gives("", ASKED);
    asked.with_canvas(",late days", ",1").gives("", ["80.00", "72.00"]);
    asked.gives("--late-penalty 0", FULL).gives("", FULL);
    asked.with_canvas(",late days", "").gives("--late-penalty 0", FULL);
}

#[test]
fn work_that_is_put_back_does_not_get_the_days_of_a_late_upload() {
    let program = Program::new();
    let punctual = Folder::new(&program).with_moodle("").gives("", FULL);
    let late = punctual.with(BOS_FILE, "// Partial\n").with_moodle(" - 10 hours late");
    let late = late.gives("", ASKED);
    late.with(BOS_FILE, "// Full\n// Mailed.\n").gives("", ASKED);

    let put_back = late.with(BOS_FILE, "// Full\n");
    assert!(put_back.output("").contains("its late days are 1 by the roster, but"));
    put_back.gives("--late-penalty 0", FULL);
    let asked = put_back.gives("", ASKED).gives("--no-grading", ASKED);
    let status = ",Submitted for grading";
    let typed = [&format!("{status},"), &format!("{status} - 10 hours late,0")];
    with_worksheet(&asked, "Grade,Status,late days", typed.map(String::as_str)).gives("", FULL);
    let accepted = asked.with_table("set.csv", "bo@x,accept 72,It counts as late\n");
    accepted.gives("--override ./set.csv", ["80.00", "72.00"]).gives("", ["80.00", "72.00"]);

    // No run has seen the late upload.
    punctual.with_moodle(" - 10 hours late").gives("", ASKED);
}

#[test]
fn a_late_resubmission_and_a_new_deadline_need_no_review() {
    let program = Program::new();
    let first = Folder::new(&program).with(BOS_FILE, "// Partial\n");
    let first = with_upload(&first, "01:00", "").gives("", ["80.00", "36.00"]);
    let second = with_upload(&first.with(BOS_FILE, "// Full\n"), "10:00", " - 8 hours late");
    let second = second.gives("", ["80.00", "72.00"]).gives("--no-grading", ["80.00", "72.00"]);
    let third = with_upload(&second, "11:00", " - 9 hours late");
    third.gives("", ["80.00", "72.00"]);
    third.with(BOS_FILE, "// Full\n// Again.\n").gives("", ["80.00", "72.00"]);
    with_upload(&second, "10:00", " - 1 day 8 hours late").gives("", ["80.00", "64.00"]);
}

#[test]
fn a_grade_that_moodle_would_skip_needs_review() {
    let program = Program::new();
    let with_bo =
        |folder, cells| with_worksheet(folder, "Grade,Grade can be changed", [",Yes", cells]);
    let folder = Folder::new(&program);
    let locked = with_bo(&folder, ",No");
    let said = locked.output("");
    assert!(said.contains("an import would skip it") && !said.contains("write `accept"), "{said}");

    let asked = locked.gives("", ASKED);
    for row in ["bo@x,accept 80,Seen\n", "bo@x,70 of 100,Why\n"] {
        asked.with_table("set.csv", row).gives("--override ./set.csv", ASKED);
    }
    let unlocked = with_bo(&asked, ",Yes").gives("", FULL);
    // The grade was locked after its import.
    with_bo(&unlocked, "80.00,No").gives("", FULL);
    let kept = with_bo(&folder, "55.00,No").with_table("set.csv", "bo@x,keep,Set by the office\n");
    kept.gives("--override ./set.csv", ["80.00", "55.00"]);
}
