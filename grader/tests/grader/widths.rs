//! Tests that a student's commands fit a terminal of 80 columns, and lose no word there.

#![cfg(target_os = "linux")]

#[allow(dead_code, reason = "the grader uses the rest")]
#[path = "../../src/grading/report/fit.rs"]
mod fit;

use crate::support::terminal::{COLUMNS, Terminal, assert_fits, assert_path_stays_whole, screen};
use crate::support::{Course, write_stage_1};

const LIB: &str = "kv/src/lib.rs";

#[test]
fn a_table_keeps_its_rows_and_code_stays_whole() {
    let course = Course::toy_starter("narrow");
    let long = ["many words"; 6].join(" and ");
    course.replace("grader/course.toml", "\"A map\"", &format!("{long:?}"));
    write_stage_1(&course);
    course.inject(LIB, "Store::get", &format!("assert!(key.is_empty(), {long:?});"));
    let Some(failed) = screen(&course, &[]) else { return };
    // The test's own output stays whole.
    assert_fits(failed.split("The last lines of its output").next().unwrap());
    assert!(failed.lines().any(|row| row.contains("...") && row.ends_with("failed")), "{failed}");

    let wrong = format!("let wrong: u8 = {long:?};");
    course.inject(LIB, "Store::get", &wrong);
    let Some(error) = screen(&course, &[]) else { return };
    assert!(error.contains(&long), "{error}");
}

#[test]
fn colours_move_no_line_break() {
    let plain = "  hint  a leader sends a message to each follower, in every heartbeat interval";
    let paint = |text: &str| {
        text.replace("hint", "\x1b[2mhint\x1b[0m").replace("leader", "\x1b[1;31mleader\x1b[0m")
    };
    assert_eq!(fit::width(&paint(plain)), plain.len());
    for columns in 20..=plain.len() {
        assert_eq!(fit::lines(&paint(plain), columns), paint(&fit::lines(plain, columns)));
    }
}

#[test]
fn no_width_splits_a_command() {
    for (before, command, after) in [
        ("To see this failure again, run ", "cargo grade replay a_test --seed 7", ". Then go on."),
        ("Save your work with ", "`git commit --all --message Done`", " before you go on."),
        ("  ", "git commit --all --message Done", ""),
        ("    ", "tinykv ctl remove-store 4 --pd 127.0.0.1:2379", ""),
    ] {
        for columns in 20..=COLUMNS.into() {
            let wrapped = fit::lines(&format!("{before}{command}{after}"), columns);
            assert!(wrapped.contains(command), "in {columns} columns:\n{wrapped}");
            let mut prose = wrapped.lines().filter(|line| !line.contains(command));
            assert!(prose.all(|line| line.len() <= columns), "in {columns} columns:\n{wrapped}");
        }
    }
}

#[test]
fn a_path_with_spaces_has_its_own_line_only_on_a_terminal() {
    assert_path_stays_whole("pack", "my work.zip", "Hand in");
}

#[test]
fn the_path_of_a_faulty_archive_stays_whole() {
    let course = Course::toy("faulty-archive");
    course.append(LIB, "fn unfinished(\n");
    let path = course.root.join("OneDrive - State University/Distributed Systems/my work.zip");
    let path = path.to_str().unwrap();
    course.grade(&["pack", path]).ends(2).complains(&format!("pack again. {path} was written,"));
    let Some(terminal) = Terminal::open(COLUMNS) else { return };
    let screen = terminal.with_errors().run(course.command(&["pack", path])).out;
    assert!(screen.lines().any(|line| line == format!("    {path}")), "{screen}");
}
