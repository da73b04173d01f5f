//! The flags and subcommands of `cargo grade class`.

use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::{Args, Parser, Subcommand};
use grader::cli::Limited;
use grader::model::workspace::Workspace;

use super::viva;
use crate::run::Plan;
use crate::sandbox::inner::Inside;
use crate::sandbox::selftest::SandboxProbe;
use crate::sandbox::{Kind, NOBODY};
use crate::tracks::Tracks;
use crate::{folders, gradebook, seeds};

/// Grades many submissions. Each is a folder, or a zip or tar file, named after its student.
#[derive(Debug, Parser)]
#[command(
    name = "class",
    bin_name = "cargo grade class",
    version,
    args_conflicts_with_subcommands = true,
    subcommand_value_name = "COMMAND"
)]
pub(super) struct Cli {
    #[command(subcommand)]
    pub command: Option<Command>,
    #[command(flatten)]
    pub class: Class,
    /// Print without a progress line
    #[arg(long, global = true)]
    pub plain: bool,
}

#[derive(Debug, Args)]
pub(super) struct Class {
    /// The folder with the submissions
    #[arg(required = true)]
    pub folder: Option<PathBuf>,
    /// The folder for the reports; an interrupted run continues from the records in it
    #[arg(long, value_name = "REPORT", required_unless_present = "plan")]
    pub out: Option<PathBuf>,
    /// Show which file and which points would go to which student; build and write nothing
    #[arg(long)]
    pub plan: bool,
    /// Grade only this submission, even if it has a record, and compare the result with that record
    #[arg(long, value_name = "ID")]
    pub only: Option<String>,
    /// Grade the I-th of N parts of the class; students keep their part when others join
    #[arg(long, value_name = "I/N", value_parser = shard, default_value = "1/1", conflicts_with = "only")]
    pub shard: (usize, usize),
    /// Stop building and testing submissions this long after the start; the rest is undecided
    #[arg(long, value_name = "SECONDS")]
    pub time_limit: Option<u32>,
    /// Also write questions about each student's own code, and a table for their points
    #[arg(long, requires = "secret")]
    pub conversations: bool,
    /// Write the reports from their records, even from those of another machine; build and test
    /// nothing
    #[arg(long, conflicts_with_all = ["only", "shard", "time_limit", "conversations", "fresh"])]
    pub no_grading: bool,
    #[command(flatten)]
    pub book: gradebook::Options,
    #[command(flatten)]
    pub how: How,
}

