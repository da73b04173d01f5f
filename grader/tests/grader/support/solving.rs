//! The steps of a student in the toy course, and a second crate for its second stage.

use super::Course;

const LIB: &str = "kv/src/lib.rs";

/// Writes the first hole of stage 1, in a form that differs from the reference.
pub fn write_put(course: &Course) {
    course.replace(
        LIB,
        "pub struct Store {",
        "pub struct Store {\n    pairs: std::collections::BTreeMap<String, String>,",
    );
    course.replace(
        LIB,
        "crate::hole(\"1.put\", (self, key, value))",
        "self.pairs.insert(key.into(), value.into());",
    );
    course.replace(LIB, "crate::hole(\"1.put\", (self,))", "self.pairs.len()");
}

/// Writes both holes of stage 1.
pub fn write_stage_1(course: &Course) {
    write_put(course);
    course.replace(LIB, "crate::hole(\"1.get\", (self, key))", "self.pairs.get(key).cloned()");
}

pub fn write_stage_2(course: &Course) {
    course.replace(LIB, "crate::hole(\"2.scan\", (self,))", "self.pairs.keys().cloned().collect()");
}

/// Moves stage 2 to a package of its own. A compiler warning shows whether that package is built.
pub fn split_off_stage_2(course: &Course) {
    course.replace("Cargo.toml", "\"kv\",", "\"kv\", \"scans\",");
    course.write("scans/Cargo.toml", "[package]\nname = \"scans\"\nedition = \"2021\"\n");
    course.write("scans/src/lib.rs", "fn scans_was_built() {}\n");
    course.write("scans/tests/main.rs", "");
    course.replace("grader/course.toml", "Scans\"\npackage = \"kv", "Scans\"\npackage = \"scans");
}

/// Replaces the calls of a stage's holes in a file with `code`.
pub fn write_holes(course: &Course, file: &str, stage: &str, code: &str) {
    let (text, call) = (course.read(file), format!("crate::hole(\"{stage}."));
    assert!(text.contains(&call), "{file} has no hole of {stage}");
    let lines = text.lines().map(|line| match line.split_once(&call) {
        Some((indent, _)) => format!("{indent}{code}\n"),
        None => format!("{line}\n"),
    });
    course.write(file, &lines.collect::<String>());
}
