//! Tests that an upgrade destroys nothing: not behind a link, not in another workspace, and not the
//! copies that the student or an earlier upgrade has made.

use std::fs;
#[cfg(unix)]
use std::os::unix::fs::symlink;

use grader::model::workspace::Workspace;
use grader::student::upgrade;

use super::{LIB, hand_out, handed_out, merge_only, releases};
use crate::support::{Course, ran, scratch, write_stage_1};

const CHAPTER: &str = "docs/src/chapter-1.md";
const CARRIED: &str = "grader/carried.json";

/// Works like [`releases`], in a new folder. Returns the workspace and the newer starter.
pub fn fresh(name: &str, change: impl Fn(&Course)) -> (Course, String) {
    let _ = fs::remove_dir_all(scratch().join(name));
    let (old, new) = releases(&format!("{name}/mine"));
    change(&new);
    (old, handed_out(&new, &format!("{name}/newer")))
}

/// Starts an upgrade, and stops before the first file changes.
pub fn interrupt(old: &Course, newer: &str) {
    let workspace = Workspace::find(&old.root).unwrap();
    upgrade::prepare(
        &workspace,
        &upgrade::plan(&workspace, newer.as_ref(), upgrade::Choices::default()).unwrap().0,
    )
    .unwrap();
}

#[test]
fn a_second_upgrade_keeps_the_copies_of_the_first() {
    let (old, newer) = fresh("upgrade-twice", |_| {});
    old.append(CHAPTER, "my note\n");
    for _ in 0..3 {
        old.grade(&["upgrade", &newer]).ends(0);
    }
    assert!(old.read(&format!(".grade/upgrade.1/old/{CHAPTER}")).contains("my note"));
}

#[test]
fn an_edit_after_an_interruption_is_kept() {
    let (old, newer) = fresh("upgrade-edited", |_| {});
    interrupt(&old, &newer);
    old.append(LIB, "// an evening's work\n");
    let completed = old.grade(&["list"]);
    assert!(old.read(&format!(".grade/upgrade/old/{LIB}")).contains("an evening's work"));
    completed.ends(0).says("is now complete").says(".grade/upgrade/old");
}

#[test]
fn the_advice_for_a_damaged_journal_completes_the_upgrade() {
    let (old, newer) = fresh("upgrade-damaged", |_| {});
    interrupt(&old, &newer);
    old.write(LIB, "// The power failed after this file had changed.\n");
    old.write(".grade/upgrade/journal.json", "{");
    old.grade(&["list"]).ends(2).complains("journal.json is damaged").complains("upgrade again");

    fs::remove_file(old.root.join(".grade/upgrade/journal.json")).unwrap();
    old.write(LIB, &old.read(&format!(".grade/upgrade/old/{LIB}")));
    old.grade(&["upgrade", &newer]).ends(0);
    assert!(old.read(LIB).contains("no pair at all") && old.read(LIB).contains("fn helped("));
}

#[test]
fn a_moved_file_does_not_replace_the_students_own_copy() {
    let (old, newer) = fresh("upgrade-own-copy", |new| {
        new.write("kv/src/two.rs", "// new\n");
        new.write("grader/moved-files.txt", "kv/src/one.rs kv/src/two.rs\n");
    });
    hand_out(&old, "kv/src/one.rs", "// old\n");
    old.write("kv/src/one.rs", "// mine\n");
    old.write("kv/src/one.rs.old", "// my first attempt\n");
    let upgraded = old.grade(&["upgrade", &newer]);
    assert_eq!(old.read("kv/src/one.rs.old"), "// my first attempt\n");
    assert_eq!(old.read("kv/src/one.rs.2.old"), "// mine\n");
    upgraded.ends(0).says("Your version is in kv/src/one.rs.2.old.");
}

#[test]
fn work_in_a_crate_that_the_workspace_does_not_list_is_a_conflict() {
    let (old, newer) = fresh("upgrade-unlisted", crate::support::split_off_stage_2);
    old.write("scans/src/lib.rs", "// my work\n");
    let upgraded = old.grade(&["upgrade", &newer]);
    assert_eq!(old.read("scans/src/lib.rs"), "// my work\n");
    upgraded.ends(1).says("scans/src/lib.rs: you created this file");
}

