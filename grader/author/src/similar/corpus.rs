//! Reads the works to compare: the class, the reference, older works, and the zoo.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, Result, bail};
use grader::generate::bugs;
use grader::generate::packages::{cut_package, starter_sources};
use grader::grading::report::progress::Progress;
use grader::model::checkpoint::{Solved, name_stages};
use grader::model::course::Course;
use grader::model::cut::Cut;
use grader::model::handed_in::{HandedIn, Release};
use grader::model::holes::stage_of;
use grader::model::markers;
use grader::model::track;
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;

use super::assignment::Assignment;
use super::handed::Handed;
use super::own::OwnCode;
use super::recorded::{Records, Runs};
use super::solved::Solutions;
use super::tokens::{Token, names, tokens};
use super::winnow::{Print, prints, runs};
use super::{cores, partners};

/// A source file.
#[derive(Debug)]
pub struct Source {
    /// The path, relative to the root of the workspace.
    pub path: String,
    /// The text of the file.
    pub text: String,
    /// The tokens, which are compared.
    pub tokens: Vec<Token>,
    /// The fingerprints, which are searched for in other works.
    pub prints: Vec<Print>,
}

/// The origin of a work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// The published solution.
    Reference,
    /// A work that was given with `--against`, such as an older release or a submission from
    /// another year.
    Other,
    /// A submission of the class.
    Submission,
}

/// All files of one author.
#[derive(Debug)]
pub struct Work {
    /// The name of the folder, or of all partners' folders. No other personal data is read.
    pub name: String,
    /// The origin of the work.
    pub kind: Kind,
    /// The files that students write.
    pub sources: Vec<Source>,
    /// The files that could not be read, with the reasons.
    pub unread: Vec<String>,
}

impl Work {
    /// Adds the name of a partner, and the files in which the partner's work differs.
    fn absorb(&mut self, mut other: Work) {
        self.name += &format!(" + {}", other.name);
        let texts = BTreeSet::from_iter(self.sources.iter().map(|source| &source.text));
        other.sources.retain(|new| !texts.contains(&new.text));
        let unread = BTreeSet::from_iter(&self.unread);
        other.unread.retain(|new| !unread.contains(new));
        self.sources.extend(other.sources);
        self.unread.extend(other.unread);
    }
}

/// A mistake of the zoo, with the code that is not in the reference.
#[derive(Debug)]
pub struct Mistake {
    /// The id of the bug.
    pub id: String,
    pub what: String,
    /// The hashes of the token sequences that only the bug has.
    pub runs: BTreeSet<u64>,
}

/// All data to compare.
#[derive(Debug, Default)]
pub struct Corpus {
    /// The class, sorted by name, followed by the other works.
    pub works: Vec<Work>,
    /// The mistakes of the zoo.
    pub mistakes: Vec<Mistake>,
    /// The names of other files and folders next to the submissions. Most of them are archives.
    pub left_out: Vec<String>,
}

/// The content of the starter. Every student has it, so it proves nothing.
pub struct Starter {
    names: BTreeSet<String>,
    runs: BTreeSet<u64>,
    /// The contents of the files of which a work keeps only the path.
    skipped: BTreeSet<Vec<u8>>,
    /// False if the workspace has no solutions, and so is a starter itself.
    pub(super) is_cut: bool,
}

impl Starter {
    /// Combines the starters of the tracks in a class. Also returns the files of the reference.
    fn of(tracks: &[(&Workspace, &Course)]) -> Result<(Self, Files)> {
        let marked = |content: &Vec<u8>| {
            String::from_utf8_lossy(content).lines().any(|line| markers::begin(line).is_some())
        };
        let (mut reference, mut cut) = (Files::new(), BTreeSet::new());
        for (workspace, course) in tracks.iter().rev() {
            let mut files = tree::read_course(&workspace.root)?;
            reference.extend(student_files(workspace, course, &files)?);
            for folder in workspace.student_folders(course)?.values() {
                cut_package(&mut files, folder, Cut::Starter, &|_| true)
                    .context("the starter cannot be created, so the works cannot be compared")?;
            }
            cut.extend(student_files(workspace, course, &files)?.into_values());
        }
        let texts = || cut.iter().filter_map(|content| std::str::from_utf8(content).ok());
        let names: BTreeSet<String> = texts().flat_map(names).collect();
        let known = |text| tokens(text, &names).unwrap_or_default();
        let runs = texts().flat_map(|text| runs(&known(text))).collect();
        let is_cut = reference.values().any(marked);
        Ok((Starter { names, runs, skipped: cut, is_cut }, reference))
    }

