//! The tools of the tests that check a contract on every small case; see [`sim::contract`].
//!
//! Each test has its own type for a call, with the facts that its checks need. This module has the
//! parts that several tests share:
//!
//! - [`log`]: batches of operations on the log's file.
//! - [`commands`]: the kinds of entries that a replica applies.
//! - [`peer`]: a peer that takes a few steps, and [`history`]: the facts about that peer.
//!
//! All cases of a test share a few subjects, because in a class each launch starts a sandbox. A
//! commit takes far longer than any other input, so a case writes only the files that it checks.

pub mod commands;
pub mod history;
pub mod log;
pub mod peer;
mod trial;

/// The index and the term of an entry.
pub type Place = (u64, u64);

/// Returns all sequences of one to `most` items, the shortest first.
pub fn sequences<T: Clone>(items: &[T], most: usize) -> Vec<Vec<T>> {
    let mut all = Vec::new();
    let mut shorter = vec![Vec::new()];
    for _ in 0..most {
        let mut longer = Vec::new();
        for start in &shorter {
            longer
                .extend(items.iter().map(|item| [&start[..], std::slice::from_ref(item)].concat()));
        }
        all.extend_from_slice(&longer);
        shorter = longer;
    }
    all
}

/// Returns whether all verdicts are true, or `None` if there is none.
pub fn all_hold(verdicts: impl IntoIterator<Item = bool>) -> Option<bool> {
    verdicts.into_iter().reduce(|all, next| all && next)
}

/// Formats places: `[6@6 7@6]`.
pub fn show_places(places: &[Place]) -> String {
    let shown: Vec<String> = places.iter().map(|(index, term)| format!("{index}@{term}")).collect();
    format!("[{}]", shown.join(" "))
}