#[cfg(unix)]
#[test]
fn nothing_is_written_through_a_link() {
    let (old, newer) = fresh("upgrade-links", |_| {});
    old.append("docs/src/chapter-2.md", "my note\n");
    fs::rename(old.root.join("docs"), old.root.join("../notes")).unwrap();
    symlink("../notes", old.root.join("docs")).unwrap();
    // The newer release does not change this file.
    fs::rename(old.root.join("AGENTS.md"), old.root.join("../rules.md")).unwrap();
    symlink("../rules.md", old.root.join("AGENTS.md")).unwrap();

    let refused = old.grade(&["upgrade", &newer]);
    refused.ends(1).says("1 conflict: docs: this is a link").says("Nothing was changed");
    old.grade(&["upgrade", &newer, "--with-conflicts"]).says("The upgrade is complete");
    assert!(old.read(LIB).contains("no pair at all"));
    assert!(old.read("../notes/src/chapter-2.md").ends_with("my note\n"));
    assert!(old.root.join("AGENTS.md").is_symlink());
}

#[cfg(unix)]
#[test]
fn a_checkpoint_does_not_replace_sources_behind_a_link() {
    let (old, _) = fresh("checkpoint-links", |_| {});
    Course::toy("checkpoint-links/reference").checkpoint("checkpoint-links/checkpoint");
    fs::rename(old.root.join("kv/src"), old.root.join("../sources")).unwrap();
    symlink("../../sources", old.root.join("kv/src")).unwrap();
    let mine = old.read(LIB);
    let refused = old.grade(&["upgrade", "../checkpoint", "--checkpoint"]);
    assert_eq!(old.read(LIB), mine);
    refused.ends(1).says("kv/src: this is a link");
}

#[cfg(unix)]
#[test]
fn workspaces_that_link_to_one_target_folder_have_their_own_upgrades() {
    let (old, newer) = fresh("upgrade-linked-target", |_| {});
    let other = Course::toy_starter("upgrade-linked-target/other");
    fs::create_dir(old.root.join("../builds")).unwrap();
    for course in [&old, &other] {
        symlink("../builds", course.root.join("target")).unwrap();
    }
    interrupt(&old, &newer);
    let before = other.read(LIB);
    other.grade(&["list"]).ends(0);
    assert_eq!(other.read(LIB), before);
    other.grade(&["upgrade", &newer]).ends(0);
    old.grade(&["list"]).ends(0).says("The interrupted upgrade to course 0.0.2 is now complete.");
    assert!(old.read(CARRIED).contains("0.0.2"));
}

#[test]
fn the_upgrade_of_one_workspace_carries_no_points_in_another() {
    let (old, newer) = fresh("upgrade-foreign", |_| {});
    old.grade(&["upgrade", &newer]).ends(0);
    let other = Course { root: newer.into() };
    write_stage_1(&other);
    let mut list = other.command(&["list"]);
    old.build_folders().set(&mut list);
    ran(&list.output().unwrap()).ends(0);
    assert!(!other.root.join(CARRIED).exists());
}

#[test]
fn an_earlier_graders_record_in_a_shared_folder_counts_only_for_its_release() {
    let (old, newer) = fresh("upgrade-earlier", |_| {});
    merge_only(&old, &newer);
    let shared = old.root.with_file_name("builds");
    fs::create_dir(&shared).unwrap();
    fs::rename(old.root.join(".grade"), shared.join("grade")).unwrap();
    let clone = Course::toy("upgrade-earlier/clone");
    clone.replace("grader/course.toml", "version = \"0.0.1\"", "version = \"0.0.3\"");
    for (course, is_upgraded) in [(&clone, false), (&old, true)] {
        let mut list = course.command(&["list"]);
        ran(&list.env("CARGO_TARGET_DIR", &shared).output().unwrap()).ends(0);
        assert_eq!(course.root.join(CARRIED).exists(), is_upgraded);
        assert_eq!(course.root.join(".grade/upgrade").exists(), is_upgraded);
    }
    assert!(shared.join("grade/upgrade/old").exists(), "another workspace may need it");
}
