//! Puts the course's solutions in the place of a student's, for a checkpoint and for `take-raft`.
//!
//! Two solutions of one hole cannot be merged, and neither can their helpers and imports. So the
//! whole file is replaced. Only the holes that the new file leaves open keep the student's bodies.
//! The old file goes to [`OLD_CODE`], which `cargo clean` leaves alone.

use crate::model::base::{self, CutBody};
use crate::model::holes;
use crate::model::tree::Files;
use crate::model::workspace::Workspace;
use crate::student::reset::body;

/// The folder for replaced files. Each command gets a numbered folder in it.
const OLD_CODE: &str = "old-code";

/// Returns `solved` with the student's bodies of its open holes. `mine` may have syntax errors.
pub(super) fn with_later_work(solved: &str, mine: &str) -> String {
    let mut text = solved.to_owned();
    for open in base::bodies_at("", solved, holes::calls(solved).iter().map(|(_, line)| *line)) {
        let Some(found) = body::restore(mine, &open) else { continue };
        let written = &found.removed[1..];
        let body = written.strip_suffix('}').unwrap_or(written).to_owned();
        text = body::restore(&text, &CutBody { body, ..open }).map_or(text, |new| new.text);
    }
    text
}

/// Adds copies of the `old` files to `write`, and returns their folder. The copies do not end with
/// `.rs`, so that a class does not take them for a second submission.
pub(super) fn keep_copies(workspace: &Workspace, old: Files, write: &mut Files) -> String {
    let mut folders = (1..=u32::MAX).map(|number| format!("{OLD_CODE}/{number}"));
    let folder = folders.find(|folder| !workspace.root.join(folder).exists()).unwrap_or_default();
    write.extend(old.into_iter().map(|(path, text)| (format!("{folder}/{path}.old"), text)));
    folder
}
