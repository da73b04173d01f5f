//! Puts the page of `--web`, the module, the scripts and the puzzles into one file.
//!
//! A page that is opened from a disk may not import or fetch other files.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;

use anyhow::Result;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use flate2::Compression;
use flate2::write::GzEncoder;

use crate::files;
use crate::reference::Puzzle;

const PAGE: &str = include_str!("../../../viewer/play/live.html");
const STYLE: &str = concat!(
    include_str!("../../../viewer/palette.css"),
    include_str!("../../../viewer/play/play.css")
);
const CODE: &str = concat!(
    include_str!("../../../viewer/play/board.js"),
    include_str!("../../../viewer/play/player.js"),
    include_str!("../../../viewer/play/live.js"),
);

pub fn page(root: &Path, puzzles: &[Puzzle], module: &[u8]) -> Result<String> {
    let mut examples = BTreeMap::new();
    for path in files::scripts_in(&root.join("docs/scripts"))? {
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        examples.insert(name, files::read(&path)?);
    }
    let mut packed = GzEncoder::new(Vec::new(), Compression::best());
    packed.write_all(module)?;
    let module = BASE64_STANDARD.encode(packed.finish()?);
    let data = serde_json::json!({ "examples": examples, "puzzles": puzzles, "module": module });
    let code: Vec<&str> = CODE.lines().filter(|line| !line.starts_with("import ")).collect();
    let page = PAGE.replace("/* style */", STYLE).replace("/* code */", &code.join("\n"));
    // No comment of a script may close the element.
    Ok(page.replace("/* data */", &data.to_string().replace('<', "\\u003c")))
}
