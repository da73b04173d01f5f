//! Tests the track "Raft from a blank file" on the real course, without building it. CI grades it.

use author::handout::{Scope, starter};
use grader::model::base::BASE;
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;
use grader::model::{holes, track};

use crate::real::{Trees, trees, written};

const NODE: &str = "project2-raftkv/own-raft/src/node.rs";
const ELECTION: &str = "project2-raftkv/raft/src/election.rs";

#[test]
fn no_starter_has_the_small_raft() {
    let Trees { holes, track } = trees();
    assert!(!holes.1.keys().any(|path| path.contains("own-raft/")));
    assert!(!tree::text(&holes.1, "Cargo.lock").unwrap().contains("ownraft"));
    assert!(!tree::text(&track.1, "Cargo.toml").unwrap().contains("+own-raft"));
    let node = tree::text(&track.1, NODE).unwrap();
    assert_eq!(node.matches("fn ").count(), holes::calls(node).len(), "{node}");
    assert!(node.contains("pub struct Node {\n}") && !node.contains("enum"), "{node}");
    assert!(!holes::calls(tree::text(&track.1, ELECTION).unwrap()).is_empty());
}

#[test]
fn sources_without_a_record_show_their_track() {
    let Trees { holes, track } = trees();
    let shown = |starter: &Files, folder: &str| {
        let mut sources = starter.clone();
        sources.retain(|path, _| path.starts_with(folder) && path.contains("/src/"));
        track::is_in(&sources)
    };
    for folder in ["project", "project2-raftkv/src/"] {
        assert_eq!(shown(&holes.1, folder), Some(false), "{folder}");
        assert_eq!(shown(&track.1, folder), Some(true), "{folder}");
    }
    assert_eq!(shown(&track.1, NODE), Some(true));
    // Both starters have the course's Raft.
    assert_eq!(shown(&holes.1, track::CORE_SOURCES), None);
}

/// Cargo would take a package without a mark for the clone's, and then miss changes in the clone.
#[test]
fn a_copy_of_the_track_shares_no_build_with_the_clone() {
    let track = &trees().track.0;
    let files = tree::read_course(&track.root).unwrap();
    let copy = track.linked_copy("of-track", files, &["project2-raftkv"]).unwrap();
    assert!(copy.read("Cargo.toml").unwrap().contains("+of-track\""));
}

#[test]
fn the_track_has_the_same_points_and_names_no_internals() {
    let [holes, track] = [&trees().holes, &trees().track].map(|(at, _)| at.course().unwrap());
    let points = |course: &grader::model::course::Course| -> Vec<(String, u32)> {
        course.select(&[]).unwrap().iter().map(|stage| (stage.id.clone(), stage.points)).collect()
    };
    assert_eq!(points(&holes), points(&track));
    assert_eq!(
        track.select(&["2".into()]).unwrap().len(),
        holes.select(&["2".into()]).unwrap().len()
    );
    assert_eq!(track.select(&["2e".into()]).unwrap()[0].points, 0);
    let functions = holes.holes().filter(|(_, hole)| track::replaces(&hole.id));
    let internals: Vec<String> =
        functions.map(|(_, hole)| format!("`{}`", &hole.id[4..])).collect();
    for test in track.stages.iter().filter(|s| s.package == "ownraft").flat_map(|s| &s.tests) {
        let text = format!("{} {}", test.rule, test.doc);
        assert!(!internals.iter().any(|name| text.contains(name)), "{}: {text}", test.name);
    }
}

#[test]
fn a_test_that_the_track_forgets_is_reported() {
    assert_eq!(author::check::check(&trees().track.0).unwrap(), []);
    let course = written("forgets", &tree::read_course(&trees().track.0.root).unwrap());
    course.replace(track::FILE, "::a_node_votes_once_a_term", "::a_node_votes_twice");
    let complaints = author::check::check(&Workspace::find(&course.root).unwrap()).unwrap();
    let told: Vec<String> = complaints.iter().map(ToString::to_string).collect();
    assert!(told.len() == 2 && told[0].contains("a_node_votes_once_a_term"), "{told:?}");
}

#[test]
fn taking_the_courses_raft_keeps_the_students_work() {
    let course = written("take", &trees().track.1);
    let reference = trees().holes.0.root.to_str().unwrap();
    course.append(NODE, "// mine\n");
    course.append(ELECTION, "// a note\n");
    let (node, lease) = (course.read(NODE), course.read("project2-raftkv/raft/src/lease.rs"));

    let unsolved = written("take-unsolved", &trees().holes.1);
    let before = course.read(ELECTION);
    course.grade(&["take-raft"]).ends(2).complains("--reference DIR");
    let from_starter = ["take-raft", "--reference", unsolved.root.to_str().unwrap()];
    course.grade(&from_starter).ends(2).complains("checkpoint for stage 3A");
    unsolved.grade(&["take-raft", "--reference", reference]).ends(2).complains("not on the track");
    assert_eq!(course.read(ELECTION), before);

    course.grade(&["take-raft", "--reference", reference]).ends(0).says("cargo grade 3a");
    for file in tree::rust_files(&course.root, "project2-raftkv/raft/src").unwrap() {
        let text = course.read(&file);
        assert!(holes::calls(&text).iter().all(|(id, _)| id.starts_with("2X")), "{file}");
        assert!(!text.contains("SOLUTION"), "{file}");
    }
    assert!(course.read(ELECTION).ends_with("// a note\n"));
    assert_eq!(
        (course.read(NODE), course.read("project2-raftkv/raft/src/lease.rs")),
        (node, lease)
    );
    course.grade(&["take-raft", "--reference", reference]).ends(0).says("already here");
}

