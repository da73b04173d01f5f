//! Shortens a failing plan: removes faults and operations while the run still fails in the same
//! way.
//!
//! This is delta debugging (Zeller, Hildebrandt 2002). It removes halves, then quarters, and
//! finally single items, and keeps each cut after which the run still fails. "The same way" means
//! the same broken rule, on any store or key. The number of runs is limited: a plan need not be
//! minimal, only short enough to read.

/// Removes items from `items` while `fails` returns true for the rest. `fails` returns `None` when
/// the limit of runs is reached.
pub fn minimise<T: Clone>(items: Vec<T>, mut fails: impl FnMut(&[T]) -> Option<bool>) -> Vec<T> {
    let mut items = items;
    // Tries to remove all items first, because often one of the two lists does not matter.
    let mut size = items.len();
    while size > 0 && !items.is_empty() {
        let mut removed = false;
        let mut at = 0;
        while at < items.len() {
            let mut rest = items.clone();
            rest.drain(at..(at + size).min(items.len()));
            match fails(&rest) {
                None => return items,
                Some(true) => (items, removed) = (rest, true),
                Some(false) => at += size,
            }
        }
        if size == 1 && !removed {
            break;
        }
        size = if size == 1 { 1 } else { size.div_ceil(2) };
    }
    items
}

/// Returns the type of a failure: its text without the numbers that differ between runs.
pub fn class(what: &str) -> String {
    let plain: String = what.chars().filter(|c| !c.is_ascii_digit()).collect();
    // The key or region does not matter either.
    plain.split(" about ").next().unwrap_or_default().to_owned()
}
