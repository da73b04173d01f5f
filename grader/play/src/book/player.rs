//! Puts the page of `--web`, the module, the scripts and the puzzles into one file.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;

use anyhow::Result;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use flate2::Compression;
use flate2::write::GzEncoder;

use crate::reference::Puzzle;
use crate::{files, page};

const PAGE: &str = include_str!("../../../viewer/play/live.html");
const LIVE: &str = concat!(
    include_str!("../../../viewer/play/practice.js"),
    include_str!("../../../viewer/play/reference.js"),
    include_str!("../../../viewer/play/live.js")
);

pub fn page(root: &Path, puzzles: &[Puzzle], module: &[u8]) -> Result<String> {
    let mut examples = BTreeMap::new();
    for path in files::files_in(&root.join("docs/scripts"))?
        .into_iter()
        .filter(|path| files::is_script(path))
    {
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        examples.insert(name, files::read(&path)?);
    }
    let tour = files::read(&root.join("docs/tour.play"))?;
    let module = pack(module)?;
    let data = serde_json::json!({ "examples": examples, "tour": tour, "puzzles": puzzles, "module": module });
    Ok(page::bundle(PAGE, LIVE, &data))
}

/// Returns a file with another module. A page from a disk may still load a plain script.
pub fn script(module: &[u8]) -> Result<String> {
    Ok(format!("document.currentScript.dataset.module = \"{}\";\n", pack(module)?))
}

fn pack(module: &[u8]) -> Result<String> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::best());
    packed.write_all(module)?;
    Ok(BASE64_STANDARD.encode(packed.finish()?))
}
