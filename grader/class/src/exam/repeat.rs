//! Compares the papers of an earlier run with those that a repeated command has drawn.
//!
//! The papers decide, and not the options: `--stages 0,2b` and `--stages 2b` give the same sheets,
//! and so do most releases. The options and the release only explain a difference.

use std::collections::BTreeSet;

use grader::model::given::abbreviate;

use super::printed::{Options, Paper, Record};
use super::secret::normal_key;
use crate::roster::split_label;

/// The ways in which earlier papers would differ now.
#[derive(Default)]
pub(super) struct Changes {
    /// The students whose sheet or key differs, although the id is the same.
    students: BTreeSet<String>,
    /// The titles of the questions that differ.
    questions: BTreeSet<String>,
    /// A sentence for each student who has another id in the roster now.
    ids: BTreeSet<String>,
    /// A sentence for each student who has only another name. Such a sheet stays valid.
    pub renamed: BTreeSet<String>,
    /// True if at least one earlier paper was drawn again.
    has_compared: bool,
}

impl Changes {
    /// Notes the differences. Returns the `old` papers of the students who have no `new` one.
    pub(crate) fn compare(&mut self, old: &[Paper], new: &[Paper]) -> Vec<Paper> {
        // Two students may have one name, so a label that both runs have is nobody else's.
        let is_known = |paper: &Paper| old.iter().any(|known| known.student == paper.student);
        let new_labels: Vec<&Paper> = new.iter().filter(|paper| !is_known(paper)).collect();
        let mut unlisted = Vec::new();
        for paper in old {
            let same_label = new.iter().find(|other| other.student == paper.student);
            let same_name = new_labels.iter().copied().find(|other| name(other) == name(paper));
            let same_id = new_labels.iter().copied().find(|other| id(other) == id(paper));
            match same_label.or(same_name).or(same_id) {
                Some(other) => self.note(paper, other),
                None => unlisted.push(paper.clone()),
            }
        }
        unlisted
    }

    /// Notes how two papers of one student differ.
    fn note(&mut self, old: &Paper, new: &Paper) {
        self.has_compared = true;
        let questions = old.changed_questions(new);
        let relabelled = format!("{} is now {}", old.student, new.student);
        if id(new) != id(old) {
            self.ids.insert(relabelled);
        } else if new.code != old.code || !questions.is_empty() {
            self.students.insert(old.student.clone());
            self.questions.extend(questions);
        } else if new.student != old.student {
            self.renamed.insert(relabelled);
        }
    }

    /// Returns a line for each difference between two runs, and the way out. Returns `None` if
    /// the earlier sheets stay valid, and the new ones have the same kinds of questions.
    pub(crate) fn explain(&self, first: &Record, now: &Record) -> Option<String> {
        let mut lines = Vec::new();
        if !self.ids.is_empty() {
            lines.push(format!(
                "The roster has other ids: {}. Export it with the same columns as before. \
                 If these are different people, list both.",
                list(&self.ids)
            ));
        }
        if !self.students.is_empty() {
            lines.push(format!("The sheets or keys would differ for {}.", list(&self.students)));
        }
        // Only an earlier student's sheet can show that another release sets the same exam.
        let is_unchecked = first.release != now.release && !self.has_compared;
        if is_unchecked {
            lines.push("The roster has none of the earlier students.".into());
        }
        let has_other_questions = first.titles != now.titles || first.changes != now.changes;
        if !self.students.is_empty() || is_unchecked || has_other_questions {
            let options = changed_options(&first.options, &now.options);
            if options.is_empty() {
                lines.extend(self.changed_course(first, now));
            } else {
                lines.extend(options);
            }
        }
        (!lines.is_empty()).then(|| lines.join("\n"))
    }

    /// Explains a difference that the options do not explain, and names the way out.
    fn changed_course(&self, first: &Record, now: &Record) -> Vec<String> {
        let mut lines = Vec::new();
        if !self.questions.is_empty() {
            let titles: Vec<String> =
                self.questions.iter().map(|title| format!("{title:?}")).collect();
            lines.push(format!("These questions have changed: {}.", titles.join(", ")));
        }
        let cause = if first.release == now.release {
            "but your clone or the exam's secret has changed since".to_owned()
        } else {
            format!("and this is {}", now.release)
        };
        lines.push(format!(
            "The exam was made with version {} of the course, {cause}.",
            first.release
        ));
        lines.push(format!(
            "To add a sheet, check out version {} as it was then, \
             and run the command with --stages {} --each {}.",
            first.release,
            first.options.stages.join(","),
            first.options.each
        ));
        lines
    }
}

/// Returns the `papers` whose sheet is not among the `others`.
pub(super) fn without(papers: &[Paper], others: &[Paper]) -> Vec<Paper> {
    let sheet = |paper: &Paper| (id(paper), paper.code.clone());
    let known: BTreeSet<_> = others.iter().map(sheet).collect();
    papers.iter().filter(|paper| !known.contains(&sheet(paper))).cloned().collect()
}

/// Returns the student's key, or else the name.
fn id(paper: &Paper) -> String {
    match split_label(&paper.student) {
        Some((_, key)) => normal_key(key),
        None => normal_key(&paper.student),
    }
}

fn name(paper: &Paper) -> &str {
    split_label(&paper.student).map_or(&paper.student, |(name, _)| name)
}

fn list(texts: &BTreeSet<String>) -> String {
    abbreviate(&Vec::from_iter(texts))
}

/// Returns a line for each option that differs.
fn changed_options(first: &Options, now: &Options) -> Vec<String> {
    let stages = changed_option("--stages", &first.stages.join(","), &now.stages.join(","));
    let each = changed_option("--each", &first.each.to_string(), &now.each.to_string());
    stages.into_iter().chain(each).collect()
}

fn changed_option(option: &str, first: &str, now: &str) -> Option<String> {
    (first != now)
        .then(|| format!("The exam was made with {option} {first}, not {now}. Leave out {option}."))
}
