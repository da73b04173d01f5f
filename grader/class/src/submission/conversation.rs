//! Prepares the conversation with a student: a sheet of [questions](author::viva) about their code.
//!
//! The answers come from running that code and changed copies of it, in the sandbox of the grading.
//! The seed hashes the secret and the student, so that the questions cannot be predicted.

use std::fs;
use std::path::Path;

use anyhow::Result;
use author::viva;
use grader::grading::grade::Programs;
use grader::model::course::Stage;
use grader::model::tree::Files;

use super::Grading;
use crate::builder::Base;
use crate::intake::Accepted;
use crate::record::{self, GradingResult};
use crate::seeds;
use crate::text::printable_lines;

impl Grading<'_> {
    /// Writes a student's sheet, unless the report has the one for these sources and this secret.
    /// Returns true if it is new.
    pub(crate) fn prepare_conversation(
        &self,
        id: &str,
        accepted: &Accepted,
        secret: &[u8],
        out: &Path,
    ) -> Result<bool> {
        let Accepted { sources: files, solved, .. } = accepted;
        let path = record::score_file(out, id).with_file_name("conversation.txt");
        let draw = seeds::hash([secret, b"conversation", id.as_bytes()]);
        let inputs = [&draw, &self.conditions.rules].into_iter().chain(&self.conditions.stages);
        let inputs = inputs.map(String::as_str).chain(solved.among(self.stages.iter().copied()));
        let stamp = seeds::hash(inputs.map(str::as_bytes).chain(files.values().map(Vec::as_slice)));
        let title = format!("Questions for {id}, sheet {stamp:.8}\n");
        if fs::read_to_string(&path).is_ok_and(|old| old.starts_with(&title)) {
            return Ok(false);
        }
        let build = |stage: &Stage, files: &Files| self.build_for_questions(stage, files);
        let course = (&self.workshop.workspace, &self.workshop.course, &self.stages[..]);
        let seed = seeds::draw(draw.as_bytes(), 1)[0];
        let sheet =
            viva::sheet(course, (files, solved), (&build, &self.runner), seed, self.progress);
        self.workshop.clean()?;
        // A sheet that the time limit has cut short must not count as made.
        if self.progress.is_cancelled() {
            return Ok(false);
        }
        record::write(&path, title + &printable_lines(&sheet?)).map(|()| true)
    }

    /// Builds the programs of a stage in the sandbox. Returns `None` if the sources do not compile.
    pub(crate) fn build_for_questions(
        &self,
        stage: &Stage,
        files: &Files,
    ) -> Result<Option<Programs>> {
        let sources = self.workshop.sort(files).0;
        let mut unused = self.blank("", GradingResult::Graded);
        for base in [Base::Ours, Base::Own] {
            if let Ok(ready) = self.attempt(base, &stage.package, &sources, &mut unused)? {
                return Ok(Some(self.programs(stage, &ready.subject)));
            }
            if self.workshop.below(&stage.package).is_empty() {
                break;
            }
        }
        Ok(None)
    }
}
