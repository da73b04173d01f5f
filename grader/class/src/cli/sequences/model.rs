//! The expected results of each run. The model knows nothing of report folders. It knows what
//! she has read in the reports, and what she had read when she made each decision.
//!
//! - A decision holds while the student's situation is the one that she saw. Once that has changed
//!   in a way that could change her mind, only a review is right.
//! - Other work never lowers a score without a review.
//! - Nothing that she has typed vanishes, and no edit of a table is ignored. Such a run must stop.
//! - She is not asked again about a student for whom nothing has changed.

use super::facts::{
    Class, Facts, Mark, NAMES, OUT_OF, Omission, Points, Row, Rows, Submission, Table, Work,
};
use super::program::Edition;

/// The commands that write an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Run {
    Grade,
    /// Runs `--only` with this student.
    Only(usize),
    /// Runs `--no-grading`.
    Upload,
}

/// The right result for a student.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expected {
    Number(u32),
    /// The cell stays, without a review.
    Kept,
    /// The cell stays, and the student is listed for this reason.
    Review(&'static str),
}

/// A student's state, as a report shows it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Situation {
    author: usize,
    submission: Option<Submission>,
    /// The points of the tests less the late days, if the submission is graded.
    earned: Option<u32>,
    penalty: u32,
    mark: Option<Mark>,
}

impl Situation {
    fn total(self) -> Option<u32> {
        self.earned.map(|earned| earned.saturating_sub(self.penalty))
    }
}

/// The instructor's memory of a student.
#[derive(Debug, Clone, Default)]
struct Memory {
    graded: Option<Submission>,
    /// The situation in the last report.
    shown: Option<Situation>,
    /// The row for `--override`, and the situation that it answers.
    decision: Option<(Row, Situation)>,
    /// The typed days, and the submission that they are about.
    days: Option<(u32, Option<Submission>)>,
    /// The student or team whose work she believes to count.
    author: usize,
    /// The last mark of staff that she has had replaced.
    replaced: Option<Mark>,
    /// True if something has changed since the last number, so that a review would be no surprise.
    may_ask: bool,
    /// The last submission whose score has counted, with that score.
    score: Option<(Submission, u32)>,
    /// The student's row in each [`Table`] at the last report that had the student, with its path.
    typed: [Option<(String, Row)>; 2],
    /// The column's maximum in that report.
    maximum: u32,
}

#[derive(Debug, Clone, Default)]
pub struct Model {
    students: [Memory; 7],
    /// The path and the rows with which each [`Table`] was last passed.
    passed: [Option<(String, Rows)>; 2],
    /// The course with which the class was last graded.
    edition: Edition,
}

impl Model {
    /// Returns a word for each cause at which a run must stop. Its message must have one of them.
    pub(crate) fn stops(&self, facts: &Facts, run: Run) -> Vec<String> {
        let mut causes = Vec::new();
        causes.extend(facts.class.omission.map(|omission| match omission {
            Omission::Columns | Omission::BosDays => "`late days`".to_owned(),
            Omission::BosExtension => "`extension`".to_owned(),
            Omission::Groups => "`group`".to_owned(),
        }));
        for at in Table::ALL.map(|table| table as usize) {
            let Some((path, rows)) = &self.passed[at] else { continue };
            let file_name = |path: &str| path.rsplit('/').next().map(String::from);
            let is_passed = facts.passes[at];
            if !is_passed && facts.disk.get(path).is_some_and(|now| now != rows) {
                causes.extend(file_name(path));
            }
            let present = if is_passed { &facts.disk[&facts.paths[at]] } else { rows };
            for student in facts.class.listed() {
                let memory = &self.students[student];
                let Some((path, row)) = &memory.typed[at] else { continue };
                let is_on_purpose = is_passed && (facts.paths[at] == *path || present.is_empty());
                if !present.contains_key(&student) && !is_on_purpose {
                    causes.extend(file_name(path));
                }
                let is_old_penalty =
                    matches!(row.points, Points::Penalty(_)) && present.get(&student) == Some(row);
                // A penalty needs no room, so a higher maximum is another scale, too.
                if is_old_penalty && memory.maximum != facts.class.maximum {
                    causes.push(format!("maximum is now {}", facts.class.maximum));
                }
            }
        }
        let is_newly_dropped =
            facts.class.edition.has_dropped_test && !self.edition.has_dropped_test;
        if run == Run::Upload && is_newly_dropped {
            causes.push("weight".into());
        }
        causes
    }

