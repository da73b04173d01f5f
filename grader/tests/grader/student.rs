//! Tests the commands that students use between grading runs: progress, reset, solution and lints.

use crate::support::{Course, write_stage_1};

const LIB: &str = "kv/src/lib.rs";

#[test]
fn the_list_shows_the_progress_of_each_hole() {
    let course = Course::toy_starter("progress");
    course.grade(&["list", "1"]).ends(0).says("hole 1.put  not written yet");
    write_stage_1(&course);
    course.grade(&["list", "1"]).ends(0).says("hole 1.get  written  (about");
    course.grade(&["1"]).ends(0);
    course
        .grade(&["list", "1"])
        .ends(0)
        .says("hole 1.put  written, 1 of 1 rule green  (about")
        .says("hole 1.get  written, 2 of 2 rules green  (about")
        .says("wins Each hole");
    course.inject(LIB, "Store::get", "if key == \"k\" { return None; }");
    course
        .grade(&["list"])
        .ends(0)
        .says("1.get  written, 2 of 2 rules green before your last change");
    // A run of one test does not change the results of the others.
    course.grade(&["1", "--test", "absent"]).ends(0);
    course.grade(&["1"]).ends(1);
    course
        .grade(&["list", "1", "2"])
        .ends(0)
        .says("1.get  written, 1 of 2 rules green, has the first failure  (about")
        .says("wins red stage 2");
    course.inject(LIB, "Store::get", "let wrong: u8 = \"\";");
    course.grade(&["1"]).ends(1);
    course.grade(&["list"]).ends(0).says("1.get  written, does not compile");
    // A damaged file is treated like a missing one.
    course.write("target/grade/results.json", "{]");
    course.grade(&["list"]).ends(0).says("1.get  written, has the first failure  (about");
}

#[test]
fn a_hole_can_be_reset() {
    let course = Course::toy_starter("reset");
    let handed_out = course.read(LIB);
    course.grade(&["reset", "1.get"]).ends(0).says("hole 1.get was not reset");
    write_stage_1(&course);
    course
        .grade(&["reset", "1.PUT"])
        .ends(0)
        .says("hole 1.put has its original body again, in kv/src/lib.rs")
        .says("Your own helpers, fields");
    // Both of its bodies are holes again. The field and the other hole are unchanged.
    let text = course.read(LIB);
    assert_eq!(text.matches("crate::hole(\"1.put\"").count(), 2, "{text}");
    assert!(text.contains("pairs: std::collections") && text.contains("self.pairs.get(key)"));
    let kept = course.read(".grade/reset/1.put-1.rs");
    assert!(kept.contains("self.pairs.insert(key.into(), value.into());"), "{kept}");
    course.grade(&["reset", "1.get"]).ends(0);
    let field = "    pairs: std::collections::BTreeMap<String, String>,\n";
    assert_eq!(
        course.read(LIB).replace(field, ""),
        handed_out
            .replace("pub struct Store {\n", "pub struct Store {\n\n")
            .replace("{\n\n", "{\n")
    );
    // A second reset creates a second copy.
    course.replace(LIB, "crate::hole(\"1.get\", (self, key))", "None");
    course.grade(&["reset", "1.get"]).ends(0).says("1.get-2.rs");
    course.grade(&["reset", "1.got"]).ends(2).complains("did you mean `1.get`?");
}

#[test]
fn a_moved_function_is_found_and_a_deleted_one_is_reported() {
    let course = Course::toy_starter("reset-moved");
    write_stage_1(&course);
    let text = course.read(LIB);
    let get = "    /// The value of a key.\n    pub fn get(&self, key: &str) -> Option<String> {\n        self.pairs.get(key).cloned()\n    }\n";
    assert!(text.contains(get), "{text}");
    course.write(
        LIB,
        &(text.replace(get, "").replace("pairs:", "pub(crate) pairs:") + "\nmod mine;\n"),
    );
    course.write("kv/src/mine.rs", &format!("use crate::Store;\n\nimpl Store {{\n{get}}}\n"));
    course.grade(&["reset", "1.get"]).ends(0).says("in kv/src/mine.rs");
    assert!(course.read("kv/src/mine.rs").contains("crate::hole(\"1.get\", (self, key))"));
    course.write("kv/src/mine.rs", "");
    course
        .grade(&["reset", "1.get"])
        .ends(2)
        .complains("the function `Store::get` was not found in its crate");
    Course::toy("reset-reference")
        .grade(&["reset", "1.get"])
        .ends(2)
        .complains("has no record of the original files");
}

