//! Tests `cargo grade pack`. The tests of the crate `class` read its archive with a zip library.

use std::fs;

use grader::model::included;

use crate::support::Course;

#[test]
fn pack_takes_the_sources_and_warns_of_ignored_edits() {
    let course = Course::toy_starter("pack");
    let ran = course.grade(&["pack"]);
    ran.ends(0).says("submission.zip").says("`pack` runs no tests");
    assert!(!ran.out.contains("note:"), "{}", ran.out);

    course.append("kv/src/lib.rs", "const A: &str = include_str!(\"notes.md\");\n");
    course.append("kv/src/lib.rs", "const B: &str = include_str!(\"../outside.md\");\n");
    for file in ["kv/src/notes.md", "kv/src/diary.md", "kv/outside.md", "kv/build.rs"] {
        course.write(file, &format!("the text of {file}"));
    }
    course.append("kv/tests/main.rs", "// mine\n");
    course.append("kv/Cargo.toml", "# mine\n");
    let ran = course.grade(&["pack", "work.zip"]);
    ran.ends(0).says("graded without kv/build.rs, kv/outside.md");
    ran.says("a test file was changed: kv/tests/main.rs").says("a manifest was changed");
    let archive = fs::read(course.root.join("work.zip")).unwrap();
    let archive = String::from_utf8_lossy(&archive);
    assert_eq!(archive.matches("the text of").count(), 1);
    assert!(
        archive.contains("the text of kv/src/notes.md") && archive.contains("grader/base.json")
    );

    course.grade(&["pack", "kv/src/lib.rs"]).ends(2).complains("end it with .zip");
    course.write("kv/src/notes.md", &"x".repeat((1 << 20) + 1));
    course.grade(&["pack"]).ends(2).complains("kv/src/notes.md has 1048577 bytes");
}

#[test]
fn a_submitted_folder_is_graded_with_its_included_files() {
    let course = Course::toy("included");
    let lib = course.read("kv/src/lib.rs") + "const _: &str = include_str!(\"notes.md\");\n";
    course.write("theirs/kv/src/lib.rs", &lib);
    course.write("theirs/kv/src/notes.md", "Mine.");
    course.grade(&["--judge", "--no-sandbox", "--submission", "theirs"]).ends(0);
}

#[test]
fn included_paths_never_leave_the_course() {
    let by = |text: &str| included::by("kv/src/raw/mod.rs", text.as_bytes());
    assert_eq!(by("#![doc = include_str!(\n  r#\"./a b.md\"#)] f(\"x\")"), ["kv/src/raw/a b.md"]);
    assert_eq!(
        by("include_bytes!(concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/src/t.bin\"))"),
        ["kv/src/t.bin"]
    );
    // Try every path of six of these parts.
    for number in 0..5_usize.pow(6) {
        let name: String =
            (0..6).map(|at| ["../", "..", "/", "ë", "\""][number / 5_usize.pow(at) % 5]).collect();
        for path in by(&format!("include!(\"{name}\")")) {
            assert!(!path.starts_with('/') && path.split('/').all(|part| part != ".."), "{name}");
        }
    }
}

#[test]
fn pack_finds_an_added_dependency_in_extern_crate() {
    let course = Course::toy_starter("pack-extern-crate");
    course.append("kv/Cargo.toml", "[dependencies]\nkv-suite = { path = \"../kv-suite\" }\n");
    course.append("kv/src/lib.rs", "// extern crate kv_suite;\nextern crate kv_suite_2;\n");
    course.grade(&["pack", "first.zip"]).ends(0);
    course.append("kv/src/lib.rs", "#[macro_use]\nextern crate kv_suite;\n");
    course.grade(&["pack", "second.zip"]).complains("it uses kv_suite in kv/src/lib.rs");
}

#[test]
fn pack_fails_if_a_source_uses_an_added_dependency() {
    let course = Course::toy_starter("pack-dependency");
    course.append("kv/Cargo.toml", "[dependencies]\nkv-suite = { path = \"../kv-suite\" }\n");
    course.append("kv/src/lib.rs", "use my_kv_suite::Test; // not kv_suite::Test\n");
    course.grade(&["pack"]).ends(0);
    course.append("kv/src/lib.rs", "use kv_suite::TESTS;\n");
    let ran = course.grade(&["pack", "work.zip"]);
    ran.ends(2).omits("Hand in").complains("it uses kv_suite in kv/src/lib.rs:");
    assert!(course.root.join("work.zip").is_file());
}

#[test]
fn pack_names_each_source_that_does_not_parse() {
    let course = Course::toy_starter("pack-syntax");
    course.append("kv/src/lib.rs", "const N: u8 = include!(\"number.rs\");\n");
    course.write("kv/src/number.rs", "1 + 1");
    course.write("kv/src/windows.rs", "\u{feff}fn a() {}\r\n");
    course.grade(&["pack"]).ends(0);
    course.write("kv/src/merged.rs", "fn a() {\n<<<<<<< HEAD\n1\n=======\n2\n>>>>>>> other\n}\n");
    course.write("kv/src/open.rs", "\n\nfn a() {\n");
    course.write("kv/src/typo.rs", "\nfn a() { let = 1; }\n");
    let ran = course.grade(&["pack"]);
    ran.ends(2).omits("Hand in").complains("kv/src/merged.rs:2: a merge has left");
    ran.complains("kv/src/open.rs:3: a bracket").complains("kv/src/typo.rs:2: expected");
}
