//! Tests `--plan`, deadlines, scales, groups and points by hand.

use std::fs;

use crate::cases::plan;
use crate::refusals::zip;
use crate::support::{Class, LIB};

#[test]
fn a_plan_builds_and_writes_nothing() {
    let class = Class::new();
    let roster: String = (0..500).map(|n| format!("Student {n},s{n}\n")).collect();
    let names: Vec<String> = (0..500).map(|n| format!("s{n}.zip")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let ran = plan(&class, &format!("name,id\n{roster}"), &names, &["--out", "../out"]);
    ran.ends(0).says("500 students, and 500 submissions").says("Student 499 (s499) s499.zip only");
    for folder in ["out", "course/target/debug", "course/target/grade/class"] {
        assert!(!class.path(folder).exists(), "{folder}");
    }
}

#[test]
fn a_file_may_have_the_id_before_the_name() {
    let class = Class::new();
    let roster = "学号,姓名\n20231001,张伟\n20231002,王芳\n20231003,Bo Li\n20231004,陈静\n";
    let own = [
        ("张伟 (20231001)", "20231001_张伟.zip"),
        ("王芳 (20231002)", "20231002-王芳.zip"),
        ("Bo Li (20231003)", "20231003_Bo Li (1).zip"),
        ("陈静 (20231004)", "陈静_20231004.zip"),
    ];
    let names = [&own.map(|(_, file)| file)[..], &["20231003_Bo Li.zip"]].concat();
    let in_utf8 = plan(&class, roster, &names, &[]);
    for (student, file) in own {
        in_utf8.ends(0).says(&format!("{student} {file}"));
    }
    // A Chinese Excel saves its tables in GBK.
    class.write("list.csv", encoding_rs::GBK.encode(roster).0);
    class.run(&["../in", "--plan", "--roster", "../list.csv"]).ends(2).complains("CSV UTF-8");

    // Any text may follow both, but it does not tell which attempt is the last.
    let others =
        ["20231001_张伟_4821.zip", "王芳-20231002-lab 1 final.zip", "20231001_张伟_9035.zip"];
    let ran = plan(&class, roster, &others[..2], &[]);
    ran.says(&format!("张伟 (20231001) {}", others[0]))
        .says(&format!("王芳 (20231002) {}", others[1]));
    plan(&class, roster, &others, &[]).ends(1).says("review: 张伟 (20231001): ");

    // The id and the name must agree, and be the only student's in the name.
    let partners = "20231001_张伟_20231002_王芳.zip";
    for file in [
        "20231001_王芳.zip",
        "20231001_王芳_4821.zip",
        "20231009-张伟.zip",
        "20231001_report.zip",
        partners,
    ] {
        plan(&class, roster, &[file], &[]).ends(1).says(&format!("(nobody) {file}"));
    }
}

#[test]
fn each_command_accepts_plain() {
    let class = Class::new();
    plan(&class, "name\na", &["a.zip"], &["--plain"]).ends(0);
    let commands: [&[&str]; 4] = [
        &["merge", "../whole", "../absent"],
        &["one", "../absent"],
        &["unpack", "../absent", "../sources"],
        &["why", "../absent", "a"],
    ];
    for command in commands {
        class.run(&[command, &["--plain"]].concat()).ends(2).complains("absent");
    }
}

#[test]
fn a_deadline_has_a_time_zone_and_minutes_of_grace() {
    let class = Class::new();
    let roster = "name,extension,late days\na,,\nb,,\nc,,\nd,1,\ne,,0\nf,,\n";
    // The clocks in Berlin go back in the night after the deadline, so that day has 25 hours.
    let times = [("a", "24-22-15-59"), ("b", "24-22-16-00"), ("c", "25-22-00-00")];
    let times = times.into_iter().chain([("d", "26-12-00-00"), ("e", "30-00-00-00")]);
    let names: Vec<_> =
        times.map(|(who, at)| format!("P_{who}_attempt_2026-10-{at}_w.zip")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).chain(["f.zip"]).collect();
    let due = ["--due", "2026-10-24 22:00 Europe/Berlin", "--grace", "15"];
    let ran = plan(&class, roster, &names, &due);
    ran.ends(1).says("22:15:59 no\n").says("22:16:00 1 d, -10%").says("25 22:00:00 1 d, -10%");
    ran.says("12:00:00 1 d, -10%").says("30 00:00:00 no\n").says("review: f: its time is unknown");

    let roster = "name,Submission Time\na,2026-10-24 14:15:00 -0600\nb,2026-10-24 14:16:00 -0600\nc,05/10/2026 10:00\n";
    let ran = plan(&class, roster, &["a.zip", "b.zip", "c.zip"], &due);
    ran.says("14:15:00 -0600 no\n").says("14:16:00 -0600 1 d").says("10:00\" cannot be read");
    let roster = "Identifier,Name,Grade,Maximum Grade,Status,Last modified (submission)
Participant 1,A,,10,Submitted,\"Sunday, 25 October 2026, 9:00 AM\"
Participant 2,B,,10,Submitted - Extension granted until: Friday,\"Monday, 26 October 2026, 9:00 AM\"";
    plan(&class, roster, &["A.zip", "B.zip"], &due).ends(0).says("late: A (Participant 1)\n");

    plan(&class, "name\na", &["a.zip"], &due).ends(2).complains("neither the file names nor");
    for wrong in ["2026-10-24 22:00", "2026-10-24 UTC", "2026-10-24 22:00 Europe/Nowhere"] {
        plan(&class, "name\na", &["a.zip"], &["--due", wrong]).ends(2).complains("known time zone");
    }
}

#[test]
fn a_column_about_lateness_is_used_or_stops_the_run() {
    let class = Class::new();
    for title in [
        "Extensions",
        "Slip days",
        "Hours late",
        "HoursLate",
        "Extention",
        "Days late",
        "new deadline",
        "Due",
    ] {
        let ran = plan(&class, &format!("name,late days,{title}\na,,1"), &["a.zip"], &[]);
        ran.ends(2).complains(&format!("{title:?} seems to be about lateness"));
    }
    // Without a known column for lateness, only the title can tell.
    for title in ["迟交天数", "逾期（天）", "是否延期", "截止日期"] {
        let ran = plan(&class, &format!("学号,姓名,{title}\n1,张伟,2"), &["张伟.zip"], &[]);
        ran.ends(2).complains(&format!("{title:?} seems to be about lateness"));
    }
    let roster = "name,Slip days,Latest login,Late quiz (7),Lab (8)\na,,1,1,";
    plan(&class, roster, &["a.zip"], &["--column", "Lab", "--out-of", "5"]).ends(0);
}

#[test]
fn a_scale_is_known_or_stops_the_run() {
    let class = Class::new();
    let canvas =
        |most: &str| format!("Student,ID,Section,P (7)\nPoints Possible,,,\"{most}\"\nA,1,x,");
    for (most, read) in
        [("1.000,00", "1000"), ("1,000.00", "1000"), ("12,5", "12.5"), ("1 000", "1000")]
    {
        plan(&class, &canvas(most), &["A.zip"], &[]).ends(0).says(&format!("become {read};"));
    }
    let others =
        ["Username,P Points Grade\nA,", "Identifier,Name,Grade,Scale\nParticipant 1,A,,Pass"];
    for roster in ["1.000", "0", "", "many"].map(canvas).iter().map(String::as_str).chain(others) {
        plan(&class, roster, &["A.zip"], &[]).ends(2).complains("add --out-of");
        plan(&class, roster, &["A.zip"], &["--out-of", "50"]).ends(0).says("become 50");
    }
}

#[test]
fn groups_work_on_all_platforms() {
    let class = Class::new();
    let roster = "name,username,github,group\nAda Byron,ada,a-b,Team A\nBo Li,bo,b-l,Team A\n";
    for name in [
        "teama_101_9001_work.zip",
        "Team A_13_assignsubmission_file_work.zip",
        "Project 1_Team A_attempt_2026-10-05-23-59-01_work.zip",
        "271-442 - Team A - Bo Li - Oct 5, 2026 1159 PM - work.zip",
        "project-1-team-a",
    ] {
        let ran = plan(&class, roster, &[name], &[]);
        ran.ends(0).says(&format!("(ada) {name} Team A")).says(&format!("(bo) {name} Team A"));
    }
    // Gradescope lists the partners, and the roster needs no group.
    class.write(
        "list.csv",
        "name,email\nAda,ada@example.edu\nBo,bo@example.edu\nCy,cy@example.edu\n",
    );
    fs::remove_dir_all(class.path("in")).unwrap();
    class.hand_in("submission_7", &class.solution());
    class.hand_in("cy", &class.solution());
    class.write(
        "in/submission_metadata.yml",
        "---\nsubmission_7:\n  :submitters:\n  - :name: A. Byron\n    :email: ada@example.edu\n  - :name: Bo\n    :sid: '72'\n  :history:\n  - :name: Cy\n",
    );
    let partners = "partners: Ada (ada@example.edu) + Bo (bo@example.edu)\n";
    class.run(&["unpack", "../in", "../one", "--roster", "../list.csv"]).ends(0).says(partners);
    class.run(&["unpack", "../one", "../two"]).ends(0).says(partners);
    // A typed list counts beside the platform's.
    class.write("in/.partners", "Bo (bo@example.edu) \tCy (cy@example.edu)\r\n");
    let ran = class.run(&["unpack", "../in", "../three", "--roster", "../list.csv"]);
    ran.ends(0).says(partners).says("partners: Bo (bo@example.edu) + Cy (cy@example.edu)\n");
}

#[test]
fn names_that_contradict_each_other_go_to_review() {
    let class = Class::new();
    let canvas = "Student,ID,SIS Login ID\n\"Li, Bo\",1,bo\n\"Roe, Cy\",2,cy\n";
    plan(&class, canvas, &["libo_2_9_w.zip"], &[])
        .ends(1)
        .says("fits Roe, Cy (cy) and Li, Bo (bo)");
    // Without a column for groups, the team's id must not be taken for a participant's.
    let moodle = "Identifier,Name,Grade,Maximum Grade\nParticipant 13,Cy Roe,,10\n";
    let ran = plan(&class, moodle, &["Team A_13_assignsubmission_file"], &[]);
    ran.ends(1).says("(Participant 13) (missing)");
    let twins = ["1-9 - Bo Li - Oct 4, 2026 900 AM", "2-9 - Bo Li - Oct 5, 2026 900 AM"];
    plan(&class, "name\nBo Li", &twins, &[]).ends(1).says("may come from several people");
}

#[test]
fn points_by_hand_reach_the_column_exactly() {
    let class = Class::new();
    for name in ["ann", "bo", "team"] {
        class.write(&format!("in/{name}.zip"), zip(&[(LIB, &class.solution()[LIB])]));
    }
    class.write("list.csv", "name,late days,group\nann,1,\nbo,1,\ncy,,team\ndi,,team\ned,,\n");
    class.write("set.csv", "student,points,reason\nbo,33.33 of 70,appeal\ncy,5/10,appeal\n");
    class.write(
        "report.csv",
        "student,points,reason\nann,12,report\nbo,0,report\nteam,+3,report\ned,9,report\n",
    );
    class.write(
        "oral.csv",
        "student,points,reason\nann,-0.5,oral exam\nbo,1,oral exam\nteam,0,oral exam\n",
    );
    let options = "--no-sandbox --roster ../list.csv --out-of 70 --override ../set.csv --add ../report.csv --add ../oral.csv";
    class.grade(&Vec::from_iter(options.split(' '))).ends(1).says("review: ed: missing");
    let points = |out: &str| {
        let roster = class.read(&format!("{out}/roster.csv")).replace('"', "");
        Vec::from_iter(roster.lines().map(|row| row.rsplit(',').next().unwrap())).join(" ")
    };
    assert_eq!(points("out"), "points 74.50 34.33 38.00 73.00 ");
    class.run(&["merge", "../whole", "../out"]).ends(1);
    assert_eq!(points("whole"), points("out"));
    class.run(&["why", "../out", "ann"]).says("added 12.00 points in the gradebook: report");
    let twice = ["--plan", "--add", "../oral.csv", "--add", "../oral.csv"];
    class.grade(&twice).ends(2).complains("ann gets points for \"oral exam\" twice");
}

#[test]
fn a_report_folder_of_an_earlier_release_keeps_its_decisions() {
    let class = Class::new();
    class.write("in/ann.zip", "");
    class.write(
        "out/gradebook.json",
        r#"{"roster": {"delimiter": 44, "header": ["name"], "rows": [["ann"]]}, "column": null,
            "late_penalty": 5, "overrides": [{"student": "ann", "points": 7.5, "reason": "ill"}],
            "table_names": [], "entries": [{"id": "ann", "upload": "ann.zip", "row": 0, "notes": [], "flags": []}]}"#,
    );
    class.grade(&["--plan"]).ends(0).says("each costs 5%").says("set to 7.50 of 10");
}

