//! Finds the student or group that a file belongs to. It never guesses.
//!
//! A name is read in every way that the roster allows. `sam-2.zip` may be the user `sam-2`, the
//! second attempt of `sam`, or the work of a Sam with the id 2. The file has an owner only if all
//! [readings](Reading) lead to the same students. Otherwise the caller gets the candidates.
//!
//! The platforms differ in what their names prove:
//!
//! | platform | the name has | a group's name has |
//! |---|---|---|
//! | Canvas | the student's name and id | the group's name and the id of a member |
//! | Moodle | the name and the participant's number | the group's name and the *group's* id |
//! | Blackboard, GitHub | the assignment and the user name | the assignment and the group's name |
//! | Brightspace | the name, and an id that no roster has | the group's name and a member's name |
//! | Gradescope | the submission's id | the same; the export lists the students |
//!
//! This module reads no files, so the same names always give the same result.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;

use super::sheet::fold;
use super::uploads::{Download, Platform, Submitters, Upload};
use super::{Owner, Roster, Rows, agree, distinct};
use crate::unpack::archive_stem;

/// The characters between the parts of a file's name.
const SEPARATORS: [char; 4] = [' ', '-', '_', '('];

/// The place of a file among the attempts of its owner. Only orders of one kind can be compared.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Order {
    /// The name says nothing certain, as in `zoe-05.10.2026`.
    Unknown,
    /// The numbers in `zoe-2`, `zoe-2 (1)` or `zoe-v1.2`.
    Counter(Vec<u64>),
    /// A date with the year first, and perhaps a time.
    Date(Vec<u64>),
}

/// One way to read a name.
#[derive(Debug, Clone)]
pub(super) struct Reading<'a> {
    pub owner: Owner,
    pub upload: Upload<'a>,
    pub order: Order,
}

/// The knowledge about a download that is needed to read its names.
pub(super) struct Matcher<'a> {
    roster: &'a Roster,
    submitters: &'a Submitters,
    download: Download,
    /// The possible texts before the user names of Blackboard and of GitHub.
    blackboard: Vec<&'a str>,
    github: Vec<&'a str>,
}

