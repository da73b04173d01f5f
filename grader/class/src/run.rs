//! Grades a class, from the first submission to the last. A run can be continued, split and merged,
//! always with the same result.
//!
//! The report folder contains the progress. A submission is done if its `score.json` exists and has
//! the current conditions. Running the same command again continues with the next submission. So an
//! interrupted run gives the same bytes as a complete one. A shard is a run over a part of the
//! class, and `merge` combines the folders. [`recorded()`] reuses the records without grading.
//!
//! Before the first submission, the sandbox is tested ([`checks`]), and the reference is graded
//! like a submission. If the reference does not get all points, this machine cannot grade the
//! class, and the run stops.

mod backend;
mod checks;
mod recorded;
mod track;
pub(crate) mod workshop;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use grader::grading::report::progress::Progress;

use crate::gradebook::{Gradebook, Options};
use crate::inbox::{self, Entry};
use crate::record::{self, Conditions, Score};
use crate::record::{load, score_file};
use crate::sandbox::Kind;
use crate::tracks::{self, Tracks};
use crate::{folders, regrade};
pub(crate) use backend::{Backend, Sandboxed};
pub(crate) use recorded::recorded;
use track::Counts;
pub(crate) use track::Running;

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
    /// The folder for scratch files. A run may remove anything in it.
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
pub(crate) fn run(
    tracks: Tracks,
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
    let running = Running::new(plan, &book, progress, say);
    Ok(Done { ignored, ..run_entries(tracks, running, &Sandboxed)? })
}

/// Grades the entries of a gradebook. See [`run`].
pub(crate) fn run_entries(
    tracks: Tracks,
    mut running: Running<'_>,
    backend: &dyn Backend,
) -> Result<Done> {
    let Running { plan, book, say, .. } = running;
    let mine = choose(book, plan)?;
    let _lock = workshop::lock(plan)?;
    running.entries = mine.len();
    // The reports of a partial run also have the earlier records of the other entries.
    let is_mine = |entry: &&Entry| mine.iter().any(|own| own.id == entry.id);
    let is_reported = |entry: &&Entry| is_mine(entry) || score_file(&plan.out, &entry.id).is_file();
    let mut sorted = tracks.sort(book.entries.iter().filter(is_reported).collect())?;
    sorted.sort_by_key(|(_, entries)| !entries.iter().any(is_mine));
    let (mut blanks, mut unchecked) = (Vec::new(), Vec::new());
    for (reference, entries) in sorted {
        let (entries, others): (Vec<_>, Vec<_>) = entries.into_iter().partition(is_mine);
        if !others.is_empty() {
            unchecked.push((others, backend.intake(&reference, &plan.stages)?));
        }
        // A track without entries in this run may have records, whose conditions need a check.
        let is_on_track = grader::model::track::is_on(&reference);
        let is_its = |score: &Score| tracks::is_marked(&score.conditions) == is_on_track;
        if !entries.is_empty()
            || blanks.is_empty()
            || load(&plan.out, |id| book.lists(id))?.iter().any(is_its)
        {
            blanks.push(backend.grade_track(&mut running, reference, &entries)?);
        }
    }
    let Counts { graded, mut reweighed, same, .. } = running.counts;
    let mut scores = load(&plan.out, |id| book.lists(id))?;
    reweighed += update_others(&mut scores, &blanks, &plan.out)?;
    for (others, intake) in unchecked {
        recorded::flag_changed(&mut scores, &others, &intake);
    }
    if reweighed > 0 {
        say(&format!("{reweighed} sums were recomputed from the recorded verdicts\n"));
    }
    Ok(Done { scores, graded, ignored: Vec::new(), same })
}

