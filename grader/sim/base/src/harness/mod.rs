//! The command line that `cargo test`, `cargo grade` and the judge share.
//!
//! A suite is a list of [`Test`]s, used by two one-line programs. The test program of the student's
//! crate calls [`run_tests`] with a function that creates a subject. The judge calls [`run_judge`].
//! Both have these commands:
//!
//! - `grade TEST --seeds 1,2 [--subject PATH] [--trace FILE] [--brief]` runs one test and prints
//!   the verdict as a line of JSON (`report`). The exit code is 0 (pass), 1 (fail), 2 (undecided)
//!   or 3 (wrong usage). If a seed fails in a simulated world, it runs again to check that the
//!   failure repeats, and to shorten the plan. `--brief` disables this. `--trace` writes the trace
//!   of the last run.
//! - `tests` lists the tests with their rules, as JSON lines.
//! - `fingerprints` (test program only) prints each test's original name, and its verdict and the
//!   hash of its inputs and effects with seed 1. A change that only moves code, or only changes the
//!   text of a trace, must not change them.
//! - `subject [STAGE]` (test program only) answers the judge's inputs, with the protocol of this
//!   stage.
//! - All other arguments (test program only) are those that `cargo test` passes on. `libtest-mimic`
//!   handles them.
//!
//! A test's doc comment is the long form of its failure message. [`tests!`](crate::tests) reads it
//! from the source file. So students see exactly the text that the author wrote above the function.

mod args;
mod fingerprint;
pub mod former_names;
mod open_call;
pub mod output;
pub mod panics;
mod report;
mod run;

use std::path::PathBuf;
use std::process::ExitCode;

use libtest_mimic::Completion;

use crate::failure::{Failure, Outcome};
use crate::link::{InProcess, Launch, Process, serve, take_machine_fault};
use crate::seam::{Protocol, Subject};
use crate::trace::first_difference;
use args::Command;
pub use args::{SECRET_ARGS, Show};
use fingerprint::Fingerprint;
pub use open_call::OPEN_CALL;
pub use run::{Findings, Run};

/// A graded test: a rule, and a function that checks it through the seam.
pub struct Test<P: Protocol> {
    /// The path of the function without its crate, such as
    /// `stage1::raw_get::an_absent_key_is_not_found`.
    pub name: String,
    /// The text of the source file with the function.
    pub source: &'static str,
    /// The function that runs the test.
    pub run: fn(&mut Run<'_, P>) -> Outcome,
}

impl<P: Protocol> Test<P> {
    /// Returns the doc comment of the function: the rule, the reason, and perhaps a hint.
    pub fn doc(&self) -> String {
        // Read only on request, because subjects start thousands of times and never need it.
        doc_of(self.source, self.name.rsplit("::").next().unwrap_or_default())
    }
}

/// Lists the tests of a file: `tests!("raw_get.rs": name, name, ...)`. For graded tests,
/// `holes::graded_tests!` writes this list.
///
/// The file name must be that of the file with this call. The doc comments are read from it.
#[macro_export]
macro_rules! tests {
    ($file:literal: $($name:ident),+ $(,)?) => {
        vec![$($crate::harness::Test {
            name: $crate::harness::test_name(module_path!(), stringify!($name)),
            source: include_str!($file),
            run: $name,
        }),+]
    };
}

/// Returns the name of a test: `some_suite::stage1::raw_get` and `name` become
/// `stage1::raw_get::name`.
pub fn test_name(module: &str, name: &str) -> String {
    match module.split_once("::") {
        Some((_, path)) => format!("{path}::{name}"),
        None => name.to_owned(),
    }
}

/// Returns the doc comment above `fn name(` in a source file, or an empty string.
pub fn doc_of(source: &str, name: &str) -> String {
    let lines: Vec<&str> = source.lines().collect();
    let head = format!("fn {name}(");
    let Some(at) = lines.iter().position(|line| line.trim_start().starts_with(&head)) else {
        return String::new();
    };
    let mut doc: Vec<&str> = lines[..at]
        .iter()
        .rev()
        .map_while(|line| line.trim_start().strip_prefix("///"))
        .map(|line| line.strip_prefix(' ').unwrap_or(line))
        .collect();
    doc.reverse();
    doc.join("\n")
}

/// The main function of the test program: runs a suite with subjects in this process.
pub fn run_tests<P: Protocol, S: Subject<P> + 'static>(
    tests: Vec<Test<P>>,
    make: fn() -> S,
) -> ExitCode {
    run_suites(vec![suite(tests, make)])
}

