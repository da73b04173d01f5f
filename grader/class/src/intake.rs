//! Turns an entry of the class into complete sources, with remarks about each decision.
//!
//! Only the Rust files in the source folders, and the files there that they include, reach the
//! compiler. [`HandedIn`] decides their track, and merges them with today's starter. A submission
//! needs review if a graded stage [came solved](grader::model::checkpoint).

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use grader::model::base::{BASE, Base};
use grader::model::checkpoint::{Solved, name_stages};
use grader::model::course::{Course, Stage};
use grader::model::given::{self, Given, abbreviate};
use grader::model::handed_in::{HandedIn, Release};
use grader::model::tree::{self, Files};
use grader::model::workspace::{COURSE, Workspace};
use grader::model::{holes, track};

use crate::builder;
use crate::inbox::Entry;
use crate::seeds;
use crate::text::printable;
use crate::unpack::{self, Layout, Unpacked};

/// The reason for refusing a student without files.
pub(crate) const MISSING: &str = "missing: nothing was handed in under this name";

/// The knowledge of the course that is needed to read submissions.
pub(crate) struct Intake {
    layout: Layout,
    given: Given,
    release: Release,
    base: Base,
    /// The package, its source folder with a slash, and its files with graded holes.
    graded: Vec<(String, String, Vec<String>)>,
    /// The files with the holes of the ungraded stages that the graded ones build on.
    earlier: Vec<String>,
    /// The graded stages that have points.
    scored: Vec<Stage>,
}

/// A submission that can be graded.
pub(crate) struct Accepted {
    /// The complete sources of all student packages.
    pub sources: Files,
    /// Notes for the student.
    pub notes: Vec<String>,
    /// Reasons for a review.
    pub flags: Vec<String>,
    /// The holes that came solved.
    pub solved: Solved,
    /// The record of the student's starter.
    pub record: Option<Base>,
}

impl Intake {
    /// Prepares to read submissions for these stages. `starter` must contain the starter's record.
    pub(crate) fn new(
        workspace: &Workspace,
        course: &Course,
        stages: &[&Stage],
        starter: &Files,
    ) -> Result<Self> {
        let mut base: Base = serde_json::from_str(tree::text(starter, BASE)?).context(BASE)?;
        // The instructor may have changed the weights since the starter was handed out.
        base.others.remove(COURSE);
        let sources = base.sources.iter().map(|(p, text)| (p.clone(), text.clone().into()));
        let (mut folders, mut graded) = (Vec::new(), Vec::new());
        for (package, folder) in workspace.student_folders(course)? {
            let holes = stages.iter().filter(|s| s.package == package).flat_map(|s| &s.holes);
            let mut files: Vec<String> = holes.map(|hole| hole.file.clone()).collect();
            files.sort();
            files.dedup();
            folders.push(format!("{folder}/src"));
            if !files.is_empty() {
                graded.push((package, format!("{folder}/src/"), files));
            }
        }
        let required = stages.iter().filter(|stage| !stage.extra).chain(stages);
        let example = required.flat_map(|stage| &stage.holes).next().map(|hole| hole.file.clone());
        let layout = Layout::new(folders, sources.collect(), example.unwrap_or_default());
        let given = Given::of(workspace, course);
        let release = Release::new(workspace, &base.course, layout.starter.clone())?;
        let earlier = earlier_files(workspace, course, stages, starter, &base)?;
        let scored = stages.iter().copied().filter(|stage| stage.points > 0).cloned().collect();
        Ok(Intake { layout, given, release, base, graded, earlier, scored })
    }

    /// Returns a reader for a command that gives no points, so that solved stages need no review.
    pub(crate) fn without_points(self) -> Self {
        Intake { scored: Vec::new(), ..self }
    }

    /// Returns the files of an entry.
    fn unpack(&self, entry: &Entry) -> Result<Unpacked, String> {
        if entry.parts.is_empty() {
            return Err(MISSING.into());
        }
        // A decoder that panics on a damaged archive must not stop the class.
        let read = std::panic::catch_unwind(|| unpack::read_parts(&entry.parts, &self.layout));
        let read =
            read.unwrap_or_else(|_| Err("it cannot be read; please hand in a new zip".into()));
        read.map_err(|why| printable(&why))
    }

    /// Returns true if an entry is on the track "Raft from a blank file", or `None` if it does not
    /// show its track.
    pub(crate) fn is_on_track(&self, entry: &Entry) -> Option<bool> {
        let files = self.unpack(entry).ok()?;
        HandedIn::new(files.sources, &files.others).is_on_track
    }

    /// Returns a record for merged sources, which has no text to merge again. It names today's
    /// release, this track and the holes that came `solved`, and keeps the code of the student's
    /// `record` that today's starter lacks.
    pub(crate) fn short_record(&self, solved: &Solved, record: &Base) -> Base {
        let mut others = self.base.others.clone();
        others.retain(|path, _| path == track::FILE);
        let markers: String =
            solved.holes().map(|id| format!("// BEGIN SOLUTION {id}\n")).collect();
        let sources = (!solved.is_empty()).then(|| ("came-solved".to_owned(), markers));
        let texts = self.release.recorded_code(record).into_iter().zip(1..);
        let inherited = texts.map(|(text, number)| (format!("text-{number}"), text)).collect();
        Base {
            course: self.base.course.clone(),
            sources: BTreeMap::from_iter(sources),
            others,
            inherited,
        }
    }

