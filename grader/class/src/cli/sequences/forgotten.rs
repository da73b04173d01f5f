//! Tests commands that leave out something which the instructor has named, typed or changed.

use grader::model::tree;

use super::facts::inside;
use super::folder::Folder;
use super::instructor::class;
use super::program::{Edition, Program};
use crate::record::Score;

const FULL: [&str; 2] = ["80.00"; 2];
const BOS_FILE: &str = "download/bo/kv/src/lib.rs";

#[test]
fn hidden_seeds_are_dropped_only_with_fresh() {
    const STOP: &str = "hidden seeds that this command lacks";
    let program = Program::new();
    let folder = Folder::new(&program).with("one", "a long secret").with("other", "another secret");
    let graded = folder.gives("", FULL).gives("--secret ./one --hidden 4", FULL);
    for options in ["", "--only bo", "--shard 1/2", "--secret ./one", "--secret ./other --hidden 4"]
    {
        graded.stops(options, STOP);
    }
    graded.without("out/gradebook.json").without("out/roster.csv").stops("", STOP);
    graded.with("out/submissions/ada/score.json", "damaged").stops("", STOP);
    // The first run was interrupted before it wrote any report.
    graded.without("out/published.json").without("out/class.json").stops("", STOP);

    graded.gives("--secret ./one --hidden 4", FULL).gives("--secret ./one --hidden 5", FULL);
    graded.gives("--fresh", FULL).gives("", FULL);
}

#[test]
fn the_stop_for_a_changed_secret_leads_to_the_old_seeds() {
    const RECORD: &str = "out/submissions/ada/score.json";
    let program = Program::new();
    let folder = Folder::new(&program).with("secret", "a long secret").without("download/bo/");
    let folder = folder.with("export.csv", "username\nada\n").after("--secret ./secret");
    let changed = folder.with("secret", "another secret");
    for options in ["--secret ./secret", "--secret ./secret --no-grading"] {
        let end = program.run(class(options), changed.files.clone()).end;
        assert!(end.unwrap_err().contains(&format!("`hidden_seeds` in ./{RECORD}")));
    }
    let record: Score = serde_json::from_slice(&changed.files[RECORD]).unwrap();
    let seeds = Vec::from_iter(record.conditions.hidden_seeds.iter().map(u64::to_string));
    let said = changed.output(&format!("--hidden-seeds {}", seeds.join(",")));
    assert!(said.contains("0 of 1 records are new"), "{said}");
}

#[test]
fn an_edited_roster_counts_if_it_is_passed_and_the_saved_one_if_it_is_renamed() {
    let program = Program::new();
    let graded = Folder::new(&program).with_canvas(",late days", "").gives("", FULL);
    let graded = graded.with_bare_commands().gives("", FULL);
    let edited = graded.with_canvas(",late days", ",2");
    for options in ["", "--no-grading"] {
        edited.stops(options, "export.csv has changed since it was passed");
    }
    graded.with("export.csv", "").stops("", "export.csv has changed");

    edited.gives("--roster ./export.csv", ["80.00", "64.00"]).gives("", ["80.00", "64.00"]);
    edited.without("export.csv").gives("", FULL);
    let saved_again = tree::text(&graded.files, "export.csv").unwrap().replace(',', ";");
    graded.with("export.csv", saved_again).gives("", FULL);
}

#[test]
fn points_in_the_offered_table_are_added_or_asked_about() {
    const ROWS: &str = "ada,0,Conversation\nbo,15,Conversation\n";
    let program = Program::new();
    let graded = Folder::new(&program).gives("", FULL);
    graded.with_table("out/oral.csv", "ada,,Conversation\nbo,,Conversation\n").gives("", FULL);
    graded.with("out/oral.csv", "Notes").gives("", ["", ""]);
    let filled = graded.with_table("out/oral.csv", ROWS);
    assert!(filled.output("--plan").contains("review: bo: its points in oral.csv are not added"));

    let asked = filled.gives("--no-grading", ["80.00", ""]);
    asked.gives("--add ./out/oral.csv", ["80.00", "95.00"]).gives("", ["80.00", "95.00"]);
    asked.with_table("copy.csv", ROWS).gives("--add ./copy.csv", ["80.00", "95.00"]);
    asked.without("out/oral.csv").gives("", FULL);

    let joined = program.run("class merge ./whole ./out".into(), filled.files);
    assert!(joined.said.contains("review: bo: its points in oral.csv"), "{}", joined.said);
}

