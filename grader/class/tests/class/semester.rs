//! Runs the commands of the page "A semester" on the toy course, and tests what that page relies on.

mod copies;
mod twice;

use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::Command;

use grader::grading::cargo_build;
use grader::grading::verdict::Status;
use grader::model::tree;
use grader::model::workspace::Workspace;

use crate::support::{Class, LIB, Ran, can_make_rooms, whole};

const PAGE: &str = include_str!("../../../../docs/src/semester.md");
const WEEKS: &str = include_str!("../../../../docs/src/weeks.md");

/// Sends `cargo grade` to the programs of this clone, because the toy course has no grader.
const CARGO: &str = r#"
cargo() {
    [ $1 = grade ] || return 0 # The toy course has nothing to fetch.
    shift
    case "$*" in
    *--own-raft*) ;; # The toy course has one track.
    class*) shift; "$CLASS" "$@" || [ $? = 1 ] ;; # José always needs a review.
    *) "$AUTHOR" "$@" ;;
    esac
}
"#;

/// The part of the students. Ada solves everything. Zoë fails the first assignment in
/// part, and takes the checkpoint; she is a day late. José hands in nothing.
const STUDENTS: &str = r#"
mkdir $A/download
for student in byronada_11 mullerzoe_LATE_12; do (
    [ $N = 2 ] || cp -r ../starter ../$student
    cd ../$student
    [ $N = 1 ] || cargo grade upgrade $A/checkpoint --checkpoint --keep-passing
    cp ../$N${student%%_*}.rs kv/src/lib.rs
    cargo grade pack $A/download/${student}_90_submission.zip
) done
"#;

/// The part of Canvas, which knows nothing of late days.
const EXPORT: &str = r#"
cat > $A/export.csv <<END
Student,ID,SIS Login ID,Section,Assignment 1 (71),Assignment 2 (72)
    Points Possible,,,,100,100
"Byron, Ada",11,ada,A,,
"Müller, Zoë",12,zoe,A,,
"Núñez, José",13,jose,A,,
END
"#;

/// The column that the instructor types into each export.
const LATE_DAYS: &str = "sed -i '1s/$/,late days/; /Zoë/s/$/,1/' $A/export.csv\n";

/// The instructor's part. The first upload lacks Zoë's conversation.
const CONVERSATIONS: [&str; 2] = [
    "sed -i '/Ada/s/\"\"/45/' $A/report/oral.csv\n",
    "sed -i '/Zoë/s/\"\"/30/' $A/report/oral.csv\n",
];

/// The part of Slurm, with an array of two tasks. The script is that of this clone.
const SLURM: &str = r#"
sbatch() {
    while [[ $1 == --* ]]; do shift; done
    shift
    for task in 1 2; do
        SLURM_ARRAY_TASK_ID=$task SLURM_ARRAY_TASK_COUNT=2 SLURM_JOB_ID=$$ TMPDIR=$PWD/../node \
            sh grader/class/manifests/slurm.sh "$@"
    done
}
"#;

/// The commands of the page.
struct Page {
    hand_out: &'static str,
    begin: &'static str,
    checkpoint: &'static str,
    plan: &'static str,
    grade: &'static str,
    similar: &'static str,
    before_similar_again: &'static str,
    upload: &'static str,
    grade_with_conversations: &'static str,
    add_conversations: &'static str,
    cluster: &'static str,
    appeal: &'static str,
}

impl Page {
    fn read() -> Self {
        let mut blocks = PAGE.split("```sh\n").skip(1).filter_map(|b| b.split("```").next());
        // The toy course has no exams, and a test must not change the machine's Rust.
        let is_followed = |block: &&str| !block.contains("grade exam") && !block.contains("rustup");
        let mut next = || blocks.find(is_followed).unwrap();
        let page = Page {
            hand_out: next(),
            begin: next(),
            checkpoint: next(),
            plan: next(),
            grade: next(),
            similar: next(),
            before_similar_again: next(),
            upload: next(),
            grade_with_conversations: next(),
            add_conversations: next(),
            cluster: next(),
            appeal: next(),
        };
        assert_eq!(blocks.next(), None);
        page
    }