#[test]
fn an_upgrade_leaves_the_track_only_on_request_and_keeps_the_students_raft() {
    let course = written("upgrade", &trees().holes.1);
    let (holes, track) = (written("holes", &trees().holes.1), written("new", &trees().track.1));
    course.grade(&["list", "2aa", "--own-raft"]).ends(2).complains("clone of the whole course");
    course.grade(&["upgrade", track.root.to_str().unwrap()]).ends(0);
    course.grade(&["list", "2aa"]).ends(0).says("hole 2AA.votes  not written yet");
    course.grade(&["upgrade", holes.root.to_str().unwrap()]).ends(2).complains("--own-raft");

    course.append(NODE, "// mine\n");
    let node = course.read(NODE);
    course.grade(&["upgrade", holes.root.to_str().unwrap(), "--leave-track"]).ends(0).says(NODE);
    let mut files = tree::read_course(&course.root).unwrap();
    assert_eq!(files.remove(NODE), Some(node.clone().into()));
    assert!(files == tree::read_course(&holes.root).unwrap());
    course.grade(&["upgrade", track.root.to_str().unwrap()]).ends(0);
    assert_eq!(course.read(NODE), node);
}

#[test]
fn taking_the_courses_raft_replaces_written_holes_and_keeps_a_copy() {
    let course = written("take-written", &trees().track.1);
    course.replace(ELECTION, "crate::hole(", "mine(");
    let mine = course.read(ELECTION);
    let take = ["take-raft", "--reference", trees().holes.0.root.to_str().unwrap()];
    course.grade(&take).ends(0).says("Your versions are in old-code/1");
    assert!(!course.read(ELECTION).contains("mine("));
    assert_eq!(course.read(&format!("old-code/1/{ELECTION}.old")), mine);
    course.grade(&take).ends(0).says("already here");
}

#[test]
fn a_test_keeps_the_part_of_its_hint_that_fits_any_design() {
    let course = written("hints", &trees().track.1);
    let tests = "project2-raftkv/raft/suite/src/stage2aa/campaign.rs";
    course.replace(tests, "/// Hint: ", "/// Hint: who has\n/// voted? See `votes`. ");
    let ran = course.grade(&["explain", "a_duplicate_vote_counts_once"]);
    ran.says("Hint: who has voted? For the whole milestone: cargo grade hint 2AA.election");
}

#[test]
fn a_checkpoint_has_all_of_the_small_raft_or_none() {
    let (workspace, _) = &trees().track;
    let at = |stage: &str| {
        let scope = Scope { checkpoint: Some(stage.into()), ..Scope::default() };
        starter(workspace, &workspace.course().unwrap(), &scope)
    };
    assert!(at("2B").unwrap_err().to_string().contains("from 2CB on"));
    let files = at("3A").unwrap();
    for path in [NODE, ELECTION] {
        assert_eq!(holes::calls(tree::text(&files, path).unwrap()), [], "{path}");
    }
}

#[test]
fn the_option_for_the_track_wins_over_the_sources_but_not_over_a_record() {
    const STORE_NODE: &str = "project2-raftkv/src/node.rs";
    const IGNORED: &str = "--own-raft is ignored";
    let (reference, starter) = &trees().holes;
    let course = written("option", &tree::read_course(&reference.root).unwrap());
    course.write(&format!("ada/{STORE_NODE}"), &course.read(STORE_NODE));
    course.write(&format!("ada/{NODE}"), "unfinished\n");
    // The unknown test ends the command after the copy, and before the first build.
    let grade = |options: &[&str]| {
        course.grade(
            &[&["--judge", "--no-sandbox", "--submission", "ada", "--test", "no_such"], options]
                .concat(),
        )
    };
    grade(&["--own-raft"]).ends(2).omits(IGNORED).omits("no project2-raftkv/own-raft/src");
    let on_track = track::reference(&Workspace::find(&course.root).unwrap()).unwrap();
    let graded = on_track.scratch().join("submission").join(NODE);
    assert_eq!(std::fs::read_to_string(graded).unwrap(), "unfinished\n");

    course.write(&format!("ada/{BASE}"), tree::text(starter, BASE).unwrap());
    grade(&["--own-raft"]).says(IGNORED);
    grade(&[]).omits(IGNORED);
}
