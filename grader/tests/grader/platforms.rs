//! Tests the behaviour that differs between systems: processes, crashes, line ends and browsers.

use std::fs::{self, File};
use std::process::Stdio;

use grader::model::tree;
use sim_base::link::windows_crash;

use crate::support::{Course, eventually, write_stage_1};

const LIB: &str = "kv/src/lib.rs";

/// Returns a course whose tests start a child and then run `rest`. The child holds a lock on the
/// file `child` for longer than any test waits, and keeps the test's output open.
fn with_child(name: &str, rest: &str) -> Course {
    let course = Course::toy(name);
    let _ = fs::remove_file(course.root.join("locked"));
    let code = r#"
        use std::{env, fs, process::Command, thread::sleep, time::Duration};
        if env::var_os("IS_CHILD").is_some() {
            let file = fs::File::create("child").unwrap();
            file.lock().unwrap();
            fs::write("locked", "").unwrap();
            sleep(Duration::from_secs(1_200));
            std::process::exit(0);
        }
        let mut child = Command::new(env::current_exe().unwrap());
        child.args(env::args().skip(1)).env("IS_CHILD", "1").spawn().unwrap();
        while !fs::exists("locked").unwrap() {
            sleep(Duration::from_millis(10));
        }"#;
    course.inject(LIB, "Store::get", &format!("{code}\n{rest}"));
    course
}

#[track_caller]
fn assert_child_ends(course: &Course) {
    let file = File::open(course.root.join("child")).unwrap();
    eventually("the end of the test's child", || file.try_lock().is_ok());
}

#[test]
fn the_child_of_a_test_ends_with_the_test() {
    let course = with_child("child", "");
    course.grade(&["--test", "an_absent_key"]).ends(0);
    assert_child_ends(&course);
}

#[test]
fn the_child_of_a_test_ends_with_the_grader() {
    let course = with_child("orphan", "sleep(Duration::from_secs(1_200));");
    let mut command = course.command(&["--test", "an_absent_key"]);
    let mut grader = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    eventually("the start of the test's child", || course.root.join("locked").exists());
    // Like Ctrl-C, this ends the grader without running any of its code.
    grader.kill().unwrap();
    grader.wait().unwrap();
    assert_child_ends(&course);
}

#[test]
fn the_exit_codes_of_crashes_on_windows_are_not_calls_of_exit() {
    let crash = |code: u32| windows_crash(code.cast_signed());
    assert!(crash(0xC000_00FD).unwrap().starts_with("overflowed its stack"));
    assert!(crash(0xC000_0409).unwrap().starts_with("aborted"));
    assert!(crash(0xC000_0005).unwrap().starts_with("crashed (code 0xC0000005)"));
    assert_eq!([0, 1, 101, u32::MAX].map(crash), [None, None, None, None]);
}

/// Returns a text as some editors on Windows save it.
fn for_windows(text: &str) -> String {
    format!("\u{feff}{}", text.replace('\n', "\r\n"))
}

fn save_all_for_windows(course: &Course) {
    for path in tree::read_course(&course.root).unwrap().keys().filter(|p| *p != "Cargo.lock") {
        course.write(path, &for_windows(&course.read(path)));
    }
}

/// Runs a command in two equal starters, one of which was saved on Windows. Both must print the
/// same, and change the source in the same way.
#[track_caller]
fn assert_line_ends_do_not_matter(name: &str, arguments: &[&str]) {
    let [unix, windows] = ["lf", "crlf"].map(|ends| Course::toy_starter(&format!("{name}-{ends}")));
    for course in [&unix, &windows] {
        write_stage_1(course);
        course.replace(LIB, "crate::hole(\"2.scan\", (self,))", "Vec::new()");
    }
    let before = unix.read(LIB);
    save_all_for_windows(&windows);
    let (expected, seen) = (unix.grade(arguments), windows.grade(arguments));
    assert_eq!(seen.ends(0).out.replace("-crlf", "-lf"), expected.ends(0).out);
    assert_ne!(unix.read(LIB), before);
    assert_eq!(windows.read(LIB), for_windows(&unix.read(LIB)));
}

#[test]
fn tidy_keeps_the_line_ends() {
    assert_line_ends_do_not_matter("tidy", &["tidy"]);
}

#[test]
fn reset_keeps_the_line_ends() {
    assert_line_ends_do_not_matter("reset", &["reset", "1.put"]);
}

#[test]
fn an_upgrade_keeps_the_line_ends() {
    let newer = Course::toy("crlf-release");
    newer.replace("grader/course.toml", "version = \"0.0.1\"", "version = \"0.0.2\"");
    newer.replace(LIB, "/// Whether there are none.", "/// Whether there is no pair at all.");
    save_all_for_windows(&newer);
    let starter = newer.handed_out("crlf-release-starter", &author::handout::Scope::default());
    save_all_for_windows(&starter);
    assert_line_ends_do_not_matter("upgrade", &["upgrade", starter.path()]);
}

#[cfg(unix)]
#[test]
fn view_says_opened_only_if_the_opener_succeeds() {
    let course = Course::toy("opener");
    course.write("target/grade/view/run.html", "");
    let bin = course.root.join("target/bin");
    let path = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap());
    for (opener, says) in [("true", "(opened)"), ("false", "(open this file in a browser)")] {
        let _ = fs::remove_dir_all(&bin);
        fs::create_dir_all(&bin).unwrap();
        for name in ["open", "xdg-open"] {
            crate::support::write_script(&bin.join(name), opener);
        }
        let output = course.command(&["view"]).env("PATH", &path).env("DISPLAY", "none").output();
        crate::support::ran(&output.unwrap()).ends(0).says(says);
    }
}
