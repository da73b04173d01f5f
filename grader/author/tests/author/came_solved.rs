//! Tests what the commands say in a workspace whose earlier stages came solved, and the way back to
//! such a stage. `grader/interop` walks the same way with the real course.

use std::fs;

use author::handout::{Scope, starter};
use grader::model::cut::{Cut, cut_some};
use grader::model::tree::Files;

use crate::real::{LargeCopy, trees, written};
use crate::support::{Course, patch, scratch, write_stage_2};

const LIB: &str = "kv/src/lib.rs";
const NO_POINTS: &str = "No points for stage 1, which came solved.";

/// Returns a clone of the toy, and beside it a workspace that `command` has begun at stage 2.
fn begun(name: &str, command: &str) -> (Course, Course) {
    let _ = fs::remove_dir_all(scratch().join(name));
    let clone = Course::toy(&format!("{name}/clone"));
    let get = "        stored_under_this_key";
    patch(&clone, "1-01", "1", &format!("{get}.cloned()"), &format!("{get}.and(None)"));
    clone.grade(&[command, "../mine", "--checkpoint", "2"]).ends(0);
    (clone, Course { root: scratch().join(name).join("mine") })
}

/// Returns the real course's checkpoint for stage 4A, and its ordinary starter.
fn real(
    name: &str,
    (reference, plain): &(grader::model::workspace::Workspace, Files),
) -> [LargeCopy; 2] {
    let scope = Scope { checkpoint: Some("4a".into()), ..Scope::default() };
    let files = starter(reference, &reference.course().unwrap(), &scope).unwrap();
    [written(name, &files), written(&format!("{name}-plain"), plain)]
}

#[test]
fn the_printed_commands_lead_back_and_keep_the_later_work() {
    for command in ["start", "handout"] {
        let (clone, mine) = begun(&format!("back-{command}"), command);
        write_stage_2(&mine);
        let before = mine.read(LIB);
        mine.grade(&["reset", "1.get"]).ends(2).complains("cargo grade reset 1.get");
        let refused = mine.grade(&["reset", "1"]);
        refused.ends(2).complains("came solved").complains("nothing was reset");
        let printed = refused.err.lines().filter_map(|line| line.strip_prefix("  cargo grade "));
        let printed: Vec<Vec<&str>> = printed.map(|line| line.split(' ').collect()).collect();
        let [handout, upgrade, reset] = &printed[..] else { panic!("{}", refused.err) };

        clone.grade(handout).ends(0);
        mine.grade(upgrade).ends(0).says(NO_POINTS);
        assert_eq!(mine.read(LIB), before);
        mine.grade(&[]).ends(0).says("total 1/1 4.0/4").says(NO_POINTS);

        // One hole of the student's does not earn the points of the others.
        mine.grade(&["reset", "1.get"]).ends(0).says("No points for stage 1 while other holes");
        mine.replace(LIB, "crate::hole(\"1.get\", (self, key))", "self.pairs.get(key).cloned()");
        mine.grade(&[]).ends(0).says("1 A map 3/3 -").says("total 4/4 4.0/4").omits("is done: 6");

        mine.grade(reset).ends(0).says("removed from stage 1").says("Next: cargo grade 1");
        let text = mine.read(LIB);
        assert!(!text.contains("SOLUTION") && !text.contains("BTreeMap"), "{text}");
        assert!(text.contains("hole(\"1.put\"") && !text.contains("hole(\"2.scan\""), "{text}");
        mine.grade(&["list"]).ends(0).says("6 points").omits("came solved");
    }
}

#[test]
fn a_student_who_went_back_is_led_to_the_next_solved_stage() {
    const OFFER: &str = "came solved. To write it, too: cargo grade reset 2";
    let mine = Course::toy_starter("back-next");
    let reference = Course::toy("back-next-reference").read(LIB);
    let with_own = |stage: &str| {
        let without_markers = cut_some(&reference, Cut::Gate, &|id| id.starts_with(stage)).unwrap();
        let lines = without_markers.split_inclusive('\n');
        mine.write(LIB, &String::from_iter(lines.filter(|line| !line.contains("hole::gate("))));
    };
    with_own("1.");
    mine.grade(&["1"]).ends(0).says(OFFER);
    mine.grade(&[]).ends(0).says(OFFER);
    // A student who has only begun late is not sent back.
    with_own("2.");
    mine.grade(&[]).ends(0).says(NO_POINTS).omits("To write it, too");
}

