//! What an exam's folder knows about the sheets that it has made, and that may be on paper by now.
//!
//! The two [pages](Page) have each student's [`Paper`]. The [`Record`] has the options and the
//! release. It repeats the check codes, so that pages that were lost can be made again and trusted.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::record;

pub(super) const RECORD: &str = "exam.json";
pub(super) const SHEETS: &str = "sheets.html";
pub(super) const KEYS: &str = "keys.html";

/// The release that wrote folders without a record.
const FORMER_RELEASE: &str = "0.1.16";
/// The kinds of questions in that release, with their stages.
const FORMER_KINDS: [(&str, &str); 10] = [
    ("2aa", "The next election"),
    ("2ab", "An append"),
    ("2ab", "Entries in danger"),
    ("2b", "A history"),
    ("3a", "Who counts"),
    ("3b", "Old maps"),
    ("4b", "Reads"),
    ("4b", "Prewrites"),
    ("4c", "A lock in the way"),
    ("4c", "A missing rule"),
];

/// The options that choose the questions.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Options {
    /// The ids of the stages, in lower case.
    pub stages: Vec<String>,
    /// The number of questions of each kind.
    pub each: usize,
    /// The titles of the questions "What breaks?" that the exams beside this one had when it was
    /// made.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub avoided: Vec<String>,
}

/// How an exam was made.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Record {
    /// The version of the course that made the first sheets.
    pub release: String,
    #[serde(flatten)]
    pub options: Options,
    /// The number of versions, or 0 if each student of a roster has a sheet.
    #[serde(default)]
    pub versions: u8,
    /// The titles of the questions, which are the same on every sheet.
    pub titles: Vec<String>,
    /// The questions "What breaks?", which are also the same on every sheet.
    #[serde(default)]
    pub changes: Vec<Change>,
    /// All sheets, without their questions.
    pub sheets: Vec<Paper>,
}

/// A student's sheet or key.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Paper {
    /// The student's label, such as `Zoë Müller (zoe)`.
    pub student: String,
    /// The checksum of the sheet.
    pub code: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    questions: Vec<Question>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    changes: Vec<Change>,
}

