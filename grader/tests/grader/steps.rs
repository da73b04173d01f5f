//! Tests that tasks, failures, hints and the list lead to a chapter's steps.

use std::fmt::Write as _;
use std::fs;

use author::anchors::anchors;
use grader::model::steps;
use sim_base::rng::Rng;

use crate::support::steps::{CHAPTER, with_steps};
use crate::support::{Course, write_stage_1};

const STEP_1: &str = "docs/src/chapter-1.md#step-1-put-a-pair";
const STEP_2: &str = "docs/src/chapter-1.md#step-2-get-it-back";

#[test]
fn a_task_and_its_last_hint_link_to_the_step() {
    let course = with_steps(Course::toy_starter("steps-task"));
    let link = format!("read    {STEP_1}\n");
    // The test's own section may be a folded trap, which a task must not open.
    course.grade(&[]).ends(1).complains(&link).says(&link).omits("#putting");
    course.grade(&["hint", "1.get"]).omits(STEP_2);
    course.grade(&["hint", "1.get"]);
    course.grade(&["hint", "1.get"]).says(&format!("Read {STEP_2} next."));
    write_stage_1(&course);
    course.grade(&[]).says("read docs/src/chapter-2.md again");
}

#[test]
fn a_failure_links_to_its_rule_and_its_step_once_each() {
    let course = with_steps(Course::toy("steps-failure"));
    course.inject("kv/src/lib.rs", "Store::get", "if true { return Some(\"x\".into()); }");
    let both = format!("read {CHAPTER}#reading-1 step {STEP_2}");
    course.grade(&["--test", "last_put"]).ends(1).says(&both);
    course.grade(&["explain", "last_put"]).says(&both);

    // The step is that of the likeliest hole.
    course.write("grader/guesses.txt", "stage1::get::an_absent_key_has_no_value 1.put 1.get\n");
    course.grade(&["--test", "absent_key"]).says(&format!("read {STEP_2} step {STEP_1}"));
    course.write("grader/guesses.txt", "");

    // One test has no anchor, and the other has that of its step.
    course.replace("grader/course.toml", "#reading-1", "#step-2-get-it-back");
    for test in ["absent_key", "last_put"] {
        let ran = course.grade(&["--test", test]);
        ran.ends(1).says(&format!("read {STEP_2}"));
        assert_eq!(ran.out.matches(CHAPTER).count(), 1, "{}", ran.out);
    }
}

#[test]
fn the_list_groups_holes_by_steps() {
    let course = with_steps(Course::toy_starter("steps-list"));
    insta::assert_snapshot!(course.grade(&["list", "1", "2"]).ends(0).out);
}

#[test]
fn a_student_may_change_or_delete_a_chapter() {
    let course = with_steps(Course::toy_starter("steps-changed"));
    course.replace(CHAPTER, "| `1.get` | reads |", "done!");
    course.grade(&["list", "1"]).ends(0).says("step 1").says("holes without a step hole 1.get");
    fs::write(course.root.join(CHAPTER), [0xff, 0xfe]).unwrap();
    course.grade(&["list", "1"]).ends(0).says("hole 1.get").omits("step");
    fs::remove_file(course.root.join(CHAPTER)).unwrap();
    course.grade(&[]).ends(1).says(&format!("read {CHAPTER}#putting-things-into-it"));
}

#[test]
fn random_chapters_are_read_as_they_were_written() {
    let titles = ["Größe", "A `name`: and more", "What's [this](a.md)?", "Own {#own}"];
    let others = [
        "",
        "### Step 9: too deep",
        "| hole | `1.second` |",
        "|",
        "|`|",
        "```text\n## Step 9: in code\n| `1.code` |\n# a comment\n```",
    ];
    for seed in 0..300 {
        let mut rng = Rng::new(seed);
        let mut text = String::new();
        let mut expected: Vec<(usize, Vec<String>)> = Vec::new();
        let mut in_step = false;
        for at in 0..rng.below(30) {
            let line = match rng.below(6) {
                0 => {
                    in_step = true;
                    expected.push((text.lines().count() + 1, Vec::new()));
                    format!("## Step {}: {}", expected.len(), rng.pick(&titles))
                }
                1 => {
                    in_step = false;
                    (*rng.pick(&["## Checkpoint", "# Title", "## Step x: y", "## Step 1"])).into()
                }
                2 | 3 => {
                    if in_step {
                        expected.last_mut().unwrap().1.push(format!("1.h{at}"));
                    }
                    format!("| `1.h{at}` | text |")
                }
                _ => (*rng.pick(&others)).into(),
            };
            write!(text, "{line}{}", rng.pick(&["\n", "\r\n"])).unwrap();
        }
        let found = steps::parse("a.md", &text);
        let known = anchors(&text);
        assert!(found.iter().all(|step| known.contains(&step.link["a.md#".len()..])), "{text}");
        let found: Vec<_> = found.into_iter().map(|step| (step.line, step.rows)).collect();
        assert_eq!(found, expected, "seed {seed}:\n{text}");
    }
}
