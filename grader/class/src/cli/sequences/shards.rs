//! Tests that a student stays in one shard, and that `merge` notices a student in none.

use grader::model::tree::Files;

use super::facts::inside;
use super::instructor::class;
use super::program::{Program, Ran};
use super::releases::as_of_0_1_19;

const FIRST: [&str; 4] = ["ada", "bo", "cy", "di"];
/// Abe sorts before the others. His hash puts him into the first shard.
const WITH_ABE: [&str; 5] = ["abe", "ada", "bo", "cy", "di"];

/// The folders of two shards.
#[derive(Clone)]
struct Cluster<'a> {
    program: &'a Program,
    folders: [Files; 2],
    has_roster: bool,
}

impl<'a> Cluster<'a> {
    /// Grades the first students.
    fn new(program: &'a Program, has_roster: bool) -> Self {
        let mut cluster = Cluster { program, folders: Default::default(), has_roster };
        assert_eq!(cluster.run(1, &FIRST), ["ada", "cy"]);
        assert_eq!(cluster.run(2, &FIRST), ["bo", "di"]);
        cluster
    }

    /// Runs a shard on these students. Returns those whom it has graded.
    fn run(&mut self, number: usize, students: &[&str]) -> Vec<String> {
        let mut files = inside("out", &self.folders[number - 1]);
        files.insert("export.csv".into(), format!("username\n{}\n", students.join("\n")).into());
        for student in students {
            files.insert(format!("download/{student}/kv/src/lib.rs"), "// Full\n".into());
        }
        let shard = format!("--shard {number}/2");
        let command = match self.has_roster {
            true => class(&shard),
            false => format!("class ./download --out ./out --work ./work {shard}"),
        };
        let ran = self.program.run(command, files);
        self.folders[number - 1] = ran.out;
        let graded = ran.said.lines().filter(|line| line.contains("10.00 of 10"));
        graded.map(|line| line.split_whitespace().nth(1).unwrap().to_owned()).collect()
    }

    fn run_both(&mut self, students: &[&str]) -> Vec<String> {
        [self.run(1, students), self.run(2, students)].concat()
    }

    fn merge(&self) -> Ran {
        let mut files = inside("1", &self.folders[0]);
        files.extend(inside("2", &self.folders[1]));
        self.program.run("class merge ./out ./1 ./2".into(), files)
    }

    #[track_caller]
    fn merges(&self, records: usize) {
        let Ran { end, said, .. } = self.merge();
        assert_eq!(end, Ok(std::process::ExitCode::SUCCESS), "{said}");
        assert!(said.contains(&format!("{records} records are in")), "{said}");
    }
}

#[test]
fn only_a_student_who_joins_is_graded() {
    let program = Program::new();
    let today = Cluster::new(&program, true);
    let older = Cluster { folders: today.folders.each_ref().map(as_of_0_1_19), ..today };
    for mut cluster in [today, older] {
        assert_eq!(cluster.run_both(&WITH_ABE), ["abe"]);
        cluster.merges(5);
        assert_eq!(cluster.run_both(&["abe", "bo", "cy", "di"]), [""; 0]);
        cluster.merges(4);
        assert_eq!(cluster.run_both(&["aaron", "abe", "ada", "bo", "cy", "di"]), ["aaron"]);
        cluster.merges(6);
    }
}

#[test]
fn merge_names_a_student_whose_shard_was_not_repeated() {
    let program = Program::new();
    for has_roster in [false, true] {
        let mut cluster = Cluster::new(&program, has_roster);
        assert_eq!(cluster.run(2, &WITH_ABE), [""; 0]);
        let Ran { end, said, .. } = cluster.merge();
        match end {
            Ok(_) => assert!(!has_roster && said.contains("No shard has graded abe."), "{said}"),
            Err(why) => assert!(why.contains("only one lists abe; run all shards"), "{why}"),
        }
        assert_eq!(cluster.run(1, &WITH_ABE), ["abe"]);
        cluster.merges(5);
    }
}

#[test]
fn merge_names_the_students_that_a_shard_in_a_new_folder_leaves_out() {
    let program = Program::new();
    let mut cluster = Cluster::new(&program, true);
    cluster.folders[1].clear();
    assert_eq!(cluster.run_both(&WITH_ABE), ["abe", "ada", "cy"]);
    let Ran { end, said, .. } = cluster.merge();
    assert_eq!(end, Ok(std::process::ExitCode::FAILURE));
    assert!(said.contains("No shard has graded bo, di."), "{said}");

    // The message offers to grade them in the joined report.
    let mut files = inside("out", &cluster.merge().out);
    for student in WITH_ABE {
        files.insert(format!("download/{student}/kv/src/lib.rs"), "// Full\n".into());
    }
    let said = program.run("class ./download --out ./out --work ./work".into(), files).said;
    assert!(said.contains("2 of 5 records are new"), "{said}");
}

#[test]
fn a_new_surname_keeps_its_shard_and_its_history() {
    let program = Program::new();
    // Whatever their hashes are, some of these ids would belong to the second shard.
    for surname in ["King", "Lovelace", "Noel", "Milbanke"] {
        let mut files = Files::new();
        files.insert("download/bo/kv/src/lib.rs".into(), "// Full\n".into());
        files.insert("set.csv".into(), "student,points,reason\nada,0,Missing\n".into());
        files.insert("export.csv".into(), "name,id\nAda Byron,ada\nBo Li,bo\n".into());
        let command = class("--shard 1/2 --override ./set.csv");
        files.extend(inside("out", &program.run(command.clone(), files.clone()).out));
        files.insert("export.csv".into(), format!("name,id\nAda {surname},ada\nBo Li,bo\n").into());
        files.insert("download/ada/kv/src/lib.rs".into(), "// Full\n".into());
        let said = program.run(command, files).said;
        assert!(said.contains(&format!("review: Ada {surname} (ada): since the")), "{said}");
    }
}

#[test]
fn shards_with_different_attempts_are_not_joined() {
    let program = Program::new();
    let mut cluster = Cluster::new(&program, true);
    let book = cluster.folders[1].get_mut("gradebook.json").unwrap();
    *book = String::from_utf8_lossy(book).replace("\"upload\": \"bo", "\"upload\": \"bo-2").into();
    assert!(cluster.merge().end.is_err_and(|why| why.contains("has other files of bo")));
}
