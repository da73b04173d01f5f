//! Tests upgrades to a newer release: the student's code stays, the course's changes are added, and
//! conflicts are reported.

mod cleaning;
mod other_files;
mod released;

use std::collections::BTreeMap;

use author::handout::{Scope, starter};
use grader::model::tree;
use grader::model::workspace::Workspace;
use grader::student::upgrade;

use crate::support::{Course, scratch};

const LIB: &str = "kv/src/lib.rs";

/// Returns a 0.0.1 starter and the 0.0.2 reference. In the starter, a student has filled one hole
/// and added a helper and a field.
fn releases(name: &str) -> (Course, Course) {
    let old = Course::toy_starter(name);
    old.replace(
        LIB,
        "pub struct Store {",
        "pub struct Store {\n    pairs: std::collections::BTreeMap<String, String>,",
    );
    old.replace(LIB, "crate::hole(\"1.put\", (self, key, value))", "helped(self, key, value);");
    old.append(LIB, "\nfn helped(store: &mut Store, key: &str, value: &str) {\n    store.pairs.insert(key.into(), value.into());\n}\n");
    let new = Course::toy(&format!("{name}-newer"));
    new.replace("grader/course.toml", "version = \"0.0.1\"", "version = \"0.0.2\"");
    new.replace(LIB, "/// Whether there are none.", "/// Whether there is no pair at all.");
    new.append("docs/src/chapter-2.md", "\nA sentence more.\n");
    (old, new)
}

/// Creates the starter of a reference.
fn handed_out(new: &Course, name: &str) -> String {
    let root = scratch().join(name);
    let workspace = Workspace::find(&new.root).unwrap();
    let course = workspace.course().unwrap();
    let files = starter(&workspace, &course, &Scope::default()).unwrap();
    tree::sync(&root, &files).unwrap();
    root.to_str().unwrap().to_owned()
}

fn everything(course: &Course) -> BTreeMap<String, Vec<u8>> {
    tree::read_course(&course.root).unwrap()
}

#[test]
fn a_students_work_survives_a_newer_release() {
    let (old, new) = releases("upgrade");
    new.write("docs/src/chapter-3.md", "# New\n");
    old.write("kv/src/mine.rs", "// my own file\n");
    old.append("docs/src/chapter-1.md", "my note\n");
    let newer = handed_out(&new, "upgrade-newer-starter");
    let before = everything(&old);
    let ran = old.grade(&["upgrade", &newer, "--dry-run"]);
    ran.ends(0)
        .says("Upgrade from course 0.0.1 to course 0.0.2.")
        .says(
            "Merged: these files keep their code, and get the changes of the course: kv/src/lib.rs",
        )
        .says("Nothing was changed: this was a dry run.");
    assert!(before == everything(&old), "a dry run changed something");

    old.grade(&["upgrade", &newer])
        .ends(0)
        .says("Replaced, although you had changed them")
        .says("The upgrade is complete.");
    let text = old.read(LIB);
    for part in [
        "helped(self, key, value);",
        "fn helped(",
        "pairs: std::",
        "no pair at all",
        "hole(\"1.get\"",
    ] {
        assert!(text.contains(part), "no {part} in {text}");
    }
    assert!(old.read("docs/src/chapter-2.md").contains("A sentence more."));
    assert_eq!(old.read("docs/src/chapter-3.md"), "# New\n");
    assert_eq!(old.read("kv/src/mine.rs"), "// my own file\n");
    // The course's own files are replaced, and the old versions are kept.
    assert!(!old.read("docs/src/chapter-1.md").contains("my note"));
    assert!(old.read(".grade/upgrade/old/docs/src/chapter-1.md").contains("my note"));
    // The workspace builds, and the next task is a hole, not an error.
    old.grade(&["1"]).ends(1).says("Start here.");
    // The workspace has the newer release now. A second upgrade changes nothing, and a reset
    // restores the newer body.
    old.grade(&["upgrade", &newer])
        .ends(0)
        .says("Upgrade from course 0.0.2 to course 0.0.2.")
        .says("0 files to write, 0 to remove");
    old.grade(&["reset", "1.put"]).ends(0);
}