#[test]
fn a_saved_scale_is_named_again_for_another_maximum() {
    let program = Program::new();
    let export = |most: u32| {
        format!("Student,ID,SIS Login ID,P (7)\nPoints Possible,,,{most}\n,11,ada,\n,12,bo,\n")
    };
    let graded = Folder::new(&program).with("export.csv", export(80)).gives("", FULL);
    let graded = graded.with_bare_commands().gives("--roster ./export.csv", FULL);
    for most in [40, 100] {
        let changed = graded.with("export.csv", export(most));
        changed.stops("--roster ./export.csv", "the saved --out-of 80 was chosen for 80");
        let named = changed.gives("--roster ./export.csv --out-of 40", ["40.00"; 2]);
        named.gives("--roster ./export.csv", ["40.00"; 2]);
    }
    let raised = graded.with("export.csv", export(100));
    raised.gives("--roster ./export.csv --out-of 80", FULL);
    let with_room = raised.with_table("talk.csv", "ada,18,Talk\nbo,15,Talk\n");
    with_room.gives("--roster ./export.csv --add ./talk.csv", ["98.00", "95.00"]);
}

#[test]
fn a_new_member_of_a_group_with_work_is_confirmed() {
    let program = Program::new();
    let list = |ada: &str, bo: &str| format!("username,group\nada,{ada}\nbo,{bo}\n");
    let team = Folder::new(&program).without("download/");
    let team = team.with("download/red/kv/src/lib.rs", "// Full\n");
    let alone = team.with("export.csv", list("red", "")).gives("", ["80.00", ""]);
    let asked = alone.with("export.csv", list("red", "red")).gives("", ["80.00", ""]);
    let asked = asked.gives("--no-grading", ["80.00", ""]);
    assert!(asked.output("").contains("review: bo: it was added to a group"));
    let confirmed = asked.with_table("set.csv", "bo,accept 80,Has worked with Ada\n");
    confirmed.gives("--override ./set.csv", FULL).gives("", FULL);
    asked.with("export.csv", list("red", "")).with(BOS_FILE, "// Full\n").gives("", FULL);

    // The first export lacked the groups.
    let ungrouped = team.with("export.csv", list("", "")).gives("", ["", ""]);
    ungrouped.with("export.csv", list("red", "red")).gives("", FULL);

    // Both have uploaded their own work, so the group matters only if it gets points.
    let section = Folder::new(&program).with("export.csv", list("lab", "")).gives("", FULL);
    let joined = section.with("export.csv", list("lab", "lab"));
    joined.gives("", FULL);
    joined.with_table("talk.csv", "lab,5,Talk\n").gives("--add ./talk.csv", ["85.00", ""]);
}

#[test]
fn a_decision_does_not_cover_other_files_with_the_same_name() {
    const REVIEW: &str = "review: bo: since the decision `70 of 80,Why`, the work has changed";
    let program = Program::new();
    let folder = Folder::new(&program).with(BOS_FILE, "// Partial\n");
    let folder = folder.with_table("set.csv", "bo,70 of 80,Why\n");
    let decided = folder.gives("--override ./set.csv", ["80.00", "70.00"]);

    let newer = Edition { is_raised: true, ..Edition::default() };
    let replaced = decided.with(BOS_FILE, "// Partial\n// Again.\n");
    for (folder, needs_review) in [(&decided, false), (&replaced, true)] {
        let said = program.run_on(newer, class(""), folder.files.clone()).said;
        assert_eq!(said.contains(REVIEW), needs_review, "{said}");
    }

    // The decision is about work that has arrived, but has no score yet.
    let mut ungraded = folder.gives("", ["80.00", "36.00"]).with(BOS_FILE, "// Broken\n");
    let shown = program.run(class("--no-grading"), ungraded.files.clone());
    ungraded.files.extend(inside("out", &shown.out));
    ungraded.gives("--override ./set.csv", ["80.00", "70.00"]);
    ungraded.with(BOS_FILE, "// BrokenAgain\n").gives("--override ./set.csv", ["80.00", ""]);
}
