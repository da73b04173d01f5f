//! Tests the guides: where a starter shows them, and how a student asks for them.

use grader::model::base::BASE;
use grader::model::tree::{self, Files};

use crate::real::{LargeCopy, trees, written};
use crate::support::Course;

const LIB: &str = "kv/src/lib.rs";

const GUIDES: [(&str, &str); 2] = [
    (
        "1",
        "[[guide]]\nhole = '1.get'\nfunction = 'Store::get'\ntext = '''\nYou will need the map.\n\n- Twice.\n'''",
    ),
    (
        "2",
        "[[guide]]\nhole = '2.scan'\nfunction = 'Store::scan'\ntext = 'You will need an iterator.'",
    ),
];

fn starter(name: &str, options: &[&str]) -> Course {
    let reference = Course::toy(name);
    for (stage, text) in GUIDES {
        reference.write(&format!("grader/guides/{stage}.toml"), text);
    }
    reference.replace("grader/course.toml", "id = \"2\"", "id = \"2B\"");
    std::fs::rename(
        reference.root.join("grader/guides/2.toml"),
        reference.root.join("grader/guides/2B.toml"),
    )
    .unwrap();
    let root = reference.root.join("target/starter");
    let _ = std::fs::remove_dir_all(&root);
    reference.grade(&[&["handout", "target/starter"], options].concat()).ends(0);
    Course { root }
}

#[test]
fn a_starter_shows_the_first_guides_and_a_guided_one_all() {
    let first =
        "    ///\n    /// You will need the map.\n    ///\n    /// - Twice.\n    pub fn get";
    let plain = starter("guides-plain", &[]).read("kv/src/lib.rs");
    assert!(plain.contains(first) && !plain.contains("an iterator"), "{plain}");
    let guided = starter("guides-all", &["--guided"]).read("kv/src/lib.rs");
    assert!(
        guided.contains(first) && guided.contains("/// You will need an iterator.\n"),
        "{guided}"
    );
}

#[test]
fn the_second_hint_brings_the_guide() {
    let course = starter("guides-hint", &[]);
    course.grade(&["hint", "2.scan"]).ends(0).omits("an iterator");
    course
        .grade(&["hint", "2.scan"])
        .ends(0)
        .says("`Store::scan`:\n    You will need an iterator.");
}

#[test]
fn a_guide_without_a_function_is_reported() {
    let course = Course::toy("guides-check");
    course.write("grader/guides/1.toml", &GUIDES[0].1.replace("Store::get", "Store::got"));
    course.grade(&["check", "--quick"]).ends(1).says("hole 1.get has no function `Store::got`");
}

#[test]
fn the_reference_documents_contracts_and_not_help() {
    let workspace =
        grader::model::workspace::Workspace::find(crate::support::grader_dir()).unwrap();
    for (_, hole) in workspace.course().unwrap().holes() {
        let text = workspace.read(&hole.file).unwrap();
        assert!(!text.contains("You will need"), "{}: move the help to grader/guides", hole.file);
    }
}

/// Returns the sources and the record of a workspace.
fn with_record(course: &Course) -> Files {
    let mut files = tree::read_course(&course.root).unwrap();
    files.retain(|path, _| path.starts_with("project") || path == BASE);
    files
}

#[test]
fn a_plain_starter_leaves_a_guided_one_of_the_real_course_as_it_is() {
    for (name, (reference, plain)) in [("holes", &trees().holes), ("track", &trees().track)] {
        let plain = written(&format!("guides-{name}-plain"), plain);
        let guided = LargeCopy::empty(&format!("guides-{name}"));
        let clone = Course { root: trees().holes.0.root.clone() };
        let mut handout = vec!["handout", guided.path(), "--guided"];
        handout.extend(grader::model::track::is_on(reference).then_some("--own-raft"));
        clone.grade(&handout).ends(0);
        let before = with_record(&guided);
        assert!(before != with_record(&plain));
        guided.grade(&["upgrade", plain.path()]).ends(0).says("0 files to write");
        assert!(with_record(&guided) == before, "{name}");
    }
}

#[test]
fn an_upgrade_brings_new_guides_only_to_a_guided_workspace() {
    let newer = starter("guides-newer", &[]);
    newer.replace("grader/guides/2B.toml", "an iterator", "the keys");
    let guided = starter("guides-upgraded", &["--guided"]);
    guided.replace(LIB, "crate::hole(\"2.scan\", (self,))", "Vec::new()");
    guided.grade(&["upgrade", newer.path()]).ends(0).omits("They are back");
    for file in [LIB, BASE] {
        let text = guided.read(file);
        assert!(text.contains("need the keys") && !text.contains("an iterator"), "{text}");
    }
    assert!(guided.read(LIB).contains("Vec::new()"));

    let plain = starter("guides-stays-plain", &[]);
    plain.grade(&["upgrade", newer.path()]).ends(0);
    assert_eq!([plain.read(LIB), plain.read(BASE)], [newer.read(LIB), newer.read(BASE)]);
}
