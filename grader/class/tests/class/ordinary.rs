//! Tests submissions as students really hand them in, and regrading. `examples/ways.py` tries many
//! more forms on the real course.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use grader::model::base::BASE;
use grader::model::tree::{self, Files};

use crate::refusals::zip;
use crate::support::{Class, LIB};

const KEYS: &str = "kv/src/keys.rs";
const CLOCK: &str = "kv/src/clock.rs";

/// Creates a class whose course has a given file and a fixed file.
fn with_given_files() -> Class {
    let class = Class::new();
    let given = format!("given = [{KEYS:?}, {CLOCK:?}]\npoints = 6");
    class.replace("course/grader/course.toml", "points = 6", &given);
    class.write("course/grader/fixed-files.txt", CLOCK);
    class.write(&format!("course/{KEYS}"), "pub fn key() {}\n");
    class.write(&format!("course/{CLOCK}"), "pub fn now() {}\n");
    class
}

#[test]
fn a_changed_file_costs_only_the_code_that_needs_it() {
    let class = with_given_files();
    let hand_in = |id: &str, call: &str, file: &str, text: &str| {
        let mut lib = class.with_get(call)[LIB].clone();
        lib.extend(b"pub mod clock;\npub mod keys;\n");
        class.hand_in(id, &Files::from([(LIB.into(), lib), (file.into(), text.into())]));
    };
    hand_in("all", "keys::key();", KEYS, "pub fn key() {}\r\n");
    hand_in("helper", "keys::helper();", KEYS, "pub fn helper() {}");
    hand_in("fixed", "clock::now();", CLOCK, "compile_error!(\"it was used\");");
    hand_in("typo", "keys::key();", KEYS, "pub fn key( {}");
    // The compiler names the caller, which is correct.
    hand_in("signature", "keys::key();", KEYS, "pub fn key(_: u8) {}");
    hand_in("was-moved", "keys::key();", "kv/src/keys/mod.rs", "pub fn key( {}");
    class.hand_in("starter", &class.starter);
    class.write("in/seven.7z", b"7z\xbc\xaf\x27\x1c");
    class.grade(&["--no-sandbox"]).ends(1);
    for id in ["all", "helper", "fixed", "typo", "signature", "was-moved"] {
        assert_eq!(class.score(id).points, 10.0, "{id}");
    }
    let (table, page) = (class.read("out/class.csv"), class.read("out/index.html"));
    let review = page.split("<h2>Stages").next().unwrap();
    let rows: Vec<&str> = table.lines().collect();
    let reasons = [
        "clock.rs. The tests depend on it",
        "a given file was changed: kv/src/keys.rs",
        "a .7z file: please hand in a zip",
        "it was graded without kv/src/keys.rs",
        "no test passes",
        "kv does not compile (kv/src/keys.rs:1",
        "it was graded without kv/src/keys/mod.rs",
    ];
    for (row, why) in rows[1..].iter().zip(reasons) {
        assert!(row.contains(why) && review.contains(why), "no {why} in {row} or {review}");
    }
    assert!(rows[0].starts_with("\u{feff}student,"));
    assert!(rows[8].starts_with("all,10.00,10,0.00,graded,0,,"), "{table}");
}

