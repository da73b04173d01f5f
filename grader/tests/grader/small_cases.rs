//! Tests that a student sees the one small case that has failed, and sees it early.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use sim_base::failure::NO_CASE_HAS_REACHED;
use sim_base::harness::output::NEXT_CASE;

use crate::support::{Course, ran};

const LIB: &str = "kv/src/lib.rs";
const TESTS: &str = "kv/tests/main.rs";

const MISTAKE: &str = "if key == \"key3\" { return Some(String::new()); }";

/// Returns a toy whose test of an absent key goes through five cases, and whose `get` prints.
fn with_cases(name: &str) -> Course {
    let course = Course::toy(name);
    for file in ["grader/course.toml", "kv-suite/src/lib.rs", TESTS] {
        course.replace(file, "get::an_absent_key_has_no_value", "cases::every_small_key");
    }
    let cases = format!(
        r#"(0..5).try_for_each(|n| {{
            println!("{{}}{{n}}", {NEXT_CASE:?});
            eprintln!("{{}}{{n}}", {NEXT_CASE:?});
            same(&None, &Store::default().get(&format!("key{{n}}")))
        }})"#
    );
    course.replace(TESTS, r#"same(&None, &Store::default().get("k"))"#, &cases);
    course.inject(LIB, "Store::get", MISTAKE);
    course.inject(LIB, "Store::get", r#"print!("out {key};"); eprintln!("err {key}");"#);
    course
}

#[test]
fn only_the_output_of_the_failing_case_is_shown() {
    let course = with_cases("one-case");
    let replay = || course.grade(&["replay", "every_small"]);
    let failed = replay();
    failed.ends(1).says("out key3;").omits("key2").complains("err key3");
    assert!(!failed.err.contains("key2"), "{}", failed.err);
    course.grade(&["1"]).ends(1).says("key3").omits("key2").omits(NEXT_CASE);

    course.replace(LIB, "return Some(String::new());", "std::process::abort();");
    let died = replay();
    assert!(!died.ends(1).complains("err key3").err.contains("key2"), "{}", died.err);
}

#[test]
fn an_outcome_of_all_cases_shows_them_all() {
    let course = with_cases("all-cases");
    course.replace(
        "kv-suite/src/program.rs",
        "two values differ that have to be equal",
        NO_CASE_HAS_REACHED,
    );
    course.grade(&["replay", "every_small"]).ends(1).says("out key0;out key1;out key2;out key3;");
    course.replace(LIB, MISTAKE, "");
    course.grade(&["replay", "every_small"]).ends(0).says("out key0;out key1;").says("key4;");
}

#[test]
fn the_debugger_skips_the_cases_before_the_failing_one() {
    let course = with_cases("debugger-in-a-case");
    let commands = || course.grade(&["replay", "every_small", "--debugger"]);
    commands()
        .ends(0)
        .says("small case number 4")
        .says("(gdb) ignore $bpnum 3 (gdb) run (gdb) break kv/src/lib.rs:")
        .says("(gdb) break rust_panic (gdb) continue")
        .says("--ignore-count 3 (lldb) run (lldb) breakpoint set --file")
        .says("preRunCommands");
    course.replace(LIB, MISTAKE, "");
    commands().ends(0).omits("ignore").says("(gdb) break rust_panic (gdb) run");
}

#[test]
fn a_failing_case_does_not_wait_for_a_random_test_of_an_earlier_hole() {
    let course = with_cases("early-case");
    course.replace("grader/course.toml", "after = \"1.put\"", "after = \"1.put\"\nseeds = 2");
    // The random tests wait for a file, which this test writes after the explanation.
    let gate = course.root.join("gate");
    let wait = "while !std::path::Path::new(env!(\"CARGO_MANIFEST_DIR\")).join(\"../gate\").exists() \
                { std::thread::sleep(std::time::Duration::from_millis(20)); }";
    course.inject(LIB, "Store::put", wait);
    // The time limit would end their wait, too. So each test also records its start.
    let record = r#"let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../starts");
        let mut file = std::fs::OpenOptions::new().append(true).open(path).unwrap();
        std::io::Write::write_all(&mut file, format!("{}\n", test.name).as_bytes()).unwrap();"#;
    course.inject("kv-suite/src/program.rs", "grade", record);
    course.write("starts", "");
    let mut command = course.command(&["1", "--plain", "--jobs", "1"]);
    let mut grade = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(grade.stderr.take().unwrap()).lines().map(Result::unwrap);
    let early: Vec<String> = lines.by_ref().take_while(|l| !l.contains("Ctrl-C stops")).collect();
    let starts = course.read("starts");
    std::fs::write(&gate, "").unwrap();
    lines.for_each(drop);
    let end = ran(&grade.wait_with_output().unwrap());
    std::fs::remove_file(gate).unwrap();

    assert!(starts.starts_with("stage1::cases") && !starts.contains("last_put"), "{starts}");
    let early = early.join("\n");
    assert!(early.contains("failed: stage1::cases::every_small_key"), "{early}");
    end.ends(1).says("total 2/3").says("failed: stage1::cases::every_small_key");
}
