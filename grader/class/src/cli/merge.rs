//! `cargo grade class merge`: one report from those of several shards.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Result, bail};
use grader::model::given;

use super::grade::{ORAL, offer_oral_table, verdict};
use crate::gradebook::Gradebook;
use crate::{folders, run};

/// Combines shards, with their roster, overrides and conversations.
pub(super) fn merge(out: &Path, shards: &[PathBuf], say: &dyn Fn(&str)) -> Result<ExitCode> {
    let mut book = Gradebook::load(&shards[0])?;
    for shard in &shards[1..] {
        let other = Gradebook::load(shard)?;
        if let Some(id) = book.with_other_files(&other) {
            bail!(
                "{} has other files of {id} than the shards before it; run all shards on the same download",
                shard.display()
            );
        }
        let lacking = book.listed_once(&other).map(|ids| format!(", and only one lists {ids}"));
        if !book.absorb(other) {
            bail!(
                "{} has another roster or other overrides than {}{}; run all shards with the same options",
                shard.display(),
                shards[0].display(),
                lacking.unwrap_or_default()
            );
        }
    }
    folders::check_report(out, &book)?;
    // A merge may be repeated with more shards, but must not replace another report's decisions.
    if Gradebook::is_saved_in(out) {
        let mut earlier = Gradebook::load(out)?;
        earlier.entries.clear();
        if !book.absorb(earlier) {
            bail!(
                "{} is a report with another roster or other points by hand; name a new folder for the combined report, and give the shards all late days, overrides and added points",
                out.display()
            );
        }
    }
    let records = run::merge(out, shards)?;
    let mut decided = book.plan(records.first().map_or(0, |record| record.worth))?;
    for folder in shards.iter().map(PathBuf::as_path).chain([out]) {
        decided.ask_about_unpassed(&folder.join(ORAL));
    }
    decided.check()?;
    if shards.iter().any(|shard| shard.join(ORAL).is_file()) {
        offer_oral_table(&book, out, say)?;
    }
    let scores = decided.publish(out, &records, say)?;
    say(&format!("{} records are in {}\n", scores.len(), out.display()));
    let absent = book.absent(&scores);
    if !absent.is_empty() {
        say(&format!(
            "No shard has graded {}. Add the missing shards, or run `class` with that folder as --out.\n",
            given::abbreviate(&absent)
        ));
        return Ok(ExitCode::FAILURE);
    }
    say(
        "To add points or a new roster, run `class` with that folder as --out, and with --no-grading.\n",
    );
    Ok(if decided.has_strays() { ExitCode::FAILURE } else { verdict(&scores) })
}
