//! Tests `similar` on classes that began with an older starter, and with forged records.

use grader::model::base::{BASE, Base};

use crate::similar_report::{MORE, compare, course, functions, hole, paired, submit};
use crate::support::{Course, Ran};

const TITLE: &str = "Matches in recorded code that is not today's";

/// The lines of a small terminal.
const SCREEN_LINES: usize = 24;

/// Returns the rows of the list on the first screen, each with its records, its student and the match.
fn recorded(ran: &Ran) -> Vec<String> {
    if !ran.out.contains(TITLE) {
        return Vec::new();
    }
    assert!(ran.out.starts_with(TITLE), "{}", ran.out);
    let list = ran.out.lines().take(SCREEN_LINES).take_while(|line| !line.is_empty());
    let row = |line: &str| match Vec::from_iter(line.split_whitespace())[..] {
        [records, _, who, with, _] if records.parse::<usize>().is_ok() => {
            Some(format!("{records} {who} {with}"))
        }
        _ => None,
    };
    list.filter_map(row).collect()
}

/// Returns a function whose whole body is the solution of a hole. The `body` is that of a function
/// with this name.
fn solved(name: &str, id: &str, body: &str) -> String {
    let function = functions(body);
    let statements = function.split_once('\n').unwrap().1.strip_suffix("}\n").unwrap();
    format!("fn {name}(mut x: u64) -> u64 {{\n{}}}\n", hole(id, statements))
}

/// Gives the toy a new version, with this source.
fn release(course: &Course, more: &str) {
    course.write(MORE, more);
    course.replace("grader/course.toml", "\"0.0.1\"", "\"0.0.2\"");
}

/// Creates a course whose checkpoint, in `starter`, has a solution that is corrected by now. The given
/// function after it has changed, too.
fn with_old_checkpoint(name: &str) -> Course {
    let course = course(name, &(solved("get", "1.get", "old") + &functions("given")));
    let _ = std::fs::remove_dir_all(course.root.join("starter"));
    course.grade(&["handout", "starter", "--checkpoint", "2"]).ends(0);
    release(&course, &(solved("get", "1.get", "new") + &functions("changed")));
    course
}

/// Adds a student who has the `starter`, and these functions of their own in a new file.
fn hand_in(course: &Course, student: &str, own: &str) {
    for file in [BASE, MORE, "kv/src/lib.rs"] {
        course.write(&format!("class/{student}/{file}"), &course.read(&format!("starter/{file}")));
    }
    course.write(&format!("class/{student}/kv/src/mine.rs"), &functions(own));
}

/// Adds a file to a student's record.
fn forge(course: &Course, student: &str, code: &str) {
    let path = format!("class/{student}/{BASE}");
    let mut record: Base = serde_json::from_str(&course.read(&path)).unwrap();
    record.sources.insert("kv/src/forged.rs".into(), code.into());
    course.write(&path, &record.json());
}

#[test]
fn untouched_older_starters_match_only_as_recorded_code() {
    let corrected = with_old_checkpoint("corrected");
    let with_new_hole = course("new-hole", &functions("scan"));
    let _ = std::fs::remove_dir_all(with_new_hole.root.join("starter"));
    with_new_hole.grade(&["handout", "starter"]).ends(0);
    release(&with_new_hole, &solved("scan", "2.scan", "scan"));
    for course in [corrected, with_new_hole] {
        for student in ["ada", "bo", "cy"] {
            hand_in(&course, student, "");
        }
        let ran = compare(&course, &["--json", "out.json", "--checkpoint", "2"]);
        assert_eq!(recorded(&ran), ["3 ada bo"]);
        // The tokens that both solutions have in common came solved, as in today's checkpoint.
        assert!(paired(&course).iter().all(|names| names.ends_with(", reference")));
        ran.omits("reference kv/src");
        assert!(ran.err.is_empty(), "{}", ran.err);
    }
}

