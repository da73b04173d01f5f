//! Tests rosters, late days, overrides and feedback, with the formats of three learning platforms.

use std::fs;

use crate::cases::feedback;
use crate::refusals::zip;
use crate::support::{Class, LIB, Ran};

const CANVAS: &str = "Student,ID,SIS User ID,SIS Login ID,Section,Quiz (76),Project 1 (77)
,,,,,,Manual Posting
    Points Possible,,,,,5.00,20.00
\"Müller, Zoë\",11,007,zoe,A,4.00,
\"Li, Bo\",12,008,bo_li,A,EX,
\"Núñez, José\",13,009,jose,A,3.00,
\"Student, Test\",14,,abc,A,,
";

const MOODLE: &str =
    "\u{feff}Identifier,\"Full name\",Status,Grade,\"Maximum Grade\",\"Feedback comments\"
\"Participant 21\",\"Zoë Müller\",\"Submitted for grading - 1 day 3 hours late\",,100.00,
\"Participant 22\",\"Zoë Müller\",\"Submitted for grading\",,100.00,See me
\"Participant 23\",\"José Núñez\",\"No submission - Assignment is overdue by: 3 days\",,100.00,
";

const BLACKBOARD: &str = "\u{feff}Last Name\tFirst Name\tUsername\tTotal [Total Pts: up to 10 Score] |8\tP_1_2 [Total Pts: 10 Score] |9
Müller\tZoë\tzoe\t\tNeeds Grading
李\t雷\tbo_li\t\tNeeds Grading
Li\tAnn\tli\t\t
";

/// Hands in a zip file that earns 10 points, or 5.5 if it is not `right`.
fn upload(class: &Class, name: &str, right: bool) {
    let files = class.with_get(if right { "" } else { "return Some(\"9\".into());" });
    class.write(&format!("in/{name}"), zip(&[(LIB, &files[LIB])]));
}

