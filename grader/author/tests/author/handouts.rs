//! Tests starters with some of the stages, and checkpoints, whose earlier stages are solved.

use grader::model::tree;

use crate::support::{Course, patch, scratch};

const COURSE: &str = "grader/course.toml";
const LIB: &str = "kv/src/lib.rs";

fn handed_out(course: &Course, name: &str, arguments: &[&str]) -> (Course, String) {
    let root = scratch().join(name);
    let _ = std::fs::remove_dir_all(&root);
    let ran = course.grade(&[&["handout", root.to_str().unwrap()], arguments].concat());
    ran.ends(0);
    (Course { root }, ran.out)
}

#[test]
fn a_starter_can_have_some_stages_only() {
    let course = Course::toy("stages");
    let (starter, said) = handed_out(&course, "stages-2", &["--stages", "2"]);
    assert!(said.contains("note: 1 is neither graded nor solved."), "{said}");
    starter.grade(&[]).ends(1).says("0/4").omits("A map");
    starter.grade(&["hint"]).ends(0).says("2.scan");
    // The code of the other stages is cut too, so a smaller starter reveals nothing.
    assert!(starter.read(LIB).contains("hole(\"1.get\""));
    starter.grade(&["list"]).ends(0).says("stage 2");
    let (first, said) = handed_out(&course, "stages-1", &["--stages", "1"]);
    assert!(!first.read(COURSE).contains("2.scan"));
    // The next hand-out leaves the earlier stage within reach.
    first.grade(&["upgrade", starter.root.to_str().unwrap()]).ends(0);
    first.grade(&["1"]).ends(1).says("hole 1.put");
    for command in [["list", "1"], ["hint", "1.get"], ["explain", "the_last_put_wins"]] {
        first.grade(&command).ends(0);
    }
    assert!(!said.contains("note:"), "{said}");
    course.grade(&["handout", "x", "--stages", "7"]).ends(2).complains("there is no stage `7`");
    course.grade(&["handout", "x", "--stages", "1", "--until", "2"]).ends(2).complains("--until");
}

#[test]
fn a_checkpoint_has_the_earlier_stages_solved_and_nothing_else() {
    let course = Course::toy("checkpoint");
    patch(&course, "1-01", "1", "        self.len() == 0", "        self.len() == 1");
    patch(&course, "2-01", "2", "        self.len() == 0", "        true");
    let (checkpoint, said) = handed_out(&course, "checkpoint-2", &["--checkpoint", "2"]);
    assert!(said.contains("Solved: 1."), "{said}");
    let text = checkpoint.read(LIB);
    assert!(text.contains("stored_under_this_key.cloned()"), "{text}");
    assert!(
        text.contains("crate::hole(\"2.scan\", (self,))") && !text.contains("self.pairs.keys()")
    );
    // The checkpoint contains the bugs of the solved stages, and no others.
    let zoo: Vec<_> = std::fs::read_dir(checkpoint.root.join("grader/zoo")).unwrap().collect();
    assert_eq!(zoo.len(), 1, "{zoo:?}");
    checkpoint.grade(&[]).ends(1).omits("A map").says("total 0/1 0.0/4");
    checkpoint.grade(&["1"]).ends(0).says("1 A map 3/3 -");
    checkpoint.grade(&["check", "--quick"]).ends(0);
    // With both options, only the second stage is graded, and the first one is solved.
    let arguments = ["--stages", "2", "--checkpoint", "2"];
    let (alone, said) = handed_out(&course, "checkpoint-alone", &arguments);
    assert!(!said.contains("note:"), "{said}");
    alone.grade(&[]).ends(1).omits("A map");
    alone.grade(&["1"]).ends(0).says("3/3");
    alone.grade(&["check", "--quick"]).ends(0);
    assert!(alone.read(LIB).contains("stored_under_this_key.cloned()"));
}

