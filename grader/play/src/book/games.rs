//! The parts of the book that need the finished code: the WebAssembly modules, and the puzzles.
//!
//! The starter of a release comes with them, but cannot build them. So a build that lacks them
//! keeps those that the book has, if they are from this release. The page could not draw the
//! pictures of another one.

use std::fs;
use std::io::Write;
use std::path::Path;

use anyhow::Result;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use flate2::Compression;
use flate2::write::GzEncoder;
use grader::grading::view;
use serde::{Deserialize, Serialize};
use story::wire::Puzzle;

use crate::reference::{Reference, WASM};

/// The files of the modules, in the order of [`Reference::modules`].
const MODULES: [&str; 3] = ["games.js", "regions.js", "questions.js"];

/// The file with the [`Label`].
const LABEL: &str = "games.json";

const RELEASE: &str = env!("CARGO_PKG_VERSION");

#[derive(Default)]
pub struct Games {
    pub puzzles: Vec<Puzzle>,
    /// The texts of all [`MODULES`], or of none.
    modules: Vec<String>,
    /// The reason why the modules were not built, with its remedy.
    pub obstacle: Option<String>,
}

/// What a later build must know to keep the modules. No page reads it.
#[derive(Serialize, Deserialize)]
struct Label {
    release: String,
    puzzles: Vec<Puzzle>,
}

impl Games {
    /// Builds the modules from the reference. Without it or its target, takes those in `book`.
    pub fn gather(reference: Result<Reference>, book: &Path) -> Result<Self> {
        let (puzzles, obstacle) = match reference {
            Err(e) => (Vec::new(), format!("{e:#}")),
            Ok(reference) => {
                if let Some(modules) = reference.modules()? {
                    let modules = modules.iter().map(|it| script(it)).collect::<Result<_>>()?;
                    return Ok(Games { puzzles: reference.puzzles, modules, obstacle: None });
                }
                let remedy = format!("Install it:\n  rustup target add {WASM}");
                (reference.puzzles, format!("Rust lacks a target. {remedy}"))
            }
        };
        let games = Games::read(book).unwrap_or(Games { puzzles, ..Games::default() });
        Ok(Games { obstacle: Some(obstacle), ..games })
    }

    pub fn has_modules(&self) -> bool {
        !self.modules.is_empty()
    }

    fn read(book: &Path) -> Option<Self> {
        let read = |name: &str| fs::read_to_string(book.join(name)).ok();
        let Label { release, puzzles } = serde_json::from_str(&read(LABEL)?).ok()?;
        let modules = MODULES.into_iter().map(read).collect::<Option<_>>()?;
        (release == RELEASE).then_some(Games { puzzles, modules, obstacle: None })
    }

    pub fn write(&self, book: &Path) -> Result<()> {
        if !self.has_modules() {
            // Without mdBook, nothing else has removed the modules of another release.
            for name in MODULES {
                fs::remove_file(book.join(name)).ok();
            }
            return Ok(());
        }
        for (name, text) in MODULES.iter().zip(&self.modules) {
            view::write(&book.join(name), text)?;
        }
        let label = Label { release: RELEASE.into(), puzzles: self.puzzles.clone() };
        view::write(&book.join(LABEL), &serde_json::to_string(&label)?)
    }
}

/// Returns a file with a module. A page from a disk may not fetch, but may load a plain script.
fn script(module: &[u8]) -> Result<String> {
    let mut gzipped = GzEncoder::new(Vec::new(), Compression::best());
    gzipped.write_all(module)?;
    let packed = BASE64_STANDARD.encode(gzipped.finish()?);
    Ok(format!("document.currentScript.dataset.module = \"{packed}\";\n"))
}