#[test]
fn no_command_calls_solved_code_the_students() {
    let (clone, mine) = begun("solved-commands", "start");
    mine.grade(&["list"]).ends(0).says(NO_POINTS);
    mine.grade(&["pack"]).ends(0).says("note: stage 1 came solved.");
    // A student may paste these lines, and a marker would then hold their work for review.
    let shown = mine.grade(&["solution", "1.get"]);
    shown.ends(0).says("stored_under_this_key.cloned()").omits("SOLUTION");
    mine.grade(&["solution", "2.scan"])
        .ends(2)
        .complains("name your clone of the course with --reference");
    mine.grade(&["bughunt", "--to", "../hunt"]).ends(0).says("one bug, in stage 1");
    mine.grade(&["reset", "--all"]).ends(0).says("you have written no hole of 2.");

    let graded = clone.grade(&["1", "--judge", "--no-sandbox", "--submission", "../mine"]);
    graded.says("note: stage 1 came solved, so that code is the course's");
    for stages in [&[][..], &["1"]] {
        let asked = clone.grade(&[&["viva", "--no-sandbox", "../mine"], stages].concat());
        asked.ends(2).complains("no hole").complains("stage 1 came solved");
    }
    write_stage_2(&mine);
    clone.grade(&["viva", "--no-sandbox", "../mine"]).omits("Store::get");
    clone.grade(&["viva", "--no-sandbox", "../typo"]).ends(2).complains("there is no folder");
    // The reference is not a checkpoint.
    clone.grade(&["viva", "--no-sandbox", ".", "1"]).ends(0).says("Store::get");
    clone.grade(&[]).says("10.0/10").omits("came solved");
}

#[test]
fn a_hole_that_came_solved_is_not_suspected() {
    let (_, mine) = begun("solved-guess", "start");
    let listed = mine.grade(&["list", "2"]).out;
    let test = listed.split_whitespace().find(|word| word.starts_with("stage2::")).unwrap();
    mine.write("grader/guesses.txt", &format!("{test} 1.put 2.scan\n"));
    mine.replace(LIB, "crate::hole(\"2.scan\", (self,))", "Vec::new()");
    mine.grade(&[]).ends(1).says("a guess: 2.scan").omits("1.put");
}

#[test]
fn a_checkpoints_readmes_differ_only_in_the_stage_of_their_examples() {
    let [mine, plain] = real("solved-readme", &trees().holes);
    // With --keep-passing, they reach a student who has written the earlier stages.
    for file in ["README.md", "README.zh.md"] {
        let expected = plain.read(file).replace("grade list 1`", "grade list 4a`");
        let expected = expected.replace("grade 1 --judge", "grade 4a --judge");
        assert_eq!(mine.read(file), expected);
        for part in ["`cargo grade list 4a`", "`cargo grade 4a --judge`", "chapter-2ab.md"] {
            assert!(expected.contains(part), "no {part} in {expected}");
        }
        assert!(!expected.contains('{'), "{expected}");
    }
}

#[test]
fn the_tracks_raft_is_emptied_as_a_whole() {
    const NODE: &str = "project2-raftkv/own-raft/src/node.rs";
    let [mine, plain] = real("back-track", &trees().track);
    mine.grade(&["reset", "2ab"]).ends(2).complains("cargo grade handout ../all-holes --own-raft");
    mine.grade(&["upgrade", plain.root.to_str().unwrap()]).ends(0);
    mine.grade(&["list", "2"]).says("stage 2AA").says("stage 2CB").says("stage 2X");
    let reset = mine.grade(&["reset", "2ab"]);
    reset.ends(0).says("from stages 2AA, 2AB, 2AC and 2CA").says("Next: cargo grade 2aa");
    assert_eq!(mine.read(NODE), plain.read(NODE));
    mine.grade(&["list"]).says("No points for stages 1, 2B, 2CB, 3A, 3B and 3C, which");
}
