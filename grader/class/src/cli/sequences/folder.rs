//! An assignment's folder with two students, for the tests of single cases.

use grader::model::tree::{self, Files};

use super::facts::{inside, with_header};
use super::instructor::{bare_class, class};
use super::program::Program;

const LATE_FILE: &str = "download/bo_LATE_12_901_work/kv/src/lib.rs";
const CANVAS: &str = "Student,ID,SIS Login ID,P (7)";
const WORKSHEET: &str = "Identifier,Email address,Grade,Maximum Grade,Status";

/// An assignment's folder. Ada and Bo have full solutions, which are worth 80 points.
#[derive(Clone)]
pub struct Folder<'a> {
    program: &'a Program,
    pub files: Files,
    /// Makes a command from its options.
    command: fn(&str) -> String,
}

impl<'a> Folder<'a> {
    pub(crate) fn new(program: &'a Program) -> Self {
        Folder { program, files: Files::new(), command: class }
            .with("download/ada/kv/src/lib.rs", "// Full\n")
            .with("download/bo/kv/src/lib.rs", "// Full\n")
            .with("export.csv", "username\nada\nbo\n")
    }

    /// From now on, commands rely on the saved roster and scale.
    pub(crate) fn with_bare_commands(&self) -> Self {
        Folder { command: bare_class, ..self.clone() }
    }

    pub(crate) fn with(&self, path: &str, content: impl Into<Vec<u8>>) -> Self {
        let mut folder = self.clone();
        folder.files.insert(path.into(), content.into());
        folder
    }

    pub(crate) fn with_table(&self, path: &str, rows: &str) -> Self {
        self.with(path, with_header(rows.into()))
    }

    /// Adds Canvas's export with more titles, and with Bo's cells below them.
    pub(crate) fn with_canvas(&self, titles: &str, cells: &str) -> Self {
        let rows = format!("Points Possible,,,100\n,11,ada,\n,12,bo,{cells}\n");
        self.with("export.csv", format!("{CANVAS}{titles}\n{rows}"))
    }

    /// Adds Moodle's worksheet, with the end of Bo's status.
    pub(crate) fn with_moodle(&self, lateness: &str) -> Self {
        let row = |id, name| format!("Participant {id},{name}@x,,100,Submitted for grading");
        let rows = format!("{}\n{}{lateness}\n", row(1, "ada"), row(2, "bo"));
        self.with("export.csv", format!("{WORKSHEET}\n{rows}"))
    }

    /// Adds the folder of an exam with one kind of question. Ada gets 5 points, and Bo 6.
    pub(crate) fn with_exam(&self, name: &str, kind: &str) -> Self {
        let record = serde_json::json!({
            "release": "0.0.1", "stages": [], "each": 1, "titles": [kind], "sheets": []
        });
        let rows = format!("ada,5,{name}\nbo,6,{name}\n");
        self.with(&format!("{name}/exam.json"), record.to_string())
            .with_table(&format!("{name}/points.csv"), &rows)
    }

    /// Replaces Bo's submission with one that Canvas marks as late.
    pub(crate) fn with_late_file(&self) -> Self {
        self.without("download/bo/").with(LATE_FILE, "// Full\n")
    }

    pub(crate) fn without(&self, prefix: &str) -> Self {
        let mut folder = self.clone();
        folder.files.retain(|path, _| !path.starts_with(prefix));
        folder
    }

    /// Returns the output of the command.
    pub(crate) fn output(&self, options: &str) -> String {
        self.program.run((self.command)(options), self.files.clone()).said
    }

    /// Runs the command, and returns the folder after that.
    pub(crate) fn after(&self, options: &str) -> Self {
        let ran = self.program.run((self.command)(options), self.files.clone());
        let mut folder = self.clone();
        folder.files.extend(inside("out", &ran.out));
        folder
    }

    /// Runs the command, and checks the cells of Ada and Bo. Returns the folder after that.
    #[track_caller]
    pub(crate) fn gives(&self, options: &str, cells: [&str; 2]) -> Self {
        let ran = self.program.run((self.command)(options), self.files.clone());
        assert!(ran.end.is_ok(), "{:?}", ran.end);
        let upload = tree::text(&ran.out, "roster.csv").unwrap().replace('"', "");
        let number = |name| {
            let mut row = upload.lines().find(|row| row.contains(name)).unwrap().split(',');
            row.find(|cell| cell.ends_with(".00") || *cell == "EX").unwrap_or_default()
        };
        assert_eq!(["ada", "bo"].map(number), cells, "{}", ran.said);
        assert_eq!(ran.said.contains("review:"), cells.contains(&""), "{}", ran.said);
        let mut folder = self.clone();
        folder.files.extend(inside("out", &ran.out));
        folder
    }

    /// Checks that the command stops, also with `--plan`, and leaves the report as it is.
    #[track_caller]
    pub(crate) fn stops(&self, options: &str, cause: &str) {
        for options in [options.to_owned(), format!("{options} --plan")] {
            let ran = self.program.run((self.command)(&options), self.files.clone());
            assert!(ran.end.as_ref().is_err_and(|why| why.contains(cause)), "{:?}", ran.end);
            assert!(inside("out", &ran.out).iter().all(|(path, text)| self.files[path] == *text));
        }
    }
}
