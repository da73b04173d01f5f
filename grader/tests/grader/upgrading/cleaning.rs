//! Tests that `cargo clean` deletes no copy of a student's code, also after an older grader has put
//! one into `target`.

use std::fs;

use super::LIB;
use super::other_files::{fresh, interrupt};
use crate::support::Course;

const CHAPTER: &str = "docs/src/chapter-1.md";
const CARRIED: &str = "grader/carried.json";
const MOVED: &str = "The copies of your old files are now in .grade";

/// Does what `cargo clean` does.
fn clean(course: &Course) {
    let _ = fs::remove_dir_all(course.root.join("target"));
}

/// Puts the kept files where a grader of 0.1.26 has them.
fn as_an_older_grader(course: &Course) {
    clean(course);
    fs::create_dir(course.root.join("target")).unwrap();
    fs::rename(course.root.join(".grade"), course.root.join("target/grade")).unwrap();
}

#[test]
fn a_clean_right_after_an_upgrade_loses_no_copy_and_no_points() {
    let (old, newer) = fresh("clean", |_| {});
    old.append(CHAPTER, "my note\n");
    old.replace(LIB, "crate::hole(\"2.scan\", (self,))", "my_first_attempt()");
    old.replace(LIB, "crate::hole(\"1.get\", (self, key))", "self.pairs.get(key).cloned()");
    old.grade(&["reset", "2.scan"]).ends(0).omits("cargo clean");
    old.grade(&["upgrade", &newer]).ends(0).omits("cargo clean");
    clean(&old);
    old.grade(&["list"]).ends(0).omits(MOVED);
    assert!(old.read(CARRIED).contains("\"1.get\": \"0.0.1\""));
    assert!(old.read(".grade/reset/2.scan-1.rs").contains("my_first_attempt"));
    assert!(old.read(&format!(".grade/upgrade/old/{CHAPTER}")).contains("my note"));
}

#[test]
fn an_older_graders_journal_is_finished_and_its_folders_are_adopted() {
    let (old, newer) = fresh("adopt", |_| {});
    interrupt(&old, &newer);
    for number in [1, 2, 10] {
        old.write(&format!(".grade/upgrade.{number}/old/note"), &number.to_string());
    }
    as_an_older_grader(&old);
    // An earlier attempt was interrupted after the oldest folder.
    fs::create_dir(old.root.join(".grade")).unwrap();
    let first = old.root.join("target/grade/upgrade.1");
    fs::rename(first, old.root.join(".grade/upgrade")).unwrap();

    old.grade(&["list"]).ends(0).says(MOVED).says("is now complete").says(".grade/upgrade/old");
    clean(&old);
    old.grade(&["list"]).ends(0).omits(MOVED).omits("interrupted");
    assert!(old.read(LIB).contains("no pair at all") && old.read(CARRIED).contains("0.0.2"));
    let notes = [1, 2, 3].map(|number| old.read(&format!(".grade/upgrade.{number}/old/note")));
    assert_eq!(notes, ["1", "2", "10"]);
}

#[test]
fn the_steps_that_an_older_grader_has_done_are_not_repeated() {
    let (old, newer) = fresh("adopt-marks", |_| {});
    old.grade(&["upgrade", &newer]).ends(0);
    as_an_older_grader(&old);
    // The last step adds this file once, so that the student may delete it.
    fs::remove_file(old.root.join(".ignore")).unwrap();
    old.grade(&["list"]).ends(0).says(MOVED);
    assert!(old.root.join(".grade/upgrade/settled").exists() && !old.root.join(".ignore").exists());
}

#[cfg(target_os = "linux")]
#[test]
fn an_upgrade_behind_a_link_to_another_disk_is_adopted() {
    let (old, newer) = fresh("adopt-link", |_| {});
    super::merge_only(&old, &newer);
    let disk = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
    clean(&old);
    std::os::unix::fs::symlink(disk.path(), old.root.join("target")).unwrap();
    let root = old.root.canonicalize().unwrap();
    let id = crc32fast::hash(root.as_os_str().as_encoded_bytes());
    let former = format!("target/grade/upgrade-{id:08x}");
    for file in ["old/grader/base.json", "old/kv/src/lib.rs"] {
        old.write(&format!("{former}/{file}"), &old.read(&format!(".grade/upgrade/{file}")));
    }
    old.write("target/grade/reset/1.get-1.rs", "// mine\n");
    fs::remove_dir_all(old.root.join(".grade")).unwrap();
    // An earlier attempt was interrupted in the middle of the copy.
    old.write(".grade/copy~/old/half", "");

    old.grade(&["list"]).ends(0).says(MOVED);
    old.grade(&["list"]).ends(0).omits(MOVED);
    assert!(old.read(CARRIED).contains("0.0.2") && !old.root.join(former).exists());
    assert!(!old.root.join(".grade/upgrade/old/half").exists());
    assert_eq!(old.read(".grade/reset/1.get-1.rs"), "// mine\n");
}
