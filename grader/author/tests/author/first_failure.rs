//! Tests that the zoo and the check guard the first failure of each bug, and the guesses.

use crate::support::{Course, patch};

const GUESSES: &str = "grader/guesses.txt";

#[test]
fn the_zoo_fails_if_a_bug_shows_another_test_first() {
    const FIRST: &str = "grader/zoo/first-failures.txt";
    let course = Course::toy("zoo-first");
    let put = "        self.pairs.insert(key.to_owned(), value.to_owned());";
    patch(&course, "1-01", "1", put, "        let _ = (key, value);");
    course.write(FIRST, "# A comment.\n1-01 the_last_put_wins\n");
    course.grade(&["zoo"]).ends(1).says(
        "first-failures.txt:2: 1-01 shows stage1::put::a_put_is_counted first instead of \
         the_last_put_wins",
    );
    course.write(FIRST, "1-01 the_last_put_wins put::a_put_is_counted\n");
    course.grade(&["zoo"]).ends(0).says("1 of 1 bug caught.");
    for (line, says) in [
        ("1-02 a_put_is_counted", "the zoo has no bug 1-02"),
        ("1-01", "bug 1-01 names no test"),
        ("1-01 put_is_counted", "no test `put_is_counted`; did you mean `a_put_is_counted`?"),
    ] {
        course.write(FIRST, line);
        course.grade(&["check", "--quick"]).ends(1).says(says);
    }
}

#[test]
fn the_guesses_must_exist_but_need_not_fit_the_zoo() {
    let course = Course::toy("zoo-guesses");
    let put = "        self.pairs.insert(key.to_owned(), value.to_owned());";
    let keep = "        self.pairs.entry(key.to_owned()).or_insert(value.to_owned());";
    patch(&course, "1-01", "1", put, keep);
    course.write(GUESSES, "stage1::get::the_last_put_wins 1.get\n");
    course.grade(&["zoo"]).ends(0).omits("guesses");
    for (line, says) in [
        ("the_last_put_wins 1.put", "there is no test `the_last_put_wins`"),
        ("stage1::get::the_last_put_wins", "a guess has 1 to 3 holes, and not 0"),
        ("stage1::get::the_last_put_wins 2.scan", "`2.scan` is not a hole up to 1.get"),
    ] {
        course.write(GUESSES, line);
        course.grade(&["check", "--quick"]).ends(1).says(says);
    }
}