#[test]
fn a_personal_deadline_counts_and_other_disagreements_go_to_review() {
    let class = Class::new();
    let due = ["--due", "2026-10-05 23:59 UTC"];
    let moodle =
        "Identifier,Name,Grade,Maximum Grade,Status,Due date,Last modified (submission),extension
1,A,,10,Submitted for grading,9 October 2026 23:59,9 October 2026 10:00
2,B,,10,Submitted for grading - 11 hours late,9 October 2026 23:59,10 October 2026 11:00
3,C,,10,Submitted for grading - 1 day late,5 October 2026 23:59,7 October 2026 00:30";
    let names = ["A.zip", "B.zip", "C.zip"];
    plan(&class, moodle, &names, &due)
        .ends(0)
        .says("10:00 no\n")
        .says("11:00 1 d")
        .says("00:30 2 d");
    let ran = plan(&class, moodle, &names, &["--due", "2026-10-04 23:59 UTC"]);
    ran.ends(1).says("C (3): its late days are 3 by --due, but 2 by its due date");
    let ran = plan(&class, &moodle.replace("11:00", "11:00,4"), &names, &due);
    ran.ends(1).says("B (2): the column `extension` may repeat");

    let gradescope =
        "name,Submission Time,Lateness (H:M:S),late days\nA,2026-10-07 10:00:00 +0000,00:00:00,";
    plan(&class, gradescope, &["A.zip"], &due).ends(1).says("2 by --due, but 0 by the platform");
    plan(&class, &format!("{gradescope}0"), &["A.zip"], &due).ends(0);
    let pair = "name,group,late days\na,t,2\nb,t,";
    plan(&class, pair, &["t.zip"], &[])
        .ends(1)
        .says("b: its late days are 0, but 2 for the partner a");
    plan(&class, &format!("{pair}0"), &["t.zip"], &[]).ends(0);
}

