//! Tests that `check` compares the suites' quotations with the contracts.

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

use crate::support::Course;

const CASES: &str = "kv-suite/src/cases.rs";

const CHECKS: &str = r#"const HOLE: &str = "1.put";
const ORDER: &str = "All keys ... order.";
fn checks() -> Vec<Check> {
    vec![
        Check::new(HOLE, "stores a `pair`. How many \
            pairs there are.", |_| None),
        Check::new("2.scan", ORDER, |_| None),
        read_checks("1.get", "The value of a key"),
    ]
}
fn read_checks(hole: &str, sentence: &str) -> Check {
    Check::new(hole, sentence, |_| None)
}
"#;

#[test]
fn a_stale_quotation_or_an_unknown_hole_is_reported_with_its_line() {
    let course = Course::toy("quotations");
    course.replace("kv/src/lib.rs", "value of", "[value](Store::get) of");
    course.write(CASES, CHECKS);
    course.grade(&["check", "--quick"]).ends(0);
    for (from, to, says) in [
        ("1.put", "1.putt", "cases.rs:5: a check names `1.putt`, which is not a hole; did you"),
        ("How many", "How few", "cases.rs:5: a check quotes \"How few pairs there are\", but"),
        ("All keys", "All key", "cases.rs:7: a check quotes \"All key\""),
        (" ... ", " ", "cases.rs:7: a check quotes \"All keys order\""),
        ("of a key", "of a key all keys", "cases.rs:8: a check quotes"),
        ("The value of a key", "Begin solution", "cases.rs:8: a check quotes"),
    ] {
        course.write(CASES, &CHECKS.replace(from, to));
        course.grade(&["check", "--quick"]).ends(1).says(says).says("1 to fix");
    }
}

#[test]
fn a_student_may_reword_a_contract() {
    let course = Course::toy_starter("quotations-of-a-student");
    course.write(CASES, CHECKS);
    course.replace("kv/src/lib.rs", "The value of a key", "My own words");
    course.grade(&["check", "--quick"]).ends(0);
}

#[test]
fn a_true_quotation_passes_however_its_contract_is_wrapped() {
    let course = Course::toy("quotations-wrapped");
    let config = Config {
        cases: 24,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Config::default()
    };
    let words = prop::collection::vec("[a-zA-Zé0-9`\"(_]{1,6}[.,:]?", 2..20);
    proptest!(config, |(words in words, width in 1..6_usize, skipped in 0..2_usize)| {
        let lines: Vec<String> = words.chunks(width).map(|line| line.join(" ")).collect();
        course.write("kv/src/more.rs", &format!("/// {}\nfn more() {{}}\n", lines.join("\n/// ")));
        let quoted = words[skipped..].join(" ");
        course.write(CASES, &format!("const C: Check = Check::new(\"1.put\", {quoted:?}, f);"));
        course.grade(&["check", "--quick"]).ends(0);
    });
}
