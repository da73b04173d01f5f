//! `cargo grade viva SUBMISSION`: creates three questions about a student's own code, with answers
//! for the examiner.
//!
//! The author of a function can predict its next step, and can say which rule breaks without one of
//! its lines. Each question is made from the submission and tested before it is asked. So the
//! answer is the real behaviour, not an assumption.
//!
//! - [*What is sent next?*](next) Runs a passing test with a trace, and stops the trace where a
//!   request for a vote or an append arrives.
//! - [*Which rule breaks?*](broken) Negates a condition in a hole that the student wrote, and runs
//!   the stage's tests.
//! - [*What would users see?*](users) Describes a mistake of the zoo in a function that the student
//!   wrote.
//!
//! In stages that answer no such request, a mistake takes the place of the first question, and in
//! those without a condition, of the second. If no mistake fits, as in a Raft of the student's own
//! design, another condition takes its place.
//! Each question is about another function, if there are enough. The answers follow all questions,
//! so that a student can be shown those alone.
//!
//! No question is about a hole that [came solved](grader::model::checkpoint).
//!
//! A seed selects the questions. So two students can get different ones, and an examiner can print
//! the same sheet again. The caller's [`Build`] decides where the code runs: in the sandbox of
//! `class`, which `viva` uses too, or on this machine with `viva --no-sandbox`.

mod broken;
mod next;
mod users;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Result, bail};
use grader::generate::submission;
use grader::grading::cargo_build;
use grader::grading::grade::{Options, Programs, runner, wanted};
use grader::grading::report::fit::wrap;
use grader::grading::report::paint::Paint;
use grader::grading::report::progress::Progress;
use grader::grading::run::Runner;
use grader::model::checkpoint::{Solved, name_stages};
use grader::model::course::{Course, Hole, Stage};
use grader::model::cut::{self, Function};
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;
use grader::model::{holes, track};

use crate::similar::handed;

/// The advice above the answers.
const MARKING: &str = "The questions count equally. Give half of a question's points for what happens, \
    such as the message or the changed line, and half for the reason or the run. An answer below shows \
    one harm, perhaps not the worst, so accept any other that the student can show step by step. \
    Code below is the reference's; the student's may reach the same result in another way.";

/// A question and its answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Question {
    /// The question, in one or two sentences.
    pub ask: String,
    /// The material for the student: code, or the end of a trace.
    pub show: Vec<String>,
    /// The answer, and how it was found.
    pub answer: Vec<String>,
}

/// A function of the submission that is a hole in the reference, or a part of a student's own Raft.
#[derive(Debug, Clone)]
struct Own<'a> {
    stage: &'a Stage,
    hole: &'a Hole,
    file: String,
    function: Function,
}

/// Builds the programs of a stage from these sources. Returns `None` if they do not compile.
pub type Build<'a> = &'a dyn Fn(&Stage, &Files) -> Result<Option<Programs>>;

/// The submission and the settings for its questions.
struct Exam<'a> {
    workspace: &'a Workspace,
    sources: &'a Files,
    own: Vec<Own<'a>>,
    given: &'a Solved,
    build: Build<'a>,
    runner: &'a Runner,
    progress: &'a Progress,
    seed: u64,
}

/// The subjects of a sheet's questions so far.
#[derive(Default)]
struct Asked {
    /// The paths of the functions.
    functions: Vec<String>,
    /// The ids of the zoo's bugs.
    bugs: Vec<String>,
}

impl Asked {
    /// Returns the places of the `candidates` in functions without a question, or else of all.
    fn prefer_new<'e, 'a: 'e>(&self, candidates: impl Iterator<Item = &'e Own<'a>>) -> Vec<usize> {
        let is_new: Vec<bool> =
            candidates.map(|own| !self.functions.contains(&own.function.path)).collect();
        let has_new = is_new.contains(&true);
        (0..is_new.len()).filter(|at| is_new[*at] || !has_new).collect()
    }
}

