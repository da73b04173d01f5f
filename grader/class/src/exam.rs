//! `cargo grade exam`: gives each sheet a seed, and has `grader/play` draw the pages.
//!
//! The sheets are a few versions, or one for each student of a roster. A seed depends only on the
//! exam's secret, its name, and the version's letter or the student's key. So the command can be
//! repeated with more versions or a longer roster, and the printed sheets stay valid. The command
//! makes the secret itself, because that of a class is published with the results.
//!
//! Invariant: a sheet that the folder has made keeps its key. Any sheet may be on paper, and other
//! options or another release would draw other questions from the same seed. So the pages are drawn
//! in a temporary folder. They replace the [`printed`] ones only if [`repeat`] finds no change.
//!
//! [`Exam::run`] takes these steps:
//!
//! 1. [`secret`] gives each sheet a seed.
//! 2. [`order`] has the pages drawn. A new exam avoids the questions of its [`neighbours`].
//! 3. A first command saves them. A repeated one compares them with the folder's pages first.
//! 4. With a roster, a blank table of points is added, unless the folder has one.

mod neighbours;
mod order;
mod printed;
mod repeat;
mod secret;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, bail};
use clap::Parser;
use grader::cli::say;
use grader::grading::report::paint::Paint;
use grader::model::given::abbreviate;
use grader::model::workspace::Workspace;

use crate::folders::is_taken;
use crate::gradebook::blank_table;
use crate::roster::sheet::Sheet;
use crate::roster::{Roster, columns};
use neighbours::Neighbours;
use order::Order;
use printed::{KEYS, Options, Page, Pages, Paper, Record, SHEETS};
use repeat::Changes;
use secret::Secret;

/// The name of an exam's table of points.
pub(crate) const POINTS: &str = "points.csv";

/// The number of versions if the command names none.
const USUAL_VERSIONS: u8 = 4;

/// Writes a few printable versions of an exam, and their keys with reasons.
#[derive(Debug, Parser)]
#[command(bin_name = "cargo grade exam")]
pub(crate) struct Exam {
    /// The exam's own folder, whose name is printed on the sheets
    folder: PathBuf,
    /// The number of versions, which are named A, B and so on (default: the exam's earlier choice,
    /// or 4)
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=26))]
    versions: Option<u8>,
    /// Write a sheet for each student instead: the export of a learning platform, or a plain list
    #[arg(long, value_name = "FILE", conflicts_with = "versions")]
    roster: Option<PathBuf>,
    /// Ask only about these stages, separated by commas; `2` means all stages that begin with 2
    /// (default: the exam's earlier choice, or all)
    #[arg(long, value_name = "STAGES", value_delimiter = ',')]
    stages: Vec<String>,
    /// The number of questions of each kind (default: the exam's earlier choice, or 1)
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=5))]
    each: Option<u8>,
    /// Print without a progress line
    #[arg(long)]
    plain: bool,
    /// Both tracks get the same questions.
    #[arg(long, hide = true)]
    own_raft: bool,
}

impl Exam {
    pub(crate) fn run(self, here: &Path) -> Result<ExitCode> {
        let course = Workspace::find(here)?.course()?;
        let selected = course.select(&self.stages)?;
        let stages = selected.iter().map(|stage| stage.id.to_lowercase()).collect();
        let roster = self.roster.as_deref().map(read_roster).transpose()?;
        let secret = Secret::open(&self.folder)?;
        let first = Record::read(&self.folder)?;
        let neighbours =
            if first.is_none() { Neighbours::of(&self.folder) } else { Neighbours::default() };
        let options = self.options(stages, first.as_ref(), &neighbours);
        let versions = self.versions(first.as_ref())?;
        let students = match &roster {
            Some(roster) => secret.seed_students(roster)?,
            None => secret.seed_versions(versions)?,
        };

        let order = Order {
            name: &secret.exam_name,
            options: &options,
            exam_seed: secret.exam_seed()?,
            students,
            has_versions: roster.is_none(),
            plain: self.plain,
        };
        let Some(pages) = order.draw(here)? else {
            return Ok(ExitCode::from(2));
        };
        let now = Record::new(course.version.clone(), options, versions, pages.sheets.papers());
        match first {
            Some(first) => self.extend(first, now, pages)?,
            None => {
                self.save(&now, &pages)?;
                say(&neighbours.describe(&now));
            }
        }

        self.say_next_steps();
        match roster {
            Some(roster) => self.add_points_table(&roster, &secret.exam_name)?,
            None => say("Enter the marks in a column of your learning platform.\n"),
        }
        Ok(ExitCode::SUCCESS)
    }

