//! `cargo grade exam`: gives each student of a roster a seed, and has `grader/play` write the sheets.
//!
//! A seed depends only on the exam's secret, its name and the student's key. So the command can be
//! repeated with a longer roster, and the printed sheets stay valid. The command makes the secret
//! itself, because that of a class is published with the results.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File};
use std::io::{Read, Seek, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, bail, ensure};
use clap::Parser;
use grader::cli::say;
use grader::grading::cargo_build;
use grader::model::workspace::Workspace;
use unicode_normalization::UnicodeNormalization;

use crate::gradebook::blank_table;
use crate::roster::sheet::Sheet;
use crate::roster::{Roster, columns};
use crate::text::printable;
use crate::{record, seeds};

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
    #[arg(long, value_name = "STAGES", value_delimiter = ',')]
    stages: Vec<String>,
    /// The number of questions of each kind
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=5))]
    each: u8,
    /// Print without a progress line
    #[arg(long)]
    plain: bool,
    /// Both tracks get the same questions.
    #[arg(long, hide = true)]
    own_raft: bool,
}

impl Exam {
    pub fn run(self, here: &Path) -> Result<ExitCode> {
        let workspace = Workspace::find(here)?;
        let stages: Vec<String> =
            workspace.course()?.select(&self.stages)?.iter().map(|s| s.id.to_lowercase()).collect();
        let roster = Sheet::read(&self.roster, &columns::titles()).and_then(Roster::new);
        let roster = roster
            .with_context(|| format!("the roster {} cannot be used", self.roster.display()))?;
        let (name, secret) = secret(&self.folder)?;

        let (mut students, mut keys) = (Vec::new(), BTreeMap::new());
        for student in roster.students.values() {
            let (label, key) =
                (printable(&student.label), student.key().to_lowercase().nfc().collect::<String>());
            let hash = seeds::hash([&secret, &name, &key].map(String::as_bytes));
            if let Some(other) = keys.insert(key, label.clone()) {
                bail!(
                    "{other} and {label} would get the same sheet; give each an id of their own in the roster"
                );
            }
            students.push((label, u64::from_str_radix(&hash[..16], 16)?));
        }
        let Exam { folder, each, plain, .. } = &self;
        let order = serde_json::json!({ "name": name, "folder": folder.to_str(), "stages": stages, "each": each, "students": students, "plain": plain });
        let mut input = tempfile::tempfile().context("cannot create a temporary file")?;
        input.write_all(order.to_string().as_bytes()).and_then(|()| input.rewind())?;
        let mut play = cargo_build::command(here);
        play.args(["run", "--package", "play", "--", "--exam"]).stdin(input);
        if !play.status().context("cargo cannot be started; is it on the PATH?")?.success() {
            return Ok(ExitCode::from(2));
        }

        let [sheets, keys, points] =
            ["sheets.html", "keys.html", "points.csv"].map(|file| folder.join(file));
        let kept = if points.exists() { " (unchanged; add the rows of new students)" } else { "" };
        blank_table(&points, roster.students.values().map(|student| student.label.clone()), &name)?;
        say(&format!(
            "Open this in a browser, and print it: {}\nThe answers, with reasons: {}\nEnter the points, for `class --add`: {}{kept}\n",
            sheets.display(),
            keys.display(),
            points.display()
        ));
        Ok(ExitCode::SUCCESS)
    }
}

/// Returns the exam's name and secret. The first call makes them, so a moved folder keeps both.
fn secret(folder: &Path) -> Result<(String, String)> {
    let path = folder.join("secret.txt");
    if !path.exists() {
        ensure!(
            !folder.join("sheets.html").exists(),
            "{} is missing, so new sheets would differ from the old ones; restore it, or name a new folder",
            path.display()
        );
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
