//! Tests complete runs over small classes: scores, interrupted runs, shards, and a single student.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use class::record::GradingResult;
use class::sum;

use crate::support::{Class, LIB, can_make_rooms, inject, whole, without_markers};

/// Creates six students: one with everything, one with nothing, one with half, one whose code does
/// not compile, one whose code hangs, and an empty folder.
fn six() -> Class {
    let class = Class::new();
    class.hand_in("all", &class.solution());
    class.hand_in("nothing", &class.starter);
    class.hand_in("half", &class.with_get("return Some(\"9\".into());"));
    class.hand_in("syntax", &class.with_get("let wrong: u8 = \"text\";"));
    class.hand_in("hangs", &class.with_get("loop { std::hint::black_box(0); }"));
    fs::create_dir(class.path("in").join("empty")).unwrap();
    class
}

#[test]
fn each_submission_gets_the_expected_score() {
    let Some(_alone) = can_make_rooms() else { return };
    let class = six();
    let ran = class.grade(&["--backstop", "3", "--jobs", "2"]);
    // The submission that hangs needs review.
    ran.ends(1)
        .says("attempts to break out succeeded")
        .says("the reference gets 10.00 of 10")
        .says("tripwires in 2 of 2 stages");

    assert_eq!(class.score("all").points, 10.0);
    assert!(class.score("all").builds.is_empty());
    assert_eq!(class.score("nothing").points, 0.0);
    // Stage 1 is worth 6 points, and tests with a quarter of the weight pass. Stage 2 is worth 4
    // points, and all of its tests pass.
    assert_eq!(class.score("half").points, 5.5);

    let syntax = class.score("syntax");
    assert_eq!(syntax.points, 0.0);
    assert!(
        syntax.builds[0].error.contains("error[E0308]: mismatched types"),
        "{:?}",
        syntax.builds
    );
    // Both stages are in one file, so both lose their points.
    assert_eq!(
        syntax.builds[0].mended,
        ["kv/src/lib.rs was replaced by the starter's version (stage 2)"]
    );

    let hangs = class.score("hangs");
    assert_eq!(hangs.points, 5.5);
    assert_eq!(hangs.flags.len(), 2, "{:?}", hangs.flags);

    assert!(
        matches!(class.score("empty").result, GradingResult::Refused { ref why } if why.contains("no source of any project crate"))
    );

    // Grade one student again, which gives the same bytes. Then change the record by hand.
    let half = class.path("out/submissions/half/score.json");
    class.grade(&["--backstop", "3", "--only", "half"]).says("identical to the earlier record");
    fs::write(&half, fs::read_to_string(&half).unwrap().replace("5.5", "9.5")).unwrap();
    class
        .grade(&["--backstop", "3", "--only", "half"])
        .ends(1)
        .says("DIFFERS from the earlier record");
    assert_eq!(class.score("half").points, 5.5);

    // All submissions are done, so none is graded again. Only a new submission is graded.
    class.grade(&["--backstop", "3"]).says("0 of 6 records are new");
    class.hand_in("nothing", &class.solution());
    class.grade(&["--backstop", "3"]).says("1 of 6 records are new");
    assert_eq!(class.score("nothing").points, 10.0);
    class
        .grade(&["--backstop", "3", "--only", "nobody"])
        .ends(2)
        .complains("there is no submission nobody");

    // Only the warm target folders remain. No student's files are left.
    let mut left: Vec<String> = fs::read_dir(class.path("course/target/grade/class"))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    left.sort();
    assert_eq!(left, ["control.json", "helper", "judges", "lock", "warm"]);
}

/// Returns a class whose course has seven more tests of scans, and so eleven in all.
fn with_many_scans() -> Class {
    let class = Class::new();
    for name in (1..=7).map(|n| format!("stage2::scan::again_{n}")) {
        let test = format!("name = {name:?}\nafter = \"2.scan\"\nweight = 1\nrule = \"It ends.\"");
        let course = class.read("course/grader/course.toml");
        class.write("course/grader/course.toml", format!("{course}\n[[stage.test]]\n{test}\n"));
        let listed = format!("= &[Test {{ name: {name:?}, doc: \"\" }},");
        class.replace("course/kv-suite/src/lib.rs", "= &[", &listed);
        let first = "\"stage2::scan::keys_come_in_order\"";
        for file in ["course/kv-suite/src/bin/kv-judge.rs", "course/kv/tests/main.rs"] {
            class.replace(file, first, &format!("{first} | {name:?}"));
        }
    }
    class
}

