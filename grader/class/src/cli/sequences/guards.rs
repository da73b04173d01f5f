//! Tests each stop and each review about earlier runs, beside the right steps that it lets through.

use grader::model::tree::{self, Files};

use super::facts::inside;
use super::folder::Folder;
use super::instructor::class;
use super::program::Program;

#[test]
fn typed_days_must_be_copied_or_dropped_on_purpose() {
    let program = Program::new();
    let typed = Folder::new(&program).with_canvas(",late days,extension", ",3,1");
    let graded = typed.gives("", ["80.00", "64.00"]);
    graded
        .with_canvas(",extension", ",1")
        .stops("", "lacks the `late days` that the earlier one had: 3 for bo");
    graded.with_canvas(",late days", ",3").stops("", "lacks the `extension`");

    graded.with_canvas(",Extension days,Days late", ",1,3").gives("", ["80.00", "64.00"]);
    let dropped = graded.with_canvas(",late days,extension", "").gives("", ["80.00"; 2]);
    dropped.with_canvas("", "").gives("", ["80.00"; 2]);
    graded.with_canvas("", "").gives("--late-penalty 0", ["80.00"; 2]);
}

#[test]
fn the_decisions_about_a_student_who_has_left_do_not_stop_the_upload() {
    const ADA: &str = "Student,ID,SIS Login ID,P (7),late days\nPoints Possible,,,100\n\
        Ada Byron,11,ada,,0\n";
    let program = Program::new();
    let late = Folder::new(&program).with_late_file();
    let late = late.with("export.csv", format!("{ADA}Bo Li,12,bo,,3\n"));
    let late = late.with_table("override.csv", "bo,60 of 80,Why\n");
    let graded = late.gives("--override ./override.csv", ["80.00", "60.00"]);

    // Bo's file stays in the download.
    let ran = program.run(class(""), graded.with("export.csv", ADA).files);
    assert!(ran.end.is_ok(), "{:?}", ran.end);
    assert!(ran.said.contains("review:"), "{}", ran.said);
    assert!(tree::text(&ran.out, "roster.csv").unwrap().contains("80.00"));
}

#[test]
fn late_work_needs_its_days_after_an_empty_column_has_vanished() {
    let program = Program::new();
    let graded = Folder::new(&program).with_canvas(",late days", "").gives("", ["80.00"; 2]);
    let exported = graded.with_canvas("", "").gives("", ["80.00"; 2]);
    let late = exported.with_late_file().gives("", ["80.00", ""]);
    late.with_canvas(",late days", ",1").gives("", ["80.00", "72.00"]);
    late.gives("--late-penalty 0", ["80.00"; 2]);
}

#[test]
fn another_kind_of_export_does_not_erase_the_platforms_lateness() {
    let program = Program::new();
    let graded = Folder::new(&program).with_moodle(" - 2 days late").gives("", ["80.00", "64.00"]);
    let plain = "username\nada\nbo\n";
    graded.with("export.csv", plain).stops("", "says nothing about lateness");

    graded.with("export.csv", "username,late days\nada,\nbo,2\n").gives("", ["80.00", "64.00"]);
    // The instructor has corrected the deadline in Moodle.
    let on_time = graded.with_moodle("").gives("", ["80.00"; 2]);
    on_time.with("export.csv", plain).gives("", ["80.00"; 2]);
}