    /// Reads an entry. The error is the reason for a refusal.
    pub(crate) fn read(&self, entry: &Entry) -> Result<Accepted, String> {
        let Unpacked { sources, others, notes, flags } = self.unpack(entry)?;
        let mut work = HandedIn::new(sources, &others);
        let solved = Solved::in_submission(&work.sources, work.record.as_ref());
        let merge = work.upgrade(&self.release);
        let mut found = Accepted { sources: work.sources, notes, flags, solved, record: None };
        if let stages @ [_, ..] = &found.solved.among(&self.scored)[..] {
            found.flags.push(format!(
                "{} came solved, from a checkpoint, so the points for that code are the instructor's decision",
                name_stages(stages)
            ));
        }
        found.notes.extend(merge.note);
        found.flags.extend(merge.doubts);
        let base = work.record.as_ref().unwrap_or(&self.base);
        self.note_missing(&mut found, base);
        let starter = &self.layout.starter;
        found.flags.extend(self.given.changes(|path| {
            let versions = found.sources.get(path).zip(starter.get(path));
            versions.is_some_and(|(theirs, ours)| given::differ_in_code(theirs, ours))
        }));
        found.notes.extend(given::ignored_changes(base, |path| others.get(path).cloned()));
        self.given.complete(&mut found.sources, starter);
        for remark in found.notes.iter_mut().chain(&mut found.flags) {
            *remark = printable(remark);
        }
        Ok(Accepted { record: work.record, ..found })
    }

    fn note_missing(&self, found: &mut Accepted, base: &Base) {
        let is_missing = |path: &&String| !found.sources.contains_key(*path);
        let earlier: Vec<&String> = self.earlier.iter().filter(is_missing).collect();
        if !earlier.is_empty() {
            found.flags.push(format!(
                "it lacks earlier work that the graded stages build on: {}. The unsolved starter's version was used, which costs points; please hand in the `src` folders of all projects",
                abbreviate(&earlier)
            ));
        }
        for (package, folder, holes) in &self.graded {
            let ours = self.layout.starter.keys().filter(|path| path.starts_with(folder));
            let ours = ours.filter(|path| base.sources.contains_key(*path));
            let tasks: Vec<&String> = holes.iter().filter(is_missing).collect();
            if !found.sources.keys().any(|path| path.starts_with(folder)) {
                found.notes.push(format!(
                    "the submission has no files in {folder}, so {package} is the starter's version"
                ));
            } else if !tasks.is_empty() {
                found.flags.push(format!(
                    "a file with holes is missing: {}. The starter's version was used",
                    abbreviate(&tasks)
                ));
            } else if ours.filter(is_missing).any(|path| !path.ends_with("/hole.rs")) {
                found.notes.push(format!("the missing files of {folder} come from the starter"));
            }
        }
    }
}

/// Returns the files with holes that `stages` need, but that are not graded with them.
fn earlier_files(
    workspace: &Workspace,
    course: &Course,
    stages: &[&Stage],
    starter: &Files,
    base: &Base,
) -> Result<Vec<String>> {
    let folders = workspace.student_folders(course)?;
    let below = builder::below(course, &folders, starter)?;
    let is_ungraded = |stage: &&Stage| !stage.extra && stages.iter().all(|s| s.id != stage.id);
    let mut files = BTreeSet::new();
    for stage in stages {
        let is_used =
            |package: &String| *package == stage.package || below[&stage.package].contains(package);
        let before = course.stages.iter().take_while(|earlier| earlier.id != stage.id);
        let before = before.filter(is_ungraded).filter(|earlier| is_used(&earlier.package));
        files.extend(before.flat_map(|earlier| &earlier.holes).map(|hole| &hole.file));
    }
    // On the track, no stage has the holes of the course's Raft, but project 3 builds on them.
    if track::is_on(workspace) && stages.iter().any(|stage| stage.id.as_str() >= "3") {
        let core = base.sources.iter().filter(|(path, _)| path.starts_with(track::CORE_SOURCES));
        let is_needed = |text: &str| holes::calls(text).iter().any(|(id, _)| track::replaces(id));
        files.extend(core.filter(|(_, text)| is_needed(text)).map(|(path, _)| path));
    }
    Ok(files.into_iter().cloned().collect())
}

impl Accepted {
    /// Returns a hash of the sources, and a hash that also covers the remarks.
    pub(crate) fn hashes(&self) -> (String, String) {
        let code = seeds::hash(self.sources.iter().flat_map(|(p, c)| [p.as_bytes(), c.as_slice()]));
        let all = [&code].into_iter().chain(&self.notes).chain(&self.flags);
        let all = seeds::hash(all.map(String::as_bytes));
        (code, all)
    }
}