    /// Returns the commands that begin another assignment than the first.
    fn begin(&self, stages: &str, column: &str) -> String {
        self.begin.replace("N=1", &format!("N={stages}")).replace("Assignment 1", column)
    }
}

/// A row of the page's table of columns.
struct Column {
    title: &'static str,
    week: &'static str,
    stages: &'static str,
    /// The percentage of the grade with exams, and with conversations.
    shares: [u32; 2],
}

fn columns() -> Vec<Column> {
    let column = |row: &'static str| {
        let cells: Vec<&str> = row.split('|').map(|c| c.trim_matches([' ', '`', '%'])).collect();
        let shares = [cells[5], cells[6]].map(|share| share.parse().unwrap());
        Column { title: cells[1], week: cells[2], stages: cells[3], shares }
    };
    PAGE.lines().filter(|line| line.ends_with("% |")).map(column).collect()
}

/// Creates a toy course, and the code that [`STUDENTS`] hand in.
fn semester() -> Class {
    let mut build = cargo_build::command(&clone().root);
    assert!(build.args(["build", "-qp", "author"]).status().unwrap().success());
    let class = Class::new();
    let right = "if key.is_empty() { return None; }";
    for (file, code) in [
        ("1byronada", right),
        ("1mullerzoe", "return None;"),
        ("2byronada", right),
        ("2mullerzoe", ""),
    ] {
        class.write(&format!("{file}.rs"), &class.with_get(code)[LIB]);
    }
    class
}