#[test]
fn a_checkpoint_that_quotes_a_later_solution_is_not_written() {
    let course = Course::toy("checkpoint-leak");
    course.append(
        "docs/src/chapter-1.md",
        "\nTry `self.pairs.keys().cloned().collect::<Vec<String>>()`.\n",
    );
    let root = scratch().join("checkpoint-leak-2");
    let _ = std::fs::remove_dir_all(&root);
    let root = root.to_str().unwrap();
    course.grade(&["handout", root, "--checkpoint", "2"]).ends(2).complains("chapter-1.md:");
    // Text of the solved stages may be quoted.
    let course = Course::toy("checkpoint-quote");
    course.append("docs/src/chapter-1.md", "\nSee `stored_under_this_key.cloned()`.\n");
    course.grade(&["handout", root, "--checkpoint", "2"]).ends(0);
}

#[test]
fn a_starter_states_the_rules_for_assistants() {
    let course = Course::toy("assistants");
    let (tutor, _) = handed_out(&course, "assistants-1", &[]);
    assert!(tutor.read("AGENTS.md").contains("be a tutor"));
    let (off, _) = handed_out(&course, "assistants-2", &["--assistant", "off"]);
    assert!(off.read("AGENTS.md").contains("without an assistant"));
    let unknown = ["handout", "x", "--assistant", "maybe"];
    course.grade(&unknown).ends(2).complains("[possible values: tutor, off, allowed]");
}

#[test]
fn a_starter_has_only_the_pages_for_students() {
    let course = Course::toy("pages");
    course.write("docs/src/instructors.md", "# For instructors\n");
    course.write(
        "docs/src/SUMMARY.md",
        "# Summary\n\n[One](chapter-1.md)\n\n# More\n\n- [Two](chapter-2.md)\n\n# Teaching\n\n- [For instructors](instructors.md)\n",
    );
    let (starter, _) = handed_out(&course, "pages-1", &[]);
    assert!(!starter.root.join("docs/src/instructors.md").exists());
    assert_eq!(
        starter.read("docs/src/SUMMARY.md"),
        "# Summary\n\n[One](chapter-1.md)\n\n# More\n\n- [Two](chapter-2.md)\n"
    );
}

#[test]
fn a_starter_records_its_original_files() {
    let starter = Course::toy_starter("base");
    let base: serde_json::Value = serde_json::from_str(&starter.read("grader/base.json")).unwrap();
    assert_eq!(base["course"], "0.0.1");
    assert_eq!(base["sources"][LIB], starter.read(LIB));
    let files = tree::read_course(&starter.root).unwrap();
    let known =
        base["sources"].as_object().unwrap().len() + base["others"].as_object().unwrap().len();
    assert_eq!(known + 1, files.len(), "base.json does not know every file but itself");
}

#[test]
fn a_path_through_a_missing_folder_does_not_reach_existing_files() {
    let course = Course::toy("roundabout");
    for earlier in ["typo", "new"] {
        let _ = std::fs::remove_dir_all(course.root.join(earlier));
    }
    course.write("mine/kv/src/lib.rs", "// my work\n");
    let reference = course.read(LIB);
    for command in ["handout", "start"] {
        for folder in ["typo/../mine", "typo/.."] {
            course.grade(&[command, folder]).ends(2).complains("typo");
            assert_eq!(course.read("mine/kv/src/lib.rs"), "// my work\n");
            assert_eq!(course.read(LIB), reference);
        }
    }
    course.grade(&["handout", "kv/../new/starter"]).ends(0);
}

#[cfg(target_os = "linux")]
#[test]
fn a_path_with_spaces_has_its_own_line_only_on_a_terminal() {
    crate::support::terminal::assert_path_stays_whole("handout", "my tinykv", "The starter is in");
}

#[test]
fn a_starter_does_not_depend_on_the_language_of_its_maker() {
    let course = Course::toy("language");
    course.write("docs/src/zh/chapter-1.md", "# 一\n");
    let [chinese, english] = ["zh", "en"].map(|language| {
        let folder = crate::support::scratch().join(language);
        let _ = std::fs::remove_dir_all(&folder);
        let mut command = course.command(&["handout", folder.to_str().unwrap()]);
        assert!(command.env("TINYKV_LANG", language).output().unwrap().status.success());
        grader::model::tree::read_course(&folder).unwrap()
    });
    assert!(chinese == english);
}
