//! Tests the choice of the failure that is explained, within a stage and across stages.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use grader::grading::report::StageReport;
use grader::grading::verdict::{Outcome, Status};

use crate::support::Course;

const LIB: &str = "kv/src/lib.rs";

#[test]
fn the_first_directed_test_of_the_earliest_hole_comes_first() {
    let course =
        grader::model::course::Course::parse(include_str!("../toy/grader/course.toml")).unwrap();
    let stage = &course.stages[0];
    let tests = [
        ("undecided", "b", 1),
        ("long storm", "b", 5000),
        ("short storm", "b", 2),
        ("raft::storm::early", "b", 4),
        ("died", "b", 0),
        ("raft::cases::every_small_log", "b", 7000),
        ("large", "b", 90),
        ("small", "b", 9),
        ("carried", "b", 1),
        ("later hole", "a", 3),
    ];
    let mut report = StageReport::new(stage, &tests.map(|_| &stage.tests[0]));
    for (test, (name, hole, inputs)) in report.tests.iter_mut().zip(tests) {
        (test.name, test.after) = (name.into(), hole.into());
        test.outcome = Outcome { inputs, seed: Some(1), ..Outcome::without_line(Status::Fail, "") };
        match name {
            "undecided" => test.outcome.status = Status::Undecided,
            "short storm" => test.outcome.world.schedule = Some("crash n1".into()),
            "died" => test.outcome.seed = None,
            "carried" => test.carried_from = Some("0.1.0".into()),
            _ => {}
        }
    }
    let names: Vec<&str> = report.failures().iter().map(|test| test.name.as_str()).collect();
    assert_eq!(
        names,
        [
            "died",
            "large",
            "small",
            "later hole",
            "raft::cases::every_small_log",
            "short storm",
            "raft::storm::early",
            "long storm",
            "undecided"
        ]
    );
    assert_eq!(report.first_failure().unwrap().name, "died");
}

#[test]
fn an_earlier_stage_of_the_package_explains_a_failure() {
    let course = Course::toy("earlier-stage");
    course.inject(LIB, "Store::put", "if self.pairs.is_empty() { return; }");
    course
        .grade(&["2", "--json", "report.json"])
        .ends(1)
        .says("total 0/1 0.0/4")
        .says("A small test of stage 1 fails too")
        .says("cargo grade --test stage2::scan::keys_come_in_order")
        .says("failed: stage1::put::a_put_is_counted");
    assert!(!course.read("report.json").contains("stage1"));
    course.grade(&["hint"]).says("hole 1.put in");
    course.grade(&["--test", "keys_come"]).says("failed: stage2::").omits("stage1");
    course.grade(&["hint"]).says("hole 2.scan in");
    course.grade(&[]).says("failed: stage1::put").omits("fails too");
    course.replace("grader/course.toml", "points = 6", "points = 6\nextra = true");
    course.grade(&["2"]).says("failed: stage2::").omits("stage1");
    // The repair makes stage 2 pass, so stage 1 does not run again. `hint` must still move on.
    course.replace(LIB, "if self.pairs.is_empty() { return; }", "");
    course.grade(&["2"]).ends(0);
    course.grade(&["hint"]).ends(2).complains("every hole is written");
}

#[test]
fn the_hole_whose_contract_is_quoted_is_the_first_guess() {
    let course = Course::toy("quoted-contract");
    course.inject(LIB, "Store::put", "if !self.pairs.is_empty() { return; }");
    course.write("grader/guesses.txt", "stage1::get::the_last_put_wins 1.get\n");
    let broke = "two values differ that have to be equal";
    course.replace(
        "kv-suite/src/program.rs",
        broke,
        "`1.put` breaks its contract in the last call",
    );
    course.grade(&["1"]).ends(1).says("the likeliest first: 1.put in kv/src/lib.rs 1.get in");
    course.grade(&["hint"]).says("hole 1.put in").says("cargo grade hint 1.get");
}

