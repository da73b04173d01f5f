//! Grades a class, from the first submission to the last. A run can be continued, split and merged,
//! always with the same result.
//!
//! The report folder contains the progress. A submission is done if its `score.json` exists and has
//! the current conditions. Running the same command again continues with the next submission. So an
//! interrupted run gives the same bytes as a complete one. A shard is a run over every n-th
//! submission, and `merge` combines the folders.
//!
//! Before the first submission, the sandbox is tested ([`checks`]), and the reference is graded
//! like a submission. If the reference does not get all points, this machine cannot grade the
//! class, and the run stops.

mod checks;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result, bail};
use grader::grading::report::progress::Progress;
use grader::model::workspace::Workspace;

use crate::builder::Workshop;
use crate::gradebook::{Gradebook, Options};
use crate::inbox::{self, Entry};
use crate::intake::Accepted;
use crate::record::{self, Conditions, GradingResult, Score, Times};
pub use crate::record::{load, load_times, score_file};
use crate::regrade;
use crate::sandbox::{Kind, Sandbox};
use crate::submission::Grading;

/// The options of a run.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The folder with the submissions.
    pub folder: PathBuf,
    /// True if the folder is a single submission.
    pub single: bool,
    /// The folder for the reports.
    pub out: PathBuf,
    /// The selected stages, as typed (empty: all).
    pub stages: Vec<String>,
    /// The folder for scratch files.
    pub place: PathBuf,
    /// The kind of sandbox (default: the best that works).
    pub sandbox: Option<Kind>,
    /// Grade even if submissions can reach the network. Only for containers that contain a single
    /// submission.
    pub open_network: bool,
    /// The user id inside the sandbox.
    pub uid: u32,
    /// Other folders that builds may read.
    pub shown: Vec<PathBuf>,
    /// The hidden seeds.
    pub hidden: Vec<u64>,
    /// The file with the secret. Submissions must not be able to read it.
    pub secret: Option<PathBuf>,
    /// Grade only this submission, even if it has a record.
    pub only: Option<String>,
    /// The part of the class to grade: (1, 3) is the first of three shards.
    pub shard: (usize, usize),
    /// Ignore earlier results.
    pub fresh: bool,
    /// The number of tests to run at once (default: one per core).
    pub jobs: Option<usize>,
    /// The time limit of a test in seconds, instead of the course's.
    pub backstop: Option<u64>,
}

/// The result of a run.
#[derive(Debug)]
pub struct Done {
    /// All records of the report folder, sorted by name.
    pub scores: Vec<Score>,
    /// The number of submissions that this run graded.
    pub graded: usize,
    /// The ignored entries in the folder of submissions.
    pub ignored: Vec<String>,
    /// With [`Plan::only`], true if the new record is identical to the earlier one.
    pub same: Option<bool>,
}

/// Grades the class.
///
/// # Errors
/// The sandbox fails its self-test, the reference does not get all points, or a folder cannot be
/// used.
pub fn run(
    workspace: Workspace,
    plan: &Plan,
    progress: &Progress,
    say: &dyn Fn(&str),
) -> Result<Done> {
    let (mut book, mut ignored) = (Gradebook::load(&plan.out)?, Vec::new());
    if plan.single {
        book.entries = vec![inbox::single(&plan.folder)?.entry()];
    } else {
        ignored = book.update(&plan.folder, &Options::default())?;
    }
    Ok(Done { ignored, ..run_entries(workspace, plan, &book, progress, say)? })
}