    /// Returns the number of versions, or 0 for a roster. An exam never loses a version, and never
    /// changes from versions to a roster or back.
    fn versions(&self, first: Option<&Record>) -> Result<u8> {
        let folder = self.folder.display();
        match (first.map(|first| first.versions), &self.roster) {
            (None | Some(0), Some(_)) => Ok(0),
            (None, None) => Ok(self.versions.unwrap_or(USUAL_VERSIONS)),
            (Some(0), None) => bail!(
                "the exam in {folder} has a sheet for each student, so nothing was written\n\
                 Pass its roster with --roster. For an exam with versions, name a new folder."
            ),
            (Some(_), Some(_)) => bail!(
                "the exam in {folder} has versions, so nothing was written\n\
                 Leave out --roster. For a sheet for each student, name a new folder."
            ),
            (Some(earlier), None) => Ok(earlier.max(self.versions.unwrap_or(earlier))),
        }
    }

    /// Returns the options of this command. The `first` run supplies those that it leaves out.
    fn options(
        &self,
        stages: Vec<String>,
        first: Option<&Record>,
        neighbours: &Neighbours,
    ) -> Options {
        let mut options = match first {
            Some(first) if self.stages.is_empty() => first.options.clone(),
            Some(first) => Options { stages, ..first.options.clone() },
            None => Options { stages, each: 1, avoided: Vec::from_iter(neighbours.titles.clone()) },
        };
        if let Some(each) = self.each {
            options.each = usize::from(each);
        }
        options
    }

    /// Adds the new students' papers to the folder, unless an earlier paper would differ.
    fn extend(&self, mut first: Record, now: Record, mut pages: Pages) -> Result<()> {
        let mut changes = Changes::default();
        for (file, page) in [(SHEETS, &mut pages.sheets), (KEYS, &mut pages.keys)] {
            let Some(old) = Page::read(&self.folder.join(file))? else { continue };
            // A student who has left the roster may still have a printed sheet.
            let unlisted = changes.compare(old.papers(), page.papers());
            page.append(unlisted);
            // A release that keeps no record may have added sheets.
            let unrecorded = repeat::without(old.papers(), &first.sheets);
            first.sheets.extend(unrecorded.iter().map(Paper::without_questions));
            // The rules for marking are in that code, and some sheets may be marked already.
            if file == KEYS {
                page.keep_code_of(old);
            }
        }
        let unlisted = changes.compare(&first.sheets, &now.sheets);
        if let Some(why) = changes.explain(&first, &now) {
            bail!(
                "the exam in {} would change, so nothing was written\n\
                 {why}\n\
                 For a different exam, name a new folder.",
                self.folder.display()
            );
        }

        let new = repeat::without(&now.sheets, &first.sheets);
        first.versions = now.versions;
        first.sheets = [now.sheets, unlisted.clone()].concat();
        self.save(&first, &pages)?;
        say_what_was_added(&changes, &unlisted, &new);
        Ok(())
    }

    /// Writes the record first, so that pages without one are always those of an earlier release.
    fn save(&self, record: &Record, pages: &Pages) -> Result<()> {
        record.write(&self.folder)?;
        pages.keys.write(&self.folder.join(KEYS))?;
        pages.sheets.write(&self.folder.join(SHEETS))
    }

    fn say_next_steps(&self) {
        for (what, file) in [
            ("Open this in a browser, and print it: ", SHEETS),
            ("The answers, with reasons: ", KEYS),
        ] {
            say(&Paint::detect(true).line_with_path(what, &self.folder.join(file), ""));
        }
    }

    /// Writes a blank table of points, unless the folder has one.
    fn add_points_table(&self, roster: &Roster, exam_name: &str) -> Result<()> {
        let path = self.folder.join(POINTS);
        let kept = if is_taken(&path) { " (unchanged; add the rows of new students)" } else { "" };
        let labels = roster.students.values().map(|student| student.label.clone());
        blank_table(&path, labels, exam_name)?;
        say(&Paint::detect(true).line_with_path(
            "Enter the points, for `class --add`: ",
            &path,
            kept,
        ));
        Ok(())
    }
}

fn read_roster(path: &Path) -> Result<Roster> {
    let roster = Sheet::read(path, &columns::titles()).and_then(Roster::new);
    roster.with_context(|| format!("the roster {} cannot be used", path.display()))
}

/// Reports on a repeated command. The roster lacks the students of the `unlisted` sheets.
fn say_what_was_added(changes: &Changes, unlisted: &[Paper], new: &[Paper]) {
    say("All earlier sheets stay valid.\n");
    for sentence in &changes.renamed {
        say(&format!("{sentence}.\n"));
    }
    if !unlisted.is_empty() {
        say(&format!("Kept, although not in this roster: {}\n", abbreviate(&labels(unlisted))));
    }
    if !new.is_empty() {
        say(&format!("New sheets: {}\n", labels(new).join("; ")));
    }
}

fn labels(papers: &[Paper]) -> Vec<&str> {
    papers.iter().map(|paper| paper.student.as_str()).collect()
}

/// Returns the kinds of questions of the exam in a folder, or `None` if the folder has no exam.
pub(crate) fn kinds(folder: &Path) -> Option<Vec<String>> {
    let Ok(Some(record)) = Record::read(folder) else { return None };
    let mut titles = record.titles;
    titles.dedup();
    Some(titles)
}
