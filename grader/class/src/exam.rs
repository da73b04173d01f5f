//! `cargo grade exam`: gives each student of a roster a seed, and has `grader/play` write the sheets.
//!
//! A seed depends only on the exam's secret, its name and the student's key. So the command can be
//! repeated with a longer roster, and the printed sheets stay valid. The command makes the secret
//! itself, because that of a class is published with the results.
//!
//! Invariant: a sheet that the folder has made keeps its key. Any sheet may be on paper, and other
//! options or another release would draw other questions from the same seed. So the pages are drawn
//! in a temporary folder. They replace the [`printed`] ones only if [`repeat`] finds no change.

mod printed;
mod repeat;

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{Read, Seek, Write};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, bail, ensure};
use clap::Parser;
use grader::cli::say;
use grader::grading::cargo_build;
use grader::model::given::some;
use grader::model::workspace::Workspace;
use unicode_normalization::UnicodeNormalization;

use crate::folders::is_taken;
use crate::gradebook::blank_table;
use crate::roster::sheet::Sheet;
use crate::roster::{Roster, columns};
use crate::text::printable;
use crate::{record, seeds};
use printed::{KEYS, Options, Page, Paper, RECORD, Record, SHEETS};
use repeat::Changes;

const SECRET: &str = "secret.txt";
/// The name of an exam's table of points.
pub(crate) const POINTS: &str = "points.csv";

/// Writes a different printable sheet for each student, and a key with reasons.
#[derive(Debug, Parser)]
#[command(bin_name = "cargo grade exam")]
pub(crate) struct Exam {
    /// The exam's own folder, whose name is printed on the sheets
    folder: PathBuf,
    /// The students: the export of a learning platform, or a plain list
    #[arg(long, value_name = "FILE")]
    roster: PathBuf,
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
    pub fn run(self, here: &Path) -> Result<ExitCode> {
        let course = Workspace::find(here)?.course()?;
        let stages = course.select(&self.stages)?.iter().map(|s| s.id.to_lowercase()).collect();
        let roster = Sheet::read(&self.roster, &columns::titles()).and_then(Roster::new);
        let roster = roster
            .with_context(|| format!("the roster {} cannot be used", self.roster.display()))?;
        let (name, secret) = secret(&self.folder)?;
        let first = Record::read(&self.folder)?;
        let options = self.options(stages, first.as_ref());

        let students = student_seeds(&roster, &name, &secret)?;
        let Some(pages) = self.draw(here, &name, &options, &students)? else {
            return Ok(ExitCode::from(2));
        };
        let papers = pages[0].papers();
        let now = Record {
            release: course.version.clone(),
            options,
            titles: papers.first().map(Paper::titles).unwrap_or_default(),
            sheets: papers.iter().map(Paper::without_questions).collect(),
        };
        match first {
            Some(first) => self.extend(first, now, pages)?,
            None => self.save(&now, &pages)?,
        }

        let [sheets, keys, points] = [SHEETS, KEYS, POINTS].map(|file| self.folder.join(file));
        let kept =
            if is_taken(&points) { " (unchanged; add the rows of new students)" } else { "" };
        blank_table(&points, roster.students.values().map(|student| student.label.clone()), &name)?;
        say(&format!(
            "Open this in a browser, and print it: {}\nThe answers, with reasons: {}\nEnter the points, for `class --add`: {}{kept}\n",
            sheets.display(),
            keys.display(),
            points.display()
        ));
        Ok(ExitCode::SUCCESS)
    }

    /// Returns the options of this command. The `first` run supplies those that it leaves out.
    fn options(&self, stages: Vec<String>, first: Option<&Record>) -> Options {
        let mut options = match first {
            Some(first) if self.stages.is_empty() => first.options.clone(),
            Some(first) => Options { stages, each: first.options.each },
            None => Options { stages, each: 1 },
        };
        options.each = self.each.map_or(options.each, usize::from);
        options
    }

    /// Returns the sheets and the keys, or `None` if `grader/play` has printed an error.
    fn draw(
        &self,
        here: &Path,
        name: &str,
        options: &Options,
        students: &[(String, u64)],
    ) -> Result<Option<[Page; 2]>> {
        let private = tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir();
        let private = private.context("cannot create a temporary folder")?;
        let order = serde_json::json!({
            "name": name,
            "folder": private.path().to_str(),
            "stages": options.stages,
            "each": options.each,
            "students": students,
            "plain": self.plain,
        });
        let mut input = tempfile::tempfile().context("cannot create a temporary file")?;
        input.write_all(order.to_string().as_bytes()).and_then(|()| input.rewind())?;
        let mut play = cargo_build::command(here);
        play.args(["run", "--package", "play", "--", "--exam"]).stdin(input);
        if !play.status().context("cargo cannot be started; is it on the PATH?")?.success() {
            return Ok(None);
        }
        let read = |file: &str| {
            Page::read(&private.path().join(file))?.with_context(|| format!("{file} was not drawn"))
        };
        Ok(Some([read(SHEETS)?, read(KEYS)?]))
    }

