//! The titles of a roster's columns, and what each column is used for.
//!
//! Titles are compared after [`fold`], so their order, case and punctuation do not matter. A column
//! that may be about lateness, but has no known title, is a *near miss*. Ignoring it would change
//! points without a sign, so it stops the run. Its title may tell. In a table that a person keeps for
//! lateness, no title can, so every unknown column with numbers or dates counts. A
//! student's section, class or year is not unknown.

use super::sheet::{Sheet, fold};
use super::uploads::Platform;

/// The titles of columns that identify a student. The first one that exists appears in the id.
const KEYS: &[&str] = &[
    "username",
    "login",
    "sisloginid",
    "netid",
    "identifier",
    "id",
    "studentid",
    "userid",
    "idnumber",
    "studentnumber",
    "学号",
    "sisuserid",
    "email",
    "emailaddress",
    "sid",
    "orgdefinedid",
    "githubusername",
    "github",
];
const NAME: &[&str] = &["student", "fullname", "studentname", "name", "姓名"];
const FIRST_NAME: &[&str] = &["firstname", "givenname"];
const LAST_NAME: &[&str] = &["lastname", "surname", "familyname"];
pub(crate) const GROUP: &[&str] = &["group", "team", "groupname", "teamname"];
const GITHUB: &[&str] = &["githubusername", "github"];
pub(super) const LATE: &[&str] = &["latedays", "dayslate", "late"];
pub(super) const EXTENSION: &[&str] = &["extension", "extensiondays"];
/// Chinese words for late work, extensions and deadlines. A title has no spaces around them.
const CHINESE_LATE: &[&str] =
    &["迟交", "遲交", "晚交", "补交", "補交", "逾期", "延期", "宽限", "寬限", "截止"];
/// The titles for a student's section, class or year. Their numbers are never days.
const SECTION: &[&str] = &[
    "section",
    "sec",
    "coursesection",
    "classsection",
    "labsection",
    "discussionsection",
    "recitation",
    "tutorial",
    "class",
    "classof",
    "cohort",
    "year",
    "classyear",
    "studyyear",
    "yearofstudy",
    "academicyear",
    "graduationyear",
    "班",
    "班级",
    "班級",
    "班别",
    "班別",
    "教学班",
    "教學班",
    "行政班",
    "年级",
    "年級",
    "学年",
    "學年",
    "入学年份",
    "入學年份",
];
pub(super) const STATUS: &[&str] = &["status"];
pub(super) const CHANGEABLE: &[&str] = &["gradecanbechanged"];
pub(super) const DELAY: &[&str] = &["latenesshms"];
pub(super) const TIME: &[&str] = &["lastmodifiedsubmission", "submissiontime"];
pub(super) const SUBMISSION: &[&str] = &["submissionid"];
pub(super) const FEEDBACK: &[&str] = &["feedbackcomments", "feedbacktolearner", "feedback"];
/// The titles of a column for points.
pub(crate) const POINTS: &[&str] = &["points", "grade", "score"];
/// The last column of Brightspace's files.
pub(super) const END_OF_LINE: &str = "endoflineindicator";

/// Returns the titles of all columns that name a student.
pub(crate) fn titles() -> Vec<&'static str> {
    [KEYS, NAME, FIRST_NAME, LAST_NAME].concat()
}

/// The columns that name a student, in a roster or in a table of points.
pub(crate) struct Identity {
    keys: Vec<usize>,
    /// The full name, the first name and the last name.
    names: [Option<usize>; 3],
}

impl Identity {
    pub(crate) fn of(sheet: &Sheet) -> Self {
        let names = [NAME, FIRST_NAME, LAST_NAME].map(|titles| sheet.column(titles));
        Identity { keys: sheet.columns(KEYS), names }
    }

