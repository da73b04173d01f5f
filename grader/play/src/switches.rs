//! Puts several mistakes of the zoo into one copy of the reference, each behind a switch.
//!
//! A function that a mistake changes gets the changed body in front of its own:
//! `if MISTAKE == 3 { return { changed body }; }`. So one build serves all puzzles.
//!
//! Each changed package gets its own `MISTAKE`, and the crate in `grader/live` gets a function
//! `select` that sets all of them. A mistake that changes more than bodies cannot be a switch.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, anyhow, ensure};
use grader::generate::bugs::Bug;
use grader::model::cut::{self, Function};
use grader::model::manifest;
use grader::model::tree::{self, Files};

/// The number of the mistake that is on, from 1, or 0.
const STATIC: &str = "#[doc(hidden)]
pub static MISTAKE: std::sync::atomic::AtomicUsize = std::sync::atomic::AtomicUsize::new(0);
";
const LOAD: &str = "crate::MISTAKE.load(std::sync::atomic::Ordering::Relaxed)";

/// A node's own checks would end a game before the mistake does any harm.
const SELF_CHECK: &str = "check_invariants";

/// The result of [`add`].
pub struct Switches {
    /// The folders of the changed packages.
    pub folders: BTreeSet<String>,
    /// The source of the function `select`, which turns on one mistake.
    pub select: String,
}

/// The start of a function's body in the unchanged files.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    path: String,
    /// The position in the file, in bytes.
    at: usize,
}

/// The statements to insert at each place. They wait here, because inserting moves the places.
type Additions = BTreeMap<Place, Vec<String>>;

/// A function's body as a mistake has it.
struct ChangedBody<'a> {
    /// The position of the unchanged body, in bytes.
    at: usize,
    code: &'a str,
}

/// Adds a switch for each mistake to the files.
pub fn add(files: &mut Files, bugs: &[&Bug]) -> Result<Switches> {
    let mut additions = Additions::new();
    for (number, bug) in (1..).zip(bugs) {
        plan_switch(files, bug, number, &mut additions)?;
    }
    let folders: BTreeSet<String> = additions.keys().filter_map(package_folder).collect();
    for folder in &folders {
        plan_skipping_checks(files, folder, &mut additions)?;
        files.entry(format!("{folder}/src/lib.rs")).or_default().extend(STATIC.bytes());
    }
    // From the end, so that the earlier positions do not move.
    for (Place { path, at }, statements) in additions.into_iter().rev() {
        files.entry(path).or_default().splice(at..at, statements.concat().into_bytes());
    }
    let select = select_function(files, bugs, &folders)?;
    Ok(Switches { folders, select })
}

fn package_folder(place: &Place) -> Option<String> {
    let (folder, _) = place.path.split_once("/src/")?;
    Some(folder.to_owned())
}

/// Makes each function that a mistake changes run the changed body while that mistake is on.
fn plan_switch(files: &Files, bug: &Bug, number: usize, additions: &mut Additions) -> Result<()> {
    let changed = bug.patch.apply(files).map_err(|e| anyhow!("{}: {}", bug.id, e.what))?;
    for path in changed.keys() {
        let bodies = changed_bodies(tree::text(files, path)?, tree::text(&changed, path)?);
        let bodies = bodies.with_context(|| format!("{} cannot be a switch", bug.id))?;
        for ChangedBody { at, code } in bodies {
            let switch =
                format!("#[allow(warnings)] if {LOAD} == {number} {{ return {{{code}}}; }}");
            additions.entry(Place { path: path.clone(), at }).or_default().push(switch);
        }
    }
    Ok(())
}

/// Makes each [`SELF_CHECK`] of a package return at once while any mistake is on.
fn plan_skipping_checks(files: &Files, folder: &str, additions: &mut Additions) -> Result<()> {
    let sources = format!("{folder}/src/");
    let path_end = format!("::{SELF_CHECK}");
    for path in files.keys().filter(|path| tree::is_source(path, &sources)) {
        let text = tree::text(files, path)?;
        // Searching is much faster than parsing.
        if !text.contains(SELF_CHECK) {
            continue;
        }
        for check in functions(text)?.iter().filter(|it| it.path.ends_with(&path_end)) {
            let place = Place { path: path.clone(), at: check.body };
            additions.entry(place).or_default().push(format!("if {LOAD} != 0 {{ return; }}"));
        }
    }
    Ok(())
}

/// Returns the source that replaces `grader/live/src/switch.rs`.
fn select_function(files: &Files, bugs: &[&Bug], folders: &BTreeSet<String>) -> Result<String> {
    // The position of an id is the number of its mistake.
    let mut ids = vec![None];
    ids.extend(bugs.iter().map(|bug| Some(&bug.id)));
    let mut statements = vec![format!(
        "let n = {ids:?}.iter().position(|id| *id == bug).expect(\"a known mistake\");"
    )];
    for folder in folders {
        let name = manifest::package_name(tree::text(files, &format!("{folder}/Cargo.toml"))?);
        let name = name.with_context(|| format!("{folder} is not a package"))?;
        statements.push(format!("{name}::MISTAKE.store(n, std::sync::atomic::Ordering::Relaxed);"));
    }
    Ok(format!("pub fn select(bug: Option<&str>) {{\n{}\n}}\n", statements.join("\n")))
}

/// Returns each body that differs between two versions of a file.
fn changed_bodies<'a>(old: &str, new: &'a str) -> Result<Vec<ChangedBody<'a>>> {
    let mut bodies = Vec::new();
    // If the new bodies turn the old file into the new one, nothing else has changed.
    let mut rebuilt = old.to_owned();
    for (before, after) in functions(old)?.iter().zip(functions(new)?).rev() {
        let old_range = before.body..before.end;
        let code = &new[after.body..after.end];
        if old[old_range.clone()] != *code {
            bodies.push(ChangedBody { at: before.body, code });
            rebuilt.replace_range(old_range, code);
        }
    }
    ensure!(rebuilt == new, "it changes more than the bodies of functions; choose another mistake");
    Ok(bodies)
}

fn functions(text: &str) -> Result<Vec<Function>> {
    cut::functions(text).map_err(|e| anyhow!("line {}: {}", e.line, e.what))
}
