//! Tests that work arrives the same on every route: each kind of workspace, in each form of upload,
//! through `class`, `--submission` and `similar`.
//!
//! It uses the real course, and a release from git. The work is not the reference's, and is never
//! built: the test compares the files and the track that come out.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use grader::generate::packages::starter_sources;
use grader::generate::submission;
use grader::grading::cargo_build;
use grader::model::handed_in::HandedIn;
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;
use grader::model::{given, track};
use tempfile::TempDir;

use crate::support::Ran;

const RELEASE_0_1_19: &str = "9162040c";
const FORMS: [&str; 4] = ["pack", "folder", "src", "loose"];

const STAGE_1: [&str; 3] = [
    "project1-standalone/src/raw/point.rs",
    "project1-standalone/src/raw/scan.rs",
    "project1-standalone/src/storage/standalone.rs",
];
const ELECTION: &str = "project2-raftkv/raft/src/election.rs";
const OWN_NODE: &str = "project2-raftkv/own-raft/src/node.rs";
const NEW_MODULE: &str = "project1-standalone/src/raw/mine.rs";

/// A given file whose code has changed since 0.1.19.
const CHANGED_FILE: &str = "project1-standalone/src/engine/snapshot.rs";

/// The body of each hole that a student has written. It is only a marker, and is never compiled.
const WORK: &str = "todo!(\"my own design\")";