#[test]
fn a_group_whose_cells_have_vanished_needs_review() {
    let program = Program::new();
    let mut folder = Folder::new(&program);
    folder.files.clear();
    let folder = folder.with("download/red/kv/src/lib.rs", "// Full\n");
    let graded = folder.with("export.csv", "id,group\nada,red\nbo,red\n").gives("", ["80.00"; 2]);
    let ungrouped =
        graded.with("export.csv", "id,group\nada,\nbo,\n").gives("--no-grading", ["", ""]);

    let alone = ungrouped.with("export.csv", "id,group\nada,red\nbo,\n");
    alone.with("download/bo/kv/src/lib.rs", "// Full\n// Bo's.\n").gives("", ["80.00"; 2]);
    alone.with("download/bo/kv/src/lib.rs", "// Partial\n").gives("", ["80.00", ""]);

    // The column comes back with the teams of the next assignment.
    let regrouped = ungrouped.with("export.csv", "id,group\nada,red\nbo,blue\n");
    let regrouped = regrouped.with("download/blue/kv/src/lib.rs", "// Partial\n");
    let restored = regrouped.gives("", ["80.00", ""]).without("download/blue/");
    restored.with("export.csv", "id,group\nada,red\nbo,red\n").gives("", ["80.00"; 2]);
}

#[test]
fn an_override_is_dropped_only_on_purpose() {
    const ADA: &str = "ada,50 of 80,Why\n";
    const BO: &str = "bo,60 of 80,Why\n";
    let program = Program::new();
    let first = Folder::new(&program).with_table("first.csv", ADA);
    let graded = first.gives("--override ./first.csv", ["50.00", "80.00"]);
    let second = |rows: &str| graded.with_table("second.csv", rows);
    second(BO).stops("--override ./second.csv", "first.csv would be lost: `50 of 80,Why` for ada");

    second(&[ADA, BO].concat()).gives("--override ./second.csv", ["50.00", "60.00"]);
    second("").gives("--override ./second.csv", ["80.00"; 2]);
    graded.with_table("first.csv", BO).gives("--override ./first.csv", ["80.00", "60.00"]);
}

#[test]
fn added_points_are_dropped_only_on_purpose() {
    const TALK: &str = "ada,5,Talk\nbo,6,Talk\n";
    const ESSAY: &str = "ada,1,Essay\nbo,2,Essay\n";
    let program = Program::new();
    let tables = Folder::new(&program).with_table("talk.csv", TALK).with_table("essay.csv", ESSAY);
    let graded = tables.gives("--add ./talk.csv --add ./essay.csv", ["86.00", "88.00"]);
    graded.stops("--add ./essay.csv", "rows of talk.csv would be lost");

    let joined = graded.with_table("all.csv", &[TALK, ESSAY].concat());
    joined.gives("--add ./all.csv", ["86.00", "88.00"]);
    let edited = graded.with_table("talk.csv", "ada,0,Slides\nbo,1,Slides\n");
    edited.gives("--add ./talk.csv --add ./essay.csv", ["81.00", "83.00"]);
    let dropped = graded.with_table("none.csv", "").gives("--add ./none.csv", ["80.00"; 2]);
    dropped.gives("--add ./essay.csv", ["81.00", "82.00"]);
}

#[test]
fn a_second_sitting_may_be_left_out_but_not_another_exam() {
    let program = Program::new();
    let midterm = Folder::new(&program).with_exam("midterm", "votes");
    let exams = midterm.with_exam("again", "votes").with_exam("final", "locks");
    let sittings = exams.gives("--add ./midterm/points.csv --add ./again/points.csv", ["", ""]);
    let graded = sittings.gives("--add ./midterm/points.csv", ["85.00", "86.00"]);
    graded.stops("--add ./final/points.csv", "would be lost");
    graded.gives("--add ./midterm/points.csv --add ./final/points.csv", ["90.00", "92.00"]);
}

#[test]
fn accept_does_not_settle_an_outdated_record() {
    const SOURCE: &str = "download/bo/kv/src/lib.rs";
    const RECORD: &str = "out/submissions/bo/score.json";
    let program = Program::new();
    let broken = Folder::new(&program).with(SOURCE, "// Broken\n");
    let broken = broken.with_table("set.csv", "bo,accept 12.00,Why\n");
    let graded = broken.gives("--override ./set.csv", ["80.00", "12.00"]);
    graded.gives("--only ada", ["80.00", "12.00"]);

    let record = tree::text(&graded.files, RECORD).unwrap();
    let stale = graded.with(RECORD, record.replace("tests-", "others-"));
    let changed = graded.with(SOURCE, "// Full\n");
    for outdated in [&stale, &changed] {
        let shown = outdated.gives("--only ada", ["80.00", ""]);
        let said = outdated.output("--only ada");
        assert!(!said.contains("write `accept"), "{said}");
        let scored = shown.with_table("set.csv", "bo,50 of 80,Why\n");
        scored.gives("--only ada --override ./set.csv", ["80.00", "50.00"]);
    }
    stale.gives("", ["80.00", "12.00"]);
}

