//! Reports the result: as text, as JSON, and as a page that shows the lines side by side.

use std::fmt::Write as _;
use std::path::Path;

use anyhow::{Context, Result};
use grader::grading::report::explain::wrap;
use grader::grading::report::html;
use grader::grading::report::paint::Paint;
use serde::Serialize;

use super::Similar;
use super::compare::{Pair, Span};
use super::corpus::{Kind, Work};

/// The number of rows that the text shows.
const ROWS: usize = 20;

/// The number of names that the text shows for works that were not compared.
const NAMES: usize = 10;

/// The number of spans per pair that the page shows.
const SPANS: usize = 12;

/// An explanation of the numbers and their limits. Every report contains it.
pub const PROSE: &str = "\
The share is the part of a work's own code that is also in the other work, in the same order. Names of variables make \
no difference. Code of the starter does not count, and code that most of the class has counts little. A high share \
means that two texts have a common origin. It does not show which text came first, whether both come from a third \
one, or whether the two students were allowed to work together. A low share proves nothing: code that was rewritten \
thoroughly is not found. Read the lines before you speak with a student, and ask the student to explain the code \
(`cargo grade viva`).";

/// Renders the pairs as text, sorted by share. Pairs with the reference come first.
pub fn text(found: &Similar, paint: Paint) -> String {
    let works = &found.corpus.works;
    let name = |at: usize| works[at].name.as_str();
    let width = works.iter().map(|w| w.name.len()).max().unwrap_or(0).clamp(4, 40);
    let head = format!("{:>5}  {:<width$}  {:<width$}  {}", "share", "who", "with", "longest");
    let mut text = paint.dim(head) + "\n";
    for pair in found.pairs.iter().take(ROWS) {
        let longest = pair.spans.iter().max_by_key(|s| s.tokens);
        let place = longest.map_or(String::new(), |s| place(&works[pair.left], s.left));
        let row = format!(
            "{:>5}  {:<width$}  {:<width$}  {place}",
            percent(pair.share),
            name(pair.left),
            name(pair.right),
        );
        text += &if works[pair.right].kind == Kind::Reference { paint.strong(row) } else { row };
        text.push('\n');
    }
    if found.pairs.len() > ROWS {
        let _ = writeln!(text, "       {} more (--out shows all)", found.pairs.len() - ROWS);
    }
    if found.pairs.is_empty() {
        text += "       no pair shares enough code to be reported\n";
    }
    for carrier in &found.carriers {
        let who = name(carrier.work);
        let _ = writeln!(
            text,
            "\n{who} has code that is otherwise only in bug {} of the zoo ({} of the bug's code): {}",
            carrier.bug,
            percent(carrier.share),
            carrier.what
        );
    }
    for work in works.iter().filter(|w| !w.unread.is_empty()) {
        let _ =
            writeln!(text, "\nskipped in the work of {}: {}", work.name, work.unread.join("; "));
    }
    if let Some(left_out) = left_out(found, NAMES) {
        let _ = writeln!(text, "\n{left_out}");
    }
    text + "\n" + &wrap(PROSE, 100).join("\n") + "\n"
}

/// Lists the entries that were not compared, with at most `most` names.
fn left_out(found: &Similar, most: usize) -> Option<String> {
    let (left_out, works) = (&found.corpus.left_out, &found.corpus.works);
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

fn place(work: &Work, (file, first, last): (usize, usize, usize)) -> String {
    format!("{}:{first}-{last}", work.sources[file].path)
}

fn percent(share: f64) -> String {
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

/// Writes the pairs to a file as JSON.
///
/// # Errors
/// The file cannot be written.
pub fn json(found: &Similar, file: &Path) -> Result<()> {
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
    let text = serde_json::to_string_pretty(&serde_json::json!({
        "format": 1,
        "pairs": rows,
        "left_out": found.corpus.left_out,
        "mistakes": found.carriers.iter().map(|c| serde_json::json!({
            "who": works[c.work].name, "bug": c.bug, "share": c.share,
        })).collect::<Vec<_>>(),
    }))
    .unwrap_or_default();
    std::fs::write(file, text + "\n").with_context(|| format!("cannot write {}", file.display()))
}

/// Renders the page: a table, followed by the lines of each pair side by side.
pub fn page(found: &Similar) -> String {
    let works = &found.corpus.works;
    let mut page = String::from(HEAD);
    let _ = write!(
        page,
        "<h1>Submissions that share code</h1><p class=prose>{}</p>",
        html::text(PROSE)
    );
    if let Some(left_out) = left_out(found, usize::MAX) {
        let _ = write!(page, "<p class=prose>{}</p>", html::text(&left_out));
    }
    page += "<table><tr><th>share<th>who<th>with<th>spans</tr>";
    for (at, pair) in found.pairs.iter().enumerate() {
        let _ = write!(
            page,
            "<tr><td>{}<td><a href=#p{at}>{}</a><td>{}<td>{}</tr>",
            percent(pair.share),
            html::text(&works[pair.left].name),
            html::text(&works[pair.right].name),
            pair.spans.len()
        );
    }
    page += "</table>";
    for (at, pair) in found.pairs.iter().enumerate() {
        let (left, right) = (&works[pair.left], &works[pair.right]);
        let _ = write!(
            page,
            "<h2 id=p{at}>{} and {}: {}</h2>",
            html::text(&left.name),
            html::text(&right.name),
            percent(pair.share)
        );
        for span in pair.spans.iter().take(SPANS) {
            side_by_side(&mut page, left, right, span);
        }
        if pair.spans.len() > SPANS {
            let _ = write!(page, "<p>{} more spans are not shown.</p>", pair.spans.len() - SPANS);
        }
    }
    page + "</main></html>\n"
}

fn side_by_side(page: &mut String, left: &Work, right: &Work, span: &Span) {
    *page += "<div class=pair>";
    for (work, at) in [(left, span.left), (right, span.right)] {
        let (file, first, last) = at;
        let _ = write!(page, "<div><h3>{}</h3><pre>", html::text(&place(work, at)));
        for (number, line) in (1..).zip(work.sources[file].text.lines()) {
            if (first..=last).contains(&number) {
                let _ = writeln!(page, "<i>{number:>4}</i> {}", html::text(line));
            }
        }
        *page += "</pre></div>";
    }
    *page += "</div>";
}

const HEAD: &str = "<!doctype html><html lang=en><meta charset=utf-8><title>Similarity</title>
<meta http-equiv=Content-Security-Policy content=\"default-src 'none'; style-src 'unsafe-inline'\">
<style>
:root { color-scheme: light dark }
body { font: 16px/1.5 system-ui, sans-serif; margin: 0 } main { max-width: 80rem; margin: auto; padding: 1rem }
.prose { max-width: 60rem } table { border-collapse: collapse } td, th { padding: .2rem 1rem .2rem 0; text-align: left }
.pair { display: grid; grid-template-columns: 1fr 1fr; gap: 1rem; margin-bottom: 1rem }
.pair h3 { font-size: .9rem; margin: 0 } pre { font-size: .8rem; overflow-x: auto; background: #8881; padding: .5rem; margin: 0 }
pre i { opacity: .5; font-style: normal } h2 { border-top: 1px solid #8886; padding-top: 1rem }
</style><main>";
