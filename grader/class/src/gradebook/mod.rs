//! The instructor's decisions about a class: the roster, the deadline, and points by hand.
//!
//! A [record](crate::record) contains only the results of the tests. The decisions are applied to
//! copies of the records whenever reports are written. They are saved in the report folder, so
//! they survive regrading, even by a command that does not name their files again. For the same
//! reason, a report folder belongs to one assignment.
//!
//! 1. [`Gradebook::update`] reads the tables and the names in the download. No later step before
//!    the last reads a file.
//! 2. [`plan`] decides who gets which file, late days and points by hand ([`manual`]), and on which
//!    scale. It needs no test results, so [`show`] prints it before anything is built.
//! 3. [`publish`] applies the plan to the records, and writes the reports.
//!
//! Invariant: the written roster gets no number that depends on a guess. A doubt about one student
//! leaves that student's cell as it is. A doubt about a table or the scale stops the run.
//! [`deadline`] compares the sources of late days, and [`additions`] checks the tables of points.
//!
//! Two rules connect a run with the earlier ones. A decision holds only for the [`situation`] that
//! the instructor saw ([`history`], [`members`]), and [`reported`] late days only for their upload.
//! And nothing [`typed`] vanishes ([`losses`]), or is ignored ([`origins`]). For both, [`turnover`]
//! follows students into a new export, and each student stays in one of the [`shards`].

mod additions;
mod deadline;
mod history;
mod losses;
mod manual;
mod members;
mod origins;
mod plan;
#[cfg(test)]
mod properties;
mod publish;
mod reported;
mod shards;
mod show;
mod situation;
mod turnover;
mod typed;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use grader::model::course::Stage;
use serde::{Deserialize, Serialize};

use crate::folders::{is_taken, make_report};
use crate::inbox::{self, Entry, Submission};
use crate::record::{self, Score};
use crate::regrade;
use crate::roster::attempts::{self, File};
use crate::roster::columns::Assignment;
use crate::roster::late::Due;
use crate::roster::sheet::{Sheet, number};
use crate::roster::uploads::{self, LARGEST_METADATA, METADATA, Submitters};
use crate::roster::{Roster, columns};
use history::History;
use manual::{Directory, Kind, Manual, Table};
use origins::{InputFile, Origin};
use typed::Typed;

/// The name of the saved decisions in a report folder.
const FILE: &str = "gradebook.json";

/// The options for the roster and for points by hand.
#[derive(Debug, Default, Args)]
pub(crate) struct Options {
    /// The students: the export of a learning platform, or a plain list
    #[arg(long, value_name = "FILE")]
    pub roster: Option<PathBuf>,
    /// The roster's column for the points, if it has several assignments
    #[arg(long, value_name = "TITLE")]
    pub column: Option<String>,
    /// The points that a full solution gets in that column (default: the column's maximum)
    #[arg(long, value_name = "POINTS", value_parser = positive)]
    pub out_of: Option<f64>,
    /// The deadline with its time zone, such as "2026-10-05 23:59 Europe/Berlin"
    #[arg(long, value_name = "TIME")]
    pub due: Option<String>,
    /// The minutes after the deadline that cost nothing (default: 0)
    #[arg(long, value_name = "MINUTES")]
    pub grace: Option<u32>,
    /// The percentage of the earned points that each late day costs; 0 if the platform deducts
    /// points itself (default: 10)
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(..=100))]
    pub late_penalty: Option<u8>,
    /// Scores that you set by hand: a table with the columns student, points and reason
    #[arg(long = "override", value_name = "FILE")]
    pub overrides: Option<PathBuf>,
    /// Points that you add by hand, such as for a report: a table with the same columns; repeatable
    #[arg(long = "add", value_name = "FILE")]
    pub additions: Vec<PathBuf>,
    /// Show or withhold private tests and hidden seeds (default: the saved choice, or partial)
    #[arg(long, value_enum)]
    pub feedback: Option<Feedback>,
}

/// The content of the students' pages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
pub(crate) enum Feedback {
    /// Only whether they passed
    Partial,
    /// Also the rules, the failures and the seeds
    Full,
}

fn positive(text: &str) -> Result<f64, &'static str> {
    number(text).filter(|points| *points > 0.0).ok_or("write a number above 0, such as 100")
}

