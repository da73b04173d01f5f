//! `cargo grade book --stills`: draws a picture of each script, and records the tours.
//!
//! A *still* is the board at the decisive move of a script; a [`Motif`] says which move that is. It
//! has two files, which are both committed:
//!
//! - The image is for plain Markdown and for paper.
//! - The record, a [`Still`], has the game's answer. The built book draws the board from it, in the
//!   reader's theme and width. So a chapter needs no module, and a starter has all pictures, too.
//!
//! The still of a tour is its first step. Its record also has the pictures of all other steps, so
//! a tour never needs a module.
//!
//! The programs of the reference play the scripts, and the page's own code draws them in Chromium,
//! on `easel.html`. That needs neither WebAssembly nor mdBook.
//!
//! A still is drawn again only if its hash has changed. The hash covers the script and the board's
//! data, but no pixels, because those differ between machines. The cost is that nothing notices a
//! change of the page's code: its author must pass `--all`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use grader::cli::say;
use grader::grading::report::progress::Progress;
use grader::grading::view;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sim::play::Request;
use story::Kind;
use story::script::Outline;
use story::wire::Answer;
use tempfile::TempDir;

use super::cover;
use super::motif::{IMAGES, Motif, RECORDS};
use super::player::{named_files, read_examples, read_tours};
use crate::browser::Browser;
use crate::page;
use crate::reference::{self, Reference};

const EASEL: &str = include_str!("../../../viewer/play/easel.html");
const EASEL_CODE: &str = include_str!("../../../viewer/play/easel.js");

/// The width of a chapter's figure on a laptop, in pixels.
const WIDE: u32 = 748;

/// The width of a figure on a phone, or in one half of a pair.
const NARROW: u32 = 346;

/// The height of the browser's window, which exceeds that of any figure.
const WINDOW_HEIGHT: u32 = 900;

/// The pixels of an image for each pixel of the page. More are sharper, and need more bytes.
const SHARPNESS: f64 = 1.5;

/// The record of a still.
#[derive(Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Still {
    /// The hash of the whole script and of the board's data.
    hash: String,
    /// The number of moves that are made.
    at: usize,
    /// The opening and those moves.
    script: String,
    /// The height of a wide frame in which all moves of the script fit, in pixels.
    pub wide_height: u32,
    /// The same for a narrow frame.
    pub narrow_height: u32,
    /// The game's answer to `script`, without its transcript.
    #[cfg_attr(test, ts(type = "Played & Answer"))]
    played: Answer,
    /// In the record of a tour, the picture of each step, by its script.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(test, ts(type = "Record<string, Board['picture']> | undefined"))]
    pub pictures: BTreeMap<String, Value>,
}

impl Still {
    pub fn read(path: &Path) -> Result<Self> {
        let damaged = || {
            format!(
                "cannot read {}; draw it again with `cargo grade book --stills`",
                path.display()
            )
        };
        serde_json::from_slice(&fs::read(path).with_context(damaged)?).with_context(damaged)
    }
}

/// Draws the stills that are missing or outdated, or all, and removes those without a script.
/// Then does the same for the [`cover`].
pub fn draw(root: &Path, reference: &Reference, redraws_all: bool) -> Result<()> {
    let motifs = read_motifs(root)?;
    let programs = Programs::build(reference)?;
    let mut easel = None;
    let mut drawn = 0;
    for motif in &motifs {
        let record = root.join(RECORDS).join(format!("{}.json", motif.name));
        let image = root.join(IMAGES).join(format!("{}.png", motif.name));
        let mut played = programs.play_through(motif, &motif.script_up_to(motif.at))?;
        let board_after =
            |script: &str| programs.play_through(motif, script).map(|it| it.played.board);
        let pictures = motif.pictures(board_after)?;
        let hash = motif.hash(&played.played.board);
        let is_same = |old: Still| old.hash == hash && old.pictures == pictures;
        let is_current = image.exists() && Still::read(&record).is_ok_and(is_same);
        if is_current && !redraws_all {
            continue;
        }

        let easel = match &mut easel {
            Some(easel) => easel,
            None => easel.insert(Easel::start()?),
        };
        easel.place(motif, &programs)?;
        let narrow_height = easel.frame_height(NARROW)?;
        let wide_height = easel.frame_height(WIDE)?;
        easel.save_image(&image)?;
        played.played.steps.clear();
        let script = motif.script_up_to(motif.at);
        let still =
            Still { hash, at: motif.at, script, wide_height, narrow_height, played, pictures };
        view::write(&record, &(serde_json::to_string(&still)? + "\n"))?;
        say(&format!("Drew {IMAGES}/{}.png\n", motif.name));
        drawn += 1;
    }
    remove_others(root, &motifs)?;
    cover::draw(root, redraws_all)?;
    say(&format!("Drew {drawn} of {} stills. All are up to date.\n", motifs.len()));
    Ok(())
}