/// Like [`run_tests`], for a crate whose stages have different protocols.
pub fn run_suites(suites: Vec<Box<dyn Suite>>) -> ExitCode {
    match args::parse(std::env::args().skip(1)) {
        Command::Subject(of) => subject(&suites, of.as_deref()),
        Command::List => list(suites.iter().flat_map(|suite| suite.rules())),
        Command::Fingerprints => {
            suites
                .iter()
                .flat_map(|suite| suite.fingerprints())
                .for_each(|line| println!("{line}"));
            ExitCode::SUCCESS
        }
        Command::Grade { subject: Some(_), .. } | Command::Grade { mute: true, .. } => {
            args::usage("this is the test program: --subject and --mute are for the judge")
        }
        Command::Grade { test, seeds, subject: None, show, .. } => {
            first(suites.iter().map(|suite| suite.grade(&test, &seeds, None, &show)), &test)
        }
        Command::Bad(why) => args::usage(&why),
        Command::Libtest => {
            let mut arguments = libtest_mimic::Arguments::from_args();
            let trials: Vec<_> = suites.into_iter().flat_map(Suite::trials).collect();
            filter_by_all_names(&mut arguments, &trials);
            libtest_mimic::run(&arguments, trials).exit_code()
        }
    }
}

// Makes the filters of `cargo test` match former names, too. `libtest-mimic` knows one name per
// test, so the filters are replaced by the exact list of tests to skip.
fn filter_by_all_names(arguments: &mut libtest_mimic::Arguments, trials: &[libtest_mimic::Trial]) {
    let matches = |name: &str, filter: &str| {
        if arguments.exact {
            former_names::current(filter) == name
        } else {
            former_names::matches(name, filter)
        }
    };
    let skipped = trials.iter().map(libtest_mimic::Trial::name).filter(|name| {
        arguments.filter.as_ref().is_some_and(|filter| !matches(name, filter))
            || arguments.skip.iter().any(|filter| matches(name, filter))
    });
    arguments.skip = skipped.map(str::to_owned).collect();
    (arguments.filter, arguments.exact) = (None, true);
}

/// The main function of the judge: runs a suite with subjects behind a pipe. It links no student
/// code.
pub fn run_judge<P: Protocol>(tests: Vec<Test<P>>) -> ExitCode {
    run_judges(&[judged(tests)])
}

/// Like [`run_judge`], for a crate whose stages have different protocols.
pub fn run_judges(suites: &[Box<dyn Judged>]) -> ExitCode {
    match args::parse(std::env::args().skip(1)) {
        Command::List => list(suites.iter().flat_map(|suite| suite.rules())),
        Command::Grade { test, seeds, subject: Some(path), mute, show } => {
            let program = Some(Program { path: &path, mute });
            first(suites.iter().map(|suite| suite.grade(&test, &seeds, program, &show)), &test)
        }
        Command::Grade { subject: None, .. } => {
            args::usage("the judge needs --subject PATH, the test program of a submission")
        }
        Command::Bad(why) => args::usage(&why),
        Command::Subject(_) | Command::Fingerprints | Command::Libtest => {
            args::usage("the judge understands grade and tests")
        }
    }
}