/// The decisions that all shards of a class share.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Rules {
    roster: Option<Sheet>,
    column: Option<String>,
    out_of: Option<f64>,
    due: Option<String>,
    grace: Option<u32>,
    feedback: Option<Feedback>,
    late_penalty: Option<u8>,
    overrides: Vec<Manual>,
    additions: Vec<Manual>,
    /// The tables from which the additions come.
    tables: Vec<Table>,
}

/// The decisions about a class.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Gradebook {
    #[serde(flatten)]
    rules: Rules,
    /// The names of the instructor's tables inside the folder of submissions.
    table_names: BTreeSet<String>,
    /// The past of each student's cell, by id.
    history: BTreeMap<String, History>,
    /// The files of the tables of points. They differ between machines, so they are not rules.
    origins: Vec<Origin>,
    /// The roster's file. Releases before 0.1.27 did not save it.
    roster_origin: Option<InputFile>,
    /// The [turns](Gradebook::turn) that do not come from the present id, by id.
    turns: BTreeMap<String, u64>,
    /// The students of overrides who have left the roster, as the table names them.
    departed: BTreeSet<String>,
    /// The last typed cells and rows of the students that the present roster lacks, by id.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    unlisted: BTreeMap<String, Typed>,
    /// Each student's last group that has raised no question, in lower case or empty, by id.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    groups: BTreeMap<String, String>,
    /// The students who were added to a group that already had work, by id. Each has the
    /// [overrides](plan::Row::overrides) of that run, which cannot have answered this change.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    new_members: BTreeMap<String, Vec<String>>,
    /// The tables that this command names.
    #[serde(skip)]
    pub table_paths: Vec<PathBuf>,
    /// The rows of the whole class, sorted by id.
    pub entries: Vec<Entry>,
}

impl Rules {
    fn rows(&self, kind: Kind) -> &[Manual] {
        match kind {
            Kind::Override => &self.overrides,
            Kind::Addition => &self.additions,
        }
    }

    fn update(&mut self, options: &Options) -> Result<()> {
        if let Some(path) = &options.roster {
            let failed = || format!("the roster {} cannot be used", path.display());
            self.roster = Some(Sheet::read(path, &columns::titles()).with_context(failed)?);
        }
        if let Some(path) = &options.overrides {
            self.overrides = manual::read(path, Kind::Override)?;
        }
        if !options.additions.is_empty() {
            (self.tables, self.additions) = manual::read_additions(&options.additions)?;
        }
        options.due.as_deref().map(Due::parse).transpose().context("--due cannot be used")?;
        self.column = options.column.clone().or(self.column.take());
        self.due = options.due.clone().or(self.due.take());
        self.out_of = options.out_of.or(self.out_of);
        self.feedback = options.feedback.or(self.feedback);
        self.grace = options.grace.or(self.grace);
        self.late_penalty = options.late_penalty.or(self.late_penalty);
        let given = [
            ("--column", self.column.is_some()),
            ("--out-of", self.out_of.is_some()),
            ("--due", self.due.is_some()),
            ("--grace", self.grace.is_some()),
            ("--late-penalty", self.late_penalty.is_some()),
        ];
        if let Some((option, _)) = given.iter().find(|(_, is_given)| *is_given) {
            ensure!(self.roster.is_some(), "{option} needs a roster; add --roster FILE");
        }
        Ok(())
    }
}

impl Gradebook {
    /// Reads the decisions that are saved in a report folder, if there are any.
    pub(crate) fn load(out: &Path) -> Result<Self> {
        let path = out.join(FILE);
        let Some(text) = record::read(&path)? else { return Ok(Gradebook::default()) };
        let mut book: Gradebook = serde_json::from_slice(&text).with_context(|| {
            format!(
                "{} is damaged; restore a copy, or else remove it, and name the roster and the \
                 tables of points again",
                path.display()
            )
        })?;
        if book.rules.tables.is_empty() {
            book.rules.tables = manual::separate_exams(&mut book.rules.additions);
        }
        let folder =
            out.canonicalize().with_context(|| format!("{} cannot be read", out.display()))?;
        book.input_files().for_each(|file| file.enter(&folder));
        // Earlier releases saved neither turns nor situations.
        book.deal_turns();
        book.adopt_situations(out);
        Ok(book)
    }

