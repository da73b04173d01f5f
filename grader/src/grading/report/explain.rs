//! Explains the first problem in a report: the rule, the failure, the two contradictory facts, the
//! seed, the command that runs the test again, and the rule's section and the step to read.
//!
//! A report has one explanation, not one for each failure. The first repair often fixes the other
//! failures too, and a page of errors teaches nothing. An unwritten hole is not a failure: its
//! explanation is the next task. But a test that should pass by now is not a task, even if it has
//! reached an unwritten hole: the call of that hole may be the mistake.

use std::collections::BTreeMap;

use super::fit::wrap;
use super::paint::Paint;
use super::{Report, StageReport, Standing, TestReport, fit};
use crate::grading::verdict::{Status, World};
use crate::grading::{last_call, lint, milestones};
use crate::model::course::{Course, Hole};
use crate::model::holes::{Holes, State};
use crate::model::plural::count;
use crate::model::track;

/// The data that an explanation needs in addition to the report.
#[derive(Debug)]
pub struct Context<'a> {
    pub course: &'a Course,
    /// The holes of the source tree.
    pub holes: &'a Holes,
    /// The full description of each test, by name.
    pub docs: &'a BTreeMap<String, String>,
    pub paint: Paint,
    /// Places in the source that may explain non-deterministic behaviour.
    pub suspects: &'a [String],
    /// Also show the last lines of the trace.
    pub in_full: bool,
}

/// The reason why a test that is explained early has no verdict yet.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Pending {
    /// Its first run has not ended.
    Runs,
    /// Its first run has reached the time limit.
    RunsAgain,
}

/// The width of explanations in characters, unless the terminal is narrower. Wider paragraphs are
/// hard to read.
const WIDTH: usize = 96;

/// The number of other failures that are listed by name.
const NAMED: usize = 5;

const NO_VERDICT: &str = "the test gave no verdict, even when it ran again alone. It counts neither \
    as passed nor as failed";

const STILL_RUNS: &str =
    "the test still runs, and has no verdict yet. That call is endless or slow";

const RUNS_AGAIN: &str = "the test has no verdict yet. It will run again alone, unless other tests \
    keep running out of time";

const WHERE_THE_TIME_GOES: &str =
    "To see where the time goes, start the test in a debugger, press Ctrl-C, and type bt";

const SLOW_MACHINE: &str =
    "If the machine is slow or under a heavy load, raise the time limit with --backstop";