/// A question "What breaks?".
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Change {
    question: Statement,
    /// The points, and on a key the answer.
    #[serde(flatten)]
    marking: Value,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Statement {
    title: String,
    #[serde(flatten)]
    wording: Value,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Question {
    title: String,
    parts: Vec<Part>,
    /// The text and the figure.
    #[serde(flatten)]
    situation: Value,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Part {
    reasons: Vec<String>,
    /// The answers of the wrong solvers. Like the reasons, they change no mark.
    #[serde(default)]
    guesses: Vec<Value>,
    /// What is asked, the choices and the answer.
    #[serde(flatten)]
    task: Value,
}

/// The two pages of an exam.
pub(super) struct Pages {
    pub sheets: Page,
    pub keys: Page,
}

/// One of the two pages, as `grader/play` writes it: data in JSON, inside the code that draws it.
pub(super) struct Page {
    /// The text up to the data.
    before: String,
    data: Data,
    /// The text from the end of the data.
    after: String,
}

#[derive(Serialize, Deserialize)]
struct Data {
    papers: Vec<Paper>,
    /// The exam's name, and which of the two pages this is.
    #[serde(flatten)]
    heading: Value,
}

impl Record {
    /// Describes an exam whose sheets were just drawn.
    pub(crate) fn new(release: String, options: Options, versions: u8, sheets: &[Paper]) -> Self {
        Record {
            release,
            options,
            versions,
            titles: sheets.first().map(Paper::titles).unwrap_or_default(),
            changes: sheets.first().map(|sheet| sheet.changes.clone()).unwrap_or_default(),
            sheets: sheets.iter().map(Paper::without_questions).collect(),
        }
    }

    /// Reads the record of a folder. Returns `None` if the folder has made no sheets yet.
    pub(crate) fn read(folder: &Path) -> Result<Option<Self>> {
        let path = folder.join(RECORD);
        if let Some(bytes) = record::read(&path)? {
            return serde_json::from_slice(&bytes)
                .with_context(|| format!("{} is damaged; restore it", path.display()));
        }
        for file in [KEYS, SHEETS] {
            if let Some(page) = Page::read(&folder.join(file))? {
                return Ok(page.papers().first().map(Record::of_former));
            }
        }
        Ok(None)
    }

    /// Works out the options of a folder without a record, from the questions on one paper.
    fn of_former(paper: &Paper) -> Self {
        let titles = paper.titles();
        let mut stages = Vec::new();
        for (stage, kind) in FORMER_KINDS {
            if titles.iter().any(|title| title == kind) {
                stages.push(stage.to_owned());
            }
        }
        stages.dedup();
        // Each kind has the same number of questions, so the first one tells it.
        let each = titles.iter().filter(|title| Some(*title) == titles.first()).count();
        let options = Options { stages, each, avoided: Vec::new() };
        Record {
            release: FORMER_RELEASE.into(),
            options,
            versions: 0,
            titles,
            changes: Vec::new(),
            sheets: Vec::new(),
        }
    }

    /// Returns the titles of the questions "What breaks?".
    pub(crate) fn change_titles(&self) -> impl Iterator<Item = &String> {
        self.changes.iter().map(|change| &change.question.title)
    }

    pub(crate) fn write(&self, folder: &Path) -> Result<()> {
        record::write(&folder.join(RECORD), record::json(self))
    }
}

impl Paper {
    pub(crate) fn titles(&self) -> Vec<String> {
        self.questions.iter().map(|question| question.title.clone()).collect()
    }

    pub(crate) fn without_questions(&self) -> Paper {
        Paper { questions: Vec::new(), changes: Vec::new(), ..self.clone() }
    }

    /// Returns the titles of the questions that `new` asks or answers differently. Other reasons
    /// do not count, because they change no mark.
    pub(crate) fn changed_questions(&self, new: &Paper) -> Vec<String> {
        let is_kept = |old: &Question| new.questions.iter().any(|new| old.is_marked_like(new));
        let changed = self.questions.iter().filter(|old| !is_kept(old));
        let mut titles: Vec<String> = changed.map(|old| old.title.clone()).collect();
        // Each sentence in the key of a change can decide a point, so all of them count.
        let rewritten = self.changes.iter().filter(|old| !new.changes.contains(old));
        titles.extend(rewritten.map(|old| old.question.title.clone()));
        titles
    }
}

impl Question {
    fn is_marked_like(&self, other: &Question) -> bool {
        let tasks = self.parts.iter().map(|part| &part.task);
        let other_tasks = other.parts.iter().map(|part| &part.task);
        self.situation == other.situation && tasks.eq(other_tasks)
    }
}

impl Page {
    /// Reads a page. Returns `None` if the file does not exist.
    pub(crate) fn read(path: &Path) -> Result<Option<Self>> {
        if path.symlink_metadata().is_err() {
            return Ok(None);
        }
        let text = fs::read_to_string(path)
            .with_context(|| format!("{} cannot be read", path.display()))?;
        let page = Page::parse(&text).with_context(|| {
            format!(
                "{} is not a page that this command has written; restore it, or move it away",
                path.display()
            )
        })?;
        Ok(Some(page))
    }

    fn parse(text: &str) -> Option<Self> {
        const OPENING: &str = "type=\"application/json\">";
        let data_start = text.find(OPENING)? + OPENING.len();
        let (before, rest) = text.split_at(data_start);
        let (data, after) = rest.split_at(rest.find("</script>")?);
        Some(Page {
            before: before.into(),
            data: serde_json::from_str(data).ok()?,
            after: after.into(),
        })
    }

    pub(crate) fn papers(&self) -> &[Paper] {
        &self.data.papers
    }

    /// Takes the code that draws an earlier page, with the texts that it adds to the data.
    pub(crate) fn keep_code_of(&mut self, earlier: Page) {
        (self.before, self.after) = (earlier.before, earlier.after);
    }

    /// Adds papers at the end.
    pub(crate) fn append(&mut self, papers: Vec<Paper>) {
        self.data.papers.extend(papers);
    }

    pub(crate) fn write(&self, path: &Path) -> Result<()> {
        // No text in the data may close its element.
        let data = serde_json::to_string(&self.data)?.replace('<', "\\u003c");
        record::write(path, [self.before.as_str(), &data, &self.after].concat())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::{Config, RngSeed};

    use super::*;

    proptest! {
        #![proptest_config(Config {
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..Config::default()
        })]

        #[test]
        fn any_name_survives_a_page_and_a_cut_page_is_not_misread(
            student in "(</script>|type=\"application/json\">|\\PC){0,6}",
            length in 0..200_usize,
        ) {
            let empty = r#"<script type="application/json">{"papers": []}</script>"#;
            let mut page = Page::parse(empty).unwrap();
            let code = "000-000".into();
            page.append(vec![Paper { student: student.clone(), code, questions: Vec::new(), changes: Vec::new() }]);
            let folder = tempfile::tempdir().unwrap();
            page.write(&folder.path().join(KEYS)).unwrap();

            let text = fs::read_to_string(folder.path().join(KEYS)).unwrap();
            prop_assert_eq!(&Page::parse(&text).unwrap().data.papers[0].student, &student);
            let cut: String = text.chars().take(length).collect();
            prop_assert_eq!(Page::parse(&cut).is_some(), cut == text);
        }
    }
}