#[test]
fn usual_forms_give_the_same_sources() {
    let class = Class::new();
    let text = format!("{}// Zoë\n", tree::text(&class.solution(), LIB).unwrap());
    let lib = text.as_bytes();
    let archive = zip(&[(LIB, lib)]);
    let old = |text: &str| text.replace("that remembers", "of old");
    let record = old(tree::text(&class.starter, BASE).unwrap()).replace("0.0.1", "0.0.0");
    // In this release, `scan` was given.
    let scan = "self.pairs.keys().cloned().collect::<Vec<String>>()";
    let given = record.replace(r#"crate::hole(\"2.scan\", (self,))"#, scan);
    class.write("in/given.zip", zip(&[(LIB, old(&text).as_bytes()), (BASE, given.as_bytes())]));
    let forms = [
        ("nested", zip(&[("inner.zip", &archive)])),
        ("src", zip(&[("src/lib.rs", lib)])),
        ("loose", zip(&[("lib (1).rs", lib)])),
        ("case", zip(&[("a/b/c/d/e/KV/Src/Lib.rs", lib)])),
        ("notepad", zip(&[("kv/src/lib.rs.txt", text.replace('\n', "\r\n").as_bytes())])),
        (
            "hidden",
            zip(&[(LIB, lib), (".history/kv/src/lib.rs", b"1"), ("target/kv/src/lib.rs", b"2")]),
        ),
        ("starter", zip(&[("a/kv/src/lib.rs", &class.starter[LIB]), ("b/kv/src/lib.rs", lib)])),
        ("clash", zip(&[(LIB, lib), ("kv/src/lib.rs/x.rs", b""), ("kv/src/\0.rs", b"")])),
        ("older", zip(&[(LIB, old(&text).as_bytes()), (BASE, record.as_bytes())])),
    ];
    for (id, content) in &forms {
        class.write(&format!("in/{id}.zip"), content);
    }
    class.run(&["unpack", "../in", "../sources"]).ends(0);
    for (id, _) in forms {
        assert_eq!(class.read(&format!("sources/{id}/{LIB}")), text, "{id}");
    }
    assert_eq!(class.read(&format!("sources/given/{LIB}")), text);
    class.write("in/conflict.zip", zip(&[(LIB, b"//! Mine.\n"), (BASE, record.as_bytes())]));
    class.write("in/both.zip", zip(&[(LIB, b"//! A draft.\n"), ("final.zip", &archive)]));
    class.write("in/src/work.zip", archive);
    let ran = class.run(&["unpack", "../in", "../more"]);
    ran.ends(1).says("course 0.0.0, and kv/src/lib.rs cannot be merged with course 0.0.1");
    ran.says("review: both: final.zip was not opened");
    ran.says("review: src.zip: several entries have the name src");
}

#[test]
fn only_a_change_of_weights_reuses_the_verdicts() {
    let class = Class::new();
    let grade = |more: &[&str]| class.grade(&[&["--no-sandbox"], more].concat());
    class.hand_in("half", &class.with_get("return Some(\"9\".into());"));
    class.write("in/bad.zip", "");
    grade(&[]).says("bad.zip is empty");
    class.replace("course/grader/course.toml", "weight = 2", "weight = 0");
    class.write("in/bad.zip", "PK");
    let ran = grade(&[]);
    ran.says("1 sums were recomputed").says("1 of 2 records are new").says("bad.zip is damaged");
    grade(&["--only", "half"]).says("identical to the earlier record");
    let changes = "\u{feff}student,before,after,why\nhalf,5.50,7.00,the weights changed\n";
    assert_eq!(class.read("out/changes.csv"), changes);
    class.replace("course/grader/course.toml", "seeds = 3", "seeds = 2");
    grade(&[]).says("2 of 2 records are new");

    class.run(&["../in", "--out", "../empty", "--no-sandbox", "--shard", "3/3"]).ends(0);
    class.run(&["merge", "../whole", "../empty", "../out"]).says("2 records");
    class.run(&["merge", "../part", "../empty"]).ends(1).says("No shard has graded bad, half");
}

#[test]
fn an_old_bubblewrap_is_named_with_the_required_version() {
    let class = Class::new();
    class.hand_in("all", &class.solution());
    class.write("bin/bwrap", "#!/bin/sh\n[ \"$1\" = --version ] && echo bubblewrap 0.6.1\n");
    fs::set_permissions(class.path("bin/bwrap"), fs::Permissions::from_mode(0o755)).unwrap();
    let mut command = class.command(&["../in", "--out", "../out", "--sandbox", "bwrap"]);
    let error = String::from_utf8(command.env("PATH", class.path("bin")).output().unwrap().stderr);
    let error = error.unwrap();
    assert!(error.contains("0.6.1 is too old") && error.contains("0.7 or newer"), "{error}");
}

#[test]
fn included_files_count_however_the_work_is_packed() {
    let class = Class::new();
    let files = class.with_get("assert_eq!(include_bytes!(\"doc/notes.md\"), b\"\\xff\\r\\n\");");
    let (lib, notes) = (&files[LIB][..], &b"\xff\r\n"[..]);
    let archive = zip(&[("src/lib.rs", lib), ("src/doc/notes.md", notes), ("notes.md", b"other")]);
    class.write("in/nested/src.zip", archive);
    let mut starter = class.starter.clone();
    starter.extend([(LIB.into(), lib.into()), ("kv/src/doc/notes.md".into(), notes.into())]);
    class.hand_in("folder", &starter);
    let workspace = grader::model::workspace::Workspace::find(&class.path("in/folder")).unwrap();
    grader::student::pack::pack(
        &workspace,
        &workspace.course().unwrap(),
        &class.path("in/packed.zip"),
    )
    .unwrap();
    class.grade(&["--no-sandbox"]).ends(0);
    for id in ["nested", "folder", "packed"] {
        assert_eq!(class.score(id).points, 10.0, "{id}");
    }
}

#[test]
fn only_builds_with_a_students_code_have_a_time_limit() {
    let class = Class::new();
    // This build script fails unless exactly the student's build has a limit.
    let script = r#"fn main() {
        let limits = std::fs::read_to_string("/proc/self/limits").unwrap();
        let is_limited = limits.lines().any(|l| l.contains("cpu time") && l.contains(" 600 "));
        let is_theirs = std::fs::read_to_string("src/lib.rs").unwrap().contains("// Mine.");
        assert_eq!(is_limited, is_theirs);
    }"#;
    class.write("course/kv/build.rs", script);
    class.hand_in("ann", &class.with_get("// Mine."));
    class.grade(&["--no-sandbox"]).ends(0);
}

#[test]
fn the_game_in_a_zip_of_a_crate_is_not_the_students_work() {
    let class = Class::new();
    let lib = &class.solution()[LIB];
    for (id, folder) in [("contents", ""), ("folder", "raft/")] {
        let [work, game] = ["src/lib.rs", "game/src/lib.rs"].map(|file| format!("{folder}{file}"));
        class.write(&format!("in/{id}.zip"), zip(&[(&work, lib), (&game, b"struct Game;\n")]));
    }
    let ran = class.run(&["unpack", "../in", "../sources"]);
    assert!(!ran.ends(0).out.contains("game"), "{}", ran.out);
}
