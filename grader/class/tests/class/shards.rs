//! Tests `--no-grading` on a joined report, whose shards ran in another sandbox.

use std::fs;

use crate::support::{Class, Ran};

const ROSTER: &str = "name,id\nAda Byron,ada\nBo Li,bo\nCy Roe,cy\n";

/// Grades two shards, and joins them in `out`. Ada gets 10 points, Bo gets 5.5, and Cy is missing.
fn joined() -> Class {
    let class = Class::new();
    class.hand_in("ada", &class.solution());
    class.hand_in("bo", &class.with_get("return Some(\"9\".into());"));
    class.write("list.csv", ROSTER);
    for (out, shard) in [("../1", "1/2"), ("../2", "2/2")] {
        let options = ["--no-sandbox", "--open-network", "--roster", "../list.csv"];
        class.run(&[&["../in", "--out", out, "--shard", shard], &options[..]].concat());
    }
    class.run(&["merge", "../out", "../1", "../2"]).ends(1).says("3 records");
    fs::remove_dir_all(class.path("course/target")).unwrap();
    class
}

fn publish(class: &Class, more: &[&str]) -> Ran {
    class.grade(&[&["--no-grading", "--roster", "../list.csv"], more].concat())
}

/// Returns the rows of the written roster.
fn upload(class: &Class) -> Vec<String> {
    class.read("out/roster.csv").lines().skip(1).map(|row| row.replace('"', "")).collect()
}

#[test]
fn points_are_added_to_the_verdicts_of_another_machine() {
    let class = joined();
    let before = class.score("Bo Li (bo)");
    class.write("add.csv", "student,points,reason\nbo,2,Report\n");
    publish(&class, &["--add", "../add.csv"]).says("0 of 3 records are new");
    assert_eq!(upload(&class), ["Ada Byron,ada,10.00", "Bo Li,bo,7.50", "Cy Roe,cy,"]);
    assert_eq!(class.score("Bo Li (bo)"), before);
    assert!(!class.path("course/target/debug").exists(), "something was built");
}

#[test]
fn a_record_counts_only_for_the_files_that_were_graded() {
    let class = joined();
    // Ada has a new surname, and Cy has left.
    class.write("list.csv", "name,id\nBo Li,bo\nAda King,ada\n");
    publish(&class, &[]).ends(0);
    assert_eq!(upload(&class), ["Bo Li,bo,5.50", "Ada King,ada,10.00"]);

    class.write("list.csv", "name,id\nBo Li,bo\nAda King,ada\nDi Wu,di\n");
    class.hand_in("di", &class.with_get("return None;"));
    publish(&class, &[]).ends(1).says("no record of Di Wu (di)");

    class.hand_in("bo", &class.solution());
    publish(&class, &[]).ends(1).says("review: Bo Li (bo): the submission has changed");
    assert_eq!(upload(&class), ["Bo Li,bo,", "Ada King,ada,10.00", "Di Wu,di,"]);
}

#[test]
fn records_must_fit_each_other_and_the_options() {
    let class = joined();
    publish(&class, &["--hidden-seeds", "7"]).ends(2).complains("other stages or hidden seeds");
    class.run(&["../in", "--out", "../new", "--no-grading"]).ends(2).complains("has no records");
    class.replace("course/grader/course.toml", "points = 6", "points = 7");
    publish(&class, &[]).ends(2).complains("worth 10 points, and are now worth 11");
    class.replace("course/grader/course.toml", "points = 7", "points = 6");
    class.replace("out/submissions/Bo Li (bo)/score.json", ", open network", "");
    publish(&class, &[]).ends(2).complains("different conditions").complains("the sandbox is `");
}