    /// Adds the new students' papers to the folder, unless an earlier paper would differ.
    fn extend(&self, mut first: Record, now: Record, mut pages: [Page; 2]) -> Result<()> {
        let mut changes = Changes::default();
        for (file, page) in [SHEETS, KEYS].into_iter().zip(&mut pages) {
            let Some(old) = Page::read(&self.folder.join(file))? else { continue };
            page.append(changes.compare(old.papers(), page.papers()));
            // A release that keeps no record may have added sheets.
            let unrecorded = repeat::without(old.papers(), &first.sheets);
            first.sheets.extend(unrecorded.iter().map(Paper::without_questions));
        }
        let unlisted = changes.compare(&first.sheets, &now.sheets);
        if let Some(why) = changes.explain(&first, &now) {
            bail!(
                "the exam in {} would change, so nothing was written\n{why}\nFor a different exam, name a new folder.",
                self.folder.display()
            );
        }
        let new = repeat::without(&now.sheets, &first.sheets);
        first.sheets = [now.sheets, unlisted.clone()].concat();
        self.save(&first, &pages)?;

        let names = |papers: &[Paper]| Vec::from_iter(papers.iter().map(|p| p.student.clone()));
        say("All earlier sheets stay valid.\n");
        changes.renamed.iter().for_each(|sentence| say(&format!("{sentence}.\n")));
        if !unlisted.is_empty() {
            say(&format!("Kept, although not in this roster: {}\n", some(&names(&unlisted))));
        }
        if !new.is_empty() {
            say(&format!("New sheets: {}\n", names(&new).join("; ")));
        }
        Ok(())
    }

    /// Writes the record first, so that pages without one are always those of an earlier release.
    fn save(&self, record: &Record, [sheets, keys]: &[Page; 2]) -> Result<()> {
        record.write(&self.folder)?;
        keys.write(&self.folder.join(KEYS))?;
        sheets.write(&self.folder.join(SHEETS))
    }
}

/// Returns the kinds of questions of the exam in a folder, or `None` if it is not an exam's folder.
pub(crate) fn kinds(folder: &Path) -> Option<Vec<String>> {
    let mut titles = Record::read(folder).ok()??.titles;
    titles.dedup();
    Some(titles)
}

/// Returns each student's label and seed.
fn student_seeds(roster: &Roster, name: &str, secret: &str) -> Result<Vec<(String, u64)>> {
    let (mut students, mut keys) = (Vec::new(), BTreeMap::new());
    for student in roster.students.values() {
        let label = printable(&student.label);
        let key = normal_key(student.key());
        let hash = seeds::hash([secret, name, &key].map(str::as_bytes));
        if let Some(other) = keys.insert(key, label.clone()) {
            bail!(
                "{other} and {label} would get the same sheet; give each an id of their own in the roster"
            );
        }
        students.push((label, u64::from_str_radix(&hash[..16], 16)?));
    }
    Ok(students)
}

fn normal_key(key: &str) -> String {
    key.to_lowercase().nfc().collect()
}

/// Returns the exam's name and secret. The first call makes them, so a moved folder keeps both.
fn secret(folder: &Path) -> Result<(String, String)> {
    let path = folder.join(SECRET);
    if !is_taken(&path) {
        for file in [SHEETS, KEYS, RECORD] {
            ensure!(
                !is_taken(&folder.join(file)),
                "{} is missing, but the folder has {file}, so new sheets would differ from the old ones; restore the secret, or name a new folder",
                path.display()
            );
        }
        let made = DirBuilder::new().recursive(true).mode(0o700).create(folder);
        made.with_context(|| format!("{} cannot be made", folder.display()))?;
        let mut random = [0; 32];
        File::open("/dev/urandom").and_then(|mut source| source.read_exact(&mut random))?;
        let name =
            printable(&folder.canonicalize()?.file_name().unwrap_or_default().to_string_lossy());
        record::write(
            &path,
            format!("{}{name}\n{}\n", seeds::OF_EXAM, seeds::hash([&random[..]])),
        )?;
    }
    let text = fs::read(&path).with_context(|| format!("{} cannot be read", path.display()))?;
    let text = String::from_utf8_lossy(&text);
    match text.trim().strip_prefix(seeds::OF_EXAM).and_then(|rest| rest.split_once('\n')) {
        Some((name, secret)) => Ok((name.trim().into(), secret.trim().into())),
        None => bail!(
            "{} is not the secret of an exam; give the exam a folder of its own",
            path.display()
        ),
    }
}
