//! Tests the zoo and the sweep: surviving bugs are reported, and finished work is not repeated.

use crate::support::{Course, patch};

const LIB: &str = "kv/src/lib.rs";

const GET: &str = "        stored_under_this_key.cloned()";
const NO_GET: &str = "        stored_under_this_key.and(None)";
const EMPTY: &str = "        self.len() == 0";

#[test]
fn a_caught_bug_is_reported_with_its_test_and_remembered() {
    let course = Course::toy("zoo");
    patch(&course, "1-01", "1", GET, NO_GET);
    course
        .grade(&["zoo"])
        .ends(0)
        .says("stage1::get::the_last_put_wins")
        .says("1 of 1 bug caught.");
    // Nothing has changed, so no test runs. The copy is the unchanged reference again.
    course.grade(&["zoo", "1-01"]).ends(0).says("known").says("1 of 1 bug caught.");
    assert!(course.read("target/grade/zoo/kv/src/lib.rs").contains(GET));
    let ran = course.grade(&["zoo", "--fresh", "--json", "out.json"]);
    assert!(!ran.ends(0).out.contains("known"), "{}", ran.out);
    assert!(course.read("out.json").contains(r#""fate": "caught""#));
    course.grade(&["zoo", "--matrix", "matrix.md"]).ends(0);
    let matrix = course.read("matrix.md");
    assert!(
        matrix
            .contains("| 1-01 | It does something else. | `stage1::get::the_last_put_wins` | 1 |"),
        "{matrix}"
    );
    course.grade(&["zoo", "--list"]).ends(0).says("It does something else.").says("1 bug.");
    course.grade(&["zoo", "1-10"]).ends(2).complains("did you mean `1-01`?");
}

#[test]
fn every_uncaught_bug_is_an_error() {
    let course = Course::toy("zoo-through");
    patch(&course, "1-01", "1", EMPTY, "        self.len() == 1");
    patch(&course, "1-02", "1", "        nobody wrote this", "");
    patch(&course, "2-01", "2", EMPTY, "        self.length()");
    patch(&course, "3-01", "3", EMPTY, "        true");
    course
        .grade(&["zoo"])
        .ends(1)
        .says("1-01 survives: 3 tests of stage 1 and earlier stages are green with it.")
        .says("1-02 does not apply")
        .says("no longer has the line `nobody wrote this`")
        .says("2-01 does not compile")
        .says("its stage is not in the course")
        .says("0 of 3 bugs caught; 1 more for stages that are not in the course yet.");
    course
        .grade(&["check", "--quick"])
        .ends(1)
        .says("grader/zoo/1-02-x.patch:10: bug 1-02 no longer applies");
}

#[test]
fn a_test_that_is_red_without_the_bug_proves_nothing() {
    let course = Course::toy("zoo-red");
    course.replace(LIB, GET, NO_GET);
    patch(&course, "2-01", "2", EMPTY, "        true");
    course
        .grade(&["zoo"])
        .ends(1)
        .says("2-01 was not tried: stage1::get::the_last_put_wins does not pass without the bug");
}

#[test]
fn mistakes_in_a_patch_are_reported() {
    let course = Course::toy("zoo-slips");
    patch(&course, "1-01", "1", EMPTY, "        true");
    let good = course.read("grader/zoo/1-01-x.patch");
    for (from, to, says) in [
        ("id: 1-01", "id: 1-02", "and the file name 1-01-x.patch do not match"),
        ("mistake:", "mistak:", "`mistak` is not a key of the header; did you mean `mistake`?"),
        ("users: They lose.\n", "", "the header has no `users`"),
        ("source: own\n\n", "source: own\n", "there is no empty line before the diff"),
        ("@@ -1 +1 @@\n", "", "there is no diff after the header"),
        ("--- a/kv/src/lib.rs", "--- /dev/null", "not add or remove them"),
        ("+        true", "*        true", "this line does not begin with a space, `-` or `+`"),
        ("+        true", "+        self.len() == 0", "the patch changes nothing in kv/src/lib.rs"),
        ("b/kv/src/lib.rs", "b/kv/src/bil.rs", "there is no file kv/src/bil.rs"),
    ] {
        assert!(good.contains(from));
        course.write("grader/zoo/1-01-x.patch", &good.replace(from, to));
        course.grade(&["check", "--quick"]).ends(1).says(says);
    }
}

#[test]
fn a_sweep_goes_on_where_it_stopped_and_names_seeds_that_fail() {
    let course = Course::toy("sweep");
    course.grade(&["sweep", "1", "--seeds", "3"]).ends(0).says("3 tests, 9 runs: all of them pass");
    course.grade(&["sweep", "--seeds", "25"]).ends(0).says("4 tests, 100 runs: all of them pass");
    assert!(course.read("target/grade/sweep.json").contains(r#""done": 25"#));
    // The sources have changed, so all seeds run again.
    course.replace(
        "kv/tests/main.rs",
        "let last = seed.to_string();",
        "let last = (seed % 7).to_string(); store.put(\"x\", \"\");",
    );
    course.replace(LIB, GET, "        stored_under_this_key.filter(|v| *v != \"0\").cloned()");
    course
        .grade(&["sweep", "1", "--seeds", "15"])
        .ends(1)
        .says("cargo grade replay stage1::get::the_last_put_wins --seed 7")
        .says("cargo grade replay stage1::get::the_last_put_wins --seed 14")
        .says("3 tests, 45 runs: 2 did not pass.");
}

#[test]
fn a_sweep_empties_the_holes_of_later_stages() {
    let course = Course::toy("sweep-later-hole");
    course.replace(LIB, GET, &format!("let _ = self.scan();\n{GET}"));
    course.grade(&["1"]).ends(0);
    course.grade(&["sweep", "1", "--seeds", "1"]).ends(1).says("it needs hole 2.scan");
    course.grade(&["sweep", "2", "--seeds", "1"]).ends(0);
}

#[test]
fn a_sweep_saves_no_seeds_after_an_edit() {
    let course = Course::toy("sweep-edit");
    course.replace(LIB, GET, &format!("std::fs::write(\"kv/src/new.rs\", \"\").unwrap();\n{GET}"));
    course.grade(&["sweep", "--seeds", "3"]).ends(2).complains("changed during the sweep");
    assert!(!course.root.join("target/grade/sweep.json").exists());
    course.grade(&["sweep", "--seeds", "3"]).ends(0).says("4 tests, 12 runs");
}

#[test]
fn a_catch_is_not_remembered_for_sources_that_changed_during_the_hunt() {
    let course = Course::toy("zoo-edit");
    crate::support::split_off_stage_2(&course);
    let manifest = course.read("kv/Cargo.toml").replace("name = \"kv\"", "name = \"scans\"");
    course.write("scans/Cargo.toml", &manifest);
    course.write("scans/src/lib.rs", &course.read(LIB));
    course
        .write("scans/tests/main.rs", &course.read("kv/tests/main.rs").replace("kv::", "scans::"));
    patch(&course, "1-01", "1", GET, NO_GET);
    let scan = "        self.pairs.keys().cloned().collect::<Vec<String>>()";
    patch(&course, "2-01", "2", scan, "        Vec::new()");
    course.replace("grader/zoo/2-01-x.patch", LIB, "scans/src/lib.rs");
    // The hunt for the first bug edits the package of the second one.
    let new = course.root.join("scans/src/new.rs");
    course.inject(
        LIB,
        "Store::put",
        &format!("std::fs::write(r\"{}\", \"\").unwrap();", new.display()),
    );
    course.grade(&["zoo"]).ends(0).says("2 of 2 bugs caught");
    course.grade(&["zoo", "2-01"]).ends(0).omits("known");
    course.grade(&["zoo", "2-01"]).ends(0).says("known");
}

#[test]
fn without_a_demo_it_says_so() {
    Course::toy("no-demo").grade(&["demo"]).ends(2).complains("this course has no demo");
}

/// Renders a mutant as cargo-mutants prints it.
fn mutant(line: usize, change: &str, old: &str, new: &str) -> String {
    let diff = format!("--- {LIB}\\n+++ {change}\\n@@ -{line} +{line} @@\\n-{old}\\n+{new}\\n");
    format!(
        r#"{{"name": "{LIB}:{line}:9: {change}", "file": "{LIB}", "span": {{"start": {{"line": {line}, "column": 9}}}}, "diff": "{diff}"}}"#
    )
}

#[test]
fn mutants_of_holes_are_hunted_and_survivors_need_a_reason() {
    let course = Course::toy("mutants");
    let text = course.read(LIB);
    let line = |of: &str| text.lines().position(|l| l == of).unwrap() + 1;
    let list = [
        mutant(line(GET), "replace get", GET, NO_GET),
        mutant(
            line("        self.pairs.len()"),
            "replace len",
            "        self.pairs.len()",
            "        1",
        ),
        mutant(line(EMPTY), "replace is_empty", EMPTY, "        false"),
    ];
    course.write("list.json", &format!("[{}]", list.join(",")));
    let hunt = ["zoo", "--mutants", "list.json", "--matrix", "mutants.md"];
    course
        .grade(&hunt)
        .ends(1)
        .says("2 mutants in the bodies of holes; 1 other skipped.")
        .says("1 of 2 bugs caught.");
    let page = course.read("mutants.md");
    assert!(page.contains("| 1 | 2 | 1 | 0 | 0 | 0 | 1 |"), "{page}");
    assert!(page.contains("| 1.put | `replace len` | **no reason is known** |"), "{page}");
    let reason = format!(
        "[[survivor]]\nfile = \"{LIB}\"\nchange = \"replace len\"\nwhy = \"No test needs it.\"\n"
    );
    course.write("grader/zoo/survivors.toml", &reason);
    course.grade(&hunt).ends(0);
    assert!(course.read("mutants.md").contains("| 1.put | `replace len` | No test needs it. |"));
    course.write("list.json", "{}");
    course.grade(&hunt).ends(2).complains("cargo mutants --list --json --diff");
}
