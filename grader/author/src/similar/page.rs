//! The page of a comparison: the lists, followed by the common lines of their first rows.

use std::fmt::Write as _;

use grader::grading::report::html;
use grader::model::plural::count;

use super::closest::{List, Row};
use super::corpus::{Corpus, Work};
use super::recorded;
use super::report::{
    NO_ROW, PROSE, RECORDED_PROSE, RECORDED_TITLE, left_out, median, percent, place, skipped, title,
};

/// The number of rows in each list whose code is shown.
const MAX_ROWS_WITH_CODE: usize = 100;

/// The number of spans per pair that the page shows.
const SPANS: usize = 12;

/// Renders the page. The `scope` has the sentences about code that was not compared.
pub(crate) fn render(
    corpus: &Corpus,
    lists: &[List],
    recorded: &[recorded::Row],
    scope: &[String],
) -> String {
    let mut page = String::from(HEAD);
    let _ = write!(
        page,
        "<h1>Submissions that share code</h1><p class=prose>{}</p>",
        html::text(PROSE)
    );
    recorded_table(&mut page, &corpus.works, recorded);
    let limits = scope.iter().cloned().chain(skipped(corpus));
    for limit in limits.chain(left_out(corpus, usize::MAX)) {
        let _ = write!(page, "<p class=prose>{}</p>", html::text(&limit));
    }
    page += "<nav>";
    for (number, list) in lists.iter().enumerate() {
        let _ = write!(page, "<a href=#list{number}>{}</a> ", title(list));
    }
    page += "</nav>";
    for (number, list) in lists.iter().enumerate() {
        table(&mut page, &corpus.works, list, number);
    }
    for (number, list) in lists.iter().enumerate() {
        for (at, row) in list.rows.iter().take(MAX_ROWS_WITH_CODE).enumerate() {
            code(&mut page, &corpus.works, row, &anchor(number, at), &percent(row.pair.share));
        }
    }
    for (at, row) in recorded.iter().take(MAX_ROWS_WITH_CODE).enumerate() {
        let records = format!("in {}", count(row.holders.len(), "record"));
        code(&mut page, &corpus.works, &row.closest, &format!("r{at}"), &records);
    }
    page + "</main></html>\n"
}

fn anchor(list: usize, row: usize) -> String {
    format!("p{list}-{row}")
}

fn table(page: &mut String, works: &[Work], list: &List, number: usize) {
    let _ = write!(page, "<h2 id=list{number}>{}</h2><p>{}</p>", title(list), median(list));
    if list.rows.is_empty() {
        let _ = write!(page, "<p>{NO_ROW}</p>");
        return;
    }
    if list.rows.len() > MAX_ROWS_WITH_CODE {
        let _ =
            write!(page, "<p>The first {MAX_ROWS_WITH_CODE} rows have a link to their code.</p>");
    }
    *page += "<table><tr><th colspan=2>share<th class=number>lines<th>who<th>with</tr>";
    for (at, row @ Row { pair, lines, .. }) in list.rows.iter().enumerate() {
        let share = percent(pair.share);
        let mut who = html::text(&works[pair.left].name);
        if at < MAX_ROWS_WITH_CODE {
            who = format!("<a href=#{}>{who}</a>", anchor(number, at));
        }
        let with = html::text(&row.with(works));
        let _ = write!(
            page,
            "<tr><td class=number>{share}<td><div class=bar><div style=width:{share}></div></div>\
             <td class=number>{lines}<td>{who}<td>{with}</tr>"
        );
    }
    *page += "</table>";
}

fn recorded_table(page: &mut String, works: &[Work], rows: &[recorded::Row]) {
    if rows.is_empty() {
        return;
    }
    let [title, prose] = [RECORDED_TITLE, RECORDED_PROSE].map(html::text);
    let _ = write!(page, "<h2>{title}</h2><p class=prose>{prose}</p>");
    *page += "<table><tr><th class=number>lines<th>who<th>with<th>in the records of</tr>";
    for (at, recorded::Row { holders, closest }) in rows.iter().enumerate() {
        let mut who = html::text(&works[closest.pair.left].name);
        if at < MAX_ROWS_WITH_CODE {
            who = format!("<a href=#r{at}>{who}</a>");
        }
        let with = html::text(&closest.with(works));
        let names = Vec::from_iter(holders.iter().map(|student| works[*student].name.as_str()));
        let _ = write!(
            page,
            "<tr><td class=number>{}<td>{who}<td>{with}<td><details><summary>{}</summary>{}</details></tr>",
            closest.lines,
            count(names.len(), "student"),
            html::text(&names.join("; "))
        );
    }
    *page += "</table>";
}

/// Shows the common lines of a row. Its heading ends with the `figure`.
fn code(page: &mut String, works: &[Work], row: &Row, anchor: &str, figure: &str) {
    let pair = &row.pair;
    let (left, right) = (&works[pair.left], &works[pair.right]);
    let _ = write!(
        page,
        "<h2 id={anchor}>{} and {}: {figure}</h2>",
        html::text(&left.name),
        html::text(&row.with(works)),
    );
    for span in pair.spans.iter().take(SPANS) {
        *page += "<div class=pair>";
        column(page, left, span.left);
        column(page, right, span.right);
        *page += "</div>";
    }
    if pair.spans.len() > SPANS {
        let _ = write!(page, "<p>{} more spans are not shown.</p>", pair.spans.len() - SPANS);
    }
}

fn column(page: &mut String, work: &Work, at: (usize, usize, usize)) {
    let (file, first, last) = at;
    let _ = write!(page, "<div><h3>{}</h3><pre>", html::text(&place(work, at)));
    for (number, line) in (first..=last).zip(work.sources[file].text.lines().skip(first - 1)) {
        let _ = writeln!(page, "<i>{number:>4}</i> {}", html::text(line));
    }
    *page += "</pre></div>";
}

const HEAD: &str = "<!doctype html><html lang=en><meta charset=utf-8><title>Similarity</title>
<meta http-equiv=Content-Security-Policy content=\"default-src 'none'; style-src 'unsafe-inline'\">
<style>
:root { color-scheme: light dark }
body { font: 16px/1.5 system-ui, sans-serif; margin: 0 } main { max-width: 80rem; margin: auto; padding: 1rem }
.prose { max-width: 60rem } table { border-collapse: collapse } td, th { vertical-align: top; padding: .2rem 1rem .2rem 0; text-align: left }
nav a { margin-right: 1rem } .number { text-align: right }
.bar { width: 12rem; background: #8883 } .bar div { height: .8rem; background: #4a7fc1 }
.pair { display: grid; grid-template-columns: 1fr 1fr; gap: 1rem; margin-bottom: 1rem; overflow-wrap: anywhere }
.pair h3 { font-size: .9rem; margin: 0 } pre { font-size: .75rem; background: #8881; padding: .5rem; margin: 0 }
pre { white-space: pre-wrap; text-indent: 13ch hanging each-line }
pre i { opacity: .5; font-style: normal } h2 { border-top: 1px solid #8886; padding-top: 1rem }
</style><main>";