/// Checks that a run keeps all hidden seeds of the `earlier` records. Without them, code that works
/// only for the public seeds would gain points.
pub(crate) fn check_seeds(plan: &Plan, earlier: &Gradebook) -> Result<()> {
    // Records of removed entries stay on disk. Without saved decisions, no entry is listed.
    let is_listed = |id: &&String| earlier.entries.is_empty() || earlier.lists(id);
    for id in record::ids(&plan.out)?.iter().filter(is_listed) {
        let text = record::read(&score_file(&plan.out, id))?.unwrap_or_default();
        // A damaged record is graded again, so it must not stop the run here.
        let Ok(score) = serde_json::from_slice::<Score>(&text) else { continue };
        ensure!(
            score.conditions.hidden_seeds.iter().all(|seed| plan.hidden.contains(seed)),
            "the records in {} were graded with hidden seeds that this command lacks, so scores \
             would change; repeat the --secret and --hidden, or the --hidden-seeds, of that run\n\
             {}\n\
             To drop those seeds and grade everybody again, add --fresh.",
            plan.out.display(),
            way_to_old_seeds(&plan.out, id)
        );
    }
    Ok(())
}

/// Says where a record has its hidden seeds. It leaves them out, because students may see a log.
fn way_to_old_seeds(out: &Path, id: &str) -> String {
    format!(
        "If that secret is lost or has changed, its seeds are under `hidden_seeds` in {}. Pass them \
         with --hidden-seeds, in place of --secret.",
        score_file(out, id).display()
    )
}

/// Reweighs or flags the records with other conditions, which a partial run leaves behind. Returns
/// the number of reweighed records.
fn update_others(scores: &mut [Score], blanks: &[Score], out: &Path) -> Result<usize> {
    let mut reweighed = 0;
    for score in scores {
        let is_on_track = tracks::is_marked(&score.conditions);
        let blank = blanks.iter().find(|blank| tracks::is_marked(&blank.conditions) == is_on_track);
        let blank = blank.unwrap_or(&blanks[0]);
        if score.conditions == blank.conditions {
            continue;
        }
        if let Some(current) = regrade::reweigh(score, blank.clone()) {
            record::write(&score_file(out, &score.id), record::json(&current))?;
            *score = current;
            reweighed += 1;
        } else {
            // The saved record stays valid for its own conditions.
            regrade::mark_stale(score, blank.clone());
        }
    }
    Ok(reweighed)
}

/// Combines the report folders of shards.
///
/// # Errors
/// A folder is not a report, two folders have different records of one student, or the
/// conditions differ. `out` is unchanged then.
pub(crate) fn merge(out: &Path, shards: &[PathBuf]) -> Result<Vec<Score>> {
    let mut conditions: Vec<Conditions> = Vec::new();
    // The folder and the text of each student's record.
    let mut records = BTreeMap::<String, (&Path, Vec<u8>)>::new();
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
            if !conditions.contains(&score.conditions) {
                conditions.push(score.conditions.clone());
            }
            let difference = |earlier| tracks::difference(&score.conditions, earlier);
            if let Some(difference) = conditions.iter().find_map(difference) {
                bail!(
                    "{} in {} was graded under different conditions than the students before: \
                     {difference}\nGrade that shard again, on the same set-up as the others.",
                    score.id,
                    shard.display()
                );
            }
            let from = score_file(shard, &score.id);
            let text =
                fs::read(&from).with_context(|| format!("{} cannot be read", from.display()))?;
            if let Some((other, _)) = records.get(&score.id).filter(|(_, known)| *known != text) {
                // Another number of shards moves students, and their old records stay behind.
                bail!(
                    "{} is in two shards, with different results; remove the older of {} and {}",
                    score.id,
                    score_file(other, &score.id).display(),
                    from.display()
                );
            }
            records.insert(score.id, (shard, text));
        }
    }
    for score in load(out, |_| true)? {
        let there = fs::read(score_file(out, &score.id)).unwrap_or_default();
        let differs = records.get(&score.id).is_some_and(|(_, text)| *text != there);
        if differs || conditions.iter().any(|c| !tracks::are_comparable(c, &score.conditions)) {
            bail!(
                "{} has a result of {} from another run; name a new folder for the combined report",
                out.display(),
                score.id
            );
        }
    }
    folders::make_report(out)?;
    for (id, (shard, text)) in records {
        let to = score_file(out, &id);
        record::write(&to, text)?;
        for name in ["times.json", "conversation.txt"] {
            if let Ok(content) = fs::read(score_file(shard, &id).with_file_name(name)) {
                record::write(&to.with_file_name(name), content)?;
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
    let is_mine = |entry: &&Entry| book.turn(&entry.id) % parts as u64 == part as u64 - 1;
    Ok(book.entries.iter().filter(is_mine).collect())
}
