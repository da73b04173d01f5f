//! Tests `similar --stages` on the real course, whose crates lie inside of each other's folders.

use grader::generate::cut::{Cut, cut_some};
use grader::model::tree::read_course;

use crate::similar_report::{functions, paired, pairs};
use crate::support::LargeCopy;
use crate::track::{trees, written};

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

#[test]
fn the_whole_work_shows_who_took_a_checkpoint() {
    let course = course("similar-stages-checkpoint");
    let is_after_4a = |hole: &str| hole.starts_with('4') && !hole.starts_with("4A.");
    for (path, text) in &read_course(&course.root).unwrap() {
        let Ok(text) = std::str::from_utf8(text) else { continue };
        if !path.starts_with("project") || path.contains("own-raft") || !text.contains("SOLUTION") {
            continue;
        }
        // Ada took the checkpoint. Bo has only copied its part of project 4.
        let ada = cut_some(text, Cut::Starter, &is_after_4a).unwrap();
        let bo = cut_some(text, Cut::Starter, &|hole| !hole.starts_with("4A.")).unwrap();
        course.write(&format!("class/ada/{path}"), &ada);
        course.write(&format!("class/bo/{path}"), &bo);
    }
    let options = ["--stages", "4", "--checkpoint", "4b", "--json", "out.json"];
    let ran = course.grade(&[&["similar", "class"][..], &options].concat());
    ran.ends(0).says("is left out for: ada Only").says("for 1 student with");
    assert_eq!(paired(&course), ["bo, reference"]);
    assert!(pairs(&course)[0].share > 0.99);
}