// Runs the subject of the suite that the judge names, or else of the first suite.
fn subject(suites: &[Box<dyn Suite>], of: Option<&str>) -> ExitCode {
    let asked = suites.iter().find(|suite| of.is_none_or(|of| suite.has(of)));
    let Some(suite) = asked else {
        return args::usage(&format!("this program has no suite {:?}", of.unwrap_or_default()));
    };
    match suite.serve() {
        Ok(()) => ExitCode::SUCCESS,
        Err(e) => {
            eprintln!("the subject lost its connection to the judge: {e}");
            ExitCode::FAILURE
        }
    }
}

fn list<'a>(tests: impl Iterator<Item = (&'a str, String)>) -> ExitCode {
    tests.for_each(|(name, doc)| report::listed(name, &doc));
    ExitCode::SUCCESS
}

fn first(mut verdicts: impl Iterator<Item = Option<ExitCode>>, test: &str) -> ExitCode {
    let unknown = || args::usage(&format!("there is no test called {test}; `tests` lists them"));
    verdicts.find_map(|verdict| verdict).unwrap_or_else(unknown)
}

/// The program of a subject behind a pipe.
#[derive(Debug, Clone, Copy)]
pub struct Program<'a> {
    /// The path of the program.
    pub path: &'a std::path::Path,
    /// Discard its answers (see [`Process::mute`]).
    pub mute: bool,
}

/// The tests of one protocol, without a subject.
pub trait Judged {
    /// Returns the name of each test.
    fn names(&self) -> Vec<&str>;
    /// Returns the name and the rule of each test.
    fn rules(&self) -> Vec<(&str, String)>;
    /// Runs a test with the subject at `program`, or with one in this process. Returns `None` if
    /// there is no such test.
    fn grade(
        &self,
        test: &str,
        seeds: &[u64],
        program: Option<Program<'_>>,
        show: &Show,
    ) -> Option<ExitCode>;
    /// Returns true if there are tests of `module`, such as `stage3a`.
    fn has(&self, module: &str) -> bool {
        // Each subject asks this when it starts, so the table is read only once.
        let names = self.names();
        let mut former = former_names::table().iter().filter(|(old, _)| old.starts_with(module));
        names.iter().any(|name| name.starts_with(module) && suite_of(name) == module)
            || former.any(|(old, current)| suite_of(old) == module && names.contains(current))
    }
}

/// The tests of one protocol, with a subject.
pub trait Suite: Judged {
    /// Answers a judge on standard input and output.
    ///
    /// # Errors
    /// If the pipe breaks.
    fn serve(&self) -> std::io::Result<()>;
    /// Returns the tests for `cargo test`.
    fn trials(self: Box<Self>) -> Vec<libtest_mimic::Trial>;
    /// Runs each test, and returns the lines of the command `fingerprints`.
    fn fingerprints(&self) -> Vec<String> {
        Vec::new()
    }
}

/// Combines tests with a subject, for [`run_suites`].
pub fn suite<P: Protocol, S: Subject<P> + 'static>(
    tests: Vec<Test<P>>,
    make: fn() -> S,
) -> Box<dyn Suite> {
    Box::new(Bound { tests, make })
}

/// Wraps tests without a subject, for [`run_judges`].
pub fn judged<P: Protocol>(tests: Vec<Test<P>>) -> Box<dyn Judged> {
    Box::new(Unbound { tests })
}

struct Bound<P: Protocol, S> {
    tests: Vec<Test<P>>,
    make: fn() -> S,
}

struct Unbound<P: Protocol> {
    tests: Vec<Test<P>>,
}

impl<P: Protocol, S: Subject<P> + 'static> Judged for Bound<P, S> {
    fn names(&self) -> Vec<&str> {
        names(&self.tests)
    }

    fn rules(&self) -> Vec<(&str, String)> {
        rules(&self.tests)
    }

    fn grade(
        &self,
        test: &str,
        seeds: &[u64],
        _: Option<Program<'_>>,
        show: &Show,
    ) -> Option<ExitCode> {
        grade(&self.tests, test, seeds, &InProcess(self.make), show)
    }
}

