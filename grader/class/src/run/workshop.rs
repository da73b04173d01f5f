//! Prepares the scratch folder and the sandbox in which submissions are built and run.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use grader::grading::grade;
use grader::grading::report::progress::Progress;
use grader::model::course::Stage;
use grader::model::workspace::Workspace;
use grader::model::{private_tests, track, tree};

use super::{Plan, checks};
use crate::builder::Workshop;
use crate::record::Conditions;
use crate::sandbox::Sandbox;
use crate::submission::Grading;
use crate::{folders, seeds, tracks};

/// Creates the scratch folder, and waits until no other command uses it.
pub(crate) fn lock(plan: &Plan) -> Result<File> {
    folders::make_scratch(&plan.place)?;
    File::create(plan.place.join("lock"))
        .and_then(|file| file.lock().map(|()| file))
        .context("the workshop cannot be locked")
}

/// Opens the workshop of a reference, and tests its sandbox. Submissions must not be able to read the
/// `tables`. Also returns the plan with the scratch folder of this track.
pub(crate) fn open(
    reference: Workspace,
    shared: &Plan,
    tables: &[PathBuf],
    say: &dyn Fn(&str),
) -> Result<(Workshop, Plan)> {
    let mut plan = shared.clone();
    // Cargo reports its programs under their real paths, without links or `..`.
    plan.place = plan.place.canonicalize().context("the scratch folder cannot be opened")?;
    if track::is_on(&reference) {
        say("the track \"Raft from a blank file\":\n");
        plan.place.push("own-raft");
    }
    set_mode(&plan.place, 0o711)?;
    let helper = own_copy(&plan.place)?;
    let sandbox = Sandbox::find(plan.sandbox, plan.uid, helper)?;
    checks::claim_user(&sandbox, &shared.place)?;
    let workshop = Workshop::new(reference, sandbox, plan.place.clone(), plan.shown.clone())?;
    workshop.clean()?;
    checks::hide_control(&plan)?;
    checks::try_walls(&workshop, &plan, tables, say)?;
    Ok((workshop, plan))
}

/// Builds the judges of these stages.
pub(crate) fn make_judges(
    workshop: &mut Workshop,
    plan: &Plan,
    stages: &[&Stage],
    progress: &Progress,
) -> Result<()> {
    // The judges contain the private tests.
    set_mode(&plan.place.join("judges"), 0o700)?;
    workshop.make_judges(stages, progress)
}

/// Returns the grading of these stages, which has no tripwires yet.
pub(crate) fn grading<'a>(
    workshop: &'a Workshop,
    plan: &Plan,
    stages: Vec<&'a Stage>,
    progress: &'a Progress,
) -> Result<Grading<'a>> {
    let mark = if track::is_on(&workshop.workspace) { tracks::MARK } else { "" };
    let network = if plan.open_network { ", open network" } else { "" };
    let conditions = Conditions {
        course: workshop.course.version.clone() + mark,
        rules: hash_of_private_tests(&workshop.workspace)? + &workshop.rules(),
        rustc: workshop.rustc.clone(),
        sandbox: workshop.sandbox.kind.word().to_owned() + network,
        stages: stages.iter().map(|s| s.id.clone()).collect(),
        hidden_seeds: plan.hidden.clone(),
    };
    let options = grade::Options {
        judge: true,
        jobs: plan.jobs,
        backstop: plan.backstop,
        ..Default::default()
    };
    let mut runner = grade::runner(&workshop.course, &options)?;
    // If a submission hangs in many tests, the others are skipped after a few of them.
    runner.give_up = true;
    Ok(Grading { workshop, stages, runner, conditions, tripwires: BTreeMap::new(), progress })
}

/// Returns an empty string if there are none. The workshop's hash covers only the starter's tests.
pub(super) fn hash_of_private_tests(reference: &Workspace) -> Result<String> {
    let mut files = tree::read_course(&reference.root)?;
    files.retain(|path, _| private_tests::is_source(path));
    Ok(if files.is_empty() {
        String::new()
    } else {
        seeds::hash(files.values().map(Vec::as_slice))
    })
}

/// Copies this program to a path that is visible in the sandbox and does not change while a class
/// is graded.
fn own_copy(place: &Path) -> Result<PathBuf> {
    let me = grader::grading::limits::helper()?;
    let helper = place.join("helper");
    let _ = fs::remove_file(&helper);
    fs::copy(&me, &helper).context("the grader cannot copy its own program")?;
    fs::set_permissions(&helper, fs::Permissions::from_mode(0o755))
        .context("the helper cannot be made executable for all users")?;
    Ok(helper)
}

/// Creates a folder if necessary, and sets its permissions.
fn set_mode(folder: &Path, mode: u32) -> Result<()> {
    fs::create_dir_all(folder)
        .and_then(|()| fs::set_permissions(folder, fs::Permissions::from_mode(mode)))
        .with_context(|| format!("{} cannot be made", folder.display()))
}
