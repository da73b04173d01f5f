//! The last call of a test and the rows before it, which every failure shows.
//!
//! A result of MVCC depends on the lock, the versions and the rollback records of a key. A test's
//! own sentence names only those that its author had in mind. If there are many rows, all rows
//! of the first wrong key are shown. Without such a key, the newest rows of each key are.

use std::mem::discriminant;

use prost::bytes::Bytes;

use super::calls::fields;
use super::ms;
use crate::harness::protocol::{Input, Question};
use crate::harness::rows::{Row, show_rows, text};

/// The number of rows up to which all are shown. A neighbour or a secondary key may be the cause.
const FEW_ROWS: usize = 8;

/// The number of rows that are shown if no wrong key is known.
const ROWS: usize = 16;

/// The number of rows of one key in one column family, if not all rows can be shown.
const NEWEST: usize = 2;

/// The values of fields that are not set.
const UNSET: [&str; 6] = [": 0,", ": false,", ": None,", ": [],", ": b\"\",", ": \"\","];

/// The fields whose value is an enum, when they are not set.
const UNSET_ENUMS: [&str; 7] = [
    "priority: Normal,",
    "isolation_level: Si,",
    "disk_full_opt: NotAllowedOnFull,",
    "api_version: V1,",
    "request_origin: Unknown,",
    "assertion_level: Off,",
    "wake_up_mode: WakeUpModeNormal,",
];

/// The timestamps between which a store measures a time to live, in a request with a `current_ts`.
const TIMES: [&str; 4] = ["lock_ts", "start_version", "caller_start_ts", "current_ts"];

/// A call, or several at the same instant.
pub(super) struct LastCall {
    asked: Asked,
    /// All rows before the call, if they were read.
    pub before: Option<Vec<Row>>,
    /// All rows at the failure, if those before the call were not read.
    pub after: Option<Vec<Row>>,
    /// The first key with a wrong result, if the test knows it.
    pub wrong_key: Option<Vec<u8>>,
    /// A right result, if the failure's own facts have none.
    pub expected: Option<String>,
}

enum Asked {
    Reader(Vec<u8>, Vec<Question>),
    Requests(Vec<(String, Vec<u8>)>),
}

impl LastCall {
    /// Returns the call of an input, if that runs the student's reader or commands.
    pub fn of(input: &Input) -> Option<Self> {
        let asked = match input {
            Input::Ask(key, questions) => Asked::Reader(key.clone(), questions.clone()),
            Input::Calls(calls) => Asked::Requests(
                calls.iter().map(|(_, method, bytes)| (method.clone(), bytes.to_vec())).collect(),
            ),
            _ => return None,
        };
        Some(LastCall { asked, before: None, after: None, wrong_key: None, expected: None })
    }

    /// Returns the facts: the expected result, each call, and the rows. Of many rows, only the
    /// calls' keys count.
    pub fn facts(self) -> Vec<String> {
        let label = if self.before.is_some() { "before:" } else { "rows:" };
        let (mut rows, wrong_key) = (self.before.or(self.after), self.wrong_key.as_deref());
        let calls = match self.asked {
            Asked::Reader(key, questions) => {
                if let Some(rows) = &mut rows
                    && rows.len() > FEW_ROWS
                {
                    rows.retain(|row| row.key() == key);
                }
                questions.iter().map(|question| format!("{question:?} of {}", text(&key))).collect()
            }
            Asked::Requests(requests) => {
                let all: Vec<String> = requests.iter().map(|(m, bytes)| fields(m, bytes)).collect();
                let is_range = |method: &str| {
                    ["Scan", "Resolve", "GC", "Range"].iter().any(|word| method.contains(word))
                };
                if let Some(rows) = &mut rows
                    && rows.len() > FEW_ROWS
                    && !requests.iter().any(|(method, _)| is_range(method))
                {
                    let is_named = |row: &Row| {
                        let key = format!("{:?}", Bytes::copy_from_slice(row.key()));
                        wrong_key == Some(row.key())
                            || all.iter().any(|request| request.contains(&key))
                    };
                    rows.retain(is_named);
                }
                all.iter().map(|request| one_line(request)).collect::<Vec<_>>()
            }
        };
        let rows = rows.map(|rows| format!("{label:10}{}", show_deciding(&rows, wrong_key)));
        let expected = self.expected.map(|result| format!("expected: {result}"));
        let calls = calls.iter().map(|call| format!("call:     {call}"));
        expected.into_iter().chain(calls).chain(rows).collect()
    }
}

/// Returns the text form of the rows that most likely explain a failure, and counts the others.
fn show_deciding(rows: &[Row], wrong_key: Option<&[u8]>) -> String {
    let (shown, others) = match wrong_key {
        Some(key) if rows.len() > FEW_ROWS => {
            (rows.iter().filter(|row| row.key() == key).cloned().collect(), "rows of other keys")
        }
        None if rows.len() > ROWS => (newest(rows), "more rows"),
        _ => return show_rows(rows),
    };
    match rows.len() - shown.len() {
        0 => show_rows(&shown),
        more => format!("{} | and {more} {others}", show_rows(&shown)),
    }
}

/// Returns the newest rows of the first keys, in all column families. `rows` are in storage order.
fn newest(rows: &[Row]) -> Vec<Row> {
    let groups = rows.chunk_by(|a, b| a.key() == b.key() && discriminant(a) == discriminant(b));
    let mut newest: Vec<Row> =
        groups.flat_map(|group| group.iter().take(NEWEST)).cloned().collect();
    newest.sort_by(|a, b| a.key().cmp(b.key()));
    newest.truncate(ROWS);
    newest
}

/// Joins the fields that are set, and shortens long values.
fn one_line(fields: &str) -> String {
    let is_set = |line: &&str| !UNSET.iter().chain(&UNSET_ENUMS).any(|unset| line.ends_with(unset));
    let shortened = |line: &str| match line.char_indices().nth(48) {
        Some((at, _)) => format!("{}...\",", &line[..at]),
        None => line.to_owned(),
    };
    let mut lines: Vec<String> =
        fields.lines().map(str::trim).filter(is_set).map(shortened).collect();
    if fields.contains("current_ts: ") {
        lines = lines.into_iter().map(|line| with_milliseconds(&line).unwrap_or(line)).collect();
    }
    let shorter =
        [(" b\"", " \""), ("[ ", "["), ("( ", "("), (", ]", "]"), (", )", ")"), (", }", " }")];
    let line =
        shorter.iter().fold(lines.join(" "), |line, (long, short)| line.replace(long, short));
    super::calls::short(&line)
}

/// Adds the milliseconds to a field among the [`TIMES`], as in `current_ts: 786694144 (3001 ms),`.
fn with_milliseconds(field: &str) -> Option<String> {
    let (name, value) = field.strip_suffix(',')?.split_once(": ")?;
    match value.parse().ok().filter(|_| TIMES.contains(&name))? {
        u64::MAX => Some(format!("{name}: u64::MAX,")),
        ts => Some(format!("{name}: {ts} ({} ms),", ts / ms(1))),
    }
}