#[test]
fn a_directed_test_of_a_later_stage_comes_before_a_storm() {
    let course = Course::toy("later-stage");
    // The only failing test of stage 1 becomes a storm.
    course.replace("kv-suite/src/program.rs", r#"inputs\":{run}"#, r#"inputs\":{inputs}"#);
    let inputs = "let inputs = if test.name.contains(\"last_put\") { 5000 } else { 1 };";
    course.inject("kv-suite/src/program.rs", "grade", inputs);
    course.inject(LIB, "Store::put", "if !self.pairs.is_empty() { return; }");
    for arguments in [&["1"][..], &[], &["--no-fail-fast"]] {
        course
            .grade(arguments)
            .ends(1)
            .says("failed: stage2::")
            .says("--test stage1::get::the_last");
    }
    course.grade(&["2"]).says("failed: stage2::").omits("fails too");
    // A later stage with an unwritten hole is left out.
    course.write("kv/src/unused.rs", "crate::hole(\"2.scan\", ())");
    course.grade(&["1"]).says("failed: stage1::get::the_last_put_wins").omits("fails too");
}

#[test]
fn a_certain_failure_is_explained_while_a_later_test_still_runs() {
    let course = Course::toy("early-explanation");
    course.inject(LIB, "Store::put", "if self.pairs.is_empty() { return; }");
    course.replace("kv-suite/src/lib.rs", "is counted.", r"is counted.\\n\\nHint: count it.");
    // The tests of the next hole wait for a file, which this test writes after the explanation.
    let gate = course.root.join("gate");
    let wait = "while !std::path::Path::new(env!(\"CARGO_MANIFEST_DIR\")).join(\"../gate\").exists() \
                { std::thread::sleep(std::time::Duration::from_millis(20)); }";
    course.inject(LIB, "Store::get", wait);
    let mut command = course.command(&["1", "--plain"]);
    let mut grade = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(grade.stderr.take().unwrap()).lines().map(Result::unwrap);
    let early: Vec<String> = lines.by_ref().take_while(|l| !l.contains("Ctrl-C stops")).collect();
    let (hint, list) = (course.grade(&["hint"]), course.grade(&["list", "1"]));
    std::fs::write(&gate, "").unwrap();
    lines.for_each(drop);
    let end = crate::support::ran(&grade.wait_with_output().unwrap());
    std::fs::remove_file(gate).unwrap();

    let early = early.join("\n");
    assert!(early.contains("failed: stage1::put::a_put_is_counted"), "{early}");
    assert!(early.contains("1.put in kv"), "{early}");
    hint.says("hole 1.put in");
    let marked: Vec<&str> = list.out.lines().filter(|l| l.contains("first failure")).collect();
    assert!(matches!(marked[..], [line] if line.contains("hole 1.put")), "{}", list.out);
    // The slow tests still count, and the early explanation has not used up the first time.
    end.ends(1).says("total 1/3").says("A hint appears if this test fails again");
}

const GUESSES: &str = "grader/guesses.txt";

#[test]
fn a_failure_and_its_hint_name_the_likely_holes() {
    let course = Course::toy("guesses");
    course.inject(LIB, "Store::put", "if self.pairs.contains_key(key) { return; }");
    course.write(GUESSES, "# A comment.\nstage1::get::the_last_put_wins 1.put 1.get\n");
    course.grade(&[]).says("a guess, the likeliest first: 1.put in kv/src/lib.rs 1.get in kv");
    course.grade(&["hint"]).says("hole 1.put in").says("is right: cargo grade hint 1.get");
    // A hole that is not written has no mistake.
    course.write("kv/src/unused.rs", "crate::hole(\"1.put\", ())");
    course.grade(&[]).says("a guess: 1.get in kv/src/lib.rs");
}

#[test]
fn the_list_and_the_debugger_follow_the_guess() {
    let course = Course::toy_starter("guess-followers");
    crate::support::write_stage_1(&course);
    course.inject(LIB, "Store::put", "if self.pairs.contains_key(key) { return; }");
    course.write(GUESSES, "stage1::get::the_last_put_wins 1.put 1.get\n");
    course.grade(&[]).ends(1);
    let list = course.grade(&["list"]).out;
    let marked: Vec<&str> = list.lines().filter(|line| line.contains("first failure")).collect();
    assert!(matches!(marked[..], [line] if line.contains("hole 1.put")), "{list}");

    let source = course.read(LIB);
    let first_line = |function| 2 + source.lines().position(|l| l.contains(function)).unwrap();
    let breaks = ["fn put(", "fn len(", "fn get("]
        .map(|function| format!("(gdb) break {LIB}:{}", first_line(function)));
    course.grade(&["replay", "last_put", "--debugger"]).says(&breaks.join(" "));
}

#[test]
fn an_undecided_test_names_a_hole_only_by_its_last_call_or_its_guess() {
    let course = Course::toy("guess-of-a-hang");
    let hang = "if self.len() > 0 { loop { std::thread::park(); } }";
    course.inject(LIB, "Store::scan", hang);
    let grade = || course.grade(&["2", "--backstop", "2"]);
    grade().says("undecided: stage2::scan").omits("a guess");
    course.write(GUESSES, "stage2::scan::keys_come_in_order 1.put\n");
    grade().says("undecided: stage2::scan").says("a guess: 1.put in");
    course.write(GUESSES, "");
    // The toy has no simulator, which would write this file.
    let open_call = r#"if let Ok(file) = std::env::var("TINYKV_OPEN_CALL") {
        std::fs::write(file, "1 1 scan").unwrap();
    }"#;
    course.inject(LIB, "Store::scan", open_call);
    grade()
        .says("undecided: stage2::scan")
        .says("endless or slow: scan")
        .omits("never returned")
        .says("a guess: 2.scan in");
}
