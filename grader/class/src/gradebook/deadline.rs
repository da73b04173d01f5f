//! Decides the late days of each student.
//!
//! Days that the instructor has entered are a decision, so they come first. Otherwise there are
//! up to three *sources*: `--due`, Moodle's due date for the student, and the platform's own count.
//! A deadline that the platform gave to one student replaces `--due`. The remaining sources must
//! agree, and so must partners. If they do not, the student is in doubt, and no source wins.
//!
//! A roster that describes submissions must describe this one. Otherwise it is older than the
//! download, and its silence about lateness means nothing.

use std::collections::BTreeMap;

use crate::inbox::Entry;
use crate::roster::late::{DAY, Due};
use crate::roster::{Roster, Student, uploads};

/// The minutes by which two counts of a day or more may differ. Moodle drops the minutes after the
/// first day, and platforms count the hour that a change of the clocks adds.
const SLACK: f64 = 60.0;

/// The next step after each doubt.
const ENTER: &str = "enter its `late days` in the roster";

/// The lateness of one submission.
#[derive(Debug, Default)]
pub(super) struct Lateness {
    /// The days beyond the grace, before the column `extension` is subtracted.
    days: Option<f64>,
    /// True if the instructor or the platform has made a decision for this very student.
    is_personal: bool,
    /// The reason why a person must decide, with the next step.
    pub doubt: Option<String>,
}

impl Lateness {
    /// Returns the started days beyond grace and extension, if anything is known about them.
    pub(crate) fn charged(&self, student: &Student) -> Option<f64> {
        self.days.map(|days| started(days - student.extension.unwrap_or(0.0)))
    }
}

fn started(days: f64) -> f64 {
    days.ceil().max(0.0) + 0.0
}

/// Returns the lateness of each student with a submission, by id. `grace` is in minutes.
/// `has_penalty` is true if late days cost points.
pub(super) fn decide<'a>(
    roster: &Roster,
    entries: &'a [Entry],
    due: Option<&Due>,
    grace: f64,
    has_penalty: bool,
) -> BTreeMap<&'a str, Lateness> {
    let mut rules = Rules { due, grace, has_penalty, is_confirmed: false };
    rules.is_confirmed = roster.students.values().any(|student| !rules.has_other_date(student));
    let mut teams = BTreeMap::<&str, Vec<_>>::new();
    for entry in entries.iter().filter(|entry| !entry.upload.is_empty()) {
        if let Some(student) = entry.row.and_then(|row| roster.students.get(&row)) {
            let lateness = match rules.contradiction(student, entry) {
                Some(why) => Lateness { doubt: Some(why), ..Lateness::default() },
                None => rules.lateness(student, entry.time.as_deref().unwrap_or(&student.time)),
            };
            teams.entry(&entry.upload).or_default().push((entry.id.as_str(), lateness));
        }
    }
    let days = |lateness: &Lateness| started(lateness.days.unwrap_or(0.0));
    for team in teams.values_mut() {
        let all: Vec<_> = team.iter().map(|(id, lateness)| (*id, days(lateness))).collect();
        for (_, lateness) in team.iter_mut().filter(|(_, lateness)| !lateness.is_personal) {
            let own = days(lateness);
            if let Some((partner, other)) = all.iter().find(|(_, other)| *other != own) {
                let why = format!(
                    "its late days are {own}, but {other} for the partner {partner}; {ENTER}"
                );
                lateness.doubt.get_or_insert(why);
            }
        }
    }
    teams.into_values().flatten().collect()
}

struct Rules<'a> {
    due: Option<&'a Due>,
    grace: f64,
    /// True if late days cost points, so that Canvas's mark for late work asks for their number.
    has_penalty: bool,
    /// False if Moodle's date differs from `--due` for every student. Then such a date may be the
    /// deadline of the class, and not a personal one.
    is_confirmed: bool,
}

