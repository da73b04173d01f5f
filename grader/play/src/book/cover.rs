//! Draws the *cover*: the picture of the front page, for the READMEs and for previews of links.
//!
//! `cargo grade book --stills` draws one for each language. [`HASHES`] records the page from which
//! each was drawn, with its words, its boards and its code. So a test notices any change that could
//! show in the picture.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::Result;
use grader::cli::say;
use grader::grading::view;
use serde_json::json;

use super::games::Games;
use super::player::BookData;
use super::stills::{save_screenshot, start_browser};
use super::{Edition, chinese, front};

const HASHES: &str = "docs/covers.json";
const FOLDER: &str = "docs/src/img";

/// The step of the first tour in which Ann's write is committed.
const ADDRESS: &str = "#tour=raft&step=12";

/// In a window of this size, the tour has its least height.
const WINDOW: (u32, u32) = (1200, 644);

/// The picture ends below the tour, so that a README's first screen has room for its commands.
const HEIGHT: u32 = 516;

pub fn file_name(edition: Edition) -> &'static str {
    match edition {
        Edition::English => "front.png",
        Edition::Chinese => "front.zh.png",
    }
}

struct Cover {
    name: &'static str,
    /// The front page, with only its first tour.
    page: String,
}

impl Cover {
    fn all(root: &Path) -> Result<[Cover; 2]> {
        let mut data = BookData::read(root, &Games::default())?;
        data.tours.truncate(1);
        let english = front::page(&data, |_| true);
        let chinese = chinese::front_page(root, &data, |name| chinese::may_link(root, name))?;
        Ok([
            Cover { name: file_name(Edition::English), page: english },
            Cover { name: file_name(Edition::Chinese), page: chinese },
        ])
    }

    fn hash(&self) -> String {
        let subject = format!("{ADDRESS} {WINDOW:?} {HEIGHT} {}", self.page);
        format!("{:08x}", crc32fast::hash(subject.as_bytes()))
    }

    fn is_current(&self, root: &Path) -> bool {
        let text = fs::read(root.join(HASHES)).unwrap_or_default();
        let hashes: BTreeMap<String, String> = serde_json::from_slice(&text).unwrap_or_default();
        root.join(FOLDER).join(self.name).exists() && hashes.get(self.name) == Some(&self.hash())
    }

    fn draw(&self, root: &Path) -> Result<()> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("index.html");
        view::write(&path, &self.page)?;
        let (width, height) = WINDOW;
        let mut browser = start_browser(width, height)?;
        browser.call("Emulation.setScrollbarsHidden", json!({ "hidden": true }));
        browser.open(&format!("file://{}{ADDRESS}", path.display()));
        browser.eval("new Promise(requestAnimationFrame)");
        let clip = json!({ "x": 0, "y": 0, "width": width, "height": HEIGHT, "scale": 1 });
        save_screenshot(&mut browser, &clip, &root.join(FOLDER).join(self.name))
    }
}

/// Draws the covers that are missing or outdated, or both. The stills must be up to date.
pub fn draw(root: &Path, redraws_all: bool) -> Result<()> {
    let mut hashes = BTreeMap::new();
    for cover in Cover::all(root)? {
        if redraws_all || !cover.is_current(root) {
            cover.draw(root)?;
            say(&format!("Drew {FOLDER}/{}\n", cover.name));
        }
        hashes.insert(cover.name, cover.hash());
    }
    view::write(&root.join(HASHES), &(serde_json::to_string_pretty(&hashes)? + "\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_covers_show_todays_front_page() {
        let root = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        for cover in Cover::all(root).unwrap() {
            let remedy = "run `cargo grade book --stills`";
            assert!(cover.is_current(root), "{FOLDER}/{} is out of date; {remedy}", cover.name);
        }
    }
}