fn clone() -> Workspace {
    Workspace::find(Path::new(env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// Runs commands in the toy course, until one fails. Returns all that they print.
fn follow(class: &Class, commands: &[&str]) -> String {
    let mut shell = Command::new("bash");
    shell.args(["-exc", &(CARGO.to_owned() + &commands.concat())]);
    shell.envs(class.command(&[]).get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell.env("CLASS", env!("CARGO_BIN_EXE_grade-class"));
    shell.env("AUTHOR", clone().target().join("debug/grade-author"));
    let ran = Ran::of(shell.current_dir(class.path("course")));
    ran.ends(0);
    ran.out + &ran.err
}

#[track_caller]
fn assert_upload(class: &Class, number: usize, [ada, zoe]: [&str; 2]) {
    let roster = class.read(&format!("assignment-{number}/report/roster.csv")).replace('"', "");
    for row in [&format!("ada,A,{ada}\r"), &format!("zoe,A,{zoe}\r"), "jose,A,\r"] {
        assert!(roster.contains(row), "no {row} in {roster}");
    }
}

#[test]
fn the_shares_add_up_and_agree_with_the_weeks() {
    let columns = columns();
    for way in 0..2 {
        assert_eq!(columns.iter().map(|column| column.shares[way]).sum::<u32>(), 100);
    }
    for Column { title, week, stages, shares: [share, _] } in &columns {
        let text = WEEKS.split("## Week ").find(|text| text.starts_with(&format!("{week}:")));
        let line = text.unwrap().lines().find(|line| line.contains(&title.to_lowercase()));
        let line = line.unwrap_or_else(|| panic!("week {week} lacks {title}"));
        assert!(stages.is_empty() || line.contains(&format!("`--stages {stages}`")), "{line}");
        let has_share = [" ", "("].iter().any(|start| line.contains(&format!("{start}{share}%")));
        assert_eq!(has_share, *share > 0, "{line}");
    }
    assert_eq!(WEEKS.matches('%').count(), columns.iter().filter(|c| c.shares[0] > 0).count());
}

#[test]
fn each_assignment_and_milestone_of_the_real_course_has_a_plan() {
    let page = Page::read();
    let class = Class::new();
    let columns = columns();
    let titles = (70..).zip(&columns).map(|(id, column)| format!(",{} ({id})", column.title));
    let (titles, points) = (titles.collect::<String>(), ",100".repeat(columns.len()));
    class.write(
        "export.csv",
        format!("Student,ID,Section{titles}\nPoints Possible,,{points}\nAda,11,A"),
    );
    let download = "mkdir $A/download; touch $A/download/ada.zip; cp ../export.csv $A\n";
    let to_the_clone = format!("A=$PWD/$A; cd '{}'\n", clone().root.display());
    for Column { title, stages, .. } in columns.iter().filter(|c| !c.stages.is_empty()) {
        let said =
            follow(&class, &[&page.begin(stages, title), download, &to_the_clone, page.plan]);
        assert!(said.contains(&format!("\"{title} (")), "{said}");
    }
}

#[test]
fn the_commands_of_the_page_lead_to_the_upload() {
    let Some(_alone) = can_make_rooms() else { return };
    let (page, class) = (Page::read(), semester());
    let begin = [page.hand_out, page.begin, STUDENTS].concat();
    let grade = [EXPORT, LATE_DAYS, page.plan, page.grade, page.similar].concat();
    // There is no list of partners here.
    let again = [page.before_similar_again, page.similar].concat();
    let forgetful = format!("{EXPORT}if {}then exit 1; fi\n", page.upload);
    let upload = [EXPORT, LATE_DAYS, page.upload].concat();
    let said = follow(&class, &[&begin, &grade, &again, &forgetful, &upload, page.appeal]);
    assert!(said.contains("error: the roster lacks the `late days`"), "{said}");
    assert!(said.contains("identical to the earlier record"), "{said}");
    assert_upload(&class, 1, ["100.00", "45.00"]);
    assert!(class.read("assignment-1/similar.html").contains("is compared: kv/src"));
}

#[test]
fn the_commands_for_conversations_lead_to_the_upload() {
    let Some(_alone) = can_make_rooms() else { return };
    let (page, class) = (Page::read(), semester());
    for (number, zoe) in [(1, "52.50"), (2, "75.00")] {
        let begin = page.begin(&number.to_string(), &format!("Assignment {number}"));
        let first = if number == 1 { [page.hand_out, &begin] } else { [&begin, page.checkpoint] };
        let grade =
            [STUDENTS, EXPORT, LATE_DAYS, page.plan, page.grade_with_conversations].concat();
        let upload = CONVERSATIONS.map(|points| [points, page.add_conversations].concat()).concat();
        let said =
            follow(&class, &[&first.concat(), &grade, EXPORT, LATE_DAYS, &upload, page.appeal]);
        for part in [
            "min left",
            "0 of 3 records are new",
            "identical to the earlier record",
            "review: Núñez, José (jose): missing",
            "review: Müller, Zoë (zoe): oral.csv has no points",
        ] {
            assert!(said.contains(part), "no {part:?} in {said}");
        }
        assert_eq!(said.matches("passes, and stays").count(), number - 1, "{said}");
        assert_upload(&class, number, ["95.00", zoe]);
        let folder = format!("assignment-{number}/report/submissions/Byron, Ada (ada)");
        let sheet = class.read(&format!("{folder}/conversation.txt"));
        assert_eq!(sheet.contains("checks `key.is_empty()`"), number == 1, "{sheet}");
    }
}

/// Makes the scripts of a cluster find the `cargo` of [`add_cluster_scripts`].
const TO_SCRIPTS: &str = "chmod +x ../bin/cargo; PATH=$PWD/../bin:$PATH\n";

fn add_cluster_scripts(class: &Class) {
    for script in ["slurm.sh", "shard.sh"] {
        let path = format!("grader/class/manifests/{script}");
        class.write(&format!("course/{path}"), clone().read(&path).unwrap());
    }
    // A script does not see the function `cargo`. The grader's own calls go to the real program.
    let real = env!("CARGO");
    let cargo =
        format!("[ \"$1\" = grade ] || exec '{real}' \"$@\"\nshift 2\nexec \"$CLASS\" \"$@\"");
    class.write("bin/cargo", format!("#!/bin/sh\n{cargo}\n"));
}

#[test]
fn two_shards_lead_to_the_report_of_a_single_run() {
    let Some(_alone) = can_make_rooms() else { return };
    let (page, class) = (Page::read(), semester());
    add_cluster_scripts(&class);

    let upload = [&CONVERSATIONS.concat(), page.add_conversations].concat();
    let single = [page.grade_with_conversations, &upload, "mv $A/report $A/single\n"].concat();
    let cluster = page.cluster.replace("partial", "partial --out-of 50 --conversations");
    let begin = [page.hand_out, page.begin, STUDENTS, EXPORT, LATE_DAYS, page.plan].concat();
    follow(&class, &[&begin, &single, TO_SCRIPTS, SLURM, &cluster, &upload]);

    assert_upload(&class, 1, ["95.00", "52.50"]);
    assert!(class.path("assignment-1/shards/2/class.csv").exists());
    let [single, joined] = ["single", "report"].map(|f| whole(&class.path("assignment-1").join(f)));
    assert!(single.iter().any(|(name, _)| name.ends_with("conversation.txt")));
    for (one, other) in single.iter().zip(&joined) {
        assert!(one == other, "{} differs from {}", one.0, other.0);
    }
    assert_eq!(single.len(), joined.len());
}

/// Returns all files that the student "bo" gets.
fn feedback(class: &Class) -> String {
    let mut zip =
        zip::ZipArchive::new(fs::File::open(class.path("out/feedback.zip")).unwrap()).unwrap();
    let mut text = class.read("out/submissions/bo/index.html");
    zip.by_index(0).unwrap().read_to_string(&mut text).unwrap();
    text + &class.read("out/submissions/bo/results.json")
}

#[test]
fn a_private_test_counts_and_stays_secret_until_the_full_feedback() {
    const PRIVATE: &str = "course/kv-suite/src/stage1/private.rs";
    let class = Class::new();
    let test = "// graded: 1 after 1.get\n/// A secret rule.\nfn a_secret_key() -> &'static str { \"get secret\" }";
    class.write(PRIVATE, format!("{test}\npub fn question() -> &'static str {{ a_secret_key() }}"));
    let judge = "course/kv-suite/src/bin/kv-judge.rs";
    class.replace(
        judge,
        "other => panic!(\"no such test: {other}\")",
        "_ => subject.expect(private::question(), \"none\")",
    );
    class.replace(judge, "fn main", "#[path = \"../stage1/private.rs\"]\nmod private;\nfn main");
    let weight =
        "[stage.weights]\n\"stage1::private::a_secret_key\" = 4\n\n[[stage.hole]]\nid = \"1.put\"";
    class.replace("course/grader/course.toml", "[[stage.hole]]\nid = \"1.put\"", weight);

    let course = Workspace::find(&class.path("course")).unwrap();
    let starter =
        author::handout::starter(&course, &course.course().unwrap(), &Default::default()).unwrap();
    assert!(starter.keys().all(|path| !tree::text(&starter, path).unwrap().contains("secret")));

    class.hand_in("bo", &class.with_get("assert!(key.len() == 1, \"{key}\");"));
    let grade = |more: &[&str]| {
        class.grade(&[&["--no-sandbox", "--hidden-seeds", "987654"], more].concat())
    };
    for options in [&[][..], &["--feedback", "partial"]] {
        grade(options).ends(0);
        let text = feedback(&class);
        assert!(text.contains("7.00 of 10") && text.contains("a private test"), "{text}");
        assert!(!text.contains("secret") && !text.contains("987654"), "{text}");
    }
    grade(&["--feedback", "full"]).says("0 of 1 records are new");
    assert!(["A secret rule", "987654"].iter().all(|part| feedback(&class).contains(part)));
    assert!(!class.read("out/submissions/bo/results.json").contains("secret"));
    grade(&[]).ends(0);
    assert!(feedback(&class).contains("987654"));

    class.replace(PRIVATE, "get secret", "get s");
    grade(&[]).says("7.00 -> 10.00");
}

#[test]
fn the_time_limit_leaves_the_rest_undecided_until_the_next_run() {
    let class = Class::new();
    class.hand_in("bo", &class.solution());
    class.grade(&["--no-sandbox", "--time-limit", "0"]).ends(1).says("needs a regrade");
    let score = class.score("bo");
    assert!(
        score.stages.iter().flat_map(|s| &s.tests).all(|t| t.ours.verdict == Status::Undecided)
    );
    assert!(score.builds.is_empty() && feedback(&class).contains("These points are not final"));
    class.grade(&["--no-sandbox", "--time-limit", "100000"]).ends(0).says("10.00 of 10");
}
