//! Tests `similar --stages` on the real course, whose crates lie inside of each other's folders.

use std::collections::BTreeSet;

use grader::model::cut::{Cut, cut_some};
use grader::model::tree::read_course;

use crate::real::{LargeCopy, trees, written};
use crate::similar_report::{functions, paired, pairs};
use crate::support::{Course, Ran};

const STORE: &str = "project2-raftkv/src/mine.rs";
const RAFT: &str = "project2-raftkv/raft/src/mine.rs";
const OWN_RAFT: &str = "project2-raftkv/own-raft/src/node.rs";
const TXN: &str = "project4-txn/src/mine.rs";

fn course(name: &str) -> LargeCopy {
    written(name, &read_course(&trees().holes.0.root).unwrap())
}

#[test]
fn stages_choose_the_crates_of_all_works_on_both_tracks() {
    let course = course("similar-stages");
    for (work, path, code) in [
        ("class/ada", TXN, "a b"),
        ("class/ada", STORE, "c d e f g h"),
        ("class/bo", TXN, "a b"),
        ("class/bo", RAFT, "i j"),
        ("class/cy", STORE, "c d e f g h"),
        ("class/di", OWN_RAFT, "i j"),
        ("last/mia", TXN, "i j"),
        ("last/mia", STORE, "c d"),
    ] {
        course.write(&format!("{work}/{path}"), &functions(code));
    }
    // This file matches the reference, but only in a crate that is not compared.
    course.write(&format!("class/cy/{RAFT}"), &course.read("project4-txn/src/mvcc/scanner.rs"));
    course.write("class/cy/project1-standalone/src/unclosed.rs", "fn f() {");
    let compare = |stages| {
        let files = ["--against", "last", "--json", "out.json", "--out", "page.html"];
        course.grade(&[&["similar", "class", "--stages", stages][..], &files].concat())
    };

    let folder = "Only this code is compared: project4-txn/src";
    compare("4").ends(0).says(folder).says("100% 30 ada bo").says("for 2 students").omits("cy");
    assert_eq!(paired(&course), ["ada, bo"]);
    assert!(course.read("page.html").contains(folder));

    compare("2aa").says("compared: project2-raftkv/own-raft/src, project2-raftkv/raft/src The");
    assert_eq!(paired(&course), ["bo, di"]);

    compare("0,2b").says("compared: project1-standalone/warmup/src, project2-raftkv/src The");
    assert_eq!(paired(&course), ["ada, cy", "ada, last/mia", "cy, last/mia"]);

    compare("9").ends(2).complains("9");
}

/// Writes a work that has the reference's code in the holes with these prefixes, and no other.
fn submit(course: &LargeCopy, name: &str, solved: &[&str]) {
    let is_cut = |hole: &str| !solved.iter().any(|prefix| hole.starts_with(prefix));
    for (path, text) in &read_course(&trees().holes.0.root).unwrap() {
        let Ok(text) = std::str::from_utf8(text) else { continue };
        if path.starts_with("project") && !path.contains("own-raft") && text.contains("SOLUTION") {
            let text = cut_some(text, Cut::Starter, &is_cut).unwrap();
            course.write(&format!("class/{name}/{path}"), &text);
        }
    }
}

fn compare(course: &LargeCopy, options: &[&str]) -> Ran {
    let files = ["--json", "out.json", "--out", "page.html"];
    course.grade(&[&["similar", "class"], options, &files].concat())
}

#[test]
fn the_whole_work_shows_who_took_a_checkpoint() {
    let course = course("similar-stages-checkpoint");
    // Ada took the checkpoint, and Bo only its part of project 4. Cy has copied the largest file.
    submit(&course, "ada", &["0", "1", "2", "3", "4A."]);
    submit(&course, "bo", &["4A."]);
    let reader = "project4-txn/src/mvcc/reader.rs";
    submit(&course, "cy", &[]);
    course.write(&format!("class/cy/{reader}"), &course.read(&format!("class/bo/{reader}")));
    let takers = "is left out for: ada; bo (only in project4-txn/src)";
    let ran = compare(&course, &["--stages", "4", "--checkpoint", "4b"]);
    ran.ends(0).says(&format!("{takers} The course's code in stage 4A came solved"));
    ran.says("against the reference, for: cy Only").says("for 1 student with");
    assert!(course.read("page.html").contains(takers));
    assert_eq!(paired(&course), ["cy, reference"]);
    assert!(pairs(&course)[0].share > 0.99);
}

