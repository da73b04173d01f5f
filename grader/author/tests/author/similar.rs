//! Tests the search for similar submissions and the viva. A copy is found even if names differ, and
//! code that all students need is ignored. The answer of a viva question is the real behaviour.

use author::similar::tokens::{names, tokens};
use author::similar::winnow::{RUN, WINDOW, prints};
use grader::grading::grade::Options;
use grader::grading::report::progress::Progress;
use grader::model::cut::{Cut, cut_some};
use grader::model::track::{CORE_SOURCES, replaces};

use crate::similar_report::{functions, paired, pairs};
use crate::support::Course;

const LIB: &str = "kv/src/lib.rs";

/// A long function that the course does not require.
fn audit(names: [&str; 3], tail: &str) -> String {
    let [total, key, value] = names;
    format!(
        "\nimpl Store {{ fn audit(&self) -> usize {{ let mut {total} = 0; for ({key}, {value}) in self.pairs.iter() {{ if {key}.len() > {value}.len() {{ {total} += {key}.len() * 3; }} else if {value}.is_empty() {{ {total} += 7; }} else {{ {total} -= {value}.len().min(5); }} }} {tail} {total} }} }}\n"
    )
}

/// Adds a submission to the class in the course's folder.
fn submit(course: &Course, name: &str, own: &str) {
    course.write(&format!("class/{name}/{LIB}"), &format!("//! Mine.\npub struct Store;\n{own}"));
}

