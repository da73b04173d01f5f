//! The command line of `cargo grade class`.
//!
//! Exit codes:
//!
//! - 0: every submission has a record, and none needs review.
//! - 1: a person must review at least one submission, or points that fit no student.
//! - 2: the class could not be graded.

#[cfg(test)]
mod sequences;
mod unpack;
mod viva;

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use clap::{Args, Parser, Subcommand};
use grader::grading::limits::Limits;
use grader::grading::report::progress::Progress;
use grader::model::workspace::Workspace;
use grader::model::{given, private_tests, tree};
use grader::student::list::count;

use crate::exam::Exam;
use crate::gradebook::{self, Gradebook};
use crate::record::Score;
use crate::report::table;
use crate::run::{self, Backend, Done, Plan, Running, Sandboxed};
use crate::sandbox::inner::Inside;
use crate::sandbox::selftest::SandboxProbe;
use crate::sandbox::{Kind, NOBODY};
use crate::tracks::{self, Tracks};
use crate::{folders, seeds, sum};

/// The table for the points of the conversations, in a report folder.
const ORAL: &str = "oral.csv";

/// Grades many submissions. Each is a folder, or a zip or tar file, named after its student.
#[derive(Debug, Parser)]
#[command(
    name = "class",
    bin_name = "cargo grade class",
    version,
    args_conflicts_with_subcommands = true,
    subcommand_value_name = "COMMAND"
)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    class: Class,
    /// Print without a progress line
    #[arg(long, global = true)]
    plain: bool,
}

#[derive(Debug, Args)]
struct Class {
    /// The folder with the submissions
    #[arg(required = true)]
    folder: Option<PathBuf>,
    /// The folder for the reports; an interrupted run continues from the records in it
    #[arg(long, value_name = "REPORT", required_unless_present = "plan")]
    out: Option<PathBuf>,
    /// Show which file and which points would go to which student; build and write nothing
    #[arg(long)]
    plan: bool,
    /// Grade only this submission, even if it has a record, and compare the result with that record
    #[arg(long, value_name = "ID")]
    only: Option<String>,
    /// Grade the I-th of N parts of the class; students keep their part when others join
    #[arg(long, value_name = "I/N", value_parser = shard, default_value = "1/1", conflicts_with = "only")]
    shard: (usize, usize),
    /// Stop building and testing submissions this long after the start; the rest is undecided
    #[arg(long, value_name = "SECONDS")]
    time_limit: Option<u32>,
    /// Also write questions about each student's own code, and a table for their points
    #[arg(long, requires = "secret")]
    conversations: bool,
    /// Write the reports from their records, even from those of another machine; build and test
    /// nothing
    #[arg(long, conflicts_with_all = ["only", "shard", "time_limit", "conversations", "fresh"])]
    no_grading: bool,
    #[command(flatten)]
    book: gradebook::Options,
    #[command(flatten)]
    how: How,
}

/// The options for grading.
#[derive(Debug, Args)]
struct How {
    /// Grade only these stages, separated by commas; `2` means all stages that begin with 2
    #[arg(long, value_name = "STAGES", value_delimiter = ',')]
    stages: Vec<String>,
    /// Assume "Raft from a blank file" for submissions that do not show their track
    #[arg(long)]
    own_raft: bool,
    /// The hidden seeds, separated by commas
    #[arg(long, value_name = "SEEDS", value_delimiter = ',', conflicts_with = "secret")]
    hidden_seeds: Vec<u64>,
    /// A file with a secret, from which the hidden seeds are derived
    #[arg(long, value_name = "FILE")]
    secret: Option<PathBuf>,
    /// The number of hidden seeds to derive
    #[arg(long, value_name = "N", default_value_t = seeds::DRAWN, requires = "secret")]
    hidden: usize,
    /// The sandbox (default: bwrap if it works, otherwise uid if the grader runs as root)
    #[arg(long, value_enum)]
    sandbox: Option<Kind>,
    /// Run the submissions' code without a sandbox, with your own rights
    #[arg(long, conflicts_with = "sandbox")]
    no_sandbox: bool,
    /// Grade even if submissions can reach the network; only safe if each submission has its own
    /// container (Gradescope)
    #[arg(long)]
    open_network: bool,
    /// The user id inside the sandbox; this user must own no files
    #[arg(long, value_name = "UID", default_value_t = NOBODY)]
    uid: u32,
    /// Keep scratch files in a folder of their own below this one (default: in the course's target
    /// folder)
    #[arg(long, value_name = "DIR")]
    work: Option<PathBuf>,
    /// Another folder that builds may read, such as a vendored registry
    #[arg(long, value_name = "DIR")]
    show: Vec<PathBuf>,
    /// Grade all submissions again, and ignore earlier results and their hidden seeds
    #[arg(long)]
    fresh: bool,
    /// The number of tests to run at once (default: one per core)
    #[arg(long, value_name = "N")]
    jobs: Option<usize>,
    /// Stop a test after this many seconds; it then counts as undecided (default: the course's
    /// limit, or 20 times what the reference takes)
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..))]
    backstop: Option<u64>,
}