/// Grades the entries of a gradebook. See [`run`].
pub(crate) fn run_entries(
    workspace: Workspace,
    plan: &Plan,
    book: &Gradebook,
    progress: &Progress,
    say: &dyn Fn(&str),
) -> Result<Done> {
    let mine = choose(book, plan)?;
    // Other users may pass through the scratch folder, but not list it.
    set_mode(&plan.place, 0o711)?;
    let _lock = File::create(plan.place.join("lock"))
        .and_then(|file| file.lock().map(|()| file))
        .context("the workshop cannot be locked")?;
    let helper = own_copy(&plan.place)?;
    let sandbox = Sandbox::find(plan.sandbox, plan.uid, helper)?;
    let mut workshop = Workshop::new(workspace, sandbox, plan.place.clone(), plan.shown.clone())?;
    workshop.clean()?;
    checks::hide_control(plan)?;
    checks::try_walls(&workshop, plan, &book.table_paths, say)?;
    let confidential = !plan.hidden.is_empty() || book.is_confidential();
    if workshop.sandbox.kind == Kind::Uid && confidential {
        // Otherwise a submission could read the hidden seeds and the roster in the reports.
        set_mode(&plan.out, 0o700)?;
    }
    book.save(&plan.out)?;
    regrade::adopt(&plan.out)?;

    let course = workshop.course.clone();
    let stages = course.select(&plan.stages)?;
    workshop.make_judges(&stages, progress)?;
    let conditions = Conditions {
        course: course.version.clone(),
        rules: workshop.rules(),
        rustc: workshop.rustc.clone(),
        sandbox: workshop.sandbox.kind.word().to_owned()
            + if plan.open_network { ", open network" } else { "" },
        stages: stages.iter().map(|s| s.id.clone()).collect(),
        hidden_seeds: plan.hidden.clone(),
    };
    let options = grader::grading::grade::Options {
        judge: true,
        jobs: plan.jobs,
        backstop: plan.backstop,
        ..Default::default()
    };
    let mut runner = grader::grading::grade::runner(&course, &options)?;
    // If a submission hangs in many tests, the others are skipped after a few of them.
    runner.give_up = true;
    let mut grading = Grading {
        workshop: &workshop,
        stages,
        runner,
        conditions,
        tripwires: BTreeMap::new(),
        progress,
    };
    let packages = grading.packages();
    say("building the dependencies of the submissions\n");
    workshop.warm(&packages, progress)?;
    checks::control(&mut grading, plan, say)?;

    let intake = workshop.intake(&grading.stages)?;
    let (mut graded, mut reweighed, mut same) = (0, 0, None);
    let mut by_code = BTreeMap::new();
    for (at, entry) in mine.iter().enumerate() {
        let started = Instant::now();
        let kept = score_file(&plan.out, &entry.id);
        let before = fs::read(&kept).ok();
        let old = before.as_deref().filter(|_| plan.only.is_none() && !plan.fresh);
        let old: Option<Score> = old.and_then(|text| serde_json::from_slice(text).ok());
        let (score, mut times) = match intake.read(entry) {
            Err(why) => {
                let score = grading.blank(&entry.id, GradingResult::Refused { why });
                if old.as_ref() == Some(&score) {
                    continue;
                }
                (score, Times::default())
            }
            Ok(accepted) => {
                let (code, sources) = accepted.hashes();
                let blank = grading.blank(&entry.id, GradingResult::Graded);
                if let Some(old) = old.filter(|old| old.sources == sources)
                    && let Some(score) = regrade::reweigh(&old, blank)
                {
                    if old.conditions != score.conditions {
                        record::write(&kept, record::json(&score))?;
                        reweighed += 1;
                    }
                    continue;
                }
                let (score, times) =
                    grade_once(&grading, accepted, by_code.entry(code).or_default())?;
                (Score { id: entry.id.clone(), sources, ..score }, times)
            }
        };
        (times.id, times.total) = (entry.id.clone(), started.elapsed().as_secs_f64());
        let text = record::json(&score);
        if plan.only.is_some() {
            same = before.map(|before| before == text.as_bytes());
        }
        record::write(&kept, &text)?;
        record::write(&kept.with_file_name("times.json"), record::json(&times))?;
        graded += 1;
        say(&line(&score, at + 1, mine.len(), times.total));
    }
    let mut scores = load(&plan.out, |id| book.lists(id))?;
    reweighed += update_others(&mut scores, &grading, &plan.out)?;
    if reweighed > 0 {
        say(&format!("{reweighed} sums were recomputed from the recorded verdicts\n"));
    }
    Ok(Done { scores, graded, ignored: Vec::new(), same })
}

/// Reweighs or flags the records with other conditions, which a partial run leaves behind. Returns
/// the number of reweighed records.
fn update_others(scores: &mut [Score], grading: &Grading<'_>, out: &Path) -> Result<usize> {
    let mut reweighed = 0;
    for score in scores.iter_mut().filter(|score| score.conditions != grading.conditions) {
        let blank = grading.blank(&score.id, GradingResult::Graded);
        if let Some(current) = regrade::reweigh(score, blank.clone()) {
            record::write(&score_file(out, &score.id), record::json(&current))?;
            *score = current;
            reweighed += 1;
        } else {
            // The saved record stays valid for its own conditions.
            regrade::mark_stale(score, blank);
        }
    }
    Ok(reweighed)
}

