//! The two commands that grade: a whole class, and one submission.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use grader::grading::report::progress::Progress;
use grader::model::given;

use super::flags::{Class, How};
use super::{here, say};
use crate::gradebook::Gradebook;
use crate::record::Score;
use crate::report::table;
use crate::run::{self, Backend, Done, Running};
use crate::{folders, seeds, sum, tracks};

/// The table for the points of the conversations, in a report folder.
pub(super) const ORAL: &str = "oral.csv";

/// The surroundings of a run.
pub(super) struct Context<'a> {
    /// The current folder, which is in the course.
    pub here: PathBuf,
    pub backend: &'a dyn Backend,
    pub say: &'a dyn Fn(&str),
}

pub(super) fn grade(class: Class, plain: bool, context: &Context<'_>) -> Result<ExitCode> {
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
            given::abbreviate(&absent)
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
pub(super) fn offer_oral_table(book: &Gradebook, out: &Path, say: &dyn Fn(&str)) -> Result<()> {
    book.offer_table(&out.join(ORAL))?;
    say(&format!(
        "Each student's folder has conversation.txt. Enter the points in {ORAL}, and pass it with --add.\n"
    ));
    Ok(())
}

/// Grades one submission. Its record is deleted afterwards.
pub(super) fn one(submission: PathBuf, why: bool, how: How, plain: bool) -> Result<ExitCode> {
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

pub(super) fn verdict(scores: &[Score]) -> ExitCode {
    if scores.iter().any(Score::needs_a_person) { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}