impl Context<'_> {
    /// The explanation of the first stage that did not pass; empty if all passed.
    pub(crate) fn first(&self, report: &Report) -> String {
        let Some(stage) = report.first_open() else { return String::new() };
        if let Some(error) = &stage.build_error {
            return self.build_error(stage, error);
        }
        match stage.first_failure() {
            Some(test) => self.test(report, stage, test),
            None => String::new(),
        }
    }

    /// The explanation of one test that did not pass.
    pub(crate) fn test(&self, report: &Report, stage: &StageReport, test: &TestReport) -> String {
        if test.outcome.status != Status::NotWritten {
            return self.failure(report, stage, test, true);
        }
        match stage.first_detour(self.course, self.holes) {
            Some((test, reached)) => self.detour(stage, test, reached),
            None => self.next_task(report, stage, test),
        }
    }

    /// Explains a test whose own holes are written, but which has `reached` a later one.
    fn detour(&self, stage: &StageReport, test: &TestReport, reached: &Hole) -> String {
        let likely = self.likely_holes(test);
        let mut text = self.paint.open(format!("blocked: {}", test.name)) + "\n\n";
        text += &self.row("rule", &test.rule);
        let why = format!(
            "your code has reached {}, a later hole that is not written yet. The reference passes \
             this test without it",
            reached.id
        );
        text += &self.row("why", &why);
        text += &self.row("either", "check the call that leads there: a condition may be missing");
        text += &self.row("hole", &guess(&likely));
        let write = format!("if you mean that call, write {}", self.holes.describe(reached));
        text += &self.row("or", &write);
        text += &self.links(&test.reading, &test.after, likely.first().copied());
        text += &self.command("again", &format!("cargo grade {}", stage.id.to_lowercase()));
        text + &self.task(&test.name)
    }

    fn build_error(&self, stage: &StageReport, error: &str) -> String {
        let mut text = self.paint.bad(format!("stage {} does not compile", stage.id));
        text += ", so none of its tests could run. The first error:\n\n";
        text += error;
        text.push('\n');
        text += &self.command("again", &format!("cargo grade {}", stage.id.to_lowercase()));
        text
    }

    /// The explanation of a failed or undecided test. Without `hint`, it says how to get the hint.
    pub(crate) fn failure(
        &self,
        report: &Report,
        stage: &StageReport,
        test: &TestReport,
        hint: bool,
    ) -> String {
        let outcome = &test.outcome;
        let undecided = outcome.status == Status::Undecided;
        let title = if undecided {
            self.paint.open(format!("undecided: {}", test.name))
        } else {
            self.paint.bad(format!("failed: {}", test.name))
        };
        let means = match undecided {
            false => String::new(),
            true if outcome.is_noisy() => NO_VERDICT.to_owned(),
            true => format!("{NO_VERDICT}. {WHERE_THE_TIME_GOES}. {SLOW_MACHINE}"),
        };
        let mut text = format!("{title}\n\n{}", self.rows(report, stage, test, &means));
        // After a panic, the panic message names the mistake. The hint would be about a different
        // mistake.
        let panicked = outcome.broke.starts_with("your code panicked");
        let (task, with_hint) = (self.task(&test.name), self.long_form(&test.name));
        text += if hint && !panicked { &with_hint } else { &task };
        if !hint && !panicked && task != with_hint {
            text += &self.paint.dim(format!(
                "\n  A hint appears if this test fails again. To read it now:\n    cargo grade explain {}\n",
                test.name
            ));
        }
        text += &self.world(&outcome.world);
        text += &self.output(&outcome.said);
        text += &self.others(stage, test);
        text
    }

    /// The explanation of a test that has no verdict yet. Its hint would be about another mistake.
    pub(crate) fn pending(
        &self,
        report: &Report,
        stage: &StageReport,
        test: &TestReport,
        pending: Pending,
    ) -> String {
        let (title, state) = match pending {
            Pending::Runs => ("still running", STILL_RUNS),
            Pending::RunsAgain => ("out of time", RUNS_AGAIN),
        };
        let means = if test.outcome.is_noisy() {
            state.to_owned()
        } else {
            format!("{state}. {WHERE_THE_TIME_GOES}")
        };
        let mut text = self.paint.open(format!("{title}: {}", test.name)) + "\n\n";
        text += &self.rows(report, stage, test, &means);
        text += &self.task(&test.name);
        text + &self.output(&test.outcome.said)
    }

    /// The rows of a test that has not passed, from its rule to the step to read.
    fn rows(&self, report: &Report, stage: &StageReport, test: &TestReport, means: &str) -> String {
        let outcome = &test.outcome;
        let label = if outcome.status == Status::Undecided { "why" } else { "broke" };
        let mut text = self.row("rule", &test.rule);
        text += &self.row(label, &outcome.broke);
        for fact in &outcome.facts {
            text += &self.row("fact", fact);
        }
        text += &self.row("means", means);
        // Output can come from any hole, and a fault of the machine comes from none.
        let is_mistake = !outcome.is_noisy() && !outcome.is_machine_fault();
        let has_guess = is_mistake && !lint::is_about_determinism(&test.name);
        let likely = if has_guess { self.likely_holes(test) } else { Vec::new() };
        text += &self.row("hole", &guess(&likely));
        let seed = outcome.seed.or(report.seed).unwrap_or(1);
        if outcome.seed.is_some() {
            text += &self.row("seed", &when(test));
        }
        let judge = if report.judge { " --judge" } else { "" };
        text += &self
            .command("again", &format!("cargo grade replay {} --seed {seed}{judge}", test.name));
        if last_call::never_returned(outcome) && !outcome.is_noisy() {
            let command = format!("cargo grade replay {} --seed {seed} --debugger", test.name);
            text += &self.command("debug", &command);
        } else if outcome.seed.is_some() {
            text += &self
                .command("see", &format!("cargo grade view {} --seed {seed}{judge}", test.name));
        }
        // A storm has hundreds of events. Random moves often find the same mistake in ten.
        let is_storm = |test: &&TestReport| test.name.contains("::storm::");
        if track::replaces(&stage.id) && stage.failures().iter().all(is_storm) && is_storm(&test) {
            text += &self.command("short", "cargo grade play --explore");
        }
        text + &self.links(&test.reading, &test.after, likely.first().copied())
    }

    /// The last lines that a test has printed.
    fn output(&self, said: &str) -> String {
        let mut text = String::new();
        if !said.is_empty() {
            text += &self.paint.dim("\n  The last lines of its output:\n");
        }
        for line in said.lines() {
            text += &self.paint.dim(format!("    {line}\n"));
        }
        text
    }

    /// Returns the holes that are likely to have the mistake, the likeliest first.
    fn likely_holes(&self, test: &TestReport) -> Vec<&Hole> {
        // A storm needs all holes, so its last one says nothing about the mistake. Neither does that
        // of a test whose time has run out over many calls.
        let is_spread =
            test.outcome.status == Status::Undecided && !last_call::is_known(&test.outcome);
        let last = (!test.is_storm() && !is_spread).then_some(test.after.as_str());
        self.holes.guess(self.course, &test.name, test.outcome.broken_contract(), last)
    }

    /// The rows that link to a test's rule, and to the step of the `likely` hole. Without a guess,
    /// the step is that of the test's last hole, `after`.
    pub(crate) fn links(&self, reading: &str, after: &str, likely: Option<&Hole>) -> String {
        let link = |id: &str| self.holes.step(id).map(|step| step.link.as_str());
        // A test that names no section of its chapter has its rule in its own step.
        let rule = link(after).filter(|own| own.split('#').next() == Some(reading));
        let rule = rule.unwrap_or(reading);
        let step = link(likely.map_or(after, |hole| &hole.id)).filter(|step| *step != rule);
        self.row("read", rule) + &self.row("step", step.unwrap_or_default())
    }

    /// Lists the other failures of the stage by name. One of them may be easier to understand.
    fn others(&self, stage: &StageReport, told: &TestReport) -> String {
        let mut others = stage.failures();
        others.retain(|test| test.name != told.name);
        if others.is_empty() {
            return String::new();
        }
        let mut text = format!(
            "\n  {} more did not pass in stage {}. Start with the one above.\n",
            others.len(),
            stage.id
        );
        for test in others.iter().take(NAMED) {
            text += &self.paint.dim(format!("    {}\n", test.name));
        }
        if others.len() > NAMED {
            let all = format!("cargo grade {} --json FILE", stage.id.to_lowercase());
            text += &self.paint.dim(format!("    and {} (all: {all})\n", others.len() - NAMED));
        }
        text
    }

    /// The findings of the simulated world: the shortest schedule, non-determinism, and the trace.
    fn world(&self, world: &World) -> String {
        let mut text = String::new();
        let mut block = |title: &str, lines: &[&str]| {
            if !lines.is_empty() {
                text += &format!("\n  {title}\n");
                lines.iter().for_each(|line| text += &format!("    {line}\n"));
            }
        };
        let schedule: Vec<&str> = world.schedule.iter().flat_map(|text| text.lines()).collect();
        block("The shortest schedule that still fails:", &schedule);
        if world.deterministic == Some(false) {
            let mut told: Vec<&str> = world.differs.iter().flat_map(|text| text.lines()).collect();
            told.extend(self.suspects.iter().map(String::as_str));
            block(
                "WARNING: your code is not deterministic. A second run with the same seed behaved differently.",
                &told,
            );
        } else {
            let lines: Vec<&str> = self.suspects.iter().map(String::as_str).collect();
            block("WARNING: these lines depend on more than the seed of the test:", &lines);
        }
        if self.in_full {
            let wrapped = world.last.iter().map(|line| fit::event(line, self.paint.room(4)));
            let wrapped: Vec<String> = wrapped.collect();
            let last: Vec<&str> = wrapped.iter().flat_map(|event| event.lines()).collect();
            block("The last relevant lines of the trace:", &last);
        }
        if let Some(file) = &world.trace {
            text += "\n";
            text += &self.paint.line_with_path("  The full trace: ", file, "");
        }
        text
    }

    fn next_task(&self, report: &Report, stage: &StageReport, test: &TestReport) -> String {
        let (green, all) = (stage.count(Status::Pass), stage.tests.len());
        let head = if report.partial {
            format!("not written yet: {}", test.name)
        } else if stage.standing() == Standing::NotStarted {
            format!("stage {}: {green} of {all} tests pass. Start here.", stage.id)
        } else if stage.tests.iter().any(milestones::is_marked) {
            format!("stage {}: {green} of {all} tests pass. The others need more code.", stage.id)
        } else {
            format!("stage {}: {green} of {all} tests pass, and none fails.", stage.id)
        };
        let mut text = self.paint.open(head) + "\n\n";
        let mut reached = stage.tests.iter().filter_map(|test| test.outcome.hole.as_deref());
        if reached.any(|id| track::replaces(id) && self.course.hole(id).is_err())
            && self.course.holes().any(|(_, hole)| track::is_rule(hole))
        {
            text += &self.row("first", "this stage builds on the course's Raft. Take it from a clone of the course, or from your instructor's checkpoint; your own Raft stays");
            return text + &self.command("run", "cargo grade take-raft --reference DIR");
        }
        let of_stage = self.course.stages.iter().find(|s| s.id == stage.id);
        let holes = of_stage.map(|s| s.holes.as_slice()).unwrap_or_default();
        let is_marked = milestones::is_marked(test);
        let next = holes.iter().find(|h| {
            self.holes.state(&h.id) == State::Unwritten || is_marked && h.id == test.after
        });
        let tripped = || {
            let id = test.outcome.hole.as_deref()?;
            self.course.hole(id).ok().map(|(_, hole)| hole)
        };
        // The next task is the first unwritten hole in course order, not the hole that the test
        // reached. A run of selected tests shows the hole that the test needs.
        let task = if report.partial { tripped().or(next) } else { next.or_else(tripped) };
        if let Some(hole) = task {
            let label = match (report.partial, green) {
                (true, _) => "needs",
                (false, 0) => "first",
                (false, _) => "next",
            };
            text += &self.row(label, &self.holes.describe(hole));
            let turns =
                of_stage.map_or(0, |s| s.tests.iter().filter(|t| t.after == hole.id).count());
            if turns > 0 {
                let turn = if turns == 1 { "turns" } else { "turn" };
                text += &self.row("then", &format!("{} {turn} green", count(turns, "test")));
            }
            text += &self.command("hint", &format!("cargo grade hint {}", hole.id));
        } else {
            text += &self.row("hole", test.outcome.hole.as_deref().unwrap_or("unknown"));
        }
        if !report.partial {
            text += &self.row("test", &test.name);
        }
        text += &self.row("rule", &test.rule);
        if is_marked {
            text += &self.row("so far", &test.outcome.broke);
            text.extend(test.outcome.facts.iter().map(|fact| self.row("fact", fact)));
        }
        // The test's own section may be a folded trap, which the student should meet first.
        let step = task.and_then(|hole| self.holes.step(&hole.id));
        text += &self.row("read", step.map_or(&test.reading, |step| &step.link));
        text += &self.command("again", &format!("cargo grade {}", stage.id.to_lowercase()));
        // Nothing is wrong yet, so leave the hint out. `cargo grade hint` starts with a question.
        text += &self.task(&test.name);
        text
    }

    /// The full description without its hint.
    fn task(&self, test: &str) -> String {
        let long = self.long_form(test);
        match long.split_once("\n  Hint:") {
            Some(("", _)) => String::new(),
            Some((task, _)) => format!("{}\n", task.trim_end()),
            None => long,
        }
    }

    /// The full description of a test: its doc comment in the suite.
    pub(crate) fn long_form(&self, test: &str) -> String {
        let described = self.course.test(test).ok().filter(|(_, test)| test.spot.is_some());
        let doc = match described {
            Some((_, test)) => test.doc.as_str(),
            None => self.docs.get(test).map(|d| d.trim()).unwrap_or_default(),
        };
        if doc.is_empty() {
            return String::new();
        }
        let mut text = String::from("\n");
        for line in fit::paragraphs(doc, self.paint.room(2)).lines() {
            text += &if line.is_empty() { "\n".to_owned() } else { format!("  {line}\n") };
        }
        text
    }

    /// A row with a command. It is never wrapped, so that it can be copied.
    pub(crate) fn command(&self, label: &str, command: &str) -> String {
        format!("  {}  {command}\n", self.paint.dim(format!("{label:<6}")))
    }

    /// A row `  label  text`, wrapped. Empty if there is no text.
    pub fn row(&self, label: &str, text: &str) -> String {
        if text.is_empty() {
            return String::new();
        }
        let mut out = String::new();
        let width = self.paint.room(10).min(WIDTH - 10);
        for (at, line) in text.lines().flat_map(|line| wrap(line, width)).enumerate() {
            let label = if at == 0 { label } else { "" };
            out += &format!("  {}  {line}\n", self.paint.dim(format!("{label:<6}")));
        }
        out
    }
}

/// Names the holes that are likely to have the mistake. Empty if there is no guess.
fn guess(holes: &[&Hole]) -> String {
    let places: Vec<_> = holes.iter().map(|h| format!("{} in {}", h.id, h.file)).collect();
    match &places[..] {
        [] => String::new(),
        [place] => format!("a guess: {place}"),
        _ => format!("a guess, the likeliest first:\n{}", places.join("\n")),
    }
}

fn when(test: &TestReport) -> String {
    let outcome = &test.outcome;
    let mut parts = vec![outcome.seed.unwrap_or(1).to_string()];
    if outcome.virtual_ms > 0 {
        parts.push(format!("virtual time {} ms", outcome.virtual_ms));
    }
    if outcome.inputs > 0 {
        let inputs = usize::try_from(outcome.inputs).unwrap_or(usize::MAX);
        parts.push(format!("after {}", count(inputs, "input")));
    }
    parts.join(", ")
}
