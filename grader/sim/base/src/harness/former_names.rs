//! The former names of renamed tests, from the table in `former_names.txt`.
//!
//! Test names appear in replay commands, saved results and instructors' weights. So a former name
//! works wherever the current one does.
//!
//! The random numbers of a run depend on its seed and on the test's [`original`] name. Otherwise a
//! rename would change every run of the test, and a solution that passed could fail.
//!
//! If a test is renamed again, update the current name in its existing lines, and add a line below
//! them. The first line of a test must keep its original name.

use std::sync::LazyLock;

static TABLE: LazyLock<Vec<(&str, &str)>> = LazyLock::new(|| {
    include_str!("former_names.txt")
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(|line| line.split_once(' ').expect("each line of former_names.txt has two names"))
        .collect()
});

/// Returns all pairs of a former name and the current name, oldest first.
pub fn table() -> &'static [(&'static str, &'static str)] {
    &TABLE
}

/// Returns the current name for a former name. Any other name is returned unchanged.
pub fn current(name: &str) -> &str {
    table().iter().find(|(former, _)| *former == name).map_or(name, |(_, current)| current)
}

/// Returns all names of the test with this current name, from the original to the current one.
pub fn all(name: &str) -> impl Iterator<Item = &str> {
    let renames = table().iter().filter(move |(_, current)| *current == name);
    renames.map(|(former, _)| *former).chain([name])
}

/// Returns the first name of the test with this current name.
pub fn original(name: &str) -> &str {
    all(name).next().unwrap_or(name)
}

/// Returns true if any name of the test with this current name contains `part`.
pub fn matches(name: &str, part: &str) -> bool {
    all(name).any(|name| name.contains(part))
}