    /// Returns a word with which a run may stop, although it could also go on.
    pub(crate) fn excuse(&self, class: &Class, run: Run) -> Option<&'static str> {
        (run == Run::Upload && self.is_of_older_version(class)).then(|| class.edition.version())
    }

    pub(crate) fn is_of_older_version(&self, class: &Class) -> bool {
        class.edition.is_raised != self.edition.is_raised
    }

    /// Returns the rows that were last passed.
    fn rows(&self, table: Table) -> Rows {
        self.passed[table as usize].clone().map(|(_, rows)| rows).unwrap_or_default()
    }

    /// Returns the row that each student had in the last report with that student.
    pub(crate) fn typed_rows(&self, table: Table) -> Rows {
        let row = |at: usize| Some((at, self.students[at].typed[table as usize].as_ref()?.1));
        (0..NAMES.len()).filter_map(row).collect()
    }

    /// Returns the number that the last report proposed for a student.
    pub(crate) fn shown_number(&self, student: usize) -> u32 {
        self.students[student].shown.and_then(|shown| shown.earned).unwrap_or(0)
    }

    /// Returns true if a review is right, although the student could also get the expected result.
    pub(crate) fn may_ask(&self, student: usize) -> bool {
        self.students[student].may_ask
    }

    /// Allows a review of everybody, because the next report knows less than the instructor.
    pub(crate) fn allow_reviews(&mut self) {
        self.students.iter_mut().for_each(|memory| memory.may_ask = true);
    }

    /// Notes that a student was not listed for review.
    pub(crate) fn settle(&mut self, student: usize, expected: Expected) {
        let memory = &mut self.students[student];
        memory.may_ask = false;
        let mark = memory.shown.and_then(|shown| shown.mark);
        match (expected, &mut memory.decision) {
            (Expected::Kept, Some((_, saw))) => *saw = memory.shown.unwrap_or(*saw),
            _ => memory.replaced = mark,
        }
    }

    /// Follows a run that does not stop. Returns the right result for each student.
    pub(crate) fn expect(&mut self, facts: &Facts, run: Run) -> [Expected; NAMES.len()] {
        for at in Table::ALL.map(|table| table as usize).into_iter().filter(|at| facts.passes[*at])
        {
            self.passed[at] = Some((facts.paths[at].clone(), facts.disk[&facts.paths[at]].clone()));
        }
        self.edition = facts.class.edition;
        let [overrides, penalties] = Table::ALL.map(|table| self.rows(table));
        std::array::from_fn(|at| {
            let memory = &mut self.students[at];
            if facts.class.unlisted == Some(at) {
                return Expected::Kept;
            }
            memory.maximum = facts.class.maximum;
            memory.typed = self.passed.each_ref().map(|passed| {
                let (path, rows) = passed.as_ref()?;
                Some((path.clone(), *rows.get(&at)?))
            });
            if run == Run::Grade || run == Run::Only(at) {
                memory.graded = facts.class.submission(at);
            }
            let mut now = situation(&facts.class, at, memory.graded);
            if let Some(Points::Penalty(penalty)) = penalties.get(&at).map(|row| row.points) {
                now.penalty = penalty;
            }
            memory.read(now, overrides.get(&at).copied(), facts.class.students[at].typed_days);
            if memory.loses_better_work(now) {
                return Expected::Review("other work has a lower score");
            }
            memory.score = now.submission.zip(now.earned).or(memory.score);
            match memory.expect(now) {
                Expected::Number(number) => Expected::Number(number.saturating_sub(now.penalty)),
                expected => expected,
            }
        })
    }
}

