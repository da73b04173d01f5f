//! Reads and runs scripts, and saves the script that a search has found.

use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use grader::cli::say;
use sim::play::{MAX_BYTES, Request};
use story::Kind;

use crate::engine::Engine;
use crate::explain;

/// Reads a script, with LF line ends. Of a file beyond the limit, it reads enough for a refusal.
pub fn read(path: &Path) -> Result<String> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(8 * MAX_BYTES as u64).read_to_end(&mut bytes))
        .with_context(|| format!("cannot read the script {}", path.display()))?;
    // PowerShell and Notepad may write UTF-16.
    let utf16 = |unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
        String::from_utf16_lossy(&units)
    };
    let text = match bytes[..] {
        [0xff, 0xfe, ..] => utf16(u16::from_le_bytes),
        [0xfe, 0xff, ..] => utf16(u16::from_be_bytes),
        _ => String::from_utf8_lossy(&bytes).into_owned(),
    };
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// Runs one script with all its output, or several with one line each. Returns true if all pass.
pub fn run(engine: &mut Engine, paths: &[PathBuf]) -> Result<bool> {
    if let [file] = paths
        && !file.is_dir()
    {
        let answer = engine.play(Request::new(&read(file)?))?;
        say(&format!("{}{}", answer.played, explain::stop(engine, &answer)));
        return Ok(answer.passes());
    }
    // A name may come from a student.
    let name = |file: &Path| file.to_string_lossy().replace(char::is_control, "?");
    let mut files = Vec::new();
    for path in paths {
        let mut found = vec![path.clone()];
        if path.is_dir() {
            let others: Vec<_>;
            (found, others) = files_in(path)?.into_iter().partition(|file| is_script(file));
            for other in others {
                say(&format!("skipped {}, whose name does not end with .play\n", name(&other)));
            }
        }
        ensure!(!found.is_empty(), "{} has no file whose name ends with .play", path.display());
        files.extend(found);
    }
    let mut failed = Vec::new();
    for file in &files {
        let answer = engine.play(Request::new(&read(file)?))?;
        let name = name(file);
        if answer.passes() {
            let stars = ["", ", one star", ", two stars"];
            let stars = stars[usize::from(answer.verdict.map_or(0, |verdict| verdict.stars))];
            say(&format!("ok      {name}{stars}\n"));
        } else {
            let stop = answer.played.stop.map(|stop| stop.to_string());
            let why: Vec<String> = stop.into_iter().chain(answer.verdict.map(|v| v.text)).collect();
            say(&format!("{}  {name}, {}\n", engine.paint().bad("failed"), why.join(". ")));
            failed.push(file);
        }
    }
    say(&format!("\n{} of {} scripts pass.\n", files.len() - failed.len(), files.len()));
    if !failed.is_empty() {
        say("Name one file to see its moves and the whole failure.\n");
    }
    Ok(failed.is_empty())
}

/// Returns true for the name of a script. Notepad may add `.txt` to it.
pub fn is_script(file: &Path) -> bool {
    let name = Path::new(file.file_name().unwrap_or_default());
    let has_end =
        |name: &Path, end| name.extension().is_some_and(|own| own.eq_ignore_ascii_case(end));
    has_end(name, "play") || (has_end(name, "txt") && has_end(&name.with_extension(""), "play"))
}

/// Lists the files in a folder and below it, sorted.
pub fn files_in(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in
        fs::read_dir(folder).with_context(|| format!("cannot list {}", folder.display()))?
    {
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

/// Searches for a failure after the moves of `opening`. Returns true if it finds none.
pub fn explore(engine: &mut Engine, opening: &str, walks: u64, seed: u64) -> Result<bool> {
    let is_raft = Kind::of(opening) == Kind::Raft;
    ensure!(
        is_raft,
        "--explore is for Raft with fixed members; `cargo grade` tries random changes, clusters and transactions"
    );
    let mut request = Request::new(opening);
    let answer = engine.play(request.clone())?;
    if answer.played.stop.is_some() {
        say(&explain::stop(engine, &answer));
        return Ok(false);
    }
    say(&format!("Trying up to {walks} random walks with seed {seed}.\n\n"));
    (request.walks, request.seed) = (walks, seed);
    let answer = engine.play(request)?;
    let Some(stop) = &answer.played.stop else {
        say(
            "No walk broke a rule. They check safety, so they miss a Raft that only gets stuck.\nTo search further, change --seed or --walks.\n",
        );
        return Ok(true);
    };
    say(&format!("{}{}", answer.played, explain::stop(engine, &answer)));
    // The comment comes last, so that the lines have the numbers of the explanation.
    let moves: String = answer.played.steps.iter().map(|step| step.text.clone() + "\n").collect();
    let script = format!("{moves}# found: {}\n", stop.what.replace(char::is_control, " "));
    let is_free = |name: &String| fs::read(name).ok().is_none_or(|old| old == script.as_bytes());
    let mut names = (1..u32::MAX).map(|number| format!("found-{number}.play"));
    let name = names.find(is_free).unwrap_or_default();
    fs::write(&name, script).with_context(|| format!("cannot write {name}"))?;
    say(&format!("  again   cargo grade play {name}\n  see     cargo grade play {name} --web\n"));
    Ok(false)
}
