//! Tests that the former names of renamed tests keep working.

use std::collections::BTreeSet;
use std::fs;

use grader::model::workspace::Workspace;
use sim_base::cluster::protocol::Cluster;
use sim_base::harness::{Run, former_names};
use sim_base::link::Process;
use sim_base::rng::Rng;

use crate::support::{Course, grader_dir};

const FORMER: &str = "stage1::storage::a_reader_keeps_its_moment";
const CURRENT: &str = "stage1::storage::a_reader_does_not_see_later_writes";

/// Gives one test of the toy course a name that is in the table.
fn with_renamed_test(course: Course) -> Course {
    for file in ["grader/course.toml", "kv-suite/src/lib.rs", "kv/tests/main.rs"] {
        course.replace(file, "stage1::put::a_put_is_counted", CURRENT);
    }
    course
}

#[test]
fn every_former_name_finds_its_test() {
    let course = Workspace::find(grader_dir()).unwrap().course().unwrap();
    let tests = course.stages.iter().flat_map(|stage| &stage.tests);
    let mut used: BTreeSet<&str> = tests.map(|test| test.name.as_str()).collect();
    for (former, current) in former_names::table() {
        assert!(used.insert(former), "the name {former} is used twice");
        // The tests of leases have seeds, but they are not graded.
        if !current.contains("::leases::") {
            assert_eq!(course.test(former).unwrap().1.name, *current);
        }
    }
}

#[test]
fn a_new_name_does_not_make_a_part_ambiguous() {
    let course = Workspace::find(grader_dir()).unwrap().course().unwrap();
    // The new name `a_read_is_granted_for_the_region_in_its_header` also contains this part.
    let part = "a_read_is_granted";
    assert_eq!(
        course.test(part).unwrap().1.name,
        "stage2b::unit::read::a_read_is_granted_by_a_majority"
    );
}

#[test]
fn a_renamed_test_gets_the_same_random_numbers() {
    let unused = Process { program: "unused".into(), suite: String::new(), mute: false };
    let mut run = Run::<Cluster>::new(7, CURRENT, &unused);
    assert_eq!(run.rng.next_u64(), Rng::fork(7, FORMER).next_u64());
}

#[test]
fn commands_accept_a_former_name() {
    let course = with_renamed_test(Course::toy("former-commands"));
    for name in [FORMER, "keeps_its_moment"] {
        course.grade(&["--test", name]).ends(0).says("1/1");
        course.grade(&["explain", name]).ends(0).says(CURRENT);
        course.grade(&["replay", name, "--seed", "1"]).ends(0).says(CURRENT);
    }
}

#[test]
fn a_result_saved_under_a_former_name_still_counts() {
    let course = with_renamed_test(Course::toy_starter("former-results"));
    crate::support::write_stage_1(&course);
    course.grade(&["1"]).ends(0);
    let file = course.build_folders().target.join("grade/results.json");
    let saved = fs::read_to_string(&file).unwrap();
    assert!(saved.contains(CURRENT), "{saved}");
    fs::write(&file, saved.replace(CURRENT, FORMER)).unwrap();
    course.grade(&["list", "1"]).ends(0).says("hole 1.put  written, 1 of 1 rule green");
}

#[test]
fn a_weight_under_a_former_name_still_counts() {
    let course = Course::toy("former-weights");
    course.write(
        "kv-suite/src/stage1/storage.rs",
        "// graded: 1 after 1.get\n/// A rule.\nfn a_reader_does_not_see_later_writes() {}\n",
    );
    let weights = format!("points = 6\nweights = {{ \"{FORMER}\" = 7 }}");
    course.replace("grader/course.toml", "points = 6", &weights);
    course.grade(&["list", "1"]).ends(0).says(&format!("7 {CURRENT}"));
}
