//! Tests the notes about changed course files, and the list of fixed files.

use grader::model::base::Base;
use grader::model::given::{Given, differ, differ_in_code};
use grader::model::workspace::Workspace;
use sim_base::rng::Rng;

use crate::support::{Course, grader_dir};

#[test]
fn changed_course_files_are_named_in_the_first_lines() {
    let course = Course::toy_starter("given");
    course.write("grader/fixed-files.txt", "kv/src/hole.rs\n");
    let files = ["kv/src/hole.rs", "kv/tests/main.rs", "kv/Cargo.toml"];
    for file in files {
        course.write(file, &course.read(file).replace('\n', "\r\n"));
    }
    course.append("kv/src/lib.rs", "// Mine.\n");
    let out = course.grade(&["1"]).out;
    assert!(!out.contains("was changed"), "{out}");

    for (file, more) in files.into_iter().zip(["const MINE: u8 = 0;\n", "// Mine.\n", "# Mine.\n"])
    {
        course.append(file, more);
    }
    let out = course.grade(&["1"]).out;
    let lines: Vec<&str> = out.lines().collect();
    for (at, kind) in ["given file", "test file", "manifest"].into_iter().enumerate() {
        let note = format!("note: a {kind} was changed: {}.", files[at]);
        assert!(lines[at].starts_with(&note), "{out}");
    }
}

#[test]
fn a_missing_file_comes_from_the_starter_and_not_from_the_reference() {
    let course = Course::toy("given-missing");
    course.write("theirs/kv/src/mine.rs", "");
    course.grade(&["1", "--judge", "--no-sandbox", "--submission", "theirs"]).ends(1).says("1.put");
}

#[test]
fn a_missing_crate_comes_from_the_starter_if_its_stage_is_graded() {
    let course = Course::toy("given-missing-crate");
    crate::support::split_off_stage_2(&course);
    course.write("theirs/scans/src/lib.rs", "");
    let grade = |options: &[&str]| {
        course.grade(&[options, &["--judge", "--no-sandbox", "--submission", "theirs"]].concat())
    };
    for options in [&[][..], &["1"]] {
        grade(options).ends(1).says("kv is the starter's version").says("1 A map 0/3 0.0/6");
    }
    for options in [&["2"][..], &["--test", "stage2"]] {
        grade(options).says("kv is the course's version");
    }
}

#[test]
fn another_persons_code_runs_without_a_sandbox_only_on_request() {
    let course = Course::toy("given-consent");
    course.write("theirs/kv/src/lib.rs", &course.read("kv/src/lib.rs"));
    // The toy course has no sandbox, like a clone on another system than Linux.
    for command in [&["--judge", "--submission", "theirs"][..], &["viva", "theirs"]] {
        course.grade(command).ends(2).complains("add --no-sandbox");
    }
    assert!(!course.root.join("target").exists(), "something was built");
}

#[test]
fn every_fixed_file_is_a_given_file() {
    let workspace = Workspace::find(grader_dir()).unwrap();
    let course = workspace.course().unwrap();
    for file in Given::of(&workspace, &course).fixed() {
        let of_track = file.contains("/own-raft/src/given/") && workspace.read(file).is_ok();
        assert!(of_track || course.stages.iter().any(|stage| stage.given.contains(file)), "{file}");
    }
}

#[test]
fn a_comment_in_a_given_file_causes_no_note() {
    let course = Course::toy_starter("given-comment");
    course.write("grader/fixed-files.txt", "kv/src/hole.rs\n");
    let original = course.read("kv/src/hole.rs");
    for (more, is_change) in [("// 我的笔记\n", false), ("const MINE: u8 = 0; // 笔记\n", true)]
    {
        course.write("kv/src/hole.rs", &format!("{original}{more}"));
        for file in ["kv/src/hole.rs", "kv/src/lib.rs"] {
            course.write(&format!("theirs/{file}"), &course.read(file));
        }
        let submission = ["1", "--judge", "--no-sandbox", "--submission", "theirs"];
        for command in [&["pack"][..], &["1"], &submission] {
            let out = course.grade(command).out;
            assert_eq!(out.contains("a given file was changed"), is_change, "{command:?}: {out}");
        }
    }
}

#[test]
fn comments_of_any_kind_are_no_change_but_code_always_is() {
    let code = [
        "a",
        "&'a str",
        "r#type",
        "'\"'",
        r"'\''",
        "['中','\"']",
        r#""http://a \" /* \\""#,
        r##"r#"" // \"#"##,
    ];
    let comments = ["// 笔记 \"\n", "/// it's\n", "/* a /* \" */ 笔记 */", "/**/"];
    let differs = |one: &str, other: &str| differ_in_code(one.as_bytes(), other.as_bytes());
    for seed in 0..300 {
        let mut rng = Rng::new(seed);
        let (mut original, mut noted) = (String::new(), String::new());
        for _ in 0..=rng.below(8) {
            let token = format!("{} ", rng.pick(&code));
            original.push_str(&token);
            noted.push_str(&token);
            noted.push_str(comments[rng.below(comments.len())]);
        }
        assert!(!differs(&original, &noted), "{noted}");
        assert!(differ(original.as_bytes(), noted.as_bytes()), "{noted}");
        for more in ["b", "/* not closed"] {
            assert!(differs(&original, &format!("{noted}{more}")), "{noted}");
        }
    }
    assert!(differs("\"http://a\"", "\"http://b\""));
    assert!(differs("r#\"\" // a\"#", "r#\"\" // b\"#"));
    assert!(differs("a();", "// a();"));
}

#[test]
fn the_merges_of_one_submission_have_a_common_limit() {
    for (lines, files, unmerged) in [(500, 200, 0), (500, 201, 1), (3_000, 6, 1), (3_001, 1, 1)] {
        let middle = String::from_iter((2..lines).map(|number| format!("{number}\n")));
        let texts = |first: &str, last: &str| {
            let text = format!("{first}\n{middle}{last}\n");
            (0..files).map(move |number| (format!("{number}.rs"), text.clone()))
        };
        let bytes = |(path, text): (String, String)| (path, text.into_bytes());
        let record = Base { sources: texts("old", "old").collect(), ..Base::default() };
        let mut mine = texts("mine", "old").map(bytes).collect();
        let starter = texts("old", "new").map(bytes).collect();
        let conflicts = grader::model::given::upgrade(&mut mine, &record, &starter);
        assert_eq!(conflicts.len(), unmerged, "{files} files of {lines} lines");
    }
}