#[test]
fn one_students_days_are_dropped_with_a_zero() {
    let program = Program::new();
    let list = |ada: &str, bo: &str| format!("username,late days,extension\nada,{ada}\nbo,{bo}\n");
    let typed = Folder::new(&program).with("export.csv", list("1,1", "3,1"));
    let graded = typed.gives("", ["80.00", "64.00"]);
    graded.with("export.csv", list("1,1", "3,")).stops("", "`extension`");
    graded.with("export.csv", list("1,1", "3,0")).gives("", ["80.00", "56.00"]);
    let dropped = graded.with("export.csv", list("1,1", "0,0")).gives("", ["80.00"; 2]);
    dropped.with("export.csv", list("1,1", ",")).gives("", ["80.00"; 2]);

    // Another kind of list gives the students other ids.
    graded.with("export.csv", "name,id\nAda Byron,ada\nBo Li,bo\n").stops("", "3 for Bo Li (bo)");
}

#[test]
fn an_edited_file_counts_if_it_is_passed_and_the_saved_rows_if_it_is_renamed() {
    const NEXT: &str = "ada,0,Assignment 2\nbo,0,Assignment 2\n";
    let program = Program::new();
    for (option, rows, saved, passed) in [
        ("--override", "bo,50 of 100,Why\n", ["80.00", "50.00"], ["0.00"; 2]),
        ("--add", "ada,5,Why\nbo,6,Why\n", ["85.00", "86.00"], ["80.00"; 2]),
    ] {
        let pass = format!("{option} ./table.csv");
        let first = Folder::new(&program).with_canvas("", "").with_table("table.csv", rows);
        let edited = first.gives(&pass, saved).with_table("table.csv", NEXT);
        edited.stops("", "it now has `0,Assignment 2` for ada");
        edited.with("table.csv", "Notes").stops("", "no longer a valid table");
        edited.gives(&pass, passed).gives("", passed);
        edited.without("table.csv").with_table("next.csv", NEXT).gives("", saved);
    }
}

#[test]
fn a_joined_report_knows_the_files_of_its_shards() {
    let program = Program::new();
    let folder = Folder::new(&program).with_table("set.csv", "bo,50 of 80,Why\n");
    let shard = folder.gives("--override ./set.csv", ["80.00", "50.00"]);
    // The shard lies one folder deeper than the joined report.
    let mut files = Files::new();
    for (path, content) in &shard.files {
        files.insert(path.replace("out/", "shards/1/"), content.clone());
    }
    let book = files.get_mut("shards/1/gradebook.json").unwrap();
    *book = String::from_utf8_lossy(book).replace("../set.csv", "../../set.csv").into();
    let mut joined = folder.clone();
    joined
        .files
        .extend(inside("out", &program.run("class merge ./out ./shards/1".into(), files).out));
    joined.gives("--no-grading", ["80.00", "50.00"]);
    joined.with_table("set.csv", "bo,60 of 80,Why\n").stops("--no-grading", "set.csv has changed");
}

