//! `cargo grade pack`: makes the archive that a student hands in.
//!
//! The archive has the files that a class reads: the Rust files in the `src` folders of all project
//! crates, the files there that they include, and the starter's record. Crates without a stage in
//! this starter count too, because a class also tests a project on the student's earlier ones. Work
//! in any other file is lost in a class, so the command warns of it. It runs no tests.
//!
//! The zip file is not compressed. That takes a few lines here, whereas every student would wait
//! for a zip library to build before the first verdict.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::generate::submission::LARGEST;
use crate::grading::report::paint::Paint;
use crate::model::base::{BASE, Base};
use crate::model::checkpoint::{Solved, name_stages};
use crate::model::course::Course;
use crate::model::given::{self, abbreviate};
use crate::model::plural::count;
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;
use crate::model::{dependencies, included};

/// Writes the archive to `out`. Returns the text for the student.
///
/// # Errors
/// `out` does not end with `.zip`, a source is too large for a class, or a file cannot be used.
/// Also if a source does not parse or uses an added dependency; the archive is written then.
pub fn pack(workspace: &Workspace, course: &Course, out: &Path) -> Result<String> {
    ensure!(
        out.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("zip")),
        "{} is not the name of a zip file; end it with .zip",
        out.display()
    );
    let (root, base) = (&workspace.root, Base::read(workspace).ok());
    let is_new = |path: &str| base.as_ref().is_some_and(|base| !base.others.contains_key(path));
    let (mut files, mut ignored) = (Files::new(), BTreeSet::new());
    let mut folders = base.as_ref().map(Base::folders).unwrap_or_default();
    folders.extend(workspace.student_folders(course)?.into_values());
    for folder in folders {
        let source = format!("{folder}/src");
        let mut open = tree::rust_files(root, &source)?;
        while let Some(path) = open.pop() {
            let content = read(root, &path)?;
            let is_rust = tree::is_source(&path, "");
            for other in included::by(&path, &content).into_iter().filter(|_| is_rust) {
                // A missing file is named only in a comment, or the compiler has reported it.
                if files.contains_key(&other) || other == path || !root.join(&other).is_file() {
                    continue;
                }
                if included::counts(&other, &source) {
                    open.push(other);
                } else if is_new(&other) {
                    ignored.insert(other);
                }
            }
            files.insert(path, content);
        }
        let script = format!("{folder}/build.rs");
        ignored.extend((root.join(&script).is_file() && is_new(&script)).then_some(script));
    }
    let packed = count(files.len(), "file");
    if let Ok(record) = fs::read(root.join(BASE)) {
        files.insert(BASE.to_owned(), record);
    }
    let failed = || format!("cannot write {}", out.display());
    fs::create_dir_all(out.parent().unwrap_or(root)).with_context(failed)?;
    fs::write(out, zip(&files).context("the sources are too large; remove generated files")?)
        .with_context(failed)?;

    let paint = Paint::detect(true);
    let advice = |todo: &str, loss: &str| {
        let line = paint.line_with_path(todo, out, &format!(" was written, but {loss}."));
        line.trim_end().to_owned()
    };
    let uses = dependencies::added_uses(workspace, &files);
    ensure!(
        uses.is_empty(),
        "your code will not compile in a class, which has only the course's dependencies: it uses {}\n{}",
        abbreviate(&uses),
        advice(
            "Remove that dependency, and pack again. ",
            "the files that do not compile would earn no points"
        )
    );
    let errors = syntax_errors(&files);
    ensure!(
        errors.is_empty(),
        "these files are not valid Rust:\n  {}\n{}",
        errors.join("\n  "),
        advice(
            "Correct them, and pack again. ",
            "a crate that does not compile earns no points, and neither do the projects after it"
        )
    );
    let mut text = given::notes(workspace, course);
    if !ignored.is_empty() {
        text += &format!(
            "note: a class is graded without {}. It reads no build scripts, and included files only from `src`, with a name such as notes.md.\n",
            abbreviate(&Vec::from_iter(ignored))
        );
    }
    if let stages @ [_, ..] = &Solved::of(workspace)?.among(&course.stages)[..] {
        text += &format!(
            "note: {} came solved. If an assignment grades such a stage, your instructor decides on its points.\n",
            name_stages(stages)
        );
    }
    let hand_in = format!("Packed {packed} of your crates. Hand in ");
    text += &paint.line_with_path(&hand_in, out, "");
    Ok(
        text + "`pack` runs no tests. `cargo grade --judge` runs them; a class may add hidden seeds.\n"
    )
}

/// Returns the first syntax error of each source, as `FILE:LINE: what`.
fn syntax_errors(files: &Files) -> Vec<String> {
    // An included file may be a single expression.
    let parts = BTreeSet::from_iter(files.iter().flat_map(|(path, text)| included::by(path, text)));
    let error = |(path, content): (&String, &Vec<u8>)| {
        let Ok(text) = String::from_utf8(given::plain(content)) else {
            return Some(format!("{path}: save it as UTF-8"));
        };
        let error = syn::parse_file(&text).err()?;
        let mark = text.lines().position(|line| line.starts_with("<<<<<<<"));
        Some(match mark {
            Some(at) => format!("{path}:{}: a merge has left its conflict marks", at + 1),
            None => {
                // syn's words for an error in the tokens mean nothing to a student.
                let what = error.to_string().replace(
                    "cannot parse string into token stream",
                    "a bracket or a quote has no partner",
                );
                format!("{path}:{}: {what}", error.span().start().line)
            }
        })
    };
    let sources =
        files.iter().filter(|(path, _)| tree::is_source(path, "") && !parts.contains(*path));
    sources.filter_map(error).collect()
}

fn read(root: &Path, path: &str) -> Result<Vec<u8>> {
    let (file, failed) = (root.join(path), || format!("cannot read {path}"));
    let size = fs::metadata(&file).with_context(failed)?.len();
    ensure!(
        size <= LARGEST,
        "{path} has {size} bytes, and a class reads at most {LARGEST}; shorten it"
    );
    fs::read(&file).with_context(failed)
}

/// Returns a zip file, as sections 4.3.7, 4.3.12 and 4.3.16 of PKWARE's APPNOTE describe it.
fn zip(files: &Files) -> Result<Vec<u8>> {
    let short = |value: usize| u16::try_from(value).map(u16::to_le_bytes);
    let long = |value: usize| u32::try_from(value).map(u32::to_le_bytes);
    let (mut zip, mut index) = (Vec::new(), Vec::new());
    for (name, content) in files {
        let (size, start) = (long(content.len())?, long(zip.len())?);
        // Version 1.0, names in UTF-8, no compression, and 1 January 1980 for equal archives.
        let fixed: &[u8] = &[10, 0, 0, 8, 0, 0, 0, 0, 0x21, 0];
        let checksum = crc32fast::hash(content).to_le_bytes();
        let shared = [fixed, &checksum, &size, &size, &short(name.len())?, &[0; 2]].concat();
        let name = name.as_bytes();
        zip.extend([b"PK\x03\x04", &shared[..], name, content].concat());
        // Made on Unix, as an ordinary file with the mode 644.
        let mode = (0o100_644_u32 << 16).to_le_bytes();
        index.extend([b"PK\x01\x02\x0a\x03", &shared[..], &[0; 6], &mode, &start, name].concat());
    }
    let (entries, size, start) = (short(files.len())?, long(index.len())?, long(zip.len())?);
    let end = [&b"PK\x05\x06\0\0\0\0"[..], &entries, &entries, &size, &start, &[0; 2]].concat();
    Ok([zip, index, end].concat())
}