/// Grades a submission, unless the score of identical sources is `known` from this run.
fn grade_once(
    grading: &Grading<'_>,
    accepted: Accepted,
    known: &mut Option<Score>,
) -> Result<(Score, Times)> {
    let (mut score, times) = match known {
        Some(score) => (score.clone(), Times::default()),
        None => grading.grade("", &accepted.sources)?,
    };
    grading.workshop.clean()?;
    // A result that needs review may depend on the machine's load, so it is not passed on.
    *known = Some(score.clone()).filter(|score| !score.needs_a_person());
    score.notes.extend(accepted.notes);
    score.flags.extend(accepted.flags);
    Ok((score, times))
}

/// Combines the report folders of shards.
///
/// # Errors
/// A folder is not a report, two folders have different records of one student, or the
/// conditions differ.
pub fn merge(out: &Path, shards: &[PathBuf]) -> Result<Vec<Score>> {
    let mut conditions: Option<Conditions> = None;
    for shard in shards {
        // Records of renamed or removed entries stay on disk. Earlier releases list no entries.
        let book = Gradebook::load(shard)?;
        let scores = load(shard, |id| book.entries.is_empty() || book.lists(id))?;
        // A finished shard has no records if there are more shards than students.
        if scores.is_empty() && !shard.join("class.json").is_file() {
            bail!(
                "{} contains no records; name the report folder of a finished shard",
                shard.display()
            );
        }
        for score in scores {
            let first = conditions.get_or_insert_with(|| score.conditions.clone());
            if *first != score.conditions {
                bail!(
                    "{} in {} was graded under different conditions, so its score cannot be compared with the others:\n{:?}\n{first:?}",
                    score.id,
                    shard.display(),
                    score.conditions
                );
            }
            let (from, to) = (score_file(shard, &score.id), score_file(out, &score.id));
            let text =
                fs::read(&from).with_context(|| format!("{} cannot be read", from.display()))?;
            if fs::read(&to).is_ok_and(|there| there != text) {
                bail!("{} is in two shards, with different results", score.id);
            }
            record::write(&to, text)?;
            if let Ok(times) = fs::read(from.with_file_name("times.json")) {
                record::write(&to.with_file_name("times.json"), times)?;
            }
        }
    }
    load(out, |_| true)
}

fn choose<'a>(book: &'a Gradebook, plan: &Plan) -> Result<Vec<&'a Entry>> {
    if let Some(id) = &plan.only {
        return Ok(vec![book.find(id)?]);
    }
    let (part, parts) = plan.shard;
    if part == 0 || part > parts {
        bail!("there is no shard {part} of {parts}");
    }
    Ok(book.entries.iter().skip(part - 1).step_by(parts).collect())
}

/// Copies this program to a path that is visible in the sandbox and does not change while a class
/// is graded.
fn own_copy(place: &Path) -> Result<PathBuf> {
    use std::os::unix::fs::PermissionsExt;
    let me = std::env::current_exe().context("the grader cannot find its own program")?;
    let helper = place.join("helper");
    let _ = fs::remove_file(&helper);
    fs::copy(&me, &helper).context("the grader cannot copy its own program")?;
    fs::set_permissions(&helper, fs::Permissions::from_mode(0o755))
        .context("the helper cannot be made executable for all users")?;
    Ok(helper)
}

/// Creates a folder if necessary, and sets its permissions.
fn set_mode(folder: &Path, mode: u32) -> Result<()> {
    use std::os::unix::fs::PermissionsExt;
    fs::create_dir_all(folder)
        .and_then(|()| fs::set_permissions(folder, fs::Permissions::from_mode(mode)))
        .with_context(|| format!("{} cannot be made", folder.display()))
}

fn line(score: &Score, at: usize, of: usize, seconds: f64) -> String {
    let result = match &score.result {
        GradingResult::Graded => format!("{:.2} of {}", score.points, score.worth),
        GradingResult::Refused { why } => format!("refused: {why}"),
        GradingResult::Void { why } => format!("void: {why}"),
    };
    let flag = if score.flags.is_empty() { "" } else { "  (needs review)" };
    format!("{at:>4}/{of}  {}  {result}  {seconds:.1} s{flag}\n", score.id)
}
