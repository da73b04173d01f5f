//! Follows the page's search for copies on the real course, for assignments with a checkpoint.

use std::fs;

use author::handout::{Scope, starter};
use grader::model::tree::{self, Files};

use super::{Page, clone, follow, semester};

const ADDED: &str = "project2-raftkv/src/mine.rs";

/// The function that two permitted partners have written together.
const JOINT_WORK: &str = "fn mine(pairs: &[(Vec<u8>, Vec<u8>)]) -> usize {
    let mut total = 0;
    for (key, value) in pairs {
        if key.len() > value.len() { total += key.len() * 3; } else { total -= value.len().min(5); }
    }
    total
}";

/// Returns the sources of a work that has the reference's code in the stages before `checkpoint`.
fn solved_before(checkpoint: Option<&str>) -> Files {
    let scope = Scope { checkpoint: checkpoint.map(String::from), ..Scope::default() };
    let mut files = starter(&clone(), &clone().course().unwrap(), &scope).unwrap();
    files.retain(|path, _| path.starts_with("project") || path == "grader/base.json");
    files
}

/// Returns the two names of each row on the page.
fn rows(page: &str) -> Vec<&str> {
    let titles = page.split("<h2 id=p").skip(1);
    titles.filter_map(|title| Some(title.split_once('>')?.1.split_once(':')?.0)).collect()
}

#[test]
fn the_recipe_reports_only_the_copy_also_after_late_work() {
    let (page, class) = (Page::read(), semester());
    let follow = |commands: &[&str]| {
        let in_the_clone =
            format!("N=2; FIRST_STAGE=2; A=$PWD/../two; cd '{}'\n", clone().root.display());
        follow(&class, &[&[&*in_the_clone], commands].concat())
    };
    let hand_in = |student: &str, files: &Files| {
        tree::write(&class.path("two/download").join(student), files).unwrap();
    };
    let reported = || rows(&class.read("two/similar.html")).join(", ");
    // Ada and Bo took this assignment's checkpoint. Hal's copy equals that of the next one.
    for student in ["ada", "bo"] {
        hand_in(student, &solved_before(Some("2")));
    }
    hand_in("hal", &solved_before(Some("3")));
    let mut joint = solved_before(None);
    joint.insert(ADDED.into(), JOINT_WORK.into());
    hand_in("eve", &joint);
    hand_in("fay", &joint);
    class.write("two/export.csv", "username\nada\nbo\neve\nfay\nhal\njoan\njose\n");

    let said = follow(&[page.similar]);
    assert!(said.contains("2 of 7: joan, jose") && !said.contains("hand in a zip"), "{said}");
    assert_eq!(reported(), "eve and fay, hal and reference (came solved)");
    class.write("two/sources/.partners", "eve\tfay\n");

    hand_in("joan", &solved_before(Some("2")));
    let unpack = page.similar.lines().next().unwrap();
    let refusal = follow(&[&format!("if {unpack}; then exit 1; fi")]);
    assert!(refusal.contains("sources/.partners"), "{refusal}");
    assert_eq!(fs::read(class.path("two/sources/.partners")).unwrap(), b"eve\tfay\n");

    let said = follow(&[page.before_similar_again, page.similar]);
    assert!(said.contains("partners: eve + fay") && said.contains("1 of 6: jose"), "{said}");
    assert_eq!(reported(), "hal and reference (came solved)");
}

#[test]
fn the_recipe_reports_only_the_copy_if_an_assignment_begins_inside_a_crate() {
    let (page, class) = (Page::read(), semester());
    // Ada and Bo took this assignment's checkpoint, and Cy and Di that of an earlier one. Hal has
    // copied only the first stage, so the checkpoint of the second one would hide his copy.
    let works = [("2ca", &["ada", "bo"][..]), ("2ab", &["cy", "di"]), ("2cb", &["hal"])];
    for (checkpoint, students) in works {
        let files = solved_before(Some(checkpoint));
        for student in students {
            tree::write(&class.path("download").join(student), &files).unwrap();
        }
    }
    class.write("export.csv", "username\nada\nbo\ncy\ndi\nhal\n");
    let begin = page.begin("2ca,2cb", "Week 6").replace("earlier=()", "earlier=(--checkpoint 2ab)");
    let collect = "mv ../download ../export.csv $A\n";
    let to_the_clone = format!("A=$PWD/$A; cd '{}'\n", clone().root.display());

    let said = follow(&class, &[&begin, collect, &to_the_clone, page.similar]);
    assert_eq!(
        rows(&class.read("assignment-2ca,2cb/similar.html")),
        ["hal and reference (came solved)"]
    );
    assert!(said.contains("2CA is left out for: ada; bo; hal"), "{said}");
}