/// Adds a file to a starter, as if it had been handed out.
fn hand_out(old: &Course, file: &str, text: &str) {
    let mut base: serde_json::Value = serde_json::from_str(&old.read("grader/base.json")).unwrap();
    base["sources"][file] = text.into();
    old.write("grader/base.json", &base.to_string());
    old.write(file, text);
}

/// Upgrades as the graders up to 0.1.10 do: with a merge of lines, and nothing else.
fn merge_only(old: &Course, newer: &str) {
    let workspace = Workspace::find(&old.root).unwrap();
    let plan = upgrade::plan(&workspace, newer.as_ref(), upgrade::Choices::default()).unwrap().0;
    assert_eq!(plan.conflicts, []);
    upgrade::apply(&workspace, &plan).unwrap();
}

#[test]
fn changes_follow_a_moved_file_and_a_former_hole_stays_behind() {
    let (old, new) = releases("former-hole");
    let file = |body: &str| format!("//! Sums.\n\nfn one() {{}}\n\nfn sum() {{\n    {body}\n}}\n");
    hand_out(&old, "kv/src/sums.rs", &file("crate::hole(\"1.sum\", ())"));
    let mine = file("my_unfinished_attempt()").replace("Sums.", "My note.");
    old.write("kv/src/sums.rs", &mine);
    hand_out(&old, "kv/src/one.rs", "// old\n");
    old.write("kv/src/one.rs", "// mine\n");
    new.write("kv/src/sum.rs", &file("given()"));
    new.write("kv/src/two.rs", "// new\n");
    let moves = "kv/src/sums.rs kv/src/sum.rs\nkv/src/one.rs kv/src/two.rs\n";
    new.write("grader/moved-files.txt", moves);
    new.write("grader/former-holes.txt", "1.sum kv/src/sum.rs sum stage2::scan::\n");
    merge_only(&old, &handed_out(&new, "former-hole-newer-starter"));

    old.grade(&["list"])
        .ends(0)
        .says("kv/src/sums.rs is now kv/src/sum.rs. It has your changes")
        .says("kv/src/one.rs is now kv/src/two.rs. Your changes conflict");
    assert_eq!(old.read("kv/src/sum.rs"), file("given()").replace("Sums.", "My note."));
    assert_eq!(old.read("kv/src/sums.rs.old"), mine);
    assert_eq!(
        [old.read("kv/src/two.rs"), old.read("kv/src/one.rs.old")],
        ["// new\n", "// mine\n"]
    );
    // The list says that this test has moved from the former hole to one that is still empty.
    old.grade(&["2"]).says("2 Scans 0/1 4.0/4").omits("is now");
    old.replace(LIB, "crate::hole(\"2.scan\", (self,))", "Vec::new()");
    old.grade(&["2"]).says("2 Scans 0/1 0.0/4");
    for command in ["hint", "solution", "reset"] {
        old.grade(&[command, "1.SUM"]).ends(0).says("1.sum is given code now").says("src/sum.rs");
    }
}

