//! Tests that tasks, failures, hints and the list lead to a chapter's steps, and the authors' check
//! of these steps.

use std::fmt::Write as _;
use std::fs;

use author::anchors::anchors;
use grader::model::steps;
use grader::model::workspace::Workspace;
use sim_base::rng::Rng;

use crate::student::write_stage_1;
use crate::support::Course;

const CHAPTER: &str = "docs/src/chapter-1.md";
const STEP_1: &str = "docs/src/chapter-1.md#step-1-put-a-pair";
const STEP_2: &str = "docs/src/chapter-1.md#step-2-get-it-back";

/// The toy's first chapter, in steps.
const TEXT: &str = "# A map

## Step 1: Put a pair

### Putting *things* into `it`

| hole | what it does |
|---|---|
| `1.put` | stores |

## Step 2: Get it back

### Reading

### Reading

| `self.pairs` | is not a hole |
| `1.get` | reads |

## Checkpoint

| `1.put` | is outside of the steps |
";

fn with_steps(course: Course) -> Course {
    course.write(CHAPTER, TEXT);
    course
}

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
    insta::assert_snapshot!(course.grade(&["list"]).ends(0).out);
}

#[test]
fn a_student_may_change_or_delete_a_chapter() {
    let course = with_steps(Course::toy_starter("steps-changed"));
    course.replace(CHAPTER, "| `1.get` | reads |", "done!");
    course.grade(&["list", "1"]).ends(0).says("step 1").says("holes without a step hole 1.get");
    course.grade(&["check", "--quick"]).ends(0);
    fs::write(course.root.join(CHAPTER), [0xff, 0xfe]).unwrap();
    course.grade(&["list", "1"]).ends(0).says("hole 1.get").omits("step");
    fs::remove_file(course.root.join(CHAPTER)).unwrap();
    course.grade(&[]).ends(1).says(&format!("read {CHAPTER}#putting-things-into-it"));
}

#[test]
fn the_check_wants_each_hole_in_one_step_in_order() {
    let course = with_steps(Course::toy("steps-check"));
    course.grade(&["check", "--quick"]).ends(0);
    let (put, get) = ("| `1.put` | stores |", "| `1.get` | reads |");
    let swapped = TEXT.replace(put, "PUT").replace(get, put).replace("PUT", get);
    let cases: [(String, &[&str]); 5] = [
        (TEXT.replace(get, ""), &["11: step 2 has no hole", "3: hole 1.get is in no step"]),
        (TEXT.replace("self.pairs", "1.put"), &["11: hole 1.put is in the steps twice"]),
        (TEXT.replace("self.pairs", "2.scan"), &["11: hole 2.scan belongs to another chapter"]),
        (TEXT.replace("Step 2", "Step 3"), &["11: step 2 has the number 3"]),
        (swapped, &["11: hole 1.put is listed after 1.get"]),
    ];
    for (text, expected) in cases {
        course.write(CHAPTER, &text);
        let complaints = author::check::check(&Workspace::find(&course.root).unwrap()).unwrap();
        let found: Vec<_> =
            complaints.iter().map(|c| format!("{}: {}", c.spot.line, c.what)).collect();
        assert_eq!(found, expected);
    }
    course.grade(&["check", "--quick"]).ends(1);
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