    /// Returns true if a run has saved its decisions in this folder.
    pub(crate) fn is_saved_in(out: &Path) -> bool {
        // Every other field has a default, so that any JSON object would pass for a gradebook.
        #[derive(Deserialize)]
        struct Saved {
            #[serde(rename = "entries")]
            _entries: Vec<Entry>,
        }
        fs::read(out.join(FILE)).is_ok_and(|text| serde_json::from_slice::<Saved>(&text).is_ok())
    }

    /// Returns the name of the written roster in the report folder, if there is a roster.
    pub(crate) fn roster_file(&self) -> Option<&'static str> {
        Some(self.roster().ok()??.file_name())
    }

    /// Saves the decisions in a report folder.
    pub(crate) fn save(&self, out: &Path) -> Result<()> {
        make_report(out)?;
        let folder =
            out.canonicalize().with_context(|| format!("{} cannot be written", out.display()))?;
        let mut book = self.clone();
        book.input_files().for_each(|file| file.leave(&folder));
        record::write(&out.join(FILE), record::json(&book))
    }

    /// Writes a table for `--add` with all students and no points, unless the file exists.
    pub(crate) fn offer_table(&self, path: &Path) -> Result<()> {
        let students =
            self.entries.iter().filter(|e| e.row.is_some() == self.rules.roster.is_some());
        blank_table(path, students.map(|entry| entry.id.clone()), "Conversation")
    }

    /// Applies the options, and lists the folder of submissions. Returns the ignored entries.
    pub(crate) fn update(&mut self, folder: &Path, options: &Options) -> Result<Vec<String>> {
        let earlier = self.clone();
        self.rules.update(options)?;
        self.note_origins(options);
        let roster = self.roster().with_context(|| {
            let path = options.roster.as_deref().unwrap_or(Path::new(FILE));
            format!("the roster {} cannot be used", path.display())
        })?;
        let (mut submissions, mut ignored) = inbox::list(folder)?;
        let tables = options.roster.iter().chain(&options.overrides).chain(&options.additions);
        self.table_paths = tables.filter_map(|path| path.canonicalize().ok()).collect();
        for submission in &submissions {
            if submission.path.canonicalize().is_ok_and(|path| self.table_paths.contains(&path)) {
                self.table_names.insert(submission.name());
            }
        }
        let names: Vec<String> = submissions.iter().map(Submission::name).collect();
        let indexes: Vec<&String> = names.iter().filter(|n| uploads::is_index(n, &names)).collect();
        ignored.extend(indexes.iter().map(|name| format!("{name}: the platform's list of files")));
        submissions
            .retain(|s| !self.table_names.contains(&s.name()) && !indexes.contains(&&s.name()));
        let file = |s: &Submission| File { entry: s.entry(), is_folder: s.path.is_dir() };
        self.entries = match roster {
            Some(roster) => {
                let files: Vec<File> = submissions.iter().map(file).collect();
                attempts::entries(&roster, &files, &submitters(&folder.join(METADATA))?)
            }
            None => inbox::entries(&submissions),
        };
        for entry in &mut self.entries {
            entry.checksum = Some(inbox::checksum(&entry.parts));
        }
        self.deal_turns();
        self.follow_students(&earlier)?;
        self.note_new_members(&earlier)?;
        Ok(ignored)
    }

    /// Checks that this run is about the same assignment as the `earlier` one in the folder `out`.
    pub(crate) fn continues(
        &self,
        earlier: &Gradebook,
        out: &Path,
        stages: &[&Stage],
    ) -> Result<()> {
        let stages: Vec<String> = stages.iter().map(|stage| stage.id.clone()).collect();
        let known = regrade::published_stages(out);
        // Without saved decisions, more or fewer stages cannot put points in the wrong place.
        let fits = |old: &Vec<String>| {
            *old == stages || !earlier.is_confidential() && old.iter().any(|id| stages.contains(id))
        };
        let matched = |e: &&Entry| e.row.is_some() == earlier.rules.roster.is_some();
        let old = earlier.entries.iter().filter(matched).map(|entry| entry.upload.as_str());
        let old: BTreeSet<&str> = old.filter(|name| !name.is_empty()).collect();
        let all_new = old.len() > 1 && self.entries.iter().all(|e| !old.contains(&*e.upload));
        let why = match (earlier.assignment(), self.assignment(), known.first()) {
            (Some(old), Some(new), _) if !old.is_same(&new) => {
                format!("is for {:?}, not for {:?}", old.name, new.name)
            }
            (.., Some(old)) if !known.iter().any(fits) => {
                format!("is for --stages {}, not for {}", old.join(","), stages.join(","))
            }
            _ if earlier.is_confidential() && all_new => {
                "was made from other files: none of its submissions is in this download".to_owned()
            }
            _ => return Ok(()),
        };
        bail!(
            "the report in {} {why}. A report folder belongs to one assignment; name a new folder with --out",
            out.display()
        )
    }

    /// Returns the platform's assignment that gets the points.
    fn assignment(&self) -> Option<Assignment> {
        let roster = self.roster().ok()??;
        let target = roster.target(self.rules.column.as_deref()).ok()?;
        Assignment::of(&target.title, roster.platform)
    }

    /// Returns true if there is a roster or a table of points.
    pub(crate) fn is_confidential(&self) -> bool {
        let Rules { roster, overrides, additions, .. } = &self.rules;
        roster.is_some() || !overrides.is_empty() || !additions.is_empty()
    }

    /// Returns true if an entry has this id.
    pub(crate) fn lists(&self, id: &str) -> bool {
        self.entries.iter().any(|entry| entry.id == id)
    }

    /// Returns the ids of the entries without a score.
    pub(crate) fn absent(&self, scores: &[Score]) -> Vec<&str> {
        let ids = self.entries.iter().map(|entry| entry.id.as_str());
        ids.filter(|id| scores.iter().all(|score| score.id != *id)).collect()
    }

    fn roster(&self) -> Result<Option<Roster>> {
        self.rules.roster.clone().map(Roster::new).transpose()
    }

    /// Finds an entry by its id, its file name, or a name or key in the roster.
    pub(crate) fn find(&self, name: &str) -> Result<&Entry> {
        if let Some(entry) = self.entries.iter().find(|entry| entry.id == name) {
            return Ok(entry);
        }
        let roster = self.roster()?;
        let directory = Directory::new(&self.entries, roster.as_ref());
        let mut students = directory.fits(name).concat();
        students.sort_by_key(|entry| &entry.id);
        students.dedup();
        let candidates = students.into_iter().map(|entry| vec![entry]).collect();
        Ok(directory.only(name, candidates)?[0])
    }

    /// Returns the ids of the students who share a submission. A common group is not enough,
    /// because the column may list lab sections.
    pub(crate) fn partners(&self) -> Result<Vec<Vec<String>>> {
        if self.roster()?.is_none() {
            return Ok(Vec::new());
        }
        let mut teams = BTreeMap::<_, Vec<String>>::new();
        for entry in self.entries.iter().filter(|entry| !entry.upload.is_empty()) {
            teams.entry(&entry.upload).or_default().push(entry.id.clone());
        }
        Ok(teams.into_values().filter(|ids| ids.len() > 1).collect())
    }
}

/// Reads the students of Gradescope's export, if the download is one.
fn submitters(path: &Path) -> Result<Submitters> {
    if !path.is_file() {
        return Ok(Submitters::default());
    }
    let read = || {
        let file = fs::File::open(path)?;
        ensure!(
            file.metadata()?.len() <= LARGEST_METADATA,
            "it is larger than {} MiB; remove it, and use Gradescope's table of grades as the roster",
            LARGEST_METADATA >> 20
        );
        Submitters::read(file)
    };
    read().with_context(|| format!("{} cannot be used", path.display()))
}

/// Writes a table for `--add` without points, unless the file exists.
pub(crate) fn blank_table(
    path: &Path,
    students: impl Iterator<Item = String>,
    reason: &str,
) -> Result<()> {
    if is_taken(path) {
        return Ok(());
    }
    let rows = students.map(|student| vec![student, String::new(), reason.into()]).collect();
    let header = ["student", "points", "reason"].map(String::from).into();
    record::write(path, Sheet { delimiter: b',', header, rows }.render(&[])?)
}
