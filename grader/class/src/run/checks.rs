//! Checks the machine before the first submission: the sandbox must hold, and the reference must
//! get all points.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result, anyhow, bail};
use grader::grading::verdict::Status;
use grader::model::tree::Files;
use tempfile::NamedTempFile;

use super::Plan;
use crate::builder::Workshop;
use crate::files;
use crate::record::{self, Conditions};
use crate::regrade::same_verdicts;
use crate::sandbox::{Kind, Sandbox, outdated_bubblewrap, selftest};
use crate::submission::Grading;

/// The time limit of a test, as a multiple of the time of the reference's slowest test here.
const TIMEOUT_FACTOR: f64 = 20.0;
/// The time limit of the reference's tests, as a multiple of the course's. They always end, but take
/// long on a busy machine.
const CONTROL_FACTOR: u64 = 10;
/// The name of the reference's result in the work folder. It contains the hidden seeds.
const CONTROL: &str = "control.json";

/// Checks that nothing else uses the id of the sandbox `uid`, because a run ends that user's
/// processes and removes its files. Later runs with this scratch folder skip the check, so that
/// they can clean up after an interrupted one.
pub(super) fn claim_user(sandbox: &Sandbox, place: &Path) -> Result<()> {
    let claim = place.join(format!("user-{}", sandbox.uid));
    if sandbox.kind != Kind::Uid || claim.exists() {
        return Ok(());
    }
    if let Some(path) = files::property_of(sandbox.uid) {
        bail!(
            "{} belongs to user {}, whose processes and temporary files the sandbox would remove; choose an unused id with --uid",
            path.display(),
            sandbox.uid
        );
    }
    record::write(&claim, "")
}

/// Restricts an existing result of the reference to its owner.
pub(super) fn hide_control(plan: &Plan) -> Result<()> {
    let file = plan.place.join(CONTROL);
    if !file.exists() {
        return Ok(());
    }
    fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).with_context(|| {
        format!("{} cannot be made private; name a folder of your own with --work", file.display())
    })
}

/// Grades the reference like a submission, and checks that it gets all points.
pub(super) fn control(grading: &mut Grading<'_>, plan: &Plan, say: &dyn Fn(&str)) -> Result<()> {
    #[derive(serde::Serialize, serde::Deserialize)]
    struct Kept {
        conditions: Conditions,
        backstop: u64,
        tripwires: BTreeMap<String, String>,
    }
    let file = plan.place.join(CONTROL);
    let kept = fs::read(&file).ok().and_then(|text| serde_json::from_slice::<Kept>(&text).ok());
    if let Some(kept) =
        kept.filter(|kept| same_verdicts(&kept.conditions, &grading.conditions) && !plan.fresh)
    {
        grading.tripwires = kept.tripwires;
        grading.runner.limits.backstop_seconds = plan.backstop.unwrap_or(kept.backstop);
        return Ok(());
    }
    say("grading the reference, as a control\n");
    let started = Instant::now();
    let files: Files = grading
        .workshop
        .reference()
        .values()
        .flatten()
        .map(|(p, c)| (p.clone(), c.clone()))
        .collect();
    let options = grader::grading::grade::Options { judge: true, ..Default::default() };
    let usual =
        grader::grading::grade::runner(&grading.workshop.course, &options)?.limits.backstop_seconds;
    grading.runner.limits.backstop_seconds = plan.backstop.unwrap_or(usual * CONTROL_FACTOR);
    let (score, _, slowest) = grading.grade_timed("the reference", &files)?;
    for stage in &score.stages {
        for test in &stage.tests {
            for verdict in
                [Some(&test.ours), test.hidden.as_ref(), test.own.as_ref()].into_iter().flatten()
            {
                if verdict.verdict == Status::Undecided {
                    // The rest of the text guesses at a student's mistake.
                    let what = verdict.broke.split("; ").next().unwrap_or_default();
                    bail!(
                        "the reference got no verdict in {} ({what}). This machine is probably too busy. Try again later, with fewer --jobs, or with a --backstop above {} seconds",
                        test.name,
                        grading.runner.limits.backstop_seconds
                    );
                }
                if !verdict.passed() {
                    bail!(
                        "the reference does not pass {} on this machine ({:?}: {}), so the class cannot be graded here",
                        test.name,
                        verdict.verdict,
                        verdict.broke
                    );
                }
            }
        }
    }
    grading.lay_tripwires(&score)?;
    let backstop = usual.max((TIMEOUT_FACTOR * slowest).ceil() as u64);
    grading.runner.limits.backstop_seconds = plan.backstop.unwrap_or(backstop);
    let kept = Kept {
        conditions: grading.conditions.clone(),
        backstop,
        tripwires: grading.tripwires.clone(),
    };
    // A temporary file has mode 0600 from the start.
    let failed = || format!("{} cannot be written", file.display());
    let mut new = NamedTempFile::new_in(&plan.place).with_context(failed)?;
    new.write_all(record::json(&kept).as_bytes()).with_context(failed)?;
    new.persist(&file).with_context(failed)?;
    grading.workshop.clean()?;
    say(&format!(
        "the reference gets {:.2} of {} points, in {:.0} s (tripwires in {} of {} stages)\n",
        score.points,
        score.worth,
        started.elapsed().as_secs_f64(),
        kept.tripwires.len(),
        grading.stages.len()
    ));
    Ok(())
}

