//! Tests tables of points over a semester: there are several, and the roster changes.

use crate::cases::plan;
use crate::support::{Class, Ran};

const HEADER: &str = "Student,ID,SIS Login ID,P (7)\nPoints Possible,,,100\n";
const ADA: &str = "\"Byron, Ada\",1,ada,\n";
const BO: &str = "\"Li, Bo\",2,bo,\n";
const CY: &str = "\"Roe, Cy\",3,cy,\n";

/// Writes a table with the students' points. Its reason is the name of its folder.
fn table(class: &Class, path: &str, rows: &[(&str, &str)]) {
    let reason = path.split('/').next().unwrap();
    let row = |(student, points): &(&str, &str)| format!("\"{student}\",{points},{reason}\n");
    class
        .write(path, format!("student,points,reason\n{}", String::from_iter(rows.iter().map(row))));
}

fn add(class: &Class, students: &[&str], tables: &[&str]) -> Ran {
    let mut options = vec!["--out-of", "50"];
    options.extend(tables.iter().flat_map(|table| ["--add", table]));
    plan(class, &(HEADER.to_owned() + &students.concat()), &["ada.zip", "bo.zip"], &options)
}

fn grade(class: &Class, students: &[&str], options: &[&str]) -> Ran {
    class.write("export.csv", HEADER.to_owned() + &students.concat());
    class.grade(
        &[&["--no-sandbox", "--roster", "../export.csv", "--out-of", "50"], options].concat(),
    )
}

#[test]
fn two_tables_with_one_file_name_are_two_tables() {
    let class = Class::new();
    for [first, second] in [["midterm", "final"], ["fall/exam", "spring/exam"]] {
        table(&class, &format!("{first}/points.csv"), &[("ada", "20")]);
        table(&class, &format!("{second}/points.csv"), &[("ada", "25"), ("bo", "25")]);
        let tables = [first, second].map(|folder| format!("../{folder}/points.csv"));
        add(&class, &[ADA, BO], &[&tables[0], &tables[1]])
            .ends(1)
            .says(&format!("review: Li, Bo (bo): {first}/points.csv has no points"))
            .says("doubt: Li, Bo (bo)\n");
    }
    add(&class, &[ADA, BO], &["../final/points.csv", "../midterm/../final/points.csv"])
        .ends(2)
        .complains("twice");
}

#[test]
fn the_saved_tables_of_two_exams_are_told_apart() {
    let class = Class::new();
    class.write("in/ada.zip", "");
    class.write("in/bo.zip", "");
    // Version 0.1.16 saved only the name of each row's file.
    class.write(
        "out/gradebook.json",
        r#"{"roster": {"delimiter": 44, "header": ["id"], "rows": [["ada"], ["bo"]]},
            "out_of": 50, "entries": [], "additions": [
            {"student": "ada", "points": 20, "reason": "midterm", "table": "points.csv"},
            {"student": "ada", "points": 25, "reason": "final", "table": "points.csv"},
            {"student": "bo", "points": 25, "reason": "final", "table": "points.csv"}]}"#,
    );
    class.grade(&["--plan"]).ends(1).says("review: bo: midterm/points.csv has no points");
}

#[test]
fn points_follow_the_id_only_if_a_part_of_the_name_stays() {
    let class = Class::new();
    table(&class, "oral.csv", &[("Byron, Ada (ada)", "20"), ("Li, Bo (bo)", "30")]);
    let run = |students: &[&str]| add(&class, students, &["../oral.csv"]);
    run(&[&ADA.replace("Byron", "King"), BO]).ends(0).says("King, Ada (ada) ada.zip only +20");
    // Another person has the id now, or the name.
    let stray = "20 points for Byron, Ada (ada)";
    run(&["\"Wu, Di\",4,ada,\n", BO]).ends(1).says(stray).says("Wu, Di (ada): oral.csv has no");
    run(&["\"Byron, Ada\",4,ada2,\n", BO]).ends(1).says(stray);
    run(&["\"Byron, Ada\",4,ada2,\n", "\"Wu, Ada\",5,ada,\n", BO]).ends(1).says(stray);
}

#[test]
fn a_student_who_has_left_does_not_stop_the_upload() {
    let class = Class::new();
    class.hand_in("ada", &class.solution());
    let run = |points: &str| {
        table(&class, "oral.csv", &[("Byron, Ada (ada)", "20"), ("Roe, Cy (cy)", points)]);
        grade(&class, &[ADA], &["--add", "../oral.csv"])
    };
    run("").ends(0);
    let stray = "review: oral.csv has 30 points for Roe, Cy (cy)";
    run("30").ends(1).says(stray);
    assert!(class.read("out/roster.csv").contains("70.00"));
    class.grade(&["--plan"]).ends(1).says(stray);
    class.run(&["merge", "../whole", "../out"]).ends(1).says(stray);
}

#[test]
fn a_row_that_fits_nobody_costs_nobody_points() {
    let class = Class::new();
    let run = |points: &str| {
        table(&class, "bonus.csv", &[("adda", points)]);
        plan(&class, "id\nada\nbo", &["ada.zip", "bo.zip"], &["--add", "../bonus.csv"])
    };
    run("2").ends(2).complains("there is no submission adda");
    run("").ends(1).says("ada: bonus.csv has no points");
}

#[test]
fn decisions_outlast_a_new_surname_and_a_student_who_leaves() {
    let class = Class::new();
    class.hand_in("ada", &class.solution());
    table(&class, "set.csv", &[("cy", "5 of 10")]);
    grade(&class, &[ADA, CY], &["--override", "../set.csv"]).ends(0);

    // The export has the mark of the first upload, which the grader may replace.
    table(&class, "oral.csv", &[("Byron, Ada (ada)", "20")]);
    let options = ["--override", "../set.csv", "--add", "../oral.csv"];
    for _ in 0..2 {
        let ran = grade(&class, &["\"King, Ada\",1,ada,50\n"], &options);
        ran.ends(1).says("review: set.csv has an override for cy");
        assert!(class.read("out/roster.csv").contains("70.00"), "{}", ran.out);
    }
}
