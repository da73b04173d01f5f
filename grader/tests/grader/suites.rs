//! Tests the descriptions of tests in the suites' sources.

use grader::model::suites::parse;

use crate::support::Course;

const SUITE: &str = "kv-suite/src/stage1/more.rs";

const MORE: &str = "\
//! Not compiled: the course is read as text.

// graded: 1 after 1.get, seeds 3, chapter-1.md#reading-1
/// A get of a key
/// returns its value.
///
/// Hint: the map has it.
fn a_get_finds_it(run: &mut World) -> Outcome {}

fn helper() {}

// graded: 1 after 1.put
/// The store counts its pairs.
#[cfg(unix)]
pub(super) fn pairs_are_counted<T>() {}
";

#[test]
fn a_test_is_described_beside_its_function() {
    let tests = parse(SUITE, "stage1::more", MORE).unwrap();
    let names: Vec<&str> = tests.iter().map(|found| found.test.name.as_str()).collect();
    assert_eq!(names, ["stage1::more::a_get_finds_it", "stage1::more::pairs_are_counted"]);
    let (first, second) = (&tests[0], &tests[1]);
    assert_eq!(
        (first.stage.as_str(), first.test.after.as_str(), first.test.seeds),
        ("1", "1.get", 3)
    );
    assert_eq!(first.test.chapter.as_deref(), Some("chapter-1.md#reading-1"));
    assert_eq!(first.test.rule, "A get of a key returns its value.");
    assert_eq!(first.test.doc, "Hint: the map has it.");
    assert_eq!(first.test.spot.as_ref().unwrap().to_string(), format!("{SUITE}:3"));
    assert_eq!((second.test.seeds, second.test.chapter.as_deref()), (1, None));
}

#[test]
fn a_course_has_the_tests_of_its_suites() {
    let course = Course::toy("suites");
    course.write(SUITE, MORE);
    course.replace("grader/course.toml", "points = 6", "points = 6\nweight = 2");
    course.append("grader/course.toml", "[stage.weights]\n\"stage1::more::a_get\" = 3\n");
    course
        .grade(&["list", "1"])
        .ends(0)
        .says("hole 1.put  reference")
        .says("2 stage1::more::pairs_are_counted")
        .says("2 stage1::more::a_get_finds_it");
    // This needs no build.
    course.write("kv-suite/src/lib.rs", "this is not Rust");
    course
        .grade(&["explain", "a_get_finds_it"])
        .ends(0)
        .says("rule    A get of a key returns its value.")
        .says("Hint: the map has it.");
    assert!(!course.root.join("target/debug").exists(), "explain started a build");
}

#[test]
fn the_tests_of_a_plain_rule_come_before_those_of_an_addition() {
    let course = Course::toy("suites-additions");
    let tests = [("addition", "put", "boxed"), ("plain", "put", "open"), ("later", "get", "open")];
    let tests = tests.map(|(name, hole, anchor)| {
        format!(
            "// graded: 1 after 1.{hole}, chapter-1.md#{anchor}\n/// A rule.\nfn {name}() {{}}\n"
        )
    });
    course.write(SUITE, &tests.concat());
    course.append(
        "docs/src/chapter-1.md",
        "<details>\n<summary>What TiKV adds: more</summary>\n<a id=\"boxed\"></a>\n</details>\n\
         <a id=\"open\"></a>\n",
    );
    let listed = course.grade(&["list", "1"]).out;
    let place = |name: &str| listed.find(&format!("more::{name}")).expect(&listed);
    assert!(place("plain") < place("addition") && place("addition") < place("later"), "{listed}");
}

#[test]
fn a_malformed_line_is_reported() {
    for (line, wrong) in [
        ("// graded: 1.get", "the hole is missing"),
        ("// graded: 1 after 1.get, seeds many", "`many` is not a number"),
        ("// graded: 1 after 1.get, sometimes", "`sometimes` is not `seeds N`"),
    ] {
        let error =
            parse(SUITE, "stage1::more", &format!("\n{line}\n/// A rule.\nfn name() {{}}\n"));
        let error = format!("{:#}", error.unwrap_err());
        assert!(error.contains(wrong) && error.contains(&format!("{SUITE}:2")), "{error}");
    }
    let error = format!("{:#}", parse(SUITE, "stage1", "// graded: 1 after 1.get\n").unwrap_err());
    assert!(error.contains("a function must follow"), "{error}");
}
