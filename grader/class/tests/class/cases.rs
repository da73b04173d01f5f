//! Tests whole classes of made-up students, from a platform's download to the written roster.
//!
//! Each folder in `tests/cases` has the tables of a class, and a list of the files in its download.
//! A `full` zip file earns 10 points of the toy course, and a `part` earns 5.5. `expected.txt` has
//! the plan and the result. `UPDATE_CASES=1 cargo test -p class cases` writes it again.

use std::fs;
use std::path::{Path, PathBuf};

use crate::refusals::zip;
use crate::support::{Class, LIB, Ran};

fn folder(case: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases").join(case)
}

/// Creates the download in `list`, and copies the case's tables into the course.
fn lay_out(class: &Class, case: &str, list: &str) {
    let part = class.with_get("return Some(\"9\".into());");
    for line in fs::read_to_string(folder(case).join(format!("{list}.txt"))).unwrap().lines() {
        let (kind, name) = line.split_once(' ').unwrap();
        let content = match kind {
            "full" => zip(&[(LIB, &class.solution()[LIB])]),
            "part" => zip(&[(LIB, &part[LIB])]),
            "rust" => class.solution()[LIB].clone(),
            "copy" => fs::read(folder(case).join(name)).unwrap(),
            _ => b"// Text.\n".to_vec(),
        };
        class.write(&format!("{list}/{name}"), content);
    }
    for file in fs::read_dir(folder(case)).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), class.path("course").join(file.file_name())).unwrap();
    }
}

/// Runs a case with each of these options, first with `--plan`, and compares all that is written.
fn check(class: &Class, case: &str, runs: &[&str]) {
    let mut seen = String::new();
    for run in runs {
        let (list, options) = run.split_once(' ').unwrap();
        lay_out(class, case, list);
        fs::rename(class.path(list), class.path("download")).unwrap();
        let out = format!("../{case}");
        let common = ["../download", "--out", &out, "--no-sandbox"];
        let arguments: Vec<&str> = common.into_iter().chain(options.split(' ')).collect();
        let plan = class.run(&[&arguments[..], &["--plan"]].concat());
        let error = plan.err.replace(&format!("{}/", class.path("course").display()), "");
        seen += &format!("$ {run} --plan\n{}{error}exit code {}\n\n", plan.out, plan.code);
        let written = || {
            let read = |name| fs::read(class.path(case).join(name));
            let bytes = read("roster.csv").or_else(|_| read("roster.xls")).unwrap_or_default();
            encoding_rs::UTF_8.decode(&bytes).0.replace(['"', '\r'], "")
        };
        let (before, ran) = (written(), class.run(&arguments));
        // Every run begins with the summary of its plan.
        assert!(ran.out.starts_with(plan.out.split("\n\n").next().unwrap()), "{}", ran.out);
        if plan.code == 2 {
            assert_eq!((ran.code, &ran.err, written()), (2, &plan.err, before));
        } else {
            seen += &format!("$ {run}\n{}exit code {}\n\n", written(), ran.code);
        }
        fs::remove_dir_all(class.path("download")).unwrap();
    }
    let expected = folder(case).join("expected.txt");
    if std::env::var_os("UPDATE_CASES").is_some() {
        fs::write(&expected, &seen).unwrap();
    }
    assert!(fs::read_to_string(expected).unwrap() == seen, "{case} gives:\n{seen}");
}

const ROSTER: &str = "in --roster roster.csv";

/// Returns the names in the feedback archive of a report folder.
pub fn feedback(class: &Class, out: &str) -> Vec<String> {
    let archive =
        zip::ZipArchive::new(fs::File::open(class.path(out).join("feedback.zip")).unwrap());
    archive.unwrap().file_names().map(|name| name.unwrap().into_owned()).collect()
}

/// Sources: `mod/assign/classes/downloader.php` of moodle/moodle for the folders, and
/// `mod/assign/feedback/offline/importgradeslib.php` for the columns that an import needs.
#[test]
fn moodle() {
    let class = Class::new();
    check(&class, "moodle-teams", &[ROSTER]);
    let teams = ["A_13", "B_12"].map(|t| format!("Team {t}_assignsubmission_file_/feedback.html"));
    assert_eq!(feedback(&class, "moodle-teams"), teams);
    check(&class, "moodle-gradebook", &[ROSTER, "in --roster roster.csv --out-of 100"]);
    check(&class, "moodle-status", &[ROSTER, "in --grace 180"]);
}

/// Sources: `lib/content_zipper.rb` of instructure/canvas-lms for the file names, the method
/// `representatives` of its assignments for groups, and `lib/gradebook_importer.rb` for the import.
#[test]
fn canvas() {
    let class = Class::new();
    check(&class, "canvas-group", &[ROSTER]);
    let first = "in --roster roster.csv --column Project1 --override override.csv";
    check(&class, "canvas", &[ROSTER, first, "in --out-of 20"]);
    check(
        &class,
        "next-project",
        &[
            "p1 --roster export1.csv --column Project1 --stages 1 --override override.csv",
            "p2 --roster export2.csv --stages 2",
            "p2 --roster export2.csv --stages 1",
            "p1 --roster export2.csv --stages 1 --column Project2",
        ],
    );
}

/// Sources for the tables: Blackboard's help page "Uploading or Downloading Grade Center Items for
/// Working Offline", and D2L's article 3538, "Importing grades". Gradescope's table and metadata,
/// GitHub Classroom's roster and Brightspace's folders follow public programs that read them.
#[test]
fn other_platforms() {
    let class = Class::new();
    check(&class, "blackboard", &[ROSTER]);
    check(&class, "brightspace", &[ROSTER]);
    let page = "27183-44235 - Ada Byron - Oct 5, 2026 1159 PM/feedback.html";
    assert_eq!(feedback(&class, "brightspace")[0], page);
    check(&class, "gradescope-export", &[ROSTER]);
    check(&class, "github", &[ROSTER]);
}

#[test]
fn plain_lists() {
    let class = Class::new();
    check(&class, "pairs", &[ROSTER]);
    check(&class, "plain", &[ROSTER, "in --roster corrected.csv"]);
    check(&class, "override-names", &["in --roster roster.csv --override override.csv"]);
    check(&class, "section-list", &[ROSTER]);
    // Students see neither the instructor's tasks nor the names of other files.
    let page = class.read("pairs/submissions/Ada Byron (1)/index.html");
    assert!(page.contains("missing") && !page.contains("1.zip") && !page.contains("ask"), "{page}");
    assert!(class.read("pairs/index.html").contains("1.zip, 2.zip may be this student"));
}

/// Prints the plan for empty files with these names.
pub fn plan(class: &Class, roster: &str, names: &[&str], more: &[&str]) -> Ran {
    fs::remove_dir_all(class.path("in")).unwrap();
    names.iter().for_each(|name| class.write(&format!("in/{name}"), ""));
    class.write("list.csv", roster);
    let ran = class.run(&[&["../in", "--plan", "--roster", "../list.csv"], more].concat());
    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ") + "\n";
    Ran { out: ran.out.lines().map(words).collect(), ..ran }
}
