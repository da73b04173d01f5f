//! `cargo grade upgrade DIR`: installs a newer release of the course and keeps the student's code.
//!
//! `DIR` contains the newer starter. Files that students write in are merged line by line from
//! three versions: the old starter (in `grader/base.json`), the student's text, and the newer
//! starter. The student's helpers, fields and written holes stay, and the course's changes
//! elsewhere in the file are added. All other files belong to the course and are replaced. If the
//! student had changed one, a copy is kept. Then `settle` handles moved files and new holes.
//! The copies are in `.grade`, to which `adopt` also brings those that an older grader has made.
//!
//! Invariants:
//!
//! - *Conflicts are reported, never resolved.* If there is one, no file changes, unless
//!   `--with-conflicts` asks for conflict marks in the files, or `--checkpoint` for the course's
//!   solutions.
//! - *Solutions are never taken away.* Those of an earlier checkpoint count as the student's work.
//! - *Guides are never taken away*, whichever starter the student names; see `inherit`.
//! - *All or nothing.* The new files are prepared in another folder, the old ones are copied, and a
//!   journal is written. Only then do files change, each by a single rename. An error undoes all
//!   changes. After an interruption, such as a power failure, the next command finds the journal
//!   and completes the upgrade.
//! - *Files that are not part of the course stay unchanged.* So do links, and the files there.
//!   If the newer release changes such a file, that is a conflict.

mod adopt;
pub(crate) mod apply;
mod checkpoint;
mod inherit;
mod plan;
mod settle;

pub(crate) use adopt::adopt;
pub(crate) use apply::replaced;
pub use apply::{apply, finish, prepare};
pub use plan::{Choices, Conflict, Plan, plan};
pub(crate) use settle::settle;

use crate::model::plural::count;

/// Describes the effects of a plan.
pub(crate) fn render(plan: &Plan) -> String {
    let mut text = format!("Upgrade from course {} to course {}.\n", plan.from, plan.to);
    let mut block = |title: &str, files: &[String]| {
        if !files.is_empty() {
            text += &format!("\n{title}\n");
            files.iter().for_each(|file| text += &format!("  {file}\n"));
        }
    };
    block("Merged: these files keep their code, and get the changes of the course:", &plan.merged);
    block("Replaced, although you had changed them (copies are kept):", &plan.replaced);
    block("Kept: the course no longer has these files, but you had changed them:", &plan.kept);
    if !plan.conflicts.is_empty() {
        text += &format!("\n{}:\n", count(plan.conflicts.len(), "conflict"));
        for conflict in &plan.conflicts {
            text += &format!("  {conflict}\n");
        }
    }
    text + &format!(
        "\n{} to write, {} to remove. All other files stay unchanged.\n",
        count(plan.write.len(), "file"),
        plan.remove.len()
    )
}
