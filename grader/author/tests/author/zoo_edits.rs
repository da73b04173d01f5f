//! Tests bugs written as find-and-replace edits: when they apply, and the messages for authors.

use grader::generate::bugs::{Patch, parse_stage};
use grader::model::tree::Files;

use crate::support::{Course, bug, patch, scratch};

const LIB: &str = "kv/src/lib.rs";

/// Creates an edit of the toy's source.
fn edit(more: &str) -> String {
    format!("[[bug.edit]]\nfile = \"{LIB}\"\n{more}\n")
}

/// Applies edits to a source file.
fn applied(text: &str, edits: &[&str]) -> Result<String, String> {
    let edits: String = edits.iter().map(|more| edit(more)).collect();
    let toml =
        format!("[[bug]]\nid = \"1-1\"\nmistake = \"m\"\nusers = \"u\"\nsource = \"s\"\n{edits}");
    let bugs = parse_stage("1.toml", "1", &toml).map_err(|e| e.to_string())?;
    let patch: &Patch = &bugs[0].1.patch;
    let files = Files::from([(LIB.to_owned(), text.as_bytes().to_vec())]);
    let changed = patch.apply(&files).map_err(|e| e.to_string())?;
    Ok(String::from_utf8(changed[LIB].clone()).unwrap())
}

#[test]
fn comments_and_line_breaks_do_not_break_a_bug() {
    let find = "find = 'if a(1) && b { return x; }'\nreplace = 'if b { return x; }'";
    for text in [
        "fn f() {\n    if a(1) && b { return x; }\n}\n",
        "fn f() {\n    // Why.\n    if a(1) // one\n        && b\n    {\n        /* at once */\n        return x;\n    }\n}\n",
    ] {
        assert_eq!(applied(text, &[find]).unwrap().matches("if b { return x; }").count(), 1);
    }
    // The content of strings is code, even if it looks like a comment.
    let text = "fn f() { g(\"// a\"); g(\"// b\"); }\n";
    assert_eq!(
        applied(text, &["find = 'g(\"// b\");'\nreplace = ''"]).unwrap(),
        "fn f() { g(\"// a\"); }\n"
    );
    // Documentation counts as a comment. Other attributes do not.
    let text = "/// Old words.\n#[inline]\nfn f() {}\n";
    let edits = ["find = '#[inline] fn f()'\nreplace = 'fn f()'"];
    assert_eq!(applied(text, &edits).unwrap(), "/// Old words.\nfn f() {}\n");
}

#[test]
fn planted_lines_are_indented_like_their_neighbours() {
    let text = "impl A {\n    fn f(&self) {\n        // First.\n        one();\n        two();\n    }\n}\n";
    let new = "find = 'two();'\nreplace = '''\nif now() {\n    two();\n}\n'''";
    assert_eq!(
        applied(text, &["find = 'one();'\nreplace = ''", new]).unwrap(),
        "impl A {\n    fn f(&self) {\n        // First.\n        if now() {\n            two();\n        }\n    }\n}\n"
    );
}

#[test]
fn the_name_of_a_function_makes_short_code_unique() {
    let text = "impl A {\n    fn f() { x(1) }\n    fn g() { x(1) }\n}\n";
    let edits = ["in = \"A::g\"\nfind = '1'\nreplace = '2'"];
    assert_eq!(
        applied(text, &edits).unwrap(),
        "impl A {\n    fn f() { x(1) }\n    fn g() { x(2) }\n}\n"
    );
    let slips: [(&[&str], &str); 9] = [
        (
            &["find = 'x(1)'\nreplace = 'x(2)'"],
            "has the code `x(1)` in lines 2, 3; add neighbouring code",
        ),
        (&["in = \"A::h\"\nfind = '1'\nreplace = '2'"], "has no function `A::h`"),
        (
            &["find = 'fn f() { x(3) }'\nreplace = ''"],
            "(line 2 is similar, but has `1` instead of `3`); copy the code as it is now",
        ),
        (&["find = 'y'\nreplace = ''"], "no longer has the code `y`; copy"),
        (&["find = 'x(1'\nreplace = ''"], "`find` is not complete code"),
        (&["find = ' '\nreplace = ''"], "`find` is not complete code"),
        (&["find = 'fn f()'\nreplace = 'fn f()'"], "the edit changes nothing"),
        (
            &["find = 'fn f()'\nreplace = 'fn k()'", "find = 'f() {'\nreplace = ''"],
            "`find` is not complete code",
        ),
        (
            &["find = 'fn f()'\nreplace = 'fn k()'", "find = 'f()'\nreplace = 'i()'"],
            "two edits replace the same code",
        ),
    ];
    for (edits, says) in slips {
        let told = applied(text, edits).unwrap_err();
        assert!(told.contains(says), "{told}");
    }
}

