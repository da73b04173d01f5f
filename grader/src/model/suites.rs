//! Reads the graded tests from the sources of the test suites.
//!
//! A test is described next to its function:
//!
//! ```text
//! // graded: 2AC after 2AC.on_persist, seeds 8, chapter-2ac.md#ready
//! /// An entry is handed out only when it is durable.
//! ///
//! /// Why that matters, and a hint.
//! fn an_entry_waits_for_the_disk(run: &mut World) -> Outcome {
//! ```
//!
//! The first paragraph of the doc comment is the rule. The rest explains a failure. The line above
//! the doc comment names the stage and the last hole that the test needs. It may also contain:
//!
//! - the number of public seeds (default: 1);
//! - the chapter to read (default: the stage's chapter);
//! - `since VERSION`, if the test was added after 0.1.0 and older solutions may fail it.
//!
//! The weights are in `grader/course.toml`, next to the points of the stage.
//!
//! The sources are read as text, so the tests can be listed and explained even if a suite does not
//! compile.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use sim_base::harness::former_names;

use crate::model::course::{Course, Test};
use crate::model::holes::Spot;
use crate::model::tree;
use crate::model::workspace::Workspace;

/// The beginning of the line above a graded test.
const GRADED: &str = "// graded: ";

/// The beginning of a box in which a chapter explains one of TiKV's additions.
const ADDITIONS: &str = "<summary>What TiKV adds";

/// The modules of a stage that come before its others, because their failures are easier to read.
const SMALL: [&str; 2] = ["unit", "scripted"];

/// A test found in a suite, with the stage that it names.
#[derive(Debug, Clone)]
pub struct Found {
    pub stage: String,
    /// The test. It has the default weight at first.
    pub test: Test,
}

/// Adds the tests of all suites to the stages of a course, sorted by the holes that they need.
/// Within a hole, the tests of the plain rules come before those of TiKV's additions. Returns the
/// tests whose stage is not in the course.
///
/// # Errors
/// A source cannot be read, or a description has the wrong format. The error names the location.
pub fn add(workspace: &Workspace, course: &mut Course) -> Result<Vec<Found>> {
    let packages = workspace.packages()?;
    let suites: BTreeSet<String> = course.stages.iter().map(|stage| stage.suite.clone()).collect();
    let order: BTreeMap<String, usize> =
        course.holes().enumerate().map(|(at, (_, hole))| (hole.id.clone(), at)).collect();
    let additions = additions(workspace, course);
    let mut strays = Vec::new();
    for suite in suites {
        let Some(folder) = packages.get(&suite) else { continue };
        let mut tests = read(workspace, &format!("{folder}/src"))?;
        tests.sort_by_key(|Found { test, .. }| {
            let hole = order.get(&test.after).copied().unwrap_or(usize::MAX);
            let is_addition = test.chapter.as_ref().is_some_and(|link| additions.contains(link));
            // A comparison with a model covers the additions, too, and explains them less well.
            (hole, is_addition || test.name.contains("::model::"))
        });
        for found in tests {
            let stage = course.stages.iter_mut().find(|s| s.id == found.stage && s.suite == suite);
            match stage {
                Some(stage) => {
                    let names = former_names::all(&found.test.name);
                    let weight = names.filter_map(|name| stage.weights.get(name)).last().copied();
                    let weight = weight.unwrap_or(stage.usual_weight);
                    stage.tests.push(Test { weight, ..found.test });
                }
                // A starter with only some stages still has the suites of all stages.
                None => strays.push(found),
            }
        }
    }
    Ok(strays)
}

/// Returns the links into the chapters' boxes "What TiKV adds", as `CHAPTER#ANCHOR`.
fn additions(workspace: &Workspace, course: &Course) -> BTreeSet<String> {
    let chapters: BTreeSet<&String> = course.stages.iter().map(|stage| &stage.chapter).collect();
    let mut links = BTreeSet::new();
    for chapter in chapters {
        // A submission needs no book, and the order of its tests changes no points.
        let page = workspace.read(&format!("docs/src/{chapter}")).unwrap_or_default();
        for rest in page.split(ADDITIONS).skip(1) {
            let content = rest.split_once("</details>").map_or(rest, |(content, _)| content);
            let anchors = content.split("<a id=\"").skip(1).filter_map(|tag| tag.split_once('"'));
            links.extend(anchors.map(|(anchor, _)| format!("{chapter}#{anchor}")));
        }
    }
    links
}