    fn parts<'a>(&self, cells: &'a [String]) -> [&'a str; 3] {
        self.names.map(|column| column.map_or("", |at| cells[at].trim()))
    }

    /// Returns the name in a row, or an empty string.
    pub(crate) fn name(&self, cells: &[String]) -> String {
        let name = match self.parts(cells) {
            [name, "", _] if !name.is_empty() => name.to_owned(),
            [name, first, ""] => format!("{first} {name}"),
            [_, first, last] => format!("{first} {last}"),
        };
        name.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// Returns true if the name in a row comes from the columns for first and last names.
    pub(crate) fn is_joined(&self, cells: &[String]) -> bool {
        matches!(self.parts(cells), ["", first, last] if !first.is_empty() || !last.is_empty())
    }

    /// Returns the user names, ids and email addresses in a row.
    pub(crate) fn keys<'a>(&self, cells: &'a [String]) -> Vec<&'a str> {
        // Brightspace writes a `#` before each key.
        let keys = self.keys.iter().map(|at| cells[*at].trim().trim_start_matches('#'));
        keys.filter(|key| !key.is_empty()).collect()
    }
}

/// Recognizes the platform that exported a table.
pub(super) fn platform(sheet: &Sheet) -> Option<Platform> {
    let has = |titles: &[&str]| sheet.columns(titles).len() == titles.len();
    let any_title = |part: &str| sheet.header.iter().any(|title| title.contains(part));
    // People also type `Student,ID,Section`, but only Canvas adds its assignments.
    let assignments =
        || sheet.header.iter().any(|t| assignment(t).is_some()) || maximum_row(sheet).is_some();
    if has(&["id", "sisloginid"]) || has(&["id", "section"]) && assignments() {
        Some(Platform::Canvas)
    } else if has(&["identifier", "grade"]) {
        Some(Platform::Moodle)
    } else if has(&[END_OF_LINE]) || any_title(" Points Grade") {
        Some(Platform::Brightspace)
    } else if has(&["submissionid", "totalscore"]) {
        Some(Platform::Gradescope)
    } else {
        let marked = any_title("[Total Pts:") || has(&["username", "lastaccess"]);
        marked.then_some(Platform::Blackboard)
    }
}

/// Returns the titles of the column with user names on GitHub.
pub(super) fn github(sheet: &Sheet) -> &'static [&'static str] {
    if is_classroom(sheet) { &["username"] } else { GITHUB }
}

/// Returns true for the roster of Classroom 50, which has the columns `username` and `github_id`.
pub(super) fn is_classroom(sheet: &Sheet) -> bool {
    sheet.column(GITHUB).is_none() && sheet.column(&["githubid"]).is_some()
}

/// Returns true for a table that no platform has exported, and that has a column for lateness.
pub(super) fn is_kept_for_lateness(sheet: &Sheet) -> bool {
    let is_exported = platform(sheet).is_some()
        || sheet.column(&["githubid"]).is_some()
        || sheet.header.iter().any(|title| title.trim().ends_with("(Real)"));
    !is_exported && sheet.column(&[LATE, EXTENSION, DELAY, TIME].concat()).is_some()
}

/// Returns true for a title such as `Section`, `Class no.` or `Year`.
pub(super) fn is_section(title: &str) -> bool {
    let title = fold(title);
    let endings = ["", "number", "no", "id", "号", "號"];
    endings.iter().filter_map(|end| title.strip_suffix(end)).any(|name| SECTION.contains(&name))
}

/// Returns true for a cell such as `2`, `+1 day`, `10/9` or `Fri, Oct 9`.
pub(super) fn is_number_or_date(cell: &str) -> bool {
    const NAMES: &str =
        "jan feb mar apr may jun jul aug sep oct nov dec mon tue wed thu fri sat sun";
    let cell = fold(cell);
    cell.starts_with(char::is_numeric)
        || cell.contains(char::is_numeric) && NAMES.split(' ').any(|name| cell.starts_with(name))
}

/// Returns the titles of the column with each student's deadline. Only Moodle has one.
pub(super) fn deadline(sheet: &Sheet) -> &'static [&'static str] {
    if platform(sheet) == Some(Platform::Moodle) { &["duedate"] } else { &[] }
}

/// Returns the row in which Canvas states the maximum of each assignment.
pub(super) fn maximum_row(sheet: &Sheet) -> Option<&Vec<String>> {
    let is_label = |cell: &String| cell.trim().eq_ignore_ascii_case("points possible");
    sheet.rows.iter().find(|row| row.iter().any(is_label))
}