#[test]
fn two_halves_of_a_table_are_sent_into_one() {
    let program = Program::new();
    let ann = Folder::new(&program).with_table("ann/oral.csv", "ada,5,Talk\nbo,,Talk\n");
    let both = ann.with_table("ben/oral.csv", "ada,,Talk\nbo,6,Talk\n");
    both.stops("--add ./ann/oral.csv --add ./ben/oral.csv", "put the rows into one table");
    let first = both.gives("--add ./ann/oral.csv", ["85.00", ""]);
    first.stops("--add ./ben/oral.csv", "`5,Talk` for ada");
    let joined = first.with_table("oral.csv", "ada,5,Talk\nbo,6,Talk\n");
    joined.gives("--add ./oral.csv", ["85.00", "86.00"]);
}

#[test]
fn an_old_number_of_ours_is_a_mark_of_staff_once_a_newer_one_was_imported() {
    const SOURCE: &str = "download/bo/kv/src/lib.rs";
    let program = Program::new();
    let partial = Folder::new(&program).with_canvas("", "").with(SOURCE, "// Partial\n");
    let full =
        partial.gives("", ["80.00", "36.00"]).with(SOURCE, "// Full\n").gives("", ["80.00"; 2]);
    let first_import = full.with_canvas("", "36").gives("", ["80.00"; 2]);
    let second_import = first_import.with_canvas("", "80").gives("", ["80.00"; 2]);
    second_import.with_canvas("", "36").gives("", ["80.00", ""]);
}

#[test]
fn a_new_score_of_the_grader_questions_only_a_lower_override() {
    let program = Program::new();
    let late = Folder::new(&program).with_canvas(",late days,extension", ",5,");
    let decided = late.with_table("set.csv", "bo,60 of 100,Why\n");
    let decided = decided.gives("--override ./set.csv", ["80.00", "60.00"]);
    decided.with_canvas(",late days,extension", ",5,2").gives("", ["80.00", "60.00"]);
    decided.with_canvas(",late days,extension", ",5,3").gives("", ["80.00", ""]);
}

#[test]
fn a_cell_that_stays_needs_no_submission() {
    let program = Program::new();
    let missing = Folder::new(&program).without("download/bo/");
    let excused = missing.with_canvas("", "EX");
    excused.gives("", ["80.00", "EX"]).gives("--no-grading", ["80.00", "EX"]);
    assert!(!excused.output("--plan").contains("missing: bo"));

    let marked = missing.with_canvas("", "40").gives("", ["80.00", ""]);
    let kept = marked.with_canvas("", "40.00").with_table("set.csv", "bo,keep,By email\n");
    kept.gives("--override ./set.csv", ["80.00", "40.00"]);

    // Staff excuse a student who has a zero.
    let zero = missing.with_canvas("", "").with_table("set.csv", "bo,0,Missing\n");
    let zero = zero.gives("--override ./set.csv", ["80.00", "0.00"]);
    assert!(zero.with_canvas("", "EX").output("").contains("review: bo: the roster has the mark"));
}

#[test]
fn the_work_of_an_excused_student_needs_review_only_when_the_excuse_ends() {
    const SOURCE: &str = "download/bo/kv/src/lib.rs";
    let program = Program::new();
    let excused = Folder::new(&program).with_canvas("", "EX");
    let graded = excused.gives("", ["80.00", "EX"]);
    graded.with_late_file().gives("--no-grading", ["80.00", "EX"]);
    for folder in [
        excused.with_late_file(),
        excused.with(SOURCE, "// Broken\n"),
        excused.without("download/bo/").with("download/bo.zip", "not a zip"),
    ] {
        folder.gives("", ["80.00", "EX"]).with_canvas("", "").gives("", ["80.00", ""]);
    }
    excused.with_canvas(",late days", "EX,12").gives("", ["80.00", "EX"]);
}

