//! Tests each stop and each review about earlier runs, beside the right steps that it lets through.

use grader::model::tree::{self, Files};

use super::instructor::{class, inside};
use super::model::with_header;
use super::program::Program;

const LATE_FILE: &str = "download/bo_LATE_12_901_work/kv/src/lib.rs";
const CANVAS: &str = "Student,ID,SIS Login ID,P (7)";
const WORKSHEET: &str = "Identifier,Email address,Grade,Maximum Grade,Status";

/// An assignment's folder. Ada and Bo have full solutions, which are worth 80 points.
#[derive(Clone)]
struct Folder<'a> {
    program: &'a Program,
    files: Files,
}

impl<'a> Folder<'a> {
    fn new(program: &'a Program) -> Self {
        Folder { program, files: Files::new() }
            .with("download/ada/kv/src/lib.rs", "// Full\n")
            .with("download/bo/kv/src/lib.rs", "// Full\n")
            .with("export.csv", "username\nada\nbo\n")
    }

    fn with(&self, path: &str, content: impl Into<Vec<u8>>) -> Self {
        let mut folder = self.clone();
        folder.files.insert(path.into(), content.into());
        folder
    }

    fn with_table(&self, path: &str, rows: &str) -> Self {
        self.with(path, with_header(rows.into()))
    }

    /// Adds Canvas's export with more titles, and with Bo's cells below them.
    fn with_canvas(&self, titles: &str, cells: &str) -> Self {
        let rows = format!("Points Possible,,,100\n,11,ada,\n,12,bo,{cells}\n");
        self.with("export.csv", format!("{CANVAS}{titles}\n{rows}"))
    }

    /// Adds Moodle's worksheet, with the end of Bo's status.
    fn with_moodle(&self, lateness: &str) -> Self {
        let row = |id, name| format!("Participant {id},{name}@x,,100,Submitted for grading");
        let rows = format!("{}\n{}{lateness}\n", row(1, "ada"), row(2, "bo"));
        self.with("export.csv", format!("{WORKSHEET}\n{rows}"))
    }

    /// Adds the folder of an exam with one kind of question. Ada gets 5 points, and Bo 6.
    fn with_exam(&self, name: &str, kind: &str) -> Self {
        let record = serde_json::json!({
            "release": "0.0.1", "stages": [], "each": 1, "titles": [kind], "sheets": []
        });
        let rows = format!("ada,5,{name}\nbo,6,{name}\n");
        self.with(&format!("{name}/exam.json"), record.to_string())
            .with_table(&format!("{name}/points.csv"), &rows)
    }

    /// Replaces Bo's submission with one that Canvas marks as late.
    fn with_late_file(&self) -> Self {
        let mut folder = self.with(LATE_FILE, "// Full\n");
        folder.files.retain(|path, _| !path.starts_with("download/bo/"));
        folder
    }

    /// Runs the command, and checks the cells of Ada and Bo. Returns the folder after that.
    #[track_caller]
    fn gives(&self, options: &str, cells: [&str; 2]) -> Self {
        let ran = self.program.run(class(options), self.files.clone());
        assert!(ran.end.is_ok(), "{:?}", ran.end);
        let upload = tree::text(&ran.out, "roster.csv").unwrap().replace('"', "");
        let number = |name| {
            let mut row = upload.lines().find(|row| row.contains(name)).unwrap().split(',');
            row.find(|cell| cell.ends_with(".00")).unwrap_or_default()
        };
        assert_eq!(["ada", "bo"].map(number), cells, "{}", ran.said);
        assert_eq!(ran.said.contains("review:"), cells.contains(&""), "{}", ran.said);
        let mut folder = self.clone();
        folder.files.extend(inside("out", &ran.out));
        folder
    }

    /// Checks that the command stops, also with `--plan`, and leaves the report as it is.
    #[track_caller]
    fn stops(&self, options: &str, cause: &str) {
        for options in [options.to_owned(), format!("{options} --plan")] {
            let ran = self.program.run(class(&options), self.files.clone());
            assert!(ran.end.as_ref().is_err_and(|why| why.contains(cause)), "{:?}", ran.end);
            assert!(inside("out", &ran.out).iter().all(|(path, text)| self.files[path] == *text));
        }
    }
}

#[test]
fn typed_days_must_be_copied_or_dropped_on_purpose() {
    let program = Program::new();
    let typed = Folder::new(&program).with_canvas(",late days,extension", ",3,1");
    let graded = typed.gives("", ["80.00", "64.00"]);
    graded.with_canvas(",extension", ",1").stops("", "lacks the column `late days`");
    graded.with_canvas(",late days", ",3").stops("", "lacks the column `extension`");

    graded.with_canvas(",Extension days,Days late", ",1,3").gives("", ["80.00", "64.00"]);
    let dropped = graded.with_canvas(",late days,extension", "").gives("", ["80.00"; 2]);
    dropped.with_canvas("", "").gives("", ["80.00"; 2]);
    graded.with_canvas("", "").gives("--late-penalty 0", ["80.00"; 2]);
}

#[test]
fn late_work_needs_its_days_after_an_empty_column_has_vanished() {
    let program = Program::new();
    let graded = Folder::new(&program).with_canvas(",late days", "").gives("", ["80.00"; 2]);
    let exported = graded.with_canvas("", "").gives("", ["80.00"; 2]);
    let late = exported.with_late_file().gives("", ["80.00", ""]);
    late.with_canvas(",late days", ",1").gives("", ["80.00", "72.00"]);
    late.gives("--late-penalty 0", ["80.00"; 2]);

    // An instructor who has never had the column leaves the deduction to Canvas.
    let graded = Folder::new(&program).with_canvas("", "").gives("", ["80.00"; 2]);
    graded.with_late_file().gives("", ["80.00"; 2]);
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
fn a_group_whose_column_has_vanished_needs_review() {
    let program = Program::new();
    let mut folder = Folder::new(&program);
    folder.files.clear();
    let folder = folder.with("download/red/kv/src/lib.rs", "// Full\n");
    let graded = folder.with("export.csv", "id,group\nada,red\nbo,red\n").gives("", ["80.00"; 2]);
    graded.with("export.csv", "id\nada\nbo\n").gives("--no-grading", ["", ""]);
}

#[test]
fn an_override_is_dropped_only_on_purpose() {
    const ADA: &str = "ada,50 of 80,Why\n";
    const BO: &str = "bo,60 of 80,Why\n";
    let program = Program::new();
    let first = Folder::new(&program).with_table("first.csv", ADA);
    let graded = first.gives("--override ./first.csv", ["50.00", "80.00"]);
    let second = |rows: &str| graded.with_table("second.csv", rows);
    second(BO).stops("--override ./second.csv", "first.csv has an override for ada");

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
    graded.stops("--add ./essay.csv", "the points in talk.csv would be lost");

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
    let stale = graded.with(RECORD, record.replace("tests-weights", "others-weights"));
    let changed = graded.with(SOURCE, "// Full\n");
    for outdated in [&stale, &changed] {
        outdated.gives("--only ada", ["80.00", ""]);
        let said = program.run(class("--only ada"), outdated.files.clone()).said;
        assert!(!said.contains("write `accept"), "{said}");
        let scored = outdated.with_table("set.csv", "bo,50 of 80,Why\n");
        scored.gives("--only ada --override ./set.csv", ["80.00", "50.00"]);
    }
    stale.gives("", ["80.00", "12.00"]);
}
