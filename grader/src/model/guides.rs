//! The guides in `grader/guides`: for a hole's functions, the helpers to call and the steps to take.
//!
//! A function's documentation has only its contract, so that the reference reads like a library and
//! a student can design the body. `cargo grade hint` shows the guide with the second hint. A starter
//! has it in the documentation of the first stages, or of all stages with `handout --guided`.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde::Deserialize;

use crate::model::course::{Hole, Stage};
use crate::model::holes::stage_of;
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;
use crate::model::{cut, given};

const FOLDER: &str = "grader/guides";

/// The help for one function.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Guide {
    /// The id of the hole.
    pub hole: String,
    /// `Type::name` or `name`.
    pub function: String,
    /// The help, as Markdown.
    pub text: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Sheet {
    #[serde(default)]
    guide: Vec<Guide>,
}

/// Returns the path of a stage's guides, relative to the root.
pub fn file(stage: &Stage) -> String {
    format!("{FOLDER}/{}.toml", stage.id)
}

/// Returns true for the first stages, whose guides need no `--guided`.
pub(crate) fn are_in_every_starter(stage_id: &str) -> bool {
    ["0", "1", "2AA"].contains(&stage_id)
}

/// Reads the guides below `root` that only a guided starter shows. A file that cannot be read has
/// none, because it may be in the format of another release.
pub(crate) fn optional(root: &Path) -> Vec<Guide> {
    let files = fs::read_dir(root.join(FOLDER)).into_iter().flatten().flatten();
    let files =
        files.map(|entry| entry.path()).filter(|path| path.extension() == Some("toml".as_ref()));
    let texts =
        files.filter_map(|path| String::from_utf8(given::plain(&fs::read(path).ok()?)).ok());
    let sheets = texts.filter_map(|text| toml_edit::de::from_str::<Sheet>(&text).ok());
    let guides = sheets.flat_map(|sheet| sheet.guide);
    guides.filter(|guide| !are_in_every_starter(stage_of(&guide.hole))).collect()
}

/// Reads the guides of a stage. A stage without a file has none.
///
/// # Errors
/// The file has the wrong format.
pub fn read(workspace: &Workspace, stage: &Stage) -> Result<Vec<Guide>> {
    let path = file(stage);
    let sheet: Sheet = toml_edit::de::from_str(&workspace.read(&path).unwrap_or_default())
        .with_context(|| format!("{path} cannot be read"))?;
    Ok(sheet.guide)
}

impl Guide {
    /// Adds the guide to the function's documentation, before its first heading.
    ///
    /// # Errors
    /// The hole's file has no such function.
    pub fn show_in(&self, hole: &Hole, files: &mut Files) -> Result<()> {
        let text = self
            .added_to(tree::text(files, &hole.file)?)
            .with_context(|| format!("hole {} has no function `{}`", hole.id, self.function))?;
        files.insert(hole.file.clone(), text.into());
        Ok(())
    }

    /// Returns true if a source, or a part of it, has this guide.
    pub(crate) fn is_in(&self, text: &str) -> bool {
        self.text.lines().all(|line| text.contains(line.trim()))
    }

    /// Returns a source with this guide, or `None` if it lacks the function.
    pub(crate) fn added_to(&self, text: &str) -> Option<String> {
        let functions = cut::functions(text).ok()?;
        let is_ours = |f: &&cut::Function| text[f.body..f.end].contains(&self.hole);
        let function = functions.iter().filter(is_ours).find(|f| f.path == self.function)?;
        let lines: Vec<&str> = text.split_inclusive('\n').collect();
        let name = format!("fn {}", self.function.rsplit("::").next()?);
        let signature = lines[..function.open].iter().rposition(|line| line.contains(&name))?;
        let above = |from: usize, start: &str| {
            from - lines[..from]
                .iter()
                .rev()
                .take_while(|l| l.trim_start().starts_with(start))
                .count()
        };
        let end = above(signature, "#[");
        let doc = above(end, "///")..end;
        if self.is_in(&lines[doc.clone()].concat()) {
            return Some(text.to_owned());
        }
        let heading = doc.clone().find(|&at| lines[at].trim_start().starts_with("/// # "));
        let indent =
            &lines[signature][..lines[signature].len() - lines[signature].trim_start().len()];
        let mut paragraph: Vec<&str> = self.text.trim().lines().collect();
        match heading {
            Some(_) => paragraph.push(""),
            None if doc.is_empty() => {}
            None => paragraph.insert(0, ""),
        }
        let comment = |line: &str| format!("{indent}/// {line}").trim_end().to_owned() + "\n";
        let added: String = paragraph.into_iter().map(comment).collect();
        let (before, after) = lines.split_at(heading.unwrap_or(end));
        Some(before.concat() + &added + &after.concat())
    }
}
