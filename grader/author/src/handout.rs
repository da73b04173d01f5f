//! `cargo grade handout DIR`: makes a starter, the workspace that students get.
//!
//! The starter is created in memory from the reference, checked, and only then written. The same
//! input gives the same bytes. These are the rules for each file:
//!
//! - Sources of student packages: the solutions are [cut](grader::model::cut). The crate's root
//!   gets the function `hole` and the few `allow`s that cut code needs.
//! - The [guides](show_guides) of the first stages, or of all, go into the documentation of their
//!   holes.
//! - Files that only authors need are left out, and so are projects without a graded stage. The
//!   workspace's manifest, its lock file and the book's summaries are changed accordingly.
//! - [Private tests](private_tests) are left out.
//! - Both READMEs and `AGENTS.md` are written for the student. `grader/base.json` records the
//!   files (see [`grader::model::base`]). All other files are copied byte for byte.
//!
//! A [`Scope`] makes smaller starters: with fewer stages, or as a *checkpoint*, whose earlier
//! stages are already solved. A checkpoint keeps the markers in its solved sources, so that
//! each command can tell [what came solved](grader::model::checkpoint). The stages before the graded
//! ones stay in the course without points, and run only on request.
//!
//! The last check does not rely on the cutting. It takes the lines between the markers as plain
//! text, and searches the whole result for each of them. A line that also appears outside of
//! markers in some source is not a secret. Any other line is a leak, and then nothing is written.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use aho_corasick::{AhoCorasick, PatternID};
use anyhow::{Context, Result, bail};
use grader::generate::bugs;
use grader::generate::packages::show_guides;
use grader::grading::cargo_build;
use grader::model::base::{BASE, Base};
use grader::model::course::{Course, Stage};
use grader::model::cut::Cut;
use grader::model::dependencies;
use grader::model::manifest;
use grader::model::markers;
use grader::model::private_tests;
use grader::model::track;
use grader::model::tree::{self, Files};
use grader::model::workspace::{COURSE, Workspace};
use toml_edit::{DocumentMut, Item, Table};

use super::readme;

use grader::cli::author::Assistant;
use grader::generate::packages::cut_package;
use grader::model::tree::{leave_out_authors_parts, refuse_occupied};

/// The folders of the book's English and Chinese pages. Each has a table of contents.
const BOOKS: [&str; 2] = ["docs/src", "docs/src/zh"];

/// Lines up to this length (in characters) are too common to identify a solution.
const TELLING: usize = 24;

/// The part of the course to hand out. The default is all of it.
#[derive(Debug, Clone, Default)]
pub struct Scope {
    /// Include only the stages up to this one.
    pub until: Option<String>,
    /// Include only these stages (empty: all).
    pub stages: Vec<String>,
    /// The first unsolved stage. Earlier stages come solved, with their bugs for `grade bughunt`.
    pub checkpoint: Option<String>,
    /// The rules for coding assistants.
    pub assistant: Assistant,
}