#[test]
fn a_later_report_does_not_replace_the_code() {
    let class = Class::new();
    for (later, chosen) in [("/r.PDF", "21:00"), (" - r.pdf", "21:00"), ("/lib.rs", "21:05")] {
        let later = format!("4-9 - Bo Li - Oct 5, 2026 905 PM{later}");
        let names = ["4-9 - Bo Li - Oct 5, 2026 900 PM/w.zip", &later];
        plan(&class, "name\nBo Li", &names, &[]).ends(0).says(chosen);
    }
}

#[test]
fn tables_are_read_as_people_save_them() {
    let class = Class::new();
    let canvas = "LastName,FirstName,ID,SIS Login ID,P（7）\nPoints Possible,,,,50\nLi,Bo,101.0,bo,\nStudent,Test,9.0,f0,";
    class.write("add.csv", "student,points,reason\n101.0,−2,oral");
    let ran = plan(&class, canvas, &["libo_101_9_w.zip"], &["--add", "../add.csv"]);
    ran.ends(0).says("become 50").says("-2 (oral)");
    plan(&class, canvas, &["bo.zip"], &["--override", "../add.csv"])
        .ends(2)
        .complains("not a score");
    plan(&class, "username,github_id\na-b,1\ncd,2", &["ds-kv-a-b", "ds-kv-cd"], &[]).ends(0);
    plan(&class, "name,Assignment: P (Percentage)\na,-", &["a.zip"], &[])
        .ends(2)
        .complains("\"Real\"");
}

