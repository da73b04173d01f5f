//! The differences between two releases that a merge of lines cannot follow.
//!
//! - *A given function has become a hole.* The merge empties it, and the student's finished stages
//!   would fail. So the function gets the body back that the older starter had.
//! - *A file has moved.* The merge leaves the student's version behind, where nothing compiles it.
//!   So its changes are merged into the new file. [`MOVED`] lists these files.
//!
//! Both steps run after the merge, because a student upgrades with the grader of the *older*
//! release, which may know neither. They use only code that the student already has, so they reveal
//! no solution. `cargo grade class` uses them on hostile sources: see `outline`.

use std::collections::BTreeSet;

use anyhow::{Result, bail};

use super::outline::{self, Function};
use crate::model::base::Base;
use crate::model::former_holes::{self, FormerHole};
use crate::model::given::Merges;
use crate::model::holes::calls;
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;

/// The path of the list of moved files. Each line has an old path and the newest one.
pub const MOVED: &str = "grader/moved-files.txt";

/// The files that have moved since earlier releases.
#[derive(Debug, Clone)]
pub struct Moves {
    paths: Vec<(String, String)>,
    former: Vec<FormerHole>,
}

/// A file that a student had changed, and that has moved.
#[derive(Debug, Clone)]
pub struct Moved {
    /// The old path.
    pub from: String,
    /// The new path.
    pub to: String,
    /// Whether the new file has the changes. Otherwise they conflict with those of the course.
    pub is_merged: bool,
}

impl Moves {
    /// Reads the list of a workspace. In a course without the list, no file has moved.
    ///
    /// # Errors
    /// A line does not have two paths.
    pub(crate) fn read(workspace: &Workspace) -> Result<Self> {
        let list = workspace.read(MOVED).unwrap_or_default();
        let lines = tree::entries(&list);
        let parse = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
            [from, to] => Ok((from.to_owned(), to.to_owned())),
            _ => bail!("{MOVED} has the line `{line}`; write the old path and the new one"),
        };
        let paths = lines.map(parse).collect::<Result<_>>()?;
        Ok(Moves { paths, former: former_holes::read(workspace)? })
    }

    /// Removes the files with old paths from `sources`, and merges their changes into the new ones.
    /// The solution of a former hole stays behind, because the function is given now.
    pub(crate) fn follow(&self, sources: &mut Files, old: &Base, starter: &Files) -> Vec<Moved> {
        let mut moved = Vec::new();
        let mut merges = Merges::default();
        for (from, to) in &self.paths {
            let Some(original) = old.sources.get(from) else { continue };
            let Ok(new) = tree::text(sources, to).or_else(|_| tree::text(starter, to)) else {
                continue;
            };
            let Ok(mut mine) = tree::text(sources, from).map(str::to_owned) else { continue };
            for former in self.former.iter().filter(|former| former.file == *to) {
                mine = without_solution(&mine, original, former).unwrap_or(mine);
            }
            let merged = merges.merge(original, &mine, new);
            moved.push(Moved { from: from.clone(), to: to.clone(), is_merged: merged.is_some() });
            sources.remove(from);
            sources.extend(merged.map(|text| (to.clone(), text.into())));
        }
        moved
    }
}

/// Empties a former hole again, or the skipped copy of it.
fn without_solution(mine: &str, original: &str, former: &FormerHole) -> Option<String> {
    let name = former.function.rsplit("::").next()?;
    let last = |text| outline::functions(text).into_iter().rfind(|f| f.name == name);
    let (written, empty) = (last(mine)?, last(original)?);
    (!calls(empty.body).is_empty()).then(|| written.replace_body(mine, empty.body))
}

/// Gives the new holes that are `wanted` the bodies back that they had in the starter `old`.
/// Returns their ids.
pub fn keep_given_code(
    sources: &mut Files,
    old: &Base,
    starter: &Files,
    wanted: &dyn Fn(&str) -> bool,
) -> BTreeSet<String> {
    let mut kept = BTreeSet::new();
    for (path, original) in &old.sources {
        let (Ok(new), Ok(mine)) = (tree::text(starter, path), tree::text(sources, path)) else {
            continue;
        };
        // Such a file has no new hole, and a class would parse it for each of its works.
        if original == new {
            continue;
        }
        let mut mine = mine.to_owned();
        let (before, now) = (outline::functions(original), outline::functions(new));
        for hole in &now {
            let Some((id, _)) = calls(hole.body).pop().filter(|(id, _)| wanted(id)) else {
                continue;
            };
            let Some(given) = hole.counterpart(&now, &before).filter(|f| calls(f.body).is_empty())
            else {
                continue;
            };
            let had_copy = before.iter().any(|f| f.is_skipped && f.name == hole.name);
            let merged = outline::functions(&mine);
            let restored = hole.counterpart(&now, &merged).and_then(|function| {
                Some(function.replace_body(&mine, &restored(function, given, had_copy)?))
            });
            if let Some(restored) = restored {
                mine = restored;
                kept.insert(id);
            }
        }
        sources.insert(path.clone(), mine.into());
    }
    kept
}

/// Returns the body for a function after the merge, or `None` if the student has changed it.
fn restored(merged: &Function<'_>, given: &Function<'_>, had_copy: bool) -> Option<String> {
    if !calls(merged.body).is_empty() {
        return Some(given.body.to_owned());
    }
    // This code is from the skipped copy. It may be unfinished, because nothing has compiled it.
    (had_copy && merged.body != given.body).then(|| {
        let comment = |line: &str| format!("// {line}\n");
        let earlier: String = merged.body.lines().map(comment).collect();
        format!("// Your version, from before this function was given:\n{earlier}{}", given.body)
    })
}