#[test]
fn a_review_says_how_many_tests_did_not_run() {
    let Some(_alone) = can_make_rooms() else { return };
    let class = with_many_scans();
    for (id, code) in [("hangs", "loop { std::hint::black_box(0); }"), ("panics", "panic!();")] {
        let mut files = class.solution();
        let text = inject(str::from_utf8(&files[LIB]).unwrap(), "Store::scan", code);
        files.insert(LIB.into(), text.into());
        class.hand_in(id, &files);
    }
    let reason = "4 of 11 tests did not run, so the grader's score is a lower bound";
    class.grade(&["--backstop", "3"]).ends(1).says(&format!("review: hangs: {reason}; undecided"));
    for page in ["out/index.html", "out/submissions/hangs/index.html"] {
        assert!(class.read(page).contains(&class::report::page::text(reason)), "{page}");
    }
    assert_eq!(class.score("hangs").points, 6.0);
    assert_eq!(class.score("panics").points, 6.0);
    assert_eq!(class.score("panics").flags, [""; 0]);
}

#[test]
fn resumed_and_sharded_runs_give_the_same_report() {
    let Some(_alone) = can_make_rooms() else { return };
    let class = Class::new();
    for n in 0..5 {
        class.hand_in(
            &format!("student-{n}"),
            &class.with_get(&format!("if key == \"{n}\" {{ return None; }}")),
        );
    }
    let secret = class.path("secret");
    fs::write(&secret, "nobody knows this").unwrap();
    let secret = ["--secret", secret.to_str().unwrap()];
    class.grade(&secret).ends(0);
    let straight = whole(&class.path("out"));
    assert!(straight.iter().any(|(name, _)| name == "submissions/student-4/index.html"));

    // Kill the run after the second student.
    fs::rename(class.path("out"), class.path("straight")).unwrap();
    let (folder, out) = (class.path("in"), class.path("out"));
    let mut arguments = vec![folder.to_str().unwrap(), "--out", out.to_str().unwrap()];
    arguments.extend(secret);
    let mut child = class.command(&arguments).stdout(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    assert!(lines.map_while(Result::ok).any(|line| line.contains("2/5  student-1")));
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(!out.join("class.csv").exists());
    class.grade(&secret).ends(0).says("3 of 5 records are new");
    assert_eq!(whole(&out), straight);

    // Grade two shards and merge them.
    for shard in ["1", "2"] {
        let out = class.path(shard);
        let part = format!("{shard}/2");
        let mut arguments =
            vec![folder.to_str().unwrap(), "--out", out.to_str().unwrap(), "--shard", &part];
        arguments.extend(secret);
        class.run(&arguments).ends(0);
    }
    let merged = class.path("merged");
    let (one, two) = (class.path("1"), class.path("2"));
    let [merged_, one_, two_] = [&merged, &one, &two].map(|path| path.to_str().unwrap());
    class.run(&["merge", merged_, one_, two_]).ends(0).says("5 records");
    assert_eq!(whole(&merged), straight);

    // Shards with different conditions cannot be merged.
    let other = class.path("other");
    class
        .run(&[folder.to_str().unwrap(), "--out", other.to_str().unwrap(), "--shard", "2/2"])
        .ends(0);
    class
        .run(&["merge", class.path("m").to_str().unwrap(), one_, other.to_str().unwrap()])
        .ends(2)
        .complains("different conditions")
        .complains("the list of hidden seeds is `[")
        .complains("Grade that shard again");
}

#[test]
fn hidden_seeds_weigh_a_tenth() {
    let Some(_alone) = can_make_rooms() else { return };
    let class = Class::new();
    // This code is right for the public seeds 1, 2 and 3, because it contains their answers.
    class.hand_in("learnt-by-heart", &class.with_get("let known = self.pairs.get(key)?; return Some(if known.len() > 1 { \"3\".into() } else { known.clone() });"));
    class.hand_in("understood", &class.solution());
    class.grade(&["--hidden-seeds", "123456"]).ends(0);
    let heart = class.score("learnt-by-heart");
    // Stage 1 is worth 6. The test of weight 2 out of 4 keeps nine tenths: 0.9 x 6 x (2 + 1.8) / 4
    // + 0.1 x 6 x 4 / 4.
    assert_eq!(heart.stages[0].points, 5.73);
    assert_eq!(heart.points, 9.73);
    assert!(
        sum::why(&heart)
            .contains(" 1.8 of   2  stage1::get::the_last_put_wins, not on the hidden seeds"),
        "{}",
        sum::why(&heart)
    );
    assert_eq!(class.score("understood").points, 10.0);
    assert_eq!(class.score("understood").conditions.hidden_seeds, [123_456]);
}

#[test]
fn a_test_of_every_small_case_gets_no_hidden_seeds() {
    const FILES: [&str; 4] = [
        "course/grader/course.toml",
        "course/kv-suite/src/bin/kv-judge.rs",
        "course/kv-suite/src/lib.rs",
        "course/kv/tests/main.rs",
    ];
    let Some(_alone) = can_make_rooms() else { return };
    let class = Class::new();
    for file in FILES {
        class.replace(file, "stage1::get::an_absent", "stage1::cases::an_absent");
    }
    class.hand_in("ada", &class.solution());
    class.grade(&["--hidden-seeds", "123456"]).ends(0);
    let score = class.score("ada");
    let once = score.stages[0].tests.iter().filter(|test| test.hidden.is_none());
    let names: Vec<&str> = once.map(|test| test.name.as_str()).collect();
    assert_eq!(names, ["stage1::cases::an_absent_key_has_no_value"]);
    assert_eq!(score.points, 10.0);
}

#[test]
fn a_stage_that_does_not_compile_is_replaced_by_the_starter() {
    let Some(_alone) = can_make_rooms() else { return };
    // Put the second stage of the toy course into its own file.
    let class = Class::new();
    let course = class.path("course");
    let split = |files: &mut grader::model::tree::Files| {
        let text = String::from_utf8(files[LIB].clone()).unwrap();
        let start = text.find("    /// All keys, in order.").unwrap();
        let end = text.find("    /// How many pairs there are.").unwrap();
        let scan = text[start..end].trim_end();
        let rest = format!("{}{}\nmod scan;\n", &text[..start], &text[end..]);
        files.insert(LIB.into(), rest.into());
        let scan = format!("//! Scans.\n\nuse crate::Store;\n\nimpl Store {{\n{scan}\n}}\n");
        files.insert("kv/src/scan.rs".into(), scan.into());
        let toml = String::from_utf8(files["grader/course.toml"].clone()).unwrap();
        let at = toml.find("id = \"2.scan\"").unwrap();
        let toml = format!("{}{}", &toml[..at], toml[at..].replacen(LIB, "kv/src/scan.rs", 1));
        files.insert("grader/course.toml".into(), toml.into());
    };
    let mut files = class.reference.clone();
    split(&mut files);
    grader::model::tree::sync(&course, &files).unwrap();
    let mut files = without_markers(files);
    // Every starter has these lines. This student began with the reference.
    files.entry(LIB.into()).or_default().extend(b"mod hole;\npub(crate) use hole::hole;\n");
    files.insert("kv/src/scan.rs".into(), b"impl Store { nonsense }".to_vec());
    class.hand_in("late", &files);
    class.grade(&[]).ends(1).says("review: late: kv does not compile");
    let late = class.score("late");
    assert_eq!(late.points, 6.0);
    assert_eq!(
        late.builds[0].mended,
        ["kv/src/scan.rs was replaced by the starter's version (stage 2)"]
    );
}