    /// Returns the hashes of a file's token sequences that are not in the starter.
    pub(super) fn lacks(&self, content: &[u8]) -> BTreeSet<u64> {
        let tokens = tokens(&String::from_utf8_lossy(content), &self.names).unwrap_or_default();
        runs(&tokens).into_iter().filter(|run| !self.runs.contains(run)).collect()
    }

    fn source(&self, path: &str, text: &str) -> Result<Source, String> {
        // The path stays, because `Handed::leave_out` also counts the solutions that a work lacks.
        let text = if self.skipped.contains(text.as_bytes()) { "" } else { text };
        let tokens = tokens(text, &self.names)?;
        let prints = prints(&tokens, &self.runs);
        Ok(Source { path: path.into(), text: text.into(), tokens, prints })
    }

    fn work(&self, name: String, kind: Kind, files: &Files) -> Work {
        let mut work = Work { name, kind, sources: Vec::new(), unread: Vec::new() };
        for (path, content) in files {
            let read = std::str::from_utf8(content)
                .map_err(|_| "it is not UTF-8 text; `class unpack` converts it".to_owned())
                .and_then(|text| self.source(path, text));
            match read {
                Ok(source) => work.sources.push(source),
                Err(why) => work.unread.push(format!("{path}: {why}")),
            }
        }
        work
    }
}

/// The name of a submission, and the folder with its course.
pub(super) type Member = (String, std::path::PathBuf);

/// The choices of the command `similar` for reading a class.
#[derive(Default)]
pub(crate) struct Options<'a> {
    /// The checkpoints that are left out for the students who took them.
    pub checkpoints: &'a [String],
    pub assignment: Assignment,
    /// True if neither all pairs nor the zoo's mistakes are wanted. A work's tokens are then dropped
    /// as soon as its own code is known.
    pub only_closest: bool,
    pub progress: Progress,
}

/// The facts about the submissions that an instructor needs to read the comparison.
#[derive(Default)]
pub(crate) struct Remarks {
    /// The names of the submissions that took each checkpoint, with their crates if not all.
    pub takers: BTreeMap<String, Vec<String>>,
    /// The names of the works with code that came solved, by the words for their solved stages.
    pub solved: BTreeMap<String, Vec<String>>,
    /// The names of the submissions without a record, which may have given code of an older release.
    pub unrecorded: Vec<String>,
}

impl Remarks {
    /// Returns a sentence for each checkpoint that a student took, whether it was named or not.
    pub(crate) fn checkpoints(&self) -> impl Iterator<Item = String> {
        let named = self.takers.iter().map(|(checkpoint, names)| {
            format!("The code of checkpoint {checkpoint} is left out for: {}", names.join("; "))
        });
        let others = self.solved.iter().map(|(stages, names)| {
            format!(
                "The course's code in {stages} came solved, and counts only against the reference, for: {}",
                names.join("; ")
            )
        });
        named.chain(others)
    }

    /// Adds the names of other submissions. All lists stay sorted.
    fn absorb(&mut self, other: Remarks) {
        let add = |names: &mut Vec<String>, more| {
            names.extend(more);
            names.sort();
        };
        add(&mut self.unrecorded, other.unrecorded);
        for (checkpoint, names) in other.takers {
            add(self.takers.entry(checkpoint).or_default(), names);
        }
    }
}

/// The result of reading a class.
#[derive(Default)]
pub(super) struct Reading {
    pub corpus: Corpus,
    /// The own code of each work of the corpus, without any that came solved.
    pub own: Vec<OwnCode>,
    /// The own code without that in its record, by the index of each work that has such code.
    pub without_record: BTreeMap<usize, OwnCode>,
    /// The code in the record of each work of the class.
    pub records: Vec<Runs>,
    /// The own code including the code that came solved, by the index of each work that has some.
    pub with_solved: BTreeMap<usize, OwnCode>,
    pub remarks: Remarks,
}

