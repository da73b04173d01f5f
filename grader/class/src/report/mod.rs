//! Writes the reports for people and for other programs. `docs/src/instructors.md` documents each
//! format.
//!
//! All reports are made from the records, sorted by name, so the same records give the same bytes.
//! Only `times.csv` contains times.
//!
//! Names of students and output of their code are untrusted text. Each format is written by code
//! that escapes it correctly ([`page::text`], `csv`, `quick-xml`, `serde_json`).

pub(crate) mod feedback;
pub mod gradescope;
mod histogram;
pub mod junit;
pub mod overview;
pub mod page;
pub(crate) mod shown;
pub mod table;
pub(crate) mod withheld;

use std::path::Path;

use anyhow::Result;

use crate::record::{self, Score, load_times, score_file};

/// Writes all reports for these records to a report folder.
/// The files that students get are made from `public`.
///
/// # Errors
/// A file cannot be written.
pub(crate) fn write(
    out: &Path,
    scores: &[Score],
    public: &[Score],
    column: Option<&page::Column>,
) -> Result<()> {
    for score in public {
        let at = score_file(out, &score.id);
        record::write(&at.with_file_name("index.html"), page::submission(score))?;
        record::write(
            &at.with_file_name("results.json"),
            record::json(&gradescope::results(score)),
        )?;
    }
    let marked = |table: Vec<u8>| [crate::text::BOM.as_bytes(), &table].concat();
    let mut review_first = scores.to_vec();
    review_first.sort_by_key(|score| !score.needs_a_person());
    record::write(&out.join("class.csv"), marked(table::class(&review_first)?))?;
    record::write(&out.join("rules.csv"), marked(table::rules(scores)?))?;
    record::write(&out.join("class.json"), record::json(&overview::Overview::of(scores)))?;
    record::write(&out.join("junit.xml"), junit::render(scores)?)?;
    record::write(&out.join("index.html"), page::class(scores, column))?;
    record::write(&out.join("times.csv"), marked(table::times(&load_times(out, scores))?))
}
