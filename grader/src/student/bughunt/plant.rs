//! Chooses a bug, checks that a test fails with it, and writes the workspace.

use std::path::PathBuf;

use anyhow::{Context, Result, bail};

use super::{Answer, FILE, Sealed};
use crate::generate::bugs::{self, Bug};
use crate::grading::cargo_build;
use crate::grading::grade::{Options, Programs, runner, seeds, wanted};
use crate::grading::report::fit::wrap;
use crate::grading::report::progress::Progress;
use crate::grading::run::Job;
use crate::grading::verdict::{Outcome, Status};
use crate::model::base::BASE;
use crate::model::course::{Course, Stage, Test};
use crate::model::holes::{Holes, State};
use crate::model::markers;
use crate::model::tree::{self, Files, leave_out_authors_parts, refuse_occupied};
use crate::model::workspace::Workspace;

const README: &str = include_str!("readme.md");

/// The number of bugs to try. Some may no longer make a test fail.
const TRIES: usize = 8;

/// The options of a hunt.
#[derive(Debug)]
pub struct Hunt {
    /// The stage or the id of a bug, as typed (default: any).
    pub stage: Option<String>,
    /// The seed that selects the bug.
    pub seed: u64,
    /// The folder for the workspace (default: next to the course).
    pub folder: Option<PathBuf>,
}

/// Creates the workspace of a hunt from `source`, a course whose stages are written. Returns its
/// folder and the stage.
///
/// # Errors
/// There is no bug to plant, the folder is not empty, or a program does not build.
pub fn plant(source: &Workspace, hunt: &Hunt, progress: &Progress) -> Result<(PathBuf, String)> {
    let course = source.course()?;
    // The id of a bug is its stage, a hyphen and a number.
    let asked = hunt.stage.iter().filter_map(|name| name.split('-').next());
    let stages = match hunt.stage {
        Some(_) => course.select(&asked.map(str::to_owned).collect::<Vec<_>>())?,
        // The bugs of a checkpoint are in its solved stages, which no selection has unless named.
        None => course.stages.iter().collect(),
    };
    let mut bugs = bugs(source, &course, &stages, hunt.seed)?;
    if let Some(id) = hunt.stage.as_ref().filter(|name| name.contains('-')) {
        bugs.retain(|bug| bug.id.eq_ignore_ascii_case(id));
        if bugs.is_empty() {
            bail!("there is no bug `{id}`; name only a stage to get a random bug");
        }
    }
    let mut files = tree::read_course(&source.root)?;
    crate::model::private_tests::leave_out(&mut files, &source.course()?)?;
    leave_out_authors_parts(&mut files)?;
    files.remove(BASE);
    // The hunt has a README of its own, without a twin.
    files.remove(crate::model::language::CHINESE_README);
    // The guesses were made from these very bugs, and would give each one away.
    files.remove(crate::model::guesses::FILE);
    for bug in bugs.iter().take(TRIES) {
        // Skip a patch that no longer applies. `grade check` reports it to the authors.
        let Ok(changed) = bug.patch.apply(&files) else { continue };
        let Some(stage) = course.stages.iter().find(|s| s.id == bug.stage) else { continue };
        let default = || source.root.with_file_name(format!("bughunt-{}-{}", stage.id, hunt.seed));
        let folder = hunt.folder.clone().unwrap_or_else(default);
        refuse_occupied(&folder)?;
        let mut files = files.clone();
        files.extend(changed);
        without_markers(source, &course, &mut files)?;
        let Some((red, shown)) = red(source, &course, stage, files.clone(), progress)? else {
            continue;
        };
        let answer = Answer {
            bug: bug.id.clone(),
            mistake: bug.mistake.clone(),
            users: bug.users.clone(),
            files: bug.patch.paths().map(str::to_owned).collect(),
            red,
        };
        let sealed = Sealed::new(&stage.id, hunt.seed, &answer);
        files.insert(FILE.into(), serde_json::to_vec_pretty(&sealed)?);
        files.insert("README.md".into(), story(stage, &shown).into());
        tree::write(&folder, &files)?;
        return Ok((folder, stage.id.clone()));
    }
    bail!("no test fails with any of the bugs that were tried; try another --seed")
}

