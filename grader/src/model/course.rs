//! The course as `grader/course.toml` describes it: stages, their holes, and their tests.
//!
//! The file defines the weights of the tests. Order matters: stages and holes are in the order in
//! which a student meets them, and the ladder fills them in this order.
//!
//! The parser is strict about form: an unknown field is an error, reported with its line. It does
//! not check the content. Empty hints and dead anchors are found by `cargo grade check`, so that
//! an unfinished course can already be graded.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use serde::Deserialize;
use sim_base::harness::former_names;

use crate::model::holes::Spot;
use crate::model::suggest::did_you_mean;

/// All stages, in course order.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Course {
    /// The version of the course. Every report contains it.
    pub version: String,
    /// The resources that a test may use.
    #[serde(default)]
    pub limits: Limits,
    #[serde(default, rename = "stage")]
    pub stages: Vec<Stage>,
}

/// The resources that one test process may use. A test that exceeds the memory limit fails. A test
/// that exceeds the time limit is undecided.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// The address space of each process, in MiB.
    pub memory_mib: u64,
    /// The time limit of one test, in seconds of wall-clock time. It is a multiple of the time that
    /// the reference needs.
    pub backstop_seconds: u64,
}

impl Default for Limits {
    fn default() -> Self {
        // The address space includes thread stacks and allocator arenas that are never used. So the
        // limit is higher than the memory that a test needs.
        Limits { memory_mib: 2048, backstop_seconds: 30 }
    }
}

/// One stage.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stage {
    /// The id, such as `2AB`. Students may type it in upper or lower case.
    pub id: String,
    /// The title, in one line.
    pub title: String,
    /// The package that contains the holes. Its test program `main` is built.
    pub package: String,
    /// The package of the test suite.
    pub suite: String,
    /// The name of the judge's binary, in the package of the suite.
    pub judge: String,
    /// The points that the stage is worth. A warm-up has 0, and so has a stage of an earlier hand-out.
    pub points: u32,
    /// True if the stage is extra credit. Its points do not count towards the 100 points of the
    /// course, and students can skip it. A warm-up is extra credit, too.
    #[serde(default)]
    pub extra: bool,
    /// The chapter, relative to `docs/src`.
    pub chapter: String,
    /// Files that the course provides. See [`crate::model::given`] for changes to them.
    #[serde(default)]
    pub given: Vec<String>,
    /// The holes, in the order in which students fill them.
    #[serde(default, rename = "hole")]
    pub holes: Vec<Hole>,
    /// The weight of each test that is not in `weights`.
    #[serde(default = "usual", rename = "weight")]
    pub usual_weight: u32,
    /// The weights of individual tests, by current or former name.
    #[serde(default)]
    pub weights: BTreeMap<String, u32>,
    /// The tests, in the order in which they start to pass. The tests of the
    /// [suites](crate::model::suites) are added when a workspace reads its course.
    #[serde(default, rename = "test")]
    pub tests: Vec<Test>,
}

/// A part of the code that the student writes.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Hole {
    /// The id, unique in the course. The markers contain it.
    pub id: String,
    /// The file that contains the hole in the reference. A student may move the code.
    pub file: String,
    /// The estimated time, in minutes.
    pub minutes: u32,
    /// Three hints: a question, where to look, and an outline.
    #[serde(default)]
    pub hints: Vec<String>,
}

/// One graded test.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Test {
    /// The name, such as `stage1::raw_get::an_absent_key_is_not_found`.
    pub name: String,
    /// The last hole, in course order, that the test needs. The test passes when this hole and all
    /// before it are filled.
    pub after: String,
    /// The weight of the test within its stage.
    pub weight: u32,
    /// The rule that the test checks, in one sentence.
    #[serde(default)]
    pub rule: String,
    /// The chapter to read, relative to `docs/src` (default: the stage's chapter).
    pub chapter: Option<String>,
    /// The number of public seeds. The test runs with the seeds from 1 to this number.
    #[serde(default = "one")]
    pub seeds: u64,
    /// The release that added the test, if solutions for an earlier release may fail it. Such
    /// solutions keep the test's points: see `grading::carried`.
    pub since: Option<String>,
    /// The full description for students who fail the test: why the rule matters, and a hint.
    #[serde(default)]
    pub doc: String,
    /// The place in the suite that describes the test, if there is one.
    #[serde(skip)]
    pub spot: Option<Spot>,
}

fn one() -> u64 {
    1
}

fn usual() -> u32 {
    1
}

impl Course {
    /// Parses the text of a `course.toml`.
    ///
    /// # Errors
    /// The text is not valid. The error names the problem and its line.
    pub fn parse(text: &str) -> Result<Self> {
        toml_edit::de::from_str(text)
            .map_err(|e| anyhow::anyhow!("{}", e.to_string().trim_end()))
            .context("grader/course.toml cannot be read")
    }

    /// Returns the selected stages in course order, or all stages if `asked` is empty. `2` selects
    /// all stages whose id begins with 2.
    ///
    /// # Errors
    /// A name matches no stage.
    pub fn select(&self, asked: &[String]) -> Result<Vec<&Stage>> {
        self.select_or_suggest(asked, &[])
    }