fn situation(class: &Class, at: usize, graded: Option<Submission>) -> Situation {
    let (student, submission) = (&class.students[at], class.submission(at));
    let days = student.typed_days.unwrap_or(0).saturating_sub(student.extension.unwrap_or(0));
    let earns = |Submission { work, .. }| {
        // The toy course has 10 points.
        let points = match (work, class.edition.has_dropped_test) {
            (Work::Broken | Work::BrokenAgain, false) => 150,
            (Work::Broken | Work::BrokenAgain, true) => 200,
            (Work::Partial, false) => 450,
            (Work::Partial, true) => 600,
            (Work::Full, _) => 1000,
        };
        points * OUT_OF / 10 * (100 - 10 * days) / 100
    };
    let earned = submission.filter(|_| submission == graded).map(earns);
    Situation { author: student.author, submission, earned, penalty: 0, mark: student.mark }
}

impl Memory {
    /// Notes the decisions that a command brings, and the report that it writes.
    fn read(&mut self, now: Situation, row: Option<Row>, typed_days: Option<u32>) {
        // She has decided before this report was written.
        let saw = self.shown.unwrap_or(now);
        if self.shown.is_none() {
            self.author = now.author;
        }
        if row != self.decision.map(|(row, _)| row) {
            self.decision = row.map(|row| (row, saw));
            if let Some(Row { points, .. }) = row {
                self.author = saw.author;
                if let (Points::Accept(_), Some((_, about))) = (points, &mut self.days) {
                    *about = saw.submission;
                }
            }
        }
        // She reads the days off the platform, so they are about the newest work.
        let has_new_days = typed_days != self.days.map(|(days, _)| days);
        if has_new_days {
            self.days = typed_days.map(|days| (days, now.submission));
        }
        let has_other_work = saw.submission != now.submission;
        self.may_ask |= row.is_some() && (has_other_work || saw.earned != now.earned);
        self.may_ask |= self.days.is_some() && !has_new_days && has_other_work;
        self.shown = Some(now);
    }

    fn loses_better_work(&self, now: Situation) -> bool {
        let Some((work, earned)) = now.submission.zip(now.earned) else { return false };
        let was_better = |(last, score): &(Submission, u32)| *last != work && *score > earned;
        self.decision.is_none() && self.score.as_ref().is_some_and(was_better)
    }

    fn expect(&self, now: Situation) -> Expected {
        let points = self.decision.map(|(row, _)| row.points);
        let saw = self.decision.map(|(_, saw)| saw);
        if now.author != self.author {
            return Expected::Review("the team has changed");
        }
        if saw.is_some_and(|saw| saw.submission != now.submission) {
            return Expected::Review("the decision was about other work");
        }
        let saw_mark = saw.and_then(|saw| saw.mark);
        if points == Some(Points::Keep) {
            let has_vanished = saw_mark.is_some() && now.mark.is_none();
            let has_risen = now.total() > saw.and_then(Situation::total);
            return if has_vanished {
                Expected::Review("the mark is gone")
            } else if has_risen && now.mark.is_some_and(|mark| now.total() > Some(mark.number())) {
                Expected::Review("the tests now give more than the mark")
            } else {
                Expected::Kept
            };
        }
        if matches!(now.mark, Some(Mark::Staff(_)))
            && ![saw_mark, self.replaced].contains(&now.mark)
        {
            return Expected::Review("staff have entered a mark");
        }
        if let Some((Points::Score(score), saw)) = points.zip(saw) {
            if now.earned != saw.earned && now.earned > Some(score) {
                return Expected::Review("the tests now give more than the override");
            }
            return Expected::Number(score);
        }
        self.expect_of_tests(now, points)
    }

    fn expect_of_tests(&self, now: Situation, points: Option<Points>) -> Expected {
        let Some((submission, earned)) = now.submission.zip(now.earned) else {
            return Expected::Review("the work is missing, or not graded");
        };
        match self.days {
            None if submission.days_late() > 0 => return Expected::Review("the days are unknown"),
            Some((_, about)) if about != now.submission => {
                return Expected::Review("the days were typed for other work");
            }
            _ => {}
        }
        match (points, submission.work) {
            (Some(Points::Accept(number)), _) if number != earned => {
                Expected::Review("another number was accepted")
            }
            (None, Work::Broken | Work::BrokenAgain) => Expected::Review("it does not compile"),
            _ => Expected::Number(earned),
        }
    }
}
