//! Tests the report of `similar` on whole classes: which rows it has, which lines it shows, and that
//! programs still get everything.

use std::ops::RangeInclusive;

use serde::Deserialize;
use sim_base::rng::Rng;

use crate::support::{Course, Ran};

pub const MORE: &str = "kv/src/more.rs";
const CLASSMATES: &str = "The closest classmate";
const OTHERS: &str = "The closest work after --against";
const REFERENCE: &str = "The reference";

/// The number of lines of a [`function`].
const LINES: usize = 15;

/// Returns a function of full weight. Functions with different names have nothing in common.
fn function(name: &str) -> String {
    let mut rng = Rng::fork(1, name);
    let mut text = format!("fn {name}(mut x: u64) -> u64 {{\n");
    for _ in 3..LINES {
        let [a, b, c, d] = [(); 4].map(|()| rng.below(1000));
        text += &format!("    x = x * {a} + ({b} ^ {c}) - {d};\n");
    }
    text + "    x\n}\n"
}

/// Returns a [`function`] for each word.
pub fn functions(names: &str) -> String {
    names.split_whitespace().map(function).collect()
}

pub fn hole(id: &str, code: &str) -> String {
    format!("// BEGIN SOLUTION {id}\n{code}// END SOLUTION\n")
}

/// Creates a toy course with one more file, and without a class.
pub fn course(name: &str, more: &str) -> Course {
    let course = Course::toy(&format!("similar-{name}"));
    let _ = std::fs::remove_dir_all(course.root.join("class"));
    course.write(MORE, more);
    course
}

pub fn submit(course: &Course, student: &str, code: &str) {
    course.write(&format!("class/{student}/{MORE}"), code);
}

pub fn compare(course: &Course, options: &[&str]) -> Ran {
    let ran = course.grade(&[&["similar", "class"], options].concat());
    ran.ends(0);
    ran
}

/// A row on the terminal.
#[derive(Debug)]
struct Row {
    percent: usize,
    lines: usize,
    /// The student and the match, with a space between them.
    names: String,
    longest: RangeInclusive<usize>,
}

/// Returns the rows of the list with this title.
fn rows(ran: &Ran, title: &str) -> Vec<Row> {
    let list = ran.out.split("\n\n").find(|list| list.starts_with(title)).expect(&ran.out);
    let row = |line: &str| {
        let [share, lines, who, with, place] = Vec::from_iter(line.split_whitespace())[..] else {
            return None;
        };
        Some(Row {
            percent: share.strip_suffix('%')?.parse().unwrap(),
            lines: lines.parse().unwrap(),
            names: format!("{who} {with}"),
            longest: lines_of(place),
        })
    };
    list.lines().filter_map(row).collect()
}

fn names(rows: &[Row]) -> Vec<&str> {
    rows.iter().map(|row| row.names.as_str()).collect()
}

/// Returns the lines of a place such as `lib.rs:3-9`.
fn lines_of(place: &str) -> RangeInclusive<usize> {
    let (first, last) = place.split_once(':').unwrap().1.split_once('-').unwrap();
    first.parse().unwrap()..=last.parse().unwrap()
}

#[derive(Deserialize)]
struct Json {
    pairs: Vec<Pair>,
}

#[derive(Deserialize)]
pub struct Pair {
    pub who: String,
    pub with: String,
    pub share: f64,
    pub spans: Vec<Span>,
}

#[derive(Deserialize)]
pub struct Span {
    pub who: String,
}

/// Returns the pairs of the file `out.json`.
pub fn pairs(course: &Course) -> Vec<Pair> {
    serde_json::from_str::<Json>(&course.read("out.json")).unwrap().pairs
}

/// Returns a student's lines in each span of a pair in `out.json`, in order.
fn spans(course: &Course, who: &str, with: &str) -> Vec<RangeInclusive<usize>> {
    let pair = pairs(course).into_iter().find(|pair| pair.who == who && pair.with == with).unwrap();
    let mut spans = Vec::from_iter(pair.spans.iter().map(|span| lines_of(&span.who)));
    spans.sort_by_key(|span| *span.start());
    spans
}

/// Returns the names of each pair in `out.json`, in the order of the alphabet.
pub fn paired(course: &Course) -> Vec<String> {
    let names = |pair: &Pair| format!("{}, {}", pair.who, pair.with);
    let mut names = Vec::from_iter(pairs(course).iter().map(names));
    names.sort();
    names
}

