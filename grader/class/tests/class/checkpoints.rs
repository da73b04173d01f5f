//! Tests that code which came solved earns no points without a review.

use author::handout::{Scope, starter};
use grader::model::base::BASE;
use grader::model::checkpoint::Solved;
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;

use crate::support::{Class, LIB};

const FLAG: &str = "stage 1 came solved, from a checkpoint, so the points for that code are the instructor's decision";

/// Returns `files` with this text as the student's source.
fn with(files: &Files, source: &str) -> Files {
    let mut files = files.clone();
    files.insert(LIB.into(), source.into());
    files
}

/// Hands in six solutions of both stages, and the reference with its markers. One solution is a
/// `src` folder alone. All but `own` have the course's stage 1.
fn class() -> Class {
    let class = Class::new();
    let course = Workspace::find(&class.path("course")).unwrap();
    let scope = Scope { checkpoint: Some("2".into()), ..Scope::default() };
    let checkpoint = starter(&course, &course.course().unwrap(), &scope).unwrap();
    let marked = tree::text(&checkpoint, LIB).unwrap();
    let marked =
        marked.replace("crate::hole(\"2.scan\", (self,))", "self.pairs.keys().cloned().collect()");
    let bare: String = marked.split_inclusive('\n').filter(|l| !l.contains(" SOLUTION")).collect();

    class.hand_in("began", &with(&checkpoint, &marked));
    class.hand_in("upgraded", &with(&class.starter, &marked));
    class.hand_in("unmarked", &with(&checkpoint, &bare));
    let mut sources = with(&checkpoint, &marked);
    sources.remove(BASE);
    class.hand_in("unrecorded", &sources);
    class.write("in/alone/src/lib.rs", &marked);
    class.hand_in("own", &with(&class.starter, &bare));
    class.hand_in("reference", &class.reference);
    class.write(
        "roster.csv",
        "username\nbegan\nupgraded\nunmarked\nunrecorded\nalone\nown\nreference\n",
    );
    class
}

/// Grades with these options, and returns the exit code and the rows of the upload.
fn upload(class: &Class, options: &[&str]) -> (i32, String) {
    let usual = ["--no-sandbox", "--roster", "../roster.csv", "--out-of", "100"];
    let code = class.grade(&[&usual, options].concat()).code;
    let roster = class.read("out/roster.csv").replace('"', "");
    (code, roster.lines().skip(1).collect::<Vec<_>>().join(" "))
}

#[test]
fn a_graded_stage_that_came_solved_has_no_number_until_it_is_accepted() {
    let class = class();
    let rows = "began, upgraded, unmarked, unrecorded, alone, own,100.00 reference,";
    assert_eq!(upload(&class, &["--stages", "1"]), (1, rows.into()));
    for id in ["began", "upgraded", "unmarked", "unrecorded", "alone", "reference"] {
        let score = class.score(id);
        assert_eq!((score.points, &score.flags[..]), (6.0, &[FLAG.to_owned()][..]), "{id}");
    }

    class.write("override.csv", "student,points,reason\nbegan,accept 100.00,Joined late\n");
    let accepted = upload(&class, &["--stages", "1", "--override", "../override.csv"]);
    assert_eq!(accepted, (1, rows.replace("began,", "began,100.00")));
}

#[test]
fn a_solved_stage_that_is_not_graded_needs_no_review() {
    let class = class();
    class.run(&["unpack", "../in", "../sources"]).ends(0);
    // `similar` reads these folders, and only the record shows that this work came solved.
    let solved = |id| Solved::in_folder(&class.path("sources").join(id), [&"kv".into()]).unwrap();
    assert!(solved("unmarked").has("1.get") && solved("own").is_empty());
    let (code, rows) = upload(&class, &["--stages", "2"]);
    // Only the reference has a marker in stage 2.
    assert_eq!((code, rows.matches(",100.00").count()), (1, 6), "{rows}");
    assert!(rows.ends_with("reference,"), "{rows}");
}

#[test]
fn an_unpacked_record_keeps_the_code_of_an_older_checkpoint() {
    let class = class();
    let solution = "stored_under_this_key.cloned()";
    class.replace(&format!("course/{LIB}"), solution, "stored_under_this_key.map(String::clone)");
    // This work cannot be merged.
    class.replace(&format!("course/{LIB}"), "self.len() == 0", "self.len() < 1");
    class.replace(&format!("in/unmarked/{LIB}"), "self.len() == 0", "0 == self.len()");
    class.run(&["unpack", "../in", "../sources"]).ends(1).says("cannot be merged");
    class.run(&["unpack", "../sources", "../again"]).ends(0);
    for folder in ["sources/began", "sources/unmarked", "again/began"] {
        assert!(class.read(&format!("{folder}/{BASE}")).contains(solution), "{folder}");
    }
}