/// Creates the questions. Also returns the reasons for questions that could not be created, for
/// example because no test passes.
/// It asks about no function that is still as one of the `checkpoints` has it.
///
/// # Errors
/// The folder is not a submission, or contains no written hole.
pub(crate) fn viva(
    workspace: &Workspace,
    course: &Course,
    folder: &Path,
    options: &Options,
    seed: u64,
    checkpoints: &[String],
    progress: &Progress,
) -> Result<(Vec<Question>, Vec<String>)> {
    let (copy, _) = submission::prepare_for(workspace, course, &[], folder, "viva")?;
    let stages = course.select(&options.stages)?;
    let (folders, mut sources) = (copy.student_folders(course)?, Files::new());
    for folder in folders.values() {
        for file in tree::rust_files(&copy.root, &format!("{folder}/src"))? {
            sources.extend(copy.read(&file).ok().map(|text| (file, text.into())));
        }
    }
    let given = Solved::in_folder(folder, folders.values())?;
    // The copy has the course's solutions for the projects that the submission lacks.
    let mut theirs = sources.clone();
    theirs.retain(|file, _| folder.join(file).is_file());
    let written =
        Written::find((workspace, course, &stages), (&theirs, &given), checkpoints, folder)?;
    let build = |stage: &Stage, sources: &Files| {
        tree::write(&copy.root, sources)?;
        let built = cargo_build::build(&copy, &wanted(&[stage], false), false, progress)?;
        Ok(Programs::of(stage, &copy.root.join(&folders[&stage.package]), &built, false).ok())
    };
    Ok(written.ask(&sources, (&build, &runner(course, options)?), seed, progress))
}

/// The functions of a submission that questions may be about. There is at least one.
#[derive(Debug)]
pub struct Written<'a> {
    workspace: &'a Workspace,
    given: &'a Solved,
    own: Vec<Own<'a>>,
}

