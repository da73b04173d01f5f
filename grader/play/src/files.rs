//! Reads scripts from files, and runs them as tests.
//!
//! One file gets its whole transcript. Several files get one line each, so an instructor can check
//! a folder of solutions. The files come from any editor, so their encodings and names vary.

use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use grader::cli::say;
use sim::play::{MAX_BYTES, Request};
use story::wire::Answer;

use crate::engine::Engine;
use crate::explain;

/// Reads a script, with LF line ends. Of a file beyond the limit, it reads enough for a refusal.
pub fn read(path: &Path) -> Result<String> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(8 * MAX_BYTES as u64).read_to_end(&mut bytes))
        .with_context(|| format!("cannot read the script {}", path.display()))?;
    // PowerShell and Notepad may write UTF-16, which begins with a byte order mark.
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(&bytes);
    let is_exact = !has_errors && !text.contains('\0');
    // The limit may have cut a character in two, and such a script is refused for its size.
    ensure!(
        is_exact || text.len() > MAX_BYTES,
        "the script {} is not UTF-8 text; save it as UTF-8",
        printable(path)
    );
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// Runs one script with all its output, or several with one line each. Returns true if all pass.
pub fn run(engine: &mut Engine, paths: &[PathBuf]) -> Result<bool> {
    if let [file] = paths
        && !file.is_dir()
    {
        let answer = engine.play(Request::new(&read(file)?))?;
        say(&explain::transcript(engine, &answer));
        return Ok(answer.passes());
    }
    let mut files = Vec::new();
    for path in paths {
        files.extend(scripts_at(path)?);
    }
    let mut passed = 0;
    for file in &files {
        // One student's file must not keep the others from being checked.
        let Ok(script) = read(file).inspect_err(|why| say(&format!("{why:#}\n"))) else { continue };
        let answer = engine.play(Request::new(&script))?;
        say(&result_line(engine, file, &answer));
        passed += usize::from(answer.passes());
    }
    say(&format!("\n{passed} of {} scripts pass.\n", files.len()));
    if passed < files.len() {
        say("Name one file to see its moves and the whole failure.\n");
    }
    Ok(passed == files.len())
}

/// Returns a file itself, or the scripts in a folder. It prints the files that it skips.
fn scripts_at(path: &Path) -> Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut scripts = Vec::new();
    for file in files_in(path)? {
        if is_script(&file) {
            scripts.push(file);
        } else {
            say(&format!("skipped {}, whose name does not end with .play\n", printable(&file)));
        }
    }
    ensure!(!scripts.is_empty(), "{} has no file whose name ends with .play", path.display());
    Ok(scripts)
}

fn result_line(engine: &Engine, file: &Path, answer: &Answer) -> String {
    let name = printable(file);
    if answer.passes() {
        let stars = match answer.stars() {
            0 => "",
            1 => ", one star",
            _ => ", two stars",
        };
        return format!("ok      {name}{stars}\n");
    }
    let mut reasons = Vec::new();
    reasons.extend(answer.played.stop.as_ref().map(ToString::to_string));
    reasons.extend(answer.verdict.as_ref().map(|verdict| verdict.text.clone()));
    format!("{}  {name}, {}\n", engine.paint().bad("failed"), reasons.join(". "))
}

/// A name may come from a student, and must not control the instructor's terminal.
fn printable(file: &Path) -> String {
    file.to_string_lossy().replace(char::is_control, "?")
}

/// Returns true for the name of a script. Notepad may add `.txt` to it.
pub fn is_script(file: &Path) -> bool {
    if has_extension(file, "txt") {
        return has_extension(&file.with_extension(""), "play");
    }
    has_extension(file, "play")
}

fn has_extension(file: &Path, wanted: &str) -> bool {
    file.extension().is_some_and(|extension| extension.eq_ignore_ascii_case(wanted))
}

/// Lists the files in a folder and below it, sorted.
pub fn files_in(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    let cannot_list = || format!("cannot list {}", folder.display());
    for entry in fs::read_dir(folder).with_context(cannot_list)? {
        let entry = entry?;
        // Editors and macOS put hidden copies beside a file.
        if entry.file_name().to_string_lossy().starts_with('.') {
            continue;
        }
        if entry.file_type()?.is_dir() {
            files.extend(files_in(&entry.path())?);
        } else {
            files.push(entry.path());
        }
    }
    files.sort();
    Ok(files)
}
