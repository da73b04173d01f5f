//! Tests the zoo's right solutions: they are graded together, and a refusal names only its cause.

use crate::support::{Course, patch};

const FILE: &str = "grader/zoo/right/1.toml";

const PUT: &str = "self.pairs.insert(key.to_owned(), value.to_owned());";
const GET: &str = "stored_under_this_key.cloned()";
const LEN: &str = "self.pairs.len()";

/// Writes the solutions `1-R1`, `1-R2` and so on, each with one edit.
fn solutions(course: &Course, edits: &[(&str, &str)]) {
    let table = |(number, (find, replace)): (usize, &(&str, &str))| {
        format!(
            "[[solution]]\nid = \"1-R{number}\"\nwhy = \"It does the same.\"\nsource = \"own\"\n\
             [[solution.edit]]\nfile = \"kv/src/lib.rs\"\nfind = '{find}'\nreplace = '{replace}'\n"
        )
    };
    course.write(FILE, &(1..).zip(edits).map(table).collect::<String>());
}

#[test]
fn solutions_of_different_functions_share_a_round() {
    let course = Course::toy("right");
    let get = (GET, "stored_under_this_key.map(String::from)");
    solutions(&course, &[get, (LEN, "self.pairs.keys().count()"), (LEN, "self.scan().len()")]);
    patch(
        &course,
        "1-01",
        "1",
        &format!("        {GET}"),
        "        stored_under_this_key.and(None)",
    );
    course.grade(&["check", "--quick"]).ends(0);
    let all = "3 of 3 right solutions passed, in 2 rounds";
    course.grade(&["zoo"]).ends(0).says("1 of 1 bug caught.").says(all).omits("known");
    assert_eq!(course.read("target/grade/zoo/kv/src/lib.rs"), course.read("kv/src/lib.rs"));
    course.grade(&["zoo", "1"]).ends(0).says("bug caught").says("(2 known from before)");
    course.grade(&["zoo", "right", "--fresh"]).ends(0).says(all).omits("known").omits("bug");
    course.grade(&["zoo", "1-r3"]).ends(0).says("1 of 1 right solution passed").omits("bug");
    course.grade(&["zoo", "1-01"]).ends(0).omits("right solution");
    course.grade(&["zoo", "--list"]).says("1 bug.").says("1-R2 It does the same.");
    // A changed test makes the saved results void. This one also fails the reference.
    course.replace("kv/tests/main.rs", "same(&1, &store.len())", "same(&2, &store.len())");
    let red = course.grade(&["zoo", "right"]);
    red.ends(1).says("a_put_is_counted fails without its solutions, too").says("0 of 3");
}

#[test]
fn a_later_stage_or_the_compiler_refuses_only_the_guilty_solution() {
    let course = Course::toy("right-refused");
    let forgets = format!("self.pairs.clear(); {PUT}");
    solutions(&course, &[(LEN, "self.scan().len()"), (PUT, &forgets), (GET, "nothing()")]);
    course
        .grade(&["zoo", "--json", "out.json"])
        .ends(1)
        .says("1-R2 is refused by stage2::scan::keys_come_in_order")
        .says("1-R3 does not compile")
        .says("1 of 3 right solutions passed, in 1 round.")
        .omits("1-R1");
    let json: serde_json::Value = serde_json::from_str(&course.read("out.json")).unwrap();
    assert_eq!(json["right_solutions"]["passed"], serde_json::json!(["1-R1"]));
}

#[test]
fn solutions_that_fail_only_together_are_named_together() {
    let course = Course::toy("right-together");
    let len = (LEN, "if self.is_empty() { 0 } else { self.pairs.len() }");
    course.replace("kv/src/lib.rs", "self.len() == 0", "self.pairs.is_empty()");
    let get = (GET, "stored_under_this_key.map(String::from)");
    solutions(&course, &[len, get, ("self.pairs.is_empty()", "true")]);
    course.grade(&["zoo"]).ends(1).says("1-R1 together with 1-R3 is refused").omits("1-R2");
}

#[test]
fn a_solution_that_does_not_fit_is_reported_with_its_line() {
    let course = Course::toy("right-slips");
    solutions(&course, &[(GET, "None"), (LEN, "0")]);
    let good = course.read(FILE);
    for (from, to, says) in [
        (LEN, "self.size", "1.toml:10: solution 1-R2 no longer applies"),
        ("1-R2", "1-R1", "1.toml:10: two solutions have the id 1-R1"),
        ("1-R2", "2-R2", "1.toml:10: solution 2-R2 does not begin with `1-R`"),
        ("It does the same.", "", "1.toml:2: solution 1-R1 has an empty `why`"),
        ("why", "mistake", "1.toml:3: unknown field `mistake`"),
    ] {
        course.write(FILE, &good.replace(from, to));
        course.grade(&["check", "--quick"]).ends(1).says(says);
        course.grade(&["zoo", "--list"]).ends(1).says(says);
    }
}