impl<'a> Written<'a> {
    /// Finds the written holes of `stages`, apart from those that came solved, or that are still as
    /// one of the `checkpoints` has them. `folder` is the submission's name in messages.
    ///
    /// # Errors
    /// There is no such hole, or the workspace is not a reference.
    pub fn find(
        (workspace, course, stages): (&'a Workspace, &'a Course, &[&'a Stage]),
        (sources, given): (&Files, &'a Solved),
        checkpoints: &[String],
        folder: &Path,
    ) -> Result<Self> {
        let mut own = own(workspace, (sources, given), course, stages)?;
        for checkpoint in checkpoints {
            let solved = handed::solved(course, checkpoint)?;
            own.retain(|own| {
                solved.iter().all(|s| s.id != own.stage.id) || !own.is_as_in(workspace, sources)
            });
        }
        if !own.is_empty() {
            return Ok(Written { workspace, given, own });
        }
        let given = given.among(stages.iter().copied());
        let has_checkpoint = !checkpoints.is_empty() || !given.is_empty();
        let mut why = format!(
            "no hole of these stages is written in {}{}, so there are no questions",
            folder.display(),
            if has_checkpoint { " apart from the checkpoint's" } else { "" }
        );
        if !given.is_empty() {
            why += &format!(
                "\nThere, {} came solved. Name a stage with written holes, or no stage.",
                name_stages(&given)
            );
        }
        bail!(why)
    }

    /// Returns true if a question may need the programs of this stage.
    pub fn is_in(&self, stage: &Stage) -> bool {
        self.own.iter().any(|own| own.stage.id == stage.id)
    }

    /// Returns the questions about the complete `sources`, and the reasons for those that cannot be
    /// made.
    pub fn ask(
        self,
        sources: &Files,
        (build, runner): (Build<'_>, &Runner),
        seed: u64,
        progress: &Progress,
    ) -> (Vec<Question>, Vec<String>) {
        let Written { workspace, given, own } = self;
        Exam { workspace, sources, own, given, build, runner, progress, seed }.ask()
    }
}

/// Returns the sheet about the holes of `stages` in these sources, as plain text without a title.
/// It asks about no hole that came solved.
///
/// # Errors
/// The workspace is not a reference.
pub fn sheet(
    (workspace, course, stages): (&Workspace, &Course, &[&Stage]),
    (sources, given): (&Files, &Solved),
    (build, runner): (Build<'_>, &Runner),
    seed: u64,
    progress: &Progress,
) -> Result<String> {
    let own = own(workspace, (sources, given), course, stages)?;
    if own.is_empty() {
        let apart = if given.is_empty() { "" } else { " apart from the checkpoint's" };
        return Ok(format!(
            "\nNo hole of these stages is written{apart}, so there are no questions.\n"
        ));
    }
    let (questions, left_out) =
        Exam { workspace, sources, own, given, build, runner, progress, seed }.ask();
    Ok(body(&questions, &left_out, Paint::detect(true)))
}

/// Returns the functions that the student has written and that are holes in the reference.
fn own<'a>(
    workspace: &Workspace,
    (sources, given): (&Files, &Solved),
    course: &'a Course,
    stages: &[&'a Stage],
) -> Result<Vec<Own<'a>>> {
    let names = hole_functions(workspace, course)?;
    let (mut functions, mut unwritten) = (Vec::new(), BTreeSet::new());
    for file in sources.keys().filter(|file| Path::new(file).extension().is_some_and(|e| e == "rs"))
    {
        // Skip files that do not parse.
        let text = tree::text(sources, file).unwrap_or_default();
        functions.extend(
            cut::functions(text).unwrap_or_default().into_iter().map(|f| (file.clone(), f)),
        );
        unwritten.extend(holes::calls(text).into_iter().map(|(id, _)| id));
    }
    let mut own = Vec::new();
    for stage in stages {
        for hole in stage.holes.iter().filter(|h| !unwritten.contains(&h.id) && !given.has(&h.id)) {
            let Some(path) = names.get(&hole.id) else { continue };
            let here = functions.iter().filter(|(_, f)| f.path == *path);
            // The student may have moved the function. Prefer the original file.
            let best = here.min_by_key(|(file, _)| *file != hole.file);
            if let Some((file, function)) = best {
                own.push(Own { stage, hole, file: file.clone(), function: function.clone() });
            }
        }
    }
    // On the blank-file track, the holes are only the entry points of the student's own design.
    let folder = track::OWN_SOURCES;
    if let Some(&Own { stage, hole, .. }) = own.iter().rfind(|own| own.file.starts_with(folder)) {
        let mut known = BTreeSet::from_iter(
            own.iter().map(|own| (own.file.clone(), own.function.path.clone())),
        );
        for (file, function) in functions {
            let is_new = known.insert((file.clone(), function.path.clone()));
            if is_new && file.strip_prefix(folder).is_some_and(|rest| !rest.starts_with("given/")) {
                own.push(Own { stage, hole, file, function });
            }
        }
    }
    Ok(own)
}

/// Returns the path of the function for each hole, from the reference.
fn hole_functions(workspace: &Workspace, course: &Course) -> Result<BTreeMap<String, String>> {
    let mut names = BTreeMap::new();
    let mut files: Vec<&str> = course.holes().map(|(_, h)| h.file.as_str()).collect();
    files.sort_unstable();
    files.dedup();
    for file in files {
        let Ok(text) = workspace.read(file) else { continue };
        for (block, place) in cut::places(&text).unwrap_or_default() {
            if let cut::Place::Body(function) = place {
                names.entry(block.id).or_insert(function.path);
            }
        }
    }
    if names.is_empty() {
        bail!(
            "this workspace has no markers of the holes; run the command in a clone of the whole course"
        );
    }
    Ok(names)
}

impl Exam<'_> {
    /// Returns the questions, and the reasons for those that cannot be made.
    fn ask(&self) -> (Vec<Question>, Vec<String>) {
        let (mut questions, mut left_out) = (Vec::new(), Vec::new());
        let mut conditions = broken::conditions_of(self);
        let mut asked = Asked::default();
        let third = users::ask(self, &mut asked);
        // Project 1 has so few conditions that two of them would be the same on all sheets.
        let first = next::ask(self).or_else(|_| users::ask(self, &mut asked));
        let second = broken::ask(self, &mut conditions, &mut asked)
            .or_else(|why| users::ask(self, &mut asked).map_err(|_| why));
        let mut instead = |why| broken::ask(self, &mut conditions, &mut asked).map_err(|_| why);
        for made in [first.or_else(&mut instead), second, third.or_else(&mut instead)] {
            match made {
                Ok(question) => questions.push(question),
                Err(why) => left_out.push(format!("{why:#}")),
            }
        }
        (questions, left_out)
    }

    fn text(&self, own: &Own<'_>) -> &str {
        tree::text(self.sources, &own.file).unwrap_or_default()
    }

    /// Draws a number below `of`. The same seed and question give the same number.
    fn draw(&self, question: u64, of: usize) -> usize {
        let number = sim_base::rng::Draw::new(self.seed.wrapping_add(question << 32)).number();
        usize::try_from(number % (of.max(1) as u64)).unwrap_or(0)
    }
}

impl Own<'_> {
    /// Returns true if the function in `sources` is the reference's, apart from layout and comments.
    fn is_as_in(&self, reference: &Workspace, sources: &Files) -> bool {
        let body = |text: &str, function: &Function| {
            let tokens: proc_macro2::TokenStream =
                text.get(function.body..function.end)?.parse().ok()?;
            // A formatter adds and removes commas and braces.
            Some(tokens.to_string().replace([' ', ',', '{', '}'], ""))
        };
        let theirs = body(tree::text(sources, &self.file).unwrap_or_default(), &self.function);
        let text = reference.read(&self.hole.file).unwrap_or_default();
        let ours = cut::functions(&text).unwrap_or_default();
        ours.iter().any(|f| f.path == self.function.path && body(&text, f) == theirs)
    }

    fn place(&self) -> String {
        format!("`{}` ({}:{})", self.function.path, self.file, self.function.open)
    }

    /// Returns the lines of the function and of its signature, with numbers.
    fn lines(&self, text: &str) -> Vec<String> {
        let before = (1..=self.function.open).zip(text.lines());
        let signature = before.filter(|(_, line)| line.contains("fn ")).last();
        let first = signature.map_or(self.function.open, |(number, _)| number);
        let inside = |number: &usize| (first..=self.function.close).contains(number);
        let lines = (1..).zip(text.lines()).filter(|(n, _)| inside(n));
        lines.map(|(n, line)| format!("{n:>4}  {line}")).collect()
    }
}

/// Renders the sheet for the examiner.
pub fn render(name: &str, questions: &[Question], left_out: &[String], paint: Paint) -> String {
    format!(
        "{}\n{}",
        paint.strong(format!("Questions for {name}")),
        body(questions, left_out, paint)
    )
}

/// Wraps a line of an answer, unless it is indented, as code and commands are.
fn lay_out(line: &str) -> Vec<String> {
    if line.starts_with("  ") { vec![line.to_owned()] } else { wrap(line, 96) }
}

fn body(questions: &[Question], left_out: &[String], paint: Paint) -> String {
    let mut text = String::new();
    for (number, question) in (1..).zip(questions) {
        text += "\n";
        let lines = wrap(&question.ask, 96).join("\n   ");
        text += &format!("{number}. {lines}\n\n");
        for line in &question.show {
            text += format!("   {line}").trim_end();
            text += "\n";
        }
    }
    if !questions.is_empty() {
        text += &format!(
            "\n\n{}\n{}\n",
            paint.strong("For the examiner"),
            wrap(MARKING, 99).join("\n")
        );
    }
    for (number, question) in (1..).zip(questions) {
        let lines: Vec<String> = question.answer.iter().flat_map(|line| lay_out(line)).collect();
        text += &format!("\n{number}. {}\n", lines.join("\n   "));
    }
    for why in left_out {
        text += &format!("\n{}\n", paint.dim(format!("One question is missing: {why}")));
    }
    text
}
