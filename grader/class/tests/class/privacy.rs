//! Tests that grades, sources and private tests reach neither other users, nor git, nor a network,
//! and that `viva` keeps a submission in the sandbox.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use grader::model::workspace::Workspace;

use crate::support::{Class, LIB, can_make_rooms, whole};

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

/// Checks that other users can open no entry of a folder, apart from the instructor's notes.
#[track_caller]
fn assert_entries_private(folder: &Path) {
    for entry in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        assert!(entry.ends_with("notes") || mode(&entry) & 0o077 == 0, "{}", entry.display());
    }
}

/// Checks that a new folder is closed to other users and to git.
#[track_caller]
pub fn assert_private(folder: &Path) {
    assert_eq!(mode(folder), 0o700, "{}", folder.display());
    assert_eq!(fs::read_to_string(folder.join(".gitignore")).unwrap(), "*\n");
    assert_entries_private(folder);
}

fn team() -> Class {
    let class = Class::new();
    class.hand_in("red", &class.solution());
    class.write("list.csv", "username,group\nada,red\nbo,red\n");
    class
}

/// Writes a report, a joined report and the sources, below this folder.
fn write_all(class: &Class, below: &str) -> [String; 3] {
    let [report, joined, sources] = ["report", "joined", "sources"].map(|f| format!("{below}/{f}"));
    let up = |folder: &str| format!("../{folder}");
    let roster = "--roster=../list.csv";
    class.run(&["../in", "--out", &up(&report), "--no-sandbox", roster]).ends(0);
    class.run(&["merge", &up(&joined), &up(&report)]).ends(0);
    class.run(&["unpack", "../in", &up(&sources), roster]).ends(0);
    [report, joined, sources]
}

#[test]
fn new_folders_are_closed_to_other_users_and_to_git() {
    let class = team();
    for folder in write_all(&class, "new") {
        assert_private(&class.path(&folder));
    }
    assert!(class.path("new/sources/.partners").exists());
}

#[test]
fn existing_folders_keep_their_modes_and_their_own_files() {
    let class = team();
    class.write("old/report/notes", "mine");
    class.write("old/joined/notes", "mine");
    // A run that is interrupted after it has made its folder leaves it like this, too.
    fs::create_dir(class.path("old/sources")).unwrap();
    for folder in fs::read_dir(class.path("old")).unwrap() {
        fs::set_permissions(folder.unwrap().path(), PermissionsExt::from_mode(0o755)).unwrap();
    }
    for folder in write_all(&class, "old") {
        assert_eq!(mode(&class.path(&folder)), 0o755);
        assert_entries_private(&class.path(&folder));
    }
    assert_eq!(class.read("old/sources/.gitignore"), "*\n");
    let ignored = class.read("old/report/.gitignore");
    for (file, _) in whole(&class.path("old/report")) {
        let line = format!("/{}\n", file.split('/').next().unwrap());
        assert_eq!(ignored.contains(&line), file != "notes", "{file}");
    }

    class.write("old/report/.gitignore", "# Mine.\n");
    let shared = class.path("old/report/class.csv");
    fs::set_permissions(&shared, PermissionsExt::from_mode(0o640)).unwrap();
    class.run(&["../in", "--out", "../old/report", "--no-sandbox"]).ends(0);
    assert_eq!((class.read("old/report/.gitignore").as_str(), mode(&shared)), ("# Mine.\n", 0o640));
}

#[test]
fn the_image_for_gradescope_has_no_private_test() {
    const SETUP: &str = include_str!("../../manifests/gradescope/setup.sh");
    let class = team();
    let test = "// graded: 1 after 1.get\n/// A secret rule.\nfn a_secret_key() {}\n";
    class.write("course/kv-suite/src/stage1/private/mod.rs", test);
    class.write("course/kv-suite/src/stage1/private/keys.rs", "// More secrets.\n");
    let hole = "[[stage.hole]]\nid = \"1.put\"";
    let weight = format!("[stage.weights]\n\"stage1::private::a_secret_key\" = 4\n\n{hole}");
    class.replace("course/grader/course.toml", hole, &weight);

    // It comes first, because the other commands build the tests.
    let first = SETUP.lines().find_map(|line| line.strip_prefix("cargo grade ")).unwrap();
    let arguments = first.strip_prefix("class ").unwrap().replace("/opt/course", ".");
    class.run(&Vec::from_iter(arguments.split(' '))).ends(0).says("Removed 1 private test");
    for (file, content) in whole(&class.path("course")) {
        assert!(!String::from_utf8_lossy(&content).contains("secret"), "{file}");
    }
    Workspace::find(&class.path("course")).unwrap().course().unwrap();
    class.grade(&["--no-sandbox"]).ends(0).says("red  10.00 of 10");
}

#[test]
fn a_viva_runs_the_submission_in_the_sandbox() {
    let Some(_alone) = can_make_rooms() else { return };
    let class = Class::new();
    let mark = class.path("written");
    let write = format!("let _ = std::fs::write({mark:?}, key);");
    class.hand_in("bo", &class.with_get(&format!("{write} if key.is_empty() {{ return None; }}")));
    let viva = |more: &[&str]| class.run(&[&["viva", "../in/bo", "--seed=1"], more].concat());

    let asked = viva(&["--stages=1"]);
    asked.ends(0).complains("attempts to break out succeeded");
    asked.says("checks `key.is_empty()`").says("stage1::get::");
    assert!(asked.out.starts_with("Questions for bo\n") && !mark.exists(), "{}", asked.out);
    assert_eq!(viva(&["--stages=1", "--no-sandbox"]).ends(0).out, asked.out);
    assert!(mark.exists(), "the submission does not try to leave the sandbox");

    class.write(&format!("in/bo/{LIB}"), &class.solution()[LIB]);
    viva(&["--stages=1", "--checkpoint=2"]).ends(2).complains("apart from the checkpoint's");
}
