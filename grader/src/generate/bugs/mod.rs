//! The known mistakes in `grader/zoo`: reads them, and plants them in a copy of the reference.
//!
//! Most bugs are [find and replace](Edit), in one file per stage. A [diff](Diff) works too.
//! Students meet these bugs in `cargo grade bughunt` and `cargo grade view --bug`. Authors try all
//! of them with `cargo grade zoo`.

mod diff;
mod edit;
mod files;
mod patch;

use anyhow::{Context, Result, bail};

use crate::model::holes::{Complaint, Spot};
use crate::model::suggest::did_you_mean;
use crate::model::tree;
use crate::model::workspace::Workspace;

pub use diff::Diff;
pub use edit::Edit;
pub use files::parse_stage;
pub use patch::{Patch, Wrong};

/// The folder of the bugs, relative to the root.
pub const FOLDER: &str = tree::ZOO;

/// The file that explains why some mutants pass all tests. It contains no bugs.
pub const REASONS: &str = "grader/zoo/survivors.toml";

/// A mistake that can be planted in the reference.
#[derive(Debug, Clone)]
pub struct Bug {
    /// The unique id: the stage and a number.
    pub id: String,
    /// The stage that must catch it.
    pub stage: String,
    /// True if the bug is a mutant. A mutant may also be caught by a later stage of its package.
    pub is_mutant: bool,
    /// The mistake in the code.
    pub mistake: String,
    /// The effect on users.
    pub users: String,
    /// The origin of the bug, such as a paper or an issue.
    pub source: String,
    /// The zoo's file that describes the bug, relative to the root.
    pub file: String,
    /// The change to the reference.
    pub patch: Patch,
}

/// Reads all bugs, sorted by id. Also returns the problems of those that cannot be read.
///
/// # Errors
/// The folder cannot be listed.
pub fn load(workspace: &Workspace) -> Result<(Vec<Bug>, Vec<Complaint>)> {
    let folder = workspace.root.join(FOLDER);
    let (mut found, mut complaints) = (Vec::<(usize, Bug)>::new(), Vec::new());
    if !folder.is_dir() {
        return Ok((Vec::new(), complaints));
    }
    for entry in std::fs::read_dir(&folder).with_context(|| format!("cannot list {FOLDER}"))? {
        let name = entry.with_context(|| format!("cannot list {FOLDER}"))?.file_name();
        let Some(name) = name.to_str() else { continue };
        let file = format!("{FOLDER}/{name}");
        let read = match name.rsplit_once('.') {
            Some((stage, "toml")) if file != REASONS => {
                files::parse_stage(&file, stage, &workspace.read(&file)?)
            }
            Some((_, "patch")) => {
                files::parse_patch(&file, &workspace.read(&file)?).map(|bug| vec![(1, bug)])
            }
            _ => continue,
        };
        match read {
            Ok(bugs) => found.extend(bugs),
            Err(e) => complaints.push(complaint(&file, e)),
        }
    }
    found.sort_by(|(a_line, a), (b_line, b)| {
        (&a.id, &a.file, a_line).cmp(&(&b.id, &b.file, b_line))
    });
    let mut bugs: Vec<Bug> = Vec::new();
    for (line, bug) in found {
        match bugs.last().filter(|other| other.id == bug.id) {
            None => bugs.push(bug),
            Some(other) => {
                let what = format!("{} also has a bug {}", other.file, bug.id);
                let mend = "give one of them another number".into();
                complaints.push(complaint(&bug.file, Wrong { line, what, mend }));
            }
        }
    }
    complaints.sort();
    Ok((bugs, complaints))
}

fn complaint(file: &str, wrong: Wrong) -> Complaint {
    let Wrong { line, what, mend } = wrong;
    Complaint { spot: Spot { file: file.into(), line }, what, mend }
}

/// Checks the format of the zoo's files, and whether each bug still applies. Builds nothing.
///
/// # Errors
/// The sources cannot be read.
pub fn check(workspace: &Workspace) -> Result<Vec<Complaint>> {
    let (bugs, mut complaints) = load(workspace)?;
    if bugs.is_empty() {
        return Ok(complaints);
    }
    let files = tree::read_course(&workspace.root)?;
    for bug in &bugs {
        if let Err(mut e) = bug.patch.apply(&files) {
            e.what = format!("bug {} no longer applies: {}", bug.id, e.what);
            complaints.push(complaint(&bug.file, e));
        }
    }
    Ok(complaints)
}

/// Returns the selected bugs: by id, by stage, or by the beginning of a stage's id. Returns all
/// bugs if `asked` is empty.
///
/// # Errors
/// A name matches no bug and no stage.
pub fn select<'a>(bugs: &'a [Bug], asked: &[String]) -> Result<Vec<&'a Bug>> {
    let mut wanted = vec![asked.is_empty(); bugs.len()];
    for name in asked {
        let typed = name.to_lowercase();
        let find = |fits: &dyn Fn(&Bug) -> bool| -> Vec<usize> {
            (0..bugs.len()).filter(|at| fits(&bugs[*at])).collect()
        };
        let found = [
            find(&|bug| bug.id.to_lowercase() == typed),
            find(&|bug| bug.stage.to_lowercase() == typed),
            find(&|bug| bug.stage.to_lowercase().starts_with(&typed)),
        ];
        let Some(found) = found.into_iter().find(|found| !found.is_empty()) else {
            let known = bugs.iter().flat_map(|bug| [bug.id.as_str(), bug.stage.as_str()]);
            bail!(
                "the zoo has no bug and no stage `{name}`{}\n`cargo grade zoo --list` shows all bugs.",
                did_you_mean(name, known)
            );
        };
        for at in found {
            wanted[at] = true;
        }
    }
    Ok(bugs.iter().zip(wanted).filter_map(|(bug, wanted)| wanted.then_some(bug)).collect())
}