#[derive(Debug, Subcommand)]
enum Command {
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
    Limited {
        #[arg(long)]
        memory_mib: u64,
        #[arg(long)]
        cpu_seconds: u64,
        #[arg(long)]
        parent: u32,
        #[arg(last = true)]
        command: Vec<OsString>,
    },
}

fn shard(text: &str) -> Result<(usize, usize), String> {
    let parts = text.split_once('/').and_then(|(i, n)| Some((i.parse().ok()?, n.parse().ok()?)));
    parts
        .filter(|(i, n)| (1..=*n).contains(i))
        .ok_or_else(|| "a shard has the form I/N, such as 1/4, with I from 1 to N".into())
}

/// Runs the command line and returns the exit code.
pub fn main() -> ExitCode {
    let done = if std::env::args_os().nth(1).is_some_and(|first| first == "--exam") {
        here().and_then(|here| Exam::parse_from(std::env::args_os().skip(1)).run(&here))
    } else {
        dispatch(Cli::parse())
    };
    match done {
        Ok(code) => code,
        Err(e) => {
            eprintln!("error: {e:#}");
            ExitCode::from(2)
        }
    }
}

fn dispatch(cli: Cli) -> Result<ExitCode> {
    match cli.command {
        Some(Command::Inside(inside)) => Ok(inside.exec()),
        Some(Command::Probe(probe)) => Ok(probe.run()),
        Some(Command::Limited { memory_mib, cpu_seconds, parent, command }) => {
            Ok(Limits { memory_mib, cpu_seconds }.exec(parent, &command))
        }
        Some(Command::Viva(viva)) => viva.run(cli.plain),
        Some(Command::RemovePrivateTests { copy }) => remove_private_tests(&copy),
        Some(Command::Merge { out, shards }) => merge(&out, &shards, &say),
        Some(Command::Unpack { folder, out, roster, stages, own_raft }) => {
            unpack::run(&folder, &out, roster, &stages, own_raft)
        }
        Some(Command::One { submission, why_points, how }) => {
            one(submission, why_points, how, cli.plain)
        }
        Some(Command::Why { report, id }) => {
            let book = Gradebook::load(&report)?;
            let id = book.find(&id).map_or(id, |entry| entry.id.clone());
            let record = crate::record::load(&report, |name| name == id)?
                .pop()
                .with_context(|| format!("{} has no record of {id}", report.display()))?;
            let result = book.plan(record.worth)?.apply(&record);
            // The total is that of the student's page.
            say(&sum::why(&Score { points: result.public.points, ..result.score }));
            result.adjustments.iter().for_each(|note| say(&format!("note: {note}\n")));
            Ok(ExitCode::SUCCESS)
        }
        None => {
            let context = Context { here: here()?, backend: &Sandboxed, say: &say };
            grade(cli.class, cli.plain, &context)
        }
    }
}

/// The surroundings of a run.
struct Context<'a> {
    /// The current folder, which is in the course.
    here: PathBuf,
    backend: &'a dyn Backend,
    say: &'a dyn Fn(&str),
}