/// Reads the class in `class`, the `others` (each a workspace or a folder of workspaces), the
/// reference and the zoo.
///
/// # Errors
/// A folder cannot be read, or the class has no submissions.
pub(super) fn read(
    workspace: &Workspace,
    course: &Course,
    class: &Path,
    others: &[std::path::PathBuf],
    options: &Options<'_>,
) -> Result<Reading> {
    let Options { checkpoints, assignment, only_closest, progress } = options;
    let folders: Vec<String> = workspace.student_folders(course)?.into_values().collect();
    let (found, left_out) = members(class, &folders)?;
    progress.phase("finding the tracks", found.len());
    let is_on_track = |(name, root): &Member| {
        progress.step(name);
        HandedIn::read(root, &folders).is_ok_and(|work| work.is_on_track == Some(true))
    };
    let (copy, its_course);
    let mut tracks = vec![(workspace, course)];
    if track::is_offered(workspace) && cores::map(&found, is_on_track).contains(&true) {
        copy = track::reference(workspace)?;
        its_course = copy.course()?;
        tracks.push((&copy, &its_course));
    }
    progress.phase("reading the starter", 0);
    let (starter, reference) = Starter::of(&tracks)?;
    // The track has all crates of the other course, and one more.
    let (widest, course) = tracks[tracks.len() - 1];
    let handed = Handed::of(widest, course, &starter, checkpoints)?;
    let reader = Reader::new(&tracks, &folders)?;
    let groups = partners::groups(class, &found)?;
    if groups.is_empty() {
        bail!(
            "{} contains no submission: a submission is a folder that contains {} or another project folder{}",
            class.display(),
            folders.first().map_or("", String::as_str),
            if left_out.is_empty() { "" } else { "; unpack archives first" }
        );
    }
    let solutions = Solutions::new(&reference, &starter);
    let records = Records::new(&starter);
    let reduce = |mut work: Work, solved_holes: &BTreeSet<String>, record: &Runs| {
        // Not earlier, because the other crates also show who took a checkpoint.
        assignment.limit(&mut work);
        let code = Code::of(&work, &solutions.runs(solved_holes), record);
        if *only_closest {
            work.sources.iter_mut().for_each(|source| source.tokens = Vec::new());
        }
        // The lexer keeps a copy of each text that its thread has read.
        proc_macro2::extra::invalidate_current_thread_spans();
        (work, code)
    };

    progress.phase("reading the submissions", found.len());
    let submissions = cores::map(&groups, |group| -> Result<_> {
        let (work, claims, remarks) = reader.group(group, &starter, &handed, progress)?;
        let record = records.runs(claims.recorded_code);
        Ok((reduce(work, &claims.solved_holes, &record), claims.solved_holes, record, remarks))
    });
    let mut reading = Reading::default();
    reading.corpus.left_out = left_out;
    for (student, submission) in submissions.into_iter().enumerate() {
        let ((work, code), solved_holes, record, remarks) = submission?;
        if let Some(with_solved) = code.with_solved {
            let names = reading.remarks.solved.entry(stages_of(course, &solved_holes)).or_default();
            names.push(work.name.clone());
            reading.with_solved.insert(student, with_solved);
        }
        reading.without_record.extend(code.without_record.map(|code| (student, code)));
        reading.records.push(record);
        reading.add(work, code.own);
        reading.remarks.absorb(remarks);
    }
    for other in others {
        let found = members(other, &folders)?.0;
        progress.phase("reading the other works", found.len());
        let works = cores::map(&found, |(name, root)| -> Result<_> {
            progress.step(name);
            let name = format!("{}/{name}", file_name(other));
            let work = starter.work(name, Kind::Other, &reader.read(root)?.work.sources);
            Ok(reduce(work, &BTreeSet::new(), &Runs::default()))
        });
        for work in works {
            let (work, code) = work?;
            reading.add(work, code.own);
        }
    }
    progress.phase("comparing", 0);
    let mut solution = starter.work("reference".into(), Kind::Reference, &reference);
    if !only_closest {
        reading.corpus.mistakes = mistakes(workspace, &reference, &starter, &solution)?;
    }
    assignment.limit(&mut solution);
    let own = OwnCode::of(&solution);
    reading.add(solution, own);
    Ok(reading)
}

