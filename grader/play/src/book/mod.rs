//! `cargo grade book`: builds the book as a website, in which each script can be played.
//!
//! mdBook makes the pages. This module adds one more, the [player], and a script that shows it in
//! place of each of the [stills]. So the Markdown stays plain. The player draws a still from its
//! record, and loads a module of the [games] only when the reader makes a move. So a book that was
//! built without the modules still has all of its pictures, and its tours.
//!
//! The [`chinese`] edition is a folder of that book, and shares its pictures and games.

mod chinese;
mod cover;
mod front;
mod games;
mod links;
mod motif;
pub mod player;
mod preview;
mod stills;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::Parser;
use grader::cli::say;
use grader::grading::report::paint::Paint;
use grader::grading::view;
use grader::model::workspace::Workspace;

use crate::reference::Reference;
use games::Games;
use player::BookData;

const CHAPTER: &str = include_str!("../../../viewer/play/chapter.js");

/// Builds the book in docs/book, and opens it. The exit code is 1 if a part is missing.
#[derive(Debug, Parser)]
#[command(bin_name = "cargo grade book")]
#[expect(clippy::struct_excessive_bools, reason = "each one is a flag of the command")]
pub struct Options {
    /// Print the path of the book, but do not open it
    #[arg(long)]
    no_open: bool,
    /// In a starter: a clone of the course, whose code plays the scripts
    #[arg(long, value_name = "DIR")]
    reference: Option<PathBuf>,
    /// The repository's web address, for links to the sources (default: git's remote `origin`)
    #[arg(long, value_name = "URL")]
    repository: Option<String>,
    /// For authors: draw the pictures of scripts, tours and the front page, and build no book
    #[arg(long, conflicts_with_all = ["reference", "repository"])]
    stills: bool,
    /// Draw all pictures, as is needed after a change of the page's code
    #[arg(long, requires = "stills")]
    all: bool,
    /// For authors: list the Chinese sections that are out of date, and build no book
    #[arg(long, conflicts_with_all = ["reference", "repository", "stills"])]
    translation: bool,
    /// Record that this Chinese section, or `all`, follows today's English text, and list the rest
    #[arg(long, value_name = "PAGE#ANCHOR")]
    #[arg(conflicts_with_all = ["reference", "repository", "stills"])]
    accept: Vec<String>,
    /// These options of all commands change nothing here.
    #[arg(long = "plain", alias = "own-raft", hide = true, action = clap::ArgAction::Count)]
    _global: u8,
}

/// The book in one language.
#[derive(Clone, Copy, PartialEq)]
pub enum Edition {
    English,
    Chinese,
}

impl Edition {
    /// Returns the way from this edition's pages to the pictures and the games.
    fn way_to_root(self) -> &'static str {
        match self {
            Edition::English => "",
            Edition::Chinese => "../",
        }
    }

    /// Returns the address of a page in the other language.
    fn twin_of(self, page: &str) -> String {
        match self {
            Edition::English => format!("zh/{page}"),
            Edition::Chinese => format!("../{page}"),
        }
    }

    fn link_to_twin(self, page: &str) -> String {
        let (language, label) = match self {
            Edition::English => ("zh-CN", "中文"),
            Edition::Chinese => ("en", "English"),
        };
        format!(r#"<a class="twin" href="{}" lang="{language}">{label}</a>"#, self.twin_of(page))
    }
}