impl<P: Protocol, S: Subject<P> + 'static> Suite for Bound<P, S> {
    fn serve(&self) -> std::io::Result<()> {
        serve(self.make)
    }

    fn trials(self: Box<Self>) -> Vec<libtest_mimic::Trial> {
        trials(self.tests, self.make)
    }

    fn fingerprints(&self) -> Vec<String> {
        let line = |test: &Test<P>| {
            let launch = InProcess(self.make);
            let fingerprint = Fingerprint::new(&launch);
            // The run is recorded, so that an input that is sent only for the trace counts, too.
            let Ended { outcome, findings, .. } = run_once(test, 1, &fingerprint, true, false);
            let mut hash = fingerprint.hash();
            hash.number(findings.hash.unwrap_or_default());
            let verdict = if outcome.is_ok() { "pass" } else { "fail" };
            format!("{} {verdict} {:016x}", former_names::original(&test.name), hash.finish())
        };
        self.tests.iter().map(line).collect()
    }
}

impl<P: Protocol> Judged for Unbound<P> {
    fn names(&self) -> Vec<&str> {
        names(&self.tests)
    }

    fn rules(&self) -> Vec<(&str, String)> {
        rules(&self.tests)
    }

    fn grade(
        &self,
        test: &str,
        seeds: &[u64],
        program: Option<Program<'_>>,
        show: &Show,
    ) -> Option<ExitCode> {
        let Program { path, mute } = program?;
        let suite = suite_of(former_names::current(test)).to_owned();
        let launch = Process { program: path.to_owned(), suite, mute };
        grade(&self.tests, test, seeds, &launch, show)
    }
}

fn names<P: Protocol>(tests: &[Test<P>]) -> Vec<&str> {
    tests.iter().map(|test| test.name.as_str()).collect()
}

fn rules<P: Protocol>(tests: &[Test<P>]) -> Vec<(&str, String)> {
    tests.iter().map(|test| (test.name.as_str(), test.doc())).collect()
}

/// The modules of a stage whose tests have a protocol of their own.
const OWN_PROTOCOL: [&str; 4] = ["hooks", "replicated", "scripted", "unit"];

/// Returns the suite of a test: `stage3a` for `stage3a::transfer::x`, and `stage2b::unit` for
/// `stage2b::unit::log::x`. A subject learns no more about the test that it answers.
fn suite_of(test: &str) -> &str {
    let (stage, rest) = test.split_once("::").unwrap_or((test, ""));
    match rest.split_once("::") {
        Some((module, _)) if OWN_PROTOCOL.contains(&module) => {
            &test[..stage.len() + 2 + module.len()]
        }
        _ => stage,
    }
}

fn grade<P: Protocol>(
    tests: &[Test<P>],
    name: &str,
    seeds: &[u64],
    launch: &dyn Launch<P>,
    show: &Show,
) -> Option<ExitCode> {
    let current = former_names::current(name);
    let test = tests.iter().find(|test| test.name == current)?;
    let mut total = report::Total::default();
    let mut ended = Ended::default();
    for (at, &seed) in seeds.iter().enumerate() {
        if at > 0 {
            output::next_run();
        }
        ended = run_to_the_end(test, seed, launch, show);
        total.add(&ended.findings);
        if ended.outcome.is_err() {
            break;
        }
    }
    let written =
        show.trace.as_ref().and_then(|path| report::write_trace(path, &ended.findings.trace));
    Some(report::verdict(name, &total, &ended, written))
}

/// The verdict of a seed, with details for the report.
struct Ended {
    seed: u64,
    outcome: Outcome,
    findings: Findings,
    /// After a failure: the lines of [`Run::describe_state`].
    state: Vec<String>,
    /// The first difference from a second run of the same seed, if there is one.
    differs: Option<String>,
}

impl Default for Ended {
    fn default() -> Self {
        let findings = Findings::default();
        Ended { seed: 0, outcome: Ok(()), findings, state: Vec::new(), differs: None }
    }
}

