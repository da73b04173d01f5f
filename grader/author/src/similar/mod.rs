//! `cargo grade similar DIR`: finds submissions that share code.
//!
//! The sources of a class are compared with each other, with the public reference, and with the
//! works given by `--against` (older releases, other years). Each file is [turned into
//! tokens](tokens), so that renaming, formatting and comments make no difference. The code of the
//! starter is removed. [Winnowing](winnow) selects some fingerprints of the rest. A fingerprint
//! that most of the class has [counts less](compare). [`partners`] may share code, so their
//! submissions form one work. Checkpoints are removed only for the students who were [`handed`] them.
//! Code that came [`solved`] from any other checkpoint counts only against the reference.
//! Matches in the [`recorded`] code of an older starter have a list of their own.
//! With `--stages`, only the crates of one [`assignment`] count.
//!
//! The [`report`] lists each student's [`closest`] matches. Its [`page`] shows their common lines,
//! the [`spans`], which lie in the students' [`own`] code.
//!
//! Only programs get every pair, and the works that have code of a bug in the zoo. Both cost much
//! more than the lists, and the few tokens of a bug often occur in right code, too.
//!
//! The result is not a verdict. Students who worked together at a whiteboard, copied from each
//! other, or read the same book all look the same. The report only shows where a person should
//! look. Two methods are left out, because they cost more than they find in a course of this size.
//! One compares syntax trees, which detects reordered statements (MOSS and JPlag do this). The
//! other examines the history of a student's commits (course platforms do this).

pub(crate) mod assignment;
mod closest;
pub mod compare;
mod cores;
pub mod corpus;
pub(crate) mod handed;
mod own;
pub(crate) mod page;
pub mod partners;
mod recorded;
pub mod report;
mod solved;
mod spans;
pub mod tokens;
pub mod winnow;

use std::path::{Path, PathBuf};

use anyhow::Result;
use grader::model::course::Course;
use grader::model::workspace::Workspace;

/// The result of a comparison.
#[derive(Debug)]
pub struct Similar {
    /// The works that were compared.
    pub corpus: corpus::Corpus,
    /// The pairs of works that share code.
    pub pairs: Vec<compare::Pair>,
    /// The works that contain a mistake of the zoo.
    pub carriers: Vec<compare::Carrier>,
}

/// The result of the command.
pub(crate) struct Outcome {
    pub found: Similar,
    pub lists: Vec<closest::List>,
    pub recorded: Vec<recorded::Row>,
    pub remarks: corpus::Remarks,
}

/// Compares the submissions of a class.
///
/// # Errors
/// A folder cannot be read, or contains no submission.
pub(crate) fn similar(
    workspace: &Workspace,
    course: &Course,
    class: &Path,
    against: &[PathBuf],
    options: &corpus::Options<'_>,
) -> Result<Outcome> {
    let corpus::Reading { corpus, own, without_record, records, with_solved, remarks } =
        corpus::read(workspace, course, class, against, options)?;
    let comparison = compare::Comparison::new(&corpus.works, own, without_record, with_solved);
    let lists = closest::lists(&comparison);
    let recorded = recorded::rows(&comparison, &records);
    let mut pairs = Vec::new();
    let mut carriers = Vec::new();
    if !options.only_closest {
        pairs = comparison.pairs();
        carriers = compare::carriers(&corpus);
    }
    Ok(Outcome { found: Similar { corpus, pairs, carriers }, lists, recorded, remarks })
}
