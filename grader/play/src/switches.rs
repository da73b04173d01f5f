//! Puts several mistakes of the zoo into one copy of the reference, each behind a switch.
//!
//! A function that a mistake changes gets the changed body in front of its own:
//! `if MISTAKE == 3 { return { changed body }; }`. So one build serves all puzzles.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, anyhow, ensure};
use grader::generate::bugs::Bug;
use grader::generate::cut::{self, Function};
use grader::model::manifest;
use grader::model::tree::{self, Files};

/// The number of the mistake that is on, from 1, or 0.
const STATIC: &str = "#[doc(hidden)]
pub static MISTAKE: std::sync::atomic::AtomicUsize = std::sync::atomic::AtomicUsize::new(0);
";
const LOAD: &str = "crate::MISTAKE.load(std::sync::atomic::Ordering::Relaxed)";

/// A node's own checks would end a game before the mistake does any harm.
const SELF_CHECK: &str = "::check_invariants";

/// Adds the switches. Returns the folders of the changed packages, and a function that sets them.
pub fn add(files: &mut Files, bugs: &[&Bug]) -> Result<(BTreeSet<String>, String)> {
    // The code to insert, by file and position.
    let mut additions = BTreeMap::<(String, usize), Vec<String>>::new();
    for (number, bug) in (1..).zip(bugs) {
        let changed = bug.patch.apply(files).map_err(|e| anyhow!("{}: {}", bug.id, e.what))?;
        for path in changed.keys() {
            let bodies = changed_bodies(tree::text(files, path)?, tree::text(&changed, path)?);
            for (at, body) in bodies.with_context(|| format!("{} cannot be a switch", bug.id))? {
                let code =
                    format!("#[allow(warnings)] if {LOAD} == {number} {{ return {{{body}}}; }}");
                additions.entry((path.clone(), at)).or_default().push(code);
            }
        }
    }
    let folders = additions.keys().filter_map(|(path, _)| Some(path.split_once("/src/")?.0.into()));
    let folders: BTreeSet<String> = folders.collect();
    let ids: Vec<_> = [None].into_iter().chain(bugs.iter().map(|bug| Some(&bug.id))).collect();
    let mut select = vec![format!(
        "let n = {ids:?}.iter().position(|id| *id == bug).expect(\"a known mistake\");"
    )];
    for folder in &folders {
        for path in files.keys().filter(|path| tree::is_source(path, &format!("{folder}/src/"))) {
            let text = tree::text(files, path)?;
            let all = if text.contains(&SELF_CHECK[2..]) { functions(text)? } else { Vec::new() };
            for check in all.iter().filter(|function| function.path.ends_with(SELF_CHECK)) {
                let code = format!("if {LOAD} != 0 {{ return; }}");
                additions.entry((path.clone(), check.body)).or_default().push(code);
            }
        }
        let name = manifest::package_name(tree::text(files, &format!("{folder}/Cargo.toml"))?);
        let name = name.with_context(|| format!("{folder} is not a package"))?;
        select.push(format!("{name}::MISTAKE.store(n, std::sync::atomic::Ordering::Relaxed);"));
        files.entry(format!("{folder}/src/lib.rs")).or_default().extend(STATIC.bytes());
    }
    // From the end, so that the earlier positions do not move.
    for ((path, at), code) in additions.into_iter().rev() {
        files.entry(path).or_default().splice(at..at, code.concat().into_bytes());
    }
    Ok((folders, format!("pub fn select(bug: Option<&str>) {{\n{}\n}}\n", select.join("\n"))))
}

/// Returns each body that differs, with the position of the old one.
fn changed_bodies<'a>(old: &str, new: &'a str) -> Result<Vec<(usize, &'a str)>> {
    let (mut bodies, mut rebuilt) = (Vec::new(), old.to_owned());
    for (before, after) in functions(old)?.iter().zip(functions(new)?).rev() {
        let (place, body) = (before.body..before.end, &new[after.body..after.end]);
        if old[place.clone()] != *body {
            bodies.push((place.start, body));
            rebuilt.replace_range(place, body);
        }
    }
    ensure!(rebuilt == new, "it changes more than the bodies of functions; choose another mistake");
    Ok(bodies)
}

fn functions(text: &str) -> Result<Vec<Function>> {
    cut::functions(text).map_err(|e| anyhow!("line {}: {}", e.line, e.what))
}