#[test]
fn a_ring_is_named_completely_and_hides_no_other_pair() {
    let course = course("ring", "");
    for member in 1..=8 {
        submit(&course, &format!("ring{member}"), &functions("a b c d"));
    }
    submit(&course, "yan", &functions("e f g h"));
    submit(&course, "zoe", &functions("e f i j"));
    let mut expected = vec!["ring1 ring2".to_owned()];
    expected.extend((3..=8).map(|member| format!("ring{member} ring1")));
    let rows = rows(&compare(&course, &[]), CLASSMATES);
    assert_eq!(names(&rows)[..7], expected);
    assert!(matches!(names(&rows)[7..], ["yan zoe" | "zoe yan"]), "{rows:?}");
}

#[test]
fn thirty_equal_works_hide_no_copy_of_the_reference_or_of_last_year() {
    let course = course("thirty", &hole("1.get", &functions("a b c")));
    for student in 1..=30 {
        submit(&course, &format!("s{student:02}"), &functions("d e f"));
    }
    submit(&course, "yan", &functions("a b c"));
    submit(&course, "zoe", &functions("g h i"));
    course.write(&format!("last/mia/{MORE}"), &functions("g h i"));
    let ran = compare(&course, &["--against", "last"]);
    assert_eq!(rows(&ran, CLASSMATES).len(), 20);
    ran.says("9 more (--out shows all)");
    assert_eq!(names(&rows(&ran, OTHERS)), ["zoe last/mia"]);
    assert_eq!(names(&rows(&ran, REFERENCE)), ["yan reference"]);
    compare(&course, &[]).omits(OTHERS);
}

#[test]
fn partners_who_upload_separately_hide_no_copy_between_teams() {
    let course = course("teams", "");
    for (students, names) in [(["ada", "bo"], "a b c d e"), (["cy", "di"], "a b c d f")] {
        students.iter().for_each(|student| submit(&course, student, &functions(names)));
    }
    // This team has nothing in common with the others, and gets no further row.
    for student in ["ed", "flo"] {
        submit(&course, student, &functions("g h"));
    }
    let rows = rows(&compare(&course, &[]), CLASSMATES);
    assert_eq!(names(&rows)[..3], ["ada bo", "cy di", "ed flo"]);
    assert!(matches!(names(&rows)[3..], ["ada cy" | "cy ada"]), "{rows:?}");
}

/// Creates a course whose stages have two functions each, and a class that took its checkpoint.
fn with_takers(name: &str, students: &[&str]) -> Course {
    let solutions = hole("1.get", &functions("a b")) + &hole("2.scan", &functions("c d"));
    let course = course(name, &solutions);
    for student in students {
        course.grade(&["handout", &format!("class/{student}"), "--checkpoint", "2"]).ends(0);
    }
    course
}

#[test]
fn code_that_came_solved_counts_only_against_the_reference() {
    let course = with_takers("came-solved", &["ada", "bo", "cy"]);
    // Bo's editor has removed the markers, and Cy has handed in no record.
    submit(&course, "bo", &functions("a b"));
    std::fs::remove_file(course.root.join("class/cy/grader/base.json")).unwrap();
    course.grade(&["handout", "last/mia", "--checkpoint", "2"]);
    let ran = compare(&course, &["--against", "last", "--out", "page.html", "--json", "out.json"]);
    assert_eq!(paired(&course), ["ada, reference", "bo, reference", "cy, reference"]);
    let listed = "in stage 1 came solved, and counts only against the reference, for: ada; bo; cy";
    ran.says(listed).says("ada reference (came solved)").omits("last/mia");
    let page = course.read("page.html");
    assert!(page.contains(listed) && page.contains("<td>reference (came solved)"), "{page}");

    compare(&course, &["--checkpoint", "2"]).omits("came solved").omits("ada reference");
}

#[test]
fn a_copy_of_the_reference_heads_its_list_with_and_without_comments() {
    let course = with_takers("heads", &["ada", "bo"]);
    let partly = hole("1.get", &functions("a b")) + &functions("c d");
    for (copy, mark) in [
        (course.read(MORE), "(came solved)"),
        (functions("a b c d"), "kv/src"),
        (partly, "(partly came solved)"),
    ] {
        submit(&course, "zoe", &copy);
        for options in [&[][..], &["--stages", "2", "--checkpoint", "2"]] {
            let ran = compare(&course, options);
            let list = ran.out.split_once(REFERENCE).unwrap().1;
            let first = list.lines().find(|row| row.contains("100%  ")).unwrap();
            assert!(first.contains("zoe"), "{}", ran.out);
            assert!(first.contains(mark) || !options.is_empty(), "{}", ran.out);
        }
    }
}