impl<'a> Matcher<'a> {
    pub(crate) fn new(roster: &'a Roster, names: &[&'a str], submitters: &'a Submitters) -> Self {
        let download = Download::of(Some(roster), names.iter().copied());
        let uploads = names.iter().filter_map(|name| download.read(name));
        let attempts = uploads.filter(|upload| upload.platform == Some(Platform::Blackboard));
        let blackboard = assignments(attempts.map(|upload| upload.owner), '_');
        let stems = names.iter().filter(|_| !roster.github.0.is_empty()).map(|name| stem(name));
        let github = assignments(stems.filter(|stem| roster.fits(stem).is_empty()), '-');
        Matcher { roster, submitters, download, blackboard, github }
    }

    /// Returns the only owner of a file, or else all candidates. There may be none.
    pub(crate) fn owner(&self, name: &'a str) -> Result<Reading<'a>, Vec<Owner>> {
        let (mut readings, mut doubtful) = (Vec::new(), Vec::new());
        let mut pairs = Vec::new();
        if let Some(upload) = self.download.read(name) {
            let order = match upload.platform {
                Some(Platform::Moodle) => Order::Counter(vec![upload.version]),
                _ => Order::Unknown,
            };
            let reading = |owner| Reading { owner, upload, order: order.clone() };
            readings.extend(self.of_platform(&upload)?.into_iter().map(reading));
        }
        let (stem, upload) = (stem(name), Upload { file: name, ..Upload::default() });
        for (start, end) in [(stem, "")].into_iter().chain(splits(stem)) {
            let numbers = numbers(end);
            let order = numbers.clone().and_then(|numbers| order(end, numbers));
            let reading =
                |owner| Reading { owner, upload, order: order.clone().unwrap_or(Order::Unknown) };
            // Other text may not follow, because `alice-wu` is not Alice.
            if order.is_some() {
                readings.extend(self.roster.fits(start).into_iter().map(reading));
                pairs.extend(self.of_pair(start).into_iter().map(reading));
            } else if numbers.is_some() {
                doubtful.extend(self.roster.fits(start));
            }
            readings.extend(self.with_key(start, end).into_iter().map(reading));
        }
        // The first reading gives the order. In `kim-7` that is 7, even if 7 is also Kim's id.
        readings.append(&mut pairs);
        let reading = |owner| Reading { owner, upload, order: Order::Unknown };
        readings.extend(self.of_github(stem).into_iter().map(reading));
        // This comes last, because a platform ends a name with text that the student has chosen.
        if readings.is_empty() {
            readings.extend(self.of_pair_and_text(stem).into_iter().map(reading));
        }
        let owners = distinct(readings.iter().map(|reading| reading.owner.clone()));
        match owners.len() {
            0 => Err(distinct(doubtful)),
            1 => Ok(readings.swap_remove(0)),
            _ => Err(owners),
        }
    }

    /// Returns the owners that a platform's name fits. The error has the candidates of a name that
    /// contradicts itself.
    fn of_platform(&self, upload: &Upload<'_>) -> Result<Vec<Owner>, Vec<Owner>> {
        let (roster, text) = (self.roster, upload.owner);
        let has_numbers = roster.platform == upload.platform;
        let numbered = || roster.numbers.rows(upload.number).map(Owner::student);
        Ok(match upload.platform {
            Some(Platform::Canvas) if has_numbers => {
                let mut named = [roster.named(text), roster.groups(text)].concat();
                named.extend(roster.joined_by_canvas(text)?);
                let has_number = |o: &&Owner| numbered().any(|one| one.rows.is_subset(&o.rows));
                let agreeing: Vec<Owner> = named.iter().filter(has_number).cloned().collect();
                match (named.is_empty(), agreeing.is_empty()) {
                    (true, _) => numbered().collect(),
                    // The id of a student who has left makes no doubt about a namesake.
                    (false, true) if numbered().next().is_none() => Vec::new(),
                    (false, true) => return Err(numbered().chain(named).collect()),
                    (false, false) => agreeing,
                }
            }
            Some(Platform::Canvas) => {
                roster.fits(text).into_iter().chain(roster.joined_by_canvas(text)?).collect()
            }
            Some(Platform::Moodle) if has_numbers => {
                // The number may be a group's, so it counts only together with the student's name.
                // A site may put a group or a user name before that name.
                let starts = text.match_indices([' ', '-']).map(|(at, _)| at).chain([0]);
                let named: Vec<Owner> = starts.flat_map(|at| roster.named(&text[at..])).collect();
                let agrees =
                    |owner: &Owner| text.starts_with("Participant") || named.contains(owner);
                let nameless =
                    |o: &Owner| o.rows.iter().all(|r| roster.students[r].name.is_empty());
                match (numbered().filter(agrees).chain(roster.groups(text))).collect::<Vec<_>>() {
                    owners if !owners.is_empty() => owners,
                    _ => return Err(numbered().filter(nameless).chain(named).collect()),
                }
            }
            Some(Platform::Blackboard) => {
                let users = self.blackboard.iter().filter_map(|start| text.strip_prefix(start));
                users.flat_map(|user| roster.fits(user)).collect()
            }
            Some(Platform::Brightspace) => {
                let starts = text.match_indices(" - ").map(|(at, _)| &text[..at]);
                starts.flat_map(|group| roster.groups(group)).chain(roster.fits(text)).collect()
            }
            Some(Platform::Gradescope) => {
                let mut listed = Rows::new();
                for texts in self.submitters.of(upload.number) {
                    let fitting: Vec<_> = texts.iter().map(|text| self.students(text)).collect();
                    match agree(&fitting) {
                        several if several.len() > 1 => return Err(several),
                        one => listed.extend(one.into_iter().flat_map(|owner| owner.rows)),
                    }
                }
                let both = [roster.submissions.rows(upload.number).collect(), listed];
                let known = both.into_iter().filter(|rows| !rows.is_empty());
                known.map(|rows| Owner { rows, group: String::new() }).collect()
            }
            _ => roster.fits(text),
        })
    }

    fn students(&self, text: &str) -> Vec<Owner> {
        self.roster.fits(text).into_iter().filter(|owner| owner.group.is_empty()).collect()
    }

    /// Returns the students for `kim_20261234` or `Kim Ng (kim)`: a whole or partial name and a key.
    fn with_key(&self, name: &str, key: &str) -> Vec<Owner> {
        let key = key.trim_matches([' ', '-', '_', '(', ')']).to_lowercase();
        let is_named = |row: &usize| {
            let (mut words, word) = (self.roster.students[row].name.split(' '), fold(name));
            !word.is_empty() && words.any(|part| fold(part) == word)
                || self.students(name).contains(&Owner::student(*row))
        };
        self.roster.keys.rows(&key).filter(is_named).map(Owner::student).collect()
    }

    /// Returns the students for a name and a key in either order, such as `20261234-kim`.
    fn of_pair(&self, text: &str) -> Vec<Owner> {
        let both_orders = splits(text).flat_map(|(start, end)| [(start, end), (end, start)]);
        both_orders.flat_map(|(name, key)| self.with_key(name, key)).collect()
    }

    /// Returns the students for a name and a key with any text after them, such as
    /// `20261234_kim_4821`. That text may name a partner, who is then a candidate too.
    fn of_pair_and_text(&self, stem: &str) -> Vec<Owner> {
        let mut owners = Vec::new();
        for (start, end) in splits(stem) {
            let named = self.of_pair(start);
            if !named.is_empty() {
                owners.extend(named);
                owners.extend(end.split(SEPARATORS).flat_map(|word| self.students(word)));
            }
        }
        owners
    }

    /// Returns the owners of a repository such as `project-1-ada-b`.
    fn of_github(&self, stem: &str) -> Vec<Owner> {
        let roster = self.roster;
        let owners = |user: &str| {
            let students = roster.github.rows(&user.to_lowercase()).map(Owner::student);
            students.chain(roster.groups(user)).collect::<Vec<_>>()
        };
        self.github.iter().filter_map(|start| stem.strip_prefix(start)).flat_map(owners).collect()
    }
}