#[test]
fn a_lab_section_does_not_make_partners() {
    let class = Class::new();
    class.write("list.csv", "name,group\nann,lab\nbo,lab\ncy,team\ndi,team\n");
    for name in ["ann", "bo", "team"] {
        class.hand_in(name, &class.solution());
    }
    class.run(&["unpack", "../in", "../one", "--roster", "../list.csv"]).ends(0);
    assert_eq!(class.read("one/.partners"), "cy\tdi\n");
}

#[test]
fn absent_points_by_hand_are_not_zero() {
    let class = Class::new();
    let roster = "Student,ID,SIS Login ID,P (7)\nPoints Possible,,,100\nA,1,a,\nB,2,b,\nC,3,c,EX";
    let run = |out_of: &str, rows: [&str; 2]| {
        for (file, rows) in ["oral.csv", "report.csv"].iter().zip(rows) {
            class.write(file, format!("student,points,reason\n{rows}"));
        }
        let options = ["--out-of", out_of, "--add", "../oral.csv", "--add", "../report.csv"];
        plan(&class, roster, &["a.zip", "b.zip", "c.zip"], &options)
    };
    run("50", ["a,45,oral", ""])
        .ends(1)
        .says("review: B (b): oral.csv has no points")
        .says("doubt: B (b)\n");
    run("50", ["a,45,oral\nb,0,oral", "b,3,report"])
        .ends(1)
        .says("A (a): report.csv has no points");
    run("100", ["a,,oral", ""]).ends(1).says("A (a): oral.csv has no points");
    // A bonus and a penalty are exceptions.
    run("100", ["a,2,bonus", ""]).ends(0);
    run("50", ["a,45,oral\nb,0,oral", "b,-3,late report"]).ends(0);
}