fn clone() -> Workspace {
    Workspace::find(Path::new(env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// Runs this clone's `cargo grade` in a folder.
fn grade(folder: &Path, arguments: &[&str]) -> Ran {
    let mut cargo = cargo_build::command(folder);
    cargo.args(["run", "--quiet", "--package", "author", "--manifest-path"]);
    Ran::of(cargo.arg(clone().root.join("Cargo.toml")).arg("--").args(arguments))
}

/// A student's workspace.
struct Student {
    name: &'static str,
    root: PathBuf,
    /// The files with the work that counts.
    edited: Vec<&'static str>,
    /// The forms in which given code of 0.1.19 arrives, because no record tells its release.
    unmerged_forms: &'static [&'static str],
}

impl Student {
    fn new(home: &Path, name: &'static str, starter: &Path) -> Self {
        let root = home.join(name);
        tree::sync(&root, &tree::read_course(starter).unwrap()).unwrap();
        Student { name, root, edited: Vec::new(), unmerged_forms: &[] }
    }

    /// Writes all holes of these files.
    fn writes(mut self, files: &[&'static str]) -> Self {
        for file in files {
            let text = fs::read_to_string(self.root.join(file)).unwrap();
            let fill = |line| if str::contains(line, "crate::hole(") { WORK } else { line };
            let lines: Vec<&str> = text.split('\n').map(fill).collect();
            fs::write(self.root.join(file), lines.join("\n")).unwrap();
        }
        self.edited.extend(files);
        self
    }

    fn upgrades(self, starter: &Path, options: &[&str]) -> Self {
        grade(&self.root, &[&["upgrade", starter.to_str().unwrap()], options].concat()).ends(0);
        self
    }

    fn is_on_track(&self) -> bool {
        self.edited.contains(&OWN_NODE)
    }

    /// Adds the work to a download, in all forms.
    fn hand_in(&self, download: &Path) {
        let place = |form: &str| download.join(format!("{}-{form}", self.name));
        grade(&self.root, &["pack", place("pack.zip").to_str().unwrap()]).ends(0);
        let files = tree::read_course(&self.root).unwrap();
        tree::write(&place("folder"), &files).unwrap();
        tree::write(&place("src"), &sources(&self.root)).unwrap();
        let loose = |path: &&str| (path.rsplit('/').next().unwrap().into(), files[*path].clone());
        tree::write(&place("loose"), &self.edited.iter().map(loose).collect()).unwrap();
        for form in ["folder", "src"].into_iter().filter(|_| self.name == "crlf") {
            for (path, text) in sources(&self.root) {
                let text = String::from_utf8(text).unwrap().replace('\n', "\r\n");
                fs::write(place(form).join(path), text).unwrap();
            }
        }
    }

    /// Checks the sources that a command has read from one form of the work.
    #[track_caller]
    fn check(&self, form: &str, found: &Files, starter: &Files) {
        let route = format!("{} as {form}", self.name);
        assert_eq!(track::is_in(found), Some(self.is_on_track()), "{route}");
        let has_work = |path: &str| tree::text(found, path).is_ok_and(|text| text.contains(WORK));
        for path in &self.edited {
            assert!(has_work(path), "{route} lacks the work in {path}");
        }
        // A loose new module is put beside each of its neighbours.
        for path in found.keys().filter(|path| has_work(path) && !path.ends_with("/mine.rs")) {
            assert!(self.edited.contains(&path.as_str()), "{route} has stray work in {path}");
        }
        let is_old = given::differ(&found[CHANGED_FILE], &starter[CHANGED_FILE]);
        assert_eq!(is_old, self.unmerged_forms.contains(&form), "{route}");
    }
}

/// Reads the `src` folders of the student packages of both tracks.
fn sources(root: &Path) -> Files {
    let folders = [
        "project1-standalone",
        "project1-standalone/warmup",
        "project2-raftkv",
        "project2-raftkv/own-raft",
        "project2-raftkv/raft",
        "project3-multiraft",
        "project4-txn",
    ];
    let paths = folders.map(|folder| tree::rust_files(root, &format!("{folder}/src")).unwrap());
    let read = |path: String| (path.clone(), fs::read(root.join(path)).unwrap());
    paths.into_iter().flatten().map(read).collect()
}

fn students(home: &Path) -> Vec<Student> {
    let (today, release) = (clone().root, home.join("release"));
    let mut export = Command::new("sh");
    export.args(["-c", r#"mkdir "$1" && git archive "$0" | tar -x -C "$1""#, RELEASE_0_1_19]);
    Ran::of(export.arg(&release).current_dir(&today)).ends(0);
    let handout = |course: &Path, name: &str, options: &[&str]| {
        let starter = home.join("starters").join(name);
        grade(course, &[&["handout", starter.to_str().unwrap()], options].concat()).ends(0);
        starter
    };
    let plain = handout(&today, "plain", &[]);
    let blank = handout(&today, "blank", &["--own-raft"]);
    let old = handout(&release, "old", &[]);
    let begins = |name, starter: &Path| Student::new(home, name, starter).writes(&STAGE_1);
    let with_holes = |name, starter: &Path| begins(name, starter).writes(&[ELECTION]);

    let mut module = with_holes("module", &plain);
    fs::write(module.root.join(NEW_MODULE), format!("fn mine() {{ {WORK} }}\n")).unwrap();
    module.edited.push(NEW_MODULE);
    let mut left = begins("left", &blank).writes(&[OWN_NODE]).upgrades(&plain, &["--leave-track"]);
    left.edited.pop();
    let older = Student { unmerged_forms: &["src"], ..with_holes("older", &old) };
    let mixed = Student { unmerged_forms: &FORMS[..3], ..with_holes("mixed", &plain) };
    tree::write(&mixed.root, &sources(&older.root)).unwrap();
    let checkpoint = handout(&today, "checkpoint", &["--checkpoint", "2aa"]);
    vec![
        with_holes("plain", &plain),
        with_holes("crlf", &plain),
        with_holes("guided", &handout(&today, "guided", &["--guided"])),
        with_holes("until", &handout(&today, "until", &["--until", "2aa"])),
        Student::new(home, "checkpoint", &checkpoint).writes(&[ELECTION]),
        begins("blank", &blank).writes(&[OWN_NODE]),
        left.writes(&[ELECTION]),
        with_holes("upgraded", &old).upgrades(&plain, &[]),
        module,
        older,
        mixed,
    ]
}

#[test]
#[ignore = "it needs git's history, and takes minutes; run `.ci/run track.routes`"]
fn work_arrives_the_same_on_every_route() {
    let home = TempDir::new().unwrap();
    let [download, unpacked, folders] = ["in", "out", "folders"].map(|name| home.path().join(name));
    let students = students(home.path());
    students.iter().for_each(|student| student.hand_in(&download));
    let rewritten = download.join("rewritten");
    tree::write(&rewritten, &Files::from([("node.rs".into(), b"struct Other;\n".into())])).unwrap();
    fs::copy(students[0].root.join(STAGE_1[0]), rewritten.join("point.rs")).unwrap();

    let mut class = Command::new(env!("CARGO_BIN_EXE_grade-class"));
    class.arg("unpack").args([&download, &unpacked]).args(["--stages", "1"]);
    let ran = Ran::of(class.current_dir(clone().root));
    ran.ends(1).says("review: rewritten: a file has the name of a file with holes");

    let references = [clone(), track::reference(&clone()).unwrap()];
    let starter = starter_sources(&clone(), &clone().course().unwrap()).unwrap();
    for student in &students {
        for form in FORMS {
            let id = format!("{}-{form}", student.name);
            student.check(form, &sources(&unpacked.join(&id)), &starter);
            // Older given code counts as changed, and the solved stage is not among the loose files.
            let may_ask = student.unmerged_forms.contains(&form) || id == "checkpoint-loose";
            assert!(may_ask || !ran.out.contains(&format!("review: {id}:")), "{id}: {}", ran.out);
        }
        let reference = &references[usize::from(student.is_on_track())];
        let course = reference.course().unwrap();
        let packages = reference.student_folders(&course).unwrap();
        for form in ["folder", "src"] {
            let folder = download.join(format!("{}-{form}", student.name));
            let track = HandedIn::read(&folder, packages.values()).unwrap().is_on_track;
            assert_eq!(track, Some(student.is_on_track()), "{}", folder.display());
            let (copy, _) = submission::prepare(reference, &course, &folder, "routes").unwrap();
            student.check(form, &sources(&copy.root), &starter);
        }
    }

    // Untouched starters of an older release share nothing.
    for name in ["ada", "bo"] {
        Student::new(&folders, name, &home.path().join("starters/old"));
    }
    fs::rename(download.join("plain-src"), folders.join("cy")).unwrap();
    let compared = grade(&clone().root, &["similar", folders.to_str().unwrap()]);
    compared.ends(0).says("no pair shares enough code");
    assert!(compared.err.contains("is missing in 1 submission: cy."), "{}", compared.err);
}

#[test]
#[ignore = "it builds the programs of the real course; run `.ci/run track.routes`"]
fn a_warning_about_partners_names_the_instructors_own_list() {
    let class = TempDir::new().unwrap();
    for student in ["Ada (ada)", "Bo (bo)"] {
        let files = Files::from([(NEW_MODULE.into(), b"fn mine() {}".into())]);
        tree::write(&class.path().join(student), &files).unwrap();
    }
    // This folder has no sources, so `similar` unpacks the class into a folder of its own.
    tree::write(&class.path().join("Cy (cy)"), &Files::from([("notes".into(), vec![])])).unwrap();
    let list = class.path().join(".partners");
    fs::write(&list, "Ada (ada)\tCy (cy)\n\nBo\tAda (ada)\n").unwrap();

    let compared = grade(&clone().root, &["similar", class.path().to_str().unwrap()]);
    compared.ends(0);
    let warning = format!("warning: {}, line 3: \"Bo\" fits no", list.display());
    assert!(compared.err.contains(&warning), "{}", compared.err);
    assert_eq!(compared.err.matches(".partners").count(), 1, "{}", compared.err);
}
