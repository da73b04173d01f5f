//! Renders web pages: one for the class, and one for each submission. Each page is a single file
//! without scripts, so it can be sent by mail, archived, and opened years later.

use grader::grading::verdict::Status;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::histogram;
use super::overview::Overview;
use grader::grading::report::html;

use crate::intake::MISSING;
use crate::record::{Conditions, GradingResult, Score, StageScore, TestScore, Verdict};
use crate::report::shown;
use crate::sum;

/// Escapes untrusted text for a page.
pub fn text(text: &str) -> String {
    html::text(text)
}

const STYLE: &str = "body{font:15px/1.5 system-ui,sans-serif;max-width:70em;margin:2em auto;padding:0 1em;color:#1b1f24;background:#fff}\
table{border-collapse:collapse;margin:1em 0}th,td{padding:.25em .7em;text-align:left;border-bottom:1px solid #d5dae0;vertical-align:top}\
td.n,th.n{text-align:right;font-variant-numeric:tabular-nums}pre{background:#f4f6f8;padding:.7em;overflow:auto;white-space:pre-wrap}\
.pass{color:#18713a}.fail{color:#a3231b}.open{color:#8a5a00}.dim{color:#5f6872}\
h1,li,p,td a{overflow-wrap:anywhere}td a{display:block;min-width:9em;max-width:22em}\
.bar{display:inline-block;height:.8em;background:#3b77b8}details{margin:.3em 0}summary{cursor:pointer}\
.beside{display:flex;flex-wrap:wrap;gap:0 3em}.beside>*{max-width:100%;overflow-x:auto}.beside table{margin-top:0}\
svg{width:28em;max-width:100%;fill:currentColor;font-size:inherit}svg text{font-size:12px;text-anchor:middle}rect{fill:#3b77b8}\
@media(prefers-color-scheme:dark){body{color:#dfe4ea;background:#15181c}pre{background:#1f242a}th,td{border-color:#39414a}\
.pass{color:#6fce8f}.fail{color:#ff8d83}.open{color:#e5b25d}.dim{color:#98a2ad}.bar{background:#6aa5e6}rect{fill:#6aa5e6}a{color:#8ab9ee}}\
@media print{details{display:block}}";

fn page(title: &str, body: &str) -> String {
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n<meta name=\"viewport\" content=\"width=device-width\">\n<title>{}</title>\n<style>{STYLE}</style>\n{body}</html>\n",
        text(title)
    )
}

/// Renders the page of a submission: its points and how they were calculated, compiler errors, and
/// every rule that is broken.
pub fn submission(score: &Score) -> String {
    let mut body = format!("<h1>{}</h1>\n", text(&score.id));
    body += &match &score.result {
        GradingResult::Graded if score.extra > 0.0 => {
            format!(
                "<p><b>{:.2}</b> of {} points, and {:.2} of extra credit.</p>\n",
                score.points, score.worth, score.extra
            )
        }
        GradingResult::Graded => {
            format!("<p><b>{:.2}</b> of {} points.</p>\n", score.points, score.worth)
        }
        GradingResult::Refused { why } => {
            format!("<p class=\"fail\"><b>Not graded:</b> {}.</p>\n", text(why))
        }
        GradingResult::Void { why } => {
            format!("<p class=\"fail\"><b>Void:</b> {}.</p>\n", text(why))
        }
    };
    for flag in &score.flags {
        body += &format!("<p class=\"open\">Needs review: {}</p>\n", text(flag));
    }
    for note in &score.notes {
        body += &format!("<p class=\"dim\">{}</p>\n", text(note));
    }
    for build in &score.builds {
        let mended: String = build.mended.iter().map(|m| format!("<li>{}</li>", text(m))).collect();
        body += &format!(
            "<h2>{} does not compile</h2>\n<pre>{}</pre>\n<p>What the grader did:</p><ul>{mended}</ul>\n",
            text(&build.package),
            text(&build.error)
        );
    }
    if score.result == GradingResult::Graded {
        body += "<h2>Stages</h2>\n<table><tr><th>stage<th>title<th class=n>rules<th class=n>on our base<th class=n>on their own<th class=n>points</tr>\n";
        for stage in &score.stages {
            body += &row(stage);
        }
        body += "</table>\n<p class=dim><i>On our base</i> is the share that passes on top of the course's solution of the earlier projects. <i>On their own</i> is the share that passes on top of the student's earlier projects.</p>\n";
        body += "<details><summary>How the points were calculated</summary>";
        body += &format!("<pre>{}</pre></details>\n", text(&sum::why(score)));
        for stage in &score.stages {
            body += &details(stage);
        }
    }
    body += &conditions(&score.conditions);
    page(&score.id, &body)
}

