//! Puts the page of `--web`, the scripts, their stills and the puzzles into one file.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde::Serialize;
use story::script::Outline;
use story::tour::{TOURS, Tour, TourFile};
use story::wire::Puzzle;

use super::games::Games;
use super::motif::{RECORDS, still_of};
use super::stills::Still;
use crate::{files, page};

const PAGE: &str = include_str!("../../../viewer/play/live.html");
const LIVE: &str = concat!(
    include_str!("../../../viewer/play/practice.js"),
    include_str!("../../../viewer/play/reference.js"),
    include_str!("../../../viewer/play/stills.js"),
    include_str!("../../../viewer/play/theme.js"),
    include_str!("../../../viewer/play/tour.js"),
    include_str!("../../../viewer/play/live.js")
);

/// The data that the book's page contains.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct BookData {
    /// The scripts of `docs/scripts`, by their names.
    pub examples: BTreeMap<String, String>,
    /// The outlines of those scripts, by the same names.
    pub outlines: BTreeMap<String, Outline>,
    /// The records of `docs/stills`, by their names.
    pub stills: BTreeMap<String, Still>,
    pub tours: Vec<Tour>,
    /// Empty in a starter that has never had the games.
    pub puzzles: Vec<Puzzle>,
    /// False if the book was built without its WebAssembly modules.
    pub has_modules: bool,
}

impl BookData {
    pub fn read(root: &Path, games: &Games) -> Result<Self> {
        let examples = read_examples(root)?;
        let outline = |(name, script): (&String, &String)| (name.clone(), Outline::of(script));
        let outlines = examples.iter().map(outline).collect();
        let mut stills = BTreeMap::new();
        for (name, path) in named_files(&root.join(RECORDS), "json")? {
            stills.insert(name, Still::read(&path)?);
        }
        let tours = read_tours(root)?;
        let (puzzles, has_modules) = (games.puzzles.clone(), games.has_modules());
        Ok(BookData { examples, outlines, stills, tours, puzzles, has_modules })
    }

    /// Returns the names of the tours that have a step without a recorded picture.
    pub fn unrecorded_tours(&self) -> Vec<&str> {
        let is_recorded = |tour: &Tour| {
            let Some(still) = self.stills.get(&still_of(tour)) else { return false };
            tour.steps.iter().all(|step| still.pictures.contains_key(&step.script))
        };
        self.tours.iter().filter(|tour| !is_recorded(tour)).map(|tour| &*tour.name).collect()
    }
}

pub fn page(data: &BookData) -> String {
    page::bundle(PAGE, LIVE, data)
}

/// Returns the scripts of `docs/scripts`, by their names.
pub fn read_examples(root: &Path) -> Result<BTreeMap<String, String>> {
    let scripts = named_files(&root.join("docs/scripts"), "play")?;
    scripts.into_iter().map(|(name, path)| Ok((name, files::read(&path)?))).collect()
}

pub fn read_tours(root: &Path) -> Result<Vec<Tour>> {
    TOURS.iter().map(|name| read_tour(root, name)).collect()
}

fn read_tour(root: &Path, name: &str) -> Result<Tour> {
    let path = format!("docs/tours/{name}.toml");
    let file: TourFile = toml::from_str(&files::read(&root.join(&path))?).context(path)?;
    Ok(file.into_tour(name))
}

/// Returns the files with this extension, by their names without it. A missing folder has none.
pub fn named_files(folder: &Path, extension: &str) -> Result<BTreeMap<String, PathBuf>> {
    let mut paths = if folder.exists() { files::files_in(folder)? } else { Vec::new() };
    paths.retain(|path| path.extension().is_some_and(|end| end == extension));
    let name_of = |path: &Path| path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    Ok(paths.into_iter().map(|path| (name_of(&path), path)).collect())
}