impl Scope {
    /// The stages in the starter's course.
    ///
    /// # Errors
    /// A name matches no stage.
    pub fn graded<'a>(&self, course: &'a Course) -> Result<Vec<&'a Stage>> {
        let mut stages = course.select(&self.stages)?;
        if let Some(until) = &self.until {
            let last = course.select(std::slice::from_ref(until))?;
            let last = last.last().map(|s| s.id.as_str());
            let keep =
                1 + course.stages.iter().position(|s| Some(s.id.as_str()) == last).unwrap_or(0);
            let within = |id: &str| course.stages[..keep].iter().any(|s| s.id == id);
            stages.retain(|s| within(&s.id));
        }
        Ok(stages)
    }

    /// The stages that are already solved: those before the checkpoint, except for the warm-up.
    /// No stage builds on that.
    ///
    /// # Errors
    /// A name matches no stage.
    pub(crate) fn solved<'a>(&self, course: &'a Course) -> Result<&'a [Stage]> {
        let Some(checkpoint) = &self.checkpoint else { return Ok(&[]) };
        let first = course.select(std::slice::from_ref(checkpoint))?;
        let first = first.first().map(|s| s.id.as_str());
        let at = course.stages.iter().position(|s| Some(s.id.as_str()) == first);
        let before = &course.stages[..at.unwrap_or(0)];
        Ok(&before[before.iter().take_while(|stage| is_warm_up(stage)).count()..])
    }

    /// Grades only the warm-up and the stages from the checkpoint on. So the extra credit of a solved
    /// project runs on request, as that project does.
    ///
    /// # Errors
    /// The checkpoint matches no stage.
    pub(crate) fn without_solved_stages(self, course: &Course) -> Result<Self> {
        let solved = self.solved(course)?;
        let open = || course.stages.iter().filter(|s| solved.iter().all(|given| given.id != s.id));
        let Some(first) = open().find(|s| !is_warm_up(s)).filter(|_| !solved.is_empty()) else {
            return Ok(self);
        };
        // Extra credit stands at the end of the course, so its id tells its place.
        let stages = open().filter(|s| (is_warm_up(s) || s.id >= first.id) && !s.is_on_request());
        Ok(Scope { stages: stages.map(|stage| stage.id.clone()).collect(), ..self })
    }

    /// The stages before the last graded one that are neither graded nor solved. Tests that need
    /// their code fail until the student adds it.
    ///
    /// # Errors
    /// A name matches no stage.
    pub fn missing<'a>(&self, course: &'a Course) -> Result<Vec<&'a str>> {
        let solved = self.solved(course)?;
        let open = |s: &&Stage| !s.extra && solved.iter().all(|solved| solved.id != s.id);
        Ok(self.earlier(course)?.into_iter().filter(open).map(|s| s.id.as_str()).collect())
    }

    /// The stages that are not graded, but that a student has met before the last graded one.
    fn earlier<'a>(&self, course: &'a Course) -> Result<Vec<&'a Stage>> {
        let graded = self.graded(course)?;
        // Extra credit stands at the end of the course, so its id tells its place.
        let last = graded.iter().map(|stage| &stage.id).max();
        let is_earlier = |s: &&Stage| Some(&s.id) < last && graded.iter().all(|g| g.id != s.id);
        Ok(course.select(&[])?.into_iter().filter(is_earlier).collect())
    }
}

fn is_warm_up(stage: &Stage) -> bool {
    stage.extra && stage.points == 0
}

/// Makes a starter and writes it to `folder`.
/// A `guided` starter shows the guides of all stages.
///
/// # Errors
/// The folder is not empty, the workspace is not a reference, a marker is wrong, or a solution
/// would leak. Nothing is written in these cases.
pub(crate) fn handout(
    workspace: &Workspace,
    course: &Course,
    folder: &Path,
    scope: &Scope,
    guided: bool,
) -> Result<usize> {
    refuse_occupied(folder)?;
    let files = make(workspace, course, scope, guided)?;
    tree::write(folder, &files)?;
    Ok(files.len())
}

/// Returns the files of a starter.
pub fn starter(workspace: &Workspace, course: &Course, scope: &Scope) -> Result<Files> {
    make(workspace, course, scope, false)
}

fn make(workspace: &Workspace, course: &Course, scope: &Scope, guided: bool) -> Result<Files> {
    let mut original = tree::read_course(&workspace.root)?;
    leave_out_authors_parts(&mut original)?;
    private_tests::leave_out(&mut original, course)?;
    let mut files = original.clone();
    let folders = workspace.student_folders(course)?;
    let solved = scope.solved(course)?;
    // On the track, a solved stage also brings its part of the course's Raft.
    let is_cut = |id: &str| {
        let replaced = |stage: &Stage| track::replaces(id) && id.starts_with(&stage.id);
        !solved.iter().any(|s| replaced(s) || s.holes.iter().any(|hole| hole.id == id))
    };
    let is_on_track = track::is_on(workspace);
    if is_on_track && is_cut("2AA.") != is_cut("2CA.") {
        bail!(
            "the track's Raft is one file, so a checkpoint cannot solve a part of it; choose a stage up to 2AA, or from 2CB on"
        );
    }
    let mut blocks = 0;
    for folder in folders.values() {
        blocks += cut_package(&mut files, folder, Cut::Starter, &is_cut)?;
    }
    if blocks == 0 {
        bail!(
            "no source has a `BEGIN SOLUTION` marker, so there is nothing to cut. This workspace is a starter; make starters from the reference."
        );
    }
    show_guides(workspace, course, &mut files, guided, &is_cut)?;
    leave_out_ungraded_projects(&mut files, folders.values().map(String::as_str))?;
    leave_out_unused_dependencies(&mut files)?;
    let course = keep_stages(&mut files, course, scope)?;
    for book in BOOKS {
        trim_summary(&mut files, book)?;
    }
    readme::add(&mut files, &course, solved, is_on_track);
    files.insert("AGENTS.md".into(), agents_file(scope.assistant).into());
    settle_lock(workspace, &mut files)?;
    let sources = folders.values().cloned().collect();
    let leaks = leaks(&original, &files, &sources, &is_cut)?;
    if !leaks.is_empty() {
        bail!(
            "the starter would contain these lines of solutions, so it was not written:\n{}",
            leaks.join("\n")
        );
    }
    dependencies::record(&mut files, &sources)?;
    files.extend(zoo_of(workspace, solved)?);
    // The templates have the line ends with which they were compiled.
    files.values_mut().for_each(|content| *content = grader::model::given::plain(content));
    let base = Base::of(&course.version, &files, &sources);
    files.insert(BASE.into(), base.json().into());
    files.extend(grader::generate::editor_files());
    Ok(files)
}