#[test]
fn a_roster_that_is_older_than_the_download_is_not_believed() {
    let class = Class::new();
    let moodle = "Identifier,Name,Grade,Maximum Grade";
    let gradescope = "name,Total Score,Max Points,Submission ID,Submission Time";
    let metadata =
        "submission_8:\n  :submitters:\n  - :name: A\n  :created_at: 2026-10-07 10:00:00 Z\n";
    for (header, row, file, why) in [
        (
            &*format!("{moodle},Status"),
            "1,A,,10,No submission - Assignment is overdue",
            "A.zip",
            "lists no",
        ),
        (&format!("{moodle},Last modified (submission)"), "1,A,,10,-", "A.zip", "lists no"),
        (gradescope, "A,,10,,", "submission_8", "lists no"),
        (gradescope, "A,,10,7,", "submission_8", "lists another"),
        (gradescope, "A,,10,8,2026-10-07 10:00:00 -0600", "submission_8", "lists another"),
        (
            "name,Submission Time",
            "A,2026-10-05 10:00",
            "P_A_attempt_2026-10-07-10-00-00_w.zip",
            "lists another",
        ),
        ("Student,ID,SIS Login ID", "A,1,a", "a_LATE_1_9_w.zip", "Canvas marks it as late; enter"),
    ] {
        let run = |days: &str| {
            let roster = format!("{header},late days\n{row},{days}");
            plan(&class, &roster, &[file], &[]);
            class.write("in/submission_metadata.yml", metadata);
            class.write("old.csv", roster);
            class.grade(&["--plan", "--roster", "../old.csv"])
        };
        run("").ends(1).says(why);
        run("2").ends(0).says("2 d, -20%");
    }
}