/// Runs the self-test of the sandbox. `tables` are the files with the roster and the overrides.
pub(super) fn try_walls(
    workshop: &Workshop,
    plan: &Plan,
    tables: &[PathBuf],
    say: &dyn Fn(&str),
) -> Result<()> {
    let sandbox = &workshop.sandbox;
    if sandbox.kind == Kind::None {
        say("NO SANDBOX: submissions run with all your rights\n");
        return Ok(());
    }
    let root = workshop.workspace.root.clone();
    let mut secret = vec![root.join("Cargo.toml"), root.join("grader/course.toml")];
    secret.extend(
        workshop
            .reference()
            .values()
            .filter_map(|files| files.keys().next())
            .map(|path| root.join(path)),
    );
    secret.extend(plan.secret.clone());
    secret.extend([plan.folder.clone(), plan.place.join(CONTROL)]);
    secret.extend_from_slice(tables);
    let mut ours =
        vec![root, plan.place.clone(), plan.out.clone(), "/".into(), "/usr".into(), "/etc".into()];
    ours.extend(std::env::var_os("HOME").map(PathBuf::from));
    let room = workshop.room(&sandbox.helper);
    let attempts = selftest::run(sandbox, &room, &secret, &ours).map_err(|e| {
        let is_closed = |folder: &&Path| folder.metadata().is_ok_and(|m| m.permissions().mode() & 1 == 0);
        match plan.place.ancestors().find(is_closed).filter(|_| sandbox.kind == Kind::Uid) {
            Some(closed) => anyhow!(
                "{e:#}\nThe work folder is inside {}, which user {} cannot enter. Choose another, such as `--work /work`.",
                closed.display(),
                sandbox.uid
            ),
            None => e,
        }
    })?;
    if sandbox.kind == Kind::Uid {
        files::sweep_user(sandbox.uid);
    }
    let through: Vec<String> = attempts
        .iter()
        .filter(|attempt| !(plan.open_network && attempt.what == selftest::NETWORK))
        .filter_map(|attempt| {
            attempt.escaped.as_ref().map(|how| format!("  {}: {how}", attempt.what))
        })
        .collect();
    if !through.is_empty() {
        let fallback = outdated_bubblewrap().map(|why| format!("\n{why}")).unwrap_or_default();
        bail!(
            "the sandbox `{}` does not hold, so no submission was run. A program inside it could\n{}\nTo fix this, read `docs/src/sandbox.md`.{fallback}",
            sandbox.kind.word(),
            through.join("\n")
        );
    }
    say(&format!(
        "sandbox {}: none of {} attempts to break out succeeded\n",
        sandbox.kind.word(),
        attempts.len()
    ));
    Ok(())
}
