//! Tests that a student waits only for their own work: what is built, and which stages run again.

use std::fs;

use crate::support::{Course, Ran, ran, split_off_stage_2, write_stage_1};

const LIB: &str = "kv/src/lib.rs";

/// Runs `grade` as on a student's machine.
fn at_home(course: &Course, arguments: &[&str]) -> Ran {
    ran(&course.command(arguments).env_remove("CI").output().unwrap())
}

#[test]
fn a_package_is_announced_and_built_when_the_run_reaches_it() {
    let course = Course::toy_starter("staged-build");
    split_off_stage_2(&course);
    let first = course.grade(&[]);
    first.ends(1).omits("scans_was_built");
    first.complains("first   hole 1.put in kv/src/lib.rs").complains("docs/src/chapter-1.md");
    assert!(!course.grade(&[]).err.contains("hole 1.put"), "only the first build is slow");
    write_stage_1(&course);
    course.grade(&[]).says("scans_was_built").complains("first   hole 2.scan");
}

#[test]
fn a_checkpoint_names_its_first_task_and_leaves_out_the_solved_stages() {
    let course = Course::toy("first-task-reference").checkpoint("first-task");
    split_off_stage_2(&course);
    let first = course.grade(&[]);
    first.omits("A map").omits("is done").says("No points for stage 1, which came solved.");
    assert_eq!(first.err.matches("first   hole 2.scan").count(), 1, "{}", first.err);
}

#[test]
fn a_finished_tree_is_built_at_once() {
    let course = Course::toy("one-build");
    split_off_stage_2(&course);
    course.inject(LIB, "Store::get", "if true { return None; }");
    course.grade(&[]).says("Not run: 2").says("scans_was_built");
}

#[test]
fn a_stage_runs_again_only_if_something_has_changed() {
    let course = Course::toy("unchanged");
    course.inject(LIB, "Store::put", "std::fs::write(\"ran\", \"\").unwrap();");
    let has_run = || fs::remove_file(course.root.join("ran")).is_ok();
    at_home(&course, &[]).ends(0).omits("unchanged");
    assert!(has_run());
    at_home(&course, &[]).ends(0).says("1 A map 3/3 6.0/6 - ok, unchanged").says("10.0/10");
    assert!(!has_run());

    let asked: [&[&str]; 6] = [
        &["1", "2"],
        &["--judge"],
        &["--json", "report.json"],
        &["--verbose"],
        &["--seed", "1"],
        &["--test", "stage"],
    ];
    for arguments in asked {
        at_home(&course, arguments).ends(0).omits("unchanged");
        assert!(has_run(), "{arguments:?}");
    }
    for (name, value) in [("CI", "true"), ("TINYKV_EXTRA", "1")] {
        at_home(&course, &[]).says("unchanged");
        let output = course.command(&[]).env_remove("CI").env(name, value).output().unwrap();
        ran(&output).ends(0).omits("unchanged");
    }
    at_home(&course, &[]).omits("unchanged");
    course.replace("grader/course.toml", "seeds = 3", "seeds = 4");
    at_home(&course, &[]).says("6.0/6 _._ s ok").says("4.0/4 - ok, unchanged");
}

/// Stages 1 and 2 of the toy share a crate, as 3A and 3B do.
#[test]
fn an_edit_for_a_later_stage_can_turn_an_earlier_one_red() {
    let course = Course::toy_starter("earlier-stage");
    write_stage_1(&course);
    at_home(&course, &[]).ends(1);
    at_home(&course, &[]).says("ok, unchanged").says("first hole 2.scan");
    course.inject(LIB, "Store::put", "if key == key { return; }");
    for _ in 0..2 {
        at_home(&course, &[]).ends(1).says("failed: stage1::").omits("unchanged");
    }
}

#[test]
fn carried_points_are_not_a_pass() {
    let course = Course::toy_starter("carried-stage");
    write_stage_1(&course);
    course.inject(LIB, "Store::put", "if self.pairs.contains_key(key) { return; }");
    course.replace("grader/course.toml", "seeds = 3", "seeds = 3\nsince = \"0.0.1\"");
    course.write("grader/carried.json", r#"{"course": "0.0.1", "holes": {"1.get": "0.0.0"}}"#);
    for _ in 0..2 {
        at_home(&course, &[]).says("6.0/6").says("needs another look").omits("unchanged");
    }
}

/// The first test puts a build of correct code in the place of the running program, as a second
/// terminal would. With `is_undone`, the last test of stage 1 brings the first program back.
#[cfg(unix)]
fn replace_the_program_during_a_run(name: &str, is_undone: bool) {
    let course = Course::toy(name);
    let swap = r#"let program = std::env::current_exe().unwrap();
        if std::fs::exists("repaired").unwrap() {
            std::fs::copy(&program, "first").unwrap();
            std::fs::rename("repaired", &program).unwrap();
        } else if value == "3" && std::fs::remove_file("undo").is_ok() {
            std::fs::rename("first", &program).unwrap();
        }"#;
    course.inject(LIB, "Store::put", swap);
    let program = course.grade(&["replay", "a_put_is", "--debugger"]).debugged_program();
    // The debugger's program has other options than the graded one, and the same tests.
    fs::copy(course.root.join(program), course.root.join("repaired")).unwrap();
    if is_undone {
        course.write("undo", "");
    }
    course.inject(LIB, "Store::get", "if key == key { return None; }");
    course.inject(LIB, "Store::scan", "if self.len() > 0 { return Vec::new(); }");
    at_home(&course, &["--jobs", "1"]).says("1 A map 3/3");

    // Saving the wrong code again makes cargo build the first program again.
    course.append(LIB, "");
    at_home(&course, &["--no-fail-fast"]).omits("unchanged").says("2/3").says("0/1").ends(1);
}

#[cfg(unix)]
#[test]
fn no_pass_is_saved_if_another_program_has_run_the_tests() {
    replace_the_program_during_a_run("replaced-program", false);
}

#[cfg(unix)]
#[test]
fn no_pass_is_saved_if_the_first_program_is_back_at_the_end() {
    replace_the_program_during_a_run("returned-program", true);
}

#[test]
fn the_list_does_not_credit_a_pass_to_an_edit_during_the_run() {
    let course = Course::toy_starter("edit-during-run");
    write_stage_1(&course);
    course.inject(LIB, "Store::put", "std::fs::write(\"kv/src/new.rs\", \"\").unwrap();");
    let old = "1.get  written, 2 of 2 rules green before your last change";
    course.grade(&["1"]).ends(0);
    course.grade(&["list"]).says(old);
    // The edit may also have come before the compiler read the file.
    fs::remove_file(course.root.join("kv/src/new.rs")).unwrap();
    course.grade(&["list"]).says(old);
}