impl Rules<'_> {
    fn has_other_date(&self, student: &Student) -> bool {
        !student.deadline.is_empty()
            && self.due.is_some_and(|due| due.minutes_until(&student.deadline) != Some(0.0))
    }

    /// Compares the platform's words about a submission in the download with those in the roster.
    fn contradiction(&self, student: &Student, entry: &Entry) -> Option<String> {
        if student.late_days.is_some() || student.is_draft {
            return None;
        }
        let utc = Due::epoch();
        let minutes = |time: &str| self.due.unwrap_or(&utc).minutes_until(time);
        let times = entry.time.as_deref().and_then(minutes).zip(minutes(&student.time));
        let number = uploads::gradescope(&entry.upload).map(|upload| upload.number);
        let why = if student.is_absent {
            "the roster lists no submission"
        } else if times.is_some_and(|(one, other)| (one - other).abs() >= 1.0)
            || number.is_some_and(|n| !student.submission.is_empty() && n != student.submission)
        {
            "the roster lists another submission than the download has"
        } else if entry.marked_late && self.has_penalty {
            return Some(format!(
                "Canvas marks it as late; {ENTER}. If Canvas deducts points itself, or late work \
                 costs none, pass --late-penalty 0"
            ));
        } else {
            return None;
        };
        Some(format!("{why}; export both again, or {ENTER}"))
    }

    fn lateness(&self, student: &Student, time: &str) -> Lateness {
        if student.late_days.is_some() {
            return Lateness { days: student.late_days, is_personal: true, doubt: None };
        }
        let is_personal = student.is_extended || self.is_confirmed && self.has_other_date(student);
        let sources = match self.sources(student, time, is_personal) {
            Ok(sources) => sources,
            Err(why) => {
                return Lateness {
                    days: None,
                    is_personal,
                    doubt: Some(format!("{why}; {ENTER}")),
                };
            }
        };
        let Some(&(source, minutes)) = sources.first() else {
            return Lateness { is_personal, ..Lateness::default() };
        };
        let days = |minutes: f64| (minutes.floor() - self.grace) / DAY;
        let charged = |minutes| started(days(minutes) - student.extension.unwrap_or(0.0));
        let agrees = |other: f64| {
            charged(other) == charged(minutes)
                || other.max(minutes) >= DAY && (other.floor() - minutes.floor()).abs() <= SLACK
        };
        let doubt = match sources.iter().find(|(_, other)| !agrees(*other)) {
            Some((other, count)) => Some(format!(
                "its late days are {} by {source}, but {} by {other}",
                charged(minutes),
                charged(*count)
            )),
            None if is_personal && charged(minutes) != started(days(minutes)) => {
                Some("the column `extension` may repeat an extension on the platform".into())
            }
            None => None,
        };
        let doubt = doubt.map(|why: String| format!("{why}; {ENTER}"));
        Lateness { days: doubt.is_none().then(|| days(minutes)), is_personal, doubt }
    }

    /// Returns the name of each source with its minutes of lateness, the most exact one first.
    fn sources(
        &self,
        student: &Student,
        time: &str,
        is_personal: bool,
    ) -> Result<Vec<(&'static str, f64)>, String> {
        let (mut sources, mut reported) = (Vec::new(), student.late_minutes);
        if let Some(due) = self.due.filter(|_| !student.is_extended) {
            let read = |what: &str, text: &str| {
                due.minutes_until(text).ok_or_else(|| match text {
                    "" => format!("its {what} is unknown"),
                    _ => format!("its {what} {text:?} cannot be read"),
                })
            };
            let minutes = read("time", time)?;
            if !is_personal {
                sources.push(("--due", minutes));
            }
            if self.has_other_date(student) {
                sources.push(("its due date", minutes - read("due date", &student.deadline)?));
            }
            reported = reported.or(student.is_submitted.then_some(0.0));
        }
        sources.extend(reported.map(|minutes| ("the platform's count", minutes)));
        Ok(sources)
    }
}