fn row(stage: &StageScore) -> String {
    format!(
        "<tr><td>{}<td>{}<td class=n>{}/{}<td class=n>{}%<td class=n>{}%<td class=n>{}{:.2}/{}</tr>\n",
        text(&stage.id),
        text(&stage.title),
        sum::count(stage, Status::Pass),
        stage.tests.len(),
        shown::percent(sum::on_ours(stage)),
        shown::percent(sum::on_own(stage)),
        if stage.extra { "+" } else { "" },
        stage.points,
        stage.worth
    )
}

/// Lists the rules of a stage that do not hold in every case: with all seeds, and on both the
/// reference's and the student's earlier projects.
fn details(stage: &StageScore) -> String {
    let mut lines = String::new();
    for test in &stage.tests {
        let own = test.own.as_ref().unwrap_or(&test.ours);
        if sum::credit(test) >= 1.0 && own.passed() {
            continue;
        }
        lines += &format!(
            "<h3>{}</h3>\n<p>{} <span class=dim>(weight {})</span></p>\n",
            text(&test.name),
            text(&test.rule),
            test.weight
        );
        lines += &verdict("", &test.ours, test);
        if let Some(hidden) = test.hidden.as_ref().filter(|hidden| !hidden.passed()) {
            lines += &verdict("with a hidden seed", hidden, test);
        }
        if let Some(own) = test.own.as_ref().filter(|own| **own != test.ours) {
            lines += &verdict("on the student's own earlier projects", own, test);
        }
    }
    if lines.is_empty() {
        return String::new();
    }
    format!(
        "<details><summary>Stage {}: broken rules</summary>\n{lines}</details>\n",
        text(&stage.id)
    )
}

fn verdict(where_: &str, verdict: &Verdict, test: &TestScore) -> String {
    let (class, word) = match verdict.verdict {
        Status::Pass => ("pass", "holds"),
        Status::Fail => ("fail", "is broken"),
        Status::NotWritten => ("open", "is not written yet"),
        Status::Undecided => ("open", "is undecided and needs review"),
        Status::NotRun => ("dim", "was not run"),
    };
    let mut out = format!("<p class={class}>The rule {word} {}", text(where_));
    if let Some(hole) = &verdict.hole {
        out += &format!(" (hole {})", text(hole));
    }
    out += "</p>\n";
    if !verdict.broke.is_empty() && verdict.verdict != Status::NotWritten {
        let mut told = format!("broke  {}", verdict.broke);
        for fact in &verdict.facts {
            told += &format!("\nfact   {fact}");
        }
        let seed = verdict.seed.unwrap_or(1);
        let is_public = !grader::model::private_tests::is_private(&test.name);
        told += &match is_public {
            true => format!("\nagain  cargo grade replay {} --seed {seed}", test.name),
            false => {
                format!("\nseed   {seed}; this test is private, so `cargo grade` does not have it")
            }
        };
        // Every test with a seed writes a trace.
        if verdict.seed.is_some() && is_public {
            told += &format!("\nsee    cargo grade view {} --seed {seed}", test.name);
        }
        told += &format!("\nread   {}", test.reading);
        out += &format!("<pre>{}</pre>\n", text(&told));
    }
    out
}

fn conditions(conditions: &Conditions) -> String {
    let hidden = match conditions.hidden_seeds.as_slice() {
        [] => String::new(),
        seeds => format!(
            ", hidden seeds: {}",
            Vec::from_iter(seeds.iter().map(u64::to_string)).join(", ")
        ),
    };
    format!(
        "<p class=dim>Course {} (rules {}), {}, sandbox {}, stages {}{hidden}.</p>\n",
        text(&conditions.course),
        text(&conditions.rules),
        text(&conditions.rustc),
        text(&conditions.sandbox),
        text(&conditions.stages.join(", "))
    )
}

/// The gradebook's column, if it has a scale of its own.
pub struct Column {
    pub most: f64,
    /// For each score: the course's points without those for other work, and the number to upload.
    pub cells: Vec<(f64, Option<f64>)>,
}