fn read_motifs(root: &Path) -> Result<Vec<Motif>> {
    let examples = read_examples(root)?;
    let mut motifs: Vec<Motif> = read_tours(root)?.iter().map(Motif::of_tour).collect();
    for Motif { name, .. } in &motifs {
        ensure!(!examples.contains_key(name), "a tour's still is named {name}; rename {name}.play");
    }
    motifs.extend(examples.iter().map(|(name, script)| Motif::of_example(name, script)));
    Ok(motifs)
}

fn remove_others(root: &Path, motifs: &[Motif]) -> Result<()> {
    for (folder, extension) in [(RECORDS, "json"), (IMAGES, "png")] {
        for (name, path) in named_files(&root.join(folder), extension)? {
            if motifs.iter().all(|motif| motif.name != name) {
                fs::remove_file(path)?;
                say(&format!("Removed {folder}/{name}.{extension}, which has no script.\n"));
            }
        }
    }
    Ok(())
}

/// The programs that give the same answers as the book's modules.
struct Programs {
    games: PathBuf,
    regions: PathBuf,
}

impl Programs {
    fn build(reference: &Reference) -> Result<Self> {
        let progress = Progress::detect(false);
        let games = reference.game(Kind::Raft, &progress)?;
        let regions = reference.game(Kind::Cluster, &progress)?;
        Ok(Programs { games, regions })
    }

    /// Plays a script of the motif's game.
    fn play(&self, motif: &Motif, script: &str) -> Result<Answer> {
        let needs_project_3 = Kind::of(&motif.script).needs_project_3();
        let program = if needs_project_3 { &self.regions } else { &self.games };
        reference::ask(program, &json!({ "request": Request::new(script) }))
    }

    /// Works like [`Programs::play`], but fails if the script stops before its end.
    fn play_through(&self, motif: &Motif, script: &str) -> Result<Answer> {
        let answer = self.play(motif, script)?;
        if let Some(stop) = &answer.played.stop {
            bail!("the script of `{}` stops at line {}: {}", motif.name, stop.line, stop.what);
        }
        Ok(answer)
    }
}

/// Chromium, with the page that draws the stills.
struct Easel {
    browser: Browser,
    _folder: TempDir,
}

impl Easel {
    fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("easel.html");
        view::write(&path, &page::bundle(EASEL, EASEL_CODE, &()))?;
        let mut browser = start_browser(WIDE, WINDOW_HEIGHT)?;
        browser.open(&format!("file://{}", path.display()));
        Ok(Easel { browser, _folder: folder })
    }

    /// Gives the page a motif, with the answer to each of its turns.
    fn place(&mut self, motif: &Motif, programs: &Programs) -> Result<()> {
        let outline = Outline::of(&motif.script);
        let answers =
            (0..outline.turns.len()).map(|moves| programs.play(motif, &motif.script_up_to(moves)));
        let answers: Vec<Answer> = answers.collect::<Result<_>>()?;
        let arguments = json!([outline, answers, motif.at, motif.parts]);
        self.browser.eval(&format!("place(...{arguments})"));
        Ok(())
    }

    fn frame_height(&mut self, width: u32) -> Result<u32> {
        self.browser.resize(width, WINDOW_HEIGHT);
        Ok(serde_json::from_value(self.browser.eval("frameHeight()"))?)
    }

    fn save_image(&mut self, path: &Path) -> Result<()> {
        self.browser.resize(WIDE, WINDOW_HEIGHT);
        let mut clip = self.browser.eval("pose()");
        clip["scale"] = Value::from(SHARPNESS);
        save_screenshot(&mut self.browser, &clip, path)
    }
}

/// Starts Chromium with the light theme, and without animations.
pub fn start_browser(width: u32, height: u32) -> Result<Browser> {
    let chromium = grader::grading::view::chromium().context(
        "the stills need Chromium, which is not on the PATH\n\
         Install it, or name its program in TINYKV_CHROMIUM.",
    )?;
    let mut browser = Browser::start(&chromium, width, height);
    let features = [
        json!({ "name": "prefers-reduced-motion", "value": "reduce" }),
        json!({ "name": "prefers-color-scheme", "value": "light" }),
    ];
    browser.call("Emulation.setEmulatedMedia", json!({ "features": features }));
    Ok(browser)
}

/// Writes a part of the window as a PNG file.
pub fn save_screenshot(browser: &mut Browser, clip: &Value, path: &Path) -> Result<()> {
    let shot = browser.call("Page.captureScreenshot", json!({ "clip": clip }));
    let png = BASE64_STANDARD.decode(shot["data"].as_str().unwrap_or_default())?;
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    fs::write(path, png).with_context(|| format!("cannot write {}", path.display()))?;

    // pngquant saves two thirds of the bytes. Without it, the image stays as it is.
    let mut pngquant = Command::new("pngquant");
    pngquant.args(["--force", "--strip", "--nofs", "--ext=.png", "128"]).arg(path);
    pngquant.output().ok();
    Ok(())
}