#[test]
fn forged_markers_and_records_hide_no_copy_between_classmates() {
    let course = with_takers("forged", &["bo"]);
    submit(&course, "ada", &functions("e f"));
    let forged = hole("1.get", &function("e")) + &hole("2.scan", &function("f"));
    submit(&course, "bo", &forged);
    let mut record: serde_json::Value =
        serde_json::from_str(&course.read("class/bo/grader/base.json")).unwrap();
    record["sources"][MORE] = forged.into();
    course.write("class/bo/grader/base.json", &record.to_string());
    let rows = rows(&compare(&course, &[]), CLASSMATES);
    assert_eq!((names(&rows), rows[0].percent), (vec!["ada bo"], 100));
}

#[test]
fn a_beginner_is_not_everybodys_closest_match() {
    let course = course("beginner", "");
    submit(&course, "ada", &function("a"));
    submit(&course, "bo", &functions("a b c d e"));
    submit(&course, "cy", &functions("a b c d"));
    let rows = rows(&compare(&course, &[]), CLASSMATES);
    // Bo and Cy are each other's closest, and Cy has the higher share.
    assert_eq!(names(&rows), ["cy bo", "ada bo"]);
    assert_eq!([rows[0].percent, rows[0].lines], [100, 4 * LINES]);
    assert_eq!([rows[1].percent, rows[1].lines], [100, LINES]);
    // Own functions that follow each other stay one span.
    assert_eq!(rows[0].longest, 1..=4 * LINES);
}

#[test]
fn the_median_counts_each_student_with_own_code() {
    let course = course("median", &hole("1.get", &function("a")));
    submit(&course, "ada", &function("a"));
    submit(&course, "bo", &function("b"));
    submit(&course, "untouched", "");
    compare(&course, &[]).says("The reference The median share is 50%, for 2 students");
    // One common function is less than 5% of this work.
    let long: String = (0..30).map(|at| function(&format!("c{at}"))).collect();
    submit(&course, "cy", &(function("a") + &long));
    let ran = compare(&course, &[]);
    ran.says("The reference The median share is 3%, for 3 students");
    assert_eq!(names(&rows(&ran, REFERENCE)), ["ada reference"]);
}

#[test]
fn the_page_has_all_rows_and_the_code_of_each_lists_first_hundred() {
    let course = course("page", &hole("1.get", &function("a")));
    for student in 0..103 {
        submit(&course, &format!("s{student}"), &function("a"));
    }
    compare(&course, &["--out", "page.html"]);
    let page = course.read("page.html");
    assert_eq!(page.matches("<div class=bar><div style=width:100%>").count(), 102 + 103);
    assert_eq!(page.matches("<div class=pair>").count(), 2 * 100);
    let targets = page.split("<a href=#").skip(1).map(|link| link.split_once('>').unwrap().0);
    assert_eq!(targets.filter(|id| page.contains(&format!("<h2 id={id}>"))).count(), 2 + 2 * 100);
}

#[test]
fn json_gets_every_pair_beside_the_same_report() {
    let course = course("complete", &hole("1.get", &functions("a b")));
    for student in ["ada", "bo", "cy", "di"] {
        submit(&course, student, &functions(&format!("a c {student}")));
    }
    let text = compare(&course, &["--out", "page.html"]).out;
    let page = course.read("page.html");
    assert_eq!(compare(&course, &["--out", "page.html", "--json", "out.json"]).out, text);
    assert_eq!(course.read("page.html"), page);
    assert_eq!(pairs(&course).iter().filter(|pair| !pair.spans.is_empty()).count(), 6 + 4);
}

#[test]
fn given_code_bounds_a_span_and_splits_it() {
    let contract = "/// A line of a contract.\n".repeat(LINES);
    for (name, given) in [("code", function("given")), ("contract", contract)] {
        let file = |first: &str, second: &str| {
            let [before, after] = ["before", "after"].map(function);
            [&before, first, &given, second, &after].concat()
        };
        let holes = ["a", "b"].map(|name| hole("1.get", &function(name)));
        let course = course(&format!("given-{name}"), &file(&holes[0], &holes[1]));
        for student in ["ada", "bo"] {
            submit(&course, student, &file(&function("c"), &function("d")));
        }
        let ran = compare(&course, &["--json", "out.json"]);
        assert_eq!(rows(&ran, CLASSMATES)[0].lines, 2 * LINES, "{name}");
        let spans = spans(&course, "ada", "bo");
        assert_eq!(spans, [LINES + 1..=2 * LINES, 3 * LINES + 1..=4 * LINES], "{name}");
    }
}

