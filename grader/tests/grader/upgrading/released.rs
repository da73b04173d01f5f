//! Opens workspaces that the graders of releases have upgraded, from the toy's 0.0.1 to its 0.0.2.
//!
//! `tests/released` has the student's source and the records. The files of `target/grade` are in
//! `scratch`, and those of `.grade` in `kept`.

use std::fs;

use crate::support::{Course, grader_dir};

const IN_WORKSPACE: [&str; 3] = ["grader/base.json", "grader/carried.json", "kv/src/lib.rs"];
const IN_SCRATCH: [&str; 7] = [
    "reset/2.scan-1.rs",
    "upgrade/added",
    "upgrade/settled",
    "upgrade/new/docs/src/chapter-1.md",
    "upgrade/new/grader/base.json",
    "upgrade/old/docs/src/chapter-1.md",
    "upgrade/old/grader/base.json",
];

fn sample(file: &str) -> String {
    sample_of("0.1.26", file)
}

fn sample_of(release: &str, file: &str) -> String {
    fs::read_to_string(grader_dir().join("tests/released").join(release).join(file)).unwrap()
}

/// The student's first put of a key wins. The test for that mistake came with the upgrade.
#[test]
fn a_workspace_of_0_1_26_keeps_its_points_and_its_copies() {
    let course = Course::toy_starter("released");
    course.replace("grader/course.toml", "version = \"0.0.1\"", "version = \"0.0.2\"");
    let test = "chapter = \"chapter-1.md#reading-1\"\n";
    course.replace("grader/course.toml", test, &format!("{test}since = \"0.0.2\"\n"));
    for file in IN_WORKSPACE {
        course.write(file, &sample(file));
    }
    for file in IN_SCRATCH {
        course.write(&format!("target/grade/{file}"), &sample(&format!("scratch/{file}")));
    }

    course.grade(&["1"]).ends(0).says("1 A map 2/3 6.0/6").says("hole 1.get needs another look");
    assert_eq!(course.read("grader/carried.json"), sample("grader/carried.json"));
    for file in IN_SCRATCH {
        let kept = course.read(&format!(".grade/{file}"));
        assert_eq!(kept, sample(&format!("scratch/{file}")), "{file}");
    }
}

/// The student began with `--guided`, and has upgraded with a plain starter.
#[test]
fn the_guides_that_0_1_27_has_removed_come_back() {
    const LIB: &str = "kv/src/lib.rs";
    const BASE: &str = "grader/base.json";
    const GUIDE: &str = "You will need an iterator.";
    let reference = Course::toy("released-guides-reference");
    reference.replace("grader/course.toml", "version = \"0.0.1\"", "version = \"0.0.2\"");
    let sheet = format!("[[guide]]\nhole = '2.scan'\nfunction = 'Store::scan'\ntext = '{GUIDE}'\n");
    reference.write("grader/guides/2.toml", &sheet);
    let [plain, course] = ["released-guides-plain", "released-guides"]
        .map(|name| reference.handed_out(name, &Default::default()));
    let sample = |file: &str| sample_of("0.1.27", file);
    for file in [LIB, BASE] {
        assert!(!sample(file).contains(GUIDE));
        course.write(file, &sample(file));
    }
    for file in ["added", "settled", "old/grader/base.json", "old/kv/src/lib.rs"] {
        course.write(&format!(".grade/upgrade/{file}"), &sample(&format!("kept/upgrade/{file}")));
    }

    course.grade(&["list"]).ends(0).says("removed the guides above your holes. They are back.");
    assert_eq!(course.read(LIB), sample("kept/upgrade/old/kv/src/lib.rs"));
    assert!(course.read(BASE).contains(GUIDE));
    course.grade(&["list"]).ends(0).omits("They are back");
    course.grade(&["upgrade", plain.path()]).ends(0).omits("conflict");
    assert_eq!(course.read(LIB).matches(GUIDE).count(), 1);
}