fn grade(class: &Class, roster: impl AsRef<[u8]>, more: &[&str]) -> Ran {
    class.write("roster.csv", roster);
    class.grade(&[&["--no-sandbox", "--roster", "../roster.csv"], more].concat())
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn unquoted(text: &str) -> String {
    text.replace(['"', '\r'], "")
}

#[test]
fn canvas_gets_its_gradebook_back() {
    let class = Class::new();
    class.write("in/mullerzoe_LATE_11_501_lib-1.rs", &class.solution()[LIB]);
    class.write("in/mullerzoe_LATE_11_500_report.pdf", "%PDF");
    // The end of this name imitates an upload of another student.
    let imitation = "libo_12_502_13_999_jose_attempt_2030-01-01-00-00-00_a.zip";
    upload(&class, imitation, false);
    grade(&class, CANVAS, &[]).ends(2).complains("\"Project 1 (77)\"] with --column");
    let ran = grade(&class, CANVAS, &["--column", "project 1", "--late-penalty", "0"]);
    ran.ends(1).says("review: Núñez, José (jose): missing").says("3 of 3 records");
    // The grades of the quiz are left out, because an import would restore them.
    let filled = "\u{feff}Student,ID,SIS User ID,SIS Login ID,Section,Project 1 (77)
,,,,,Manual Posting
    Points Possible,,,,,20.00
Müller, Zoë,11,007,zoe,A,20.00
Li, Bo,12,008,bo_li,A,11.00
Núñez, José,13,009,jose,A,
Student, Test,14,,abc,A,
";
    assert_eq!(unquoted(&class.read("out/roster.csv")), filled);
    assert!(class.read("out/roster.csv").starts_with("\u{feff}Student,\"ID\","));
    assert_eq!(feedback(&class, "out"), [imitation, "mullerzoe_11_501_feedback.html"]);
    assert!(class.read("out/class.csv").contains("Canvas marks it as late"));
}

#[test]
fn moodle_gets_its_worksheet_back() {
    let class = Class::new();
    upload(&class, "Zoë Müller_21_assignsubmission_file/work.zip", true);
    class.write("in/Zoë Müller_21_assignsubmission_onlinetext/onlinetext.html", "Sorry");
    upload(&class, "Zoë Müller_22_assignsubmission_file_work.zip", false);
    grade(&class, MOODLE, &[]).ends(1);
    let filled = unquoted(&class.read("out/roster.csv"));
    for part in [
        "late,80.00,100.00,Grader: 8.00 of 10 points; 2 days late, which costs 20%",
        "\nParticipant 22,Zoë Müller,Submitted for grading,55.00,100.00,See me\n",
        "3 days,,100.00,Grader: not graded; missing",
    ] {
        assert!(filled.contains(part), "no {part} in {filled}");
    }
    let pages = [21, 22].map(|n| format!("Zoë Müller_{n}_assignsubmission_file_/feedback.html"));
    assert_eq!(feedback(&class, "out"), pages);
}

#[test]
fn blackboard_gets_the_points_of_the_latest_attempts() {
    let class = Class::new();
    upload(&class, "P_1_2_zoe_attempt_2026-10-04-09-00-00_z.zip", true);
    upload(&class, "P_1_2_zoe_attempt_2026-10-05-08-00-00_a.zip", false);
    class.write("in/P_1_2_zoe_attempt_2026-10-05-08-00-00.txt", "Name: Zoë Müller (zoe)");
    upload(&class, "P_1_2_bo_li_attempt_2026-10-05-08-00-00_a.zip", true);
    // This student has left the course, and is not `li`.
    upload(&class, "P_1_2_cy_li_attempt_2026-10-05-08-00-00_a.zip", true);
    grade(&class, utf16(BLACKBOARD), &[]).ends(1).says("review: Ann Li (li): missing");
    let bytes = fs::read(class.path("out/roster.xls")).unwrap();
    let written = encoding_rs::UTF_16LE.decode_without_bom_handling(&bytes).0;
    let filled = BLACKBOARD.replacen("Needs Grading", "5.50", 1).replace("Needs Grading", "10.00");
    let filled = filled.replace("\tTotal [Total Pts: up to 10 Score] |8", "").replace("\t\t", "\t");
    assert_eq!(unquoted(&written), filled);
    assert_eq!(feedback(&class, "out")[2], "P_1_2_zoe_attempt_2026-10-05-08-00-00_feedback.html");
}

#[test]
fn late_days_and_overrides_survive_regrading_and_merging() {
    let class = Class::new();
    for name in ["muller_zoe-10.zip", "Team 1.zip", "zoe-wu.zip"] {
        upload(&class, name, true);
    }
    upload(&class, "zoe (9).zip", false);
    // This is a list from a German Excel: semicolons and decimal commas.
    let roster = "Autumn\r\nLate days;E-Mail;Name;Extension;Group\r\n2,5;zoe@example.org;Zoë Müller;1;\r\n;;=Bo;;Team 1\r\n;;Ann;;Team 1\r\n;;José;;\r\n";
    grade(&class, roster, &["--late-penalty", "25"])
        .ends(1)
        .says("zoe-wu: it is not in the roster");
    let expected = "\u{feff}Late days;E-Mail;Name;Extension;Group;points\n2,5;zoe@example.org;Zoë Müller;1;;5,00\n;;'=Bo;;Team 1;10,00\n;;Ann;;Team 1;10,00\n;;José;;;\n";
    assert_eq!(unquoted(&class.read("out/roster.csv")), expected);

    fs::remove_file(class.path("in/zoe-wu.zip")).unwrap();
    class.write("set.csv", "reason,student,points\noral exam,jose,7.5\n");
    let ran = class.grade(&["--no-sandbox", "--override", "../set.csv"]);
    ran.ends(0).says("changed: José: 0.00 -> 7.50: the instructor set the points to 7.50: oral");
    upload(&class, "jose.zip", true);
    let ran = class.grade(&["--no-sandbox"]);
    ran.ends(1).says("review: José: since the decision `7.5,oral exam`, work has arrived");
    assert_eq!(class.score("José").points, 10.0);
    class.run(&["merge", "../held", "../out"]).ends(1);
    assert_eq!(unquoted(&class.read("held/roster.csv")), expected);

    class.replace("set.csv", "oral exam", "the work came too late");
    class.grade(&["--no-grading", "--override", "../set.csv"]).ends(0);
    class.run(&["merge", "../whole", "../out"]).ends(0);
    assert_eq!(unquoted(&class.read("whole/roster.csv")), expected.replace("é;;;", "é;;;7,50"));
    class.run(&["why", "../whole", "zoe"]).says("total: 5.00 of 10").says("2 days late");
}

#[test]
fn a_wrong_table_is_refused_before_grading() {
    let class = Class::new();
    upload(&class, "ann.zip", true);
    for (roster, why) in [
        ("", "it is empty"),
        ("PK\x03\x04", "save it as CSV"),
        ("name\nTotal\n---\n", "lists no students"),
        ("a;b\n1;2\n", "names no known column"),
        ("name,late days\nLi, Ann,1\n", "more cells than the header"),
        ("name,late days\nann,yes\n", "\"yes\" in the row of ann"),
        (&"x\n".repeat(20_001), "more than 20000 rows"),
    ] {
        grade(&class, roster, &[]).ends(2).complains(why);
    }
    for (rows, why) in [
        ("anne,1,ill", "there is no submission anne"),
        ("bo,1,ill", "bo fits Bo (2) and Bo (3)"),
        (",1,ill", "has no student"),
        ("ann,１,", "has no reason"),
        ("ann,NaN,ill", "is not a score"),
        ("ann,+1,bonus", "is not a score"),
        ("ann,1,ill\n1,2,late", "has two overrides"),
    ] {
        class.write("set.csv", format!("student,points,reason\n{rows}"));
        let ran = grade(&class, "name,id\nAnn,1\nBo,2\nBo,3", &["--override", "../set.csv"]);
        ran.ends(2).complains(why);
    }
    assert!(!class.path("out").exists());
}

#[test]
fn numbers_in_names_are_kept_apart() {
    let class = Class::new();
    class.write("list.csv", "name,group\nann,team-1\nbo,team-12\ns1,\ns12,\nzoe,\ncy,\ndi,\n");
    let attempts = [
        ("ann", "team-1", "team-1-2"),
        ("bo", "team-12", "Team 12 (1)"),
        ("s1", "s1", "s1 (2)"),
        ("s12", "s12-1", "s12-1 (1)"),
        ("zoe", "zoe-2 (1)", "zoe-3"),
        ("cy", "cy-v1.1", "cy-v2"),
        ("di", "di-2026-9-30", "di-2026-10-5"),
    ];
    for name in attempts.iter().flat_map(|(_, old, new)| [old, new]) {
        class.write(&format!("in/{name}.zip"), zip(&[(LIB, format!("// {name}\n").as_bytes())]));
    }
    class.run(&["unpack", "../in", "../sources", "--roster", "../list.csv"]).ends(0);
    for (id, _, new) in attempts {
        assert_eq!(class.read(&format!("sources/{id}/{LIB}")), format!("// {new}\n"));
    }
}

#[test]
fn a_plain_list_inside_a_blackboard_download_is_remembered() {
    let class = Class::new();
    upload(&class, "Project_1_12345_attempt_2026-10-05-08-00-00_a.zip", true);
    class.write("in/list.csv", "name,id\nAnn,12345\n");
    class.write("in/set.csv", "student,points,reason\nAnn,9,oral exam\n");
    let tables = ["--no-sandbox", "--roster", "../in/list.csv", "--override", "../in/set.csv"];
    class.grade(&tables).ends(0);
    assert_eq!(class.score("Ann (12345)").points, 10.0);
    assert_eq!(
        feedback(&class, "out"),
        ["Project_1_12345_attempt_2026-10-05-08-00-00_feedback.html"]
    );
    class.grade(&["--no-sandbox"]).ends(0).says("0 of 1 records are new");
}

#[test]
fn outdated_records_are_never_published_silently() {
    let class = Class::new();
    upload(&class, "bo.zip", false);
    upload(&class, "zoe.zip", false);
    class.grade(&["--no-sandbox"]).ends(0);
    let only = |more: &[&str]| class.grade(&[&["--no-sandbox", "--only", "zoe"], more].concat());
    class.replace("course/grader/course.toml", "weight = 2", "weight = 0");
    only(&[]).says("changed: bo: 5.50 -> 7.00: the weights changed");
    for other in [&["--hidden-seeds", "7"][..], &["--stages", "2", "--fresh"]] {
        only(other).ends(1).says("review: bo: it was graded under other conditions");
        assert!(class.read("out/class.csv").contains("\nbo,7.00,10,"));
    }
    assert_eq!(class.score("bo").flags, [""; 0]);

    // Stages that have nothing in common are another assignment.
    class.run(&["../in", "--out", "../first", "--no-sandbox", "--stages", "1"]).ends(0);
    class.run(&["../in", "--out", "../first", "--stages", "2"]).ends(2).complains("new folder");

    class.write("list.csv", "name,id\nZoë Müller,zoe\nBo Li,bo\n");
    only(&["--stages", "2", "--roster", "../list.csv"]).says("no record of Bo Li (bo)");
    let ran = class.run(&["merge", "../whole", "../out"]);
    ran.ends(1).says("1 records are in").says("No shard has graded Bo Li (bo)");
}

/// Returns the last column of the written roster.
fn marks(class: &Class) -> String {
    let roster = unquoted(&class.read("out/roster.csv"));
    Vec::from_iter(roster.lines().skip(1).map(|row| row.rsplit(',').next().unwrap())).join("|")
}

#[test]
fn a_regrade_replaces_only_the_graders_own_marks() {
    let class = Class::new();
    let run = |[a, b, c]: [&str; 3], late: u8, decisions: &str| {
        class.write("set.csv", format!("student,points,reason\n{decisions}"));
        let roster = format!("name,late days,points\na,{late},{a}\nb,,{b}\nc,,{c}");
        grade(&class, roster, &["--override", "../set.csv"])
    };
    ["a.zip", "b.zip", "c.zip"].iter().for_each(|name| upload(&class, name, true));
    run(["", "-", "10"], 2, "").ends(0);
    run(["8", "0", "B+"], 0, "")
        .ends(1)
        .says("b: the roster has the mark \"0\"")
        .says("`accept 10.00`");
    assert_eq!(marks(&class), "10.00|0|B+");
    let decisions = "b,keep,copied\nc,Accept 10,typing error";
    for _ in 0..2 {
        run(["8", "0", "B+"], 0, decisions).ends(0);
        assert_eq!(marks(&class), "10.00|0|10.00");
    }
    // The decision about c is older than this mark.
    run(["10", "0", "3"], 0, decisions).ends(1);
    assert_eq!(marks(&class), "10.00|0|3");
}

#[test]
fn a_score_in_doubt_reaches_its_cell_only_when_it_is_accepted() {
    let class = Class::new();
    ["a.zip", "b.zip", "d.zip"].iter().for_each(|name| upload(&class, name, true));
    class.hand_in("c", &class.starter);
    let run = |late: u8, added: &str, decisions: &str| {
        class.write("add.csv", format!("student,points,reason\n{added}"));
        class.write("set.csv", format!("student,points,reason\nd,110 of 100,prize\n{decisions}"));
        let roster = format!("username,late days,P [Total Pts: 100 Score]\na,{late},\nb\nc\nd");
        grade(
            &class,
            roster,
            &["--out-of", "80", "--add", "../add.csv", "--override", "../set.csv"],
        )
    };
    run(1, "a,0,report\nb,180,report", "").ends(1).says("b: +180 added points do not fit");
    assert_eq!(marks(&class), "72.00|||");
    let decisions = "b,accept 101,bonus\nc,accept 0,checked\nd,accept 110,checked";
    let ran = run(0, "a,18,report\nb,21,report\nc,0,report\nd,0,report", decisions);
    ran.ends(0).says("report; no longer applies: 1 day late");
    assert_eq!(marks(&class), "98.00|101.00|0.00|110.00");
    let page = class.read("out/submissions/a/index.html");
    assert!(page.contains("<b>10.00</b> of 10") && page.contains("98.00 of 100"), "{page}");
    let page = class.read("out/index.html");
    assert!(
        page.contains("<b>98.00</b><td class=n>10.00/10") && page.contains("Mean 77.25"),
        "{page}"
    );
    let ran = run(0, "a,0,report\nb,210,report\nc,0,report\nd,0,report", decisions);
    ran.ends(1).says("101.00 was accepted, but the score is now 290");
    assert_eq!(marks(&class), "80.00||0.00|110.00");
    assert!(class.read("out/submissions/a/index.html").contains("the gradebook gets 80.00 of 100"));
    // The acceptance of c's tests outlasts new points, but does not vouch for them.
    run(0, "a,0,report\nb,21,report\nc,15,report\nd,0,report", decisions).ends(0);
    assert_eq!(marks(&class), "80.00|101.00|15.00|110.00");
    run(0, "a,0,report\nb,21,report\nc,150,report\nd,0,report", decisions)
        .ends(1)
        .says("c: no test passes");
}
