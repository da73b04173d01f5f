//! Tests the bug hunt: the bug is not marked, the seed selects it, and the answer is checked.

use grader::model::tree;

use crate::support::{Course, patch, scratch};

const LIB: &str = "kv/src/lib.rs";
const GET: &str = "        stored_under_this_key.cloned()";
const NO_GET: &str = "        stored_under_this_key.and(None)";
const SCAN: &str = "        self.pairs.keys().cloned().collect::<Vec<String>>()";
const NO_SCAN: &str = "        self.pairs.keys().rev().cloned().collect::<Vec<String>>()";

fn with_bugs(name: &str) -> Course {
    let course = Course::toy(name);
    patch(&course, "1-01", "1", GET, NO_GET);
    patch(&course, "2-01", "2", SCAN, NO_SCAN);
    // No test fails with the first of these bugs, and the second one does not apply.
    patch(&course, "1-02", "1", "        self.len() == 0", "        self.len() == 1");
    patch(&course, "1-03", "1", "        nobody wrote this", "");
    course
}

fn hunt(course: &Course, name: &str, more: &[&str]) -> Course {
    let root = scratch().join(name);
    let _ = std::fs::remove_dir_all(&root);
    course
        .grade(&[&["bughunt", "--to", root.to_str().unwrap()], more].concat())
        .ends(0)
        .says("contains one bug");
    Course { root }
}

#[test]
fn a_hunt_shows_a_failing_run_and_nothing_else() {
    let course = with_bugs("hunt");
    course.write("grader/guesses.txt", "stage1::get::the_last_put_wins 1.get\n");
    course.write("README.zh.md", "Only for the clone.\n");
    let hunt = hunt(&course, "hunt-1", &["1", "--seed", "7"]);
    assert!(!hunt.root.join("README.zh.md").exists());
    let story = hunt.read("README.md");
    assert!(story.contains("two values differ that have to be equal"), "{story}");
    assert!(story.contains("fact    seen:     None"), "{story}");
    // The workspace must not reveal the rule, the test or the place.
    for (path, content) in tree::read_course(&hunt.root).unwrap() {
        let text = String::from_utf8_lossy(&content);
        let secrets = ["SOLUTION", "It does something else", "They lose", "1-01"];
        for secret in secrets {
            assert!(!text.contains(secret), "{path} has {secret}");
        }
    }
    assert!(!story.contains("stage1::") && !story.contains("last put"), "{story}");
    assert!(!hunt.root.join("grader/zoo").exists() && !hunt.root.join(".git").exists());
    assert!(!hunt.root.join("grader/guesses.txt").exists());
    assert!(hunt.read(LIB).contains(NO_GET));

    hunt.grade(&["1"]).ends(1).says("failed: stage1::get::the_last_put_wins");
    hunt.grade(&["bughunt", "check"])
        .ends(1)
        .says("The bug is still there: 1 test of stage 1 not green.");
    hunt.replace(LIB, NO_GET, "        let wrong: u8 = \"\";");
    hunt.grade(&["bughunt", "check"]).ends(1).says("does not compile");
    hunt.replace(LIB, "        let wrong: u8 = \"\";", GET);
    hunt.grade(&["bughunt", "check"]).ends(1).says("Which rule did it break?");
    hunt.grade(&["bughunt", "check", "--rule", "a_put_is"])
        .ends(1)
        .says("The bug is fixed, but it broke another rule");
    hunt.grade(&["bughunt", "check", "--rule", "last_put"])
        .ends(0)
        .says(
            "You fixed the bug and named the right rule: A get returns the value of the last put.",
        )
        .says("it was  It does something else.")
        .says("in      kv/src/lib.rs");
    hunt.grade(&["bughunt", "check", "--rule", "nothing"]).ends(2).complains("there is no test");
    hunt.write("grader/bughunt.json", "{]");
    hunt.grade(&["bughunt", "check"]).ends(2).complains("bughunt.json is damaged");
}

#[test]
fn another_seed_gives_another_hunt() {
    let course = with_bugs("hunt-seeds");
    let planted = |seed: u64| {
        let hunt = hunt(&course, &format!("hunt-seed-{seed}"), &["--seed", &seed.to_string()]);
        hunt.read(LIB)
    };
    let all: Vec<String> = (1..=6).map(planted).collect();
    assert!(all.iter().any(|text| text.contains(NO_GET)), "none of six seeds gives 1-01");
    assert!(all.iter().any(|text| text.contains(NO_SCAN)), "none of six seeds gives 2-01");
    assert_eq!(all[0], planted(1), "the same seed gives another hunt");
}

#[test]
fn a_starter_hunts_in_a_checkpoint_and_says_so_when_there_is_none() {
    let course = with_bugs("hunt-reference");
    let starter = Course::toy_starter("hunt-starter");
    starter.grade(&["bughunt"]).ends(2).complains("a starter contains no solutions");
    let itself = starter.root.to_str().unwrap();
    starter
        .grade(&["bughunt", "--reference", itself])
        .ends(2)
        .complains("contains no bugs to plant");
    starter
        .grade(&["bughunt", "check"])
        .ends(2)
        .complains("this is not the workspace of a bug hunt");
    let checkpoint = course.checkpoint("hunt-checkpoint");
    let checkpoint = checkpoint.path();
    let hunt = hunt(&starter, "hunt-from", &["--reference", checkpoint, "--seed", "1"]);
    assert!(!hunt.root.join("grader/guesses.txt").exists());
    assert!(hunt.read(LIB).contains(NO_GET));
    starter
        .grade(&["bughunt", "2", "--reference", checkpoint])
        .ends(2)
        .complains("the zoo has no bug for stage 2");
    starter
        .grade(&["bughunt", "--reference", checkpoint, "--to", hunt.root.to_str().unwrap()])
        .ends(2)
        .complains("is not empty");
}

#[test]
fn a_hunt_hides_the_hole_and_the_sentence_of_a_broken_contract() {
    let course = with_bugs("hunt-contract");
    let broke = "two values differ that have to be equal";
    course.replace(
        "kv-suite/src/program.rs",
        broke,
        "`1.get` breaks its contract in the last call",
    );
    course.replace("kv/tests/main.rs", "expected: {", "the contract says: {");
    let story = hunt(&course, "hunt-contract-1", &["1-01", "--seed", "7"]).read("README.md");
    assert!(story.contains("fact    seen:     None"), "{story}");
    assert!(!story.contains("1.get") && !story.contains("the contract says"), "{story}");
}

#[test]
fn a_bug_can_be_chosen_by_its_id() {
    let course = with_bugs("hunt-by-id");
    let other = "        stored_under_this_key.cloned().and(None)";
    patch(&course, "1-04", "1", GET, other);
    for (id, code) in [("1-01", NO_GET), ("1-04", other)] {
        assert!(hunt(&course, "hunt-by-id-1", &[id, "--seed", "7"]).read(LIB).contains(code));
    }
    course.grade(&["bughunt", "1-99"]).ends(2).complains("there is no bug `1-99`");
}