// Runs a seed. If it fails in a simulated world, runs it again with a trace, and shortens the plan.
fn run_to_the_end<P: Protocol>(
    test: &Test<P>,
    seed: u64,
    launch: &dyn Launch<P>,
    show: &Show,
) -> Ended {
    let first = run_once(test, seed, launch, show.trace.is_some(), false);
    // An unwritten hole needs no investigation.
    let looks = |failure: &Failure| {
        !matches!(failure, Failure::Undecided { .. }) && failure.hole().is_none()
    };
    let failed = first.outcome.as_ref().is_err_and(looks);
    if !failed || show.brief || first.findings.hash.is_none() {
        return first;
    }
    output::next_run();
    let second = run_once(test, seed, launch, true, true);
    if second.outcome.is_err() && second.findings.hash == first.findings.hash {
        return second;
    }
    output::next_run();
    let (trace, third) = (second.findings.trace, run_once(test, seed, launch, true, false));
    let where_ = first_difference(&trace, &third.findings.trace);
    let passed = (second.outcome.is_ok() || third.outcome.is_ok())
        .then(|| "The test passed when it ran again with this seed.".to_owned());
    let differs = passed.into_iter().chain(where_).reduce(|passed, place| passed + "\n" + &place);
    let differs = differs.unwrap_or_else(|| "the runs had different lengths".into());
    Ended { findings: Findings { trace, ..first.findings }, differs: Some(differs), ..first }
}

fn run_once<P: Protocol>(
    test: &Test<P>,
    seed: u64,
    launch: &dyn Launch<P>,
    record: bool,
    shrink: bool,
) -> Ended {
    let mut run = Run::new(seed, &test.name, launch);
    (run.record, run.shrink) = (record, shrink);
    // The link catches panics of the subject. So this panic is the suite's own fault, and must not
    // count against the student.
    let outcome = panics::catch(|| (test.run)(&mut run)).unwrap_or_else(|panic| {
        Err(Failure::Undecided {
            why: format!("the test itself panicked at {}: {}", panic.at, panic.message),
        })
    });
    // A test may expect an error of the subject, or reword it.
    let outcome = take_machine_fault().map_or(outcome, Err);
    let mut state = std::mem::take(&mut run.state);
    state.retain(|_| outcome.as_ref().is_err_and(|failure| failure.hole().is_none()));
    let findings = run.into_findings(outcome.as_ref().err(), &state);
    Ended { seed, outcome, findings, state, differs: None }
}

/// The seeds that plain `cargo test` runs. `course.toml` defines the number for `cargo grade`.
const LIBTEST_SEEDS: std::ops::RangeInclusive<u64> = 1..=2;

/// The modules of the warm-up and of the extra credit. The required work must be enough for plain
/// `cargo test`, so it ignores a test of these that reaches an unwritten hole.
pub const OPTIONAL_STAGES: [&str; 4] = ["stage0", "stage2x", "stage3x", "stage4d"];

fn trials<P: Protocol, S: Subject<P> + 'static>(
    tests: Vec<Test<P>>,
    make: fn() -> S,
) -> Vec<libtest_mimic::Trial> {
    tests
        .into_iter()
        .map(|test| {
            libtest_mimic::Trial::ignorable_test(test.name.clone(), move || {
                for seed in LIBTEST_SEEDS {
                    // One seed records a trace, because that must not change the verdict.
                    let show = Show { trace: (seed == 2).then(PathBuf::new), brief: false };
                    let ended = run_to_the_end(&test, seed, &InProcess(make), &show);
                    let Err(failure) = &ended.outcome else { continue };
                    let stage = test.name.split("::").next().unwrap_or_default();
                    if let Some(hole) = failure.hole().filter(|_| OPTIONAL_STAGES.contains(&stage))
                    {
                        return Ok(Completion::ignored_with(format!("hole {hole} is not written")));
                    }
                    return Err(report::text(&test, seed, failure, &ended).into());
                }
                Ok(Completion::Completed)
            })
        })
        .collect()
}