impl Reading {
    fn add(&mut self, work: Work, own: OwnCode) {
        self.corpus.works.push(work);
        self.own.push(own);
    }
}

/// The code of one work, as the fields of [`Reading`] have it.
struct Code {
    own: OwnCode,
    without_record: Option<OwnCode>,
    with_solved: Option<OwnCode>,
}

impl Code {
    /// `solved` has today's solutions of the holes that came solved, and `record` the recorded code.
    fn of(work: &Work, solved: &BTreeSet<u64>, record: &Runs) -> Self {
        let is_older = |hash: &u64| record.contains(hash) && !solved.contains(hash);
        let own = OwnCode::without(work, |hash| solved.contains(hash));
        let has_older = own.lengths.iter().any(|(hash, _)| is_older(hash));
        let is_handed_out = |hash: &u64| record.contains(hash) || solved.contains(hash);
        let without_record = has_older.then(|| OwnCode::without(work, is_handed_out));
        let mut prints = work.sources.iter().flat_map(|source| &source.prints);
        let has_solved = prints.any(|print| solved.contains(&print.hash));
        Code {
            own,
            without_record,
            with_solved: has_solved.then(|| OwnCode::without(work, is_older)),
        }
    }
}

/// Names the stages of these holes.
fn stages_of(course: &Course, holes: &BTreeSet<String>) -> String {
    let has_one = |stage: &&str| holes.iter().any(|hole| stage_of(hole) == *stage);
    let stages = course.stages.iter().map(|stage| stage.id.as_str());
    name_stages(&Vec::from_iter(stages.filter(has_one)))
}

/// Returns the workspaces in a folder, which may be a workspace itself. Also returns the names of
/// all other entries.
pub(crate) fn members(folder: &Path, student: &[String]) -> Result<(Vec<Member>, Vec<String>)> {
    let is_workspace = |root: &Path| {
        student.iter().any(|s| root.join(s).join("src").is_dir())
            || root.join(track::OWN_SOURCES).is_dir()
    };
    if is_workspace(folder) {
        return Ok((vec![(file_name(folder), folder.to_owned())], Vec::new()));
    }
    let listed = std::fs::read_dir(folder)
        .with_context(|| format!("the folder {} cannot be read", folder.display()))?;
    let (mut found, mut left_out) = (Vec::new(), Vec::new());
    for entry in listed {
        let entry = entry.with_context(|| format!("cannot list {}", folder.display()))?;
        let kind = entry.file_type().context("cannot read the type of an entry")?;
        let name = file_name(&entry.path());
        if kind.is_dir() && is_workspace(&entry.path()) {
            found.push((name, entry.path()));
        } else if !name.starts_with('.') {
            left_out.push(name);
        }
    }
    found.sort();
    left_out.sort();
    Ok((found, left_out))
}

fn file_name(path: &Path) -> String {
    path.file_name()
        .map_or_else(|| path.display().to_string(), |n| n.to_string_lossy().into_owned())
}

/// Reads the files to compare from the folder of a work.
struct Reader<'a> {
    packages: &'a [String],
    /// Today's release on each track of the class. The blank-file track is the last.
    releases: Vec<Release>,
    given: BTreeSet<&'a String>,
}

/// The files of one folder.
struct Merged<'r> {
    work: HandedIn,
    /// Today's release, on the work's track.
    release: &'r Release,
    solved: Solved,
}

/// The code that the markers and records of a group say was handed out.
#[derive(Default)]
struct Claims {
    solved_holes: BTreeSet<String>,
    /// The texts with code that today's starter lacks.
    recorded_code: BTreeSet<String>,
}