#[test]
fn given_code_that_became_a_hole_stays_where_it_is_needed() {
    let (old, new) = releases("new-hole");
    old.replace(LIB, "crate::hole(\"1.put\", (self,))", "self.pairs.len()");
    // Stage 1 is begun, and stage 2 is not. `get` was given, with a skipped copy for a solution.
    let (get, scan) = ("crate::hole(\"1.get\", (self, key))", "crate::hole(\"2.scan\", (self,))");
    let signature = "pub fn get(&self, key: &str) -> Option<String> {";
    let skipped = grader::model::hole_calls::SKIPPED;
    let given = format!(
        "{signature} // given\n        self.pairs.get(key).cloned()\n    }}\n\n    {skipped}\n    {signature}"
    );
    let older = |text: &str| text.replace(signature, &given).replace(scan, "vec![]");
    let mine = older(&old.read(LIB)).replace(get, "my_unfinished_attempt(key)");
    let base = grader::model::base::Base::read(&Workspace::find(&old.root).unwrap()).unwrap();
    hand_out(&old, LIB, &older(&base.sources[LIB]));
    old.write(LIB, &mine);

    old.grade(&["upgrade", &handed_out(&new, "new-hole-newer-starter")])
        .ends(0)
        .says("This release asks for code that was given before, in 1.get.");
    let text = old.read(LIB);
    assert!(text.contains(scan) && !text.contains("cfg(false)"), "{text}");
    assert!(text.contains("//         my_unfinished_attempt(key)"), "{text}");
    old.grade(&["1"]).ends(0).says("1 A map 3/3 6.0/6");
    // The code does not come back a second time.
    old.grade(&["reset", "1.get"]).ends(0);
    old.grade(&["list"]).ends(0);
    assert!(old.read(LIB).contains(get));
}

#[test]
fn a_test_that_came_later_costs_no_points() {
    let (old, new) = releases("later-test");
    // The first put of a key wins. The old release had no test for this mistake.
    old.replace(
        LIB,
        "store.pairs.insert(key.into(), value.into());",
        "store.pairs.entry(key.into()).or_insert(value.into());",
    );
    old.replace(LIB, "crate::hole(\"1.put\", (self,))", "self.pairs.len()");
    old.replace(LIB, "crate::hole(\"1.get\", (self, key))", "self.pairs.get(key).cloned()");
    old.grade(&["1"]).ends(1).says("1 A map 2/3 3.0/6");
    let seeds = "chapter = \"chapter-1.md#reading-1\"\n";
    new.replace("grader/course.toml", seeds, &format!("{seeds}since = \"0.0.2\"\n"));
    let newer = handed_out(&new, "later-test-newer-starter");
    old.grade(&["upgrade", &newer]).ends(0).says("The upgrade is complete.");
    old.grade(&["1"])
        .ends(0)
        .says("1 A map 2/3 6.0/6")
        .says("hole 1.get needs another look: A get returns the value of the last put.")
        .says("cargo grade replay stage1::get::the_last_put_wins");
    // Only holes that were written before the upgrade are recorded.
    let carried = old.read("grader/carried.json");
    assert!(carried.contains("\"1.get\": \"0.0.1\"") && !carried.contains("2.scan"), "{carried}");
    // Without the record, the test counts.
    std::fs::remove_file(old.root.join("grader/carried.json")).unwrap();
    std::fs::remove_dir_all(old.root.join(".grade/upgrade")).unwrap();
    old.grade(&["1"])
        .ends(1)
        .says("1 A map 2/3 3.0/6")
        .says("failed: stage1::get::the_last_put_wins");
}

#[test]
fn conflicts_are_named_and_change_nothing() {
    let (old, new) = releases("conflict");
    old.replace(LIB, "/// Whether there are none.", "/// Whether it is empty, as I would say.");
    old.write("kv/src/extra.rs", "// mine\n");
    new.write("kv/src/extra.rs", "// theirs\n");
    let newer = handed_out(&new, "conflict-newer-starter");
    let before = everything(&old);
    let ran = old.grade(&["upgrade", &newer]);
    ran.ends(1)
        .says("2 conflicts:")
        .says("you and the newer release changed the same lines (1 place)")
        .says("kv/src/extra.rs: you created this file, and the newer release adds a file with the same name")
        .says("Nothing was changed because of these conflicts.");
    let line = 1 + old.read(LIB).lines().position(|l| l.contains("as I would say")).unwrap();
    ran.says(&format!("kv/src/lib.rs:{line}: "));
    assert!(before == everything(&old), "a conflict changed something");
    old.grade(&["upgrade", &newer, "--with-conflicts"]).ends(1).says("The upgrade is complete.");
    let text = old.read(LIB);
    assert!(
        text.contains("<<<<<<<")
            && text.contains("as I would say")
            && text.contains("no pair at all"),
        "{text}"
    );
    assert_eq!(old.read("kv/src/extra.rs"), "// mine\n");
}