/// Returns the tests in a source folder, in the order in which the suite runs them.
pub fn read(workspace: &Workspace, folder: &str) -> Result<Vec<Found>> {
    let mut files = tree::rust_files(&workspace.root, folder)?;
    let texts: BTreeMap<String, String> = files
        .iter()
        .map(|file| Ok((file.clone(), workspace.read(file)?)))
        .collect::<Result<_>>()?;
    files.sort_by_cached_key(|file| place(&texts, folder, file));
    let mut tests = Vec::new();
    for file in files {
        let inner = file.strip_prefix(folder).unwrap_or(&file).trim_start_matches('/');
        let module = inner.trim_end_matches(".rs").trim_end_matches("/mod").replace('/', "::");
        tests.extend(parse(&file, &module, &texts[&file])?);
    }
    Ok(tests)
}

/// Returns the position of a file's tests. A module runs the tests of its children in the order of
/// its calls of `child::tests()`.
fn place(texts: &BTreeMap<String, String>, folder: &str, file: &str) -> Vec<usize> {
    let inner = file.strip_prefix(folder).unwrap_or(file).trim_start_matches('/');
    let inner = inner.trim_end_matches(".rs").trim_end_matches("/mod");
    let (mut parent, mut place) = (folder.to_owned(), Vec::new());
    for module in inner.split('/') {
        let above =
            ["lib.rs", "mod.rs"].iter().find_map(|name| texts.get(&format!("{parent}/{name}")));
        let call = format!("{module}::tests()");
        let called = || above.and_then(|text| text.find(&call)).unwrap_or(usize::MAX);
        place.push(SMALL.iter().position(|small| *small == module).unwrap_or_else(called));
        parent = format!("{parent}/{module}");
    }
    place
}

/// Returns the tests of one source file.
///
/// # Errors
/// A description has the wrong format.
pub fn parse(file: &str, module: &str, text: &str) -> Result<Vec<Found>> {
    let lines: Vec<&str> = text.lines().collect();
    let mut tests = Vec::new();
    for (at, line) in lines.iter().enumerate() {
        let Some(description) = line.trim_start().strip_prefix(GRADED) else { continue };
        let spot = Spot { file: file.to_owned(), line: at + 1 };
        let rest = &lines[at + 1..];
        let doc: Vec<&str> = rest
            .iter()
            .map_while(|line| line.trim_start().strip_prefix("///"))
            .map(|line| line.strip_prefix(' ').unwrap_or(line))
            .collect();
        let function = rest[doc.len()..]
            .iter()
            .find(|line| !line.trim_start().starts_with("#["))
            .and_then(|line| line.split_once("fn ")?.1.split(['(', '<']).next())
            .with_context(|| {
                format!("{spot}: a function must follow `{GRADED}` and its doc comment")
            })?;
        let mut found = describe(description).with_context(|| {
            format!("{spot}: expected `{GRADED}STAGE after HOLE, seeds N, CHAPTER#ANCHOR`")
        })?;
        let doc = doc.join("\n");
        let (rule, more) = doc.split_once("\n\n").unwrap_or((&doc, ""));
        found.test.name = format!("{module}::{function}");
        found.test.rule = rule.split_whitespace().collect::<Vec<_>>().join(" ");
        found.test.doc = more.trim().to_owned();
        found.test.spot = Some(spot);
        tests.push(found);
    }
    Ok(tests)
}

/// Parses a description such as `2AC after 2AC.on_persist, seeds 8, chapter-2ac.md#ready`.
fn describe(text: &str) -> Result<Found> {
    let mut parts = text.split(',').map(str::trim);
    let (stage, after) =
        parts.next().and_then(|part| part.split_once(" after ")).context("the hole is missing")?;
    let mut test = Test {
        name: String::new(),
        after: after.to_owned(),
        weight: 1,
        rule: String::new(),
        chapter: None,
        seeds: 1,
        since: None,
        doc: String::new(),
        spot: None,
    };
    for part in parts {
        match part.split_once(' ') {
            Some(("seeds", seeds)) => {
                test.seeds = seeds.parse().with_context(|| format!("`{seeds}` is not a number"))?;
            }
            Some(("since", version)) => test.since = Some(version.to_owned()),
            None if part.contains(".md") => test.chapter = Some(part.to_owned()),
            _ => anyhow::bail!("`{part}` is not `seeds N`, `since VERSION` or a chapter"),
        }
    }
    Ok(Found { stage: stage.to_owned(), test })
}