/// The options for grading.
#[derive(Debug, Args)]
pub(super) struct How {
    /// Grade only these stages, separated by commas; `2` means all stages that begin with 2
    #[arg(long, value_name = "STAGES", value_delimiter = ',')]
    pub stages: Vec<String>,
    /// Assume "Raft from a blank file" for submissions that do not show their track
    #[arg(long)]
    pub own_raft: bool,
    /// The hidden seeds, separated by commas
    #[arg(long, value_name = "SEEDS", value_delimiter = ',', conflicts_with = "secret")]
    pub hidden_seeds: Vec<u64>,
    /// A file with a secret, from which the hidden seeds are derived
    #[arg(long, value_name = "FILE")]
    pub secret: Option<PathBuf>,
    /// The number of hidden seeds to derive
    #[arg(long, value_name = "N", default_value_t = seeds::DRAWN, requires = "secret")]
    pub hidden: usize,
    /// The sandbox (default: bwrap if it works, otherwise uid if the grader runs as root)
    #[arg(long, value_enum)]
    pub sandbox: Option<Kind>,
    /// Run the submissions' code without a sandbox, with your own rights
    #[arg(long, conflicts_with = "sandbox")]
    pub no_sandbox: bool,
    /// Grade even if submissions can reach the network; only safe if each submission has its own
    /// container (Gradescope)
    #[arg(long)]
    pub open_network: bool,
    /// The user id inside the sandbox; this user must own no files
    #[arg(long, value_name = "UID", default_value_t = NOBODY)]
    pub uid: u32,
    /// Keep scratch files in a folder of their own below this one (default: in the course's target
    /// folder)
    #[arg(long, value_name = "DIR")]
    pub work: Option<PathBuf>,
    /// Another folder that builds may read, such as a vendored registry
    #[arg(long, value_name = "DIR")]
    pub show: Vec<PathBuf>,
    /// Grade all submissions again, and ignore earlier results and their hidden seeds
    #[arg(long)]
    pub fresh: bool,
    /// The number of tests to run at once (default: one per core)
    #[arg(long, value_name = "N")]
    pub jobs: Option<usize>,
    /// Stop a test after this many seconds; it then counts as undecided (default: the course's
    /// limit, or 20 times what the reference takes)
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..))]
    pub backstop: Option<u64>,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Combine the report folders of several shards
    Merge {
        /// The folder for the combined report
        out: PathBuf,
        /// The report folders of the shards
        #[arg(required = true)]
        shards: Vec<PathBuf>,
    },
    /// Grade one submission, and print its points on the reference's earlier projects and on its
    /// own
    One {
        /// The folder or archive of the submission
        submission: PathBuf,
        /// Show how the points were calculated
        #[arg(long)]
        why_points: bool,
        #[command(flatten)]
        how: How,
    },
    /// Write the sources that would be graded, one folder for each student; runs no student code
    Unpack {
        /// The folder with the submissions
        folder: PathBuf,
        /// A new folder for the sources
        out: PathBuf,
        /// The students: the export of a learning platform, or a plain list
        #[arg(long, value_name = "FILE")]
        roster: Option<PathBuf>,
        /// Report missing files only for these stages, separated by commas
        #[arg(long, value_name = "STAGES", value_delimiter = ',')]
        stages: Vec<String>,
        /// Assume "Raft from a blank file" for submissions that do not show their track
        #[arg(long)]
        own_raft: bool,
    },
    /// Show how a student's points were calculated
    Why {
        /// The report folder
        report: PathBuf,
        /// The student, as named in the report
        id: String,
    },
    #[command(hide = true)]
    Viva(viva::Viva),
    /// For the image of Gradescope, whose containers have a network
    #[command(hide = true)]
    RemovePrivateTests { copy: PathBuf },
    #[command(name = crate::sandbox::inner::COMMAND, hide = true)]
    Inside(Inside),
    #[command(name = crate::sandbox::selftest::COMMAND, hide = true)]
    Probe(SandboxProbe),
    #[command(name = grader::grading::limits::COMMAND, hide = true)]
    Limited(Limited),
}

fn shard(text: &str) -> Result<(usize, usize), String> {
    let parts = text.split_once('/').and_then(|(i, n)| Some((i.parse().ok()?, n.parse().ok()?)));
    parts
        .filter(|(i, n)| (1..=*n).contains(i))
        .ok_or_else(|| "a shard has the form I/N, such as 1/4, with I from 1 to N".into())
}

impl How {
    pub(super) fn plan(self, here: &Path, folder: PathBuf, out: PathBuf) -> Result<(Tracks, Plan)> {
        let workspace = Workspace::find(here)?;
        let hidden = match &self.secret {
            Some(file) => seeds::draw(&seeds::secret(file)?, self.hidden),
            None => self.hidden_seeds,
        };
        let absolute = |path: PathBuf| here.join(path);
        let place = match self.work {
            Some(work) => folders::scratch_in(&absolute(work)),
            None => workspace.scratch().join("class"),
        };
        let plan = Plan {
            folder: absolute(folder),
            single: false,
            out,
            stages: self.stages,
            place,
            sandbox: if self.no_sandbox { Some(Kind::None) } else { self.sandbox },
            open_network: self.open_network,
            uid: self.uid,
            shown: self.show.into_iter().map(absolute).collect(),
            hidden,
            secret: self.secret.map(absolute),
            only: None,
            shard: (1, 1),
            fresh: self.fresh,
            jobs: self.jobs,
            backstop: self.backstop,
        };
        Ok((Tracks::of(workspace, self.own_raft)?, plan))
    }
}
