//! Makes a package compile by replacing as few of the student's files as possible.
//!
//! The file with the first error is replaced by the starter's version, and the build is repeated.
//! If the compiler names no changed file, whole groups are replaced: the files without holes, then
//! the stages from the last to the first. An error can show up in a correct file, so replaced files
//! get a second chance at the end.

use std::collections::BTreeSet;

use anyhow::{Result, bail};
use grader::model::course::Stage;

use super::{Failure, Grading, Ready};
use crate::builder::{Base, Sources};
use crate::record::{BuildNote, Score};

/// The maximum number of files that are replaced one by one. Each costs a build.
const SINGLE_FILES: usize = 8;
/// The maximum number of files that get a second chance. Each costs a build.
const SECOND_CHANCES: usize = 6;
/// The rank of the starter's files without holes.
const GIVEN: usize = usize::MAX;

impl Grading<'_> {
    /// Builds a package: on the reference's packages if possible, and with replaced files if
    /// necessary.
    pub(super) fn make(&self, package: &str, theirs: &Sources, score: &mut Score) -> Result<Ready> {
        let failure = match self.attempt(Base::Ours, package, theirs, score)? {
            Ok(ready) => return Ok(ready),
            Err(failure) => failure,
        };
        let mut note =
            BuildNote { package: package.into(), error: failure.text.clone(), mended: Vec::new() };
        if self.has_own_base(package, theirs)
            && let Ok(ready) = self.attempt(Base::Own, package, theirs, score)?
        {
            note.mended
                .push("graded on the student's own earlier packages, where it compiles".into());
            score.builds.push(note);
            return Ok(ready);
        }
        let first = failure.briefs.first().unwrap_or(&failure.text);
        let first = crate::text::printable(first.lines().next().unwrap_or_default());
        let (ready, replaced) = self.mend(package, theirs, failure, score)?;
        score.flags.push(format!(
            "{package} does not compile ({first:.200}); it was graded without {}",
            grader::model::given::abbreviate(&replaced)
        ));
        note.mended = replaced.iter().map(|file| self.describe(package, file)).collect();
        score.builds.push(note);
        Ok(ready)
    }

    /// Returns the program and the replaced files.
    fn mend(
        &self,
        package: &str,
        theirs: &Sources,
        mut failure: Failure,
        score: &mut Score,
    ) -> Result<(Ready, Vec<String>)> {
        let starter = self.workshop.starter(package);
        let changed =
            theirs[package].iter().filter(|(path, text)| starter.get(*path) != Some(text));
        let mut kept: BTreeSet<&str> = changed.map(|(path, _)| path.as_str()).collect();
        let all = kept.len();
        let given: Vec<&str> =
            kept.iter().copied().filter(|file| self.rank(package, file) == GIVEN).collect();
        let mut build = |replaced: &[&str]| {
            let mut files = theirs[package].clone();
            for path in replaced {
                // A new module becomes empty, so that its declaration still compiles.
                let original = self.original(package, path);
                let text = starter.get(&original).cloned().unwrap_or_default();
                files.remove(*path);
                files.entry(original).or_insert(text);
            }
            let files = if replaced.len() == all { starter.clone() } else { files };
            self.attempt(Base::Ours, package, &Sources::from([(package.into(), files)]), score)
        };
        let (mut replaced, mut cut_short) = (Vec::new(), false);
        let (mut ready, mut last) = loop {
            cut_short |= failure.cut_short;
            let mut named = failure.briefs.iter().filter_map(|brief| brief.split(':').next());
            let next = match named.find_map(|file| kept.get(file)) {
                Some(file) if replaced.len() < SINGLE_FILES && !cut_short => vec![*file],
                _ => self.next_group(package, &kept),
            };
            kept.retain(|file| !next.contains(file));
            replaced.extend(&next);
            match build(&replaced)? {
                Ok(ready) => break (ready, next),
                Err(Failure { text, .. }) if kept.is_empty() => {
                    bail!("the starter's version of {package} does not build:\n{text}")
                }
                Err(again) => failure = again,
            }
        };
        // A changed signature in given code shows up as an error in its caller.
        if !cut_short
            && given.iter().any(|file| kept.contains(file))
            && replaced.iter().any(|file| !given.contains(file))
            && let Ok(better) = build(&given)?
        {
            (ready, replaced, last) = (better, given, Vec::new());
        }
        // Do not repeat builds that may each take until the time limit.
        let chances = if cut_short { 0 } else { SECOND_CHANCES };
        for file in replaced.clone().into_iter().rev().filter(|f| last != [*f]).take(chances) {
            let fewer: Vec<&str> = replaced.iter().copied().filter(|f| *f != file).collect();
            // A failed build leaves the last program in place.
            if !fewer.is_empty()
                && let Ok(better) = build(&fewer)?
            {
                (ready, replaced) = (better, fewer);
            }
        }
        Ok((ready, replaced.into_iter().map(str::to_owned).collect()))
    }

    /// Chooses the files to replace when the compiler's errors do not help.
    fn next_group<'a>(&self, package: &str, kept: &BTreeSet<&'a str>) -> Vec<&'a str> {
        let first = kept.iter().map(|file| self.rank(package, file)).max();
        kept.iter().copied().filter(|file| Some(self.rank(package, file)) == first).collect()
    }

    /// Returns the starter's path of a module that moved between `name.rs` and `name/mod.rs`.
    /// Returns other paths unchanged.
    fn original(&self, package: &str, file: &str) -> String {
        let twin = match file.strip_suffix("/mod.rs") {
            Some(module) => format!("{module}.rs"),
            None => format!("{}/mod.rs", file.trim_end_matches(".rs")),
        };
        if self.workshop.starter(package).contains_key(&twin) { twin } else { file.to_owned() }
    }

    /// Returns the rank of a file's group. The highest rank is replaced first.
    fn rank(&self, package: &str, file: &str) -> usize {
        let file = &self.original(package, file);
        let is_new = !self.workshop.starter(package).contains_key(file);
        match self.workshop.course.stages.iter().rposition(|stage| has_hole(stage, file)) {
            Some(stage) => stage + 1,
            // New modules and the crate's root, which declares them, go last.
            None if is_new || file.ends_with("/lib.rs") => 0,
            None => GIVEN,
        }
    }

    fn describe(&self, package: &str, file: &str) -> String {
        let replaced = format!("{file} was replaced by the starter's version");
        let file = &self.original(package, file);
        match self.workshop.course.stages.iter().rfind(|stage| has_hole(stage, file)) {
            Some(stage) => format!("{replaced} (stage {})", stage.id),
            None if self.workshop.starter(package).contains_key(file) => replaced,
            None => format!("{file} was left out"),
        }
    }
}

fn has_hole(stage: &Stage, file: &str) -> bool {
    stage.holes.iter().any(|hole| hole.file == file)
}