/// Returns the bugs of these stages, in an order that depends on the seed.
fn bugs(source: &Workspace, course: &Course, stages: &[&Stage], seed: u64) -> Result<Vec<Bug>> {
    let (mut bugs, _) = bugs::load(source)?;
    if bugs.is_empty() {
        bail!(
            "{} contains no bugs to plant\nName a clone of the course, or a checkpoint from your instructor, with --reference DIR.",
            source.root.display()
        );
    }
    let holes = Holes::find(source, course)?;
    let is_written =
        |stage: &Stage| stage.holes.iter().all(|h| holes.state(&h.id) != State::Unwritten);
    bugs.retain(|bug| stages.iter().any(|s| s.id == bug.stage && is_written(s)));
    if bugs.is_empty() {
        let ids: Vec<&str> = stages.iter().map(|s| s.id.as_str()).collect();
        bail!(
            "the zoo has no bug for stage {}, or the code of that stage is not written here",
            ids.join(", ")
        );
    }
    bugs.sort_by_key(|bug| crc32fast::hash(format!("{seed} {}", bug.id).as_bytes()));
    Ok(bugs)
}

/// Removes the markers, because they show where students write code, and most bugs are in that code.
fn without_markers(source: &Workspace, course: &Course, files: &mut Files) -> Result<()> {
    for folder in source.student_folders(course)?.values() {
        let folder = format!("{folder}/src/");
        for (path, content) in files.iter_mut().filter(|(path, _)| tree::is_source(path, &folder)) {
            let text = std::str::from_utf8(content)
                .with_context(|| format!("{path} is not valid UTF-8 text"))?;
            let silent = |line: &&str| markers::begin(line).is_none() && !markers::end(line);
            *content = text.split_inclusive('\n').filter(silent).collect::<String>().into();
        }
    }
    Ok(())
}

/// Returns the tests that fail with these files, and the full outcome of the first one. Returns
/// `None` if no test fails or the files do not compile.
fn red(
    source: &Workspace,
    course: &Course,
    stage: &Stage,
    files: Files,
    progress: &Progress,
) -> Result<Option<(Vec<String>, Outcome)>> {
    let copy = source.copy("bughunt", files)?;
    let built = cargo_build::build(&copy, &wanted(&[stage], false), false, progress)?;
    let folder = copy.root.join(&source.student_folders(course)?[&stage.package]);
    let Ok(programs) = Programs::of(stage, &folder, &built, false) else { return Ok(None) };
    let runner = runner(course, &Options::default())?;
    let tests: Vec<&Test> = stage.tests.iter().collect();
    let job = |test: &&Test| Job { brief: true, ..programs.job(&test.name, seeds(test, None)) };
    let jobs: Vec<Job> = tests.iter().map(job).collect();
    progress.phase("looking for a failing run", jobs.len());
    let outcomes = runner.run(&jobs, progress);
    let red: Vec<_> =
        tests.iter().zip(outcomes).filter(|(_, o)| o.status == Status::Fail).collect();
    let Some((test, outcome)) = red.first() else { return Ok(None) };
    progress.phase("shortening the failing run", 0);
    let again = runner.one(&programs.job(&test.name, vec![outcome.seed.unwrap_or(1)]));
    let shown = if again.status == Status::Fail { again } else { outcome.clone() };
    Ok(Some((red.iter().map(|(test, _)| test.name.clone()).collect(), shown)))
}

/// Renders the README of the hunt. It shows the failure, but not the rule that is broken.
fn story(stage: &Stage, shown: &Outcome) -> String {
    // The failure of a contract begins with its hole, and its first fact is the broken sentence.
    let (broke, hidden_facts) = match shown.broken_contract() {
        Some(_) => ("the last call of the case below has a wrong result", 1),
        None => (shown.broke.as_str(), 0),
    };
    let mut lines = vec![broke.to_owned(), String::new()];
    lines.extend(shown.facts.iter().skip(hidden_facts).map(|fact| format!("fact    {fact}")));
    for (title, text) in [
        (
            "the shortest schedule that still fails:",
            shown.world.schedule.clone().unwrap_or_default(),
        ),
        ("the last lines of the run:", shown.world.last.join("\n")),
    ] {
        if !text.trim().is_empty() {
            lines.extend([String::new(), title.into()]);
            lines.extend(text.lines().map(|line| format!("  {line}")));
        }
    }
    let seen: Vec<String> = lines
        .iter()
        .flat_map(|text| text.lines().chain(text.is_empty().then_some("")))
        .flat_map(|line| wrap(line, 110))
        .collect();
    README
        .replace("{stage}", &stage.id)
        .replace("{lower}", &stage.id.to_lowercase())
        .replace("{title}", &stage.title)
        .replace("{chapter}", &stage.chapter)
        .replace("{seen}", seen.join("\n").trim_end())
}