#[test]
fn a_bug_whose_code_is_gone_is_reported_with_its_line() {
    let course = Course::toy("zoo-edits");
    bug(&course, "1-01", &edit("find = 'stored_under_this_key.cloned()'\nreplace = 'None'"));
    bug(&course, "1-02", &edit("find = 'nobody_wrote_this()'\nreplace = ''"));
    bug(&course, "2-01", &edit("find = 'self.pairs.keys()'\nreplace = 'self.pairs.keys().rev()'"));
    // A patch that an instructor added.
    patch(&course, "1-03", "1", "        self.pairs.len()", "        7");
    course
        .grade(&["zoo"])
        .ends(1)
        .says("stage1::get::the_last_put_wins")
        .says("stage2::scan::keys_come_in_order")
        .says("1-02 does not apply: grader/zoo/1.toml:17: kv/src/lib.rs no longer has the code `nobody_wrote_this()`")
        .says("3 of 4 bugs caught.");
    course.grade(&["check", "--quick"]).ends(1).says(
        "grader/zoo/1.toml:17: bug 1-02 no longer applies: kv/src/lib.rs no longer has the code `nobody_wrote_this()`; copy the code as it is now into `find`",
    );
    // Inserting a bug above one that was already caught does not make the tests run again.
    let toml = course.read("grader/zoo/2.toml");
    course.write("grader/zoo/2.toml", "");
    bug(&course, "2-00", &edit("find = 'nobody_wrote_this()'\nreplace = ''"));
    course.append("grader/zoo/2.toml", &toml);
    course.grade(&["zoo", "2-01"]).ends(0).says("known");
}

#[test]
fn mistakes_in_a_stage_file_are_reported() {
    let course = Course::toy("zoo-edits-slips");
    bug(&course, "1-01", &edit("find = 'self.len() == 0'\nreplace = 'true'"));
    let good = course.read("grader/zoo/1.toml");
    course.grade(&["check", "--quick"]).ends(0);
    for (from, to, says) in [
        ("mistake =", "mistak =", "grader/zoo/1.toml:3: unknown field `mistak`"),
        ("users = \"They lose.\"\n", "", "missing field `users`"),
        (
            "users = \"They lose.\"",
            "users = \"\"",
            "grader/zoo/1.toml:4: bug 1-01 has an empty `users`",
        ),
        (
            "id = \"1-01\"",
            "id = \"2-01\"",
            "grader/zoo/1.toml:2: the id 2-01 does not begin with `1-`",
        ),
        ("replace = 'true'", "replace = 'true", "grader/zoo/1.toml:9"),
        ("kv/src/lib.rs", "kv/src/bil.rs", "there is no file kv/src/bil.rs"),
    ] {
        assert!(good.contains(from));
        course.write("grader/zoo/1.toml", &good.replace(from, to));
        course.grade(&["check", "--quick"]).ends(1).says(says);
    }
    course.write("grader/zoo/1.toml", &good);
    patch(&course, "1-01", "1", "        self.len() == 0", "        true");
    course
        .grade(&["check", "--quick"])
        .ends(1)
        .says("grader/zoo/1.toml:2: grader/zoo/1-01-x.patch also has a bug 1-01");
}

#[test]
fn a_checkpoint_has_the_bugs_of_the_stages_that_come_solved() {
    let course = Course::toy("zoo-edits-checkpoint");
    bug(&course, "1-01", &edit("find = 'stored_under_this_key.cloned()'\nreplace = 'None'"));
    bug(&course, "2-01", &edit("find = 'self.pairs.keys()'\nreplace = 'self.pairs.keys().rev()'"));
    let root = scratch().join("zoo-edits-checkpoint-2");
    let _ = std::fs::remove_dir_all(&root);
    course.grade(&["handout", root.to_str().unwrap(), "--checkpoint", "2"]).ends(0);
    let checkpoint = Course { root };
    assert!(checkpoint.read("grader/zoo/1.toml").contains("1-01"));
    assert!(!checkpoint.root.join("grader/zoo/2.toml").exists());
    checkpoint.grade(&["zoo", "1-01"]).ends(0).says("1 of 1 bug caught.");
}