    /// Works like [`select`](Self::select), but the error may also suggest one of `commands`.
    pub(crate) fn select_or_suggest(
        &self,
        asked: &[String],
        commands: &[String],
    ) -> Result<Vec<&Stage>> {
        if self.stages.is_empty() {
            bail!("the course has no stages yet; add them to grader/course.toml");
        }
        let mut wanted: Vec<bool> =
            self.stages.iter().map(|stage| asked.is_empty() && !stage.is_on_request()).collect();
        for name in asked {
            for at in self.matching(name, commands)? {
                wanted[at] = true;
            }
        }
        Ok(self.stages.iter().zip(wanted).filter_map(|(s, wanted)| wanted.then_some(s)).collect())
    }

    fn matching(&self, name: &str, commands: &[String]) -> Result<Vec<usize>> {
        let typed = name.to_lowercase();
        let find = |fits: &dyn Fn(&str) -> bool| -> Vec<usize> {
            let ids = self.stages.iter().enumerate();
            ids.filter(|(_, s)| fits(&s.id.to_lowercase())).map(|(at, _)| at).collect()
        };
        let mut found = find(&|id| id == typed);
        if found.is_empty() && !typed.is_empty() {
            found = find(&|id| id.starts_with(&typed));
            let is_usual = |at: &usize| !self.stages[*at].is_on_request();
            // The open extra credit of a solved project must not hide that project's stages.
            let has_usual = found.iter().any(|at| is_usual(at) && !self.stages[*at].extra);
            found.retain(|at| is_usual(at) || !has_usual && self.stages[*at].is_earlier());
        }
        if found.is_empty() {
            let ids: Vec<&str> = self.stages.iter().map(|s| s.id.as_str()).collect();
            let known = ids.iter().copied().chain(commands.iter().map(String::as_str));
            bail!(
                "there is no stage `{name}`{}\nStages are: {}. `cargo grade list` shows what is in them.",
                did_you_mean(name, known),
                ids.join(", ")
            );
        }
        Ok(found)
    }

    /// Finds a test by its name, or by a part of it that matches no other test. Former names
    /// work, too.
    ///
    /// # Errors
    /// The name matches no test, or several.
    pub fn test(&self, name: &str) -> Result<(&Stage, &Test)> {
        let all = || self.stages.iter().flat_map(|s| s.tests.iter().map(move |t| (s, t)));
        let current = former_names::current(name);
        if let Some(exact) = all().find(|(_, t)| t.name == current) {
            return Ok(exact);
        }
        let near: Vec<_> = all().filter(|(_, t)| former_names::matches(&t.name, name)).collect();
        // Renaming another test must not make a working command ambiguous.
        let mut original =
            near.iter().filter(|(_, t)| former_names::original(&t.name).contains(name));
        if let (Some(only), None) = (original.next(), original.next()) {
            return Ok(*only);
        }
        match near[..] {
            [only] => Ok(only),
            [] => bail!(
                "there is no test `{name}`{}\n`cargo grade list STAGE` shows the tests of a stage.",
                did_you_mean(name, all().map(|(_, t)| t.name.as_str()))
            ),
            [..] => bail!(
                "`{name}` matches {} tests:\n{}\nType more of the name, so that it matches only one.",
                near.len(),
                near.iter().map(|(_, t)| format!("  {}", t.name)).collect::<Vec<_>>().join("\n")
            ),
        }
    }

    /// Finds a hole by its id, in upper or lower case.
    ///
    /// # Errors
    /// The id matches no hole.
    pub fn hole(&self, id: &str) -> Result<(&Stage, &Hole)> {
        let fits = |hole: &Hole| hole.id.eq_ignore_ascii_case(id);
        self.holes().find(|(_, hole)| fits(hole)).with_context(|| {
            format!(
                "there is no hole `{id}`{}\n`cargo grade list` shows all holes.",
                did_you_mean(id, self.holes().map(|(_, h)| h.id.as_str()))
            )
        })
    }

    /// All holes, in course order.
    pub fn holes(&self) -> impl Iterator<Item = (&Stage, &Hole)> {
        self.stages.iter().flat_map(|s| s.holes.iter().map(move |h| (s, h)))
    }

    /// The packages that students write in, in course order and without duplicates.
    pub fn packages(&self) -> Vec<&str> {
        let mut packages: Vec<&str> = Vec::new();
        for stage in &self.stages {
            if !packages.contains(&stage.package.as_str()) {
                packages.push(&stage.package);
            }
        }
        packages
    }
}

impl Stage {
    /// The place that explains a test's rule: `docs/src/chapter-1.md#anchor`.
    pub fn reading(&self, test: &Test) -> String {
        format!("docs/src/{}", test.chapter.as_ref().unwrap_or(&self.chapter))
    }

    /// The value of the stage: `8 points`, `4 points of extra credit` or `no points`.
    pub fn worth(&self) -> String {
        match (self.points, self.extra) {
            (0, _) => "no points".into(),
            (points, true) => format!("{points} points of extra credit"),
            (points, false) => format!("{points} points"),
        }
    }

    /// Returns true if the stage runs only when it is named. It belongs to an earlier hand-out, or it
    /// has no hole whose call would show that a student has not started it.
    pub fn is_on_request(&self) -> bool {
        self.is_earlier()
            || self.extra && self.points == 0 && self.holes.is_empty() && !self.tests.is_empty()
    }

    /// Returns true if a starter has the stage only so that students can still run it.
    pub(crate) fn is_earlier(&self) -> bool {
        self.points == 0 && !self.extra
    }

    /// Returns true if the stage counts towards the course's points.
    pub(crate) fn is_required(&self) -> bool {
        self.points > 0 && !self.extra
    }

    /// The sum of the weights of all tests.
    pub fn weight(&self) -> u32 {
        self.tests.iter().map(|t| t.weight).sum()
    }
}