/// Returns the texts that could name the assignment in `Project_1_a_byron`: the starts that most
/// names share. Both the assignment and the user name may contain the separator.
fn assignments<'a>(names: impl Iterator<Item = &'a str>, separator: char) -> Vec<&'a str> {
    let names: BTreeSet<&str> = names.filter(|name| name.contains(separator)).collect();
    let mut counts = BTreeMap::<&str, usize>::new();
    for name in &names {
        for (at, _) in name.match_indices(separator) {
            *counts.entry(&name[..=at]).or_default() += 1;
        }
    }
    counts.retain(|_, count| 2 * *count > names.len());
    counts.into_keys().collect()
}

/// Splits a name before each separator, the last one first.
fn splits(name: &str) -> impl Iterator<Item = (&str, &str)> {
    name.rmatch_indices(SEPARATORS).map(|(at, _)| name.split_at(at))
}

/// Returns a name without the ending of an archive or a document.
fn stem(name: &str) -> &str {
    let documents = [".rs", ".pdf", ".docx", ".txt", ".md"];
    let document = || documents.iter().find_map(|ending| name.strip_suffix(ending));
    archive_stem(name).or_else(document).unwrap_or(name)
}

/// Returns the numbers in a suffix such as `-v1.2`, or `None` if it has other text.
fn numbers(suffix: &str) -> Option<Vec<u64>> {
    // Most suffixes end in a word. Folding them all would slow down the plan of a large class.
    if suffix.ends_with(char::is_alphabetic) {
        return None;
    }
    let suffix = fold(suffix);
    if suffix.is_empty() {
        return Some(vec![0]);
    }
    let digits = suffix.trim_start_matches("attempt").trim_start_matches('v');
    digits.split('-').map(|run| run.parse().ok()).collect()
}

/// Returns the order of a suffix that counts or dates attempts. Returns `None` for a number such as
/// `123`, which may be part of another person's user name or id.
fn order(suffix: &str, numbers: Vec<u64>) -> Option<Order> {
    let is_year = |year: u64| (2000..2100).contains(&year);
    let is_date = |year: u64, month: u64, day: u64| {
        is_year(year) && format!("{year}-{month:02}-{day:02}").parse::<Date>().is_ok()
    };
    match numbers[..] {
        _ if suffix.contains(char::is_alphabetic) => Some(Order::Counter(numbers)),
        [0..100] => Some(Order::Counter(numbers)),
        [0..100, 0..100] if suffix.ends_with(')') => Some(Order::Counter(numbers)),
        [year, month, day, ..] if is_date(year, month, day) => Some(Order::Date(numbers)),
        [date, ref time @ ..] if is_date(date / 10_000, date / 100 % 100, date % 100) => {
            Some(Order::Date([&[date / 10_000, date / 100 % 100, date % 100], time].concat()))
        }
        [0..100, 0..100, ..] => Some(Order::Unknown),
        _ => None,
    }
}
