//! Reports the result: as text, as JSON, and as a page that shows the lines side by side.

use std::fmt::Write as _;
use std::path::Path;

use anyhow::Result;
use grader::grading::report::fit::wrap;
use grader::grading::report::paint::Paint;
use grader::model::plural::count;
use grader::model::private_files;
use serde::Serialize;

use super::Similar;
use super::closest::{self, List};
use super::compare::Pair;
use super::corpus::{Corpus, Kind, Work};
use super::recorded;

/// The number of rows that the text shows of each list.
const ROWS: usize = 20;

/// The number of names that the text shows for works that were not compared.
const NAMES: usize = 10;

/// The width of a row's lines, with the spaces around them.
const LINES_COLUMNS: usize = 9;

/// A longer name does not widen its column.
const MAX_NAME_COLUMNS: usize = 40;

/// An explanation of the numbers and their limits. Every report contains it.
pub(crate) const PROSE: &str = "\
The share is the part of a work's own code that is also in the other work. Names of variables and the layout make \
no difference. Code of the starter does not count, and code that most of the class has counts little. A high share \
suggests that two texts have a common origin. It does not show which text came first, whether both come from a third \
one, or whether the two students were allowed to work together. A low share proves nothing: code that was rewritten \
thoroughly is not found. \
Read the lines before you speak with a student, and ask the student to explain the code (`cargo grade viva`).";

/// The text of an empty list.
pub(super) const NO_ROW: &str = "no pair shares enough code to be reported";

/// The title of the matches in recorded code, and their explanation.
pub(super) const RECORDED_TITLE: &str = "Matches in recorded code that is not today's";
pub(super) const RECORDED_PROSE: &str = "\
Each row is code that some students' base.json says was handed out. An older starter of yours is in many records. \
Code in only a few may be a copy, with forged records: check that you have handed it out.";

/// Renders the matches in recorded code. The text is empty if there are none.
pub(crate) fn recorded_text(works: &[Work], rows: &[recorded::Row], paint: Paint) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let prose = wrap(RECORDED_PROSE, paint.room(0).min(100)).join("\n");
    let rows = Vec::from_iter(rows.iter().map(|row| (row.holders.len().to_string(), &row.closest)));
    format!(
        "{}\n{prose}\n{}\n",
        paint.strong(RECORDED_TITLE),
        table(works, "records", &rows, paint)
    )
}

/// Renders each student's closest match as text: among classmates, among the other works, and with
/// the reference. Each list is sorted by share, and rows with few common lines come last.
pub(crate) fn text(corpus: &Corpus, lists: &[List], paint: Paint) -> String {
    let works = &corpus.works;
    let section = |list: &List| {
        let title = paint.strong(title(list));
        let rows = Vec::from_iter(list.rows.iter().map(|row| (percent(row.pair.share), row)));
        format!("{title}\n{}\n{}", median(list), table(works, "share", &rows, paint))
    };
    let mut text = Vec::from_iter(lists.iter().map(section)).join("\n");
    for skipped in skipped(corpus) {
        let _ = writeln!(text, "\n{skipped}");
    }
    if let Some(left_out) = left_out(corpus, NAMES) {
        let _ = writeln!(text, "\n{left_out}");
    }
    text + "\n" + &wrap(PROSE, paint.room(0).min(100)).join("\n") + "\n"
}

pub(super) fn title(list: &List) -> &'static str {
    match list.kind {
        Kind::Submission => "The closest classmate",
        Kind::Other => "The closest work after --against",
        Kind::Reference => "The reference",
    }
}

pub(super) fn median(list: &List) -> String {
    if list.students == 0 {
        return "No student has code of their own.".into();
    }
    let students = count(list.students, "student");
    format!("The median share is {}, for {students} with own code.", percent(list.median))
}