#[test]
fn todays_checkpoint_has_no_such_row() {
    let course = course("today", &solved("get", "1.get", "new"));
    for student in ["ada", "bo"] {
        course.grade(&["handout", &format!("class/{student}"), "--checkpoint", "2"]).ends(0);
        course.append(&format!("class/{student}/{MORE}"), &functions(student));
    }
    compare(&course, &[]).omits(TITLE);
}

#[test]
fn an_older_checkpoint_stays_the_courses_code_after_two_upgrades() {
    let course = course("upgraded", &solved("get", "1.get", "old"));
    let students = ["ada", "bo"].map(|name| Course { root: course.root.join("class").join(name) });
    for student in &students {
        course.grade(&["handout", student.path(), "--checkpoint", "2"]).ends(0);
    }
    release(&course, &solved("get", "1.get", "new"));
    for name in ["similar-upgraded-first", "similar-upgraded-second"] {
        course.append(MORE, &format!("\n\n// {name}\n"));
        let newer = course.handed_out(name, &Default::default());
        for student in &students {
            student.grade(&["upgrade", newer.path()]).ends(0);
        }
        let ran = compare(&course, &["--json", "out.json", "--checkpoint", "2"]);
        assert_eq!(recorded(&ran), ["2 ada bo"]);
        assert!(!paired(&course).contains(&"ada, bo".into()), "{}", ran.out);
    }
}

#[test]
fn a_copy_with_forged_records_heads_the_list_in_a_class_of_100() {
    let course = with_old_checkpoint("hundred");
    for number in 0..98 {
        hand_in(&course, &format!("s{number:02}"), &format!("own{number}"));
    }
    hand_in(&course, "yan", "copied yans");
    hand_in(&course, "zoe", "copied zoes");
    let honest = compare(&course, &[]);
    assert_eq!(recorded(&honest), ["100 s00 s01"]);
    assert!(honest.out.contains("yan  zoe") || honest.out.contains("zoe  yan"), "{}", honest.out);

    // The two records differ, and one of the two has removed the checkpoint's code.
    forge(&course, "yan", &functions("copied decoy"));
    forge(&course, "zoe", &functions("copied"));
    submit(&course, "zoe", "");
    let ran = compare(&course, &["--out", "page.html", "--json", "out.json"]);
    // The tokens from the copy's end into the next function are only in Yan's record.
    assert_eq!(recorded(&ran), ["1 yan zoe", "2 yan zoe", "100 s00 s01"]);
    let page = course.read("page.html");
    assert!(page.contains("yan and zoe: in 2 records") && page.contains("fn copied("), "{page}");
    let json: serde_json::Value = serde_json::from_str(&course.read("out.json")).unwrap();
    assert_eq!(json["recorded"][1]["records"], serde_json::json!(["yan", "zoe"]));
}

#[test]
fn one_forged_record_hides_no_source_of_a_copy() {
    let course = course("one-forger", &hole("2.scan", &functions("solution")));
    let _ = std::fs::remove_dir_all(course.root.join("starter"));
    course.grade(&["handout", "starter"]).ends(0);
    course.write(&format!("last/mia/{MORE}"), &functions("mias"));
    hand_in(&course, "bo", "bos");
    for (code, source) in [("solution", "reference"), ("mias", "last/mia"), ("bos", "bo")] {
        hand_in(&course, "ada", code);
        forge(&course, "ada", &functions(code));
        let ran = compare(&course, &["--against", "last"]);
        assert_eq!(recorded(&ran), [format!("1 ada {source}")]);
    }
}

/// With a search from each place to each, these files would take hours.
#[test]
fn neither_a_repeated_line_nor_deep_brackets_stop_the_comparison() {
    let course = course("hostile", "");
    let repeated = format!("fn f() {{\n{}}}\n", "x += 1;\n".repeat(30_000));
    for student in ["ada", "bo"] {
        submit(&course, student, &repeated);
    }
    submit(&course, "cy", &("(".repeat(200_000) + &")".repeat(200_000)));
    let ran = compare(&course, &[]);
    ran.says("100% 30002 ada bo")
        .says("skipped in the work of cy: kv/src/more.rs: it has more than");
}