impl<'a> Reader<'a> {
    fn new(tracks: &[(&Workspace, &'a Course)], packages: &'a [String]) -> Result<Self> {
        let mut reader = Reader { packages, releases: Vec::new(), given: BTreeSet::new() };
        for (workspace, course) in tracks {
            let starter = starter_sources(workspace, course)?;
            reader.releases.push(Release::new(workspace, &course.version, starter)?);
            reader.given.extend(course.stages.iter().flat_map(|stage| &stage.given));
        }
        Ok(reader)
    }

    /// Reads the submissions of a group, which must not be empty, as one work.
    fn group(
        &self,
        group: &[&Member],
        starter: &Starter,
        handed: &Handed,
        progress: &Progress,
    ) -> Result<(Work, Claims, Remarks)> {
        let mut claims = Claims::default();
        let mut remarks = Remarks::default();
        let mut read = |(name, root): &Member| -> Result<Work> {
            progress.step(name);
            let Merged { work: theirs, release, solved } = self.read(root)?;
            claims.solved_holes.extend(solved.holes().map(String::from));
            match &theirs.record {
                Some(record) => claims.recorded_code.extend(release.recorded_code(record)),
                None => remarks.unrecorded.push(name.clone()),
            }
            let mut work = starter.work(name.clone(), Kind::Submission, &theirs.sources);
            let is_on_track = theirs.is_on_track == Some(true);
            for taken in handed.leave_out(&mut work, is_on_track) {
                let takers = remarks.takers.entry(taken.checkpoint.into()).or_default();
                takers.push(taken.describe(name));
            }
            Ok(work)
        };
        let mut work = read(group[0])?;
        for partner in &group[1..] {
            work.absorb(read(partner)?);
        }
        Ok((work, claims, remarks))
    }

    fn read(&self, root: &Path) -> Result<Merged<'_>> {
        let mut work = HandedIn::read(root, self.packages)?;
        let solved = Solved::in_submission(&work.sources, work.record.as_ref());
        let track = if work.is_on_track == Some(true) { self.releases.len() - 1 } else { 0 };
        let release = &self.releases[track];
        // A file with a conflict keeps its older code, which the record has, too.
        work.upgrade(release);
        work.sources.retain(|path, _| tree::is_source(path, "") && !self.given.contains(path));
        Ok(Merged { work, release, solved })
    }
}

fn student_files(workspace: &Workspace, course: &Course, files: &Files) -> Result<Files> {
    let given: BTreeSet<&str> =
        course.stages.iter().flat_map(|s| s.given.iter().map(String::as_str)).collect();
    let sources: Vec<String> =
        workspace.student_folders(course)?.values().map(|f| format!("{f}/src/")).collect();
    let ours = |path: &str| {
        Path::new(path).extension().is_some_and(|e| e == "rs")
            && sources.iter().any(|s| path.starts_with(s.as_str()))
            && !given.contains(path)
    };
    Ok(files.iter().filter(|(p, _)| ours(p)).map(|(p, c)| (p.clone(), c.clone())).collect())
}

/// Returns the code that each bug has and the reference does not. Skips bugs that only remove code.
fn mistakes(
    workspace: &Workspace,
    reference: &Files,
    starter: &Starter,
    solution: &Work,
) -> Result<Vec<Mistake>> {
    let known: BTreeSet<u64> = solution.sources.iter().flat_map(|s| runs(&s.tokens)).collect();
    let mut found = Vec::new();
    for bug in bugs::load(workspace)?.0 {
        let Ok(changed) = bug.patch.apply(reference) else { continue };
        let mut own = BTreeSet::new();
        for content in changed.values() {
            own.extend(starter.lacks(content).difference(&known));
        }
        if !own.is_empty() {
            found.push(Mistake { id: bug.id, what: bug.mistake, runs: own });
        }
    }
    Ok(found)
}

/// For each fingerprint, counts how many works of the class have it.
pub(crate) fn frequency(works: &[Work]) -> BTreeMap<u64, usize> {
    let mut count = BTreeMap::new();
    for work in works.iter().filter(|w| w.kind == Kind::Submission) {
        let own: BTreeSet<u64> =
            work.sources.iter().flat_map(|s| &s.prints).map(|p| p.hash).collect();
        for hash in own {
            *count.entry(hash).or_insert(0) += 1;
        }
    }
    count
}