#[test]
fn a_solution_is_shown_after_passing_or_giving_up() {
    let course = Course::toy_starter("solution");
    let reference = course.root.with_file_name("solution-reference");
    let reference = reference.to_str().unwrap();
    course.grade(&["solution", "1.get"]).ends(2).complains("a starter contains no solutions");
    let here = course.root.clone();
    course
        .grade(&["solution", "1.get", "--reference", here.to_str().unwrap()])
        .ends(2)
        .complains("does not contain the solution of 1.get");
    let asked = ["solution", "1.get", "--reference", reference];
    course.grade(&asked).ends(2).complains("1.get is not written yet").complains("--give-up");
    write_stage_1(&course);
    course.inject(LIB, "Store::get", "if key == \"k\" { return None; }");
    course.grade(&asked).ends(2).complains("1 of 2 tests of 1.get pass");
    let ran = course.grade(&["solution", "1.get", "--reference", reference, "--give-up"]);
    ran.ends(0)
        .says("Recorded that you looked at the solution of 1.get")
        .says("stored_under_this_key.cloned()");
    course.grade(&["list"]).ends(0).says("hole 1.get  written, 1 of 2 rules green, solution shown");
    course.replace(LIB, "if key == \"k\" { return None; }", "");
    let ran = course.grade(&asked);
    ran.ends(0)
        .says("2 of 2 tests of 1.get pass. This is the reference's solution")
        .says("kv/src/lib.rs:");
    // The indentation of the file is removed.
    assert!(ran.out.contains("\n    let stored_under_this_key"), "{}", ran.out);
    // The solution also contains the items that belong to the hole.
    let ran = course.grade(&["solution", "1.put", "--reference", reference]);
    ran.ends(0).says("use std::collections::BTreeMap;").says("pairs: BTreeMap<String, String>,");
}

#[test]
fn unwritten_extra_credit_does_not_keep_the_lints_off() {
    let course = Course::toy_starter("tidy-extra");
    course.replace("grader/course.toml", "points = 4", "points = 4\nextra = true");
    course.grade(&["tidy"]).ends(0).says("kv: its lints stay off").says("next: 1.");
    write_stage_1(&course);
    course.grade(&["tidy"]).ends(0).says("kv: its lints are on again");
}

#[test]
fn lints_come_back_with_the_last_hole_of_a_crate() {
    let course = Course::toy_starter("tidy");
    write_stage_1(&course);
    course.grade(&["tidy", "1"]).ends(0).says(
        "kv: its lints stay off until its required holes are written. Unwritten: 1, next: 2.scan",
    );
    course.replace(LIB, "crate::hole(\"2.scan\", (self,))", "self.pairs.keys().cloned().collect()");
    course.grade(&["tidy"]).ends(0).says("kv: its lints are on again (kv/src/lib.rs)");
    assert!(!course.read(LIB).contains("dead_code"));
    course.grade(&["tidy"]).ends(0).says("kv: its lints are on already.");
    // Their warnings are shown, here for an unused function of the student.
    course.append(LIB, "\nfn nobody_calls_me() {}\n");
    let ran = course.grade(&[]);
    ran.ends(0).says("1 warning from the compiler");
    // A call of `hole` that is restored still compiles.
    course.grade(&["reset", "2.scan"]).ends(0);
    course.grade(&[]).ends(1).says("2      Scans     0/1");
}

#[test]
fn a_warm_up_is_offered_and_blocks_no_stage() {
    let course = Course::toy_starter("warm-up");
    course.replace("grader/course.toml", "points = 6", "points = 0\nextra = true");
    course
        .grade(&[])
        .ends(1)
        .says("1      A map     0/3       -  _._ s  not started")
        .says("Stage 1 is a warm-up if you are new to Rust. To start it, run cargo grade 1.")
        .says("stage 2: 0 of 1 tests pass. Start here.")
        .says("A scan is sorted by key.");
    course.grade(&["hint"]).ends(0).says("hole 2.scan");
    // If it is selected by name, it is the next task.
    course
        .grade(&["1"])
        .ends(1)
        .says("total            0/3       -  _._ s")
        .says("first   hole 1.put in kv/src/lib.rs:")
        .says("A pair that was put is counted.");
    write_stage_1(&course);
    course.replace(LIB, "self.pairs.get(key).cloned()", "crate::hole(\"1.get\", (self, key))");
    course.grade(&["hint"]).ends(0).says("hole 1.get");
    let ran = course.grade(&["--why-points"]);
    ran.ends(1).says("1      A map     1/3       -  _._ s  unfinished").says("stage 2: 0 of 1");
    ran.omits("stage 1: 0 x").omits("new to Rust").says("The warm-up goes on with hole 1.get");
    course.grade(&["list", "1"]).ends(0).says("no points, 2 holes");
}

#[test]
fn a_debugger_gets_a_single_process() {
    let course = Course::toy_starter("a student's debugger");
    write_stage_1(&course);
    let ran = course.grade(&["replay", "last_put", "--seed", "3", "--debugger"]);
    ran.ends(0).says("grade stage1::get::the_last_put_wins --seeds 3 --brief");
    let line =
        1 + course.read(LIB).lines().position(|l| l.contains("self.pairs.get(key)")).unwrap();
    ran.says(&format!("(gdb) break kv/src/lib.rs:{line}"));
    // The command is meant to be copied, so it must work.
    let command = ran.out.lines().find_map(|line| line.trim().strip_prefix("rust-gdb --args "));
    let (script, shell) =
        if cfg!(windows) { ("run.bat", ["cmd", "/c"]) } else { ("run.sh", ["sh", "-e"]) };
    let line = command.unwrap();
    course.write(script, &if cfg!(windows) { line.replace('/', "\\") } else { line.to_owned() });
    let mut test = std::process::Command::new(shell[0]);
    let test = test.args([shell[1], script]).current_dir(&course.root).output().unwrap();
    assert!(test.status.success(), "{test:?}");
    let reference = Course::toy("debugger-in-reference");
    reference.grade(&["replay", "last_put", "--debugger"]).ends(0).says("break kv/src/lib.rs:");
}