/// Renders the first rows of a list, each after its figure for the column `first_title`. If they are
/// too wide, each place gets a line of its own.
fn table(
    works: &[Work],
    first_title: &str,
    rows: &[(String, &closest::Row)],
    paint: Paint,
) -> String {
    if rows.is_empty() {
        return format!("       {NO_ROW}\n");
    }
    let mut cells = vec![[first_title, "lines", "who", "with", "longest"].map(String::from)];
    for (figure, row @ closest::Row { pair, lines, .. }) in rows.iter().take(ROWS) {
        let who = &works[pair.left];
        let longest = pair.spans.iter().max_by_key(|s| s.tokens);
        let place = longest.map_or(String::new(), |s| place(who, s.left));
        cells.push([figure.clone(), lines.to_string(), who.name.clone(), row.with(works), place]);
    }
    let width = |column: usize| cells.iter().map(|row| row[column].chars().count()).max();
    let [who_width, with_width] =
        [2, 3].map(|column| width(column).unwrap_or(0).min(MAX_NAME_COLUMNS));
    let figure_width = first_title.len();
    let before_who = figure_width + LINES_COLUMNS;
    let before_place = before_who + who_width + 2 + with_width + 2;
    let fits = width(4).unwrap_or(0) <= paint.room(before_place);
    let mut text = String::new();
    for (at, [figure, lines, who, with, place]) in cells.iter().enumerate() {
        let start = format!("{figure:>figure_width$}  {lines:>5}  {who:<who_width$}");
        let row = if fits {
            format!("{start}  {with:<with_width$}  {place}")
        } else {
            format!("{start}  {with}\n{:before_who$}{}", "", paint.dim(place))
        };
        let row = row.trim_end();
        let _ = writeln!(text, "{}", if at == 0 { paint.dim(row) } else { row.into() });
    }
    if rows.len() > ROWS {
        let _ = writeln!(text, "       {} more (--out shows all)", rows.len() - ROWS);
    }
    text
}

/// Returns a line for each work that has files which could not be read.
pub(super) fn skipped(corpus: &Corpus) -> impl Iterator<Item = String> {
    let works = corpus.works.iter().filter(|work| !work.unread.is_empty());
    works.map(|work| format!("skipped in the work of {}: {}", work.name, work.unread.join("; ")))
}

/// Lists the entries that were not compared, with at most `most` names.
pub(super) fn left_out(corpus: &Corpus, most: usize) -> Option<String> {
    let (left_out, works) = (&corpus.left_out, &corpus.works);
    let compared = works.iter().filter(|w| w.kind == Kind::Submission).count();
    let named: Vec<&str> = left_out.iter().take(most).map(String::as_str).collect();
    (!left_out.is_empty()).then(|| {
        format!(
            "not compared, because no sources were found (if needed, unpack archives first): {} of {}: {}{}",
            left_out.len(),
            left_out.len() + compared,
            named.join(", "),
            if left_out.len() > most { ", ..." } else { "" }
        )
    })
}

pub(super) fn place(work: &Work, (file, first, last): (usize, usize, usize)) -> String {
    format!("{}:{first}-{last}", work.sources[file].path)
}

pub(super) fn percent(share: f64) -> String {
    format!("{:.0}%", share * 100.0)
}

#[derive(Serialize)]
struct Row<'a> {
    who: &'a str,
    with: &'a str,
    kind: &'a str,
    share: f64,
    spans: Vec<Place>,
}

#[derive(Serialize)]
struct Place {
    who: String,
    with: String,
    tokens: usize,
}

#[derive(Serialize)]
struct RecordedRow<'a> {
    /// The students whose records have the code.
    records: Vec<&'a str>,
    #[serde(flatten)]
    pair: Row<'a>,
}

/// Writes the pairs to a file as JSON.
///
/// # Errors
/// The file cannot be written.
pub(crate) fn json(found: &Similar, recorded: &[recorded::Row], file: &Path) -> Result<()> {
    let works = &found.corpus.works;
    let row = |pair: &Pair| Row {
        who: &works[pair.left].name,
        with: &works[pair.right].name,
        kind: match works[pair.right].kind {
            Kind::Reference => "reference",
            Kind::Other => "other",
            Kind::Submission => "submission",
        },
        share: pair.share,
        spans: pair
            .spans
            .iter()
            .map(|s| Place {
                who: place(&works[pair.left], s.left),
                with: place(&works[pair.right], s.right),
                tokens: s.tokens,
            })
            .collect(),
    };
    let rows: Vec<Row<'_>> = found.pairs.iter().map(row).collect();
    let recorded = recorded.iter().map(|found| RecordedRow {
        records: found.holders.iter().map(|student| works[*student].name.as_str()).collect(),
        pair: row(&found.closest.pair),
    });
    let text = serde_json::to_string_pretty(&serde_json::json!({
        "format": 1,
        "pairs": rows,
        "recorded": Vec::from_iter(recorded),
        "left_out": found.corpus.left_out,
        "mistakes": found.carriers.iter().map(|c| serde_json::json!({
            "who": works[c.work].name, "bug": c.bug, "share": c.share,
        })).collect::<Vec<_>>(),
    }))
    .unwrap_or_default();
    private_files::write(file, &(text + "\n"))
}