/// The zoo's patches for the solved stages. `grade bughunt` plants them.
fn zoo_of(workspace: &Workspace, solved: &[Stage]) -> Result<Files> {
    let (bugs, _) = bugs::load(workspace)?;
    let bugs = bugs.iter().filter(|bug| solved.iter().any(|stage| stage.id == bug.stage));
    bugs.map(|bug| Ok((bug.file.clone(), workspace.read(&bug.file)?.into()))).collect()
}

/// Removes projects without a graded stage. There are no tests for them, and their solutions would
/// be visible.
fn leave_out_ungraded_projects<'a>(
    files: &mut Files,
    graded: impl Iterator<Item = &'a str>,
) -> Result<()> {
    let graded: BTreeSet<&str> = graded.map(tree::top_of).collect();
    let left_out = |path: &str| {
        let top = tree::top_of(path);
        top != path && top.starts_with("project") && !graded.contains(top)
    };
    let manifest = tree::text(files, "Cargo.toml")?.to_owned();
    let packages: Vec<String> = files
        .keys()
        .filter(|path| left_out(path) && path.ends_with("/Cargo.toml"))
        .filter_map(|path| manifest::package_name(tree::text(files, path).ok()?))
        .collect();
    files.retain(|path, _| !left_out(path));
    // A member's own path may be the top-level folder itself.
    let manifest = manifest::without_members(&manifest, |m| left_out(&format!("{m}/")))?;
    let manifest = manifest::without_profiles(&manifest, &packages)?;
    files.insert("Cargo.toml".into(), manifest.into());
    Ok(())
}

/// Removes the workspace's dependencies that no member of the starter inherits. Cargo warns of them.
fn leave_out_unused_dependencies(files: &mut Files) -> Result<()> {
    let root = tree::text(files, "Cargo.toml")?;
    let mut inherited = BTreeSet::new();
    for member in manifest::members(root)? {
        let member: DocumentMut = tree::text(files, &format!("{member}/Cargo.toml"))?.parse()?;
        collect_inherited(member.as_item(), &mut inherited);
    }
    let mut root: DocumentMut = root.parse()?;
    let workspace = root["workspace"].as_table_mut();
    if let Some(all) = workspace.and_then(|table| table.get_mut("dependencies")?.as_table_mut()) {
        all.retain(|name, _| inherited.contains(name));
    }
    files.insert("Cargo.toml".into(), root.to_string().into());
    Ok(())
}

/// Adds the name of each entry with `workspace = true`, at any depth.
fn collect_inherited(table: &Item, names: &mut BTreeSet<String>) {
    for (name, entry) in table.as_table_like().iter().flat_map(|table| table.iter()) {
        names.extend(entry.get("workspace").map(|_| name.to_owned()));
        collect_inherited(entry, names);
    }
}

/// Removes pages that are not in the starter from the book's summary, and then any part that has no
/// pages left.
fn trim_summary(files: &mut Files, book: &str) -> Result<()> {
    let path = format!("{book}/SUMMARY.md");
    if !files.contains_key(&path) {
        return Ok(());
    }
    let summary = tree::text(files, &path)?;
    let page = |line: &str| {
        let (_, rest) = line.split_once("](")?;
        let (page, _) = rest.split_once(')')?;
        Some(format!("{book}/{page}").replace("/zh/../", "/"))
    };
    let mut parts = Vec::new();
    for part in summary.split("\n# ") {
        let lines = part.lines().filter(|line| page(line).is_none_or(|p| files.contains_key(&p)));
        let lines: Vec<&str> = lines.collect();
        if parts.is_empty() || lines.iter().any(|line| page(line).is_some()) {
            parts.push(lines.join("\n").trim_end().to_owned());
        }
    }
    let summary = parts.join("\n\n# ") + "\n";
    files.insert(path, summary.into());
    Ok(())
}