#[test]
fn no_span_lies_in_a_checkpoint_that_the_student_took() {
    let later = |name| hole("2.scan", &function(name));
    let holes = [later("a"), hole("1.get", &functions("b c")), later("d")];
    let course = course("taken", &holes.concat());
    submit(&course, "ada", &functions("a b c d"));
    // Bo has half of the checkpoint's code, so he has not taken it.
    submit(&course, "bo", &functions("a b"));
    compare(&course, &["--checkpoint", "2", "--json", "out.json"]).says("left out for: ada The");
    let spans = |who, with| spans(&course, who, with);
    assert_eq!(spans("ada", "reference"), [1..=LINES, 3 * LINES + 1..=4 * LINES]);
    assert_eq!(spans("ada", "bo"), [RangeInclusive::new(1, LINES)]);
    assert_eq!(spans("bo", "reference"), [1..=LINES, LINES + 1..=2 * LINES]);
}

#[test]
fn partners_checkpoints_and_older_releases_count_in_one_run() {
    let solutions = hole("1.get", &functions("a b")) + &hole("2.scan", &functions("c d"));
    let course = course("shares", &(functions("older given") + &solutions));
    course.grade(&["handout", "class/ada"]).ends(0);
    course.append(&format!("class/ada/{MORE}"), &functions("c e f"));
    course.write(MORE, &(functions("newer given") + &solutions));
    submit(&course, "bo", &functions("newer given a b c e"));
    submit(&course, "cy", &functions("a g"));
    submit(&course, "di", &functions("older e h"));
    submit(&course, "ed", &(functions("e g i") + "fn short(x: u64) -> u64 { x * 3 + (x ^ 5) }"));
    course.write("class/.partners", "cy\ted\n");
    course.write(&format!("last/mia/{MORE}"), &functions("f g h"));
    compare(&course, &["--checkpoint", "2", "--against", "last", "--json", "out.json"]);
    assert_eq!(
        paired(&course),
        [
            "ada, bo",
            "ada, cy + ed",
            "ada, di",
            "ada, last/mia",
            "ada, reference",
            "bo, cy + ed",
            "bo, di",
            "bo, reference",
            "cy + ed, di",
            "cy + ed, last/mia",
            "cy + ed, reference",
            "di, last/mia",
        ]
    );
    // The merge has taken `older` from Ada, and her lines are those of today's file.
    assert_eq!(spans(&course, "ada", "di").len(), 1);
    // Bo took the checkpoint with `a` and `b`, so he shares only `e` with the partners.
    assert_eq!(spans(&course, "bo", "cy + ed"), [RangeInclusive::new(5 * LINES + 1, 6 * LINES)]);
    // Both of the functions that remain of his are Ada's, too.
    let with_bo = pairs(&course).into_iter().find(|pair| pair.who == "ada" && pair.with == "bo");
    assert!(with_bo.unwrap().share > 0.8);
}

#[test]
fn rows_with_few_lines_come_last() {
    let course = course("few-lines", "");
    let lines = |name: &str, count: usize| {
        function(name).replacen('\n', &"\n".repeat(1 + count - LINES), 1)
    };
    for student in ["ada", "bo"] {
        submit(&course, student, &lines("a", 19));
    }
    submit(&course, "cy", &(lines("b", 20) + "// Mine.\n\n\n" + &function("cy")));
    submit(&course, "di", &(lines("b", 20) + "// Mine.\n\n\n" + &function("di")));
    let rows = rows(&compare(&course, &[]), CLASSMATES);
    assert_eq!(Vec::from_iter(rows.iter().map(|row| row.lines)), [20, 19]);
    assert!(rows[0].percent < rows[1].percent);
}

#[cfg(target_os = "linux")]
#[test]
fn a_row_with_a_long_path_fits_a_terminal() {
    const PATH: &str = "kv/src/a_folder_with_a_long_name/another_one/more.rs";
    let course = course("narrow", "");
    for student in ["Zoë Müller (zoe)", "Ada Byron (ada)"] {
        course.write(&format!("class/{student}/{PATH}"), &function("a"));
    }
    let Some(screen) = crate::support::terminal::screen(&course, &["similar", "class"]) else {
        return;
    };
    assert!(screen.lines().all(|line| line.chars().count() <= 80), "{screen}");
    assert!(screen.contains(&format!("{PATH}:1-{LINES}")), "{screen}");
}