#[test]
fn dropped_files_are_removed_unless_they_were_changed() {
    let (old, new) = releases("drops");
    hand_out(&old, "kv/src/gone.rs", "// handed out\n");
    hand_out(&old, "kv/src/kept.rs", "// handed out\n");
    old.write("kv/src/kept.rs", "// written by me\n");
    let newer = handed_out(&new, "drops-newer-starter");
    old.grade(&["upgrade", &newer])
        .ends(0)
        .says(
            "Kept: the course no longer has these files, but you had changed them: kv/src/kept.rs",
        )
        .says("1 to remove");
    assert!(!old.root.join("kv/src/gone.rs").exists());
    assert_eq!(old.read("kv/src/kept.rs"), "// written by me\n");
}

#[test]
fn an_interrupted_upgrade_resumes() {
    let (old, new) = releases("interrupted");
    let newer = handed_out(&new, "interrupted-newer-starter");
    let workspace = Workspace::find(&old.root).unwrap();
    let plan = upgrade::plan(&workspace, newer.as_ref(), upgrade::Choices::default()).unwrap().0;
    upgrade::prepare(&workspace, &plan).unwrap();
    // The power fails here, after the first file.
    let (first, content) = plan.write.iter().next().unwrap();
    std::fs::write(old.root.join(first), content).unwrap();
    old.grade(&["list"]).ends(0).says("The interrupted upgrade to course 0.0.2 is now complete.");
    assert!(old.read(LIB).contains("no pair at all") && old.read(LIB).contains("fn helped("));
    let ran = old.grade(&["list"]);
    assert!(!ran.out.contains("interrupted"), "{}", ran.out);
}

#[cfg(unix)]
#[test]
fn an_upgrade_that_fails_halfway_is_rolled_back() {
    let (old, new) = releases("failing");
    let newer = handed_out(&new, "failing-newer-starter");
    let before = everything(&old);
    let workspace = Workspace::find(&old.root).unwrap();
    let plan = upgrade::plan(&workspace, newer.as_ref(), upgrade::Choices::default()).unwrap().0;
    upgrade::prepare(&workspace, &plan).unwrap();
    // The last of the new files is lost.
    let last = plan.write.keys().next_back().unwrap();
    assert!(plan.write.len() > 2);
    std::fs::remove_file(old.root.join(".grade/upgrade/new").join(last)).unwrap();
    old.grade(&["list"]).ends(2).complains("the upgrade failed, and the workspace is unchanged");
    assert!(before == everything(&old), "only a part of the tree was restored");
    old.grade(&["list"]).ends(0);
}

#[test]
fn only_a_fresh_starter_is_a_release() {
    let (old, new) = releases("releases");
    old.grade(&["upgrade", new.root.to_str().unwrap()])
        .ends(2)
        .complains("the folder of the newer release is not a starter");
    let newer = handed_out(&new, "releases-newer-starter");
    let newer = Course { root: newer.into() };
    newer.append(LIB, "// I began here already\n");
    let path = newer.root.to_str().unwrap();
    old.grade(&["upgrade", path]).ends(2).complains("is not the original starter");
    old.grade(&["upgrade", "/no/such/folder"]).ends(2).complains("cannot be opened");
}

#[test]
fn an_interrupted_upgrade_leaves_other_workspaces_alone() {
    let (old, new) = releases("shared-target");
    let newer = handed_out(&new, "shared-target-newer-starter");
    let workspace = Workspace::find(&old.root).unwrap();
    upgrade::prepare(
        &workspace,
        &upgrade::plan(&workspace, newer.as_ref(), upgrade::Choices::default()).unwrap().0,
    )
    .unwrap();
    let other = Course::toy("shared-target-other");
    let before = other.read(LIB);
    let mut list = other.command(&["list"]);
    old.build_folders().set(&mut list);
    assert!(list.output().unwrap().status.success());
    assert_eq!(other.read(LIB), before);
}
