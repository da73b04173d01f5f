//! Takes the times out of the table of results, because they differ from run to run.

use std::ops::Range;

/// Replaces each time in the table with `_._ s`, and gives that column a fixed width.
pub fn timeless(text: &str) -> String {
    let mut column = None;
    let mut result = String::new();
    for line in text.split_inclusive('\n') {
        column = column.or_else(|| time_column(line));
        let mut line = line.to_owned();
        if let Some(column) = column.clone() {
            let cell = if line[column.clone()].ends_with(" s") {
                "_._ s"
            } else {
                line[column.clone()].trim()
            };
            let cell = format!("{cell:>7}");
            line.replace_range(column, &cell);
        }
        if line.starts_with("total") {
            column = None;
        }
        result += &line;
    }
    result
}

/// Returns the place of the times with the gap before them, if this line is the table's head.
fn time_column(line: &str) -> Option<Range<usize>> {
    if !line.split_whitespace().eq(["stage", "title", "passed", "points", "time"]) {
        return None;
    }
    Some(line.find("points")? + "points".len()..line.trim_end().len())
}

#[test]
fn a_slow_run_has_the_table_of_a_fast_one() {
    let table = |time: &str| {
        let width = time.len();
        format!(
            "stage  title  passed  points  {:>width$}\n\
             1      A map     3/3   6.0/6  {time}  ok\n\
             total            3/3   6.0/6  {time}\n\
             The time limit is 30 s.\n",
            "time"
        )
    };
    for seconds in [0.3, 12.0, 75.0] {
        let time = grader::grading::report::table::seconds(seconds);
        assert_eq!(timeless(&table(&time)), table("_._ s"));
    }
}
