//! Tests `reset` in files that do not parse.

use grader::model::base::CutBody;
use grader::model::cut::{self, Place};
use grader::model::workspace::Workspace;
use grader::student::reset::body::restore;
use sim_base::rng::Rng;

use crate::support::{Course, grader_dir};

const LIB: &str = "kv/src/lib.rs";
const GET: &str = "crate::hole(\"1.get\", (self, key))\n    }";

#[test]
fn a_body_with_a_syntax_error_is_reset_and_kept() {
    let course = Course::toy_starter("reset-syntax");
    let original = course.read(LIB);
    let bodies = [
        "if key == \"é\" {\n    }",
        "None\n    }\n    }",
        "Some(\"open\n    }",
        "if true {\n        }\n        todo!();",
        "let x = ;\nif x {\n}\n}",
        "fn inner() {\n        }\n        inner(\n    }",
        "\n<<<<<<< mine\n        None\n    }\n=======\n        todo!()\n    }\n>>>>>>> theirs",
    ];
    for (number, body) in (1..).zip(bodies) {
        course.replace(LIB, GET, body);
        course.grade(&["reset", "1.get"]).ends(0).omits("syntax error");
        assert_eq!(course.read(LIB), original, "{body}");
        assert!(course.read(&format!(".grade/reset/1.get-{number}.rs")).contains(body));
    }
}

#[test]
fn code_outside_the_hole_stays_and_its_error_is_reported() {
    let course = Course::toy_starter("reset-elsewhere");
    let original = course.read(LIB);
    // The other error is before the hole or after it.
    for call in ["crate::hole(\"1.put\", (self, key, value))", "crate::hole(\"2.scan\", (self,))"] {
        for error in ["if true {", "}"] {
            let expected = original.replace(call, error) + "impl Other {\n    fn get() {}\n}\n";
            course.write(LIB, &expected.replace(GET, "Some(\n    }"));
            course.grade(&["reset", "1.get"]).ends(0).says("kv/src/lib.rs has a syntax error");
            assert_eq!(course.read(LIB), expected);
        }
    }
    let damaged = original.replace("-> Option<String> {", "-> Option<String>");
    course.write(LIB, &damaged);
    course.grade(&["reset", "1.get"]).ends(2).complains("Repair the function's signature");
    assert_eq!(course.read(LIB), damaged);
}

#[test]
fn a_real_solution_that_breaks_off_anywhere_is_reset() {
    let workspace = Workspace::find(grader_dir()).unwrap();
    let course = workspace.course().unwrap();
    let files: Vec<&str> = course.holes().map(|(_, hole)| hole.file.as_str()).collect();
    for seed in 0..24 {
        let mut rng = Rng::new(seed);
        let file = *rng.pick(&files);
        let text = workspace.read(file).unwrap();
        let places = cut::places(&text).unwrap();
        let bodies: Vec<_> = places
            .iter()
            .filter_map(|(_, place)| if let Place::Body(f) = place { Some(f) } else { None })
            .collect();
        let f = *rng.pick(&bodies);
        let body = &text[f.body..f.end];
        let typed: String = body.chars().take(rng.below(body.trim_end().len())).collect();
        let junk = rng.pick(&["(", "{", "} }", "\"", "/*", "let ="]);
        let brace = &text[f.body + body.trim_end().len()..=f.end];
        let brace = if rng.chance(50) { brace } else { "" };
        let damaged =
            format!("{}{typed}\n{:12}{junk}{brace}{}", &text[..f.body], "", &text[f.end + 1..]);
        let of = CutBody { file: file.into(), path: f.path.clone(), nth: 0, body: body.into() };
        let restored = restore(&damaged, &of).map(|restored| restored.text);
        assert!(restored == Some(text), "seed {seed}: {} in {file}", f.path);
    }
}

#[test]
fn a_stage_or_the_whole_course_is_reset_at_once() {
    let course = Course::toy_starter("reset-stage");
    let original = course.read(LIB);
    let scan = "crate::hole(\"2.scan\", (self,))";
    course.replace(LIB, GET, "mine()\n    }");
    course.replace(LIB, "crate::hole(\"1.put\", (self, key, value))", "mine_too()");
    course.replace(LIB, scan, "later()");
    course.grade(&["reset"]).ends(2);
    course.grade(&["reset", "1"]).ends(0).says("The holes of 1 have their original bodies");
    assert_eq!(course.read(LIB), original.replace(scan, "later()"));
    let kept = course.read(".grade/reset/1-1.rs");
    assert!(kept.contains("mine()") && kept.contains("mine_too()"), "{kept}");
    course.grade(&["reset", "1"]).ends(0).says("Nothing was reset");
    course.grade(&["reset", "--all"]).ends(0);
    assert_eq!(course.read(LIB), original);
}