fn grade(class: Class, plain: bool, context: &Context<'_>) -> Result<ExitCode> {
    let Context { here, backend, say } = context;
    let end = class.time_limit.map(|seconds| Instant::now() + Duration::from_secs(seconds.into()));
    let saved = class.out.map(|out| here.join(out));
    let out = saved.clone().unwrap_or_default();
    let (tracks, mut plan) = class.how.plan(here, class.folder.unwrap_or_default(), out.clone())?;
    (plan.only, plan.shard) = (class.only, class.shard);
    let course = tracks.first().course()?;
    let stages = course.select(&plan.stages)?;
    let earlier = saved.as_deref().map(Gradebook::load).transpose()?.unwrap_or_default();
    let mut book = earlier.clone();
    let ignored = book.update(&plan.folder, &class.book)?;
    if let Some(out) = &saved {
        book.continues(&earlier, out, &stages)?;
        folders::check_report(out, &book)?;
        // `--no-grading` has a stricter check of its own.
        if !plan.fresh && !class.no_grading {
            run::check_seeds(&plan, &earlier)?;
        }
    }
    let worth = stages.iter().filter(|s| !s.extra).map(|s| s.points).sum();
    let mut decided = book.plan(worth)?;
    // A saved roster that today's rules refuse must not stop the one that replaces it.
    if let Ok(before) = earlier.plan(worth) {
        decided.stop_at_losses(&before, &class.book);
    }
    if let Some(out) = &saved {
        decided.ask_about_unpassed(&out.join(ORAL));
    }
    say(&decided.summary(&stages, &ignored));
    if class.plan {
        say(&decided.table());
    }
    decided.check()?;
    if class.plan {
        for (reference, entries) in tracks.sort(book.entries.iter().collect())? {
            let ids: Vec<&str> = entries.iter().map(|entry| entry.id.as_str()).collect();
            if grader::model::track::is_on(&reference) && !ids.is_empty() {
                say(&format!("On the track \"Raft from a blank file\": {}\n", ids.join(", ")));
            }
        }
        return Ok(grader::cli::success(!decided.needs_a_person()));
    }
    let done = if class.no_grading {
        let scores = run::recorded(tracks, &plan, &book, &earlier, *backend)?;
        Done { scores, graded: 0, ignored: Vec::new(), same: None }
    } else {
        let progress = Progress::detect(plain);
        let secret = plan.secret.as_deref().filter(|_| class.conversations);
        let secret = secret.map(seeds::secret).transpose()?;
        let mut running = Running::new(&plan, &book, &progress, say);
        (running.end, running.conversations) = (end, secret.as_deref());
        run::run_entries(tracks, running, *backend)?
    };
    if class.conversations {
        offer_oral_table(&book, &out, say)?;
    }
    let scores = decided.publish(&out, &done.scores, say)?;
    let absent = book.absent(&scores);
    let lacks_records = class.no_grading && !absent.is_empty();
    if lacks_records || plan.only.is_some() && !absent.is_empty() {
        let option = if class.no_grading { "--no-grading" } else { "--only" };
        say(&format!(
            "The reports have no record of {}. Run the command without {option}.\n",
            given::some(&absent)
        ));
    }
    if let Some(same) = done.same {
        say(if same {
            "The result is identical to the earlier record.\n"
        } else {
            "The result DIFFERS from the earlier record.\n"
        });
    }
    say(&format!(
        "{} of {} records are new. The reports are in {}.\n",
        done.graded,
        done.scores.len(),
        out.display()
    ));
    let is_doubtful = done.same == Some(false) || decided.has_strays() || lacks_records;
    Ok(if is_doubtful { ExitCode::FAILURE } else { verdict(&scores) })
}

/// Writes the table for the points of the conversations, unless it exists.
fn offer_oral_table(book: &Gradebook, out: &Path, say: &dyn Fn(&str)) -> Result<()> {
    book.offer_table(&out.join(ORAL))?;
    say(&format!(
        "Each student's folder has conversation.txt. Enter the points in {ORAL}, and pass it with --add.\n"
    ));
    Ok(())
}