/// Builds as much of the book as the installed tools allow. Returns true if it is complete.
pub fn build(options: &Options) -> Result<bool> {
    let root = Workspace::find(&std::env::current_dir()?)?.root;
    if options.stills {
        return stills::draw(&root, &Reference::find(&root)?, options.all).map(|()| true);
    }
    if options.translation || !options.accept.is_empty() {
        return chinese::report::run(&root, &options.accept);
    }
    let repository = links::repository(&root, options.repository.as_deref())?;
    let (book, mut missing) = (root.join("docs").join("book"), Vec::new());
    ensure!(
        !book.is_symlink(),
        "docs/book is a link, and mdBook would empty the folder behind it\nRemove the link, build the book, and then copy it there."
    );
    let (index, live) = (book.join("index.html"), book.join("live.html"));

    let reference = match Reference::find(options.reference.as_ref().unwrap_or(&root)) {
        Err(e) if options.reference.is_some() => return Err(e),
        found => found,
    };
    // This comes before mdBook, which empties its folder.
    let games = Games::gather(reference, &book)?;
    missing.extend(games.obstacle.iter().map(|why| format!("The games were not built: {why}")));
    let data = BookData::read(&root, &games)?;
    for tour in data.unrecorded_tours() {
        missing.push(format!(
            "The tour `{tour}` has steps without a picture. Record them:\n  cargo grade book --stills"
        ));
    }

    let mdbook = has_mdbook().then(|| mdbook(&root, &book).output());
    games.write(&book)?;
    view::write(&live, &preview::add(&player::page(&data), Edition::English))?;
    match mdbook {
        None => missing.push(
            "The chapters were not built: mdBook is missing, or older than 0.5. Install it:\n  cargo install mdbook --version 0.5.4 --locked".into(),
        ),
        Some(done) => {
            let done = done.context("mdbook cannot be started")?;
            ensure!(done.status.success(), "mdbook failed:\n{}", String::from_utf8_lossy(&done.stderr));
            let repository = repository.as_deref();
            if chinese::exists(&root) {
                let folder = book.join("zh");
                chinese::build_pages(&root, &folder)?;
                extend_pages(&root, &folder, Edition::Chinese, repository, &data)?;
                chinese::write_front(&root, &folder, &data)?;
            }
            extend_pages(&root, &book, Edition::English, repository, &data)?;
            front::write(&book, &data)?;
        }
    }
    for part in &missing {
        say(&format!("{part}\n\n"));
    }
    let paint = Paint::detect(true);
    match [index, live].iter().find(|page| page.exists()) {
        Some(page) if !options.no_open && view::open(page) => {
            say(&paint.line_with_path("Opened ", page, ""));
        }
        Some(page) => say(&paint.line_with_path("Open ", page, " in a browser.")),
        None => say("You can also read the chapters as they are: see docs/src/SUMMARY.md.\n"),
    }
    Ok(missing.is_empty())
}

/// Returns false if mdBook is missing or too old.
fn has_mdbook() -> bool {
    let version = Command::new("mdbook").arg("--version").output();
    version.is_ok_and(|version| !is_too_old(&String::from_utf8_lossy(&version.stdout)))
}

/// Returns true for a version of mdBook whose pages lack the ids that the book's scripts use.
fn is_too_old(version: &str) -> bool {
    let minor = version.strip_prefix("mdbook v0.").and_then(|rest| rest.split('.').next());
    minor.and_then(|minor| minor.parse::<u32>().ok()).is_some_and(|minor| minor < 5)
}

/// Returns the command that empties a folder and writes the book's pages into it.
fn mdbook(root: &Path, folder: &Path) -> Command {
    let mut mdbook = Command::new("mdbook");
    // Without the option, a variable of the environment could make it empty another folder.
    mdbook.arg("build").arg(root.join("docs")).arg("--dest-dir").arg(folder);
    mdbook
}

fn extend_pages(
    root: &Path,
    folder: &Path,
    edition: Edition,
    repository: Option<&str>,
    data: &BookData,
) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_none_or(|end| end != "html") || path.ends_with("live.html") {
            continue;
        }
        let mut page = fs::read_to_string(&path)?;
        if let Some(repository) = repository {
            page = links::add(&page, root, repository);
        }
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if folder.join(edition.twin_of(&name)).exists() {
            let buttons = r#"<div class="right-buttons">"#;
            page = page.replacen(buttons, &format!("{buttons}{}", edition.link_to_twin(&name)), 1);
        }
        if edition == Edition::Chinese {
            page = chinese::dress(&page);
        }
        page = front::dress(&mark_stills(page, edition, data), edition);
        page = preview::add(&page, edition);
        page = page.replace("</body>", &format!("<script type=module>{CHAPTER}</script></body>"));
        view::write(&path, &page)?;
    }
    Ok(())
}

/// Gives the image of each still its name and the heights of its frame. `docs/figures.css` reserves
/// that room before any script runs, so the text never jumps.
fn mark_stills(mut page: String, edition: Edition, data: &BookData) -> String {
    for (name, still) in &data.stills {
        let source = format!(r#"src="{}img/stills/{name}.png""#, edition.way_to_root());
        let heights =
            format!("--wide: {}px; --narrow: {}px", still.wide_height, still.narrow_height);
        if data.examples.contains_key(name) {
            page = page
                .replace(&source, &format!(r#"{source} data-still="{name}" style="{heights}""#));
        }
    }
    page
}

#[test]
fn only_an_mdbook_before_0_5_is_too_old() {
    let versions = ["mdbook v0.4.52\n", "mdbook v0.5.2\n", "mdbook v0.10.0\n", "mdbook v1.0.0\n"];
    assert_eq!(versions.map(is_too_old), [true, false, false, false]);
}