#[test]
fn a_crate_that_was_not_taken_is_still_compared() {
    let course = course("similar-single-crates");
    // Both have their own project 2, with a common file. Bo's next stage is the reference's.
    submit(&course, "ada", &["1", "3A."]);
    submit(&course, "bo", &["1", "3A.", "3B."]);
    for name in ["ada", "bo"] {
        course.write(&format!("class/{name}/{STORE}"), &functions("a b c"));
    }
    compare(&course, &["--checkpoint", "2", "--checkpoint", "3b"])
        .says("checkpoint 2AA is left out for: ada; bo")
        .says("3B is left out for: ada (only in project3-multiraft/src); bo (only in project3-");
    assert_eq!(paired(&course), ["ada, bo", "bo, reference"]);
    let common = pairs(&course).into_iter().filter(|pair| pair.with != "reference");
    assert!(common.flat_map(|pair| pair.spans).all(|span| span.who.starts_with(STORE)));
}

#[test]
fn a_raft_from_a_blank_file_can_be_taken_alone_or_with_the_rest() {
    let course = course("similar-track-takers");
    submit(&course, "ada", &["1", "2A", "2B", "2C"]);
    submit(&course, "bo", &[]);
    for name in ["ada", "bo"] {
        course.write(&format!("class/{name}/{OWN_RAFT}"), &course.read(OWN_RAFT));
    }
    compare(&course, &["--checkpoint", "3"])
        .says("is left out for: ada; bo (only in project2-raftkv/own-raft/src)");
    assert_eq!(paired(&course), [""; 0]);
}

/// The class does not exist, so an accepted command ends before it compares anything.
#[test]
fn a_checkpoint_is_refused_if_it_solves_the_whole_assignment() {
    const PLANS: &str = include_str!("../../../../docs/src/plans.md");
    let course = course("similar-later-checkpoint");
    let check = |stages: &str, checkpoints: &[&str], is_refused: bool| {
        let mut arguments = vec!["similar", "nobody", "--stages", stages];
        arguments.extend(checkpoints.iter().flat_map(|stage| ["--checkpoint", stage]));
        let expected = if is_refused { "has the solutions of --stages" } else { "nobody" };
        course.grade(&arguments).ends(2).complains(expected);
    };
    for (stages, later) in [("1", "2"), ("2", "3"), ("3", "4"), ("0,1", "2"), ("2x", "3x")] {
        check(stages, &[stages.split(',').next().unwrap()], false);
        check(stages, &["1", later], true);
    }

    let mut recipes = BTreeSet::new();
    for plan in PLANS.split("\n## ").skip(1) {
        let cells = plan.lines().filter_map(|row| row.split('|').nth(2)).skip(2);
        let weeks = Vec::from_iter(cells.map(|stages| stages.replace(' ', "")));
        let first = |week: &String| week.split(',').next().unwrap().to_owned();
        for (at, week) in weeks.iter().enumerate() {
            recipes.insert((
                week.clone(),
                BTreeSet::from_iter(weeks[..=at].iter().map(first)),
                false,
            ));
            let next = weeks[at..].iter().map(first).find(|stage| !week.contains(stage));
            recipes.extend(next.map(|next| (week.clone(), [next].into(), true)));
        }
    }
    assert!(recipes.len() > 30, "{recipes:?}");
    for (stages, checkpoints, is_refused) in &recipes {
        check(stages, &Vec::from_iter(checkpoints.iter().map(String::as_str)), *is_refused);
    }
}

#[test]
fn one_large_file_of_a_crate_is_not_a_checkpoint() {
    let course = Course::toy("similar-large-file");
    let marked = |code: &str| format!("// BEGIN SOLUTION 1.get\n{code}// END SOLUTION\n");
    let large = functions("a b c d e f g h i j k l m n");
    course.write("kv/src/large.rs", &marked(&large));
    course.write("kv/src/small.rs", &marked(&functions("o")));
    // With a second crate, the whole work has too little of the checkpoint.
    crate::support::split_off_stage_2(&course);
    course.write("scans/src/lib.rs", &marked(&functions("p q r s t u v w")));
    course.write("class/ada/kv/src/large.rs", &large);
    course.write("class/ada/scans/src/lib.rs", "");
    let ran = course.grade(&["similar", "class", "--checkpoint", "2"]);
    ran.ends(0).says("ada reference").omits("is left out for");
}