/// Returns `Lab` for the title of an assignment. Columns with totals do not count.
///
/// ```text
/// Canvas       Lab (17)
/// Moodle       Assignment: Lab (Real)
/// Blackboard   Lab [Total Pts: 8 Score] |17
/// Brightspace  Lab Points Grade <Numeric MaxPoints:8>
/// ```
pub(crate) fn assignment(title: &str) -> Option<&str> {
    if let Some((name, rest)) = title.split_once("[Total Pts:") {
        return (!rest.starts_with(" up to")).then_some(name.trim());
    }
    if let Some((name, _)) = title.split_once(" Points Grade") {
        return Some(name.trim());
    }
    let (name, id) = title.trim().strip_suffix([')', '）'])?.rsplit_once(['(', '（'])?;
    match name.split_once([':', '：']) {
        Some((_, name)) if id == "Real" => Some(name.trim()),
        _ => (!id.is_empty() && id.chars().all(char::is_numeric)).then_some(name.trim()),
    }
}

/// An assignment on a platform.
pub(crate) struct Assignment {
    pub name: String,
    /// The number that Canvas and Blackboard put at the end of the title. It outlasts a new name.
    id: Option<String>,
}

impl Assignment {
    /// Reads the title of its column.
    pub(crate) fn of(title: &str, platform: Option<Platform>) -> Option<Self> {
        let has_id = matches!(platform, Some(Platform::Canvas | Platform::Blackboard));
        let end = title.trim().trim_end_matches([')', '）']).rsplit(['(', '（', '|']).next();
        let id = end.filter(|id| has_id && id.parse::<u64>().is_ok()).map(str::to_owned);
        Some(Assignment { name: assignment(title)?.to_owned(), id })
    }

    pub(crate) fn is_same(&self, other: &Assignment) -> bool {
        self.name == other.name || self.id.is_some() && self.id == other.id
    }
}

/// Returns true for a column with the grades of any assignment, or with a total.
pub(super) fn has_grades(title: &str) -> bool {
    let of_moodle = ["(Real)", "(Percentage)", "(Letter)", "(Feedback)"];
    assignment(title).is_some()
        || title.contains("[Total Pts:")
        || of_moodle.iter().any(|ending| title.trim().ends_with(ending))
}

/// Returns the use of each column that describes students, or `None` for the others.
pub(super) fn uses(sheet: &Sheet) -> Vec<Option<&'static str>> {
    let mut uses = vec![None; sheet.header.len()];
    for at in sheet.columns(KEYS) {
        uses[at] = Some("identifies the student");
    }
    for (titles, purpose) in [
        (NAME, "the name"),
        (FIRST_NAME, "the name"),
        (LAST_NAME, "the name"),
        (GROUP, "the group"),
        (LATE, "the late days"),
        (EXTENSION, "the days that are subtracted from the late days"),
        (STATUS, "lateness and drafts, in Moodle's words"),
        (CHANGEABLE, "the grades that an import would skip"),
        (DELAY, "lateness"),
        (TIME, "the time for --due"),
        (deadline(sheet), "a student's own deadline"),
        (SUBMISSION, "identifies the submission"),
        (FEEDBACK, "gets a comment, unless it has yours"),
    ] {
        if let Some(at) = sheet.column(titles) {
            uses[at] = Some(purpose);
        }
    }
    uses
}

/// Returns true if the title of an unused column seems to be about lateness.
pub(super) fn is_near_miss(title: &str) -> bool {
    let starts = [
        "late", "slip", "exten", "grace", "overdue", "delay", "penalt", "tardy", "due", "accommod",
    ];
    let is_telling =
        |word: String| word != "latest" && starts.iter().any(|start| word.starts_with(start));
    let folded = fold(title);
    let is_typo = |known: &&str| known.len() > 4 && strsim::osa_distance(known, &folded) <= 1;
    title.split(|c: char| !c.is_alphabetic()).map(fold).any(is_telling)
        || ["deadline", "duedate", "extradays", "extratime"]
            .iter()
            .any(|part| folded.contains(part))
        || CHINESE_LATE.iter().any(|word| folded.contains(word))
        || folded.ends_with("slate")
        || LATE.iter().chain(EXTENSION).any(is_typo)
}
