//! Tests the checkpoints of the real course, without building it: a student takes one, and a class
//! merges one.

use author::handout::{Scope, starter};
use grader::model::base::{BASE, Base};
use grader::model::tree::{self, Files};
use grader::model::{given, holes};

use crate::real::{trees, written};
use crate::support::{Course, write_holes};

const STORE: &str = "project1-standalone/src/storage/standalone.rs";
const HELPERS: &str = "project1-standalone/src/helpers.rs";
const LOG: &str = "project2-raftkv/raft/src/log.rs";
const SNAPSHOT: &str = "project2-raftkv/raft/src/snapshot.rs";

fn sources(course: &Course) -> Files {
    let mut files = tree::read_course(&course.root).unwrap();
    files.retain(|path, _| path.starts_with("project"));
    files
}

#[test]
fn a_checkpoint_replaces_earlier_work_and_keeps_later_work() {
    let (reference, plain) = &trees().holes;
    let scope = Scope { checkpoint: Some("2b".into()), ..Scope::default() };
    let files = starter(reference, &reference.course().unwrap(), &scope).unwrap();
    let (checkpoint, course) = (written("checkpoint", &files), written("behind", plain));
    write_holes(&course, STORE, "1", "broken(");
    course.write(HELPERS, "pub fn my_helper() {}\npub fn my_unused_helper() {}\n");
    write_holes(&course, LOG, "2AB", "broken(");
    write_holes(&course, LOG, "2CA", "later()");
    write_holes(&course, SNAPSHOT, "2CA", "my_helper()");
    let (before, dir) = (sources(&course), checkpoint.root.to_str().unwrap());

    course.grade(&["upgrade", dir]).ends(1).says("add --checkpoint");
    course.grade(&["upgrade", dir, "--checkpoint", "--dry-run"]).ends(0);
    assert!(sources(&course) == before && !course.root.join("old-code").exists());

    let ran = course.grade(&["upgrade", dir, "--checkpoint"]);
    ran.ends(0).says("your code in 3 files").says("snapshot.rs calls `my_helper`").omits("unused");
    write_holes(&checkpoint, LOG, "2CA", "later()");
    write_holes(&checkpoint, SNAPSHOT, "2CA", "my_helper()");
    assert!(sources(&course) == sources(&checkpoint), "{}", course.read(LOG));
    for file in [STORE, HELPERS, LOG] {
        assert_eq!(course.read(&format!("old-code/1/{file}.old")).as_bytes(), before[file]);
    }

    // The class's next hand-out has no checkpoint.
    let (next, solved) = (written("next", plain), course.read(LOG));
    let next = next.root.to_str().unwrap();
    course.grade(&["upgrade", next, "--checkpoint"]).ends(2).complains("not a checkpoint");
    course.grade(&["upgrade", next]).ends(0);
    assert_eq!((course.read(LOG), holes::calls(&course.read(STORE))), (solved, vec![]));
}

#[test]
fn only_the_stages_before_a_handout_stay_in_it() {
    let (reference, _) = &trees().holes;
    let course = reference.course().unwrap();
    let scope = Scope { stages: vec!["3".into()], ..Scope::default() };
    let staged = written("staged", &starter(reference, &course, &scope).unwrap());
    staged.grade(&["list", "0", "2", "2x"]).ends(0).says("stage 2AA").says("stage 0");
    staged.grade(&["list"]).ends(0).says("stage 3A").omits("stage 2");
    staged.grade(&["list", "4"]).ends(2);
    let scope = Scope { stages: vec!["2".into()], ..Scope::default() };
    assert_eq!(scope.missing(&course).unwrap(), ["1"]);
}

/// Returns the record of a starter.
fn record(starter: &Files) -> Base {
    serde_json::from_slice(&starter[BASE]).unwrap()
}

fn as_files(record: &Base) -> Files {
    record.sources.iter().map(|(path, text)| (path.clone(), text.clone().into())).collect()
}

#[test]
fn a_class_replaces_the_given_code_around_the_solutions_of_an_older_checkpoint() {
    for (reference, plain) in [&trees().holes, &trees().track] {
        let scope = Scope { checkpoint: Some("4c".into()), ..Scope::default() };
        let today = record(&starter(reference, &reference.course().unwrap(), &scope).unwrap());
        let mut older = today.clone();
        older.sources.values_mut().for_each(|text| text.insert_str(0, "use crate::removed;\n"));
        let starter = as_files(&record(plain));
        older.sources.retain(|path, _| starter.contains_key(path));

        let mut sources = as_files(&older);
        assert_eq!(given::upgrade(&mut sources, &older, &starter), [""; 0]);
        let solved = today.sources.iter().filter(|(_, text)| text.contains("BEGIN SOLUTION"));
        for (path, expected) in solved {
            // An open hole has its guide, and a solved one has none.
            let is_code = |line: &&str| !line.trim_start().starts_with("///");
            let merged = tree::text(&sources, path).unwrap().lines().filter(is_code);
            assert!(merged.eq(expected.lines().filter(is_code)), "{path} differs");
        }
    }
}

#[test]
fn a_checkpoints_file_that_cannot_be_merged_stays_and_is_named() {
    let solved = "fn get() {\n    // BEGIN SOLUTION 1.get\n    found()\n    // END SOLUTION\n}\n";
    let open = "fn get() {\n    crate::hole(\"1.get\", ())\n}\n";
    let cases = [
        (format!("// BEGIN SOLUTION 1.get\nuse helper;\n{solved}"), open.to_owned()),
        (solved.to_owned(), open.replace("fn get", "fn renamed")),
    ];
    for (original, newer) in cases {
        let sources = [(STORE.to_owned(), original)].into();
        let older = Base { course: "0.0.1".into(), sources, ..Base::default() };
        let mut sources = as_files(&older);
        let conflicts =
            given::upgrade(&mut sources, &older, &[(STORE.into(), newer.into())].into());
        assert_eq!((conflicts, sources), (vec![STORE.to_owned()], as_files(&older)));
    }
}