#[test]
fn an_assignment_may_get_a_new_name_if_it_keeps_its_id() {
    let program = Program::new();
    let canvas = |title: &str| format!("Student,ID,SIS Login ID,{title}\n,11,ada,\n,12,bo,\n");
    let blackboard = |title: &str| format!("Username,{title}\nada,\nbo,\n");
    let exports = [
        ["P (7)", "P: a store (7)", "Q (8)"].map(canvas),
        ["P [Total Pts: 80] |7", "P1 [Total Pts: 80] |7", "Q [Total Pts: 80] |8"].map(blackboard),
    ];
    for [first, renamed, other] in exports {
        let graded = Folder::new(&program).with("export.csv", first).gives("", ["80.00"; 2]);
        graded.with("export.csv", renamed).gives("--no-grading", ["80.00"; 2]);
        graded.with("export.csv", other).stops("", "name a new folder");
    }
    // In a plain list, a number in brackets is not an id.
    let list = |title: &str| format!("username,{title}\nada,\nbo,\n");
    let graded = Folder::new(&program).with("export.csv", list("P (80)")).gives("", ["80.00"; 2]);
    graded.with("export.csv", list("Q (80)")).stops("", "name a new folder");
}

#[test]
fn a_score_does_not_hide_a_further_file_whose_order_is_unclear() {
    const FURTHER: &str = "download/bo_12_902_work/kv/src/lib.rs";
    let program = Program::new();
    let folder = Folder::new(&program).with_canvas("", "").with_table("set.csv", "bo,0,Why\n");
    let decided = folder.gives("--override ./set.csv", ["80.00", "0.00"]);
    // Whichever file is graded, it has the same sources.
    let unclear = decided.with(FURTHER, "// Full\n").gives("", ["80.00", ""]);
    unclear.without(FURTHER).gives("", ["80.00", "0.00"]);
    unclear.with_table("set.csv", "bo,0,Both\n").gives("--override ./set.csv", ["80.00", "0.00"]);
}

#[test]
fn a_zero_does_not_hide_late_work_behind_a_stale_record() {
    const RECORD: &str = "out/submissions/bo/score.json";
    let program = Program::new();
    let missing = Folder::new(&program).without("download/bo/");
    let zero = missing.with_table("set.csv", "bo,0,Missing\n");
    let zero = zero.gives("--override ./set.csv", ["80.00", "0.00"]);
    let record = tree::text(&zero.files, RECORD).unwrap();
    let stale = zero.with(RECORD, record.replace("tests-", "others-"));
    stale.gives("--only ada", ["80.00", "0.00"]);
    stale.with("download/bo/kv/src/lib.rs", "// Full\n").gives("--only ada", ["80.00", ""]);
}

#[test]
fn a_higher_maximum_passes_only_if_the_added_points_need_the_room() {
    let program = Program::new();
    let export = |most: u32| {
        format!("Student,ID,SIS Login ID,P (7)\nPoints Possible,,,{most}\n,11,ada,\n,12,bo,\n")
    };
    let folder = Folder::new(&program).with_table("talk.csv", "ada,18,Talk\nbo,15,Talk\n");
    let cramped = folder.with("export.csv", export(80)).gives("--add ./talk.csv", ["", ""]);
    let raised = cramped.with("export.csv", export(100)).gives("", ["98.00", "95.00"]);
    cramped.with("export.csv", export(200)).stops("--out-of 160", "maximum is now 200");

    // These points fitted, so the doubled column is another scale.
    let doubled = raised.with("export.csv", export(200));
    doubled.stops("", "Also convert --out-of, which is 80,");
    doubled.stops("--out-of 160", "maximum is now 200");
    let converted = doubled.with_table("talk.csv", "ada,36,Talk\nbo,30,Talk\n");
    converted.gives("--out-of 160 --add ./talk.csv", ["196.00", "190.00"]);

    // One student's sum decides, with the tables of this run. A sum that just fits needs no room.
    let with_quiz = |points: u32| {
        let rows = format!("ada,0,Quiz\nbo,{points},Quiz\n");
        raised.with("export.csv", export(110)).with_table("quiz.csv", &rows)
    };
    let both = "--add ./talk.csv --add ./quiz.csv";
    with_quiz(5).stops(both, "maximum is now 110");
    with_quiz(6).gives(both, ["98.00", "101.00"]);
}