/// Updates the lock file, so that the starter builds with `--locked`. Cargo does the update,
/// because the needed packages depend on the enabled features. It runs offline, because nothing new
/// is needed.
fn settle_lock(workspace: &Workspace, files: &mut Files) -> Result<()> {
    const LOCK: &str = "Cargo.lock";
    if !files.contains_key(LOCK) {
        return Ok(());
    }
    let folder = workspace.scratch().join("handout");
    // Another command may make a starter at the same time.
    let _lock = fs::create_dir_all(&folder)
        .and_then(|()| fs::File::create(folder.with_extension("lock")))
        .and_then(|file| file.lock().map(|()| file))
        .with_context(|| format!("cannot lock {}", folder.display()))?;
    tree::sync(&folder, files)?;
    let output = cargo_build::command(&folder)
        .args(["update", "--workspace", "--offline"])
        .output()
        .context("cargo cannot be started; is it on the PATH?")?;
    if !output.status.success() {
        let told = String::from_utf8_lossy(&output.stderr);
        bail!("cargo could not update the starter's lock file:\n{}", told.trim_end());
    }
    let lock = fs::read(folder.join(LOCK)).context("the starter's lock file is gone")?;
    files.insert(LOCK.into(), lock);
    Ok(())
}

/// Removes the later stages from the course file, and the points of the earlier ones. Their code stays
/// as it is. Returns the graded stages.
fn keep_stages(files: &mut Files, course: &Course, scope: &Scope) -> Result<Course> {
    let (graded, earlier) = (scope.graded(course)?, scope.earlier(course)?);
    if graded.len() == course.select(&[])?.len() {
        return Ok(course.clone());
    }
    let mut text: DocumentMut = tree::text(files, COURSE)?.parse().context("course.toml")?;
    if let Some(stages) = text.get_mut("stage").and_then(Item::as_array_of_tables_mut) {
        let is_in = |stage: &Table, list: &[&Stage]| {
            list.iter().any(|s| stage.get("id").and_then(Item::as_str) == Some(&s.id))
        };
        stages.retain(|stage| is_in(stage, &graded) || is_in(stage, &earlier));
        for stage in stages.iter_mut().filter(|stage| is_in(stage, &earlier)) {
            stage["points"] = toml_edit::value(0);
            stage.remove("extra");
        }
    }
    files.insert(COURSE.into(), text.to_string().into());
    Ok(Course { stages: graded.into_iter().cloned().collect(), ..course.clone() })
}

fn agents_file(assistant: Assistant) -> &'static str {
    match assistant {
        Assistant::Tutor => include_str!("templates/agents-tutor.md"),
        Assistant::Off => include_str!("templates/agents-off.md"),
        Assistant::Allowed => include_str!("templates/agents-allowed.md"),
    }
}

/// Returns the lines of the result that contain parts of solutions.
fn leaks(
    original: &Files,
    result: &Files,
    folders: &BTreeSet<String>,
    is_cut: &dyn Fn(&str) -> bool,
) -> Result<Vec<String>> {
    let (mut secrets, mut public) = (BTreeSet::new(), Vec::new());
    for (path, content) in original {
        let Ok(text) = std::str::from_utf8(content) else { continue };
        if Path::new(path).extension().is_none_or(|e| e != "rs") {
            continue;
        }
        // In other packages, a marker is ordinary text. The grader's own sources contain it.
        let of_student =
            folders.iter().any(|folder| tree::is_source(path, &format!("{folder}/src/")));
        let (inside, outside) = if of_student {
            markers::inside_and_outside(text, is_cut)
        } else {
            (Vec::new(), text.lines().map(str::trim).collect())
        };
        secrets.extend(inside.into_iter().filter(|line| line.chars().count() > TELLING));
        public.extend(outside);
    }
    let secrets: Vec<&str> = secrets.into_iter().collect();
    // Search for all lines at once: there are thousands of them, and the course has a hundred
    // thousand lines.
    let finder = AhoCorasick::new(&secrets).context("the solutions' lines cannot be searched")?;
    // Text that appears outside of solutions, even as a part of a line, is not a secret.
    let open: BTreeSet<PatternID> =
        finder.find_overlapping_iter(&public.join("\n")).map(|found| found.pattern()).collect();
    let mut leaks = Vec::new();
    for (path, content) in result {
        let text = String::from_utf8_lossy(content);
        let told = finder.find_overlapping_iter(&*text).filter(|m| !open.contains(&m.pattern()));
        let lines: BTreeSet<usize> =
            told.map(|found| text[..found.start()].matches('\n').count()).collect();
        for line in lines {
            let content = text.lines().nth(line).unwrap_or_default();
            leaks.push(format!("{path}:{}: {}", line + 1, content.trim()));
        }
    }
    Ok(leaks)
}