/// Renders the page of the class: what needs review, the students with the distribution of their
/// points, the results of each stage, and the hardest rules.
/// With a `column`, it shows the numbers that will be uploaded.
pub fn class(scores: &[Score], column: Option<&Column>) -> String {
    let graded = scores.iter().filter(|score| score.result == GradingResult::Graded);
    let (points, most) = match column {
        Some(column) => (column.cells.iter().filter_map(|cell| cell.1).collect(), column.most),
        None => (
            graded.map(|score| score.points).collect(),
            scores.first().map_or(0, |s| s.worth).into(),
        ),
    };
    let overview = Overview::of(scores);
    let counts = ["graded", "missing", "refused", "void"].into_iter().filter_map(|word| {
        let count = scores.iter().filter(|score| fate(score) == word).count();
        (count > 0).then(|| format!("{count} {word}"))
    });
    let mut body = format!("<h1>Class: {}</h1>\n", counts.collect::<Vec<_>>().join(", "));
    let open: Vec<&Score> = scores.iter().filter(|score| score.needs_a_person()).collect();
    if !open.is_empty() {
        body += "<h2>These need review</h2>\n<ul>\n";
        for score in open {
            let why = score.reasons().join("; ");
            body += &format!("<li>{}: {}</li>\n", link(&score.id), text(&why));
        }
        body += "</ul>\n";
    }
    body += &format!(
        "<div class=beside>\n<section><h2>Students</h2>\n{}</section>\n<section><h2>Distribution</h2>\n{}</section>\n</div>\n",
        students(scores, &overview, column),
        histogram::render(points, most)
    );
    if column.is_some() {
        body += "<p class=dim>The distribution is that of the column <i>gradebook</i>, which has the numbers to upload.</p>\n";
    }
    body += "<p class=dim>The points include late days and overrides, but only the gradebook has added points. The numbered columns have the tests' points for each stage.</p>\n";
    body += "<h2>Stages</h2>\n<p class=dim>The tests' points of the tested submissions, and how many earned each share of a stage.</p>\n";
    body += "<table><tr><th>stage<th>title<th class=n>mean<th class=n>median<th class=n>0<th class=n>&le;1/4<th class=n>&le;1/2<th class=n>&le;3/4<th class=n>&lt;1<th class=n>all<th></tr>\n";
    for stage in &overview.stages {
        let cells: String = stage.distribution.iter().map(|n| format!("<td class=n>{n}")).collect();
        let width = 8.0 * stage.mean / f64::from(stage.worth.max(1));
        body += &format!(
            "<tr><td>{}<td>{}<td class=n>{}/{}<td class=n>{}{cells}<td><span class=bar style=\"width:{width:.2}em\"></span></tr>\n",
            text(stage.id),
            text(stage.title),
            shown::average(stage.mean, stage.worth),
            stage.worth,
            shown::average(stage.median, stage.worth)
        );
    }
    body += "</table>\n<h2>The hardest rules</h2>\n<table><tr><th>stage<th>rule<th class=n>broken by<th class=n>written by</tr>\n";
    for rule in overview.hardest.iter().take(25) {
        body += &format!(
            "<tr><td>{}<td>{}<br><span class=dim>{}</span><td class=n>{}<td class=n>{}</tr>\n",
            text(rule.stage),
            text(rule.rule),
            text(rule.test),
            rule.broken,
            rule.tried
        );
    }
    body += "</table>\n<p class=dim>The times are in <a href=\"times.csv\">times.csv</a>.</p>\n";
    if let Some(shared) = overview.conditions {
        body += &conditions(shared);
    }
    page("Class", &body)
}

fn fate(score: &Score) -> &'static str {
    match &score.result {
        GradingResult::Graded => "graded",
        GradingResult::Refused { why } if why.starts_with(MISSING) => "missing",
        GradingResult::Refused { .. } => "refused",
        GradingResult::Void { .. } => "void",
    }
}

fn students(scores: &[Score], overview: &Overview<'_>, column: Option<&Column>) -> String {
    let ids: String =
        overview.stages.iter().map(|stage| format!("<th class=n>{}", text(stage.id))).collect();
    let upload = if column.is_some() { "<th class=n>gradebook" } else { "" };
    let mut table = format!(
        "<table><tr><th>student{upload}<th class=n>points<th class=n>extra<th>{ids}</tr>\n"
    );
    for (at, score) in scores.iter().enumerate() {
        let (points, upload) = match column.map(|column| column.cells[at]) {
            Some((points, Some(cell))) => (points, format!("<td class=n><b>{cell:.2}</b>")),
            Some((points, None)) => (points, "<td>".into()),
            None => (score.points, String::new()),
        };
        let cells = if score.result == GradingResult::Graded {
            let stages =
                score.stages.iter().map(|stage| format!("<td class=n>{:.2}", stage.points));
            format!(
                "<td class=n>{points:.2}/{}<td class=n>{:.2}<td class=open>{}{}",
                score.worth,
                score.extra,
                if score.needs_a_person() { "review" } else { "" },
                stages.collect::<String>()
            )
        } else {
            format!("<td><td><td class=fail>{}{}", fate(score), "<td>".repeat(score.stages.len()))
        };
        table += &format!("<tr><td>{}{upload}{cells}</tr>\n", link(&score.id));
    }
    table + "</table>\n"
}

/// Renders a link to a submission's page. The name may contain any character that a file name can
/// have.
fn link(id: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    let path = utf8_percent_encode(id, RESERVED);
    format!("<a href=\"submissions/{path}/index.html\">{}</a>", text(id))
}