#[test]
fn a_list_with_late_days_has_no_unknown_numbers() {
    let class = Class::new();
    for cell in ["2", "+1 day", "10/9", "\"Fri, Oct 9\""] {
        let ran = plan(&class, &format!("name,late days,Mercy\na,3,{cell}"), &["a.zip"], &[]);
        ran.ends(2).complains("\"Mercy\" seems to be about lateness");
        plan(&class, &format!("name,Mercy\na,{cell}"), &["a.zip"], &[]).ends(0);
    }
    plan(&class, "name,late days,Room,points\na,3,B2,7", &["a.zip"], &[]).ends(0);
}

#[test]
fn the_tables_of_gradescope_and_classroom_are_understood() {
    let class = Class::new();
    let roster = "username,github_id,role,late days\nada,1,student,\nprof,2,teacher,";
    plan(&class, roster, &["kv-ada", "scores.csv"], &[])
        .ends(0)
        .says("1 student, and 1 submission");
    let roster = "name,Total Score,Max Points,Submission ID\nA,8,8,7";
    plan(&class, roster, &["submission_7"], &["--out-of", "50"])
        .ends(2)
        .complains("exceeds the 8 points");
}

#[test]
fn a_list_with_late_days_may_number_its_sections() {
    let class = Class::new();
    let with = |title| plan(&class, &format!("name,late days,{title}\na,3,2"), &["a.zip"], &[]);
    for title in ["section", "Lab Section", "Class no.", "Year", "班级", "班号", "年級"] {
        with(title).ends(0).says("3 d, -30%");
    }
    for title in ["Section extension", "Class days", "班级延期"] {
        with(title).ends(2).complains("seems to be about lateness");
    }
}

#[test]
fn canvas_joins_the_numbers_in_the_name_of_a_group() {
    const FILE: &str = "project117_11_901_work.zip";
    let class = Class::new();
    for header in ["Student,ID,SIS Login ID,group", "name,id,username,group"] {
        let pair = format!("{header}\nA,11,a,Project 1 17\nB,12,b,Project 1 17\n");
        plan(&class, &pair, &[FILE], &[]).ends(0).says(&format!("B (b) {FILE}"));
        // A name that a person has typed keeps its numbers apart.
        plan(&class, &pair, &["project117.zip"], &[]).ends(1).says("(nobody) project117.zip");
        for alike in ["Project 11 7", "Project 117"] {
            let ran = plan(&class, &format!("{pair}C,13,c,{alike}\n"), &[FILE], &[]);
            ran.ends(1).says(&format!("(nobody) {FILE}")).says(&format!("the group {alike}"));
        }
    }
}

#[test]
fn a_translated_worksheet_must_be_exported_in_english() {
    const ADVICE: &str = "export it in English";
    let class = Class::new();
    let files = ["Bo Li_7_assignsubmission_file_w.zip", "Cy Roe_8_assignsubmission_file_w.zip"];
    let german = "ID,Vollständiger Name,Status,Bewertung\nTeilnehmer/in7,Bo Li,Abgegeben,\n";
    plan(&class, german, &files, &[]).ends(1).says(ADVICE);
    let french = "Identifiant,Nom complet,Statut,Note\nParticipant7,Bo Li,Remis,\n";
    plan(&class, french, &files, &[]).ends(2).complains(ADVICE);

    let of_another_class = "Identifier,Full name,Grade,Maximum Grade\nParticipant 1,Di Poe,,10\n";
    for roster in ["name\nBo Li\n", of_another_class] {
        let ran = plan(&class, roster, &files, &[]);
        assert!(!ran.ends(1).out.contains(ADVICE), "{}", ran.out);
    }
}
