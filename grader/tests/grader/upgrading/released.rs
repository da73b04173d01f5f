//! Opens a workspace that the grader of 0.1.26 has reset and upgraded, from the toy's 0.0.1 to its
//! 0.0.2. `tests/released` has the student's source, the records, and in `scratch` the files of
//! `target/grade`.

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
    fs::read_to_string(grader_dir().join("tests/released/0.1.26").join(file)).unwrap()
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
