//! Tests that `similar` finds the same code in every layout.

use std::collections::BTreeSet;
use std::process::Command;

use author::similar::tokens::{names, tokens};
use grader::model::tree::{Files, is_source, read_course};
use sim_base::rng::Rng;

use crate::real::{trees, written};
use crate::similar_report::{paired, pairs};
use crate::support::Course;

fn texts(code: &str, given: &BTreeSet<String>) -> Vec<String> {
    tokens(code, given).unwrap().into_iter().map(|token| token.text).collect()
}

#[test]
fn a_function_keeps_its_outer_braces_and_loses_its_layout() {
    let code =
        "trait T { fn a(); fn b(S { x }: S) { let Some(y) = x?.c(1, 2,) else { return; }; } }";
    let expected =
        "trait T { fn a ( ) ; fn b ( S _ : S ) { let Some ( _ ) = _ ? . c ( 1 2 ) else return } }";
    assert_eq!(texts(code, &names(code)).join(" "), expected);
}

#[test]
fn spaces_and_line_breaks_between_tokens_change_nothing() {
    // No two neighbours form an operator when they touch.
    let code = "fn f < T > ( x : & V < V < T > > ) -> u8 { x = - g :: < T > ( * x ) ? . h ( ) ? ; \
                x += & ! x && | x | - x .. - 1 }";
    let given = names(code);
    for seed in 0..200 {
        let (mut rng, mut spaced) = (Rng::new(seed), String::new());
        for word in code.split_whitespace() {
            let must_part = spaced.ends_with("fn");
            spaced += if must_part { " " } else { *rng.pick(&["", " ", "\n", " /* c */ "]) };
            spaced += word;
        }
        assert_eq!(texts(&spaced, &given), texts(code, &given), "{spaced}");
    }
}

/// Writes the students' sources among these files into a folder, formatted with these settings.
/// Returns false if there is no rustfmt.
fn writematted(course: &Course, folder: &str, files: &Files, settings: &str) -> bool {
    let crates = ["project1-standalone", "project2-raftkv/raft", "project4-txn"];
    let mut rustfmt = Command::new("rustfmt");
    rustfmt.args(["--edition", "2024", "--config", settings]);
    for package in crates {
        let sources = format!("{package}/src/");
        for (path, text) in files.iter().filter(|(path, _)| is_source(path, &sources)) {
            course.write(&format!("{folder}/{path}"), std::str::from_utf8(text).unwrap());
        }
        rustfmt.arg(course.root.join(folder).join(sources).join("lib.rs"));
    }
    let has_rustfmt = Command::new("rustfmt").arg("--version").output();
    if !has_rustfmt.is_ok_and(|output| output.status.success()) {
        return false;
    }
    assert!(rustfmt.status().unwrap().success());
    true
}

#[test]
fn rustfmt_hides_no_copy_and_makes_no_starter_suspicious() {
    let (reference, starter) = &trees().holes;
    let solved = read_course(&reference.root).unwrap();
    let course = written("similar-layout", &solved);
    let usual = "use_small_heuristics=Default";
    for (work, files, settings) in [
        ("class/narrow", &solved, "max_width=60"),
        ("class/usual", &solved, usual),
        ("class/starter-1", starter, usual),
        ("class/starter-2", starter, usual),
    ] {
        if !writematted(&course, work, files, settings) {
            return sim_base::skip::skip("there is no rustfmt");
        }
    }
    course.grade(&["similar", "class", "--json", "out.json"]).ends(0).omits("starter-");
    // Both copies have their markers, so in any layout they match only the reference.
    assert_eq!(paired(&course), ["narrow, reference", "usual, reference"]);
    for pair in pairs(&course) {
        assert!(pair.share >= 0.99, "{} has {}", pair.who, pair.share);
    }
}