/// Combines shards, with their roster, overrides and conversations.
fn merge(out: &Path, shards: &[PathBuf], say: &dyn Fn(&str)) -> Result<ExitCode> {
    let mut book = Gradebook::load(&shards[0])?;
    for shard in &shards[1..] {
        let other = Gradebook::load(shard)?;
        if let Some(id) = book.with_other_files(&other) {
            bail!(
                "{} has other files of {id} than the shards before it; run all shards on the same download",
                shard.display()
            );
        }
        let lacking = book.listed_once(&other).map(|ids| format!(", and only one lists {ids}"));
        if !book.absorb(other) {
            bail!(
                "{} has another roster or other overrides than {}{}; run all shards with the same options",
                shard.display(),
                shards[0].display(),
                lacking.unwrap_or_default()
            );
        }
    }
    folders::check_report(out, &book)?;
    // A merge may be repeated with more shards, but must not replace another report's decisions.
    if Gradebook::is_saved_in(out) {
        let mut earlier = Gradebook::load(out)?;
        earlier.entries.clear();
        if !book.absorb(earlier) {
            bail!(
                "{} is a report with another roster or other points by hand; name a new folder for the combined report, and give the shards all late days, overrides and added points",
                out.display()
            );
        }
    }
    let records = run::merge(out, shards)?;
    let mut decided = book.plan(records.first().map_or(0, |record| record.worth))?;
    for folder in shards.iter().map(PathBuf::as_path).chain([out]) {
        decided.ask_about_unpassed(&folder.join(ORAL));
    }
    decided.check()?;
    if shards.iter().any(|shard| shard.join(ORAL).is_file()) {
        offer_oral_table(&book, out, say)?;
    }
    let scores = decided.publish(out, &records, say)?;
    say(&format!("{} records are in {}\n", scores.len(), out.display()));
    let absent = book.absent(&scores);
    if !absent.is_empty() {
        say(&format!(
            "No shard has graded {}. Add the missing shards, or run `class` with that folder as --out.\n",
            given::some(&absent)
        ));
        return Ok(ExitCode::FAILURE);
    }
    say(
        "To add points or a new roster, run `class` with that folder as --out, and with --no-grading.\n",
    );
    Ok(if decided.has_strays() { ExitCode::FAILURE } else { verdict(&scores) })
}

/// Removes the private tests from a copy of the course, as `handout` does from a starter.
fn remove_private_tests(copy: &Path) -> Result<ExitCode> {
    let workspace = Workspace::find(copy)?;
    let course = workspace.course()?;
    let before = tree::read_course(&workspace.root)?;
    let mut after = before.clone();
    private_tests::leave_out(&mut after, &course)?;
    for path in before.keys().filter(|path| !after.contains_key(*path)) {
        fs::remove_file(workspace.root.join(path))
            .with_context(|| format!("cannot remove {path}"))?;
    }
    after.retain(|path, content| before[path] != *content);
    tree::write(&workspace.root, &after)?;
    let tests = course.stages.iter().flat_map(|stage| &stage.tests);
    let removed =
        count(tests.filter(|test| private_tests::is_private(&test.name)).count(), "private test");
    say(&format!(
        "Removed {removed} from {}. Points here come from the public tests only.\n",
        copy.display()
    ));
    Ok(ExitCode::SUCCESS)
}

/// Grades one submission. Its record is deleted afterwards.
fn one(submission: PathBuf, why: bool, how: How, plain: bool) -> Result<ExitCode> {
    let here = here()?;
    let own_raft = how.own_raft;
    let (tracks, mut plan) = how.plan(&here, submission, PathBuf::new())?;
    folders::make_scratch(&plan.place)?;
    // Several commands may share the scratch folder.
    let out = tempfile::tempdir_in(&plan.place).context("cannot create a temporary folder")?;
    (plan.out, plan.single) = (out.path().to_owned(), true);
    let progress = Progress::detect(plain);
    let done = run::run(tracks, &plan, &progress, &say);
    drop(progress);
    let scores = done?.scores;
    for score in &scores {
        if own_raft && !tracks::is_marked(&score.conditions) {
            say("note: --own-raft is ignored, because the work shows the track with holes\n");
        }
        say(&format!("\n{}", table::terminal(score)));
        if why {
            say(&format!("\n{}", sum::why(score)));
        }
    }
    let full =
        scores.iter().all(|score| score.stages.iter().all(|s| s.extra || sum::on_ours(s) >= 1.0));
    Ok(if full { verdict(&scores) } else { ExitCode::FAILURE })
}

fn here() -> Result<PathBuf> {
    std::env::current_dir().context("the current folder no longer exists")
}

impl How {
    fn plan(self, here: &Path, folder: PathBuf, out: PathBuf) -> Result<(Tracks, Plan)> {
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

fn verdict(scores: &[Score]) -> ExitCode {
    if scores.iter().any(Score::needs_a_person) { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

/// Prints text. Ignores write errors, such as a closed pipe.
fn say(text: &str) {
    use std::io::Write;
    let mut out = std::io::stdout().lock();
    let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
}
