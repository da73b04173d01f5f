//! `cargo grade replay TEST --seed N`: runs one test in the foreground and shows the output of
//! [one run](super::one_run). `cargo grade explain TEST` also uses this module.
//!
//! The memory limit applies, but the time limit does not, because a person is watching and may use
//! a debugger. The verdict line is not printed. At the end, the explanation is printed instead.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::grading::cargo_build;
use crate::grading::grade::{Options, Programs, long_forms, runner, wanted};
use crate::grading::limits::Limits;
use crate::grading::one_run::Held;
use crate::grading::process::Finished;
use crate::grading::report::progress::Progress;
use crate::grading::report::{Report, StageReport};
use crate::grading::run::arguments;
use crate::grading::verdict::{self, RunRequest, Status};
use crate::model::course::{Course, Stage, Test};
use crate::model::workspace::Workspace;

/// Runs one test in the foreground.
///
/// # Errors
/// The test does not build or cannot be run.
pub fn replay(
    workspace: &Workspace,
    course: &Course,
    name: &str,
    options: &Options,
    progress: Progress,
) -> Result<(Report, BTreeMap<String, String>)> {
    let (stage, test) = course.test(name)?;
    let programs = programs(workspace, course, stage, options, &progress)?;
    drop(progress);
    let mut job = programs.job(&test.name, vec![options.seed.unwrap_or(1)]);
    // The explanation ends with the last lines of the trace, and a bench tells its story only on
    // request.
    let unkept = workspace.scratch().join(format!("replay-{}.jsonl", std::process::id()));
    job.trace = Some(options.trace.clone().unwrap_or(unkept.clone()));
    let runner = runner(course, options)?;
    let memory_mib = runner.limits.memory_mib;
    // Allow a day of processor time, because the test may run in a debugger.
    let limits = Limits { memory_mib, cpu_seconds: 24 * 60 * 60 };
    let mut command = limits.command(&runner.helper, &job.program);
    // A line that is redrawn would overwrite the test's own output, so use plain lines.
    let progress = Progress::detect(true);
    progress.phase(&format!("replaying {} without a time limit", test.name), 0);
    let started = Instant::now();
    command.args(arguments(&job)).stdin(Stdio::null());
    let (mut child, output) = Held::collect(command)
        .with_context(|| format!("{} cannot be run", job.program.display()))?;
    let status = child.wait().context("cannot wait for the test")?;
    drop(progress);
    let finished = Finished {
        status,
        timed_out: false,
        stdout: output.verdict.clone(),
        stderr: String::new(),
        took: started.elapsed(),
    };
    let asked = RunRequest {
        test: &test.name,
        seeds: 1,
        judge: options.judge,
        memory_mib,
        backstop: Duration::ZERO,
    };
    let mut found = StageReport::new(stage, &[test]);
    let mut outcome = verdict::read(&finished, asked);
    if options.trace.is_none() {
        let _ = std::fs::remove_file(&unkept);
        outcome.world.trace = None;
    }
    output.print(&outcome);
    found.tests[0].outcome = outcome;
    let report = Report {
        course: course.version.clone(),
        rustc: String::new(),
        judge: options.judge,
        seed: options.seed,
        partial: true,
        warnings: 0,
        stages: vec![found],
    };
    Ok((report, long_forms(programs.speaker()).unwrap_or_default()))
}

/// Describes a passed replay in one sentence. Empty if the test did not pass.
pub(crate) fn sentence(report: &Report) -> String {
    let Some(test) = report.stages.first().and_then(|s| s.tests.first()) else {
        return String::new();
    };
    match test.outcome.status {
        Status::Pass => format!(
            "passed: {} (seed {}, {} inputs)\n",
            test.name,
            test.outcome.seed.unwrap_or(1),
            test.outcome.inputs
        ),
        _ => String::new(),
    }
}

/// Builds the programs of a stage.
///
/// # Errors
/// A program does not build.
pub(crate) fn programs(
    workspace: &Workspace,
    course: &Course,
    stage: &Stage,
    options: &Options,
    progress: &Progress,
) -> Result<Programs> {
    let wanted = wanted(&[stage], options.judge);
    let built = cargo_build::build(workspace, &wanted, options.colours, progress)?;
    let folder: PathBuf = workspace.root.join(&workspace.student_folders(course)?[&stage.package]);
    Programs::of(stage, &folder, &built, options.judge).map_err(anyhow::Error::msg)
}

/// Returns the full description of a test, which is compiled into the suite. It comes from the
/// student's test program. If that does not compile, it comes from the judge, which contains no
/// student code.
pub(crate) fn long_form(
    workspace: &Workspace,
    course: &Course,
    (stage, test): (&Stage, &Test),
    progress: &Progress,
) -> Option<String> {
    let options = Options::default();
    let by_student = programs(workspace, course, stage, &options, progress);
    let docs = match by_student {
        Ok(programs) => long_forms(programs.speaker()),
        Err(_) => {
            let mut wanted = wanted(&[stage], true);
            wanted.tests.clear();
            cargo_build::build(workspace, &wanted, false, progress)
                .and_then(|built| long_forms(built.judge(&stage.judge).context("no judge")?))
        }
    };
    docs.ok()?.remove(&test.name)
}
