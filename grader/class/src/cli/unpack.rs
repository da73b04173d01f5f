//! `cargo grade class unpack`: writes the sources that would be graded, for people and for `similar`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, bail};
use author::similar::partners;
use grader::model::base::BASE;
use grader::model::tree;
use grader::model::workspace::Workspace;

use super::{here, say};
use crate::folders;
use crate::gradebook::{self, Gradebook};
use crate::intake::{Accepted, Intake};
use crate::tracks::{self, Tracks};

/// Writes the sources of each entry. A refused entry gets an empty folder.
pub(super) fn run(
    folder: &Path,
    out: &Path,
    roster: Option<PathBuf>,
    stages: &[String],
    own_raft: bool,
) -> Result<ExitCode> {
    let list = out.join(partners::FILE);
    if folders::is_taken(&list) {
        bail!(
            "{} is not empty, and existing files are never overwritten\n\
             If you have typed lines into {}, first copy that file into {}, which keeps them.\n\
             Then name a new folder, or remove this one yourself.",
            out.display(),
            list.display(),
            folder.display()
        );
    }
    grader::model::tree::refuse_occupied(out)?;
    let mut book = Gradebook::default();
    book.update(folder, &gradebook::Options { roster, ..Default::default() })?;
    let tracks = Tracks::of(Workspace::find(&here()?)?, own_raft)?;
    let mut sorted = tracks.sort(book.entries.iter().collect())?;
    sorted.retain(|(_, entries)| !entries.is_empty());
    let intakes = sorted.iter().map(|(reference, _)| tracks::intake(reference, stages));
    let intakes = intakes.map(|intake| intake.map(Intake::without_points));
    let intakes = intakes.collect::<Result<Vec<_>>>()?;
    folders::make_private(out, &[])?;
    let mut code = ExitCode::SUCCESS;
    for (intake, entry) in intakes
        .iter()
        .zip(&sorted)
        .flat_map(|(intake, (_, entries))| entries.iter().map(move |entry| (intake, entry)))
    {
        let (sources, flags) = match intake.read(entry) {
            Ok(Accepted { mut sources, flags, solved, record, .. }) => {
                // `similar` warns of work without a record.
                if let Some(record) = record {
                    sources
                        .insert(BASE.into(), intake.short_record(&solved, &record).json().into());
                }
                (sources, flags)
            }
            Err(why) => (tree::Files::new(), vec![why]),
        };
        // `out` may have existed, and be open to others.
        let own = out.join(&entry.id);
        folders::private()
            .create(&own)
            .with_context(|| format!("{} cannot be made", own.display()))?;
        tree::sync(&own, &sources)?;
        for flag in flags.iter().chain(&entry.flags) {
            say(&format!("review: {}: {flag}\n", entry.id));
            code = ExitCode::FAILURE;
        }
    }
    let mut partners = book.partners()?;
    // The folder may have been unpacked with a roster before, or have a typed list.
    for group in partners::read(folder)? {
        if !partners.contains(&group) {
            partners.push(group);
        }
    }
    partners.iter().for_each(|group| say(&format!("partners: {}\n", group.join(" + "))));
    partners::write(out, &partners)?;
    Ok(code)
}