#[test]
fn a_renamed_copy_is_found_and_common_code_is_ignored() {
    let course = Course::toy("similar");
    submit(&course, "ada", &audit(["total", "key", "value"], ""));
    submit(&course, "bob", &audit(["x", "left", "right"], "// mine, all mine\n"));
    submit(
        &course,
        "cyd",
        "\nfn other(n: u64) -> u64 { (1..n).filter(|k| n % k == 0).map(|k| k * k + 1).sum::<u64>().wrapping_mul(31) }\n",
    );
    let ran = course.grade(&["similar", "class", "--out", "page.html", "--json", "out.json"]);
    ran.ends(0).says("ada bob kv/src/lib.rs").says("It does not show which text came first");
    assert!(!ran.out.contains("cyd"), "{}", ran.out);
    ran.complains("ada; bob; cyd. If such work is of an older release");
    let page = course.read("page.html");
    assert!(page.contains("ada and bob") && page.contains("let mut total"), "{page}");
    assert!(course.read("out.json").contains(r#""with": "bob""#));
    #[cfg(unix)]
    for file in ["page.html", "out.json"] {
        use std::os::unix::fs::MetadataExt;
        assert_eq!(course.root.join(file).metadata().unwrap().mode() & 0o777, 0o600, "{file}");
    }
}

#[test]
fn a_source_that_is_not_utf_8_is_compared_and_graded() {
    let course = Course::toy("similar-latin");
    let source = course.read(LIB) + &audit(["x", "left", "right"], "");
    for name in ["ada", "bob"] {
        course.write(&format!("class/{name}/{LIB}"), &source);
    }
    let latin = [source.as_bytes(), b"// By Ana\xefs.\n"].concat();
    std::fs::write(course.root.join("class/bob").join(LIB), latin).unwrap();
    course.grade(&["similar", "class"]).ends(0).says("ada bob").omits("skipped");
    let graded = course.grade(&["--judge", "--no-sandbox", "--submission", "class/bob"]);
    graded.ends(0).says("kv/src/lib.rs; please save sources as UTF-8");
}

#[test]
fn partners_are_compared_as_one_work() {
    let course = Course::toy("similar-partners");
    submit(&course, "ada", &audit(["total", "key", "value"], "").replace("audit", "draft"));
    for name in ["bob", "cyd"] {
        submit(&course, name, &audit(["x", "left", "right"], ""));
    }
    course.write("class/.partners", "ada\tcyd\n");
    course.grade(&["similar", "class", "--json", "out.json"]).ends(0).says("ada + cyd bob");
    assert_eq!(course.read("out.json").matches("\"kind\"").count(), 1);
}

#[test]
fn a_typed_list_of_partners_is_read_or_explained() {
    let course = Course::toy("similar-typed-partners");
    for name in ["Ada B", "Bo Li", "cyd"] {
        submit(&course, name, &audit(["x", "left", "right"], ""));
    }
    // `unpack` leaves such a folder for an upload that it cannot read.
    std::fs::create_dir_all(course.root.join("class/unreadable")).unwrap();
    let compare = |list: &[u8]| {
        std::fs::write(course.root.join("class/.partners"), list).unwrap();
        course.grade(&["similar", "class"])
    };
    for list in [
        &b"Ada B\tBo Li\tunreadable\n"[..],
        b"\n Ada B \t\tBo Li \t\r\n\t\r\n",
        b"\xef\xbb\xbfAda B\tBo Li",
        b"Ada B\tBo Li\rcyd\r",
    ] {
        let ran = compare(list);
        ran.ends(0).says("Ada B + Bo Li cyd");
        assert!(!ran.err.contains(".partners"), "{}", ran.err);
    }
    compare(b"Ada B\tBo Li\ncyd\tBo Li\n").says("for 1 student with");
    compare(b"\nAda B, Bo Li\ncyd\tBo Lee\n")
        .ends(0)
        .complains(r#".partners, line 2: "Ada B, Bo Li" fits no"#)
        .complains(r#".partners, line 3: "Bo Lee" fits no"#)
        .complains("a tab between");
    let utf16 = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    for list in [b"Zo\xeb\tcyd\n".into(), utf16("\u{feff}Ada B\tcyd"), utf16("Ada B\tcyd")] {
        compare(&list).ends(2).complains(".partners is not UTF-8").complains("with tabs");
    }
}

#[test]
fn the_reference_other_years_and_the_zoo_are_compared_too() {
    let course = Course::toy("similar-reference");
    let solution = audit(["total", "key", "value"], "");
    course.append(LIB, &format!("\n// BEGIN SOLUTION 2.scan{solution}// END SOLUTION\n"));
    submit(&course, "ada", &audit(["sum", "k", "v"], ""));
    course.write(
        "grader/zoo/1-01-x.patch",
        &format!("id: 1-01\nstage: 1\nmistake: It is empty when it has one.\nusers: They lose.\nsource: own\n\n--- a/{LIB}\n+++ b/{LIB}\n@@ -1 +1 @@\n-        self.len() == 0\n+        self.len().checked_sub(1).map(|n| n.min(7)).filter(|n| *n > 3).is_none()\n"),
    );
    let mistaken = course.read(LIB).replace(
        "self.len() == 0",
        "self.len().checked_sub(1).map(|n| n.min(7)).filter(|n| *n > 3).is_none()",
    );
    course.write(&format!("class/eve/{LIB}"), &mistaken);
    course.write(&format!("last-year/mia/{LIB}"), &course.read(LIB));
    course
        .grade(&["similar", "class", "--against", "last-year", "--json", "out.json"])
        .ends(0)
        .says("ada reference")
        .says("ada last-year/mia")
        .omits("1-01");
    // Right code can have a bug's few tokens, too, so only programs are told.
    let json: serde_json::Value = serde_json::from_str(&course.read("out.json")).unwrap();
    assert_eq!(json["mistakes"], serde_json::json!([{"who": "eve", "bug": "1-01", "share": 1.0}]));
}

#[test]
fn unreadable_files_are_reported() {
    let course = Course::toy("similar-unread");
    submit(&course, "ada", "\nfn f() { (((\n");
    let skipped = "skipped in the work of ada: kv/src/lib.rs";
    course.grade(&["similar", "class", "--out", "page.html"]).ends(0).says(skipped);
    assert!(course.read("page.html").contains(skipped));
    course.grade(&["similar", "docs"]).ends(2).complains("docs contains no submission");
    // Every submission that is left out is named.
    course.write("class/bob.zip", "PK");
    course.write("class/cyd/their-course/kv/src/lib.rs", "");
    let left = "2 of 3: bob.zip, cyd";
    let ran = course.grade(&["similar", "class", "--out", "page.html", "--json", "out.json"]);
    ran.ends(0).says("unpack archives first").says(left);
    assert!(course.read("page.html").contains(left));
    assert!(course.read("out.json").contains("bob.zip"));
    course.write("zips/bob.zip", "PK");
    course.grade(&["similar", "zips"]).ends(2).complains("unpack archives first");
}

/// If the code of the starter is unknown, the command must fail instead of reporting no copies.
#[test]
fn without_a_starter_nothing_is_compared() {
    let course = Course::toy("similar-leak");
    submit(&course, "ada", "");
    course.append(LIB, "\n// BEGIN SOLUTION 2.scan\nfn never_ends() {}\n");
    course.grade(&["similar", "class"]).ends(2).complains("the starter cannot be created");
}

#[test]
fn winnowing_keeps_its_promise() {
    // Every common sequence of RUN + WINDOW - 1 tokens shares a fingerprint, at any position.
    let word = |n: usize| format!("f{n}() + ");
    let common: String = (0..RUN + WINDOW).map(|n| word(1000 + n)).collect();
    for before in [0, 1, 5, 13] {
        let text = |salt: usize| {
            let noise: String = (0..before + 40).map(|n| word(n * 7 + salt)).collect();
            format!("fn g() {{ {noise} {common} {noise} 0 }}")
        };
        let (one, two) = (text(1), text(3));
        let given = names(&one).union(&names(&two)).cloned().collect();
        let of = |text: &str| prints(&tokens(text, &given).unwrap(), &Default::default());
        let theirs: Vec<u64> = of(&two).iter().map(|p| p.hash).collect();
        assert!(of(&one).iter().any(|p| theirs.contains(&p.hash)), "nothing shared at {before}");
    }
}

#[test]
fn a_viva_asks_about_submitted_code_and_runs_it_for_the_answers() {
    let course = Course::toy("viva");
    course.write(
        "grader/zoo/1-01-x.patch",
        &format!("id: 1-01\nstage: 1\nmistake: Get forgets.\nusers: What was put is gone.\nsource: own\n\n--- a/{LIB}\n+++ b/{LIB}\n@@ -1 +1 @@\n-        stored_under_this_key.cloned()\n+        stored_under_this_key.and(None)\n"),
    );
    let own = course.read(LIB).replace(
        "stored_under_this_key.cloned()",
        "if stored_under_this_key.is_some() { stored_under_this_key.cloned() } else { None }",
    );
    course.write(&format!("ada/{LIB}"), &own);
    course
        .grade(&["viva", "--no-sandbox", "ada", "--checkpoint", "2"])
        .ends(0)
        .says("Questions for ada")
        .says("checks `stored_under_this_key.is_some()`")
        .says("stage1::get::the_last_put_wins")
        .says("\"Get forgets.\"")
        .says("- stored_under_this_key.cloned() + stored_under_this_key.and(None)")
        .says("The harm: What was put is gone.")
        .says("One question is missing");
    assert_eq!(own, course.read(&format!("ada/{LIB}")), "a submission is never written to");
    // Without messages, a second mistake takes the place of the question about them.
    let first = course.read("grader/zoo/1-01-x.patch");
    course.write(
        "grader/zoo/1-02-y.patch",
        &first.replace("1-01", "1-02").replace("forgets", "loses"),
    );
    course
        .grade(&["viva", "--no-sandbox", "ada", "1"])
        .ends(0)
        .says("bug 1-01 of")
        .says("bug 1-02 of");
    // The tests fail with and without the negation, so they say nothing about it.
    course.write(
        &format!("bo/{LIB}"),
        &own.replace("{ stored_under_this_key.cloned() }", "{ None }"),
    );
    course
        .grade(&["viva", "--no-sandbox", "bo", "1"])
        .ends(0)
        .says("no passing test began to fail");
    course.grade(&["viva", "--no-sandbox", "docs"]).ends(2).complains("is not a submission");
}

#[test]
fn a_viva_on_the_track_asks_about_the_students_own_functions() {
    let reference = &crate::real::trees().track.0;
    let (course, path) = (reference.course().unwrap(), "project2-raftkv/own-raft/src/node.rs");
    let helper = "fn helper(x: bool) { if x {} }";
    let text = "impl Raft for Node { fn start() -> Self { Node {} } }\n".to_owned() + helper;
    let has_negation = std::cell::Cell::new(false);
    let build = |_: &_, files: &grader::model::tree::Files| {
        has_negation
            .set(has_negation.get() || String::from_utf8_lossy(&files[path]).contains("!(x)"));
        Ok(None)
    };
    let runner = grader::grading::grade::runner(&course, &Options::default()).unwrap();
    let (stages, sources) =
        (course.select(&["2aa".into()]).unwrap(), [(path.into(), text.into())].into());
    author::viva::sheet(
        (reference, &course, &stages),
        (&sources, &grader::model::checkpoint::Solved::default()),
        (&build, &runner),
        1,
        &Progress::silent(),
    )
    .unwrap();
    assert!(has_negation.get());
}

#[test]
fn a_checkpoint_is_left_out_only_for_the_students_who_took_it() {
    let course = Course::toy("similar-checkpoint");
    let solution = audit(["total", "key", "value"], "");
    course.append(LIB, &format!("\n// BEGIN SOLUTION 1.get{solution}// END SOLUTION\n"));
    let _ = std::fs::remove_dir_all(course.root.join("class"));
    course.grade(&["handout", "class/ada", "--checkpoint", "2"]).ends(0);
    submit(&course, "bob", &solution);
    course.grade(&["similar", "class"]).ends(0).says("ada reference");
    let ran = course.grade(&["similar", "class", "--checkpoint", "2", "--checkpoint", "1"]);
    ran.ends(0).says("checkpoint 2 is left out for: ada").says("bob reference");
    assert_eq!(ran.out.matches("ada").count(), 1, "{}", ran.out);
    course.grade(&["similar", "class", "--checkpoint", "9"]).ends(2);
    course
        .grade(&["viva", "--no-sandbox", "class/ada", "--checkpoint", "2"])
        .ends(2)
        .complains("apart from the checkpoint's");
}

#[test]
fn one_run_compares_both_tracks() {
    let reference = &crate::real::trees().holes.0;
    let files = grader::model::tree::read_course(&reference.root).unwrap();
    let course = crate::real::written("similar", &files);
    let [core, own] =
        ["raft/src/election", "own-raft/src/node"].map(|f| format!("project2-raftkv/{f}.rs"));
    let election = cut_some(&course.read(&core), Cut::Starter, &|id| !replaces(id)).unwrap();
    for name in ["ada", "bob"] {
        course.write(&format!("class/{name}/{core}"), &election);
    }
    course.write(&format!("class/bob/{own}"), "");
    course.write(&format!("class/cyd/{own}"), &course.read(&own));
    let ran = course.grade(&["similar", "class"]);
    ran.ends(0).says("ada reference").says("cyd reference");
    assert!(!ran.out.contains("bob"), "{}", ran.out);

    // The course's Raft is given to Bob, even beside code that he shares with Dan.
    course.write(&format!("tracks/bob/{core}"), &election);
    course.write(&format!("tracks/bob/{own}"), &functions("a b c"));
    course.write(&format!("tracks/dan/{core}"), &election);
    course.write(&format!("tracks/dan/{own}"), &functions("a d"));
    course.write(&format!("tracks/eve/{core}"), &functions("b e f g"));
    course.grade(&["similar", "tracks", "--json", "out.json"]).ends(0);
    let spans = pairs(&course).into_iter().filter(|pair| pair.who == "bob").flat_map(|p| p.spans);
    assert_eq!(Vec::from_iter(spans.map(|span| span.who.starts_with(&own))), [true; 2]);
    assert_eq!(paired(&course), ["bob, dan", "bob, eve"]);
}

#[test]
fn an_empty_folder_does_not_put_a_viva_on_the_track() {
    let (reference, starter) = &crate::real::trees().holes;
    let files = grader::model::tree::read_course(&reference.root).unwrap();
    let course = crate::real::written("empty-folder", &files);
    // Ada's Raft came solved, so there is nothing to build.
    let sources = starter.iter().filter(|(path, _)| path.starts_with(CORE_SOURCES));
    for (path, text) in sources {
        let solved = files.get(path).unwrap_or(text);
        course.write(&format!("ada/{path}"), std::str::from_utf8(solved).unwrap());
    }
    std::fs::create_dir_all(course.root.join("ada/project2-raftkv/own-raft/src")).unwrap();
    course
        .grade(&["viva", "--no-sandbox", "ada", "2ab"])
        .ends(2)
        .complains("stage 2AB came solved");
}

#[test]
fn one_copied_file_in_an_untouched_starter_is_not_a_checkpoint() {
    const COPIED: &str = "kv/src/audit.rs";
    let course = Course::toy("similar-one-file");
    let solution = audit(["total", "key", "value"], "");
    let marked = |code: &str| format!("\n// BEGIN SOLUTION 1.get{code}// END SOLUTION\n");
    course.write(COPIED, &marked(&solution));
    course.append(LIB, &marked(&solution.replace("len()", "len().pow(2)").replace("audit", "sum")));
    let class = course.root.join("class");
    let _ = std::fs::remove_dir_all(&class);
    course.grade(&["handout", "class/ada"]).ends(0);
    course.write(&format!("class/ada/{COPIED}"), &solution);
    let ran = course.grade(&["similar", "class", "--checkpoint", "2"]);
    ran.ends(0).says("ada reference").omits("is left out for");
}
